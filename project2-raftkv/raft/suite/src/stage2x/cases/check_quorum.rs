//! CheckQuorum, and vote requests that are ignored.
//!
//! A leader's check depends on its group, and on which members have answered in which timeout. A
//! request depends on its kind, sender, term and context, on the node's role, and on the time.

use proto::eraftpb::{Message, MessageType};
use sim::failure::Outcome;

use super::{majority, ticks};
use crate::harness::cases::{Call, Case, Check, History, Step, check_all};
use crate::harness::messages::{heartbeat, message};
use crate::harness::protocol::RaftNode;
use crate::harness::world::{Setup, World};

holes::graded_tests!(RaftNode);

/// The term of a node when the requests arrive.
const TERM: u64 = 4;
const ELECTION_TICK: u64 = 3;

/// Returns the sender of the message in this call, if it is an answer to a leader.
fn answerer(call: &Call) -> Option<u64> {
    let answer = call.arrived(MessageType::MsgAppendResponse);
    answer.or(call.arrived(MessageType::MsgHeartbeatResponse)).map(|answer| answer.from)
}

/// Returns the vote request of the last call, unless it is from an earlier term.
pub(super) fn request(history: &History) -> Option<&Message> {
    let call = history.last();
    let request = call.arrived(MessageType::MsgRequestVote);
    let request = request.or(call.arrived(MessageType::MsgRequestPreVote));
    request.filter(|request| request.term >= call.before.status.term)
}

/// Returns true if a promise could make the node ignore this request.
pub(super) fn is_ignorable(call: &Call, request: &Message) -> bool {
    request.term > call.before.status.term && request.context.is_empty()
}

pub(super) fn is_ignored(call: &Call) -> bool {
    call.sent.is_empty() && call.after.status == call.before.status
}

/// Returns true if the node knows a leader, and has heard from it within the minimum timeout.
pub(super) fn has_leader(history: &History) -> bool {
    let before = &history.last().before;
    let heard =
        history.calls.iter().rposition(|it| it.arrived(MessageType::MsgHeartbeat).is_some());
    let is_recent = |heard| ticks(&history.calls[heard..]) < history.config.election_tick;
    before.leads() || (before.status.leader != 0 && heard.is_some_and(is_recent))
}

pub(super) const IS_NEVER_IGNORED: Check = Check::new(
    "2X.check_quorum",
    "Only a request for a higher term can be ignored. A request that the leader itself asked \
     for has the context `CAMPAIGN_TRANSFER` and is never ignored.",
    |history| {
        let call = history.last();
        (!is_ignorable(call, request(history)?)).then(|| !is_ignored(call))
    },
);

const CHECKS: [Check; 4] = [
    Check::new(
        "2AA.become_leader",
        "The election timer restarts, because a leader uses it for CheckQuorum.",
        |history| {
            let elected = history.calls.iter().rposition(|call| !call.before.leads())?;
            let (campaign, led) = history.calls.split_at(elected + 1);
            let is_early = ticks(campaign) > 0 && (1..ELECTION_TICK).contains(&ticks(led));
            is_early.then(|| history.last().after.leads())
        },
    ),
    Check::new(
        "2X.check_quorum",
        "Returns whether a quorum has answered this leader since the last call. Each answer ... \
         counts for one call only. A leader always counts itself. Answers of learners do not count.",
        |history| {
            let call = history.last();
            let elected = history.calls.iter().rposition(|call| !call.before.leads())?;
            let led = &history.calls[elected + 1..];
            let timeouts = |calls: &[Call]| ticks(calls) / ELECTION_TICK;
            let earlier = &led[..led.len().checked_sub(1)?];
            let since = (0..led.len()).filter(|&at| timeouts(&led[..at]) == timeouts(earlier));
            let heard: Vec<u64> = since.filter_map(|at| answerer(&led[at])).collect();
            let stays = majority(call, |id| id == 1 || heard.contains(&id));
            (timeouts(led) > timeouts(earlier)).then_some(call.after.leads() == stays)
        },
    ),
    Check::new(
        "2X.check_quorum",
        "The promise lasts while this node knows a leader and has heard from it within the minimum \
         election timeout.",
        |history| {
            let call = history.last();
            is_ignorable(call, request(history)?).then(|| is_ignored(call) == has_leader(history))
        },
    ),
    IS_NEVER_IGNORED,
];

