//! The result of a task depends on the kinds of its entries and on their order. The answer to a
//! proposer also depends on the position of its entry, and on the function that gives it.

use std::ops::RangeInclusive;

use proto::eraftpb::EntryType;
use sim::contract::{Check, Checks};
use sim::failure::Outcome;

use crate::harness::cases::commands::{Command, Kind, Made, Target, show_oddities};
use crate::harness::cases::{Place, sequences};
use crate::harness::scripted::{EPOCH, Handoff, REGION, Report, Subjects, TERM, Tester, ToPeer};
use crate::harness::unit::bench::INIT;
use crate::harness::unit::messages::kind;
use crate::harness::unit::protocol::Entry;
use crate::stage2b::scripted::peer::describe;

holes::graded_tests!(Handoff);

const TARGET: Target = Target { region: REGION, conf_ver: EPOCH.0, version: EPOCH.1 };

/// A task, which goes through `apply` and then through `on_applied`.
#[derive(Default)]
struct Case {
    kinds: Vec<Kind>,
    /// The type of the task's only entry, if that is a change of members.
    change: Option<EntryType>,
    /// The position of the entry whose proposer is watched. A confirmed read then waits for the
    /// task, too. Without a position, no client waits.
    proposer: Option<usize>,
    /// True if `answer` gets the results before `on_applied` is called, as it does for most writes.
    answers_first: bool,
}

/// The demands of the contracts on a task, and the work that it has caused.
#[derive(Default)]
struct Call {
    responses: Vec<String>,
    outcomes: Vec<u64>,
    /// The fewest and the most bytes that the writes can count for.
    written: (u64, u64),
    /// The result of the watched entry.
    answer: Option<&'static str>,
    last: u64,
    applied: Report,
    /// The answers to the watched proposer.
    answers: Vec<&'static str>,
    /// The number of reads that were granted before `on_applied`.
    granted_early: usize,
    /// The report of `on_applied`, once it was called.
    finished: Option<Report>,
}

impl Call {
    /// Adds the demands on an entry.
    fn expect(&mut self, entry: Kind, is_change: bool, (index, term): Place) {
        let command = if is_change { Some(Command::Split) } else { entry.executed() };
        let put = ("rc".len() + index.to_string().len()) as u64;
        let (writes, fewest, most) = match command {
            None => return self.responses.push(entry.result().into()),
            Some(Command::Put) => (" Put", put, put),
            Some(Command::PutAndDelete) => (" Put Delete", put, put + 2),
            Some(Command::DeleteRange) => (" DeleteRange", 0, 4),
            Some(Command::Split) => {
                self.outcomes.push(index - 1);
                (" admin", 0, 0)
            }
            Some(_) => ("", 0, 0),
        };
        self.responses.push(format!("term={term}{writes}"));
        self.written = (self.written.0 + fewest, self.written.1 + most);
    }

    fn written(&self) -> RangeInclusive<u64> {
        self.written.0..=self.written.1
    }

    fn seen_responses(&self) -> Vec<String> {
        let results = self.applied.results.iter();
        results
            .map(|result| result.as_ref().map_or_else(|no| kind(no).into(), |_| describe(result)))
            .collect()
    }

    fn show(&self) -> String {
        let Some(Report { outcomes, node_applied, granted, .. }) = &self.finished else {
            let Report { outcomes, written, .. } = &self.applied;
            let responses = self.seen_responses().join(", ");
            return format!(
                "the results are [{responses}]; the outcomes are {outcomes:?}; written={written}"
            );
        };
        let node = node_applied.map_or("no index".into(), |index| format!("the index {index}"));
        let answers = self.answers.join(", ");
        format!(
            "the proposer gets [{answers}]; the outcomes are {outcomes:?}; the node has {node}; \
             reads granted before `on_applied`: {}, and in it: {granted}",
            self.granted_early
        )
    }
}

const CHECKS: [Check<Call>; 7] = [
    Check::new(
        "2B.apply",
        "A refusal is that entry's result ... The response has the entry's term, and one \
         response for each write, with its type. ... The response then has the entry's term and \
         the admin command's response.",
        |call| call.finished.is_none().then(|| call.seen_responses() == call.responses),
    ),
    Check::new(
        "2B.apply",
        "An admin command sees the entry before it as the last applied one. ... The result has \
         the outcomes",
        |call| Some(call.applied.outcomes == call.outcomes),
    ),
    Check::new("2B.apply", "The result has ... the written bytes of all entries.", |call| {
        Some(call.written().contains(&call.applied.written))
    }),
    Check::new(
        "2B.applied",
        "A proposer gets the result of its own entry, and of no other.",
        |call| {
            call.finished.as_ref()?;
            Some(call.answers == [call.answer?])
        },
    ),
    Check::new("2B.applied", "Returns the outcomes that the store must handle.", |call| {
        Some(call.finished.as_ref()?.outcomes == call.outcomes)
    }),
    Check::new("2B.applied", "`Peer::applied` and the node both know the applied index.", |call| {
        Some(call.finished.as_ref()?.node_applied == Some(call.last))
    }),
    Check::new(
        "2B.applied",
        "Readers must wait for `Peer::on_applied`. ... Afterwards no proposer of `result.entries` \
         and no confirmed read waits for these entries.",
        |call| {
            call.answer?;
            Some(call.granted_early == 0 && call.finished.as_ref()?.granted == 1)
        },
    ),
];

