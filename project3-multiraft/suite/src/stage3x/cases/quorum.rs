//! Decisions in a joint configuration.
//!
//! A decision depends on the halves to which each node belongs, on the nodes that answer, and on their
//! order.

use proto::eraftpb::MessageType;
use raft_harness::cases::{Call, Case, Check, Event, History, Step, check_all};
use raft_harness::messages::vote;
use raft_harness::protocol::{RaftNode, Role};
use raft_harness::world::World;
use sim::failure::Outcome;

use crate::harness::joint_scene::between;
use crate::stage3a::cases::rules;
use crate::stage3a::cases::starts::{ELECTION_TICK, start};

holes::graded_tests!(RaftNode);

/// Returns true if a majority of each half has a property.
fn both_halves(call: &Call, has: impl Fn(u64) -> bool) -> bool {
    let conf = &call.after.log.conf;
    let majority = |half: &[u64]| 2 * half.iter().filter(|&&id| has(id)).count() > half.len();
    majority(&conf.voters) && majority(&conf.voters_outgoing)
}

/// Returns true if this node has answered the leader. Those that answer at all do so in each timeout.
fn has_answered(history: &History, id: u64) -> bool {
    let kinds = [MessageType::MsgAppendResponse, MessageType::MsgHeartbeatResponse];
    let is_answer =
        |call: &Call| kinds.iter().any(|&it| call.arrived(it).is_some_and(|it| it.from == id));
    history.calls.iter().any(is_answer)
}

const CHECKS: [Check; 4] = [
    Check::new(
        "3X.quorum",
        "Returns the voters in all parts of the configuration.",
        rules::uses_its_members,
    ),
    Check::new(
        "3X.quorum",
        "Combines the answers of the two halves. A vote is lost as soon as one half has lost it.",
        |history| {
            let call =
                Some(history.last()).filter(|call| call.before.status.role == Role::Candidate)?;
            call.arrived(MessageType::MsgRequestVoteResponse)?;
            let answers = history
                .calls
                .iter()
                .filter_map(|it| it.arrived(MessageType::MsgRequestVoteResponse));
            let answer_of = |id| answers.clone().find(|it| it.from == id).map(|it| !it.reject);
            let wanted = if both_halves(call, |id| id == 1 || answer_of(id) == Some(true)) {
                Role::Leader
            } else if both_halves(call, |id| answer_of(id) != Some(false)) {
                Role::Candidate
            } else {
                Role::Follower
            };
            Some(call.after.status.role == wanted)
        },
    ),
    Check::new(
        "3X.quorum",
        "Returns the largest number that a quorum of voters has reached.",
        |history| {
            let call =
                Some(history.last()).filter(|it| it.after.leads() && !it.after.is_writing)?;
            let has = |id, index| {
                id == 1 || call.after.progress(id).is_some_and(|(matched, _)| matched >= index)
            };
            let mut indexes = (1..=call.after.status.last_index).rev();
            let wanted = indexes.find(|&index| both_halves(call, |id| has(id, index)));
            Some(call.after.status.committed == wanted.unwrap_or(0))
        },
    ),
    Check::new("3X.quorum", "Returns whether this set contains a quorum.", |history| {
        let call = Some(history.last()).filter(|call| call.before.leads())?;
        let ticks = history.calls.iter().filter(|call| matches!(call.event, Event::Tick)).count();
        let stays = both_halves(call, |id| id == 1 || has_answered(history, id));
        (ticks as u64 == ELECTION_TICK).then_some(call.after.leads() == stays)
    }),
];

/// Returns n1 in each joint configuration of up to four nodes. The other nodes are interchangeable.
fn groups() -> Vec<Case> {
    // Each node is in the new half (1), in the old half (2), in both (3), or in none (0).
    let mut groups = Vec::new();
    for number in 0..1 << 8 {
        let halves_of = |id: u64| number >> (2 * (id - 1)) & 3;
        let half = |bit| (1..=4).filter(|&id| halves_of(id) & bit != 0).collect::<Vec<_>>();
        let is_sorted = halves_of(2) >= halves_of(3) && halves_of(3) >= halves_of(4);
        if halves_of(1) != 0 && is_sorted && !half(1).is_empty() && !half(2).is_empty() {
            groups.push(start(between(&half(1), &half(2))));
        }
    }
    groups
}

// graded: 3X after 3X.quorum, chapter-3a.md#joint-consensus, since 0.1.18
/// Each decision needs a majority of both halves, in every small case.
///
/// The test goes through all joint configurations of up to four nodes, and through all sets of nodes
/// that grant a vote, store an entry, or answer. (The last needs `check_quorum` of stage 2X.)
///
/// Hint: ask each half alone, and then combine the two answers.
fn every_small_joint_decision_keeps_the_contract(run: &mut World) -> Outcome {
    let mut cases = Vec::new();
    for mut group in groups() {
        group.setup.config.check_quorum = true;
        let conf = &group.setup.image.conf;
        let is_voter = |id: &u64| conf.voters.contains(id) || conf.voters_outgoing.contains(id);
        let others: Vec<u64> = (2..=4).filter(is_voter).collect();
        let candidate = group.then([Step::Campaigns, Step::Syncs]);
        let votes = |yes: &[u64]| {
            let answers = others.iter().map(|id| vote(*id, 1, 1, yes.contains(id)));
            answers.map(Step::arrives).collect::<Vec<_>>()
        };
        for set in 0..1 << others.len() {
            let chosen = (0..).zip(&others).filter(|(bit, _)| set >> bit & 1 == 1);
            let chosen: Vec<u64> = chosen.map(|(_, &id)| id).collect();
            cases.push(candidate.then(votes(&chosen)));
            cases.push(candidate.then(votes(&chosen).into_iter().rev()));
            let answers = chosen.iter().copied().map(Step::Answers);
            let leader = candidate.then(votes(&others)).then([Step::Syncs]);
            let stored = leader.then(answers.clone()).then([Step::Proposes(1), Step::Syncs]);
            cases.push(stored.then(answers.take(1)).then((0..ELECTION_TICK).map(|_| Step::Ticks)));
        }
    }
    check_all(run, &CHECKS, cases)
}