fn checking(group: Setup) -> Case {
    Case::new(group.term(TERM - 1).with(|config| {
        config.check_quorum = true;
        config.election_tick = ELECTION_TICK;
    }))
}

/// Returns a leader that has waited this many ticks for its votes.
fn elected(group: Setup, waited: u64) -> Case {
    let votes = (2..=group.image.conf.voters.len() as u64 / 2 + 1).map(Step::Answers);
    let wait = (0..waited).map(|_| Step::Ticks);
    checking(group).then([Step::Campaigns, Step::Syncs]).then(wait).then(votes)
}

/// Returns leaders to which each set of members answers in each of two election timeouts.
fn of_leaders() -> Vec<Case> {
    let mut cases = Vec::new();
    for (voters, learners) in [(1, &[2][..]), (2, &[3]), (3, &[4]), (4, &[]), (5, &[])] {
        let leader = elected(Setup::new(1, voters).learners(learners), 0);
        let others = (voters - 1 + learners.len() as u64).min(3);
        let timeout = |set: u64| {
            let members = (0..others).filter(|bit| set >> bit & 1 == 1);
            let answers = Step::All(members.map(|bit| Step::AnswersNewest(bit + 2)).collect());
            [Step::Ticks, answers, Step::Ticks, Step::Ticks]
        };
        for first in 0..1 << others {
            cases.extend(
                (0..1 << others).map(|second| leader.then(timeout(first)).then(timeout(second))),
            );
        }
    }
    cases
}

/// Returns leaders whose election timer has run during the campaign, and which get no answer.
fn of_late_winners() -> Vec<Case> {
    let silence = (0..ELECTION_TICK).map(|_| Step::Ticks);
    let winners = (1..ELECTION_TICK).map(|waited| elected(Setup::new(1, 3), waited));
    winners.map(|winner| winner.then(silence.clone())).collect()
}

/// Returns each kind of vote request, from n2 and from n3, of the node's term and of later ones.
pub(super) fn requests(term: u64) -> Vec<Step> {
    let mut all = Vec::new();
    for from in [3, 2] {
        for term in [term + 1, term, term + 2] {
            let request =
                |kind| Message { index: 9, log_term: term - 1, ..message(kind, from, 1, term) };
            let vote = request(MessageType::MsgRequestVote);
            all.push(Message { context: "CampaignTransfer".into(), ..vote.clone() });
            all.extend([vote, request(MessageType::MsgRequestPreVote)]);
        }
    }
    all.into_iter().map(Step::arrives).collect()
}

fn of_voters() -> Vec<Case> {
    let voter = checking(Setup::new(1, 3));
    let learner = checking(Setup::of(1, &[2, 3]).learners(&[1]));
    let beat = Step::arrives(heartbeat(2, 1, TERM, 0));
    let starts = [
        voter.then([beat.clone()]),
        voter.then([Step::Campaigns, beat.clone()]),
        voter.then([Step::Campaigns]),
        learner.then([beat]),
        elected(Setup::new(1, 3), 0),
        voter,
    ];
    let mut cases = Vec::new();
    for start in starts {
        for ticks in [0, ELECTION_TICK - 1, ELECTION_TICK] {
            let later = start.then((0..ticks).map(|_| Step::Ticks));
            cases.extend(requests(TERM).into_iter().map(|it| later.then([it.clone(), it])));
        }
    }
    cases
}

// graded: 2X after 2X.check_quorum, chapter-2x.md#checkquorum, since 0.1.20
/// CheckQuorum keeps its contracts, in every small case.
///
/// Leaders of one to five voters hear from each set of members. Nodes of each role get each kind of
/// vote request, before and after the end of their promise.
///
/// Hint: the failure names the sentence. Follow its last call through your code.
fn every_small_check_of_a_quorum_keeps_the_contracts(run: &mut World) -> Outcome {
    check_all(run, &CHECKS, [of_leaders(), of_late_winners(), of_voters()].concat())
}
