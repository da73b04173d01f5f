//! Fetches the other stores' waits, to find deadlocks over several stores: see
//! [`lock_wait`](crate::lock_wait).
//!
//! Most waits end within milliseconds, and cost no call. A store that does not answer delays only
//! the cycles that run over it.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use multiraft::raftstore::server::Pd;
use proto::deadlock::WaitForEntry;
use proto::kvrpcpb::{Context, GetLockWaitInfoRequest};
use proto::metapb::{Peer, Store};
use proto::pdpb::GetAllStoresRequest;
use proto::tikvpb::tikv_client::TikvClient;
use standalone::server::{Beats, CancellationToken, MAX_REQUEST_LEN};
use tokio::time::timeout;
use tonic::transport::Channel;

use crate::lock_wait::LockWaits;

/// The time between two searches. A search runs only if a request has waited at least this long.
const SEARCH_INTERVAL: Duration = Duration::from_millis(150);

/// The time limit for one call.
const CALL_TIMEOUT: Duration = Duration::from_millis(500);

/// The other stores, by their ids.
type Stores = BTreeMap<u64, Other>;

struct Other {
    address: String,
    client: TikvClient<Channel>,
    /// True if another store has sent the last answer from this address.
    is_misdirected: bool,
}

/// Breaks the cycles whose youngest transaction waits on the store `me`, until it stops.
pub(super) async fn detect(waits: LockWaits, pd: Pd, me: u64, stop: CancellationToken) {
    let mut beats = Beats::new(stop, SEARCH_INTERVAL);
    let mut stores = Stores::new();
    let mut mark = 0;
    while beats.wait().await {
        let is_slow = waits.waits_since(mark);
        mark = waits.mark();
        if !is_slow {
            continue;
        }
        // Without the scheduler, the last list of stores is still good.
        if let Some(listed) = list(&pd).await {
            update(&mut stores, listed.into_iter().filter(|store| store.id != me), &pd);
        }
        let mut answers: FuturesUnordered<_> =
            stores.iter_mut().map(|(&id, store)| store.edges(id, &pd)).collect();
        let mut foreign = Vec::new();
        while let Some(edges) = answers.next().await {
            foreign.extend(edges.unwrap_or_default());
            waits.break_cycles(mark, &foreign);
        }
    }
}

/// Asks the scheduler for all stores.
async fn list(pd: &Pd) -> Option<Vec<Store>> {
    let ask = GetAllStoresRequest { header: Some(pd.header()), exclude_tombstone_stores: true };
    let asking = pd.call(async |client| client.get_all_stores(ask).await);
    Some(timeout(CALL_TIMEOUT, asking).await.ok()?.ok()?.stores)
}

/// Replaces the stores with the listed ones. A store that has not moved keeps its connection.
fn update(stores: &mut Stores, listed: impl Iterator<Item = Store>, pd: &Pd) {
    let mut known = std::mem::take(stores);
    for Store { id, address, .. } in listed {
        let unmoved = known.remove(&id).filter(|store| store.address == address);
        let store = unmoved.or_else(|| {
            Some(Other { client: connect(pd, &address)?, address, is_misdirected: false })
        });
        stores.extend(store.map(|store| (id, store)));
    }
}

fn connect(pd: &Pd, address: &str) -> Option<TikvClient<Channel>> {
    let channel = pd.endpoint(address).ok()?.connect_lazy();
    Some(TikvClient::new(channel).max_decoding_message_size(MAX_REQUEST_LEN))
}

impl Other {
    /// Asks this store, which has the id `store_id`, for its waits.
    async fn edges(&mut self, store_id: u64, pd: &Pd) -> Option<Vec<WaitForEntry>> {
        let peer = Some(Peer { store_id, ..Default::default() });
        let context = Some(Context { cluster_id: pd.cluster(), peer, ..Default::default() });
        let asking = self.client.get_lock_wait_info(GetLockWaitInfoRequest { context });
        let answer = timeout(CALL_TIMEOUT, asking).await.ok()?.ok()?.into_inner();
        let refusal = answer.region_error.filter(|error| error.store_not_match.is_some());
        if let Some(refusal) = &refusal {
            if !self.is_misdirected {
                tracing::warn!(
                    address = self.address,
                    error = refusal.message,
                    "another store has answered: resolving the name again"
                );
            }
            // Only a new connection resolves the name.
            self.client = connect(pd, &self.address)?;
        }
        self.is_misdirected = refusal.is_some();
        Some(answer.entries)
    }
}
