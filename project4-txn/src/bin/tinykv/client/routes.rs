//! The client's map of regions and stores, and its connections to the stores.
//!
//! The map is a cache, filled from PD. If a store names another leader, the entry is corrected. Any
//! other wrong entry is removed, and the next request asks PD again.

use std::collections::BTreeMap;

use multiraft::raftstore::server::Pd;
use proto::errorpb;
use proto::metapb::{Peer, Region};
use proto::tikvpb::tikv_client::TikvClient;
use standalone::raw::MAX_ANSWER_LEN;
use tonic::transport::Channel;

use super::Client;
use super::retries::Attempt;
use super::stream::CommandStream;

/// The number of connections to each store. One would be enough for HTTP/2, but a single task would
/// then handle it on each side.
const CONNECTIONS_PER_STORE: usize = 4;

#[derive(Default)]
pub(super) struct Map {
    /// The regions by their first position. Outdated entries may overlap; then the one with the
    /// higher start is used.
    regions: BTreeMap<Vec<u8>, Route>,
    addresses: BTreeMap<u64, String>,
    connections: BTreeMap<String, Connections>,
    pub(super) streams: BTreeMap<String, CommandStream>,
}

/// A region and its presumed leader.
#[derive(Clone)]
pub(super) struct Route {
    pub(super) region: Region,
    pub(super) leader: Peer,
}

/// The connections to a store, used in turn.
struct Connections {
    all: Vec<TikvClient<Channel>>,
    next_index: usize,
}

impl Client {
    /// Returns the region at a position, from the map or from PD.
    pub(super) async fn route(&self, position: &[u8]) -> Result<Route, Attempt> {
        let known = self.map.lock().route(position);
        if let Some(route) = known {
            return Ok(route);
        }
        let found = self.pd.region_at(position).await.map_err(Attempt::Later)?;
        let (Some(region), Some(leader)) = (found.region, found.leader) else {
            let text = format!("PD at {} knows no leader for the key's region", self.pd.address());
            return Err(Attempt::Later(text));
        };
        let route = Route { region, leader };
        self.map.lock().regions.insert(route.region.start_key.to_vec(), route.clone());
        Ok(route)
    }

    /// Returns a connection to a store, and a text with its id and address for messages.
    pub(super) async fn store(&self, id: u64) -> Result<(TikvClient<Channel>, String), Attempt> {
        if !self.map.lock().addresses.contains_key(&id) {
            let stores = self.pd.stores().await.map_err(Attempt::Later)?;
            self.map.lock().addresses = stores.into_iter().map(|s| (s.id, s.address)).collect();
        }
        let mut map = self.map.lock();
        let address = map.addresses.get(&id).cloned();
        let address = address.ok_or_else(|| Attempt::Later(format!("PD has no store {id}")))?;
        let store = map.connection(&address, self.pd.line()).map_err(Attempt::Refused)?;
        Ok((store, format!("store {id} at {address}")))
    }

    /// Updates the region map after a region error. `asked` is the peer that returned it.
    pub(super) fn learn(&self, region: u64, asked: Peer, error: &errorpb::Error) -> Attempt {
        if let Some(leader) = error.not_leader.as_ref().and_then(|not| not.leader)
            && leader.id != asked.id
        {
            if let Some(route) =
                self.map.lock().regions.values_mut().find(|r| r.region.id == region)
            {
                route.leader = leader;
            }
            return Attempt::AtNewLeader;
        }
        // This is how a store sends any final refusal that has no other place.
        if error.raft_entry_too_large.is_some() {
            return Attempt::Refused(error.message.clone());
        }
        if error.store_not_match.is_some() {
            // The store's name may be right by now, but only a new connection resolves it again.
            let mut map = self.map.lock();
            map.connections.clear();
            map.streams.clear();
        }
        self.forget(region);
        Attempt::Later(error.message.clone())
    }

    /// Removes a region and its store's address from the map, because one of them may be out of
    /// date.
    pub(super) fn forget(&self, region: u64) {
        let mut map = self.map.lock();
        let Map { regions, addresses, .. } = &mut *map;
        regions.retain(|_, route| {
            let stays = route.region.id != region;
            if !stays {
                addresses.remove(&route.leader.store_id);
            }
            stays
        });
    }

    /// Returns the number of regions in the client's map.
    pub(crate) fn known_regions(&self) -> usize {
        self.map.lock().regions.len()
    }
}

impl Map {
    fn route(&self, position: &[u8]) -> Option<Route> {
        let (_, route) = self.regions.range(..=position.to_vec()).next_back()?;
        let end = &route.region.end_key;
        (end.is_empty() || position < &end[..]).then(|| route.clone())
    }

    fn connection(&mut self, address: &str, pd: &Pd) -> Result<TikvClient<Channel>, String> {
        if !self.connections.contains_key(address) {
            let endpoint = pd
                .endpoint(address)
                .map_err(|e| format!("a store has the invalid address {address}: {e}"))?;
            let connect = || {
                TikvClient::new(endpoint.connect_lazy()).max_decoding_message_size(MAX_ANSWER_LEN)
            };
            let all = (0..CONNECTIONS_PER_STORE).map(|_| connect()).collect();
            self.connections.insert(address.to_owned(), Connections { all, next_index: 0 });
        }
        let store = self.connections.get_mut(address).ok_or("it was just put there")?;
        store.next_index = (store.next_index + 1) % CONNECTIONS_PER_STORE;
        Ok(store.all[store.next_index].clone())
    }
}
