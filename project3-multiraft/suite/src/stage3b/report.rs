//! The leader's report about its members: which ones wait for a snapshot, and which ones are down.

use sim::cluster::faults::{Fault, Who};
use sim::cluster::protocol::{Cluster, NodeId};
use sim::cluster::setup::SECOND;
use sim::failure::Outcome;
use sim::harness::Run;

use crate::harness::store::config::StoreConfig;
use crate::harness::store::test_cluster::{TestCluster, broke};

holes::graded_tests!(Cluster);

/// Checks which stores the first region's last report lists as pending.
fn expect_pending(cluster: &TestCluster<'_, '_>, wanted: &[NodeId], why: &str) -> Outcome {
    let reported = cluster.pd().pending(b"");
    if reported == wanted {
        return Ok(());
    }
    broke(
        "a leader reports the wrong members as pending",
        format!("{why}: the pending members are those on stores {wanted:?}"),
        format!("the report lists those on stores {reported:?}"),
    )
}

// graded: 3B after 3B.gate, seeds 4, chapter-3b.md#orders-and-reports
/// A leader reports as pending exactly the members that lack entries truncated from its log.
///
/// Such a member waits for a snapshot. A member that is only a few entries behind does not. Under
/// load all members are always a few entries behind. If they counted as pending, the scheduler
/// would stop moving peers and leaders.
///
/// Hint: this code is given. Does `admit` let each member's messages pass?
fn a_member_that_needs_a_snapshot_is_pending(run: &mut Run<'_, Cluster>) -> Outcome {
    let config = StoreConfig { gc_entries: 20, ..StoreConfig::new(3, 3) };
    let mut cluster = TestCluster::new(run, &config)?;
    let leader = cluster.settle()?;
    cluster.put(b"a", b"0")?;
    cluster.world.run_for(SECOND)?;
    expect_pending(&cluster, &[], "all members have the whole log")?;
    let late = leader % 3 + 1;
    let away = cluster.world.fault(Fault::Isolate(Who::Node(late)), None)?;
    for round in 0..5u8 {
        cluster.put(b"a", &[round])?;
    }
    cluster.world.run_for(SECOND)?;
    expect_pending(&cluster, &[], "one member lacks five entries, which the log still has")?;
    for round in 0..60u8 {
        cluster.put(b"a", &[round])?;
    }
    cluster.world.run_for(3 * SECOND)?;
    expect_pending(&cluster, &[late], "one member lacks entries that were truncated from the log")?;
    cluster.world.heal(away)?;
    cluster.world.run_for(8 * SECOND)?;
    expect_pending(&cluster, &[], "it is back and has got its snapshot")?;
    cluster.finish()
}

// graded: 3B after 3B.admit, seeds 4, chapter-3b.md#orders-and-reports
/// A leader reports as down exactly the members that have been silent for ten seconds, with the
/// length of their silence.
///
/// The scheduler itself may not notice a store that only this leader cannot reach.
///
/// Hint: this code is given. Does `admit` let each member's messages pass?
fn a_member_that_stays_silent_is_down(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut cluster = TestCluster::new(run, &StoreConfig::new(3, 3))?;
    let leader = cluster.settle()?;
    cluster.put(b"a", b"0")?;
    let late = leader % 3 + 1;
    let away = cluster.world.fault(Fault::Isolate(Who::Node(late)), None)?;
    for (after, wanted) in [(8, false), (13, true)] {
        cluster.world.run_for((if wanted { 5 } else { 8 }) * SECOND)?;
        let down = cluster.pd().down(b"");
        let right = if wanted {
            matches!(down[..], [(store, seconds)] if store == late && (10..=after).contains(&seconds))
        } else {
            down.is_empty()
        };
        if !right {
            return broke(
                "a leader reports the wrong members as down",
                format!(
                    "n{late} has been cut off for {after} s; it is down after ten seconds of \
                     silence"
                ),
                format!("reported stores and seconds: {down:?}"),
            );
        }
    }
    cluster.world.heal(away)?;
    cluster.world.run_for(5 * SECOND)?;
    let down = cluster.pd().down(b"");
    if !down.is_empty() {
        return broke(
            "a leader reports the wrong members as down",
            format!("n{late} has been back for five seconds"),
            format!("reported stores and seconds: {down:?}"),
        );
    }
    cluster.put(b"a", b"1")?;
    cluster.finish()
}
