//! Compactions, and snapshots that a leader sends.
//!
//! The result depends on the member's role, on the end of its log, on its earlier answers, and on the
//! order of compactions, new snapshots and the transport's reports.

use proto::eraftpb::{Message, MessageType};
use sim::failure::Outcome;

use crate::harness::cases::{Call, Case, Check, Event, History, Step};
use crate::harness::cases::{awaited_snapshot, check_all, pairs_and_triples, place_of};
use crate::harness::messages::heartbeat;
use crate::harness::protocol::RaftNode;
use crate::harness::world::{Setup, World};

holes::graded_tests!(RaftNode);

/// The member that is behind.
const MEMBER: u64 = 2;

const COMPACTING: [Check; 2] = [
    Check::new(
        "2CA.compact",
        "Removes the entries up to `index`, which is applied. Does nothing if they were already \
         removed. The log then starts at `index + 1`.",
        |history| {
            let Call { event, refusal, before, after, .. } = history.last();
            let &Event::Compaction(index) = event else { return None };
            let kept = before.log.entries.iter().filter(|entry| entry.index > index);
            Some(refusal.is_none() && kept.eq(&after.log.entries))
        },
    ),
    Check::new(
        "2CA.compact",
        "The term of entry `index` stays known, because an append that starts at the next entry \
         must name it.",
        |history| {
            let Call { sent, after, .. } = history.last();
            let mut appends = sent.iter().filter(|sent| sent.msg_type() == MessageType::MsgAppend);
            let is_named = appends.all(|it| after.log.term(it.index) == Some(it.log_term));
            Some(is_named && (after.status.last_index, after.status.last_term) == after.log.last())
        },
    ),
];

/// Returns true if the member needs a compacted entry after this call.
fn needs_snapshot(call: &Call) -> bool {
    call.after.progress(MEMBER).is_some_and(|(_, next)| next <= call.after.log.truncated.0)
}

/// Returns true if the storage has a snapshot that leaves no gap before the log.
fn has_snapshot(history: &History) -> bool {
    let newest = history.calls.iter().rev().find_map(|call| match call.event {
        Event::NewSnapshot(index) => Some(index),
        _ => None,
    });
    let at_start = history.calls[0].before.log.truncated.0;
    newest.unwrap_or(at_start) >= history.last().after.log.truncated.0
}

fn is_answer(call: &Call, kind: MessageType) -> bool {
    call.arrived(kind).is_some_and(|answer| answer.from == MEMBER)
}

const SENDING: [Check; 4] = [
    Check::new("2CA.send_snapshot", "The snapshot leaves no gap before this log.", |history| {
        let call = history.last();
        let sent = call.sent_to(MEMBER, MessageType::MsgSnapshot);
        sent.first().map(|sent| place_of(sent).index >= call.after.log.truncated.0)
    }),
    Check::new(
        "2CA.send_snapshot",
        "The member gets only heartbeats until it has that snapshot.",
        |history| {
            let call = history.last();
            let awaited = awaited_snapshot(history.earlier(), MEMBER);
            let has_it = call.after.progress(MEMBER).map(|(matched, _)| matched) >= awaited;
            let is_waiting = !has_it && !matches!(call.event, Event::Report { .. });
            let sent = call.sent.iter().filter(|sent| sent.to == MEMBER);
            let mut kinds = sent.map(Message::msg_type);
            if !is_waiting {
                kinds.find(|&kind| kind == MessageType::MsgSnapshot)?;
            }
            Some(kinds.all(|kind| kind == MessageType::MsgHeartbeat))
        },
    ),
    Check::new(
        "2CA.send_snapshot",
        "Nothing is sent to a member that is not `recent_active`.",
        |history| {
            let answers = [MessageType::MsgAppendResponse, MessageType::MsgHeartbeatResponse];
            let has_answered = |call| answers.iter().any(|&kind| is_answer(call, kind));
            let is_silent = !history.calls.iter().any(has_answered);
            is_silent.then(|| awaited_snapshot(&history.calls, MEMBER).is_none())
        },
    ),
    Check::new(
        "2CA.send_snapshot",
        "Sends a snapshot to a member that needs compacted entries. ... The member is then paused \
         until it answers a heartbeat.",
        |history| {
            let call = history.last();
            let is_due = needs_snapshot(call) && has_snapshot(history);
            (is_due && is_answer(call, MessageType::MsgHeartbeatResponse))
                .then(|| awaited_snapshot(&history.calls, MEMBER).is_some())
        },
    ),
];

