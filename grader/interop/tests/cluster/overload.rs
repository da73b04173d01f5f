//! A cluster with more awake regions than its processor can serve recovers by itself. The bench
//! `scale` does the same with ten thousand regions and a release build.

#![cfg(target_os = "linux")]

use rustix::thread::{CpuSet, sched_getaffinity, sched_setaffinity};

use super::txn_cluster::cluster::{Cluster, STORES};
use super::txn_cluster::crowd::Crowd;

/// On one core, a test build keeps up with about 300 awake regions.
const REGIONS: usize = 1_500;

/// Restricts this thread, and so the servers that it starts, to one core.
fn use_one_core() {
    let allowed = sched_getaffinity(None).expect("the system names the cores");
    let mut one = CpuSet::new();
    one.set((0..CpuSet::MAX_CPU).find(|&core| allowed.is_set(core)).expect("a core is allowed"));
    sched_setaffinity(None, &one).expect("a thread may give up cores");
}

#[tokio::test]
#[ignore = "it would starve the tests beside it; run `.ci/run tests.overload`"]
async fn an_overloaded_cluster_says_so_and_serves_all_regions() {
    // The build needs all cores.
    interop::binary::build_of("txn", "tinykv");
    use_one_core();
    let crowd = Crowd::grow(Cluster::of(STORES, "warn").await, REGIONS).await;
    crowd.await_service().await;
    crowd.restart_all();
    crowd.await_service().await;

    let warning = "is overloaded by its 1502 regions";
    interop::wait::until("`health` warns of the overload, and succeeds", async || {
        let health = crowd.health();
        let text = String::from_utf8_lossy(&health.stdout);
        (health.status.success() && text.contains(warning)).then_some(())
    })
    .await;
    assert!(crowd.cluster.metric("multiraft_overloaded") > 0.);
    let logs: String = (0..STORES).map(|store| crowd.cluster.processes().said(store)).collect();
    assert!(logs.contains("this store is overloaded"), "{logs}");

    crowd.await_sleep().await;
    crowd.cluster.processes().kill(0);
    crowd.await_service().await;
}
