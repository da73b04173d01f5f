//! Snapshots that arrive.
//!
//! The result depends on the node's role, on its log and commit index, on whether that log is written
//! and durable, on the snapshot's place in it, and on how the snapshot lists the node.

use proto::eraftpb::{Message, MessageType};
use sim::failure::Outcome;

use crate::harness::cases::{Call, Case, Check, Event, History, Step, check_all, place_of};
use crate::harness::members;
use crate::harness::messages::{append, entries, install, snapshot};
use crate::harness::protocol::{RaftNode, Role};
use crate::harness::world::{Setup, World};

holes::graded_tests!(RaftNode);

/// The term of n2, which sends the snapshots.
const TERM: u64 = 5;

/// The reason for which a node keeps its log, if it has one.
#[derive(PartialEq)]
enum Kind {
    Late,
    Unlisted,
    InTheLog,
    Needed,
}

/// Returns the last call and the snapshot's last entry, if that call has a snapshot of this kind.
fn arrived<'h>(history: &'h History, kind: &Kind) -> Option<(&'h Call, (u64, u64))> {
    let call = history.last();
    let place = place_of(call.arrived(MessageType::MsgSnapshot)?);
    let actual = if place.index <= call.before.status.committed {
        Kind::Late
    } else if !members::has(&place.conf_state.unwrap_or_default(), 1) {
        Kind::Unlisted
    } else if call.before.log.term(place.index) == Some(place.term) {
        Kind::InTheLog
    } else {
        Kind::Needed
    };
    (actual == *kind).then_some((call, (place.index, place.term)))
}

/// Returns true if the call has left the log alone, and the commit index is now `commit`.
fn keeps_log(call: &Call, commit: u64) -> bool {
    let (before, after) = (&call.before.log, &call.after.log);
    let is_same = (before.truncated, &before.entries) == (after.truncated, &after.entries);
    is_same && call.after.status.committed == commit
}

const CHECKS: [Check; 8] = [
    Check::new("2CA.restore", "A late snapshot never undoes a committed entry.", |history| {
        arrived(history, &Kind::Late).map(|(call, _)| keeps_log(call, call.before.status.committed))
    }),
    Check::new(
        "2CA.restore",
        "A snapshot that does not list this node in the `voters` or `learners` of its `ConfState` \
         changes nothing. ... A node in `voters_outgoing` counts as listed, too.",
        |history| {
            let (call, (index, term)) = arrived(history, &Kind::Unlisted)?;
            // Whatever its members are, a snapshot proves that its entries are committed.
            let only_commits = call.before.log.term(index) == Some(term) && keeps_log(call, index);
            Some(only_commits || keeps_log(call, call.before.status.committed))
        },
    ),
    Check::new(
        "2CA.restore",
        "A log that has the snapshot's last entry stays, because later entries may be \
         acknowledged. The snapshot then only proves that its entries are committed.",
        |history| {
            arrived(history, &Kind::InTheLog).map(|(call, (index, _))| keeps_log(call, index))
        },
    ),
    Check::new(
        "2CA.log_restore",
        "Replaces the whole log with a snapshot (paper, section 7), which the next Ready hands \
         out. Its entries are committed at once, but applied only when the driver reports that.",
        |history| {
            let (Call { before, after, .. }, place) = arrived(history, &Kind::Needed)?;
            let is_replaced = after.log.truncated == place && after.log.entries.is_empty();
            let is_committed = after.status.committed == place.0;
            Some(is_replaced && is_committed && after.status.applied == before.status.applied)
        },
    ),
    Check::new(
        "2CA.restore",
        "Sends exactly one answer: a MsgAppendResponse with the index up to which this node's log \
         now certainly agrees with the leader's. That is the snapshot's index if it has replaced \
         the log, and otherwise the commit index.",
        |history| {
            let call = history.last();
            call.arrived(MessageType::MsgSnapshot).filter(|_| call.has_ready)?;
            let is_late_too = |earlier: &Call| {
                let to_n2 =
                    matches!(&earlier.event, Event::Message { message, .. } if message.from == 2);
                to_n2 && !earlier.has_ready
            };
            // The Ready also has the answer to a message that has got no Ready of its own.
            let due = 1 + usize::from(history.earlier().last().is_some_and(is_late_too));
            let answers = call.sent_to(2, MessageType::MsgAppendResponse);
            let is_right = |it: &&Message| !it.reject && it.index == call.after.status.committed;
            Some(answers.len() <= due && answers.last().is_some_and(is_right))
        },
    ),
    Check::new(
        "2CA.restore",
        "Replaces the log and the members with those of a snapshot, if this node needs it.",
        |history| {
            // A campaign shows the members. The suite's disk has those of the last installed snapshot.
            let call = Some(history.last()).filter(|call| matches!(call.event, Event::Campaign))?;
            let voters = &call.before.log.conf.voters;
            let others = voters.iter().copied().filter(|&id| id != 1 && voters.contains(&1));
            Some(others.eq(call.receivers(MessageType::MsgRequestVote)))
        },
    ),
    Check::new(
        "2CA.log_restore",
        "Only entries that certainly agree with the leader's may still count as `persisted`.",
        // `Discipline` checks that no entry is handed out too early. None may be forgotten, either.
        |history| {
            let call =
                Some(history.last()).filter(|call| call.has_ready && !call.after.is_writing)?;
            Some(call.after.handed_out == call.after.status.committed)
        },
    ),
    Check::new("2CA.restore", "Handles a snapshot from this term's leader.", |history| {
        let call = history.last();
        call.arrived(MessageType::MsgSnapshot)?;
        Some(call.after.status.role == Role::Follower && call.after.status.leader == 2)
    }),
];

