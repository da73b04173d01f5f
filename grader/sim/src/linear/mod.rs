//! Checks whether one order of all operations explains every result that clients got.
//!
//! A history is *linearizable* if each operation can take effect at one moment between its call and
//! its return. In the order of these moments, a single copy of the data must give the same results.
//! This is the promise of a replicated store: it behaves like one copy.
//!
//! Three ideas make the check feasible. **Locality** (Herlihy and Wing): a history is linearizable
//! if the history of each key is. So [`check`] handles each key separately. **Memoization**
//! (`search`): the same set of executed operations with the same state is tried only once.
//! **Pruning**: an open write whose value was never read can be ignored. The search has a limit. If
//! it reaches the limit, the verdict is *unknown*, which does not count as a pass.
//!
//! A scan reads many keys. [`check`] treats it as a separate read of each key, each at its own
//! moment. Every violation that it reports is real. But it misses a scan that returns a mixture of
//! old and new values that never existed at one moment. [`check_whole`] finds these, too. It
//! searches over the whole map, and is only suitable for short histories.
//!
//! A violation names two operations (`explain`): the one with the impossible result, and the one
//! that contradicts it.
//!
//! This module does not support weaker models (sequential consistency, stale reads). Transactions
//! have a checker of their own: [`isolation`](crate::isolation).

mod explain;
mod model;
mod search;

use std::collections::{BTreeMap, BTreeSet};

pub use search::Verdict;

use crate::failure::{Failure, Outcome};
use crate::history::{Bytes, End, History, Op, OpResult, Operation, plain};
use model::{Interner, Step};
use search::{Interval, search};

/// The largest number of steps for one check. This takes a few seconds at most, and usually a few
/// milliseconds.
pub const BUDGET: u64 = 4_000_000;

/// A violation, with the attempts that contradict each other.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Violation {
    /// The broken rule and the two facts.
    pub failure: Failure,
    /// The ids of the operations in the facts.
    pub ops: Vec<usize>,
}

/// Checks a history, each key separately.
///
/// # Errors
/// A [`Violation`] with the operations. Its failure is [`Failure::Undecided`] if the search reached
/// its limit.
pub fn check(history: &History, budget: u64) -> Result<(), Violation> {
    let mut left = budget;
    for (key, ops) in by_key(history) {
        let verdict = KeyHistory::new(&ops).verdict(&mut left);
        match verdict {
            Verdict::Linearizable => {}
            Verdict::Impossible => return Err(explain::key(history, &key, &ops, budget)),
            Verdict::Unknown => return Err(gave_up(&format!("key {}", plain(&key)), budget)),
        }
    }
    Ok(())
}

/// Like [`check`], but returns an [`Outcome`], for suites.
pub fn expect_linearizable(history: &History) -> Outcome {
    check(history, BUDGET).map_err(|violation| violation.failure)
}

/// Checks the whole map together, so that a scan reads all keys at one moment. Suitable for a few
/// hundred operations.
pub fn check_whole(history: &History, budget: u64) -> Result<(), Violation> {
    // If a single key already shows the violation, `check` explains it better.
    check(history, budget)?;
    let ops: Vec<Operation> = history.ops().iter().filter(|op| counts(op)).cloned().collect();
    let mut left = budget;
    match model::whole_verdict(&ops, &mut left) {
        Verdict::Linearizable => Ok(()),
        Verdict::Impossible => Err(explain::scan(&ops, budget)),
        Verdict::Unknown => Err(gave_up("the scans", budget)),
    }
}

fn gave_up(what: &str, budget: u64) -> Violation {
    let why = format!("the linearizability checker reached its limit of {budget} steps for {what}");
    Violation { failure: Failure::Undecided { why }, ops: Vec::new() }
}

// Returns true if the operation returned a result or may have taken effect.
fn counts(op: &Operation) -> bool {
    match op.end {
        // Transactions have a checker of their own.
        _ if matches!(op.op, Op::Txn(_)) => false,
        End::Returned(..) => true,
        End::Open => !op.op.is_read(),
        End::NeverHappened(..) => false,
    }
}

// Returns the operations of each key. A scan becomes one read of each key in its range.
fn by_key(history: &History) -> BTreeMap<Bytes, Vec<Operation>> {
    let mut keys: BTreeSet<&[u8]> = BTreeSet::new();
    for op in history.ops() {
        keys.extend(op.op.key());
        if let End::Returned(_, OpResult::Pairs(pairs)) = &op.end {
            keys.extend(pairs.iter().map(|(key, _)| &key[..]));
        }
    }
    let mut parts: BTreeMap<Bytes, Vec<Operation>> = BTreeMap::new();
    for op in history.ops().iter().filter(|op| counts(op)) {
        if let Some(key) = op.op.key() {
            parts.entry(key.to_vec()).or_default().push(op.clone());
            continue;
        }
        let (Op::Scan { start, end, limit }, End::Returned(at, OpResult::Pairs(pairs))) =
            (&op.op, &op.end)
        else {
            continue;
        };
        let cut = (pairs.len() >= *limit as usize).then(|| pairs.last()).flatten();
        let covered = |key: &[u8]| {
            key >= &start[..]
                && (end.is_empty() || key < &end[..])
                && cut.is_none_or(|(last, _)| key <= &last[..])
                && *limit > 0
        };
        for key in keys.iter().filter(|key| covered(key)) {
            let value = pairs.iter().find(|(k, _)| k == key).map(|(_, value)| value.clone());
            let read = Operation {
                op: Op::Get(key.to_vec()),
                end: End::Returned(*at, OpResult::Value(value)),
                ..op.clone()
            };
            parts.entry(key.to_vec()).or_default().push(read);
        }
    }
    parts
}

// The operations of one key, prepared for the search.
struct KeyHistory {
    steps: Vec<Step>,
    intervals: Vec<Interval>,
    values: Interner,
}

impl KeyHistory {
    fn new(ops: &[Operation]) -> Self {
        let mut values = Interner::default();
        let seen = model::seen_values(ops);
        let ops: Vec<&Operation> = ops.iter().filter(|op| seen.matters(op)).collect();
        let steps = ops.iter().map(|op| Step::of(op, &mut values)).collect();
        let intervals = ops.iter().map(|op| interval(op)).collect();
        KeyHistory { steps, intervals, values }
    }

    fn verdict(&mut self, budget: &mut u64) -> Verdict {
        let (steps, values) = (&self.steps, &mut self.values);
        search(&self.intervals, model::ABSENT, |state, op| steps[op].apply(*state, values), budget)
    }
}

fn interval(op: &Operation) -> Interval {
    match op.end {
        End::Returned(at, _) => (op.invoked, Some(at)),
        _ => (op.invoked, None),
    }
}
