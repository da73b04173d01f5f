//! Message dispatch and the term rules (paper, figure 2: Rules for Servers).
//!
//! Every message carries its sender's term. A higher term makes this node catch up. A lower term
//! means that the sender is behind, and the answer tells it so. Only messages of this node's own
//! term reach the handlers in the other modules. PreVote is the exception: its messages are about a
//! term that has not begun.

use std::cmp::Ordering;

use proto::eraftpb::{Message, MessageType};

use crate::election::CampaignKind;
use crate::error::{Error, Result};
use crate::raft::{Raft, Role};
use crate::read::ReadState;
use crate::storage::Storage;
use crate::wire::{NOBODY, message};

impl<S: Storage> Raft<S> {
    /// Handles a message from another node. No message makes this panic.
    ///
    /// # Errors
    /// [`Error::Storage`] if the storage failed. With any other error, the message was refused and
    /// nothing has changed.
    pub fn step(&mut self, m: Message) -> Result<()> {
        use MessageType as T;
        let kind = self.check_message(&m)?;
        let asks_for_vote = matches!(kind, T::MsgRequestVote | T::MsgRequestPreVote);
        if asks_for_vote && self.config.check_quorum && self.refuses_to_hear(&m) {
            return Ok(());
        }
        if self.would_forget_promise(kind, &m) {
            return Ok(());
        }
        let current = self.meet_term(kind, &m);
        self.learn_commit(&m)?;
        if !current {
            return Ok(());
        }
        match kind {
            T::MsgRequestVote => self.handle_request_vote(&m),
            T::MsgRequestPreVote => self.handle_request_pre_vote(&m),
            T::MsgRequestVoteResponse => self.handle_vote_response(&m),
            T::MsgRequestPreVoteResponse => self.handle_pre_vote_response(&m),

            // Messages from a leader.
            T::MsgAppend | T::MsgHeartbeat | T::MsgSnapshot => {
                if self.follow(m.from) {
                    self.reads.lease.promise(&self.config);
                    match kind {
                        T::MsgAppend => self.handle_append_entries(m)?,
                        T::MsgHeartbeat => self.handle_heartbeat(m),
                        _ => self.handle_snapshot(m)?,
                    }
                }
            }

            // Answers from followers. A node that is no longer the leader ignores them.
            T::MsgAppendResponse if self.role == Role::Leader => self.handle_append_response(&m)?,
            T::MsgHeartbeatResponse if self.role == Role::Leader => {
                self.handle_heartbeat_response(&m);
            }
            T::MsgAppendResponse | T::MsgHeartbeatResponse => {}

            // Requests that a follower forwards for a client.
            T::MsgPropose => self.handle_forwarded_proposal(m)?,
            T::MsgReadIndex => self.handle_forwarded_read(m)?,
            // The leader's answer to a read that this node forwarded.
            T::MsgReadIndexResp => self.handle_read_answer(m),

            // The leader transfers its leadership: campaign at once. `meet_term` has checked the
            // term, and only the leader of this term sends this message.
            T::MsgTimeoutNow => self.hup(CampaignKind::Transfer)?,
            // Leadership transfer belongs to project 3.
            T::MsgTransferLeader => return Err(Error::Malformed("transfer is not supported")),

            // `check_message` refuses the local kinds.
            T::MsgHup | T::MsgBeat | T::MsgUnreachable | T::MsgSnapStatus | T::MsgCheckQuorum => {
                return Err(Error::LocalMessage(kind));
            }
        }
        Ok(())
    }

    /// Returns whether a message is a late answer whose term would end this follower's promise.
    ///
    /// A node that enters a higher term forgets its leader, and then grants votes while that
    /// leader's lease still runs. A follower waits for no answer, so it can drop this one. It learns
    /// the term from that term's leader, or from a candidate when the promise has ended.
    fn would_forget_promise(&self, kind: MessageType, m: &Message) -> bool {
        use MessageType as T;
        let is_answer = matches!(
            kind,
            T::MsgRequestVoteResponse
                | T::MsgRequestPreVoteResponse
                | T::MsgAppendResponse
                | T::MsgHeartbeatResponse
                | T::MsgReadIndexResp
        );
        let has_promised =
            self.reads.lease.has_promised() || self.reads.may_have_promised(&self.config);
        is_answer && m.term > self.term && self.role == Role::Follower && has_promised
    }

