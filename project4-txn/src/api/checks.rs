//! The checks of a request that need no data.
//!
//! The limits of keys apply where locks are taken, and to every key that a lock names. Calls that
//! clean up accept any key. If they refused one, a lock that names it could never be resolved.

use proto::kvrpcpb::prewrite_request::PessimisticAction;
use proto::kvrpcpb::{
    Assertion, AssertionLevel, Mutation, Op, PessimisticLockRequest, PessimisticLockWakeUpMode,
    PrewriteRequest, ResolveLockRequest,
};
use standalone::fields::known;
use standalone::keys::TAIL_START;
use standalone::raw::{MAX_KEY_LEN, MAX_VALUE_LEN};
use standalone::storage::MAX_BATCH_LEN;

use crate::mvcc::key;
use crate::{Error, Result};

/// Refuses a prewrite with an invalid key, value or operation.
pub(super) fn check_prewrite(request: &PrewriteRequest) -> Result<()> {
    for mutation in &request.mutations {
        check_key(&mutation.key)?;
        check_value(&mutation.value)?;
        match op_of(mutation)? {
            Op::Put | Op::Insert | Op::Del | Op::Lock | Op::SharedLock | Op::CheckNotExists => {}
            op @ (Op::Rollback | Op::PessimisticLock | Op::SharedPessimisticLock) => {
                return Err(refused(format!(
                    "a prewrite cannot have the `op` {}",
                    op.as_str_name()
                )));
            }
        }
    }
    known::<AssertionLevel>("assertion_level", request.assertion_level)?;
    for &action in &request.pessimistic_actions {
        known::<PessimisticAction>("pessimistic_actions", action)?;
    }
    let primary = &request.primary_lock;
    request.secondaries.iter().chain([primary]).try_for_each(|key| check_key(key))?;
    let secondaries = request.secondaries.iter().map(|key| key.len() + 1).sum();
    check_copies(&request.mutations, primary, secondaries)
}

/// Refuses a lock request with an invalid key, or a mode that is not served.
pub(super) fn check_lock(request: &PessimisticLockRequest) -> Result<()> {
    for mutation in &request.mutations {
        check_key(&mutation.key)?;
        op_of(mutation)?;
    }
    #[expect(deprecated, reason = "an old client may still send it")]
    if request.force {
        return Err(refused("`force` is not served: use `wake_up_mode`".into()));
    }
    let (mode, keys) = (known("wake_up_mode", request.wake_up_mode)?, request.mutations.len());
    if PessimisticLockWakeUpMode::WakeUpModeForceLock == mode && keys != 1 {
        return Err(refused(format!("`wake_up_mode` ForceLock is for one key, not for {keys}")));
    }
    check_key(&request.primary_lock)?;
    check_copies(&request.mutations, &request.primary_lock, 0)
}

/// Refuses a resolve that would commit a transaction at or before its start. Readers before the
/// start have ignored its locks, so their snapshots would change. A `commit_ts` of 0 is a rollback.
pub(super) fn check_resolve(request: &ResolveLockRequest) -> Result<()> {
    let check = |start_ts: u64, commit_ts: u64| {
        if commit_ts == 0 || commit_ts > start_ts {
            return Ok(());
        }
        Err(refused(format!(
            "cannot commit transaction {start_ts} at {commit_ts}, which is not after its start: \
             use the commit timestamp of its primary"
        )))
    };
    if request.txn_infos.is_empty() {
        return check(request.start_version, request.commit_version);
    }
    request.txn_infos.iter().try_for_each(|info| check(info.txn, info.status))
}

/// Refuses a small request that would make locks too large for one batch. Each lock has a copy of
/// the primary key, and each lock on the primary has a copy of the `secondaries` (their bytes).
fn check_copies(mutations: &[Mutation], primary: &[u8], secondaries: usize) -> Result<()> {
    let lists = mutations.iter().filter(|mutation| mutation.key == primary).count();
    let (keys, len) = (mutations.len(), primary.len());
    let bytes = keys.saturating_mul(len).saturating_add(lists.saturating_mul(secondaries));
    if bytes > MAX_BATCH_LEN {
        return Err(refused(format!(
            "{keys} locks with a primary of {len} bytes need at least {bytes} bytes, the limit is \
             {MAX_BATCH_LEN}: send fewer keys at a time"
        )));
    }
    Ok(())
}

/// Returns false for a key that is refused wherever locks are taken. A transaction that needs such
/// a key can never commit, so it counts as rolled back there, without a record.
pub(super) fn can_be_locked(key: &[u8]) -> bool {
    check_key(key).is_ok()
}

/// Returns the operation of a mutation, and refuses unknown numbers in its enums.
fn op_of(mutation: &Mutation) -> Result<Op> {
    known::<Assertion>("assertion", mutation.assertion)?;
    Ok(known("op", mutation.op)?)
}

fn refused(text: String) -> Error {
    standalone::Error::Refused(text).into()
}

/// Refuses a key that is too long or belongs to the tail region, which contains no data.
///
/// # Errors
/// `KeyTooLarge` or `Refused`, of `standalone`.
fn check_key(key: &[u8]) -> Result<()> {
    check_key_len(key)?;
    // The tail region starts at the encoding of eight ff bytes.
    if key.len() >= 8 && key::lock_key(key)[1..] >= TAIL_START[..] {
        let text =
            "keys from eight ff bytes on are reserved for the empty last region: use a lower key";
        return Err(refused(text.into()));
    }
    Ok(())
}

/// Refuses a key that is too long. This is enough for a read: it finds nothing in the tail region.
pub(super) fn check_key_len(key: &[u8]) -> Result<()> {
    if key.len() > MAX_KEY_LEN {
        let error = standalone::Error::KeyTooLarge { len: key.len(), limit: MAX_KEY_LEN };
        return Err(error.into());
    }
    Ok(())
}

/// Refuses a value that is too long.
fn check_value(value: &[u8]) -> Result<()> {
    if value.len() > MAX_VALUE_LEN {
        let error = standalone::Error::ValueTooLarge { len: value.len(), limit: MAX_VALUE_LEN };
        return Err(error.into());
    }
    Ok(())
}
