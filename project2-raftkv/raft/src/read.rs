//! Linearizable reads that do not go through the log (thesis 6.4).
//!
//! A read must see every write that was acknowledged before the read began. The leader's state
//! machine has them all, but only *if it is still the leader*. A deposed leader that is cut off
//! does not know that it was replaced. So a leader does the following before it answers:
//!
//! 1. It checks that it has committed an entry of its own term. Before that, it does not know the
//!    group's commit index (6.4, step 1), and drops the read.
//! 2. It stores its commit index with the read. The read waits for a heartbeat round that is sent
//!    *after* the read arrived.
//! 3. It waits until a quorum has answered that round. That proves that there was no newer leader
//!    when the read arrived. A new leader would have needed a vote from that quorum, and a node
//!    that has voted in a newer term does not confirm an older one.
//! 4. It returns the index in a [`ReadState`] of the next Ready. The caller serves the read once
//!    that index is applied.
//!
//! A round is a number that heartbeats carry and answers return ([`heartbeat`](crate::heartbeat)).
//! The newest round that a quorum has answered is computed like the largest index that a quorum
//! has, by [`Quorum::committed`](crate::Quorum::committed). Reads that arrive between two Readys
//! share a round.
//!
//! With a *lease*, a read needs no round: see [`lease`](crate::lease).
//!
//! # Invariants
//!
//! - A read waits for a round that left this node after the read arrived.
//! - Waiting reads are dropped when the role or the term changes. Their callers ask again.
//! - At most [`MAX_WAITING`] reads wait; more are dropped.

use std::collections::VecDeque;

use bytes::Bytes;
use proto::eraftpb::{Entry, Message, MessageType};

use crate::config::Config;
use crate::error::{Error, Result};
use crate::lease::Lease;
use crate::raft::{Raft, Role};
use crate::storage::Storage;
use crate::wire::{NOBODY, message};

/// The maximum number of reads that wait for a round.
pub(crate) const MAX_WAITING: usize = 1 << 16;

/// A read that may be served once `index` is applied.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReadState {
    /// The index that must be applied on this node first.
    pub index: u64,
    /// The context that the caller gave to `read_index`, to identify its read.
    pub request_ctx: Bytes,
}

/// A read that waits for its round.
#[derive(Debug)]
struct Waiting {
    round: u64,
    index: u64,
    /// The node that asked: this node or a follower.
    from: u64,
    context: Bytes,
}

/// The reads of one leadership, and the rounds that they wait for.
#[derive(Debug, Default)]
pub(crate) struct Reads {
    /// The number of the newest heartbeat round in this leadership.
    round: u64,
    /// True if the heartbeats of round `round` are still in the outbox.
    round_unsent: bool,
    /// The waiting reads, in rising order of rounds.
    waiting: VecDeque<Waiting>,
    pub(crate) lease: Lease,
}

impl Reads {
    /// Drops all waiting reads after a change of role or term. Their callers ask again.
    pub(crate) fn reset(&mut self) {
        self.round = 0;
        self.round_unsent = false;
        self.waiting.clear();
        self.lease.reset();
    }

    pub(crate) fn tick(&mut self) {
        self.lease.tick();
    }

    pub(crate) fn round(&self) -> u64 {
        self.round
    }

    /// Starts a round and returns its number as the context of the heartbeats.
    pub(crate) fn next_round(&mut self, with_lease: bool) -> Bytes {
        self.round += 1;
        self.round_unsent = true;
        if with_lease {
            self.lease.round_begins(self.round);
        }
        Bytes::copy_from_slice(&self.round.to_be_bytes())
    }

    /// Records that the messages in the outbox were taken to be sent.
    pub(crate) fn outbox_taken(&mut self) {
        self.round_unsent = false;
    }

    /// Returns whether a promise from before a restart may still forbid this node to vote or
    /// campaign.
    pub(crate) fn may_have_promised(&self, config: &Config) -> bool {
        config.lease_read && config.age + self.lease.age() < config.election_tick
    }
}

impl<S: Storage> Raft<S> {
    /// Requests the index that a read must wait for. The answer is a [`ReadState`] with this
    /// context in a later Ready. The answer may be lost, so ask again after a while. A follower
    /// forwards the request to the leader.
    ///
    /// # Errors
    /// [`Error::NoLeader`] or [`Error::ReadDropped`]: no answer will come.
    pub fn read_index(&mut self, context: Bytes) -> Result<()> {
        if self.role == Role::Leader {
            return self.serve_read(self.id, context);
        }
        if self.leader_id == NOBODY {
            return Err(Error::NoLeader { term: self.term });
        }
        let forward = message(MessageType::MsgReadIndex, self.leader_id);
        let name = Entry { data: context, ..Default::default() };
        self.send(Message { entries: vec![name], ..forward });
        Ok(())
    }

