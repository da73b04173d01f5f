//! The deletion of a range whose records still decide locks outside it.
//!
//! A program commits `a` and `z`, and ends before the lock on `z` is resolved. If `[a, b)` is then
//! deleted, the next reader of `z` finds nothing at the primary, and rolls `z` back. An async commit is
//! lost in the same way if any of its locks is deleted. TiKV leaves this to its user.
//!
//! So a store first *searches* all regions, and resolves the locks of the transactions that have
//! ended. A transaction writes all its locks before it gets its commit timestamp. So after a search that
//! began at the timestamp 20, a commit up to 20 has no lock left, unless the search has found its
//! transaction still open. That is the search's [`Coverage`].
//!
//! The search holds no turn, which would block its own questions to primaries in the range. Under the
//! turn, the store checks that the coverage includes each record in the range, and that no async commit
//! has a lock there. Otherwise it searches again, and in the end it refuses. It keeps the last coverage,
//! so the deletion of many regions needs one search for each store.
//!
//! A search ends an async commit that has a key in the range. It leaves all other live transactions
//! alone, and does not wait for them.
//!
//! Test: `a_deletion_resolves_the_locks_that_need_its_records`.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use proto::kvrpcpb::{
    Context, DeleteRangeRequest, DeleteRangeResponse, LockInfo, Op, ScanLockRequest,
};
use standalone::Storage;
use standalone::engine::{CF_LOCK, CF_WRITE, Direction};
use standalone::latches::Latches;
use standalone::turns::Span;

use super::cluster::RegionLocks;
use super::handlers::Handlers;
use super::own_primary::{Primary, outcome, unfinished};
use crate::mvcc::{Lock, MvccReader, Write, WriteKind, key};
use crate::{Error, Result, TimeStamp};

/// The maximum number of searches for one deletion.
const MAX_SEARCHES: usize = 5;

/// The maximum number of locks in one response.
const MAX_LOCKS_PER_PAGE: u32 = 256;

/// The pause before a region is asked again about a lock that is being written, in milliseconds, and
/// the maximum number of such pauses for one page.
const MEMORY_LOCK_DELAY_MS: u64 = 10;
const MAX_MEMORY_LOCK_PAUSES: usize = 500;

/// The transactions that have no lock left if they are committed.
#[derive(Default)]
struct Coverage {
    /// The largest commit timestamp that is covered.
    max_commit_ts: TimeStamp,
    /// The `start_ts` of the exceptions.
    open: BTreeSet<u64>,
}

/// The searches of a store. Clones share them.
#[derive(Clone, Default)]
pub(super) struct Searches {
    latest: Arc<Mutex<Arc<Coverage>>>,
    /// One latch, so that concurrent deletions share a search.
    running: Latches,
}

impl Searches {
    fn latest(&self) -> MutexGuard<'_, Arc<Coverage>> {
        self.latest.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Coverage {
    /// Returns `None` if the range can be deleted. Otherwise returns a timestamp that a search must
    /// reach.
    fn gap(&self, reader: &MvccReader, request: &DeleteRangeRequest) -> Result<Option<TimeStamp>> {
        let range = key::range(&request.start_key, &request.end_key);
        let mut gap = None;
        let mut locks = reader.inner().iter_cf(CF_LOCK, range.clone(), Direction::Forward)?;
        while locks.advance()? {
            let lock = Lock::parse(locks.value())?;
            gap = gap.max(lock.use_async_commit.then_some(lock.start_ts));
        }
        let mut records = reader.inner().iter_cf(CF_WRITE, range, Direction::Forward)?;
        while records.advance()? {
            let (_, commit_ts) = key::key_of_version(records.key())?;
            let write = Write::parse(records.value())?;
            let is_covered =
                commit_ts <= self.max_commit_ts && !self.open.contains(&write.start_ts.get());
            if write.kind != WriteKind::Rollback && !is_covered {
                gap = gap.max(Some(commit_ts));
            }
        }
        Ok(gap)
    }
}

impl<S: Storage> Handlers<S> {
    /// Deletes a range once no lock needs its records.
    ///
    /// # Errors
    /// Also `Refused`, if transactions keep committing keys in the range.
    pub(super) async fn delete_when_unneeded(
        &self,
        request: &DeleteRangeRequest,
    ) -> Result<DeleteRangeResponse> {
        let context = request.context.clone().unwrap_or_default();
        // Only a timestamp of the oracle makes a coverage last, and a single storage needs none.
        let is_lasting = self.shared.cluster.is_some();
        let searches = if is_lasting { self.shared.searches.clone() } else { Searches::default() };
        for attempt in 0..=MAX_SEARCHES {
            let coverage = searches.latest().clone();
            let check = |reader: &MvccReader| coverage.gap(reader, request);
            let Some(gap) = self.api.delete_range_unless(request, check).await? else {
                return Ok(DeleteRangeResponse::default());
            };
            let _only_search = searches.running.acquire([&[][..]]).await;
            let is_latest = Arc::ptr_eq(&coverage, &searches.latest());
            if is_latest && attempt < MAX_SEARCHES {
                let found = self.search(&context, request, gap).await?;
                *searches.latest() = Arc::new(found);
            }
        }
        Err(standalone::Error::Refused(format!(
            "the range from {} was not deleted, because transactions keep committing keys in it: \
             stop them, and delete it again",
            request.start_key.escape_ascii()
        ))
        .into())
    }

