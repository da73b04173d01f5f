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
//!
//! A store that is short of disk space refuses some writes: see `storage/shortage.rs`.

mod shortage;

use std::future::Future;
use std::sync::RwLock;

use proto::kvrpcpb::Context;
use proto::raft_cmdpb::RaftRequestHeader;
use standalone::fields::{check_context, check_store};
use standalone::{Error, Modify, Storage};

use crate::callback::callback;
use crate::error::Refusal;
pub use crate::reader::RegionReader;
use crate::store::Request;
use crate::{cmd, region};
pub use shortage::{Shortage, removed_locks};

/// The inbox of a store.
pub trait Inbox: Send + Sync + 'static {
    /// Adds a request, and waits if the inbox is full. After the store has stopped, the request is
    /// dropped together with its callback. The caller then gets an unknown outcome.
    fn send(&self, request: Request) -> impl Future<Output = ()> + Send;
}

/// A replicated `Storage`.
pub struct RaftStorage<I> {
    inbox: I,
    /// The cluster's id, or 0 if requests for any cluster are served.
    cluster_id: u64,
    /// The store's id, or 0 if requests for any store are served.
    store_id: u64,
    /// The level and the text for refusals, while the store is short of space.
    shortage: RwLock<Option<(Shortage, String)>>,
}

impl<I: Inbox> RaftStorage<I> {
    /// Creates the storage of the store behind this inbox.
    pub fn new(inbox: I) -> Self {
        RaftStorage { inbox, cluster_id: 0, store_id: 0, shortage: RwLock::default() }
    }

    /// Refuses requests that name another cluster.
    #[must_use]
    pub fn in_cluster(self, cluster: u64) -> Self {
        RaftStorage { cluster_id: cluster, ..self }
    }

    /// Refuses requests that name another store.
    #[must_use]
    pub fn on_store(self, store: u64) -> Self {
        RaftStorage { store_id: store, ..self }
    }

    /// Checks the context of a request. Reads and writes do this by themselves.
    ///
    /// # Errors
    /// The errors of [`check_context`] and [`check_store`].
    pub fn check(&self, context: &Context) -> Result<(), Error> {
        check_context(context, self.cluster_id)?;
        check_store(context, self.store_id)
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
        self.check(context)?;
        if let Some(refusal) = self.refusal_of_batch(context, &batch) {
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
        self.check(context)?;
        let (callback, granted) = callback();
        self.inbox.send(Request::Read(header(context), callback)).await;
        Ok(granted.await.unwrap_or_else(|| Err(unknown()))?)
    }
}
