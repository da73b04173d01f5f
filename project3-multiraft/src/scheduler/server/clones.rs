//! Keeps the scheduler of a cloned cluster from sending clients to the original's stores.
//!
//! A clone has the original's ids. Its scheduler also has the original's addresses, until each of the
//! clone's stores has announced its own. It names no leader that has not reported to it. But a client
//! may try the other peers of a region, or send a request to every store.
//!
//! So before the scheduler gives out the address of a store that has not reported, it asks the process
//! there for its [stamp](crate::raftstore::server::record). A stamp that this scheduler has never seen
//! was announced to another one. A store that is down or frozen does not answer, and so keeps its
//! address, as it must after an ordinary restart of the scheduler.

use std::time::Duration;

use futures_util::future::try_join_all;
use proto::metapb::Store;
use standalone::server::Security;
use tokio::time::timeout;
use tonic::Status;

use super::driver::{Driver, Times};
use crate::raftstore::server::running_stamp;
use crate::scheduler::Cluster;

/// The time limit for a store's answer. Stores wait one second for a neighbour's address.
const STAMP_TIMEOUT: Duration = Duration::from_millis(500);

impl Driver {
    /// Checks that the addresses of these stores may be given out.
    ///
    /// # Errors
    /// Unavailable: a store at one of them uses another scheduler, or as [`Driver::call`].
    pub(super) async fn check_addresses(
        &self,
        stores: &[Store],
        security: &Security,
    ) -> Result<(), Status> {
        try_join_all(stores.iter().map(|store| self.check_address(store, security))).await?;
        Ok(())
    }

    async fn check_address(&self, store: &Store, security: &Security) -> Result<(), Status> {
        let Store { id, address, last_heartbeat: known_stamp, .. } = store;
        let is_settled = |cluster: &Cluster, _: Times| {
            let info = cluster.stores().find(|info| info.id() == *id);
            info.is_none_or(|info| info.stats.is_some() || info.is_tombstone())
        };
        let (settled, cluster_id) = self.call(|c, times| (is_settled(c, times), c.id()))?;
        if settled {
            return Ok(());
        }
        let stamp = timeout(STAMP_TIMEOUT, running_stamp(cluster_id, store, security)).await;
        if stamp.ok().flatten().is_none_or(|stamp| stamp <= *known_stamp) {
            return Ok(());
        }
        // Our own store has a later stamp, too, if this scheduler was restored from an older copy.
        if self.hold(is_settled, |&settled| settled).await? {
            return Ok(());
        }
        Err(Status::unavailable(format!(
            "store {id} at {address} has not reported to this scheduler, and has used another one. \
             If this cluster is a clone, start all of its stores"
        )))
    }
}
