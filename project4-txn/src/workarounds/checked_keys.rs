//! Locks a key that the Rust client only checks, because that client commits it nevertheless.
//!
//! After `insert` and `delete`, a key is only checked, and gets no lock. But this client also makes
//! it the primary or a secondary, and commits it. Without a lock, that commit fails for all keys of
//! its request, and a store that finishes an async commit rolls back an acknowledged one. Test:
//! `each_short_program_of_the_rust_client_gives_what_a_map_gives`.
//!
//! A correct program with the same user agent never commits the key. Readers pass its lock, and the
//! next writer resolves it. Test: `the_lock_on_a_checked_key_does_not_harm_a_correct_program`.

use std::collections::BTreeSet;

use proto::kvrpcpb::{Mutation, Op, PrewriteRequest};

/// Appends a `Lock` for each `CheckNotExists`. The check itself stays.
pub(super) fn lock_checked_keys(request: &mut PrewriteRequest) {
    let lock = |checked: &Mutation| Mutation {
        op: Op::Lock.into(),
        key: checked.key.clone(),
        ..Default::default()
    };
    let checked = request.mutations.iter().filter(|m| m.op() == Op::CheckNotExists);
    let locks: Vec<Mutation> = checked.map(lock).collect();
    request.mutations.extend(locks);
}

/// Returns true if this is a prewrite for async commit whose only locks are on checked keys.
///
/// Such locks must not raise the commit timestamp. A correct program does not list their keys, so a
/// store that finishes its transaction chooses that timestamp without them. A lock with a higher
/// `min_commit_ts` could then never be resolved. No read needs their promise, because they change
/// no value.
pub(super) fn locks_only_checked_keys(request: &PrewriteRequest) -> bool {
    let is_check_or_lock = |op| matches!(op, Op::CheckNotExists | Op::Lock);
    if request.try_one_pc || !request.mutations.iter().all(|m| is_check_or_lock(m.op())) {
        return false;
    }
    let keys_with = |op| -> BTreeSet<_> {
        request.mutations.iter().filter(|m| m.op() == op).map(|m| &m.key).collect()
    };
    let locked = keys_with(Op::Lock);
    !locked.is_empty() && locked == keys_with(Op::CheckNotExists)
}
