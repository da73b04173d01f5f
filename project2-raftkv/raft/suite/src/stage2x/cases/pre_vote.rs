//! Pre-votes.
//!
//! An answer depends on the voter's role, vote, leader and log, and on the request's term and log. A
//! pre-campaign depends on the group, on earlier campaigns, and on the order and terms of the answers.

use std::collections::BTreeMap;

use proto::eraftpb::{Message, MessageType};
use sim::failure::Outcome;

use super::{majority, ticks};
use crate::harness::cases::{Call, Case, Check, Event, History, Step};
use crate::harness::cases::{check_all, pairs_and_triples};
use crate::harness::messages::{heartbeat, message};
use crate::harness::protocol::{RaftNode, Role};
use crate::harness::world::{Setup, World};

holes::graded_tests!(RaftNode);

const REQUEST: MessageType = MessageType::MsgRequestPreVote;
const RESPONSE: MessageType = MessageType::MsgRequestPreVoteResponse;

/// The term of a node at its start.
const TERM: u64 = 4;

/// The shortest election timeout. The longest one is `2 * ELECTION_TICK - 1`.
const ELECTION_TICK: u64 = 3;

/// Returns the last call and its request, if the request is not from an earlier term.
fn request(history: &History) -> Option<(&Call, &Message)> {
    let call = history.last();
    Some((call, call.arrived(REQUEST).filter(|request| request.term >= call.before.status.term)?))
}

fn deserves_yes(call: &Call, request: &Message) -> bool {
    let own = &call.before.status;
    let is_free = own.vote == 0 && own.leader == 0;
    let may_vote = request.term > own.term || own.vote == request.from || is_free;
    may_vote && (request.log_term, request.index) >= (own.last_term, own.last_index)
}

/// Returns true if a pre-campaign of a group with several voters has to begin in this call.
fn begins(call: &Call) -> bool {
    let is_asked = matches!(call.event, Event::Campaign) && !call.before.leads();
    (is_asked || !call.receivers(REQUEST).is_empty()) && call.before.log.conf.voters.len() > 1
}

/// Returns the first answer of each voter that counts for the present pre-campaign. Returns `None`
/// if a yes follows a voter's no: that no may answer an earlier pre-campaign, so either may count.
fn answers(history: &History) -> Option<BTreeMap<u64, bool>> {
    let term = history.last().before.status.term;
    let since = history.calls.iter().rev().take_while(|call| !begins(call));
    let counts = |answer: &&Message| answer.term == if answer.reject { term } else { term + 1 };
    let mut answers = BTreeMap::from([(1, true)]);
    // The answers are in reverse order, so a voter's first one replaces the others.
    for answer in since.filter_map(|call| call.arrived(RESPONSE)).filter(counts) {
        let later = answers.insert(answer.from, !answer.reject);
        if answer.reject && later == Some(true) {
            return None;
        }
    }
    Some(answers)
}

const CHECKS: [Check; 7] = [
    Check::new(
        "2X.pre_vote",
        "Sends exactly one answer. The rules of a real vote apply, and in a later term the vote is \
         still free. ... A yes carries the term of the request. A no carries the voter's own term.",
        |history| {
            let (call, request) = request(history)?;
            let own = &call.before.status;
            let answers = call.sent_to(request.from, RESPONSE);
            // As in a real vote, a yes may be repeated without a second look at the log.
            let has_vote = (request.term, request.from) == (own.term, own.vote);
            let repeats = has_vote && answers.iter().any(|answer| !answer.reject);
            let is_yes = repeats || deserves_yes(call, request);
            let term = if is_yes { request.term } else { own.term };
            Some(matches!(answers[..], [answer] if answer.reject != is_yes && answer.term == term))
        },
    ),
    Check::new("2X.pre_vote", "A yes changes nothing on this node.", |history| {
        let (call, request) = request(history)?;
        deserves_yes(call, request).then(|| call.after.status == call.before.status)
    }),
    Check::new(
        "2X.pre_vote",
        "A yes changes nothing on this node, not even its timer.",
        |history| {
            let is_quiet =
                |call: &Call| matches!(call.event, Event::Tick) || call.arrived(REQUEST).is_some();
            let quiet = history.calls.iter().rev().take_while(|call| is_quiet(call)).count();
            let since = &history.calls[history.calls.len() - quiet..];
            let is_due = ticks(since) == 2 * ELECTION_TICK - 1 && !history.last().before.leads();
            is_due.then(|| since.iter().any(begins))
        },
    ),
    Check::new(
        "2X.pre_vote",
        "Asks all voters whether they would vote for this node in the next term. The node is then \
         a `PreCandidate` without a leader, ... Its term and its vote do not change.",
        |history| {
            let call = Some(history.last()).filter(|call| begins(call))?;
            let (before, after) = (&call.before.status, &call.after.status);
            let is_asked = |&id: &u64| {
                let wanted = (before.term + 1, before.last_index, before.last_term);
                let requests = call.sent_to(id, REQUEST);
                matches!(requests[..], [it] if (it.term, it.index, it.log_term) == wanted)
            };
            let asks_all = call.before.log.conf.voters.iter().skip(1).all(is_asked);
            let wanted = (Role::PreCandidate, 0, before.term, before.vote);
            Some(asks_all && (after.role, after.leader, after.term, after.vote) == wanted)
        },
    ),
    Check::new(
        "2X.pre_vote",
        "If its own vote is enough, the real campaign starts at once.",
        |history| {
            let Call { event, before, after, .. } = history.last();
            let is_alone = before.log.conf.voters.len() == 1 && !before.leads();
            (is_alone && matches!(event, Event::Campaign))
                .then(|| after.leads() && after.status.term == before.status.term + 1)
        },
    ),
    Check::new(
        "2X.pre_vote",
        "No answer to an earlier campaign counts. ... A yes counts only if it carries the next \
         term. A win starts the real campaign. A node that can no longer win becomes a follower \
         in its term.",
        |history| {
            let call = history.last();
            let (before, after) = (&call.before.status, &call.after.status);
            call.arrived(RESPONSE).filter(|answer| !answer.reject || answer.term <= before.term)?;
            let answers = answers(history)?;
            let wanted = if majority(call, |id| answers.get(&id) == Some(&true)) {
                (Role::Candidate, before.term + 1, 1)
            } else if majority(call, |id| answers.get(&id) != Some(&false)) {
                (Role::PreCandidate, before.term, before.vote)
            } else {
                (Role::Follower, before.term, before.vote)
            };
            (before.role == Role::PreCandidate)
                .then_some((after.role, after.term, after.vote) == wanted)
        },
    ),
    Check::new("2X.pre_vote", "Only a `PreCandidate` counts it.", |history| {
        let call = history.last();
        let before = &call.before.status;
        call.arrived(RESPONSE).filter(|answer| !answer.reject || answer.term <= before.term)?;
        (before.role != Role::PreCandidate).then(|| call.after.status == *before)
    }),
];

