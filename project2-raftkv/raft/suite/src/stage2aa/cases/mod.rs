//! The contracts of this stage on every small case; see [`crate::harness::cases`].
//!
//! The result of a message depends on the node's role, its vote, its log and its group, on the kind
//! of the message and its sender, and on whether its term and its log are below, at or above the
//! node's. `checks.rs` has the sentences.

mod checks;

use proto::eraftpb::{Message, MessageType};
use sim::failure::Outcome;

use crate::harness::cases::{Case, Step, check_all};
use crate::harness::messages::{heartbeat, message, request_vote, vote};
use crate::harness::protocol::RaftNode;
use crate::harness::world::{Setup, World};

holes::graded_tests!(RaftNode);

/// The node's term when the messages of a case arrive.
const TERM: u64 = 4;

/// The shortest election timeout. The longest one is `2 * ELECTION_TICK - 1`.
const ELECTION_TICK: usize = 3;

/// Returns a node in this term with an empty log, with entries, and with a compacted log.
fn nodes(voters: u64, term: u64) -> [Setup; 3] {
    let new = Setup::new(1, voters).term(term).with(|c| c.election_tick = ELECTION_TICK as u64);
    [new.clone(), new.clone().log(&[1, 2]).commit(1), new.snapshot(2, 2, b"")]
}

/// Returns a follower of each log that has voted for itself, for n2, for n3, or not at all.
fn followers() -> Vec<Case> {
    let voted = |setup: Setup| [0, 1, 2, 3].map(|vote| Case::new(setup.clone().vote(vote)));
    nodes(3, TERM).into_iter().flat_map(voted).collect()
}

/// Returns the requests of this term. Only n2 ever leads.
fn requests(term: u64) -> Vec<Message> {
    let mut all = vec![heartbeat(2, 1, term, 0)];
    for from in [2, 3] {
        // These logs are shorter and longer than 2@2, and end with an older and a newer term.
        let lasts = [(0, 0), (1, 2), (2, 2), (3, 1), (1, 3)];
        all.extend(lasts.map(|last| request_vote(from, 1, term, last)));
    }
    all
}

/// Returns all requests and refusals, of the terms below, at and above the node's.
fn messages() -> Vec<Message> {
    let mut all = Vec::new();
    for term in [TERM, TERM + 1, TERM - 1] {
        all.extend(requests(term));
        all.extend([2, 3].map(|from| vote(from, 1, term, false)));
        all.push(message(MessageType::MsgHeartbeatResponse, 3, 1, term));
    }
    all.push(vote(2, 1, TERM - 1, true));
    all
}

fn arrives(message: &Message) -> Step {
    Step::Arrives(Box::new(message.clone()))
}

/// Gives each message to each start twice. Each pair of messages goes to one of the starts.
fn twice_and_in_pairs(starts: &[Case], messages: &[Message]) -> Vec<Case> {
    let mut cases = Vec::new();
    let mut turns = starts.iter().cycle();
    for first in messages {
        cases.extend(starts.iter().map(|start| start.then([arrives(first), arrives(first)])));
        for (second, start) in messages.iter().zip(&mut turns) {
            cases.push(start.then([arrives(first), arrives(second)]));
        }
    }
    cases
}

/// Returns true if the case needs the hole that handles a voter's answer.
fn has_an_answer(case: &Case) -> bool {
    let is_answer = |m: &Message| m.msg_type() == MessageType::MsgRequestVoteResponse;
    case.steps.iter().any(|step| matches!(step, Step::Arrives(m) if is_answer(m) && m.term >= TERM))
}

// graded: 2AA after 2AA.follow, chapter-2aa.md#votes, since 0.1.18
/// A follower keeps the contracts of its holes for every small pair of messages.
///
/// The test goes through logs and earlier votes, and through messages whose terms and logs are below,
/// at and above the node's.
///
/// Hint: the failure names the hole and the sentence. Follow its last call through your code.
fn every_small_message_to_a_follower_keeps_the_contracts(run: &mut World) -> Outcome {
    let mut cases = twice_and_in_pairs(&followers(), &messages());
    cases.retain(|case| !has_an_answer(case));
    for setup in nodes(3, TERM).into_iter().chain([Setup::new(1, 3).term(TERM).log(&[1, 2, 2])]) {
        let last = setup.image.last().0;
        for term in [TERM, TERM + 1] {
            for commit in 0..=last {
                let beats = [commit, 0].map(|commit| arrives(&heartbeat(2, 1, term, commit)));
                cases.push(Case::new(setup.clone()).then(beats));
            }
        }
    }
    check_all(run, &checks::FOLLOWING, cases)
}