    /// Resolves the locks of all transactions that have ended, in all regions.
    async fn search(
        &self,
        context: &Context,
        deletion: &DeleteRangeRequest,
        gap: TimeStamp,
    ) -> Result<Coverage> {
        let max_commit_ts = self.timestamp().await?.unwrap_or(gap);
        let mut coverage = Coverage { max_commit_ts, open: BTreeSet::new() };
        let range = Span::range(&deletion.start_key, &deletion.end_key);
        let mut from = Some(Vec::new());
        while let Some(start_key) = from {
            let RegionLocks { response, next_key } =
                self.page(context, start_key, max_commit_ts).await?;
            let last_of_full_page = response.locks.get(MAX_LOCKS_PER_PAGE as usize - 1);
            from = last_of_full_page.map(|last| [&last.key[..], &[0]].concat()).or(next_key);
            let mut by_primary: BTreeMap<Primary, Vec<LockInfo>> = BTreeMap::new();
            // A pessimistic lock has no value that could be lost.
            for lock in response.locks.into_iter().filter(|l| l.lock_type() != Op::PessimisticLock)
            {
                by_primary.entry(Primary::of(&lock)).or_default().push(lock);
            }
            for (primary, locks) in by_primary {
                match self.resolve_if_ended(context, &primary, &locks, &range).await {
                    Ok(true) => {}
                    // For example, a full disk has refused. Only this transaction is affected.
                    Ok(false) | Err(Error::Key(_)) => {
                        _ = coverage.open.insert(primary.start_version);
                    }
                    Err(error) => return Err(error),
                }
            }
        }
        Ok(coverage)
    }

    /// Lists the next locks. This is a read at `ts`, so no store chooses a lower timestamp afterwards.
    async fn page(&self, context: &Context, from: Vec<u8>, ts: TimeStamp) -> Result<RegionLocks> {
        let request = ScanLockRequest {
            start_key: from.into(),
            max_version: ts.get(),
            limit: MAX_LOCKS_PER_PAGE,
            ..Default::default()
        };
        let mut pauses = 0;
        loop {
            let writer = match self.scan_locks(context, request.clone()).await {
                Err(Error::Key(error)) if error.locked.is_some() => {
                    error.locked.map_or(0, |lock| lock.lock_version)
                }
                answer => return answer,
            };
            pauses += 1;
            if pauses > MAX_MEMORY_LOCK_PAUSES {
                return Err(unfinished(writer));
            }
            self.api.timer().sleep(MEMORY_LOCK_DELAY_MS).await;
        }
    }

    /// Resolves the locks of one transaction. Returns false if it is still open.
    async fn resolve_if_ended(
        &self,
        context: &Context,
        primary: &Primary,
        locks: &[LockInfo],
        range: &Span,
    ) -> Result<bool> {
        // Nothing expires at time 0, so this question ends no transaction.
        let question = primary.question(context);
        let status = match self.ask_primary(question).await {
            Err(Error::Key(error)) if error.txn_not_found.is_some() => None,
            answer => Some(answer?),
        };
        let primary_lock = status.as_ref().and_then(|status| status.lock_info.as_ref());
        let is_in_range = |lock: &LockInfo| {
            let mut keys = lock.secondaries.iter().chain([&lock.key]);
            lock.use_async_commit && keys.any(|key| range.overlaps(&Span::of([&key[..]])))
        };
        let outcome = match status.as_ref().and_then(outcome) {
            Some(outcome) => outcome,
            None if locks.iter().chain(primary_lock).any(is_in_range) => {
                self.end_at(context, primary).await?
            }
            None => return Ok(false),
        };
        let keys = locks.iter().map(|lock| lock.key.clone()).collect();
        self.resolve(context, primary.start_version, outcome, keys).await.map(|()| true)
    }
}