fn node(voters: u64) -> Setup {
    Setup::new(1, voters).term(TERM).log(&[1, 2]).with(|config| {
        config.pre_vote = true;
        config.election_tick = ELECTION_TICK;
    })
}

fn answer(from: u64, term: u64, is_yes: bool) -> Step {
    Step::arrives(Message { reject: !is_yes, ..message(RESPONSE, from, 1, term) })
}

/// Returns n1 in each role, with each vote, and with and without a leader.
fn voters() -> Vec<Case> {
    let mut voters = Vec::new();
    for vote in 0..=3 {
        let follower = Case::new(node(3).vote(vote));
        voters.push(follower.then([Step::arrives(heartbeat(2, 1, TERM, 0))]));
        voters.push(follower.then([Step::Campaigns]));
        voters.push(follower);
    }
    let candidate = Case::new(node(3).term(TERM - 1)).then([Step::Campaigns, Step::Answers(2)]);
    voters.push(candidate.then([Step::Syncs, Step::Answers(2)]));
    voters.push(candidate);
    voters
}

fn of_voters() -> Vec<Case> {
    let mut cases = Vec::new();
    for voter in voters() {
        for term in [TERM + 1, TERM, TERM + 2] {
            // These logs are shorter and longer than 2@2, and end with an older and a newer term.
            for (index, log_term) in [(2, 2), (1, 2), (3, 2), (3, 1), (1, 3), (3, TERM)] {
                let request =
                    Step::arrives(Message { index, log_term, ..message(REQUEST, 3, 1, term) });
                cases.push(voter.then([request.clone(), request.clone()]));
                if log_term == TERM {
                    let waits = (1..2 * ELECTION_TICK).flat_map(|_| [request.clone(), Step::Ticks]);
                    cases.push(voter.then(waits));
                }
            }
        }
    }
    cases
}

fn of_pre_candidates() -> Vec<Case> {
    let mut cases = Vec::new();
    for alone in [node(1), node(1).learners(&[2]), node(1).vote(1)] {
        cases.push(Case::new(alone).then([Step::Campaigns, Step::Campaigns]));
    }
    let mut starts = Vec::new();
    for voters in [3, 4, 5] {
        let follower = Case::new(node(voters).vote(2));
        starts.push(follower.then([Step::arrives(heartbeat(2, 1, TERM, 0)), Step::Campaigns]));
        // This node has won a pre-campaign, and its real campaign has got at most one vote.
        let won = (2..=voters / 2 + 1).map(|id| answer(id, TERM, true));
        let candidate = Case::new(node(voters).term(TERM - 1)).then([Step::Campaigns]).then(won);
        starts.push(candidate.then([Step::Campaigns]));
        if voters > 3 {
            starts.push(candidate.then([Step::Syncs, Step::Answers(2), Step::Campaigns]));
        }
    }
    let steps = [
        answer(2, TERM + 1, true),
        answer(3, TERM + 1, true),
        answer(2, TERM, false),
        answer(3, TERM, false),
        answer(3, TERM, true),
        Step::Campaigns,
        Step::arrives(heartbeat(2, 1, TERM, 0)),
    ];
    let pair = Case::new(node(2)).then([Step::Campaigns]);
    cases.extend(
        [true, false].map(|is_yes| pair.then([answer(2, TERM + u64::from(is_yes), is_yes)])),
    );
    cases.extend(pairs_and_triples(&starts, &steps, 2));
    cases
}

// graded: 2X after 2X.pre_vote, chapter-2x.md#prevote-and-checkquorum, since 0.1.19
/// Every pre-vote keeps the contracts, in every small case.
///
/// Nodes of each role and vote get requests with each term and log. Pre-candidates in groups of one
/// to five get answers in every order, also late ones and repeated ones.
///
/// Hint: the failure names the sentence. Follow its last call through your code.
fn every_small_pre_vote_keeps_the_contracts(run: &mut World) -> Outcome {
    check_all(run, &CHECKS, [of_voters(), of_pre_candidates()].concat())
}
