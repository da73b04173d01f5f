//! Decides which keys of a prewrite need the checks of a pessimistic transaction.
//!
//! Such a transaction has locked its keys before, so it need not look for conflicts again. But it
//! may leave some keys unlocked, and ask for Percolator's check on those. The pessimistic checks
//! themselves are in `commands/prewrite_pessimistic.rs`.

use std::collections::BTreeMap;

use super::{Checked, PessimisticAction, PrewriteRequest, Prewriting, check_held};
use crate::Result;
use crate::mvcc::{LockKind, MvccReader};

/// Returns the `for_update_ts` that the client expects in its locks, by the mutation's index.
pub(super) fn expected_locks(request: &PrewriteRequest) -> BTreeMap<usize, u64> {
    let constraints = request.for_update_ts_constraints.iter();
    constraints.map(|c| (c.index as usize, c.expected_for_update_ts)).collect()
}

impl Prewriting<'_> {
    /// Returns true if the mutation with the index `at` gets Percolator's check.
    pub(super) fn is_optimistic(&self, at: usize) -> bool {
        let action = self.request.pessimistic_actions.get(at).copied().unwrap_or_default();
        self.request.for_update_ts == 0 || action == i32::from(PessimisticAction::DoConstraintCheck)
    }

    /// Checks the key again if Percolator's check has found a pessimistic lock of this transaction.
    /// Any other result stays as it is.
    pub(super) fn check_own_pessimistic_lock(
        &self,
        reader: &MvccReader,
        key: &[u8],
        checked: Checked,
    ) -> Result<Checked> {
        match checked {
            // A pessimistic lock has no value yet, so this is not a retry. The lock must be
            // replaced.
            Checked::Locked(own) if own.kind == LockKind::Pessimistic => {
                check_held(reader, self.request, key, own)
            }
            checked => Ok(checked),
        }
    }
}
