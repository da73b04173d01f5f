//! The answers to KvCheckTxnStatus for the Rust client 0.4.0.
//!
//! **A missing primary.** The client reports TiKV's `txn_not_found` to its user, and never asks again
//! with `rollback_if_not_exist`. So the store gives the primary three seconds, and then rolls it
//! back. Test: `one_read_of_the_rust_client_gets_past_the_secondary_of_a_dead_transaction`.
//!
//! **An unfinished async commit.** If the client's `gc` hears "alive", it checks the secondaries
//! itself, overlooks one without a lock, and commits a transaction that has failed. So it hears only
//! an outcome, or an error after which it asks again. Test:
//! `each_short_program_of_the_rust_client_gives_what_a_map_gives`.

use proto::kvrpcpb::{CheckTxnStatusRequest, CheckTxnStatusResponse};
use standalone::Storage;

use super::handlers::Handlers;
use super::own_primary::unfinished;
use crate::commands::{self, GRACE_MS};
use crate::{Error, Result, TimeStamp};

/// The time for which an answer waits for a missing primary, in milliseconds. The Rust client gives
/// up after ten answers and 1.5 s of its own pauses. With these waits, it outlasts the grace.
const MISSING_PRIMARY_WAIT_MS: u64 = 400;

impl<S: Storage> Handlers<S> {
    /// Returns the status of a transaction. A missing primary has three seconds from the first
    /// question about it, however old the transaction is.
    ///
    /// # Errors
    /// Also `StaleCommand`, if `current_ts` is the largest timestamp and an async commit could not be
    /// finished; the client then retries.
    pub(super) async fn status_with_grace(
        &self,
        request: CheckTxnStatusRequest,
    ) -> Result<CheckTxnStatusResponse> {
        let now = TimeStamp::new(request.current_ts);
        // The client's `gc` asks at the largest timestamp, at which everything has expired.
        if now == TimeStamp::MAX {
            return unless_unfinished(self.status_at_primary(&request, false).await?);
        }
        // Nothing expires at time 0, so no grace starts then.
        if request.rollback_if_not_exist || now.is_zero() {
            return self.status_at_primary(&request, false).await;
        }
        match self.status_at_primary(&request, true).await {
            Err(Error::Key(error)) if error.txn_not_found.is_some() => {}
            found => return found,
        }
        let end = self.api.first_question_ms(request.lock_ts, now.physical()) + GRACE_MS;
        if now.physical() > end {
            return self.status_at_primary(&request, false).await;
        }
        // The primary of a young transaction is about to arrive, so its reader should not wait long.
        if !commands::is_young(&request) {
            self.api.timer().sleep(MISSING_PRIMARY_WAIT_MS).await;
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
