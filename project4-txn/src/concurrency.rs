//! `max_ts` and the memory locks, with which a store can choose commit timestamps itself.
//!
//! An ordinary transaction gets its `commit_ts` from the oracle after all its locks are written. A
//! reader with a larger timestamp finds the lock, and a reader with a smaller one must not see the
//! new version. Async commit and one-phase commit save the call to the oracle: the store chooses
//! the timestamp. It must choose one *above every read that it has served*. Otherwise, a version
//! would appear in the past of a finished read.
//!
//! ```text
//! reader at 50: raise max_ts to 50  ->  check memory locks  ->  open a snapshot, read
//! prewrite:     [ min_commit_ts = max_ts + 1, memory lock ]  ->  write the lock  ->  unlock memory
//! ```
//!
//! The first two steps of the prewrite happen together, under one mutex. So one of the two sides
//! always notices the other. Either the reader raised `max_ts` first, and the version will be above
//! its timestamp. Or the reader finds the memory lock. The store drops the memory lock only after
//! the real lock is in the storage, where the reader's snapshot will show it. With any other order
//! of its three steps, the reader could miss the lock.
//!
//! # After a change of leader
//!
//! A new leader has not served the reads of the previous one, so its `max_ts` is too low. A region
//! is therefore *unsynced* from the moment that this store becomes its leader. It is in sync again
//! after the store has learned a timestamp that the oracle issued later. Until then, async commits
//! and one-phase commits wait. The component that watches leadership calls [`Concurrency::unsync`]
//! and [`Concurrency::sync`].
//!
//! # A write with an unknown outcome
//!
//! Such a write may still land, so a read that finds neither lock could miss it. A single store
//! therefore keeps the memory lock, until another write changes the key's lock.
//!
//! A store of a cluster must not do so. The next write of that key goes to another leader, so
//! nothing would remove the lock, and it would block scans and garbage collection for good. Nor does
//! that store need the lock. A leader waits for its entry as long as it leads, so the outcome is
//! unknown only after its leadership has ended, and with it the reads. If the store is elected
//! again, it serves no read before all older entries are decided. See [`Concurrency::in_cluster`].
//!
//! # The safe point
//!
//! Garbage collection removes versions that only reads below the *safe point* could see, so such
//! reads are refused. Two rules make this check reliable:
//!
//! - A store raises its safe point before it collects, and a read checks the safe point after it
//!   has opened its reader. If the check passes, the reader's data is complete.
//! - A new leader may hold data that the previous leader has collected. So reads wait until the
//!   region is in sync, and the leader learns the scheduler's safe point before that. No leader
//!   collects above the scheduler's safe point.
//!
//! A write would miss a conflict with a collected record, but it should not need the scheduler. So no
//! leader collects the last ten seconds, and a region that is not in sync refuses only the
//! transactions that were nearly that old when it got its leader.
//!
//! # Invariants
//!
//! - `max_ts` never decreases. It is never [`TimeStamp::MAX`], and never above the *horizon*, the
//!   highest timestamp that the oracle can have issued. The oracle's time can jump, so a request
//!   with a timestamp above the horizon first asks the oracle (see `oracle`).
//! - A memory lock exists from the moment that its `min_commit_ts` is chosen until the write is in
//!   the storage, has definitely failed, or can no longer be missed by a read of this store.
//! - In a cluster, no memory lock outlives its request.

mod oracle;

use std::collections::BTreeMap;
use std::future::{Future, poll_fn};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Poll, Waker};

use proto::kvrpcpb::KeyError;

use crate::mvcc::{Lock, Reading};
use crate::{Result, TimeStamp};
use oracle::CLOCK_SKEW_MARGIN_MS;
#[cfg(feature = "server")]
pub(crate) use oracle::horizon_at;
pub use oracle::{Oracle, TimestampFuture};

/// The age that a record must have before a cluster collects it, in milliseconds.
const MIN_GARBAGE_AGE_MS: u64 = 10_000;

/// The longest time by which a store's horizon lags behind the oracle, in milliseconds.
const MAX_HORIZON_LAG_MS: u64 = 3_000;

/// The timestamps and memory locks of a store, shared by all its regions. Clones share the state.
#[derive(Clone, Default)]
pub struct Concurrency {
    // A mutex, because handlers run on several threads and two steps of a prewrite must happen
    // together. It is held for a few map operations, never across an await.
    state: Arc<Mutex<State>>,
}

