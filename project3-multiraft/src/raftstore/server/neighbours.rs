//! The other stores of the cluster. The scheduler knows their addresses, and each store that
//! connects must name its cluster.
//!
//! This store remembers the latest addresses of all stores. Suppose that two followers have only
//! ever talked to their leader, never to each other. When the leader fails, the two must find each
//! other, even if the scheduler is down. They cannot vote without an address. The addresses are
//! part of the store's [`Record`]. A new member gets its vote within moments, so the store asks for
//! its address as soon as one of its regions lists it.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::{Mutex, MutexGuard};
use proto::metapb::Store;
use proto::pdpb::{
    GetAllStoresRequest, GetGcSafePointRequest, GetStoreRequest, UpdateGcSafePointRequest,
};
use proto::tikvpb::tikv_client::TikvClient;
use raftkv::observer::{PeerObserver, PeerView};
use raftkv::server::{Neighbours, check_receiver, endpoint, number};
use standalone::clock::{Clock as _, UnixSeconds};
use standalone::server::workarounds::Probes;
use standalone::server::{Security, SystemClock};
use tokio::sync::Notify;
use tokio::time::timeout;
use tonic::metadata::MetadataMap;
use tonic::transport::Endpoint;
use tonic::{Code, Request, Status};

use super::clocks::Clocks;
use super::driver::Order;
use super::pd::{Pd, PdError};
use super::record::{Record, STAMP};

/// The time limit for a request to the scheduler.
const SCHEDULER_CALL_TIMEOUT: Duration = Duration::from_secs(1);

/// The time limit for a starting store's request to another store. A busy store must have time to
/// answer. Stores that start together wait this long for each other.
const WITNESS_TIMEOUT: Duration = Duration::from_secs(3);

const STORE_ID_METADATA_KEY: &str = "multiraft-store";
const CLUSTER_ID_METADATA_KEY: &str = "multiraft-cluster";
const ADDRESS_METADATA_KEY: &str = "multiraft-address";

/// The reason why another process objects to a store's directory.
pub(super) enum DirectoryConflict {
    /// It has seen a later stamp of the store.
    KnowsLaterStamp,
    /// It runs as the same store.
    IsThisStore,
}

/// The stores of one cluster. The scheduler assigns each store id once, to one disk. So, unlike in
/// project 2, stores do not compare disk ids.
#[derive(Clone)]
pub struct Stores {
    pub(super) own_store_id: u64,
    pub(super) pd: Pd,
    pub(super) probes: Probes,
    // Needs a lock because each connection has its own task. Never held across an await.
    record: Arc<Mutex<Record>>,
    clocks: Arc<Mutex<Clocks>>,
    /// Signals that a region has a member on a store that the record lacks.
    pub(super) unknown_member: Arc<Notify>,
}

impl Stores {
    /// Creates the list for store `me`, from its saved record.
    pub(super) fn new(me: u64, pd: Pd, record: Record) -> Self {
        Stores {
            own_store_id: me,
            pd,
            probes: Probes::default(),
            record: Arc::new(Mutex::new(record)),
            clocks: Arc::default(),
            unknown_member: Arc::default(),
        }
    }

    pub(super) fn record(&self) -> MutexGuard<'_, Record> {
        self.record.lock()
    }

    /// Returns the stamp of each other store that was not removed.
    fn other_stamps(&self) -> BTreeMap<u64, i64> {
        self.record().others(self.own_store_id).map(|(id, known)| (id, known.stamp)).collect()
    }

    /// Returns the last known address of each other store that was not removed, by its id.
    pub fn others(&self) -> BTreeMap<u64, String> {
        let record = self.record();
        let others = record.others(self.own_store_id);
        others.map(|(id, known)| (id, known.address.clone())).collect()
    }

    /// Adds the scheduler's stores and its safe point to the record in memory. A scheduler that was
    /// restored from an older copy gets the later safe point back.
    pub(super) async fn update(&self) -> Result<(), PdError> {
        let header = Some(self.pd.header());
        let ask = GetAllStoresRequest { header, ..Default::default() };
        let answer = self.pd.call(async |client| client.get_all_stores(ask).await).await?;
        let ask = GetGcSafePointRequest { header };
        let theirs = self.pd.call(async |client| client.get_gc_safe_point(ask).await).await?;
        let safe_point = {
            let mut record = self.record();
            record.learn(answer.stores);
            record.gc_safe_point = record.gc_safe_point.max(theirs.safe_point);
            record.gc_safe_point
        };
        let stamps = self.other_stamps();
        self.clocks.lock().update(stamps, SystemClock.now(), Instant::now());
        if safe_point > theirs.safe_point {
            let ask = UpdateGcSafePointRequest { header, safe_point };
            // A scheduler whose clock is behind refuses the safe point for now.
            let _ = self.pd.call(async |client| client.update_gc_safe_point(ask).await).await;
        }
        Ok(())
    }

    /// Asks the store at `address` whether a directory with this stamp may run as this store.
    /// Returns `None` if it has no objection, or does not answer.
    pub(super) async fn objection(&self, address: &str, stamp: i64) -> Option<DirectoryConflict> {
        let endpoint = self.pd.endpoint(address).ok()?;
        let mut request = Request::new(tokio_stream::empty());
        self.introduce(request.metadata_mut());
        request.metadata_mut().insert(STAMP, stamp.into());
        let mut client = TikvClient::new(endpoint.connect_lazy());
        let answer = timeout(WITNESS_TIMEOUT, client.raft(request)).await;
        match answer.ok()?.err()?.code() {
            Code::DataLoss => Some(DirectoryConflict::KnowsLaterStamp),
            Code::AlreadyExists => Some(DirectoryConflict::IsThisStore),
            _ => None,
        }
    }

    /// Refuses a sender that has not announced its address to this store's scheduler. A copy of the
    /// cluster has the same ids, and knows the original's addresses until all its stores have
    /// started.
    async fn check_address(&self, store: u64, metadata: &MetadataMap) -> Result<(), Status> {
        // A store that asks about its stamp has not announced an address yet.
        if metadata.contains_key(STAMP) {
            return Ok(());
        }
        let Some(claimed) = metadata.get(ADDRESS_METADATA_KEY) else {
            return Err(Status::unauthenticated("a store must send its address"));
        };
        let is_known = self.record().stores.get(&store).is_some_and(|it| *claimed == it.address);
        if is_known || *claimed == self.address_of(store).await? {
            return Ok(());
        }
        Err(Status::unavailable(format!(
            "the receiver's scheduler knows store {store} at another address. If the sender \
             belongs to a copy of the cluster, start all stores of that copy"
        )))
    }

    /// Asks the scheduler for a store's current address.
    async fn ask(&self, store: u64) -> Result<Option<String>, PdError> {
        let request = GetStoreRequest { header: Some(self.pd.header()), store_id: store };
        let late = |_| Status::deadline_exceeded("the scheduler did not respond in time");
        let asking = self.pd.call(async |client| client.get_store(request).await);
        Ok(timeout(SCHEDULER_CALL_TIMEOUT, asking)
            .await
            .map_err(late)??
            .store
            .map(|store| store.address))
    }
}