    /// Handles a read request that a follower forwards for a client.
    pub(crate) fn handle_forwarded_read(&mut self, m: Message) -> Result<()> {
        if self.role != Role::Leader {
            return Err(Error::NoLeader { term: self.term });
        }
        let context = m.entries.into_iter().next().map(|entry| entry.data).unwrap_or_default();
        self.serve_read(m.from, context)
    }

    /// Handles a request for a read index, from this leader itself or from a follower.
    ///
    /// The read must see every write that was acknowledged before it arrived. So it is answered
    /// only when a quorum has confirmed this leader since then; see the top of this module. A
    /// single voter needs no other node.
    ///
    /// The read index is the commit index at this call. Reads share a round until its heartbeats
    /// leave the outbox. The answer goes to `from`.
    ///
    /// # Write now, needed later (also graded)
    /// - 2X: With `Config::lease_read`, a valid lease answers at once. That answer goes to `from`,
    ///   too.
    ///
    /// # Errors
    /// [`Error::ReadDropped`] until an entry of this leader's term is committed, and if
    /// `MAX_WAITING` reads are waiting.
    fn serve_read(&mut self, from: u64, context: Bytes) -> Result<()> {
        // BEGIN SOLUTION 2AB.read_index
        let index = self.log.committed;
        // Thesis 6.4, step 1. Until an entry of our own term is committed, the group's commit index
        // may be higher than ours, and the read would miss acknowledged writes.
        if !self.log.matches(index, self.term)? {
            return Err(Error::ReadDropped("the leader has not committed an entry of its term"));
        }
        if self.config.lease_read && self.lease_holds()? {
            self.answer_read(from, index, context);
            return Ok(());
        }
        // A leader that is cut off confirms no read, so they would fill its memory.
        if self.reads.waiting.len() >= MAX_WAITING {
            return Err(Error::ReadDropped("too many reads are waiting"));
        }
        // Thesis 6.4, step 3. A round that has left may have been answered before another leader
        // was elected and wrote, so it could confirm a stale read. A round that is still in the
        // outbox leaves after this read arrived, and can be shared.
        if !self.reads.round_unsent {
            self.bcast_heartbeat();
        }
        // After `bcast_heartbeat`, which starts a new round. Otherwise the previous round, which
        // has left, would confirm the read.
        let round = self.reads.round;
        self.reads.waiting.push_back(Waiting { round, index, from, context });
        // A group of one gets no answer to a heartbeat, so its read would never be confirmed.
        self.confirm_reads();
        Ok(())
        // END SOLUTION
    }

    /// Answers the reads whose round a quorum has answered, and extends the lease.
    pub(crate) fn confirm_reads(&mut self) {
        if self.reads.waiting.is_empty() && !self.config.lease_read {
            return;
        }
        let confirmed = self.confirmed_round();
        if self.config.lease_read {
            self.renew_lease(confirmed);
        }
        self.answer_confirmed(confirmed);
    }

    /// Returns the newest round that a quorum has answered. This node counts itself.
    fn confirmed_round(&self) -> u64 {
        let answered = |id| match self.progress.get(&id) {
            _ if id == self.id => self.reads.round,
            Some(progress) => progress.acked_round,
            None => 0,
        };
        self.quorum.committed(&answered)
    }

    /// Answers all reads that wait for a round up to `confirmed`.
    fn answer_confirmed(&mut self, confirmed: u64) {
        while let Some(first) = self.reads.waiting.front()
            && first.round <= confirmed
            && let Some(read) = self.reads.waiting.pop_front()
        {
            self.answer_read(read.from, read.index, read.context);
        }
    }

    /// Tells the node that asked that the read may be served at `index`.
    fn answer_read(&mut self, to: u64, index: u64, context: Bytes) {
        if to == self.id {
            self.read_states.push(ReadState { index, request_ctx: context });
            return;
        }
        let name = Entry { data: context, ..Default::default() };
        let answer = message(MessageType::MsgReadIndexResp, to);
        self.send(Message { index, entries: vec![name], ..answer });
    }
}
