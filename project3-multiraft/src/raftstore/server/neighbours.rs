//! The other stores of the cluster. The scheduler knows their addresses, and each store that
//! connects must name its cluster.
//!
//! This store remembers the latest addresses of all stores. Suppose that two members have only
//! followed the third, and have never exchanged a message. When the third fails, the two must find
//! each other, even if the scheduler is down. They cannot vote without an address. The addresses
//! are not stored on the disk. A store that starts needs the scheduler anyway, to announce its own
//! address, and gets the others at once.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use proto::pdpb::{GetAllStoresRequest, GetStoreRequest};
use raftkv::server::{Neighbours, number};
use standalone::server::Stop;
use tokio::time::timeout;
use tonic::Status;
use tonic::metadata::MetadataMap;
use tonic::transport::Endpoint;

use super::driver::Order;
use super::reports::{Pd, refused};

/// The interval between two requests for all stores, and the time limit for each request.
const EVERY: Duration = Duration::from_secs(2);
const TIMEOUT: Duration = Duration::from_secs(1);

const STORE: &str = "multiraft-store";
const CLUSTER: &str = "multiraft-cluster";

/// The stores of one cluster. The scheduler assigns each store id once, to one disk. So stores do
/// not compare disk ids, as in project 2.
#[derive(Clone)]
pub(super) struct Stores {
    me: u64,
    pd: Pd,
    // A lock because each connection has a task; held for one operation of the map.
    known: Arc<Mutex<BTreeMap<u64, String>>>,
}

impl Stores {
    /// Creates the list for store `me`, with this scheduler as its source.
    pub(super) fn new(me: u64, pd: Pd) -> Self {
        Stores { me, pd, known: Arc::default() }
    }

    fn known(&self) -> MutexGuard<'_, BTreeMap<u64, String>> {
        self.known.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Updates the addresses of all stores regularly, until this store ends.
    pub(super) async fn remember(self, stop: Stop) {
        let mut beats = stop.beats(EVERY);
        while beats.wait().await {
            let ask = GetAllStoresRequest { header: Some(self.pd.header()), ..Default::default() };
            let Ok(Ok(answer)) = timeout(TIMEOUT, self.pd.client().get_all_stores(ask)).await
            else {
                continue;
            };
            let answer = answer.into_inner();
            if refused(answer.header.as_ref()).is_none() {
                let stores = answer.stores.into_iter();
                *self.known() = stores.map(|store| (store.id, store.address)).collect();
            }
        }
    }

    /// Asks the scheduler for a store's current address.
    async fn ask(&self, store: u64) -> Result<Option<String>, Status> {
        let request = GetStoreRequest { header: Some(self.pd.header()), store_id: store };
        let late = |_| Status::deadline_exceeded("the scheduler did not respond in time");
        let mut client = self.pd.client();
        let answer = timeout(TIMEOUT, client.get_store(request)).await.map_err(late)??;
        Ok(answer.into_inner().store.map(|store| store.address))
    }
}

impl Neighbours for Stores {
    type Word = Order;

    async fn address_of(&self, store: u64) -> Result<String, Status> {
        let address = match self.ask(store).await {
            Ok(address) => address,
            // The store may have moved since. Then the old address has no server, or another store,
            // which refuses this store's messages.
            Err(away) => Some(self.known().get(&store).cloned().ok_or(away)?),
        };
        let address = address.filter(|known| !known.is_empty());
        address.ok_or_else(|| Status::not_found("the scheduler has no address for the store"))
    }

    fn endpoint(&self, address: &str) -> Result<Endpoint, tonic::transport::Error> {
        self.pd.endpoint(address)
    }

    fn introduce(&self, metadata: &mut MetadataMap) {
        metadata.insert(STORE, self.me.into());
        metadata.insert(CLUSTER, self.pd.cluster().into());
    }

    async fn admit(&self, metadata: &MetadataMap) -> Result<u64, Status> {
        let (Some(store), Some(cluster)) = (number(metadata, STORE), number(metadata, CLUSTER))
        else {
            let why = "a store must send its id and its cluster's id";
            return Err(Status::unauthenticated(why));
        };
        let own = self.pd.cluster();
        if cluster == own {
            return Ok(store);
        }
        Err(Status::failed_precondition(format!(
            "this store belongs to cluster {own}, but store {store} to cluster {cluster}"
        )))
    }
}
