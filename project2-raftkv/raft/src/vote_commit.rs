//! The commit index in vote requests and refusals, for groups whose members change.
//!
//! A change of members takes effect when a node applies it, so the node must first learn that the
//! change is committed. If only leaders spread the commit index, a group can get stuck:
//!
//! ```text
//!   n1      leader, dies
//!   n2, n3  have applied "promote n4", so they need the vote of n4
//!   n4      has a longer log and refuses; it still believes it is a learner, and never campaigns
//! ```
//!
//! So a vote request and a refusal name the sender's last committed entry. A receiver with that
//! entry commits it, too. raft-rs does the same, with a field `commit_term` that kvproto's message
//! lacks. Here the term travels in `reject_hint`, which votes do not use otherwise. Nodes that do
//! not know this rule ignore the field.
//!
//! A group without a `Config::campaign_gate` has fixed members, and votes exactly as in the paper.

use proto::eraftpb::{Message, MessageType};

use crate::error::Result;
use crate::raft::{Raft, Role};
use crate::storage::Storage;
use crate::wire::NOBODY;

impl<S: Storage> Raft<S> {
    fn carries_commit(&self, m: &Message) -> bool {
        use MessageType as T;
        self.config.campaign_gate.is_some()
            && match m.msg_type() {
                T::MsgRequestVote | T::MsgRequestPreVote => true,
                T::MsgRequestVoteResponse | T::MsgRequestPreVoteResponse => m.reject,
                _ => false,
            }
    }

    /// Adds the last committed entry to a vote request or a refusal. If the storage cannot read the
    /// entry's term, the message is still correct without it.
    pub(crate) fn attach_commit(&self, m: &mut Message) {
        if self.carries_commit(m)
            && let Some(term) = self.committed_term()
        {
            (m.commit, m.reject_hint) = (self.log.committed, term);
        }
    }

    fn committed_term(&self) -> Option<u64> {
        // A test of stage 2AA campaigns with such a log, before `RaftLog::term` is written.
        if self.log.committed == self.log.last_index() {
            return Some(self.log.last_term());
        }
        self.log.term(self.log.committed).ok().flatten()
    }

    /// Commits the entry that a vote request or a refusal names, if this log has it.
    pub(crate) fn learn_commit(&mut self, m: &Message) -> Result<()> {
        let news = self.carries_commit(m) && m.commit > self.log.committed;
        if !news || self.role == Role::Leader || !self.log.matches(m.commit, m.reject_hint)? {
            return Ok(());
        }
        // A follower tells its leader that their logs match up to its commit index. That would be
        // false if the leader is older than the commit, so move past that leader's term. A pre-vote
        // asks for the term after its sender's.
        if m.msg_type() == MessageType::MsgRequestPreVote && m.term - 1 > self.term {
            self.become_follower(m.term - 1, NOBODY);
        }
        self.log.commit_to(m.commit);
        // A candidate must not go on counting the votes of an outdated group.
        if self.role != Role::Follower && !self.gate_is_open()? {
            self.become_follower(self.term, NOBODY);
        }
        Ok(())
    }
}
