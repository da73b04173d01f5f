//! The writes of transactions that a store refuses while it is short of disk space. Project 3's
//! `space.rs` defines the levels, and lists all writes.
//!
//! The store refuses a command's *write*, and not the call. So a repeated call still learns that
//! its first attempt has succeeded.
//!
//! After a refused prewrite, a client rolls back all its keys, and each would get a record. So a
//! rollback that finds no lock is refused, too. It must not be acknowledged without its records,
//! because a late prewrite could then still succeed. A refusal promises nothing, like a rollback
//! that the network has lost. Locks that stay behind expire, and readers resolve them with other
//! calls. Those add at most one record beyond the locks that they remove.

use proto::kvrpcpb::{Op, PrewriteRequest};
use raftkv::storage::{Shortage, removed_locks};
use standalone::engine::CF_WRITE;
use standalone::{Error, Modify};

use super::regions::Regions;

/// The writes of one call that the store refuses.
pub(super) struct Refusal {
    error: Error,
    applies_to: fn(&[Modify]) -> bool,
}

impl Refusal {
    pub(super) fn of_prewrite(regions: &Regions, request: &PrewriteRequest) -> Option<Refusal> {
        if !request.mutations.iter().any(|m| matches!(m.op(), Op::Put | Op::Insert)) {
            return Refusal::of_locks(regions);
        }
        let error = regions.storage.refusal_of_values(request.context.as_ref())?;
        Some(Refusal { error, applies_to: |_| true })
    }

    /// Returns the refusal for new locks without values. Even a delete adds a record, until the
    /// next garbage collection.
    pub(super) fn of_locks(regions: &Regions) -> Option<Refusal> {
        let error = regions.storage.refusal_at(Shortage::Floor)?;
        Some(Refusal { error, applies_to: |_| true })
    }

    pub(super) fn of_rollback(regions: &Regions) -> Option<Refusal> {
        if let Some(error) = regions.storage.refusal_at(Shortage::Floor) {
            return Some(Refusal { error, applies_to: |b| records(b) > removed_locks(b) });
        }
        let error = regions.storage.shortage()?;
        Some(Refusal { error, applies_to: |batch| removed_locks(batch) == 0 })
    }

    /// Returns the error, if this batch is refused.
    pub(super) fn error_for(&self, batch: &[Modify]) -> Option<Error> {
        (!batch.is_empty() && (self.applies_to)(batch)).then(|| self.error.clone())
    }
}

fn records(batch: &[Modify]) -> usize {
    batch.iter().filter(|change| matches!(change, Modify::Put { cf: CF_WRITE, .. })).count()
}
