//! The sentences of this stage's contracts, as checks of one call.

use std::collections::BTreeSet;

use proto::eraftpb::{Message, MessageType};

use crate::harness::cases::{Call, Check, Event, History};
use crate::harness::protocol::Role;

/// Returns the last call and its message, if one has arrived.
fn arrived(history: &History) -> Option<(&Call, &Message)> {
    let call = history.last();
    let Event::Message { message, .. } = &call.event else { return None };
    Some((call, message))
}

/// Returns a call's message of this kind, unless its term is older than the node's.
fn current(call: &Call, kind: MessageType) -> Option<&Message> {
    call.arrived(kind).filter(|message| message.term >= call.before.status.term)
}

fn grants_vote(call: &Call) -> bool {
    let is_answer = |sent: &&Message| sent.msg_type() == MessageType::MsgRequestVoteResponse;
    call.sent.iter().filter(is_answer).any(|answer| !answer.reject)
}

/// Returns the last call's vote request, with the node's vote and leader in the request's term.
fn asked(history: &History) -> Option<(&Message, u64, u64)> {
    let call = history.last();
    let request = current(call, MessageType::MsgRequestVote)?;
    let status = &call.before.status;
    Some(if request.term == status.term {
        (request, status.vote, status.leader)
    } else {
        (request, 0, 0)
    })
}

pub(super) const FOLLOWING: [Check; 9] = [
    Check::new(
        "2AA.meet_term",
        "`m.term` is larger: the node adopts that term. If only the leader of a term can \
         send this kind of message, the node follows the sender as well.",
        |history| {
            let (call, message) = arrived(history)?;
            let is_from_leader = message.msg_type() == MessageType::MsgHeartbeat;
            let leader = if is_from_leader { message.from } else { 0 };
            let after = &call.after.status;
            let adopts = after.term == message.term && after.role == Role::Follower;
            (message.term > call.before.status.term).then_some(adopts && after.leader == leader)
        },
    ),
    Check::new(
        "2AA.meet_term",
        "`m.term` is smaller: the sender is behind. Requests are answered, so that it \
         learns this node's term. Votes are refused. The other kinds are ignored.",
        |history| {
            let (call, message) = arrived(history)?;
            let is_request = [MessageType::MsgHeartbeat, MessageType::MsgRequestVote]
                .contains(&message.msg_type());
            let term = call.before.status.term;
            let only_answers = call.sent.iter().all(|sent| is_request && sent.term == term);
            let is_unchanged = call.after.status == call.before.status;
            (message.term < term).then_some(is_unchanged && only_answers && !grants_vote(call))
        },
    ),
    Check::new("2AA.become_follower", "The vote is cleared only if the term changes.", |history| {
        let call = arrived(history).map(|(call, _)| call).filter(|call| !grants_vote(call))?;
        let (before, after) = (&call.before.status, &call.after.status);
        Some(after.vote == if after.term == before.term { before.vote } else { 0 })
    }),
    Check::new("2AA.request_vote", "Sends exactly one answer.", |history| {
        let (request, ..) = asked(history)?;
        let answers = history.last().sent_to(request.from, MessageType::MsgRequestVoteResponse);
        Some(matches!(answers[..], [answer] if answer.term == request.term))
    }),
    Check::new(
        "2AA.request_vote",
        "One candidate per term gets the vote, and only if its log is up to date. It may \
         ask twice, because an answer can be lost. A node that knows the leader of this \
         term grants no new vote in it.",
        |history| {
            let (request, vote, leader) = asked(history)?;
            let status = &history.last().before.status;
            let is_free = vote == request.from || (vote == 0 && leader == 0);
            let is_up_to_date =
                (request.log_term, request.index) >= (status.last_term, status.last_index);
            // The log was compared when the vote was given, so a second look is optional.
            let has_choice = vote == request.from && !is_up_to_date;
            (!has_choice).then(|| grants_vote(history.last()) == (is_free && is_up_to_date))
        },
    ),
    Check::new("2AA.request_vote", "One candidate per term gets the vote.", |history| {
        let (request, ..) = asked(history)?;
        grants_vote(history.last()).then_some(history.last().after.status.vote == request.from)
    }),
    Check::new(
        "2AA.follow",
        "A follower stores the leader. A `Candidate` becomes a follower of that leader.",
        |history| {
            let heartbeat = current(history.last(), MessageType::MsgHeartbeat)?;
            let after = &history.last().after.status;
            Some(after.role == Role::Follower && after.leader == heartbeat.from)
        },
    ),
    Check::new("2AA.follow", "Answers a heartbeat of this term's leader.", |history| {
        let heartbeat = current(history.last(), MessageType::MsgHeartbeat)?;
        let answers = history.last().sent_to(heartbeat.from, MessageType::MsgHeartbeatResponse);
        Some(matches!(answers[..], [answer] if answer.term == heartbeat.term))
    }),
    Check::new(
        "2AA.follow",
        "The commit index rises to the heartbeat's, and never falls.",
        |history| {
            let Call { before, after, .. } = history.last();
            let heartbeat = current(history.last(), MessageType::MsgHeartbeat)?;
            Some(after.status.committed == heartbeat.commit.max(before.status.committed))
        },
    ),
];

