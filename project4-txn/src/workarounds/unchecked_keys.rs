//! The commit timestamp of a key that a pessimistic transaction writes without having locked it.
//!
//! The Go client asks for no check of such a key, so its last commit may be above all timestamps of
//! the request. If this store has chosen the timestamp of that commit and has served no read since,
//! it would choose the same one again. The new record would replace the old one, which may be the
//! only proof that its transaction is committed.
//!
//! Test: `a_chosen_timestamp_is_above_the_last_commit_of_an_unlocked_key`.

use proto::kvrpcpb::PrewriteRequest;
use proto::kvrpcpb::prewrite_request::PessimisticAction;

use crate::mvcc::MvccReader;
use crate::{Result, TimeStamp};

/// Returns the timestamp of the last commit on the keys that get no check, or zero.
///
/// # Errors
/// Errors of the storage.
pub(super) fn last_unchecked_commit(
    reader: &MvccReader,
    request: &PrewriteRequest,
) -> Result<TimeStamp> {
    let mut last = TimeStamp::ZERO;
    if request.for_update_ts == 0 {
        return Ok(last);
    }
    for (at, mutation) in request.mutations.iter().enumerate() {
        let action = request.pessimistic_actions.get(at).copied().unwrap_or_default();
        if action == i32::from(PessimisticAction::SkipPessimisticCheck)
            && let Some((commit_ts, _)) = reader.newest_commit(&mutation.key)?
        {
            last = last.max(commit_ts);
        }
    }
    Ok(last)
}
