//! A leader's reads on every small case.
//!
//! The answer to a read depends on the group, on whether the leader has committed an entry of its
//! term, on the node that asks, and on which heartbeats the members have answered.

use proto::eraftpb::MessageType;
use sim::failure::Outcome;

use super::leaders::{elected, groups, is_redundant, logs, majority, majority_answers};
use crate::harness::cases::{Case, Check, Event, History, State, Step};
use crate::harness::cases::{check_all, pairs_and_triples};
use crate::harness::protocol::RaftNode;
use crate::harness::world::World;

holes::graded_tests!(RaftNode);

/// A request for a read.
struct Request<'h> {
    /// The position of its call.
    at: usize,
    from: u64,
    context: &'h [u8],
    state: &'h State,
}

fn requests(history: &History) -> impl Iterator<Item = Request<'_>> {
    history.calls.iter().enumerate().filter_map(|(at, call)| match &call.event {
        Event::Read { from, context } => {
            Some(Request { at, from: *from, context, state: &call.before })
        }
        _ => None,
    })
}

impl Request<'_> {
    /// Returns true if the leader had committed an entry of its term when the request arrived.
    fn is_in_time(&self) -> bool {
        let State { status, log, .. } = self.state;
        log.term(status.committed) == Some(status.term)
    }

    /// Returns true if a quorum has answered heartbeats that were sent since the request arrived.
    fn is_confirmed(&self, history: &History) -> bool {
        let confirms = |id| {
            history.calls.iter().any(|call| match &call.event {
                Event::Message { message, asked_in } => {
                    message.msg_type() == MessageType::MsgHeartbeatResponse
                        && message.from == id
                        && *asked_in >= Some(self.at)
                }
                _ => false,
            })
        };
        majority(self.state, |id| id == 1 || confirms(id))
    }

    /// Returns the receiver and the index of each answer so far.
    fn answers(&self, history: &History) -> Vec<(u64, u64)> {
        let released = history.calls.iter().flat_map(|call| &call.released);
        let own = released.filter(|released| released.context == self.context);
        own.map(|released| (released.to, released.index)).collect()
    }
}

/// Returns whether all requests keep a rule, or `None` if it applies to none.
fn all_requests(history: &History, rule: impl Fn(&Request) -> Option<bool>) -> Option<bool> {
    requests(history).filter_map(|request| rule(&request)).reduce(|all, next| all && next)
}

const READING: [Check; 5] = [
    Check::new(
        "2AB.read_index",
        "`Error::ReadDropped` until an entry of this leader's term is committed.",
        |history| {
            all_requests(history, |read| {
                (!read.is_in_time()).then(|| read.answers(history).is_empty())
            })
        },
    ),
    Check::new(
        "2AB.read_index",
        "It is answered only when a quorum has confirmed this leader since then.",
        |history| {
            all_requests(history, |read| {
                read.answers(history).first().map(|_| read.is_confirmed(history))
            })
        },
    ),
    Check::new(
        "2AB.read_index",
        "Handles a request for a read index, from this leader itself or from a \
         follower. ... A single voter needs no other node.",
        |history| {
            all_requests(history, |read| {
                let is_due = read.is_in_time() && read.is_confirmed(history);
                is_due.then(|| read.answers(history).len() == 1)
            })
        },
    ),
    Check::new("2AB.read_index", "The read index is the commit index at this call.", |history| {
        all_requests(history, |read| {
            read.answers(history).first().map(|&(_, index)| index == read.state.status.committed)
        })
    }),
    Check::new("2AB.read_index", "The answer goes to `from`.", |history| {
        all_requests(history, |read| read.answers(history).first().map(|&(to, _)| to == read.from))
    }),
];

// graded: 2AB after 2AB.read_index, chapter-2ab.md#reads, since 0.1.19
/// A leader keeps the contract of `serve_read` in every small case.
///
/// The test goes through groups of one to five voters, with new, restarted and compacted logs.
/// Reads come from the leader and from a member, before and after the first commit of the term.
///
/// Hint: the failure names the sentence. Follow the call of the read through your code.
fn every_small_read_keeps_the_contract(run: &mut World) -> Outcome {
    let mut cases = Vec::new();
    for group in groups() {
        let has_member = group.image.conf.voters.len() + group.image.conf.learners.len() > 1;
        let mut starts = Vec::new();
        for setup in logs(&group) {
            let new = elected(Case::new(setup));
            let committed = new.then([Step::Syncs, majority_answers(&group)]);
            // A heartbeat from before the read is on its way, and an entry that is about to commit.
            let busy = committed.then([Step::Ticks, Step::Proposes(1), Step::Syncs]);
            starts.extend([new, committed, busy]);
        }
        let mut steps = vec![Step::Reads(1), Step::Syncs];
        if has_member {
            steps.extend([Step::Reads(2), Step::Answers(2), Step::AnswersNewest(3)]);
        }
        let reads = |case: &Case| case.steps.iter().any(|step| matches!(step, Step::Reads(_)));
        // A case of five voters takes the most calls.
        let copies = if group.image.conf.voters.len() == 5 { 1 } else { 2 };
        cases.extend(pairs_and_triples(&starts, &steps, copies).into_iter().filter(reads));
    }
    cases.retain(|case| !is_redundant(case));
    check_all(run, &READING, cases)
}
