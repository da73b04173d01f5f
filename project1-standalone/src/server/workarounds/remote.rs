//! Finds the other stores of a cluster, and connects to them.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use parking_lot::Mutex;
use proto::pdpb::GetRegionResponse;
use proto::tikvpb::tikv_client::TikvClient;
use tonic::Status;
use tonic::transport::{Channel, Endpoint};

use crate::raw::MAX_ANSWER_LEN;

/// PD's knowledge of a cluster. An answer may be outdated, because each store checks its requests.
/// Each method fails if PD does not answer, or refuses the question.
#[tonic::async_trait]
pub trait Directory: Send + Sync + 'static {
    /// Returns the region of a raw key, with its leader if that is known.
    async fn region_of(&self, key: Bytes) -> Result<GetRegionResponse, Status>;

    /// Returns the region with this id.
    async fn region_with_id(&self, region_id: u64) -> Result<GetRegionResponse, Status>;

    /// Returns the endpoint of a store, with [`OWN_AGENT`](crate::server::net::OWN_AGENT).
    async fn endpoint_of(&self, store_id: u64) -> Result<Endpoint, Status>;
}

/// Access to all stores of a cluster. Clones share the connections.
#[derive(Clone)]
pub struct Remote {
    pub(super) directory: Arc<dyn Directory>,
    /// The connections, by the id of the store.
    connections: Arc<Mutex<BTreeMap<u64, Channel>>>,
}

impl Remote {
    /// Creates access to the stores in this directory. It connects to each at its first use.
    pub fn new(directory: impl Directory) -> Remote {
        Remote { directory: Arc::new(directory), connections: Arc::default() }
    }

    /// Returns a client of a store.
    pub(super) async fn store(&self, store_id: u64) -> Result<TikvClient<Channel>, Status> {
        let known = self.connections.lock().get(&store_id).cloned();
        let channel = if let Some(channel) = known {
            channel
        } else {
            let channel = self.directory.endpoint_of(store_id).await?.connect_lazy();
            self.connections.lock().entry(store_id).or_insert(channel).clone()
        };
        Ok(TikvClient::new(channel).max_decoding_message_size(MAX_ANSWER_LEN))
    }

    /// Forgets all connections, so that each store's address is looked up again. Calls in progress
    /// continue.
    pub(super) fn reconnect(&self) {
        self.connections.lock().clear();
    }
}