/// Returns the cases with a proposer, and then the others.
fn cases() -> Vec<Case> {
    let mut kinds = Kind::plain();
    let stale = |command| Kind { command, made: Made::ForOlderRange };
    kinds.extend([Command::Put, Command::Split].map(stale));
    let mut cases = Vec::new();
    for task in sequences(&kinds, 2) {
        for proposer in (0..task.len()).map(Some) {
            for answers_first in [false, true] {
                cases.push(Case { kinds: task.clone(), proposer, answers_first, change: None });
            }
        }
    }
    let odd = Kind::with_other_headers(&[Command::PutAndDelete, Command::Split]);
    for kinds in sequences(&odd, 1).into_iter().chain(sequences(&kinds, 3)) {
        cases.push(Case { kinds, ..Case::default() });
    }
    // The data of a change of members is not a request, even if it can be read as one.
    for change in [EntryType::EntryConfChange, EntryType::EntryConfChangeV2].map(Some) {
        for command in [Command::Empty, Command::Undecodable, Command::Put] {
            cases.push(Case { kinds: vec![Kind::of(command)], change, ..Case::default() });
        }
    }
    cases
}

/// Runs a case whose entries follow `last`, and moves `last` to the end of them. `reads` counts
/// the calls of `read_index`.
fn run_case(
    subjects: &mut Subjects<'_, '_>,
    checks: &mut Checks<'_, Call>,
    case: &Case,
    last: &mut Place,
    reads: &mut usize,
) -> Outcome {
    let first = last.0 + 1;
    let mut call = Call::default();
    let mut entries: Vec<Entry> = Vec::new();
    for (position, kind) in case.kinds.iter().enumerate() {
        last.0 += 1;
        match case.proposer {
            Some(watched) if watched == position => {
                call.answer = Some(kind.result());
                subjects.peer(ToPeer::DeleteRange("c".into(), "d".into()))?;
            }
            Some(_) => drop(subjects.peer(ToPeer::ProposeMany(1))?),
            // Other leaders have made these entries, so their terms can rise.
            None => last.1 += last.0 % 2,
        }
        call.expect(*kind, case.change.is_some(), *last);
        entries.push(kind.entry(*last, TARGET));
    }
    call.last = last.0;
    if case.proposer.is_some() {
        subjects.peer(ToPeer::Read)?;
        subjects.peer(ToPeer::Confirm { request: *reads, index: last.0 })?;
        *reads += 1;
    }
    let proposer = case.proposer.map(|at| {
        format!("; a proposer waits for entry {}, and a read for {}", first + at as u64, last.0)
    });
    subjects.begin_case(format!(
        "applied={}; an admin command's outcome is the applied index that it sees{}{}",
        first - 1,
        proposer.unwrap_or_default(),
        show_oddities(&case.kinds, first)
    ));
    call.applied = subjects.peer(match case.change {
        Some(of) => ToPeer::ApplyOfType(of.into(), entries.remove(0)),
        None => ToPeer::Apply(entries),
    })?;
    checks.judge(&call, || call.show())?;
    let mut answers = Vec::new();
    if case.answers_first {
        let report = subjects.peer(ToPeer::Answer)?;
        (answers, call.granted_early) = (report.answers, report.granted);
    }
    let finished = subjects.peer(ToPeer::Applied)?;
    let answers = answers.iter().chain(&finished.answers);
    call.answers = answers.map(|refused| refused.as_ref().map_or("success", kind)).collect();
    call.finished = Some(finished);
    checks.judge(&call, || call.show())
}

// graded: 2B after 2B.read, chapter-2b.md#apply, since 0.1.18
/// The results of a task reach its clients, its node and its store, in every small case.
///
/// The test goes through tasks of up to three entries: empty ones, writes, admin commands and
/// refused ones. A proposer waits for each position in turn, and a read for the last one.
///
/// Hint: the failure names the hole and the sentence. Does a refused or an empty entry, or a result
/// without entries, make your code skip something?
fn every_small_result_is_passed_on(run: &mut Tester<'_>) -> Outcome {
    let mut checks = Checks::new(&CHECKS);
    let mut subjects = Subjects::new(run)?;
    let cases = cases();
    let mut last = (INIT.0, TERM);
    let mut reads = 0;
    for case in &cases {
        run_case(&mut subjects, &mut checks, case, &mut last, &mut reads)?;
    }
    checks.finish(cases.len())
}