/// Returns the cases in which a timer has run before a new term or leadership. A candidate that
/// loses has no such case: its timer may run on, as in the paper.
fn with_used_timers() -> Vec<Case> {
    let wait = || Step::All(vec![Step::Ticks; ELECTION_TICK - 1]);
    let refused = |term| arrives(&vote(2, 1, term, false));
    let campaigns = || Step::All(vec![Step::Campaigns, Step::Syncs]);
    let wins = || Step::All(vec![campaigns(), Step::Answers(2)]);
    let mut cases = Vec::new();
    for setup in nodes(2, TERM - 1) {
        for setup in [setup.clone(), setup.learners(&[3])] {
            let start = Case::new(setup.with(|config| config.heartbeat_tick = 2));
            // The shortest case runs first. So a mistake in `reset` is not blamed on its callers.
            cases.push(start.then([wait(), refused(TERM), wait()]));
            cases.push(start.then([wait(), campaigns(), wait()]));
            // This one is longer than those of a first leadership, which find a mistake in `tick`.
            let deposed = start.then([wins(), wait(), wait(), Step::Ticks, refused(TERM + 1)]);
            cases.push(deposed.then([wait(), wins(), wait()]));
        }
    }
    cases
}

// graded: 2AA after 2AA.heartbeat, chapter-2aa.md#elections, since 0.1.19
/// A node keeps the contracts of its holes in every small election.
///
/// The test goes through the roles, in groups of one to three voters. Messages arrive twice, with
/// ticks before and after them.
///
/// Hint: the failure names the hole and the sentence. Follow its last call through your code.
fn every_small_election_keeps_the_contracts(run: &mut World) -> Outcome {
    let ticks = |count| vec![Step::Ticks; count];
    let campaigned = |setup| Case::new(setup).then([Step::Campaigns, Step::Syncs]);
    let mut cases = Vec::new();
    for voters in [1, 2] {
        for setup in nodes(voters, TERM - 1) {
            for setup in [setup.clone(), setup.learners(&[3])] {
                let refused = (voters == 2).then(|| arrives(&vote(2, 1, TERM, false)));
                cases.push(campaigned(setup.clone()).then(refused).then(ticks(2 * ELECTION_TICK)));
                for (heartbeat_tick, election_tick) in [(1, 3), (2, 3), (3, 4)] {
                    let mut setup = setup.clone();
                    setup.config.heartbeat_tick = heartbeat_tick;
                    setup.config.election_tick = election_tick;
                    cases.push(campaigned(setup).then([Step::Answers(2)]).then(ticks(12)));
                }
            }
        }
    }

    cases.extend(twice_and_in_pairs(&followers(), &messages()).into_iter().filter(has_an_answer));

    let candidates = nodes(3, TERM - 1).map(campaigned);
    let leaders = candidates.clone().map(|candidate| candidate.then([Step::Answers(2)]));
    // A voter answers a candidate in only one way, and a term has only one leader.
    let mut to_candidates = messages();
    to_candidates.retain(|message| *message != vote(3, 1, TERM, false));
    to_candidates.push(vote(3, 1, TERM, true));
    let mut to_leaders = to_candidates.clone();
    to_leaders.retain(|message| *message != heartbeat(2, 1, TERM, 0));
    let is_about_votes = |message: &Message| message.msg_type() != MessageType::MsgRequestVote;
    to_candidates.retain(|message| is_about_votes(message) || message.index == 2);
    to_leaders.retain(|message| is_about_votes(message) || message.index == 2);
    let has_two_leaders = |case: &Case| {
        let has = |wanted: Message| {
            case.steps.iter().any(|step| matches!(step, Step::Arrives(m) if **m == wanted))
        };
        has(vote(3, 1, TERM, true)) && has(heartbeat(2, 1, TERM, 0))
    };
    let of_candidates = twice_and_in_pairs(&candidates, &to_candidates);
    cases.extend(of_candidates.into_iter().filter(|case| !has_two_leaders(case)));
    cases.extend(twice_and_in_pairs(&leaders, &to_leaders));

    // A message arrives just before the shortest timeout, for the first or for the second time.
    for start in followers().iter().chain(&candidates) {
        for message in to_candidates.iter().filter(|message| message.term >= TERM) {
            for start in [start.clone(), start.then([arrives(message)])] {
                let waited = start.then(ticks(ELECTION_TICK - 1));
                cases.push(waited.then([arrives(message)]).then(ticks(ELECTION_TICK)));
            }
        }
    }
    cases.extend(with_used_timers());
    check_all(run, &[&checks::FOLLOWING[..], &checks::ELECTING].concat(), cases)
}