/// Returns the starts of n1. Its log is a part of `[1..2@1 3..4@2]`, and entry 1 is committed.
fn starts() -> Vec<Case> {
    let from_n3 = append(3, 1, 2, (2, 1), entries(3, &[2, 2]));
    let mut starts = Vec::new();
    for group in [Setup::new(1, 3), Setup::of(1, &[2, 3]).learners(&[1])] {
        let group = group.term(2);
        let short = Case::new(group.clone().log(&[1, 1]).commit(1));
        starts.extend([
            Case::new(group.clone()),
            Case::new(group.clone().log(&[1, 1, 2, 2]).commit(1)),
            Case::new(group.clone().snapshot(1, 1, b"").log(&[1, 2, 2])),
            short.then([Step::Campaigns]),
            short.then([Step::arrives(from_n3.clone())]),
            short.then([Step::ArrivesUnwritten(Box::new(from_n3.clone()))]),
        ]);
    }
    starts
}

/// Returns each snapshot of a leader with this log, with n1 as a voter, as a learner, and without it.
fn snapshots(log: &[u64]) -> Vec<Message> {
    let mut all = Vec::new();
    for (index, &term) in (1..).zip(log) {
        for (voters, learners) in [(&[1, 2, 4][..], &[][..]), (&[2, 4], &[1]), (&[2, 4], &[])] {
            let mut snapshot = snapshot(index, term, voters, b"");
            let conf = members::conf_state(voters.to_vec(), learners.to_vec());
            snapshot.metadata.get_or_insert_default().conf_state = Some(conf);
            all.push(install(2, 1, TERM, snapshot));
        }
    }
    all
}

/// Returns the append with which the leader sends and commits the entry after this snapshot.
fn next_append(log: &[u64], snapshot: &Message) -> Step {
    let place = place_of(snapshot);
    let terms: Vec<u64> = (1..).zip(log).filter(|it| it.0 > place.index).map(|it| *it.1).collect();
    let next = entries(place.index + 1, &[terms.first().copied().unwrap_or(TERM)]);
    let message = append(2, 1, TERM, (place.index, place.term), next);
    Step::arrives(Message { commit: place.index + 1, ..message })
}

// graded: 2CA after 2CA.log_restore, chapter-2c.md#the-followers-four-cases, since 0.1.18
/// Every snapshot that arrives keeps the contracts of this stage, in every small case.
///
/// The test goes through voters, learners and candidates whose log is empty, unwritten, unsynced or
/// compacted. They get snapshots before, in and after that log, alone, twice and in pairs.
///
/// Hint: the failure names the hole and the sentence. Follow its last call through your code.
fn every_small_snapshot_that_arrives_keeps_the_contracts(run: &mut World) -> Outcome {
    let starts = starts();
    let mut turns = starts.iter().cycle();
    let mut cases = Vec::new();
    for log in [&[1, 1, 2, 3, 3][..], &[1, 3, 3]] {
        let snapshots = snapshots(log);
        for first in &snapshots {
            let arrives = Step::arrives(first.clone());
            for start in &starts {
                cases.push(start.then([arrives.clone(), arrives.clone()]));
                cases.push(start.then([arrives.clone(), next_append(log, first)]));
            }
            let unwritten = Step::ArrivesUnwritten(Box::new(first.clone()));
            for (second, start) in snapshots.iter().zip(&mut turns) {
                // The test could not tell which Ready belongs to which of three inputs.
                let is_written = !matches!(start.steps[..], [Step::ArrivesUnwritten(_)]);
                let first = if is_written { &unwritten } else { &arrives };
                cases.push(start.then([first.clone(), Step::arrives(second.clone())]));
            }
        }
    }
    let end = [Step::Syncs, Step::Applies, Step::Campaigns];
    check_all(run, &CHECKS, cases.iter().map(|case| case.then(end.clone())).collect())
}