/// Returns true if the node has begun a campaign in this call.
fn campaigns(call: &Call) -> bool {
    matches!(call.event, Event::Campaign | Event::Tick)
        && call.after.status.term > call.before.status.term
}

/// Returns true if this call may restart the election timer.
fn restarts_timer(call: &Call) -> bool {
    let (before, after) = (&call.before.status, &call.after.status);
    (before.term, before.role) != (after.term, after.role)
        || grants_vote(call)
        || current(call, MessageType::MsgHeartbeat).is_some()
}

/// Returns the call that has last restarted the timer, and the ticks since. The last call must be a
/// tick of a node that does not lead.
fn timer(history: &History) -> Option<(Option<&Call>, u64)> {
    let call = history.last();
    let since = history.earlier().iter().rev().take_while(|call| !restarts_timer(call));
    let ticks = since.filter(|call| matches!(call.event, Event::Tick)).count() as u64 + 1;
    let restart = history.earlier().iter().rfind(|call| restarts_timer(call));
    (matches!(call.event, Event::Tick) && !call.before.leads()).then_some((restart, ticks))
}

/// Returns whether the node waits for its shortest timeout, if this kind of call has restarted the timer.
fn waits_after(history: &History, is_cause: fn(&Call) -> bool) -> Option<bool> {
    let (restart, ticks) = timer(history)?;
    let applies = restart.is_some_and(is_cause) && ticks < history.config.election_tick;
    applies.then(|| !campaigns(history.last()))
}

/// Returns the voters that have answered the present campaign in this way, with the node itself.
fn answered(history: &History, reject: bool) -> usize {
    let term = history.last().before.status.term;
    let answers =
        history.calls.iter().filter_map(|c| c.arrived(MessageType::MsgRequestVoteResponse));
    let counted = answers.filter(|answer| answer.term == term && answer.reject == reject);
    counted.map(|answer| answer.from).collect::<BTreeSet<_>>().len() + usize::from(!reject)
}

/// Returns true if each of these members gets exactly one message of this kind, and no other member does.
fn reaches(call: &Call, kind: MessageType, members: &[u64]) -> bool {
    (2..=3).all(|id| call.sent_to(id, kind).len() == usize::from(members.contains(&id)))
}

fn sends_heartbeat(call: &Call) -> bool {
    call.sent.iter().any(|sent| sent.msg_type() == MessageType::MsgHeartbeat)
}

/// Returns whether a leader's tick has sent heartbeats exactly if an interval ends with it.
fn beats_when_due(history: &History) -> Option<bool> {
    let is_leaders_tick = |call: &&Call| call.before.leads() && matches!(call.event, Event::Tick);
    let call = Some(history.last()).filter(is_leaders_tick)?;
    let leadership = history.calls.iter().rev().take_while(|call| call.before.leads());
    let ticks = leadership.filter(is_leaders_tick).count() as u64;
    let has_members = call.after.status.progress.len() > 1;
    let is_due = ticks.is_multiple_of(history.config.heartbeat_tick);
    has_members.then(|| sends_heartbeat(call) == is_due)
}

const CLEARS_TIMERS: &str = "The leader, both timers and the votes are always cleared.";

