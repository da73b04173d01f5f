//! The second `commit()` of a transaction of the Rust client.
//!
//! After an error, a program may call `commit()` again, although the first call has committed the
//! primary at 15. The client prewrites again, takes the timestamp 20, hears that the primary is
//! committed, and commits the secondaries at 20. A reader at 17 then sees half of the transaction.
//!
//! A store cannot refuse every such commit. A one-phase commit that is repeated after a split looks
//! the same, and must succeed (R13). But this client lists the secondaries in each prewrite. So a store
//! that finds the primary committed *completes* the transaction: it commits the secondaries at the
//! recorded timestamp, and only then answers.
//!
//! The first commit may also arrive late, after the second prewrite. So a store accepts a commit at
//! another timestamp than the recorded one only if it has completed that transaction. Otherwise the
//! client gets a region error, which says nothing about the outcome, and a third `commit()` succeeds.
//!
//! Tests: `a_second_commit_gives_all_keys_the_timestamp_of_the_first`, and
//! `a_second_commit_fails_if_the_first_one_arrives_in_its_middle`.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use proto::kvrpcpb::{
    CommitRequest, CommitResponse, PrewriteRequest, PrewriteResponse, ResolveLockRequest,
};
use standalone::Storage;

use super::handlers::{Handlers, has_recovery};
use super::own_primary::unfinished;
use super::prewrite::ServerRules;
use crate::commands;
use crate::mvcc::{MvccReader, Record};
use crate::{Result, TimeStamp};

/// The maximum number of completed transactions that a store remembers. It forgets the oldest.
const MAX_COMPLETED_TXNS: usize = 4096;

/// The `start_ts` of the transactions that this store has completed. Clones share the set.
#[derive(Clone, Default)]
pub(super) struct Completed(Arc<Mutex<BTreeSet<u64>>>);

impl Completed {
    fn all(&self) -> MutexGuard<'_, BTreeSet<u64>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn insert(&self, start_version: u64) {
        let mut all = self.all();
        if all.len() >= MAX_COMPLETED_TXNS {
            all.pop_first();
        }
        all.insert(start_version);
    }
}

fn commit_ts_of(reader: &MvccReader, key: &[u8], start_version: u64) -> Result<Option<TimeStamp>> {
    Ok(match reader.find_record(key, start_version.into())? {
        Record::Committed { commit_ts, .. } => Some(commit_ts),
        Record::RolledBack | Record::None => None,
    })
}

/// Returns the commit timestamp of the primary, if the request has that key and it is committed.
pub(super) fn earlier_commit(
    reader: &MvccReader,
    request: &PrewriteRequest,
) -> Result<Option<TimeStamp>> {
    if !request.mutations.iter().any(|mutation| mutation.key == request.primary_lock) {
        return Ok(None);
    }
    commit_ts_of(reader, &request.primary_lock, request.start_version)
}

impl<S: Storage> Handlers<S> {
    /// Prewrites, and completes the transaction if its primary is committed already. The answer to a
    /// one-phase or async commit names the recorded timestamp, so those need nothing more.
    pub(super) async fn prewrite_and_complete(
        &self,
        request: &PrewriteRequest,
    ) -> Result<PrewriteResponse> {
        let rules = ServerRules { needs_locks: request.for_update_ts > 0, ..Default::default() };
        let response = self.api.prewrite(request, &rules).await?;
        let takes_new_timestamp = response.one_pc_commit_ts == 0 && response.min_commit_ts == 0;
        if let Some(&commit_ts) = rules.earlier_commit_ts.get().filter(|_| takes_new_timestamp) {
            let start_version = request.start_version;
            if has_recovery() && !request.secondaries.is_empty() {
                let secondaries = ResolveLockRequest {
                    context: request.context.clone(),
                    start_version,
                    commit_version: commit_ts.get(),
                    keys: request.secondaries.clone(),
                    ..Default::default()
                };
                let resolved = match self.api.resolve_in_other_region(&secondaries).await {
                    Some(resolved) => resolved,
                    None => Box::pin(self.resolve_by_primary(secondaries)).await.map(drop),
                };
                // A key error would tell the client that its transaction has failed.
                resolved.map_err(|_| unfinished(start_version))?;
            }
            self.shared.completed.insert(start_version);
        }
        Ok(response)
    }

    /// Commits, unless the client would go on with the wrong timestamp. It commits its primary alone.
    pub(super) async fn commit_at_one_timestamp(
        &self,
        request: &CommitRequest,
    ) -> Result<CommitResponse> {
        let (context, start) = (request.context.clone().unwrap_or_default(), request.start_version);
        let commit = |reader: &MvccReader| {
            let decided = commands::commit(reader, request)?;
            if let [key] = &request.keys[..]
                && decided.modifies.is_empty()
                && let Some(recorded) = commit_ts_of(reader, key, start)?
                && recorded.get() != request.commit_version
                && !self.shared.completed.all().contains(&start)
            {
                return Err(unfinished(start));
            }
            Ok(decided)
        };
        self.api.run_command(&context, &request.keys, commit).await
    }
}
