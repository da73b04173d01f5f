//! The election restriction (section 5.4.1): a candidate that lacks committed entries cannot win.

use proto::eraftpb::MessageType;
use sim::failure::Outcome;

use crate::harness::messages::{append, entries};
use crate::harness::notation::{self, at};
use crate::harness::protocol::RaftNode;
use crate::harness::world::{Lab, Setup, World, expect};

holes::graded_tests!(RaftNode);

// graded: 2AB after 2AB.maybe_persist, chapter-2aa.md#votes
/// A candidate sends the index and term of its last entry in the vote request to every other voter
/// (section 5.4.1).
///
/// Hint: name the term of your last entry, not your current term. Set `index` and `log_term` in the
/// message.
fn a_vote_request_names_the_last_entry(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    for log in [&[1][..], &[1, 2], &[1, 2, 2, 5]] {
        let mut node = lab.node(Setup::new(1, 3))?;
        let term = log.last().copied().unwrap_or(0);
        node.tell(append(2, 1, term, (0, 0), entries(1, log)))?;
        let sent = node.ticks(2 * node.config().election_tick)?;
        let (index, log_term) = (log.len() as u64, term);
        let why = format!("its log is {}, and its election timeout has passed", notation::log(log));
        for to in [2, 3] {
            let expected = format!("a RequestVote with last={} to n{to}", at(index, log_term));
            expect::some(&sent, &expected, &why, |m| {
                m.msg_type() == MessageType::MsgRequestVote
                    && (m.to, m.term) == (to, term + 1)
                    && (m.index, m.log_term) == (index, log_term)
            })?;
        }
    }
    Ok(())
}
