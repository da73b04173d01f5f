//! The answers to KvCheckTxnStatus for the Rust client 0.4.0.
//!
//! **A missing primary.** The client reports TiKV's `txn_not_found` to its user, and never asks again
//! with `rollback_if_not_exist`. So the store gives the primary three seconds, and then rolls it
//! back. Test: `one_read_of_the_rust_client_gets_past_the_secondary_of_a_dead_transaction`.
//!
//! **An abandoned primary with a pessimistic lock.** The owner has locked that key again, under its new
//! primary. The client reports `primary_mismatch` to its user, even if the owner is dead, and its `gc`
//! fails each time. So the expiry of that lock decides, as for clients that ask without
//! `verify_is_primary`. Test: `the_rust_client_gets_past_an_abandoned_primary_that_is_locked_again`.
//!
//! **An unfinished async commit.** If the client's `gc` hears "alive", it checks the secondaries
//! itself, overlooks one without a lock, and commits a transaction that has failed. So it hears only
//! an outcome, or an error after which it asks again. Test:
//! `each_short_program_of_the_rust_client_gives_what_a_map_gives`.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

use proto::kvrpcpb::{CheckTxnStatusRequest, CheckTxnStatusResponse};
use standalone::Storage;

use super::own_primary::unfinished;
use crate::commands::{self, GRACE_MS};
use crate::{Error, Result, TimeStamp, TxnApi};

/// The time for which an answer waits for a missing primary, in milliseconds. The Rust client gives
/// up after ten answers and 1.5 s of its own pauses. With these waits, it outlasts the grace.
const MISSING_PRIMARY_WAIT_MS: u64 = 400;

/// The maximum number of transactions with a missing primary that a store remembers. It forgets the
/// one that was first asked about, whose grace then starts again.
const MAX_REMEMBERED_TXNS: usize = 4096;

/// The time of the first question about each missing primary, in milliseconds, by the transaction's
/// `start_ts`. Clones share the map.
#[derive(Clone, Default)]
pub(crate) struct FirstAsked {
    // A mutex, because handlers run on several threads. It is held for map operations only.
    millis_by_start_ts: Arc<Mutex<BTreeMap<u64, u64>>>,
}

impl FirstAsked {
    /// Notes a question at the time `now`, and returns the time of the first one.
    fn note(&self, start_ts: u64, now: u64) -> u64 {
        let mut times = self.millis_by_start_ts.lock().unwrap_or_else(PoisonError::into_inner);
        if times.len() >= MAX_REMEMBERED_TXNS && !times.contains_key(&start_ts) {
            let oldest = times.iter().min_by_key(|(_, time)| **time).map(|(txn, _)| *txn);
            times.remove(&oldest.unwrap_or_default());
        }
        *times.entry(start_ts).and_modify(|first| *first = now.min(*first)).or_insert(now)
    }
}

impl<S: Storage> TxnApi<S> {
    /// Works like [`TxnApi::check_txn_status_as_tikv`], but a missing primary has three seconds from
    /// the first question about it, however old the transaction is. The finder of a pessimistic lock
    /// never hears `primary_mismatch`.
    ///
    /// # Errors
    /// The errors of [`TxnApi::kv_check_txn_status`]. `StaleCommand`, if `current_ts` is the largest
    /// timestamp and an async commit could not be finished; the client then retries.
    pub async fn check_txn_status_with_grace(
        &self,
        mut request: CheckTxnStatusRequest,
    ) -> Result<CheckTxnStatusResponse> {
        // A prewritten secondary is safe without this flag: see `abandoned_primary.rs`.
        request.verify_is_primary &= !request.resolving_pessimistic_lock;
        let now = TimeStamp::new(request.current_ts);
        // The client's `gc` asks at the largest timestamp, at which everything has expired.
        if now == TimeStamp::MAX {
            return unless_unfinished(self.status_on_server(&request, false).await?);
        }
        // Nothing expires at time 0, so no grace starts then.
        if request.rollback_if_not_exist || now.is_zero() {
            return self.status_on_server(&request, false).await;
        }
        match self.check_txn_status_as_tikv(request.clone()).await {
            Err(Error::Key(error)) if error.txn_not_found.is_some() => {}
            found => return found,
        }
        let (first_asked, timer) = self.grace_state();
        let end = first_asked.note(request.lock_ts, now.physical()) + GRACE_MS;
        if now.physical() > end {
            return self.status_on_server(&request, false).await;
        }
        // The primary of a young transaction is about to arrive, so its reader should not wait long.
        if !commands::is_young(&request) {
            timer.sleep(MISSING_PRIMARY_WAIT_MS).await;
        }
        let mut alive = commands::not_there_yet(&request);
        alive.lock_ttl =
            end.saturating_sub(TimeStamp::new(request.lock_ts).physical()).max(GRACE_MS);
        alive.lock_info.iter_mut().for_each(|lock| lock.lock_ttl = alive.lock_ttl);
        Ok(alive)
    }
}

/// Passes on a status for the client's `gc`, unless it is that of an unfinished async commit. Then
/// another request is finishing the transaction, or one of its regions has not answered in time.
fn unless_unfinished(status: CheckTxnStatusResponse) -> Result<CheckTxnStatusResponse> {
    let Some(lock) = status.lock_info.as_ref().filter(|lock| lock.use_async_commit) else {
        return Ok(status);
    };
    Err(unfinished(lock.lock_version))
}