/// Returns n1 with the applied log `[2@1 3..4@2] after 1@1`.
fn restarted(group: Setup) -> Setup {
    group.snapshot(1, 1, b"").log(&[1, 2, 2]).applied(4)
}

fn elected(case: &Case) -> Case {
    let voter = if case.setup.image.conf.voters.contains(&3) { 3 } else { MEMBER };
    case.then([Step::Campaigns, Step::Syncs, Step::Answers(voter), Step::Syncs])
}

// graded: 2CA after 2CA.compact, chapter-2c.md#snapshots, since 0.1.18
/// Every compaction keeps its contract, in every small case.
///
/// The test compacts a log twice: before its start, at each entry, and at its end.
///
/// Hint: the failure names the sentence. Follow its last call through your code.
fn every_small_compaction_keeps_the_contract(run: &mut World) -> Outcome {
    let whole = Setup::new(1, 2).log(&[1, 1, 2, 2]).applied(4);
    let mut cases = Vec::new();
    for setup in [whole.clone().applied(3), whole, restarted(Setup::new(1, 2))] {
        for (first, second) in (0..=4).flat_map(|first| (0..=4).map(move |second| (first, second)))
        {
            let compactions = [first, second].map(|index| Step::Gets(Event::Compaction(index)));
            let start = Case::new(setup.clone());
            // The answer to a heartbeat overtakes the first append, so the leader sends it again.
            let again = [Step::Ticks, Step::AnswersNewest(MEMBER)];
            cases.push(elected(&start.then(compactions.clone())).then(again));
            cases.push(start.then([Step::arrives(heartbeat(2, 1, 2, 4))]).then(compactions));
        }
    }
    check_all(run, &COMPACTING, cases)
}

// graded: 2CA after 2CA.send_snapshot, chapter-2c.md#snapshots, since 0.1.19
/// A leader keeps the contract of `send_snapshot`, in every small case.
///
/// The member is a voter or a learner, and is behind by one entry or by all. Its answers, the
/// transport's reports, proposals, compactions and new snapshots come in every order.
///
/// Hint: the failure names the sentence. Follow its last call through your code.
fn every_small_snapshot_to_send_keeps_the_contract(run: &mut World) -> Outcome {
    let beat = Step::All(vec![Step::Ticks, Step::Answers(MEMBER)]);
    let compaction = |index| Step::Gets(Event::Compaction(index));
    let new_snapshot = |index| Step::Gets(Event::NewSnapshot(index));
    let mut starts = Vec::new();
    for group in [Setup::new(1, 1).learners(&[MEMBER]), Setup::new(1, 3)] {
        for log in [&[][..], &[1, 1]] {
            let case = Case::new(restarted(group.clone())).with_peers(group.clone().log(log));
            starts.push(elected(&case).then([beat.clone()]));
            starts.push(elected(&case.then([new_snapshot(3), compaction(3)])));
        }
    }
    // A single voter commits alone. So it can compact the entry that its learner needs next.
    let silent = Case::new(restarted(Setup::new(1, 1).learners(&[MEMBER])));
    let commit = [Step::Campaigns, Step::Syncs, Step::Applies];
    starts.push(silent.then(commit).then([new_snapshot(5), compaction(5)]));
    let steps = [
        beat.clone(),
        Step::All(vec![Step::Ticks, Step::AnswersNewest(MEMBER)]),
        Step::Repeats(MEMBER),
        Step::Proposes(1),
        Step::Gets(Event::Report { to: MEMBER, has_arrived: false }),
        Step::Gets(Event::Report { to: MEMBER, has_arrived: true }),
        compaction(4),
        new_snapshot(4),
    ];
    let cases = pairs_and_triples(&starts, &steps, 1);
    check_all(run, &SENDING, cases.iter().map(|case| case.then([beat.clone()])).collect())
}
