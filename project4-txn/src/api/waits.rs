//! The handlers that may wait for a lock or for a timestamp.

use proto::errorpb::{self, StaleCommand};
use proto::kvrpcpb::{
    Context, KeyError, PessimisticLockKeyResult, PessimisticLockKeyResultType,
    PessimisticLockRequest, PessimisticLockResponse,
};
use standalone::Storage;

use super::checks::check_lock;
use super::{TxnApi, context};
use crate::commands::{self, Decided, Locking};
use crate::lock_wait::Wait;
use crate::mvcc::MvccReader;
use crate::timer::{Sleep, before};
use crate::{Error, Result, TimeStamp};

/// The longest wait for a lock, in milliseconds. It is also the default if a request does not set a
/// timeout. Official clients limit each call to two seconds.
const MAX_LOCK_WAIT_MS: u64 = 1_000;

/// The longest wait for a timestamp of the oracle, in milliseconds.
const ORACLE_TIMEOUT_MS: u64 = 1_000;

type LockCommand = fn(&MvccReader, &PessimisticLockRequest) -> Result<Decided<Locking>>;

/// The result of one attempt to lock.
enum Attempt {
    Locked(Box<PessimisticLockResponse>),
    Wait(Wait, Error),
}

impl<S: Storage> TxnApi<S> {
    /// Locks keys for a pessimistic transaction, and waits while other transactions hold them. A
    /// request that wakes up tries again from the start: it locks all its keys, or none.
    ///
    /// # Errors
    /// - `locked`, after the request's timeout. A negative `wait_timeout` means not to wait.
    /// - `deadlock`, with the cycle, if the wait would never end.
    /// - The key errors of [`commands::pessimistic_lock`], and errors of the storage.
    ///
    /// For a fair lock, key errors are already in the response, beside a failed result.
    pub async fn kv_pessimistic_lock(
        &self,
        request: PessimisticLockRequest,
    ) -> Result<PessimisticLockResponse> {
        self.pessimistic_lock(request, commands::pessimistic_lock).await
    }

    /// Serves a request for locks with [`commands::pessimistic_lock`], or with a command around it.
    pub(crate) async fn pessimistic_lock(
        &self,
        request: PessimisticLockRequest,
        command: LockCommand,
    ) -> Result<PessimisticLockResponse> {
        check_lock(&request)?;
        match self.lock_or_wait(&request, command).await {
            Err(Error::Key(error)) if commands::is_fair(&request) => {
                let mut failed = PessimisticLockKeyResult::default();
                failed.set_type(PessimisticLockKeyResultType::LockResultFailed);
                let (errors, results) = (vec![*error], vec![failed]);
                Ok(PessimisticLockResponse { errors, results, ..Default::default() })
            }
            other => other,
        }
    }

    async fn lock_or_wait(
        &self,
        request: &PessimisticLockRequest,
        command: LockCommand,
    ) -> Result<PessimisticLockResponse> {
        self.check_age(request.start_version)?;
        self.wait_for_horizon(request.start_version.max(request.for_update_ts)).await?;
        let context = context(request.context.as_ref());
        let mut patience: Option<Sleep> = None;
        loop {
            let keys = request.mutations.iter().map(|mutation| &mutation.key);
            let attempt =
                self.run_command(&context, keys, |reader| self.attempt(reader, request, command));
            let (mut wait, locked) = match attempt.await? {
                Attempt::Locked(response) => return Ok(*response),
                Attempt::Wait(wait, locked) => (wait, locked),
            };
            let sleep = patience.get_or_insert_with(|| {
                let wanted = u64::try_from(request.wait_timeout).unwrap_or_default();
                let millis = if wanted == 0 { MAX_LOCK_WAIT_MS } else { wanted };
                self.timer.sleep(millis.min(MAX_LOCK_WAIT_MS))
            });
            if !before(&mut wait, sleep).await {
                return Err(locked);
            }
            wait.check_deadlock()?;
        }
    }

