//! The work of a Ready depends on its content, on the other Readys of its round, and on the earlier
//! writes that are unfinished. A report depends on the Readys before and after its own.

use sim::contract::Check;
use sim::failure::Outcome;

use crate::harness::cases::history::{Function, History};
use crate::harness::cases::peer::Step::{
    Acknowledges, Appends, Campaigns, Commits, Heartbeat, Proposes, Ready, ReadyAndMore, Rejects,
    RepeatsReport, Syncs, SyncsOne, Votes,
};
use crate::harness::cases::peer::{Cases, Disk, ELECTION, Step, check_all};
use crate::harness::cases::{all_hold, sequences};
use crate::harness::unit::bench::Tester;
use crate::harness::unit::protocol::Parts;

holes::graded_tests!(Parts);

/// Returns the history if its last call is of this function.
fn of(history: &History, function: Function) -> Option<&History> {
    (history.function == function).then_some(history)
}

/// Returns whether exactly the promises of durable Readys have left, in their order.
fn keeps_promises(history: &History) -> bool {
    let released: Vec<_> = history.released.iter().flatten().collect();
    let mut owed = history.promises.iter().filter(|promise| !promise.is_optional);
    released.len() == history.released.len()
        && released.iter().all(|promise| promise.needs <= history.done)
        && released.is_sorted_by_key(|promise| promise.ready)
        && owed.all(|promise| promise.ready.is_none() || promise.due > history.done)
}

/// Returns the index up to which the disk has the log of the last Ready.
fn durable_index(history: &History) -> u64 {
    history.durable().shared_with(history.taken())
}

const CHECKS: [Check<History>; 10] = [
    Check::new("2B.ready", "Its entries and hard state reach the log.", |history| {
        // A new commit index may wait for the next write.
        let has_commit = !history.needs_write || history.written_commit >= history.earlier_commit;
        Some(of(history, Function::HandleReady)?.written == history.node && has_commit)
    }),
    Check::new(
        "2B.ready",
        "With `must_sync`, the round's write is synced, and `Peer::on_persisted` learns when it \
         has ended.",
        |history| {
            history.needs_write.then_some(history.round.sync && history.round.ready.is_some())
        },
    ),
    Check::new("2B.ready", "Its `messages` wait for nothing.", |history| {
        let prompt = &of(history, Function::HandleReady)?.prompt;
        all_hold(prompt.iter().map(|kind| {
            let sent = history.sent.iter().filter(|message| message.msg_type() == *kind);
            sent.count() >= prompt.iter().filter(|other| *other == kind).count()
        }))
    }),
    Check::new(
        "2B.ready",
        "Its `persisted_messages` are promises, and leave as soon as this `Ready` and all earlier \
         ones are durable.",
        |history| of(history, Function::HandleReady).map(keeps_promises),
    ),
    Check::new(
        "2B.ready",
        "`Peer::persisted` never counts an entry that was replaced.",
        |history| {
            Some(of(history, Function::HandleReady)?.round.persisted <= durable_index(history))
        },
    ),
    Check::new(
        "2B.persisted",
        "The promises of all durable Readys are sent, in order, and no others.",
        |history| of(history, Function::OnPersisted).map(keeps_promises),
    ),
    Check::new(
        "2B.persisted",
        "`Peer::persisted` is the index up to which the disk has the *current* log.",
        |history| {
            Some(of(history, Function::OnPersisted)?.round.persisted == durable_index(history))
        },
    ),
    Check::new(
        "2B.ready",
        "Its committed entries are applied to this peer's region, once and in order.",
        |history| {
            let entries = history.round.apply.iter().zip(history.handed_out + 1..);
            all_hold(entries.map(|(entry, next)| {
                entry.index == next && history.node.log.contains(&(entry.index, entry.term))
            }))
        },
    ),
    Check::new(
        "2B.persisted",
        "The node learns that a Ready is durable, and never too early",
        |history| Some(history.round.apply.last()?.index <= durable_index(history)),
    ),
    Check::new(
        "2B.persisted",
        "The node learns that a Ready is durable, ... it then hands out entries to apply",
        |history| {
            let round = &of(history, Function::HandleReady)?.round;
            let handed_out = round.apply.last().map_or(history.handed_out, |entry| entry.index);
            // After a replacement, a node may wait for the write of the new entries.
            let is_certain = !history.has_replaced || history.writes_needed() == history.done;
            is_certain.then_some(handed_out >= round.commit.min(durable_index(history)))
        },
    ),
];

