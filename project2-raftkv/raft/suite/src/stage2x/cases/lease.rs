//! Leases, and the promise of a node that has restarted.
//!
//! A read depends on the group, on the length of the timeout, on the age of each round when it is
//! answered, on the order of the answers, and on whether the leader has applied its first entry.

use proto::eraftpb::MessageType;
use sim::failure::Outcome;

use super::check_quorum::{
    IS_NEVER_IGNORED, has_leader, is_ignorable, is_ignored, request, requests,
};
use super::{majority, ticks};
use crate::harness::cases::{Call, Case, Check, Event, History, Step};
use crate::harness::cases::{check_all, pairs_and_triples};
use crate::harness::messages::heartbeat;
use crate::harness::protocol::RaftNode;
use crate::harness::world::{Setup, World};

holes::graded_tests!(RaftNode);

fn length(election_tick: u64) -> u64 {
    (election_tick - 1) * 4 / 5
}

/// Returns true if a quorum has answered heartbeats that are younger than a lease.
fn is_confirmed(history: &History) -> bool {
    let is_young =
        |sent: usize| ticks(&history.calls[sent + 1..]) < length(history.config.election_tick);
    let confirms = |call: &Call, id| match &call.event {
        Event::Message { message, asked_in: Some(sent) } => {
            message.msg_type() == MessageType::MsgHeartbeatResponse
                && message.from == id
                && is_young(*sent)
        }
        _ => false,
    };
    majority(history.last(), |id| id == 1 || history.calls.iter().any(|call| confirms(call, id)))
}

/// Returns whether a leader has answered the read of the last call at once.
fn is_at_once(history: &History) -> Option<bool> {
    let call = Some(history.last()).filter(|call| call.before.leads())?;
    matches!(call.event, Event::Read { .. }).then_some(!call.released.is_empty())
}

fn has_applied_own_entry(history: &History) -> bool {
    let before = &history.last().before;
    before.log.term(before.status.applied) == Some(before.status.term)
}

const CHECKS: [Check; 4] = [
    Check::new(
        "2X.lease",
        "The leader must also have applied an entry of its own term.",
        |history| (!has_applied_own_entry(history)).then_some(!is_at_once(history)?),
    ),
    Check::new(
        "2X.lease",
        "The lease lasts `(election_tick - 1) * 4 / 5` ticks from the send time of the newest \
         confirmed round, and is never shortened.",
        |history| {
            let is_at_once = is_at_once(history)?;
            has_applied_own_entry(history).then(|| is_at_once == is_confirmed(history))
        },
    ),
    Check::new(
        "2X.check_quorum",
        "In a group with leases, a node that has just restarted assumes that an earlier promise \
         still holds.",
        |history| {
            let call = history.last();
            let has_promised = ticks(&history.calls) < history.config.election_tick;
            is_ignorable(call, request(history)?)
                .then(|| is_ignored(call) == (has_promised || has_leader(history)))
        },
    ),
    IS_NEVER_IGNORED,
];

fn with_leases(group: Setup, election_tick: u64) -> Case {
    Case::new(group.with(|config| {
        config.election_tick = election_tick;
        config.check_quorum = true;
        config.lease_read = true;
    }))
}

fn wait(count: u64) -> Step {
    Step::All((0..count).map(|_| Step::Ticks).collect())
}

fn of_leaders(election_tick: u64, groups: &[Setup]) -> Vec<Case> {
    let mut starts = Vec::new();
    for group in groups {
        let votes = Step::All(
            (2..=group.image.conf.voters.len() as u64 / 2 + 1).map(Step::Answers).collect(),
        );
        // A node does not campaign in its first timeout.
        let start = with_leases(group.clone(), election_tick).then([wait(election_tick)]);
        let elected = start.then([Step::Campaigns, Step::Syncs, votes.clone(), Step::Syncs]);
        // The answers commit the first entry. Only the inherited entry is applied in the second start.
        starts.push(elected.then([votes.clone(), Step::Applies]));
        starts.push(elected.then([votes, Step::AppliesOne]));
    }
    let steps =
        [Step::Ticks, Step::Reads(1), Step::Answers(2), Step::AnswersNewest(3), Step::Repeats(2)];
    let reads = (0..length(election_tick)).flat_map(|_| [Step::Reads(1), Step::Ticks]);
    let end: Vec<Step> = reads.chain([Step::Reads(1)]).collect();
    let later: Vec<Case> = starts.iter().map(|start| start.then([Step::Ticks])).collect();
    let mut cases = pairs_and_triples(&later, &steps, 1);
    // A leader remembers only its newest rounds. This answer is too old for a lease anyway.
    let many_rounds = Step::All(vec![Step::Reads(1); 70]);
    let forgotten = [wait(length(election_tick)), many_rounds, Step::AnswersOldest(2)];
    cases.push(starts[0].then([Step::Answers(2), Step::Ticks]).then(forgotten));
    cases.iter().map(|case| case.then(end.clone())).collect()
}

fn of_restarted_nodes() -> Vec<Case> {
    let (term, election_tick) = (4, 3);
    let mut cases = Vec::new();
    for setup in [Setup::new(1, 3), Setup::new(1, 3).vote(3), Setup::new(1, 3).log(&[1])] {
        let start = with_leases(setup.term(term), election_tick);
        for start in [start.then([Step::arrives(heartbeat(2, 1, term, 0))]), start] {
            for ticks in [0, election_tick - 1, election_tick] {
                cases.extend(requests(term).into_iter().map(|it| start.then([wait(ticks), it])));
            }
        }
    }
    cases
}

// graded: 2X after 2X.lease, chapter-2x.md#leases, since 0.1.19
/// A lease keeps its contracts, in every small case.
///
/// The answers to heartbeats come early, late, twice and out of order. A read follows at each tick.
///
/// Hint: the failure names the hole and the sentence. Count the ticks since the call that has sent
/// the answered heartbeat.
fn every_small_lease_keeps_the_contracts(run: &mut World) -> Outcome {
    let groups = [2, 3, 4].map(|voters| Setup::new(1, voters).log(&[1]));
    let with_learner = Setup::new(1, 2).log(&[1]).learners(&[3]);
    let cases = [of_leaders(4, &groups), of_leaders(6, &[with_learner]), of_restarted_nodes()];
    check_all(run, &CHECKS, cases.concat())
}