    /// Tries once to lock the keys. If the request must wait, it is added to the table while the
    /// latches are still held.
    fn attempt(
        &self,
        reader: &MvccReader,
        request: &PessimisticLockRequest,
        command: LockCommand,
    ) -> Result<Decided<Attempt>> {
        self.check_records(request.context.as_ref(), request.start_version)?;
        if commands::reads_values(request) {
            let keys = request.mutations.iter().map(|mutation| &mutation.key[..]);
            self.read_in_write(request.start_version, request.for_update_ts, keys)?;
        }
        let decided = command(reader, request)?;
        let attempt = match decided.response {
            Locking::Done(response) => Attempt::Locked(response),
            Locking::Wait { key, lock } => {
                let locked = KeyError { locked: Some(lock.to_info(&key)), ..Default::default() };
                // Negative: the client does not want to wait.
                if request.wait_timeout < 0 {
                    return Err(locked.into());
                }
                let txn = request.start_version.into();
                let tag = request.context.as_ref().map_or(&[][..], |c| &c.resource_group_tag);
                Attempt::Wait(self.waits.wait(txn, lock.start_ts, &key, tag)?, locked.into())
            }
        };
        Ok(Decided::new(decided.modifies, attempt))
    }

    /// Works like `check_age`, and also refuses a transaction that a new leader cannot check yet.
    ///
    /// # Errors
    /// Also `StaleCommand`.
    pub(super) fn check_records(
        &self,
        context: Option<&Context>,
        start_version: u64,
    ) -> Result<()> {
        let region = context.map_or(0, |context| context.region_id);
        // This comes first, because a region learns the safe point before it is in sync.
        if self.concurrency.may_be_collected(region, start_version.into()) {
            return Err(later(format!(
                "region {region} has a new leader without a safe point: retry"
            )));
        }
        self.check_age(start_version)
    }

    /// Waits until the region's `max_ts` is in sync.
    ///
    /// # Errors
    /// `StaleCommand`, after a second. The client then asks PD for the region and retries. (Clients
    /// would report `MaxTimestampNotSynced` directly to their users.)
    pub(super) async fn wait_until_synced(&self, region: u64) -> Result<()> {
        if self.concurrency.is_synced(region) {
            return Ok(());
        }
        let mut sleep = self.timer.sleep(ORACLE_TIMEOUT_MS);
        if before(self.concurrency.synced(region), &mut sleep).await {
            return Ok(());
        }
        Err(later(format!("region {region} has a new leader that has no timestamp yet: retry")))
    }

    /// Asks the oracle for its time if a client's timestamp is above the horizon. Call this before
    /// the timestamp is checked or raises `max_ts`, and without latches.
    ///
    /// # Errors
    /// `StaleCommand`, if the oracle is silent for a second. The timestamp may be valid, so the
    /// client must retry.
    pub(super) async fn wait_for_horizon(&self, ts: u64) -> Result<()> {
        if self.concurrency.is_above_horizon(TimeStamp::new(ts)) {
            self.timestamp().await?;
        }
        Ok(())
    }

    /// Returns a new timestamp of the oracle, or [`TimeStamp::MAX`] if this store has no oracle.
    ///
    /// # Errors
    /// `StaleCommand`, if the oracle is silent for a second.
    pub(crate) async fn timestamp(&self) -> Result<TimeStamp> {
        let mut now = None;
        let asking = async { now = Some(self.concurrency.ask_oracle().await) };
        before(asking, &mut self.timer.sleep(ORACLE_TIMEOUT_MS)).await;
        now.ok_or_else(|| later("the oracle does not answer this store: retry".into()))
    }
}

/// Creates a `StaleCommand` error, after which the client asks PD for the region and retries.
pub(super) fn later(message: String) -> Error {
    let error =
        errorpb::Error { message, stale_command: Some(StaleCommand {}), ..Default::default() };
    Error::Storage(standalone::Error::Region(Box::new(error)))
}

#[cfg(all(test, feature = "server"))]
mod tests;
