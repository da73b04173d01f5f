//! A region keeps its leader while its entries wait for the network or for the disk.
//!
//! Each test stops the entries for longer than any election timeout. The stores are nearly idle in
//! that time. A heavy load would not work as a test: on a busy machine, the leader may get no
//! processor for an election timeout, and then an election is correct.

use std::time::{Duration, Instant};

use interop::cluster::Cluster;
use interop::pd::{Leader, Pd, endpoint};
use proto::kvrpcpb::RawPutRequest;
use proto::tikvpb::tikv_client::TikvClient;
use tokio::time::{sleep, timeout};

use crate::cluster::relay::{Fault, MARKER, Relay};

const STORES: usize = 3;

/// The scheduler moves no leaders and no regions. So a region changes its leader only by an
/// election.
const SCHEDULE: &str = "[schedule]\nleader-schedule-limit = 0\nregion-schedule-limit = 0\n";

/// The time for which the entries wait. An election timeout is at most 600 ms.
const STALL: Duration = Duration::from_millis(1500);

/// The number of log commits before the first disk stalls. Starting the cluster needs fewer.
const FAST_COMMITS: usize = 100;

/// The time limit for each wait of a test.
const TIMEOUT: Duration = Duration::from_secs(90);

/// Waits until every region is on every store, and returns the leader of the first region. The
/// client uses the store's own address, even if the store advertises a relay.
async fn leader(cluster: &Cluster) -> Leader {
    let waiting = async {
        while !cluster.status().is_some_and(|status| status.is_whole(STORES)) {
            sleep(Duration::from_millis(100)).await;
        }
    };
    timeout(TIMEOUT, waiting).await.expect("each region gets three peers");
    let pd = Pd::connect(&cluster.pd()[0]).await;
    let (_, context) = pd.leader(b"").await.expect("the region has a leader");
    let id = context.peer.expect("the context names the leader").store_id.to_string();
    let store = (0..STORES).find(|&store| cluster.store(store).field("id") == Some(&id));
    let address = cluster.address(store.expect("the leader is one of the stores"));
    (TikvClient::new(endpoint(address).connect_lazy()), context)
}

/// Writes a value without a retry. So the write fails if the region has changed its leader.
async fn put((store, context): &mut Leader, value: &'static [u8]) {
    let (context, key, value) = (Some(context.clone()), "key".into(), value.into());
    let request = RawPutRequest { context, key, value, ..Default::default() };
    let answer = store.raw_put(request).await.expect("the leader completes the write").into_inner();
    assert_eq!(answer.region_error, None, "the region has lost its leader");
    assert_eq!(answer.error, "");
}

#[tokio::test(flavor = "multi_thread")]
async fn heartbeats_do_not_wait_behind_entries_on_the_network() {
    let mut cluster = Cluster::start(0, SCHEDULE, &[]);
    for store in 0..STORES {
        let relay = Relay::start("127.0.0.1:0", cluster.address(store), Fault::Stall(STALL)).await;
        cluster.add_with(|command| command.args(["--advertise-addr", &relay.address]));
    }
    let mut leader = leader(&cluster).await;
    let began = Instant::now();
    put(&mut leader, MARKER).await;
    assert!(began.elapsed() >= STALL, "the relays did not stall the entry");
    put(&mut leader, b"after the stall").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn heartbeats_do_not_wait_for_the_disk() {
    let mut cluster = Cluster::with_failpoints(0, SCHEDULE, &[]);
    // The disks stall in turn. If all stores stopped together, none could start an election.
    for turn in 1..=STORES {
        let (fast, millis) = (turn * FAST_COMMITS, STALL.as_millis());
        let stall = format!("raft_before_save={fast}*off->1*sleep({millis})");
        cluster.add_with(|command| command.env("FAILPOINTS", stall));
    }
    let mut leader = leader(&cluster).await;
    let has_stalled = |store| cluster.said(store).contains("a commit was slow");
    let writing = async {
        while !(0..STORES).all(has_stalled) {
            put(&mut leader, b"value").await;
        }
    };
    timeout(TIMEOUT, writing).await.expect("each disk stalls once");
    put(&mut leader, b"after the stalls").await;
}
