//! PreVote (thesis 9.6): a node asks whether it could win before it disturbs the group. Extra
//! credit, off by default.
//!
//! A node that is cut off raises its term with each campaign. When it returns, its high term
//! deposes a healthy leader. With PreVote, it first asks: "would you vote for me in the next term?"
//! Neither side changes its term or its vote for that. Only a node that could win starts a real
//! campaign.
//!
//! A voter says yes if the candidate's log is up to date and the voter could still vote in that
//! term. The thesis adds that the voter must not have heard from a leader recently. Here, as in
//! raft-rs, CheckQuorum enforces that ([`check_quorum`](crate::check_quorum)).
//!
//! A yes carries the term of the request. A no carries the voter's own term, so a candidate that is
//! behind learns that term.

#![allow(dead_code, unused_imports, reason = "stage 2X may stay unwritten")]

use bytes::Bytes;
use proto::eraftpb::{Message, MessageType};

use crate::quorum::VoteResult;
use crate::raft::{Raft, Role};
use crate::storage::Storage;
use crate::wire::{NOBODY, message};

impl<S: Storage> Raft<S> {
    /// Asks all voters whether they would vote for this node in the next term.
    ///
    /// The node is then a `PreCandidate` without a leader, and with a new random election timeout.
    /// Its term and its vote do not change, and no answer to an earlier campaign counts. If its own
    /// vote is enough, the real campaign starts at once.
    pub(crate) fn pre_campaign(&mut self) {
        // BEGIN SOLUTION 2X.pre_vote
        self.role = Role::PreCandidate;
        // A timeout restarts the election timer. With CheckQuorum, a node that still knew its
        // leader would then ignore the other candidates for another timeout, and delay the
        // election.
        self.leader_id = NOBODY;
        // A yes to an earlier attempt may be from a node that would now say no. With it, we could
        // start a campaign that deposes the leader and cannot win.
        self.votes.clear();
        // A second guard against repeated split votes. A pre-vote cannot split, because a voter may
        // say yes to several nodes, and the real campaign draws a timeout again.
        self.draw_election_timeout();
        // A single voter gets no answer, so it must go on here or never.
        if self.record_vote(self.id, true) == VoteResult::Won {
            self.ask_for_votes(Bytes::new());
            return;
        }
        self.request_votes(MessageType::MsgRequestPreVote, self.term + 1, Bytes::new());
        // END SOLUTION
    }

    /// Answers a node that asks whether this one would vote for it in `m.term`, which is at least
    /// this node's term. Sends exactly one answer.
    ///
    /// The rules of a real vote apply, and in a later term the vote is still free. A yes changes
    /// nothing on this node, not even its timer. The answer's term is as the top of this
    /// module says.
    pub(crate) fn handle_request_pre_vote(&mut self, m: &Message) {
        // BEGIN SOLUTION 2X.pre_vote
        // Our vote and our leader belong to our own term. If they counted for a later one, the
        // nodes that have elected a leader would never agree to replace it. In our own term they do
        // count, or a yes would invite a campaign for a vote that we would refuse.
        let free = m.term > self.term
            || self.vote == m.from
            || (self.vote == NOBODY && self.leader_id == NOBODY);
        // Thesis 9.6: a node whose log is behind would start a campaign that only deposes the
        // leader. A yes is not recorded in `vote`, where it would overwrite the vote of our own
        // term.
        let granted = free && self.is_up_to_date(m.index, m.log_term);
        // A yes carries the term of the request. Our own term may be lower, and the answer would be
        // ignored as out of date. A no carries our own, or the candidate would adopt a term that
        // has not begun, and depose the leader.
        let term = if granted { m.term } else { self.term };
        let answer = message(MessageType::MsgRequestPreVoteResponse, m.from);
        self.send(Message { reject: !granted, term, ..answer });
        // END SOLUTION
    }

    /// Handles a voter's answer to the question of `pre_campaign`.
    ///
    /// Only a `PreCandidate` counts it, and a yes counts only if it carries the next term. A win
    /// starts the real campaign. A node that can no longer win becomes a follower in its term.
    pub(crate) fn handle_pre_vote_response(&mut self, m: &Message) {
        // BEGIN SOLUTION 2X.pre_vote
        // A yes for another term answers an earlier question, and its sender may say no by now.
        let stale = !m.reject && m.term != self.term + 1;
        // A node that has heard from its leader since it asked is a follower again. Late answers
        // would make it campaign and depose that leader.
        if self.role != Role::PreCandidate || stale {
            return;
        }
        match self.record_vote(m.from, !m.reject) {
            VoteResult::Won => self.ask_for_votes(Bytes::new()),
            // Safety does not depend on this: the refusals stay in `votes`, so a late yes could not
            // win. As a follower, the node waits a full timeout before it asks again.
            VoteResult::Lost => self.become_follower(self.term, NOBODY),
            VoteResult::Pending => {}
        }
        // END SOLUTION
    }
}