    /// Applies the term rules. Returns whether to handle the message: only messages of this node's
    /// term are handled, after this node has caught up if it was behind.
    ///
    /// - `m.term` is larger: the node adopts that term. If only the leader of a term can send this
    ///   kind of message, the node follows the sender as well.
    /// - `m.term` is smaller: the sender is behind. Requests are answered, so that it learns this
    ///   node's term. A heartbeat gets a MsgHeartbeatResponse, and an append or a snapshot gets a
    ///   MsgAppendResponse; these answers have no context, and index 0. Votes are refused. The
    ///   other kinds are ignored.
    ///
    /// # Write now, needed later (also graded)
    /// These are exceptions to the two rules above.
    ///
    /// - 2AB: `m.term` is 0: a forwarded proposal or read. It comes from a client, has no term, and
    ///   is handled.
    /// - 2X: With a larger term, two kinds are about a term that has not begun: a request to
    ///   pre-vote, and the answer that grants one. They are handled without a change of term or
    ///   role.
    /// - 2X: With a smaller term, a request to pre-vote is refused.
    pub(crate) fn meet_term(&mut self, kind: MessageType, m: &Message) -> bool {
        // BEGIN SOLUTION 2AA.meet_term
        use MessageType as T;
        if m.term == 0 {
            return true;
        }
        match m.term.cmp(&self.term) {
            Ordering::Equal => true,
            // 5.1: a node that sees a higher term adopts it and stops leading or campaigning.
            Ordering::Greater => {
                match kind {
                    // Thesis 9.6: these two name a term that has not begun. Adopting it would
                    // depose the leader, although no election was won or even started.
                    T::MsgRequestPreVote => {}
                    T::MsgRequestPreVoteResponse if !m.reject => {}
                    T::MsgAppend | T::MsgHeartbeat | T::MsgSnapshot => {
                        self.become_follower(m.term, m.from);
                    }
                    // The sender need not lead. If we took a candidate for the leader, we would
                    // refuse it our vote.
                    _ => self.become_follower(m.term, NOBODY),
                }
                true
            }
            // 5.1: refuse requests from an earlier term. The answer carries our term, so a deposed
            // leader steps down. With CheckQuorum, the others ignore our vote requests, and only
            // this answer lets us rejoin them (thesis 4.2.3).
            Ordering::Less => {
                // The answers copy nothing from the request, because its sender may lead our term
                // by now. It would count an index as a copy of its entries, and a context as the
                // confirmation of a read.
                let refuse = |kind| Message { reject: true, ..message(kind, m.from) };
                match kind {
                    T::MsgHeartbeat => self.send(message(T::MsgHeartbeatResponse, m.from)),
                    T::MsgAppend | T::MsgSnapshot => {
                        self.send(message(T::MsgAppendResponse, m.from));
                    }
                    T::MsgRequestVote => self.send(refuse(T::MsgRequestVoteResponse)),
                    T::MsgRequestPreVote => self.send(refuse(T::MsgRequestPreVoteResponse)),
                    // A late vote would count for another election, and a late acknowledgement for
                    // entries that may have been replaced since.
                    _ => {}
                }
                false
            }
        }
        // END SOLUTION
    }

    /// Handles the answer to a forwarded read: it may be served once `m.index` is applied here.
    fn handle_read_answer(&mut self, m: Message) {
        if m.from == self.leader_id {
            let context = m.entries.into_iter().next().map(|entry| entry.data).unwrap_or_default();
            self.read_states.push(ReadState { index: m.index, request_ctx: context });
        }
    }
}
