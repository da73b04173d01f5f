//! A Ready with a snapshot depends on whether it has entries, too, and on the unfinished Readys
//! before and after it.

use sim::contract::{Check, Checks};
use sim::failure::Outcome;

use crate::harness::cases::sequences;
use crate::harness::scripted::{Handoff, REGION, Report, Subjects, TERM, Tester, ToPeer};
use crate::harness::unit::bench::INIT;
use crate::harness::unit::describe;
use crate::harness::unit::messages::entries;
use crate::harness::unit::protocol::Entry;

holes::graded_tests!(Handoff);

/// The content of a Ready. Each but the empty one needs a sync and has one persisted message.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Content {
    Empty,
    Entry,
    /// A new entry, and the durable entries as committed ones.
    EntryAndCommit,
    Snapshot,
    SnapshotAndEntry,
}

/// One call of `handle_ready`, or of `on_persisted` for the last Ready.
struct Call {
    /// `None` for `on_persisted`.
    content: Option<Content>,
    entries: Vec<Entry>,
    has_committed: bool,
    /// The number of promises that have not left before this call.
    owed: usize,
    report: Report,
}

impl Call {
    fn has_snapshot(&self) -> bool {
        matches!(self.content, Some(Content::Snapshot | Content::SnapshotAndEntry))
    }

    fn show(&self) -> String {
        let Report { sent, log_ops, ready, after_snapshot, tasks, advanced, .. } = &self.report;
        if self.content.is_none() {
            return format!("promises sent: {sent} of {}", self.owed);
        }
        format!(
            "promises sent: {sent}; `round.log` has {log_ops} operations, and `round.ready` is \
             {}; `restore` has {}; the regions of the apply tasks are {tasks:?}; the node has {} \
             its Ready back",
            if ready.is_some() { "set" } else { "not set" },
            describe::entries(after_snapshot),
            if *advanced { "got" } else { "not got" },
        )
    }
}

const CHECKS: [Check<Call>; 6] = [
    Check::new("2B.ready", "The node gets every Ready back, so that it can go on.", |call| {
        call.content.map(|_| call.report.advanced)
    }),
    Check::new(
        "2B.ready",
        "With a snapshot, nothing of the Ready is part of the round's write of the log ... \
         `restore` takes care of the snapshot, the entries and the hard state.",
        |call| {
            let Report { log_ops, ready, after_snapshot, .. } = &call.report;
            let is_restored = *log_ops == 0 && ready.is_none() && *after_snapshot == call.entries;
            call.has_snapshot().then_some(is_restored)
        },
    ),
    Check::new(
        "2B.ready",
        "Its entries and hard state reach the log. With `must_sync`, ... `Peer::on_persisted` \
         learns when it has ended.",
        |call| {
            let is_written = call.report.log_ops > 0 && call.report.ready.is_some();
            (!call.entries.is_empty() && !call.has_snapshot()).then_some(is_written)
        },
    ),
    Check::new("2B.ready", "Its committed entries are applied to this peer's region", |call| {
        let tasks = &call.report.tasks;
        call.has_committed.then(|| !tasks.is_empty() && tasks.iter().all(|of| *of == REGION))
    }),
    Check::new(
        "2B.ready",
        "Its `persisted_messages` are promises, and leave as soon as this `Ready` and all earlier \
         ones are durable.",
        |call| call.content.map(|_| call.report.sent == 0),
    ),
    Check::new(
        "2B.persisted",
        "The promises of all durable Readys are sent, in order, and no others.",
        |call| call.content.is_none().then_some(call.report.sent == call.owed),
    ),
];

// graded: 2B after 2B.persisted, chapter-2b.md#one-ready, since 0.1.18
/// A Ready keeps the contracts before and after a snapshot, in every small case.
///
/// The test goes through up to three Readys, with or without a snapshot and entries. One report
/// then makes all of them durable.
///
/// Hint: a snapshot changes where a Ready is written. Everything else is as for any other Ready.
fn every_small_ready_around_a_snapshot_keeps_the_contracts(run: &mut Tester<'_>) -> Outcome {
    use Content::{Empty, Entry, EntryAndCommit, Snapshot, SnapshotAndEntry};
    let mut checks = Checks::new(&CHECKS);
    let mut subjects = Subjects::new(run)?;
    let cases = sequences(&[Entry, EntryAndCommit, Empty, Snapshot, SnapshotAndEntry], 3);
    let (mut last, mut handed_out) = (INIT.0, INIT.0);
    for case in &cases {
        subjects.begin_case(format!("the log of region {REGION} is durable, and ends at {last}"));
        let (durable, mut owed) = (last, 0);
        for &content in case {
            let snapshot = matches!(content, Snapshot | SnapshotAndEntry).then_some(last + 2);
            let base = snapshot.unwrap_or(last);
            last = base + u64::from(!matches!(content, Empty | Snapshot));
            let commit = if content == EntryAndCommit { durable } else { handed_out };
            let committed = entries(handed_out + 1..=commit, TERM);
            handed_out = snapshot.unwrap_or(handed_out.max(commit));
            let (entries, has_committed) = (entries(base + 1..=last, TERM), !committed.is_empty());
            let report = subjects.peer(match content {
                Empty => ToPeer::EmptyReady,
                _ => ToPeer::Ready { snapshot, entries: entries.clone(), committed },
            })?;
            let call = Call { content: Some(content), entries, has_committed, owed, report };
            checks.judge(&call, || call.show())?;
            owed += usize::from(content != Empty);
            if let Some(index) = snapshot {
                subjects.peer(ToPeer::Installed(index))?;
            }
        }
        let report = subjects.peer(ToPeer::Persisted)?;
        let call = Call { content: None, entries: Vec::new(), has_committed: false, owed, report };
        checks.judge(&call, || call.show())?;
    }
    checks.finish(cases.len())
}
