//! Leases (thesis 6.4.1): reads without a round of heartbeats. Extra credit, off by default.
//!
//! A node that answers a heartbeat votes for no other node for one election timeout after it
//! *received* that heartbeat ([`check_quorum`](crate::check_quorum)). It received the heartbeat
//! after the leader sent it. So once a quorum has answered, no other node can become leader for a
//! while. This period starts at the *send* time and lasts almost the minimum election timeout.
//! During that time, the leader's commit index is also the group's commit index.
//!
//! The lease is a little shorter because the nodes measure time with different clocks. We assume
//! that no clock runs more than 25% faster than another. If a clock breaks that assumption, a read
//! may be stale. The same can happen if a process is paused and does not notice. A driver whose
//! ticks may be late must therefore call `set_now` with the real time before it reads. Late ticks
//! also come in bursts, so they never count against that time: a clock that they had put ahead would
//! hide the next pause.
//!
//! # Further conditions
//!
//! - Every node has CheckQuorum on. Otherwise, an answer to a heartbeat is not a promise to refuse
//!   votes.
//! - The leader has committed *and applied* an entry of its term.
//! - A node may have made a promise before a restart. So after a restart, it neither votes nor
//!   campaigns for one election timeout, unless [`Config::age`](crate::Config::age) says that the
//!   promise is older.
//! - A candidate votes for itself. So a node refuses a call of `campaign` while its promise lasts.
//! - A higher term makes a node forget its leader. So while its promise lasts, a follower drops late
//!   answers with such a term.
//! - A caller that stops ticking a leader suspends its lease, which would otherwise never end.
//! - A leader suspends its lease before it tells another node to campaign at once (MsgTimeoutNow),
//!   because voters do not ignore that campaign.

#![allow(dead_code, unused_imports, reason = "stage 2X may stay unwritten")]

use std::collections::VecDeque;

use crate::config::Config;
use crate::error::Result;
use crate::raft::Raft;
use crate::storage::Storage;

/// The maximum number of rounds that wait for a quorum. Older rounds would give a shorter lease
/// anyway.
const MAX_ROUNDS: usize = 64;

/// A leader's lease. Times are in ticks since this node was started.
#[derive(Debug, Default)]
pub(crate) struct Lease {
    ticks: u64,
    /// The time that the driver gave last, plus the ticks since then.
    now: u64,
    /// The time that the driver gave last, if it gives any. Never falls.
    given_now: Option<u64>,
    /// The number and send time of each unanswered round, oldest first.
    sent: VecDeque<(u64, u64)>,
    /// The lease is valid while `now` is before this time.
    until: u64,
    suspended: bool,
    /// Another node's lease may depend on this node while `ticks` is before this time.
    promised_until: u64,
}

impl Lease {
    pub(crate) fn tick(&mut self) {
        self.ticks += 1;
        self.now += 1;
    }

    /// Returns the number of ticks since this node was started.
    pub(crate) fn age(&self) -> u64 {
        self.ticks
    }

    /// Records that this node has just heard from its leader.
    pub(crate) fn promise(&mut self, config: &Config) {
        if config.lease_read {
            self.promised_until = self.ticks + config.election_tick;
        }
    }

    /// Returns whether a leader's lease may still depend on this node.
    pub(crate) fn has_promised(&self) -> bool {
        self.ticks < self.promised_until
    }

    pub(crate) fn reset(&mut self) {
        let Lease { ticks, now, given_now, promised_until, .. } = *self;
        *self = Lease { ticks, now, given_now, promised_until, ..Lease::default() };
    }

    pub(crate) fn round_begins(&mut self, round: u64) {
        if self.suspended {
            return;
        }
        if self.sent.len() == MAX_ROUNDS {
            self.sent.pop_front();
        }
        // The ticks since the driver's time may have waited in a queue, and taken no time at all.
        self.sent.push_back((round, self.given_now.unwrap_or(self.now)));
    }
}

impl<S: Storage> Raft<S> {
    /// Extends the lease after a quorum has answered every round up to `confirmed`.
    ///
    /// The lease lasts `(election_tick - 1) * 4 / 5` ticks from the send time of the newest
    /// confirmed round, and is never shortened.
    pub(crate) fn renew_lease(&mut self, confirmed: u64) {
        // BEGIN SOLUTION 2X.lease
        // A follower counts whole ticks, and its next tick may come at once: subtract one. Its
        // clock may also run a quarter faster: take 4/5. A longer lease could outlast its promise.
        let length = (self.config.election_tick - 1) * 4 / 5;
        let lease = &mut self.reads.lease;
        // Only a round that a quorum has answered has promises behind it. With the others, a leader
        // that is cut off would extend its own lease.
        while let Some(&(round, sent_at)) = lease.sent.front()
            && round <= confirmed
        {
            lease.sent.pop_front();
            // Thesis 6.4.1: the lease starts when the round was sent. A promise runs while its
            // answer is delayed, so a lease from the answer could last into the next leader's term.
            lease.until = lease.until.max(sent_at + length);
        }
        // END SOLUTION
    }

    /// Returns whether the lease allows a read without a round of heartbeats.
    ///
    /// The lease must be neither suspended nor expired, even if the process was paused and got no
    /// ticks (`set_now`). The leader must also have applied an entry of its own term.
    pub(crate) fn lease_holds(&self) -> Result<bool> {
        // BEGIN SOLUTION 2X.lease
        let lease = &self.reads.lease;
        // `now`, not `ticks`: a paused process misses ticks, and would serve stale reads when it
        // wakes up. `suspended` is a second guard, because `suspend_lease` also clears `until`.
        if lease.suspended || lease.now >= lease.until {
            return Ok(false);
        }
        // A precaution: `serve_read` has checked that such an entry is committed. Once it is
        // applied, so is each change of members that earlier leaders have left.
        self.log.matches(self.log.applied, self.term)
        // END SOLUTION
    }

    /// *Seam.* Sets the current time, in whole ticks since the start of this node. Only leases use
    /// it. A driver whose ticks may be late (the machine slept, or the loop was stuck) calls this
    /// before a read. Without it, time advances by one per tick.
    ///
    /// From the first call on, a lease starts at the time that was given last. So call this before
    /// each tick, too.
    pub fn set_now(&mut self, now: u64) {
        let lease = &mut self.reads.lease;
        if lease.given_now.is_none() && now < lease.now {
            // The rounds so far were timed by ticks, which turn out to be ahead.
            lease.until = 0;
            lease.sent.clear();
        }
        lease.now = now.max(lease.given_now.unwrap_or(0));
        lease.given_now = Some(lease.now);
    }

    /// *Seam.* Ends the lease and prevents new ones, so that reads ask a quorum again. Call this
    /// before sending MsgTimeoutNow, while the group sleeps, and while a split is committed but not
    /// applied. The suspension lasts until [`resume_lease`](Self::resume_lease) or the end of this
    /// leadership.
    pub fn suspend_lease(&mut self) {
        let lease = &mut self.reads.lease;
        lease.suspended = true;
        lease.until = 0;
        lease.sent.clear();
    }

    /// Returns whether [`suspend_lease`](Self::suspend_lease) is in effect.
    pub fn lease_is_suspended(&self) -> bool {
        self.reads.lease.suspended
    }

    /// *Seam.* Allows new leases, from rounds that start after this call. Do not call it while a
    /// MsgTimeoutNow may still be on its way.
    pub fn resume_lease(&mut self) {
        self.reads.lease.suspended = false;
    }
}
