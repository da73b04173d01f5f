//! An administrator's removal waits until the scheduler knows which stores run.
//!
//! A death is known only after many seconds. Until then, the scheduler would let a healthy copy go that
//! its region needs, or would plan a repair around the dead store. A removal cannot be undone, so
//! silence is not enough (R9). So the removal first waits for a heartbeat of each store. It gives up
//! on a store only when the leaders have reported it as down, so that no repair would choose it.

use std::collections::BTreeSet;
use std::time::Duration;

use proto::metapb::Peer;
use tokio::time::{sleep, timeout};
use tonic::Status;

use super::driver::Driver;
use crate::scheduler::cluster::NO_MAJORITY;
use crate::scheduler::region::is_voter;
use crate::scheduler::{Cluster, Millis};

/// The bounds for the silence after which a store counts as dead, whatever `disconnect_after` is.
/// Leaders report a dead peer within 13 seconds.
const MIN_SILENCE_MS: Millis = 15_000;
const MAX_SILENCE_MS: Millis = 25_000;

/// The age above which a heartbeat no longer counts, if the order waits for another store.
const MAX_HEARTBEAT_AGE_MS: Millis = 3_000;

/// The time limit for a roll call, and the time between two looks at the stores.
const ROLL_CALL_TIMEOUT: Duration = Duration::from_secs(30);
const POLL_INTERVAL: Duration = Duration::from_millis(50);

impl Driver {
    /// Returns the stores that work, once each store has either sent a heartbeat or is known to be dead.
    ///
    /// # Errors
    /// As [`Driver::call`], or the stores keep coming and going.
    pub(super) async fn roll_call(&self) -> Result<BTreeSet<u64>, Status> {
        let began = self.times().uptime;
        let waiting = async {
            loop {
                if let Some(stores) =
                    self.call(|c, times| working_stores(c, began, times.uptime))?
                {
                    return Ok(stores);
                }
                sleep(POLL_INTERVAL).await;
            }
        };
        let late = |_| Status::unavailable("the stores' heartbeats are irregular: try again");
        timeout(ROLL_CALL_TIMEOUT, waiting).await.map_err(late)?
    }
}

/// Returns `None` while a store is in doubt.
fn working_stores(cluster: &Cluster, began: Millis, now: Millis) -> Option<BTreeSet<u64>> {
    let dead_after = cluster.config().disconnect_after.clamp(MIN_SILENCE_MS, MAX_SILENCE_MS);
    let recent = began.max(now.saturating_sub(MAX_HEARTBEAT_AGE_MS));
    let mut working = BTreeSet::new();
    for store in cluster.stores().filter(|store| !store.is_tombstone()) {
        match store.stats.as_ref().filter(|_| store.heard > recent) {
            Some(stats) if stats.is_busy => {}
            Some(_) => _ = working.insert(store.id()),
            None if now.saturating_sub(store.heard) > dead_after => {}
            None => return None,
        }
    }
    Some(working)
}

/// Refuses the removal of a region's peer on the store `from`, unless most of the remaining voters are on
/// `working` stores. It leaves an invalid order to [`Cluster::admin`].
pub(super) fn check_removal(
    cluster: &Cluster,
    region_id: u64,
    from: u64,
    working: &BTreeSet<u64>,
) -> Result<(), &'static str> {
    let peers = cluster.regions().get(region_id).into_iter().flat_map(|info| &info.region.peers);
    let voters = peers.filter(|peer| is_voter(peer) && peer.store_id != from);
    let (running, silent): (Vec<&Peer>, Vec<&Peer>) =
        voters.partition(|peer| working.contains(&peer.store_id));
    if silent.is_empty() || running.len() > silent.len() { Ok(()) } else { Err(NO_MAJORITY) }
}
