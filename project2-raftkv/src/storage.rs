//! The replicated storage: it implements `standalone::Storage` with a store, so that the handlers
//! of project 1 run unchanged.
//!
//! [`RaftStorage`] turns a call into a request with a callback, puts the request into the store's
//! inbox, and waits for the answer. It gets the inbox as an argument, and does not depend on a
//! store, a thread or a runtime.
//!
//! It keeps the contract of `Storage` in this way. A write is answered when its entry is applied,
//! so a majority has it durably. A reader is granted when two conditions hold. This peer must still
//! have been the leader after the read arrived. And all entries that were committed then must be
//! applied here, with their data committed. So a reader sees every write that was answered before
//! it. The reader has a term, and a write that depends on the read carries this term. A peer
//! refuses the write in another term.

use std::future::Future;
use std::sync::{PoisonError, RwLock};

use proto::kvrpcpb::{Context, DiskFullOpt};
use proto::raft_cmdpb::RaftRequestHeader;
use standalone::engine::CF_LOCK;
use standalone::fields::check_context;
use standalone::keys::RAW_PREFIX;
use standalone::{Error, Modify, Storage};

use crate::callback::callback;
use crate::error::Refusal;
pub use crate::reader::RegionReader;
use crate::store::Request;
use crate::{cmd, region};

/// The inbox of a store.
pub trait Inbox: Send + Sync + 'static {
    /// Adds a request, and waits if the inbox is full. After the store has stopped, the request is
    /// dropped together with its callback. The caller then gets an unknown outcome.
    fn send(&self, request: Request) -> impl Future<Output = ()> + Send;
}

/// How short of disk space a store is. Each level also refuses the writes that the levels before it
/// refuse. Project 3's server measures the disk, and its `space.rs` lists all writes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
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

/// A replicated `Storage`.
pub struct RaftStorage<I> {
    inbox: I,
    /// The cluster's id, or 0 if requests for any cluster are served.
    cluster: u64,
    /// The level and the text for refusals, while the store is short of space.
    shortage: RwLock<Option<(Shortage, String)>>,
}

impl<I: Inbox> RaftStorage<I> {
    /// Creates the storage of the store behind this inbox.
    pub fn new(inbox: I) -> Self {
        RaftStorage { inbox, cluster: 0, shortage: RwLock::default() }
    }

    /// Refuses requests that name another cluster.
    #[must_use]
    pub fn in_cluster(self, cluster: u64) -> Self {
        RaftStorage { cluster, ..self }
    }

    /// Refuses raw puts with this text from now on, or accepts them again.
    pub fn set_shortage(&self, why: Option<String>) {
        self.set_level(why.map(|why| (Shortage::Short, why)));
    }

    /// Works like [`RaftStorage::set_shortage`], for any level.
    pub fn set_level(&self, level: Option<(Shortage, String)>) {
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
}

/// Converts a request's context to a header. A client that names no region has only the store's
/// address and no region cache. Its requests go to the first region, in any epoch.
fn header(context: &Context) -> RaftRequestHeader {
    let named = context.region_id != 0;
    RaftRequestHeader {
        region_id: if named { context.region_id } else { region::FIRST_REGION },
        peer: context.peer,
        region_epoch: if named { Some(context.region_epoch.unwrap_or_default()) } else { None },
        term: context.term,
        ..Default::default()
    }
}

fn unknown() -> Refusal {
    Refusal::Unknown("the store is going down: ask again when it is back".into())
}

impl<I: Inbox> Storage for RaftStorage<I> {
    type Reader = RegionReader;

    async fn write(&self, context: &Context, batch: Vec<Modify>) -> Result<(), Error> {
        check_context(context, self.cluster)?;
        let is_raw_put = |change: &Modify| matches!(change, Modify::Put { key, .. } if is_raw(key));
        let refusal = if batch.iter().any(is_raw_put) {
            self.refusal_of_values(Some(context))
        } else {
            self.refusal_at(Shortage::Full).filter(|_| removed_locks(&batch) == 0)
        };
        if let Some(refusal) = refusal {
            // Only the leader may refuse. Any other peer sends the client on.
            return self.reader(context).await.and(Err(refusal));
        }
        let (callback, applied) = callback();
        let request = cmd::write_request(header(context), batch);
        self.inbox.send(Request::Write(request, callback)).await;
        applied.await.unwrap_or_else(|| Err(unknown()))?;
        Ok(())
    }

    async fn reader(&self, context: &Context) -> Result<RegionReader, Error> {
        check_context(context, self.cluster)?;
        let (callback, granted) = callback();
        self.inbox.send(Request::Read(header(context), callback)).await;
        Ok(granted.await.unwrap_or_else(|| Err(unknown()))?)
    }
}
