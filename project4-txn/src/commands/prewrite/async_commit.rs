//! Async commit: the transaction is committed as soon as all its locks are written.
//!
//! So the client need not wait for the second phase. The commit timestamp is the largest
//! `min_commit_ts` of the locks. A client that finds one of them can check the others, because the
//! primary's lock lists them (see `commands/finish.rs`).
//!
//! This store, not the oracle, chooses the `min_commit_ts` of its locks. That is a *promise*: the
//! timestamp is above every read that the store has served. [`Concurrency`](crate::Concurrency)
//! chooses it, and the handler passes it to the command.

use super::Prewriting;
use crate::TimeStamp;
use crate::mvcc::Lock;

/// Returns the timestamp that an earlier attempt has promised with this lock, or zero for an
/// ordinary lock.
pub(super) fn promise_of(lock: &Lock) -> TimeStamp {
    if lock.use_async_commit { lock.min_commit_ts } else { TimeStamp::ZERO }
}

impl Prewriting<'_> {
    /// Writes a lock that commits at `promised` or later. A one-phase commit makes the same
    /// promise, but only collects the lock.
    pub(super) fn store_with_promise(
        &mut self,
        key: &[u8],
        mut lock: Lock,
        had_lock: bool,
        promised: TimeStamp,
    ) {
        let request = self.request;
        lock.min_commit_ts = lock.min_commit_ts.max(promised);
        self.promised.push(lock.min_commit_ts);
        if request.try_one_pc {
            self.commits.push((key.to_vec(), lock, had_lock));
            return;
        }
        lock.use_async_commit = true;
        if key == &request.primary_lock[..] {
            lock.secondaries = request.secondaries.iter().map(|key| key.to_vec()).collect();
        }
        self.txn.put_lock(key, &lock);
    }

    /// Returns the largest timestamp that a key of the request was promised, or zero.
    pub(super) fn highest_promise(&self) -> TimeStamp {
        self.promised.iter().max().copied().unwrap_or_default()
    }

    /// Returns the lowest timestamp at which all keys of the request can commit. Returns zero if
    /// one of them has an ordinary lock, because the client must then commit in two phases.
    pub(super) fn async_commit_ts(&self) -> TimeStamp {
        if self.promised.contains(&TimeStamp::ZERO) {
            return TimeStamp::ZERO;
        }
        self.highest_promise().max(self.start_ts.next())
    }
}
