//! The lock that the Rust client takes on a key without reading it.
//!
//! Its transactions are pessimistic by default. A plain `get` reads the snapshot at `start_ts`, and
//! the `put` after it locks the key at a later timestamp. TiKV grants that lock even if another
//! transaction has written the key in between. So two programs add 1 to 100, both commit, and the key
//! has 101. The same happens to a key that a failed `lock_keys` has released after it was read.
//!
//! A store cannot tell whether the program has read the key. So a request that asks for no value, on a
//! key that its transaction does not hold, conflicts with each put or delete after `start_ts`. As in
//! an optimistic transaction, asking again does not help. `get_for_update` still waits and succeeds.
//!
//! Test: `a_lock_without_a_value_conflicts_with_a_change_since_the_start`.

use proto::kvrpcpb::PessimisticLockRequest;
use proto::kvrpcpb::write_conflict::Reason;

use super::lost_locks::mark_locked_again;
use crate::commands::{self, Decided, Locking};
use crate::mvcc::MvccReader;
use crate::{Result, TimeStamp};

/// Runs the ordinary command, and then applies the rule. So an `insert` still hears `already_exist`.
pub(super) fn lock_unless_changed(
    reader: &MvccReader,
    request: &PessimisticLockRequest,
) -> Result<Decided<Locking>> {
    let mut decided = commands::pessimistic_lock(reader, request)?;
    mark_locked_again(reader, &mut decided.modifies)?;
    if request.return_values || matches!(decided.response, Locking::Wait { .. }) {
        return Ok(decided);
    }
    let (start_ts, primary) = (TimeStamp::new(request.start_version), &request.primary_lock);
    for key in request.mutations.iter().map(|mutation| &mutation.key) {
        // Any lock is the transaction's own, or the command would wait.
        if reader.load_lock(key)?.is_none()
            && let Some((commit_ts, write)) = reader.seek_change(key, TimeStamp::MAX)?
            && commit_ts > start_ts
        {
            let change = (commit_ts, &write);
            return Err(
                commands::conflict(key, primary, start_ts, change, Reason::Optimistic).into()
            );
        }
    }
    Ok(decided)
}
