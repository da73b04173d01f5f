//! Says what a receiver did where PreVote, CheckQuorum or a change of members bends the rules about terms.

use proto::eraftpb::MessageType as T;
use raft_suite::harness::members;
use raft_suite::harness::protocol::Role;

use crate::arrivals::{Arrival, Rank, Said, changes, name};

/// Returns `None` if the plain rules apply.
pub(crate) fn tell(arrival: &Arrival<'_>) -> Option<Said> {
    let Arrival { group, m, before, after, .. } = *arrival;
    let (name, from, is_unchanged) = (name(m), m.from, changes(before, after).is_none());
    let asks = matches!(m.msg_type(), T::MsgRequestVote | T::MsgRequestPreVote);
    let is_content = group.start.check_quorum && before.leader != 0 && m.term > before.term;
    if asks && is_content && is_unchanged && arrival.answer().is_none() {
        let why = if before.leader == m.to {
            "it leads".into()
        } else {
            format!("it still follows n{}", before.leader)
        };
        return Some((Rank::Refused, format!("ignores {name}: {why}, and CheckQuorum is on")));
    }
    let answers = matches!(
        m.msg_type(),
        T::MsgAppendResponse
            | T::MsgHeartbeatResponse
            | T::MsgRequestVoteResponse
            | T::MsgRequestPreVoteResponse
    );
    if answers
        && is_unchanged
        && before.committed == after.committed
        && !members::has(arrival.conf, from)
    {
        return Some((Rank::Ignored, format!("ignores {name}: n{from} is not one of its members")));
    }
    let is_behind = (m.log_term, m.index) < (before.last_term, before.last_index);
    let campaigns = after.role != Role::Follower && after.term > before.term;
    Some(match m.msg_type() {
        T::MsgRequestPreVote if m.term >= before.term => match arrival
            .answer()
            .map(|answer| answer.reject)
        {
            _ if !is_unchanged => arrival.unexplained(),
            Some(false) if is_behind => {
                (Rank::Strange, format!("would vote for n{from}, although its own log is ahead"))
            }
            Some(false) => {
                (Rank::Ignored, format!("would vote for n{from}, and stays in term {}", after.term))
            }
            Some(true) if is_behind => {
                (Rank::Refused, format!("would not vote for n{from}: its own log is ahead"))
            }
            Some(true) => (Rank::Refused, format!("would not vote for n{from} in term {}", m.term)),
            None => (Rank::Routine, format!("gets {name}, and stays in term {}", after.term)),
        },
        T::MsgRequestPreVoteResponse if m.reject && m.term > before.term => return None,
        T::MsgRequestPreVoteResponse | T::MsgTimeoutNow if campaigns => {
            (Rank::Refused, format!("gets {name}, and starts the election of term {}", after.term))
        }
        T::MsgRequestPreVoteResponse if is_unchanged => {
            (Rank::Routine, format!("gets {name}, and stays in term {}", after.term))
        }
        T::MsgRequestPreVoteResponse => arrival.unexplained(),
        _ => return None,
    })
}
