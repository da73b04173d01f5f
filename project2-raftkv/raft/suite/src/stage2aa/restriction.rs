//! The election restriction (section 5.4.1) on the voter's side: a candidate that lacks committed
//! entries cannot win.

use proto::eraftpb::MessageType;
use sim::failure::Outcome;

use crate::harness::messages::request_vote;
use crate::harness::notation;
use crate::harness::protocol::RaftNode;
use crate::harness::world::{Lab, Setup, World, expect};

holes::graded_tests!(RaftNode);

// graded: 2AA after 2AA.request_vote, chapter-2aa.md#votes
/// A voter refuses a candidate whose log is less up to date than its own (section 5.4.1).
///
/// The log with the later last term is more up to date. If the last terms are equal, the longer log
/// is. Length alone says nothing: a long log may contain only uncommitted entries.
///
/// Hint: compare (term, index) as a pair, in this order.
fn a_voter_refuses_a_log_behind_its_own(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let rows: [(&[u64], (u64, u64), bool); 15] = [
        (&[], (0, 0), true),
        (&[1], (1, 1), true),
        (&[1], (2, 1), true),
        (&[1, 1], (1, 1), false),
        (&[1, 1], (0, 0), false),
        (&[1], (1, 2), true),
        (&[1], (2, 2), true),
        (&[1, 1], (1, 2), true),
        (&[1, 1, 1, 1], (1, 2), true),
        (&[2], (1, 1), false),
        (&[2], (2, 1), false),
        (&[1, 2], (9, 1), false),
        (&[1, 2], (2, 2), true),
        (&[1, 2, 2], (2, 2), false),
        (&[1, 2, 2], (4, 2), true),
    ];
    for (log, last, expected) in rows {
        let mut node = lab.node(Setup::new(1, 3).log(log))?;
        let m = request_vote(2, 1, 5, last);
        let why =
            format!("its log is {}, and it received {}", notation::log(log), notation::message(&m));
        let sent = node.tell(m)?;
        let answer = expect::one(&sent, MessageType::MsgRequestVoteResponse, &why)?;
        expect::that(
            answer.reject != expected,
            format!("the vote should have been {}", if expected { "granted" } else { "refused" }),
            &why,
            notation::message(answer),
        )?;
        let vote = if expected { 2 } else { 0 };
        let text = format!("in term 5 with vote {}", notation::node(vote));
        expect::status(&mut node, &text, &why, |s| s.vote == vote && s.term == 5)?;
    }
    Ok(())
}

// graded: 2AA after 2AA.request_vote, chapter-2aa.md#votes
/// Within a term, a node grants its vote only if the vote is still free and the candidate's log is
/// up to date.
///
/// A vote that was refused because of the log stays free.
///
/// Hint: check both conditions in one place.
fn a_voter_also_compares_logs_within_its_own_term(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let rows = [
        (0, 2, (1, 2), false),
        (0, 2, (2, 1), false),
        (0, 2, (2, 2), true),
        (0, 2, (1, 3), true),
        (2, 2, (3, 2), true),
        (3, 2, (3, 2), false),
        (3, 2, (9, 3), false),
    ];
    for (voted, candidate, last, expected) in rows {
        let mut node = lab.node(Setup::new(1, 3).log(&[2, 2]).term(4).vote(voted))?;
        let m = request_vote(candidate, 1, 4, last);
        let why = format!(
            "its log is [1..2@2], its vote in term 4 is for {}, and it received {}",
            notation::node(voted),
            notation::message(&m)
        );
        let sent = node.tell(m)?;
        let answer = expect::one(&sent, MessageType::MsgRequestVoteResponse, &why)?;
        expect::that(
            answer.reject != expected,
            format!("the vote should have been {}", if expected { "granted" } else { "refused" }),
            &why,
            notation::message(answer),
        )?;
        let vote = if expected { candidate } else { voted };
        let text = format!("in term 4 with vote {}", notation::node(vote));
        expect::status(&mut node, &text, &why, |s| s.vote == vote)?;
    }
    Ok(())
}