/// Returns the stamp of the process that runs as this store, at the store's address. Returns `None` if
/// there is none, or it does not tell. The caller needs a time limit.
pub(crate) async fn running_stamp(
    cluster_id: u64,
    store: &Store,
    security: &Security,
) -> Option<i64> {
    // A store refuses a stream from a twin, and the refusal has its stamp.
    let mut request = Request::new(tokio_stream::empty());
    request.metadata_mut().insert(STORE_ID_METADATA_KEY, store.id.into());
    request.metadata_mut().insert(CLUSTER_ID_METADATA_KEY, cluster_id.into());
    let mut client = TikvClient::new(endpoint(&store.address, security).ok()?.connect_lazy());
    let refusal = client.raft(request).await.err()?;
    number(refusal.metadata(), STAMP).map(u64::cast_signed)
}

impl PeerObserver for Stores {
    fn changed(&mut self, view: &PeerView) {
        let record = self.record();
        if view.region.peers.iter().any(|peer| !record.stores.contains_key(&peer.store_id)) {
            self.unknown_member.notify_one();
        }
    }
}

impl Neighbours for Stores {
    type Word = Order;

    async fn address_of(&self, store: u64) -> Result<String, Status> {
        let known = || self.record().stores.get(&store).map(|known| known.address.clone());
        let address = match self.ask(store).await {
            Ok(address) => address,
            // The scheduler is away, or runs on an older directory and does not know the store. The
            // store may have moved since. In that case, either nothing listens at the old address,
            // or a different store does and refuses the messages.
            Err(away) => Some(known().ok_or(away)?),
        };
        let address = address.filter(|known| !known.is_empty());
        address.ok_or_else(|| Status::not_found("the scheduler has no address for the store"))
    }

    fn endpoint(&self, address: &str) -> Result<Endpoint, tonic::transport::Error> {
        self.pd.endpoint(address)
    }

    fn introduce(&self, metadata: &mut MetadataMap) {
        metadata.insert(STORE_ID_METADATA_KEY, self.own_store_id.into());
        metadata.insert(CLUSTER_ID_METADATA_KEY, self.pd.cluster().into());
        if let Some(Ok(address)) =
            self.record().stores.get(&self.own_store_id).map(|me| me.address.parse())
        {
            metadata.insert(ADDRESS_METADATA_KEY, address);
        }
    }

    async fn admit(&self, metadata: &MetadataMap) -> Result<u64, Status> {
        let (Some(store), Some(cluster)) =
            (number(metadata, STORE_ID_METADATA_KEY), number(metadata, CLUSTER_ID_METADATA_KEY))
        else {
            let why = "a store must send its id and its cluster's id";
            return Err(Status::unauthenticated(why));
        };
        let own = self.pd.cluster();
        if cluster == own {
            check_receiver(metadata, self.own_store_id)?;
            if store == self.own_store_id {
                let mut refusal = Status::already_exists(format!("store {store} is running here"));
                refusal.metadata_mut().insert(STAMP, self.record().stamp(store).into());
                return Err(refusal);
            }
            let known = self.record().stamp(store).cast_unsigned();
            if number(metadata, STAMP).is_some_and(|stamp| stamp < known) {
                return Err(Status::data_loss(format!("store {store} starts on an older copy")));
            }
            return self.check_address(store, metadata).await.map(|()| store);
        }
        Err(Status::failed_precondition(format!(
            "this store belongs to cluster {own}, but store {store} to cluster {cluster}"
        )))
    }

    fn heard(&self, store: u64) {
        let address = self.record().stores.get(&store).map(|known| known.address.clone());
        if let Some(address) = address {
            self.probes.heard(&address);
        }
    }

    fn confirmed_time(&self) -> UnixSeconds {
        if self.other_stamps().is_empty() {
            UnixSeconds::MAX
        } else {
            self.clocks.lock().confirmed()
        }
    }
}