#[derive(Default)]
struct State {
    /// See [`Concurrency::in_cluster`].
    is_in_cluster: bool,
    max_ts: TimeStamp,
    /// See [`Concurrency::raise_horizon`].
    horizon: Option<TimeStamp>,
    oracle: Option<Arc<dyn Oracle>>,
    safe_point: TimeStamp,
    /// The scheduler's safe point, or `None` if this store has no scheduler.
    scheduler_safe_point: Option<TimeStamp>,
    /// The user keys that are about to be locked.
    locks: BTreeMap<Vec<u8>, InMemory>,
    next_ticket: u64,
    /// The unsynced regions, each with the leadership for which [`Concurrency::unsync`] was called, and
    /// the timestamp up to which earlier leaders may have collected.
    unsynced_leaderships: BTreeMap<u64, (u64, TimeStamp)>,
    region_sync_wakers: Vec<Waker>,
}

/// A lock that may not be in the storage yet.
struct InMemory {
    lock: Lock,
    /// The [`MemoryLocks`] that it belongs to. A retry may have replaced an older lock.
    ticket: u64,
}

impl State {
    fn horizon(&self) -> TimeStamp {
        self.horizon.unwrap_or(TimeStamp::MAX)
    }

    /// Returns the timestamp that is this old, in a cluster that collects garbage.
    fn ago(&self, age_ms: u64) -> Option<TimeStamp> {
        let now_ms = self.horizon().physical().saturating_sub(CLOCK_SKEW_MARGIN_MS);
        let ts = TimeStamp::at_millis(now_ms.saturating_sub(age_ms));
        (self.is_in_cluster && self.scheduler_safe_point.is_some()).then_some(ts)
    }

    /// Refuses a safe point that the oracle cannot have issued.
    fn check_safe_point(&self, ts: TimeStamp) -> Result<()> {
        let horizon = self.horizon();
        if ts != TimeStamp::MAX && ts <= horizon {
            return Ok(());
        }
        let abort =
            format!("safe point {ts} is from the future: the oracle is not yet at {horizon}");
        Err(KeyError { abort, ..Default::default() }.into())
    }
}

impl Concurrency {
    /// Creates the state of a new store: no reads, no locks, and every region in sync.
    pub fn new() -> Self {
        Self::default()
    }

    /// Works like [`Concurrency::new`], but never keeps a memory lock after its request.
    ///
    /// The storage must keep this promise, as a replicated one does: after it has reported an unknown
    /// outcome, it opens no reader for that write's keys until the outcome is decided.
    pub fn in_cluster() -> Self {
        let state = State { is_in_cluster: true, ..State::default() };
        Concurrency { state: Arc::new(Mutex::new(state)) }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        // No code panics while it holds the mutex.
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the largest timestamp at which this store has served a read, or may have.
    pub fn max_ts(&self) -> TimeStamp {
        self.state().max_ts
    }

    /// Raises `max_ts` to at least `ts`: this store will only choose commit timestamps above it.
    /// Ignores a timestamp that the oracle cannot have issued.
    pub fn raise(&self, ts: TimeStamp) {
        let mut state = self.state();
        if ts != TimeStamp::MAX && ts <= state.horizon() {
            state.max_ts = state.max_ts.max(ts);
        }
    }

    /// Raises the horizon: the oracle has issued no timestamp above `ts`. Before the first call,
    /// a server asks its oracle about every timestamp. A store without an oracle accepts them all.
    ///
    /// Without the horizon, a single read with an invalid timestamp could raise `max_ts` far into
    /// the future, for good. All commit timestamps that this store chooses would then be in the
    /// future, and no reader would see these commits.
    pub fn raise_horizon(&self, ts: TimeStamp) {
        let mut state = self.state();
        state.horizon = state.horizon.max(Some(ts));
    }

    /// Refuses a read in the future, because new versions may still appear below its timestamp.
    fn check_horizon(&self, ts: TimeStamp) -> Result<()> {
        if !self.is_above_horizon(ts) {
            return Ok(());
        }
        let horizon = self.state().horizon();
        let abort =
            format!("timestamp {ts} is from the future: the oracle is not yet at {horizon}");
        Err(KeyError { abort, ..Default::default() }.into())
    }

    /// Does the first two steps of a read of `keys`: raises `max_ts`, then checks the memory locks.
    /// Open the snapshot, the third step, after this returns.
    ///
    /// # Errors
    /// - `locked`: a key is about to be locked, and that transaction may commit at or below the
    ///   read's timestamp.
    /// - `abort`: the timestamp is in the future.
    pub fn begin_read<'k>(
        &self,
        reading: &Reading,
        keys: impl IntoIterator<Item = &'k [u8]>,
    ) -> Result<()> {
        self.check_horizon(reading.ts)?;
        self.raise(reading.ts);
        let state = self.state();
        let mut found = keys.into_iter().filter_map(|key| Some((key, &state.locks.get(key)?.lock)));
        refuse(found.find(|(_, lock)| lock.blocks(reading)))
    }

