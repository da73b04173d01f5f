//! Resolving the locks of other transactions.
//!
//! A client that finds a lock checks the status of its owner at the owner's primary. If the owner
//! is committed or rolled back, any client can resolve the lock and continue. If the owner is
//! alive, the client must wait. The check itself may decide: it rolls back an owner whose time to
//! live has expired.

use proto::kvrpcpb::{
    CheckTxnStatusRequest, CheckTxnStatusResponse, LockInfo, Op, ResolveLockRequest,
    ResolveLockResponse,
};

use super::work::{Step, Work};
use super::{Client, Request};
use crate::TimeStamp;

impl Client {
    /// Continues a piece of work that is blocked by locks, with the next [`Step`] for its first
    /// lock.
    ///
    /// Only the owner's primary decides about a lock, even an expired one, and it needs the current
    /// time of the oracle. An outcome is final, so the client asks for it once, however many locks
    /// of that owner it must resolve. With no lock left, the job is retried at once, which counts
    /// as an attempt.
    pub(super) fn clear(&mut self, work: Work) {
        // BEGIN SOLUTION 4D.resolve
        let mut work = work;
        let Some(lock) = work.locks.first() else {
            work.step = Step::Job;
            // `again` counts a try. With `send`, a key that is locked anew each time would keep
            // this call from ever ending.
            return self.again(work, 0);
        };
        // Percolator 2.2: ask the primary even if this lock has expired, because its owner may have
        // committed there. The time comes from the oracle, so that a fast clock cannot roll back
        // live transactions.
        work.step = match self.fates.get(&lock.lock_version.into()) {
            Some(commit_ts) => Step::Resolve(*commit_ts),
            None => Step::Timestamp,
        };
        self.send(work);
        // END SOLUTION
    }

    /// Creates the status check for a lock's owner, using the given timestamp as the current time.
    /// If the primary has no lock and no record yet, the prewrite may still be on its way. So the
    /// owner counts as alive until its time to live has expired.
    ///
    /// A pessimistic lock may name a primary that its owner has abandoned. The check says so, and
    /// `work.rs` forgets its answer, so that it decides no other lock.
    pub(super) fn check_request(&self, lock: &LockInfo, at: TimeStamp) -> Request {
        let expires = TimeStamp::new(lock.lock_version).physical() + lock.lock_ttl;
        Request::CheckTxnStatus(CheckTxnStatusRequest {
            primary_key: lock.primary_lock.clone(),
            lock_ts: lock.lock_version,
            caller_start_ts: self.txn.start_ts.get(),
            current_ts: at.get(),
            rollback_if_not_exist: at.physical() > expires,
            resolving_pessimistic_lock: lock.lock_type() == Op::PessimisticLock,
            ..Default::default()
        })
    }

    /// Handles the status of the first lock's owner.
    ///
    /// The lock of a live owner (`lock_ttl` is above 0) stays, and the work is retried after a
    /// pause. The same holds after an error, which says nothing about the owner. Any other response
    /// is the outcome that the owner's locks must get: a commit at `commit_version`, or a rollback
    /// if that is zero.
    pub(super) fn checked(&mut self, work: Work, response: &CheckTxnStatusResponse) {
        // BEGIN SOLUTION 4D.resolve
        // In both cases `commit_version` is 0, as after a rollback. To resolve the lock with that
        // would remove one write of a transaction that may commit.
        if response.error.is_some() || response.lock_ttl > 0 {
            return self.pause(work);
        }
        // Only the first lock was checked. The others may have other owners, with other outcomes.
        if let Some(lock) = work.locks.first() {
            self.fates.insert(lock.lock_version.into(), response.commit_version.into());
        }
        self.clear(work);
        // END SOLUTION
    }

    /// Creates the request that resolves the locks of a transaction in the region of this lock. A
    /// pessimistic lock is resolved alone.
    pub(super) fn resolve_request(lock: &LockInfo, commit_ts: TimeStamp) -> Request {
        let is_alone = lock.lock_type() == Op::PessimisticLock;
        Request::ResolveLock(ResolveLockRequest {
            start_version: lock.lock_version,
            commit_version: commit_ts.get(),
            keys: if is_alone { vec![lock.key.clone()] } else { Vec::new() },
            ..Default::default()
        })
    }

    /// Handles the response to the request that resolves the first lock.
    pub(super) fn resolved(&mut self, mut work: Work, response: &ResolveLockResponse) {
        if response.error.is_some() {
            return self.pause(work);
        }
        work.locks.remove(0);
        self.clear(work);
    }
}
