//! The short programs, as data.
//!
//! A program is one transaction. Its operations are about one key, K. It may also put other keys:
//! B and X in the region of K, or A and Z in the regions before and after it.

use tikv_client::{CheckLevel, TransactionOptions};

#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) enum Locking {
    Optimistic,
    Pessimistic,
}

#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) enum Commit {
    TwoPhases,
    Async,
    OnePhase,
    AsyncOrOnePhase,
}

/// The state of K before the program.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) enum Before {
    Absent,
    Present,
    Deleted,
}

#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) enum Op {
    Put,
    Insert,
    Delete,
    Lock,
    Get,
    GetForUpdate,
    BatchGet,
    Scan,
}

/// The other keys that the program puts. The first key that it writes is the primary.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) enum Others {
    None,
    /// B before the operations, and X after them.
    SameRegion,
    /// A before the operations, and Z after them.
    OtherRegions,
    /// Only Z, after the operations.
    OneLater,
}

#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) enum End {
    Commit,
    /// A rival commits K first. A pessimistic transaction has lost its lock before that.
    CommitAfterRival,
    Rollback,
    Drop,
}

/// The first client that meets the locks that the program leaves.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) enum First {
    Reader,
    Writer,
    Gc,
}

#[derive(Debug, Clone)]
pub(super) struct Program {
    pub(super) locking: Locking,
    pub(super) commit: Commit,
    pub(super) before: Before,
    pub(super) ops: Vec<Op>,
    pub(super) others: Others,
    pub(super) end: End,
    pub(super) first: First,
}

impl Program {
    pub(super) fn options(&self) -> TransactionOptions {
        let options = match self.locking {
            Locking::Optimistic => TransactionOptions::new_optimistic(),
            Locking::Pessimistic => TransactionOptions::new_pessimistic(),
        };
        let options = options.drop_check(CheckLevel::None);
        match self.commit {
            Commit::TwoPhases => options,
            Commit::Async => options.use_async_commit(),
            Commit::OnePhase => options.try_one_pc(),
            Commit::AsyncOrOnePhase => options.use_async_commit().try_one_pc(),
        }
    }
}

const WRITES: [Op; 4] = [Op::Put, Op::Insert, Op::Delete, Op::Lock];
const READS: [Op; 4] = [Op::Get, Op::GetForUpdate, Op::BatchGet, Op::Scan];
const COMMITS: [Commit; 4] =
    [Commit::TwoPhases, Commit::Async, Commit::OnePhase, Commit::AsyncOrOnePhase];
const COMPANIES: [Others; 3] = [Others::SameRegion, Others::OtherRegions, Others::OneLater];

/// A set of programs that grows by one choice at a time.
struct Family(Vec<Program>);

impl Family {
    /// Starts with an optimistic and a pessimistic program, which do nothing and commit.
    fn new() -> Family {
        let program = |locking| Program {
            locking,
            commit: Commit::TwoPhases,
            before: Before::Absent,
            ops: Vec::new(),
            others: Others::None,
            end: End::Commit,
            first: First::Gc,
        };
        Family(vec![program(Locking::Optimistic), program(Locking::Pessimistic)])
    }

    /// Replaces each program with one for each choice.
    fn times<T: Clone>(self, choices: &[T], set: impl Fn(&mut Program, T)) -> Family {
        let mut programs = Vec::new();
        for choice in choices {
            for mut program in self.0.clone() {
                set(&mut program, choice.clone());
                programs.push(program);
            }
        }
        Family(programs)
    }
}

/// Returns each sequence of one or two of these operations.
fn sequences(ops: &[Op]) -> Vec<Vec<Op>> {
    let mut sequences = Vec::new();
    for &first in ops {
        sequences.push(vec![first]);
        sequences.extend(ops.iter().map(|&second| vec![first, second]));
    }
    sequences
}

/// Writes and locks, in each mode of commit and with each choice of other keys.
pub(super) fn commits() -> Vec<Program> {
    let mut ops = sequences(&WRITES);
    ops.extend([Op::Put, Op::Insert, Op::Lock].map(|last| vec![Op::Insert, Op::Delete, last]));
    ops.push(vec![Op::Delete, Op::Insert, Op::Delete]);
    let others = [&COMPANIES[..], &[Others::None]].concat();
    let family = Family::new()
        .times(&COMMITS, |program, commit| program.commit = commit)
        .times(&[Before::Absent, Before::Present], |program, before| program.before = before)
        .times(&ops, |program, ops| program.ops = ops)
        .times(&others, |program, others| program.others = others);
    family.0
}

/// Reads, before and after the transaction's own writes.
pub(super) fn reads() -> Vec<Program> {
    let mut ops = sequences(&[WRITES, READS].concat());
    ops.retain(|ops| ops.iter().any(|op| READS.contains(op)));
    for writes in [[Op::Insert, Op::Delete], [Op::Delete, Op::Put]] {
        ops.extend(READS.map(|read| [&writes[..], &[read]].concat()));
    }
    let states = [Before::Absent, Before::Present, Before::Deleted];
    let family = Family::new()
        .times(&states, |program, before| program.before = before)
        .times(&ops, |program, ops| program.ops = ops);
    family.0
}

/// Each end, and each party that can meet the locks afterwards.
pub(super) fn endings() -> Vec<Program> {
    let stories = [
        (Before::Present, vec![Op::Put]),
        (Before::Present, vec![Op::Insert]),
        (Before::Absent, vec![Op::Insert, Op::Delete]),
    ];
    let ends = [End::Commit, End::CommitAfterRival, End::Rollback, End::Drop];
    let family = Family::new()
        .times(&COMMITS, |program, commit| program.commit = commit)
        .times(&stories, |program, story| (program.before, program.ops) = story)
        .times(&COMPANIES, |program, others| program.others = others)
        .times(&ends, |program, end| program.end = end)
        .times(&[First::Reader, First::Writer, First::Gc], |program, first| program.first = first);
    family.0
}
