//! A server's additions to each prewrite.
//!
//! It looks for an earlier attempt before it refuses an ordinary prewrite, too. After a split,
//! official clients repeat a one-phase commit as ordinary prewrites, and do not wait for a lock that
//! they meet. The other additions are in `unchecked_keys.rs`, `checked_keys.rs`,
//! `pessimistic_rollback.rs` and `second_commit.rs`.

use std::sync::OnceLock;

use proto::kvrpcpb::{PrewriteRequest, PrewriteResponse};

use super::checked_keys::locks_only_checked_keys;
use super::pessimistic_rollback::check_locks;
use super::second_commit::earlier_commit;
use super::unchecked_keys::last_unchecked_commit;
use crate::commands::{self, Decided, PrewriteRules};
use crate::mvcc::MvccReader;
use crate::{Result, TimeStamp};

/// The rules for one prewrite, and what they have found.
#[derive(Default)]
pub(super) struct ServerRules {
    /// True if a pessimistic lock that is missing must not be taken again.
    pub(super) needs_locks: bool,
    /// Set if the request is a repetition, and its primary is committed.
    pub(super) earlier_commit_ts: OnceLock<TimeStamp>,
}

impl PrewriteRules for ServerRules {
    fn lowest_commit_ts(
        &self,
        reader: &MvccReader,
        request: &PrewriteRequest,
    ) -> Result<TimeStamp> {
        Ok(last_unchecked_commit(reader, request)?.next())
    }

    fn needs_promise(&self, request: &PrewriteRequest) -> bool {
        !locks_only_checked_keys(request)
    }

    fn review(
        &self,
        reader: &MvccReader,
        request: &PrewriteRequest,
        attempt: Result<Decided<PrewriteResponse>>,
    ) -> Result<Decided<PrewriteResponse>> {
        let decided = commands::unless_repeated(reader, request, attempt)?;
        if self.needs_locks && !decided.modifies.is_empty() {
            check_locks(reader, request)?;
        }
        let is_repetition = decided.modifies.is_empty() && decided.response.errors.is_empty();
        if is_repetition && let Some(commit_ts) = earlier_commit(reader, request)? {
            self.earlier_commit_ts.get_or_init(|| commit_ts);
        }
        Ok(decided)
    }
}