    /// Does the same as [`Concurrency::begin_read`] for all keys of `[start, end)`. An empty `end`
    /// means no bound.
    ///
    /// # Errors
    /// The errors of [`Concurrency::begin_read`].
    pub fn begin_scan(&self, reading: &Reading, start: &[u8], end: &[u8]) -> Result<()> {
        self.check_horizon(reading.ts)?;
        self.raise(reading.ts);
        let state = self.state();
        let mut found = state
            .locks
            .range(start.to_vec()..)
            .map(|(key, held)| (&key[..], &held.lock))
            .take_while(|(key, _)| end.is_empty() || *key < end);
        refuse(found.find(|(_, lock)| lock.blocks(reading)))
    }

    /// Chooses a `min_commit_ts` that is above every read so far and at least `floor`. In the same
    /// step, locks `keys` in memory with this timestamp.
    pub fn promise<'k>(
        &self,
        floor: TimeStamp,
        lock: Lock,
        keys: impl IntoIterator<Item = &'k [u8]>,
    ) -> MemoryLocks {
        let mut state = self.state();
        let ticket = state.next_ticket;
        state.next_ticket += 1;
        let min_commit_ts = state.max_ts.next().max(floor);
        let keys: Vec<Vec<u8>> = keys.into_iter().map(<[u8]>::to_vec).collect();
        for key in &keys {
            let lock = Lock { min_commit_ts, use_async_commit: true, ..lock.clone() };
            state.locks.insert(key.clone(), InMemory { lock, ticket });
        }
        drop(state);
        MemoryLocks { concurrency: self.clone(), ticket, keys, min_commit_ts }
    }

    /// Marks `region` as unsynced, because this store became its leader. `leadership` is a number
    /// that no earlier leadership of the region had.
    pub fn unsync(&self, region: u64, leadership: u64) {
        let mut state = self.state();
        let collected = state.ago(MIN_GARBAGE_AGE_MS - MAX_HORIZON_LAG_MS).unwrap_or_default();
        state.unsynced_leaderships.insert(region, (leadership, collected));
    }

    /// Marks `region` as in sync. The oracle must have issued `ts` after this leadership began. A
    /// call for an earlier leadership only raises `max_ts`.
    pub fn sync(&self, region: u64, leadership: u64, ts: TimeStamp) {
        // The oracle's time may have jumped. `max_ts` must follow, or a commit could land below a
        // read that the previous leader has served.
        if self.is_above_horizon(ts) {
            self.raise_horizon(ts);
        }
        self.raise(ts);
        let mut state = self.state();
        if state.unsynced_leaderships.get(&region).is_some_and(|(known, _)| *known == leadership) {
            state.unsynced_leaderships.remove(&region);
        }
        let woken = std::mem::take(&mut state.region_sync_wakers);
        drop(state);
        woken.into_iter().for_each(Waker::wake);
    }

    /// Returns true if this store may choose commit timestamps in `region`.
    pub fn is_synced(&self, region: u64) -> bool {
        !self.state().unsynced_leaderships.contains_key(&region)
    }

    /// Returns true if a transaction may be below a safe point that only an earlier leader has known.
    pub(crate) fn may_be_collected(&self, region: u64, start_ts: TimeStamp) -> bool {
        let unsynced = self.state().unsynced_leaderships.get(&region).copied();
        unsynced.is_some_and(|(_, collected)| start_ts < collected)
    }

    /// Returns a future that completes when `region` is in sync.
    pub fn synced(&self, region: u64) -> impl Future<Output = ()> + Send + 'static {
        let concurrency = self.clone();
        poll_fn(move |cx| {
            let mut state = concurrency.state();
            if state.unsynced_leaderships.contains_key(&region) {
                state.region_sync_wakers.push(cx.waker().clone());
                return Poll::Pending;
            }
            Poll::Ready(())
        })
    }

    /// Raises the safe point. Call this before you collect garbage up to `ts`. The safe point is
    /// only kept in memory; the scheduler has it on disk.
    ///
    /// # Errors
    /// - `abort`: `ts` is in the future, and would block all writes until then.
    /// - `abort`: `ts` is above the scheduler's safe point. Other stores would not refuse reads of
    ///   the collected versions.
    /// - `abort`: `ts` is too recent for a cluster.
    pub fn raise_safe_point(&self, ts: TimeStamp) -> Result<()> {
        let mut state = self.state();
        state.check_safe_point(ts)?;
        if let Some(known) = state.scheduler_safe_point
            && ts > known
        {
            let abort = format!(
                "safe point {ts} is above the scheduler's, which is {known}: raise that one first \
                 (UpdateGCSafePoint); stores learn it within seconds"
            );
            return Err(KeyError { abort, ..Default::default() }.into());
        }
        if state.ago(MIN_GARBAGE_AGE_MS).is_some_and(|oldest| ts > oldest) {
            let abort = format!("safe point {ts} is less than ten seconds old: call again then");
            return Err(KeyError { abort, ..Default::default() }.into());
        }
        state.safe_point = state.safe_point.max(ts);
        Ok(())
    }

    /// Raises the safe point to the scheduler's. After the first call,
    /// [`Concurrency::raise_safe_point`] cannot exceed the scheduler's safe point.
    ///
    /// # Errors
    /// `abort`, if `ts` is in the future.
    pub fn learn_safe_point(&self, ts: TimeStamp) -> Result<()> {
        let mut state = self.state();
        state.check_safe_point(ts)?;
        state.scheduler_safe_point = state.scheduler_safe_point.max(Some(ts));
        state.safe_point = state.safe_point.max(ts);
        Ok(())
    }

    /// Returns the timestamp up to which garbage may be collected. New transactions must start
    /// after it.
    pub fn safe_point(&self) -> TimeStamp {
        self.state().safe_point
    }

    /// Refuses a read if its versions may have been collected. Call this after you have opened the
    /// reader.
    ///
    /// # Errors
    /// `abort`, if `ts` is below the safe point.
    pub fn check_not_collected(&self, ts: TimeStamp) -> Result<()> {
        let safe_point = self.safe_point();
        if ts >= safe_point {
            return Ok(());
        }
        let abort = format!(
            "timestamp {ts} is below the GC safe point {safe_point}, so its versions may be \
             deleted: begin a new transaction"
        );
        Err(KeyError { abort, ..Default::default() }.into())
    }

    /// Returns the highest safe point that [`Concurrency::raise_safe_point`] takes in a cluster.
    #[cfg(feature = "server")]
    pub(crate) fn collectable(&self) -> TimeStamp {
        let state = self.state();
        state.safe_point.min(state.ago(MIN_GARBAGE_AGE_MS).unwrap_or(TimeStamp::MAX))
    }

    /// Returns the number of memory locks.
    #[cfg(feature = "server")]
    pub(crate) fn memory_locks(&self) -> usize {
        self.state().locks.len()
    }

    /// Returns the number of regions that are not in sync.
    #[cfg(feature = "server")]
    pub(crate) fn unsynced_regions(&self) -> usize {
        self.state().unsynced_leaderships.len()
    }

    /// Removes the memory lock of `key`, because the storage now has a newer state of its lock.
    pub(crate) fn settle(&self, key: &[u8]) {
        self.state().locks.remove(key);
    }
}

fn refuse(found: Option<(&[u8], &Lock)>) -> Result<()> {
    match found {
        Some((key, lock)) => {
            Err(KeyError { locked: Some(lock.to_info(key)), ..Default::default() }.into())
        }
        None => Ok(()),
    }
}

/// Locks on keys in memory. Dropping this releases them.
pub struct MemoryLocks {
    concurrency: Concurrency,
    ticket: u64,
    keys: Vec<Vec<u8>>,
    min_commit_ts: TimeStamp,
}

impl MemoryLocks {
    /// Returns the chosen timestamp.
    pub fn min_commit_ts(&self) -> TimeStamp {
        self.min_commit_ts
    }

    /// Keeps the locks in memory, because the outcome of the write is unknown. A store
    /// [in a cluster](Concurrency::in_cluster) releases them instead.
    pub fn keep(mut self) {
        if !self.concurrency.state().is_in_cluster {
            self.keys.clear();
        }
    }
}

impl Drop for MemoryLocks {
    fn drop(&mut self) {
        let mut state = self.concurrency.state();
        for key in &self.keys {
            if state.locks.get(key).is_some_and(|held| held.ticket == self.ticket) {
                state.locks.remove(key);
            }
        }
    }
}

#[cfg(test)]
mod tests;