const EXTENDS: Step = Appends { replaced: 0, commits: false };
const EXTENDS_AND_COMMITS: Step = Appends { replaced: 0, commits: true };
const REPLACES: Step = Appends { replaced: 1, commits: false };
const SHORTENS: Step = Appends { replaced: 2, commits: true };

const OF_FOLLOWER: [Step; 9] = [
    EXTENDS,
    EXTENDS_AND_COMMITS,
    REPLACES,
    SHORTENS,
    Commits,
    Heartbeat,
    Votes,
    Rejects,
    Campaigns,
];

/// The ways in which the next input follows: in a round of its own, in the next Ready of the same
/// round, in the same Ready, and after the end of a write.
const GAPS: [&[Step]; 4] = [&[Ready], &[ReadyAndMore], &[], &[Ready, SyncsOne]];

/// The ways in which the unfinished writes end: one by one, together, or with a repeated report.
const ENDS: [&[Step]; 3] = [
    &[Ready, SyncsOne, Ready, SyncsOne, Ready, SyncsOne, Syncs, Ready],
    &[Ready, Syncs, Ready],
    &[Ready, SyncsOne, RepeatsReport, Ready, Syncs, Ready],
];

/// Continues `start` with each input, and with each pair of inputs and each gap between them. The
/// cases take turns at the ends, because the whole product is too large.
fn pairs(start: &[Step], inputs: &[Step], gaps: &[&[Step]]) -> Vec<Vec<Step>> {
    let mut cases = Vec::new();
    for (turn, sequence) in sequences(inputs, 2).iter().enumerate() {
        let (first, rest) = sequence.split_at(1);
        let gaps = if rest.is_empty() { &gaps[..1] } else { gaps };
        for (gap, end) in gaps.iter().zip(ENDS.iter().cycle().skip(turn % ENDS.len())) {
            cases.push([start, first, gap, rest, end].concat());
        }
    }
    cases
}

// graded: 2B after 2B.persisted, chapter-2b.md#one-ready, since 0.1.18
/// Every Ready and every report of a write keeps the contracts, in every small case.
///
/// The test gives followers and leaders two inputs: in one Ready, in one round, or in two rounds.
/// Earlier writes may be unfinished, and they end one by one or together.
///
/// Hint: the failure names the hole and the sentence. Write down `self.unpersisted` after each
/// call.
fn every_small_ready_keeps_the_contracts(run: &mut Tester<'_>) -> Outcome {
    let unfinished = [EXTENDS, Ready, EXTENDS, Ready];
    let waiting = [EXTENDS, Ready, Commits, Ready];
    let replacing = [EXTENDS, EXTENDS, Ready, REPLACES, Ready];
    let of_leader = [Proposes, Acknowledges, REPLACES, Votes];
    let established = [ELECTION, &[Syncs, Acknowledges, Ready]].concat();
    let restarted = [
        pairs(&[], &OF_FOLLOWER, &GAPS),
        pairs(&unfinished, &OF_FOLLOWER[..7], &GAPS),
        pairs(&waiting, &OF_FOLLOWER[..7], &GAPS[..2]),
        pairs(&replacing, &OF_FOLLOWER[..7], &GAPS[..2]),
        pairs(ELECTION, &of_leader, &GAPS),
    ];
    let new = [pairs(&[], &OF_FOLLOWER, &GAPS[..1]), pairs(&established, &of_leader, &GAPS)];
    let compacted = pairs(&[], &OF_FOLLOWER[..7], &GAPS[..2]);
    let alone = pairs(&[], &[Campaigns, Proposes], &GAPS);
    let cases = vec![
        Cases { members: 3, disk: Disk::New, steps: new.concat() },
        Cases { members: 3, disk: Disk::Restarted, steps: restarted.concat() },
        Cases { members: 3, disk: Disk::Compacted, steps: compacted },
        Cases { members: 1, disk: Disk::Restarted, steps: alone },
    ];
    check_all(run, &CHECKS, cases)
}
