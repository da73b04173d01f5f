//! Waits until a playground's data has its copies. A new cluster begins with one.

use std::time::Duration;

use multiraft::raftstore::server::Pd;
use proto::metapb::{PeerRole, Region};
use proto::pdpb::ScanRegionsRequest;
use tokio::time::sleep;

use super::{Playground, replicas};

/// The time between two questions to the scheduler.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

impl Playground {
    /// Completes when each region has all the voters that the running stores can hold. That may never
    /// happen, for example on a full disk, so the caller needs a time limit.
    pub async fn wait_for_copies(&self) {
        let wanted = replicas(self.stores().count());
        let pd = loop {
            match Pd::connect(&self.schedulers.addrs()).await {
                Ok(pd) => break pd,
                Err(_) => sleep(POLL_INTERVAL).await,
            }
        };
        while !has_copies(&pd, wanted).await {
            sleep(POLL_INTERVAL).await;
        }
    }
}

/// Returns true if the scheduler knows a region for each key, with at least `wanted` voters.
async fn has_copies(pd: &Pd, wanted: usize) -> bool {
    let mut ask = ScanRegionsRequest { header: Some(pd.header()), ..Default::default() };
    loop {
        let page = pd.call(async |client| client.scan_regions(ask.clone()).await).await;
        let regions = page.map(|page| page.region_metas).unwrap_or_default();
        if regions.is_empty() {
            return false;
        }
        for region in regions {
            if region.start_key != ask.start_key || voters(&region) < wanted {
                return false;
            }
            if region.end_key.is_empty() {
                return true;
            }
            ask.start_key = region.end_key;
        }
    }
}

fn voters(region: &Region) -> usize {
    region.peers.iter().filter(|peer| peer.role() == PeerRole::Voter).count()
}