pub(super) const ELECTING: [Check; 11] = [
    Check::new(
        "2AA.campaign",
        "Becomes a candidate, votes for itself, and asks all other voters. The node \
         becomes the leader at once, and sends no requests, if it needs no other vote.",
        |history| {
            let call = Some(history.last()).filter(|call| campaigns(call))?;
            let (after, voters) = (&call.after.status, &call.before.log.conf.voters);
            let role = if voters.len() == 1 { Role::Leader } else { Role::Candidate };
            let is_next = after.term == call.before.status.term + 1 && after.vote == 1;
            Some(
                is_next && after.role == role && reaches(call, MessageType::MsgRequestVote, voters),
            )
        },
    ),
    Check::new(
        "2AA.vote_response",
        "Only a `Candidate` counts the answer. A candidate that has won becomes the \
         leader. A candidate that can no longer win becomes a follower without a leader, \
         in the same term.",
        |history| {
            let call = history.last();
            let (before, after) = (&call.before.status, &call.after.status);
            call.arrived(MessageType::MsgRequestVoteResponse).filter(|m| m.term == before.term)?;
            let voters = call.before.log.conf.voters.len();
            let expected = match before.role {
                Role::Candidate if 2 * answered(history, false) > voters => (Role::Leader, 1),
                Role::Candidate if 2 * answered(history, true) >= voters => (Role::Follower, 0),
                role => (role, before.leader),
            };
            Some((after.role, after.leader) == expected && after.term == before.term)
        },
    ),
    Check::new(
        "2AA.heartbeat",
        "Sends a heartbeat to every other member. Learners are members, too.",
        |history| {
            let call = history.last();
            let conf = &call.before.log.conf;
            let members = [&conf.voters[..], &conf.learners].concat();
            let is_tick = matches!(call.event, Event::Tick);
            let beats = is_tick && call.before.leads() && sends_heartbeat(call);
            beats.then(|| reaches(call, MessageType::MsgHeartbeat, &members))
        },
    ),
    Check::new("2AA.become_follower", CLEARS_TIMERS, |history| {
        let has_led = history.calls.iter().any(|call| call.before.leads() && !call.after.leads());
        beats_when_due(history).filter(|_| has_led)
    }),
    Check::new(
        "2AA.tick",
        "Handles a tick on a leader: sends heartbeats every `heartbeat_tick` ticks.",
        beats_when_due,
    ),
    Check::new(
        "2AA.heartbeat",
        "Its commit index is the smaller of `log.committed` and the member's `match_index`.",
        |history| {
            let Call { after, sent, .. } = history.last();
            let beats = sent.iter().filter(|sent| sent.msg_type() == MessageType::MsgHeartbeat);
            let is_right = |beat: &Message| {
                let matched = after.progress(beat.to).map(|(matched, _)| matched);
                Some(beat.commit) == matched.min(Some(after.status.committed))
            };
            beats.map(is_right).reduce(|all, next| all && next)
        },
    ),
    Check::new("2AA.request_vote", "A granted vote restarts the election timer.", |history| {
        // A repeated yes is still the same vote, so it may leave the timer running.
        waits_after(history, |call| {
            let (before, after) = (&call.before.status, &call.after.status);
            grants_vote(call) && (before.term, before.vote) != (after.term, after.vote)
        })
    }),
    Check::new(
        "2AA.follow",
        "A follower stores the leader and restarts its election timer.",
        |history| waits_after(history, |call| call.arrived(MessageType::MsgHeartbeat).is_some()),
    ),
    Check::new(
        "2AA.campaign",
        "Clears the state of the earlier role and votes for itself.",
        |history| waits_after(history, campaigns),
    ),
    Check::new("2AA.become_follower", CLEARS_TIMERS, |history| {
        waits_after(history, |call| call.after.status.term != call.before.status.term)
    }),
    Check::new(
        "2AA.tick",
        "Counts it, and campaigns when the election timeout is reached. ... A refusal \
         leaves the timer running.",
        |history| {
            let (_, ticks) = timer(history)?;
            (ticks >= 2 * history.config.election_tick - 1).then(|| campaigns(history.last()))
        },
    ),
];
