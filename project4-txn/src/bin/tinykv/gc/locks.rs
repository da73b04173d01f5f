//! The search for old locks in all regions. Unlike the collectors of official clients, it never
//! rolls back a live transaction. The safe point stays below such a transaction instead.

use multiraft::raftstore::keys;
use proto::kvrpcpb::{
    CheckTxnStatusRequest, KeyError, LockInfo, Op, PessimisticRollbackRequest, ResolveLockRequest,
    ScanLockRequest,
};
use txn::TimeStamp;
use txn::mvcc::key;

use crate::AnyError;
use crate::client::Client;
use crate::show::show;

/// The maximum number of locks in one response.
pub(super) const MAX_LOCKS_PER_RESPONSE: u32 = 256;

/// The result of a search.
pub(super) struct Search {
    /// No transaction that committed at or below this timestamp has a lock left.
    pub(super) resolved_to: TimeStamp,
    /// The number of resolved locks.
    pub(super) resolved_locks: usize,
    /// A description of the oldest transaction that still has a lock.
    pub(super) oldest_transaction: Option<String>,
}

impl Search {
    /// Resolves the locks of the finished and dead transactions that started at or below `target`.
    ///
    /// # Errors
    /// A region does not answer, or refuses a call.
    pub(super) async fn run(
        client: &Client,
        now: TimeStamp,
        target: TimeStamp,
    ) -> Result<Search, AnyError> {
        let mut search = Search { resolved_to: now, resolved_locks: 0, oldest_transaction: None };
        let mut from = Vec::new();
        loop {
            let (start_key, max_version) = (from.clone().into(), search.resolved_to.get());
            let ask = ScanLockRequest {
                start_key,
                max_version,
                limit: MAX_LOCKS_PER_RESPONSE,
                ..Default::default()
            };
            let (page, region) = client.ask_region(&keys::encode(&from), ask).await?;
            if let Some(error) = page.error {
                // A lock is being written. It does not block a scan below its start timestamp.
                let lock = error.locked.as_ref().filter(|_| max_version > 0);
                search.stay_below(lock.ok_or_else(|| refused(&from, &error))?);
                continue;
            }
            for locks in page.locks.chunk_by(|a, b| owner(a) == owner(b)) {
                if locks[0].lock_version <= target.get() && resolve(client, locks, now).await? {
                    search.resolved_locks += locks.len();
                } else {
                    search.stay_below(&locks[0]);
                }
            }
            from = match page.locks.get(MAX_LOCKS_PER_RESPONSE as usize - 1) {
                Some(last) => [&last.key[..], &[0]].concat(),
                None if region.end_key.is_empty() => return Ok(search),
                None => key::decode(&region.end_key)?.0,
            };
        }
    }

    fn stay_below(&mut self, lock: &LockInfo) {
        let (start, key) = (TimeStamp::new(lock.lock_version), show(&lock.key));
        if start <= self.resolved_to {
            self.resolved_to = start.prev().unwrap_or_default();
            self.oldest_transaction =
                Some(format!("transaction {start}, which is alive and locks `{key}`"));
        }
    }
}

/// Returns the transaction of a lock, its primary, and whether the lock is pessimistic.
fn owner(lock: &LockInfo) -> (u64, &[u8], bool) {
    (lock.lock_version, &lock.primary_lock, lock.lock_type() == Op::PessimisticLock)
}

/// Resolves locks with one [`owner`] in one region. Returns false if their transaction is alive.
pub async fn resolve(
    client: &Client,
    locks: &[LockInfo],
    now: TimeStamp,
) -> Result<bool, AnyError> {
    let (start_version, primary, is_pessimistic) = owner(&locks[0]);
    let age = now.physical().saturating_sub(TimeStamp::new(start_version).physical());
    let is_expired = locks.iter().all(|lock| lock.lock_ttl < age);
    let ask = CheckTxnStatusRequest {
        primary_key: primary.to_vec().into(),
        lock_ts: start_version,
        // Until these locks expire, the primary may still arrive. Nothing expires at time 0.
        current_ts: if is_expired { now.get() } else { 0 },
        rollback_if_not_exist: is_expired,
        resolving_pessimistic_lock: is_pessimistic,
        verify_is_primary: true,
        ..Default::default()
    };
    let status = client.ask(&keys::encode(primary), ask).await?;
    let is_alive = match &status.error {
        None => status.lock_info.is_some(),
        Some(error) if is_pessimistic && error.primary_mismatch.is_some() => !is_expired,
        Some(error) => return Err(refused(primary, error)),
    };
    if is_alive {
        return Ok(false);
    }
    let position = keys::encode(&locks[0].key);
    let keys = locks.iter().map(|lock| lock.key.clone()).collect();
    // The Rust client would not notice that a lock was released, and sets no `min_commit_ts`. A
    // ResolveLock leaves the records that stop it.
    let error = if is_pessimistic && locks.iter().all(|lock| lock.min_commit_ts > 0) {
        // These locks may name an outdated primary, so the status must not decide prewritten keys.
        let for_update_ts = locks.iter().map(|lock| lock.lock_for_update_ts).max().unwrap_or(0);
        let ask =
            PessimisticRollbackRequest { start_version, for_update_ts, keys, ..Default::default() };
        client.ask(&position, ask).await?.errors.pop()
    } else {
        let commit_version = status.commit_version;
        let ask = ResolveLockRequest { start_version, commit_version, keys, ..Default::default() };
        client.ask(&position, ask).await?.error
    };
    error.map_or(Ok(true), |error| Err(refused(&locks[0].key, &error)))
}

fn refused(key: &[u8], error: &KeyError) -> AnyError {
    let why = [&error.abort[..], &error.retryable].into_iter().find(|text| !text.is_empty());
    let (key, why) = (show(key), why.unwrap_or("the lock contradicts its primary"));
    format!("cannot resolve the locks at `{key}`: {why}. `tinykv ctl mvcc` shows a key").into()
}
