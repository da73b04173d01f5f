//! The writes that a store refuses while it is short of disk space.
//!
//! A store whose disk is full cannot even log the deletes that would free space. So it refuses
//! writes early, in the levels of [`Shortage`], before they reach Raft. Raw puts are refused here.
//! Project 4 asks for the level, and decides about the writes of transactions itself, except that
//! the last level refuses every batch that removes no lock.

use std::sync::PoisonError;

use proto::kvrpcpb::{Context, DiskFullOpt};
use standalone::engine::CF_LOCK;
use standalone::keys::RAW_PREFIX;
use standalone::{Error, Modify};

use super::{Inbox, RaftStorage};

/// How short of disk space a store is. Each level also refuses the writes that the levels before it
/// refuse. Project 3's server measures the disk, and its `space.rs` lists all writes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Shortage {
    /// The store takes no new values.
    Short,
    /// The store takes only writes that lead to free space.
    Floor,
    /// The store takes only writes that remove a lock.
    Full,
}

/// Returns the number of locks of transactions that a batch removes.
pub fn removed_locks(batch: &[Modify]) -> usize {
    let is_unlock =
        |change: &&Modify| matches!(change, Modify::Delete { cf: CF_LOCK, key } if !is_raw(key));
    batch.iter().filter(is_unlock).count()
}

fn is_raw(key: &[u8]) -> bool {
    key.first() == Some(&RAW_PREFIX)
}

impl<I: Inbox> RaftStorage<I> {
    /// Refuses the writes of a level with this text from now on, or accepts them again.
    pub fn set_shortage(&self, level: Option<(Shortage, String)>) {
        *self.shortage.write().unwrap_or_else(PoisonError::into_inner) = level;
    }

    /// Returns the refusal for new values, if the store is short of space.
    pub fn shortage(&self) -> Option<Error> {
        self.refusal_at(Shortage::Short)
    }

    /// Returns the refusal for the new values of one request. A client can mark the values that it
    /// writes in order to delete data. Those are taken down to the floor.
    pub fn refusal_of_values(&self, context: Option<&Context>) -> Option<Error> {
        let is_marked = context.is_some_and(|c| c.disk_full_opt() != DiskFullOpt::NotAllowedOnFull);
        self.refusal_at(if is_marked { Shortage::Floor } else { Shortage::Short })
    }

    /// Returns the refusal, if the store is at this level or a later one.
    pub fn refusal_at(&self, level: Shortage) -> Option<Error> {
        let shortage = self.shortage.read().unwrap_or_else(PoisonError::into_inner);
        let (_, why) = shortage.as_ref().filter(|(now, _)| *now >= level)?;
        Some(Error::Refused(why.clone()))
    }

    /// Returns the refusal for a batch, if the store has no room for it.
    pub(super) fn refusal_of_batch(&self, context: &Context, batch: &[Modify]) -> Option<Error> {
        let is_raw_put = |change: &Modify| matches!(change, Modify::Put { key, .. } if is_raw(key));
        if batch.iter().any(is_raw_put) {
            self.refusal_of_values(Some(context))
        } else {
            self.refusal_at(Shortage::Full).filter(|_| removed_locks(batch) == 0)
        }
    }
}
