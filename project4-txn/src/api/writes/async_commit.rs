//! The handlers of async commit and one-phase commit, in which this store chooses the commit
//! timestamp.
//!
//! The timestamp must be above every read that the store has served. And until the prewrite is in
//! the storage, no later read may miss it. So the handler takes memory locks together with the
//! timestamp. If the outcome of the write is unknown, a single store keeps them; see
//! [`concurrency`](crate::concurrency).

use proto::kvrpcpb::{
    CheckSecondaryLocksRequest, CheckSecondaryLocksResponse, Context, PrewriteRequest,
    PrewriteResponse,
};
use standalone::Storage;

use crate::api::checks::can_be_locked;
use crate::api::{TxnApi, context, is_indefinite};
use crate::commands::{self, Decided, PrewriteRules};
use crate::concurrency::MemoryLocks;
use crate::mvcc::{Lock, LockKind};
use crate::{Result, TimeStamp};

impl<S: Storage> TxnApi<S> {
    /// Prewrites keys with a commit timestamp that this store chooses: see
    /// [`concurrency`](crate::concurrency).
    pub(super) async fn prewrite_and_promise(
        &self,
        context: &Context,
        request: &PrewriteRequest,
        rules: &dyn PrewriteRules,
    ) -> Result<PrewriteResponse> {
        loop {
            self.wait_until_synced(context.region_id).await?;
            let mut promised = None;
            let result = self
                .run_command(context, keys(request), |reader| {
                    // Check again now that the reader has a term: the leader may have changed
                    // during the wait.
                    if !self.concurrency.is_synced(context.region_id) {
                        return Ok(Decided::only(None));
                    }
                    let attempt = self.read_in_prewrite(request).and_then(|()| {
                        let lowest = floor(request).max(rules.lowest_commit_ts(reader, request)?);
                        let chosen = if rules.needs_promise(request) {
                            promised.insert(self.promise(request, lowest)).min_commit_ts()
                        } else {
                            lowest
                        };
                        // Above the client's limit, the transaction continues as an ordinary one.
                        let allowed =
                            request.max_commit_ts == 0 || chosen.get() <= request.max_commit_ts;
                        commands::prewrite(reader, request, allowed.then_some(chosen))
                    });
                    let attempt = commands::unless_repeated(reader, request, attempt);
                    let decided = rules.review(reader, request, attempt)?;
                    Ok(Decided::new(decided.modifies, Some(decided.response)))
                })
                .await;
            match (&result, promised) {
                (Err(error), Some(locks)) if is_indefinite(error) => locks.keep(),
                _ => {}
            }
            if let Some(response) = result? {
                return Ok(response);
            }
        }
    }

    /// Chooses the lowest commit timestamp of a request, and takes memory locks on its keys.
    fn promise(&self, request: &PrewriteRequest, lowest: TimeStamp) -> MemoryLocks {
        let start_ts = TimeStamp::new(request.start_version);
        let lock = Lock::new(LockKind::Put, &request.primary_lock, start_ts, request.lock_ttl);
        self.concurrency.promise(lowest, lock, keys(request))
    }

    /// Checks whether an async-commit transaction has locked all of these keys: see
    /// [`commands::check_secondary_locks`].
    ///
    /// # Errors
    /// Errors of the storage.
    pub async fn kv_check_secondary_locks(
        &self,
        request: CheckSecondaryLocksRequest,
    ) -> Result<CheckSecondaryLocksResponse> {
        if !request.keys.iter().all(|key| can_be_locked(key)) {
            return Ok(CheckSecondaryLocksResponse::default());
        }
        let context = context(request.context.as_ref());
        self.note(&[request.start_version]).await?;
        self.run_command(&context, &request.keys, |reader| {
            commands::check_secondary_locks(reader, &request)
        })
        .await
    }
}

/// Returns the lowest commit timestamp that the request itself allows.
fn floor(request: &PrewriteRequest) -> TimeStamp {
    let last_read = request.start_version.max(request.for_update_ts);
    last_read.saturating_add(1).max(request.min_commit_ts).into()
}

fn keys(request: &PrewriteRequest) -> impl Iterator<Item = &[u8]> {
    request.mutations.iter().map(|mutation| &mutation.key[..])
}
