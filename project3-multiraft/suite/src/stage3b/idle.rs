//! Hibernation: idle regions send no messages, and wake up when there is work.
//!
//! Sleep is given code. It depends on the holes for its messages, its writes and its regions.

use sim::cluster::faults::{Cut, Fault, Who};
use sim::cluster::protocol::Cluster;
use sim::cluster::setup::{MS, SECOND};
use sim::coverage;
use sim::failure::Outcome;
use sim::harness::Run;

use crate::harness::store::config::StoreConfig;
use crate::harness::store::pd::Goal;
use crate::harness::store::test_cluster::{REGION, TestCluster, broke};

holes::graded_tests!(Cluster);

fn asleep<'w, 'a>(run: &'w mut Run<'a, Cluster>) -> Outcome<TestCluster<'w, 'a>> {
    let config = StoreConfig { sleep_ticks: 10, heartbeat_ticks: 20, ..StoreConfig::new(3, 3) };
    let mut cluster = TestCluster::new(run, &config)?;
    cluster.settle()?;
    cluster.put(b"a", b"1")?;
    cluster.make(b"", Goal::Split(b"k".to_vec()))?;
    cluster.put(b"x", b"1")?;
    cluster.world.run_for(5 * SECOND)?;
    Ok(cluster)
}

fn messages(cluster: &mut TestCluster<'_, '_>, span: u64) -> Outcome<u64> {
    let before = cluster.world.coverage().count(coverage::DELIVERED);
    cluster.world.run_for(span)?;
    Ok(cluster.world.coverage().count(coverage::DELIVERED) - before)
}

fn expect_silence(cluster: &mut TestCluster<'_, '_>, why: &str) -> Outcome {
    let sent = messages(cluster, 5 * SECOND)?;
    if sent > 200 {
        return broke(
            "idle regions do not go to sleep",
            why,
            format!("in the next five seconds, {sent} messages were delivered"),
        );
    }
    Ok(())
}

// graded: 3B after 3B.split_ready, seeds 4, chapter-3b.md#sleep
/// Idle regions send no messages.
///
/// Here, two regions with three peers and a heartbeat every 50 ms send 160 messages a second while
/// they are awake. While they sleep, the only traffic is liveness messages between the stores.
fn idle_regions_are_silent(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut cluster = asleep(run)?;
    expect_silence(
        &mut cluster,
        "there were no requests for five seconds, and all peers have the whole log",
    )?;
    cluster.expect(b"a", Some(b"1"))?;
    cluster.finish()
}

// graded: 3B after 3B.split_ready, seeds 4, chapter-3b.md#sleep
/// A region that gets regular requests stays awake.
///
/// A region may go to sleep after `sleep_ticks` without work, which is half a second here. A write
/// comes every 300 ms. A region that fell asleep in between would have to be woken for each write,
/// and would have no lease then.
fn a_busy_region_does_not_sleep(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut cluster = asleep(run)?;
    cluster.put(b"a", b"2")?;
    let mut sent = 0;
    for number in 0..10u8 {
        sent += messages(&mut cluster, 300 * MS)?;
        cluster.put(b"a", &[number])?;
    }
    // Heartbeats and their answers every 50 ms add up to 240 messages, and the writes add more. A
    // region that falls asleep in between sends only 200 in all.
    if sent < 260 {
        return broke(
            "a region sleeps between regular requests",
            "for three seconds there was a write every 300 ms; a region may sleep after 500 ms",
            format!("{sent} messages were delivered in this time; the heartbeats alone are 240"),
        );
    }
    cluster.finish()
}

// graded: 3B after 3B.split_ready, seeds 4, chapter-3b.md#sleep
/// A region stays awake until all members have applied the whole log.
///
/// One member has the log but a slow disk. It must not agree to sleep before it has applied
/// everything, however often it is asked. And without its consent, the leader does not sleep.
fn a_region_waits_for_its_slowest_member(run: &mut Run<'_, Cluster>) -> Outcome {
    let config = StoreConfig { sleep_ticks: 10, heartbeat_ticks: 20, ..StoreConfig::new(3, 3) };
    let mut setup = config.setup();
    setup.times.apply = (100 * MS, 120 * MS);
    let mut cluster = TestCluster::with(run, setup)?;
    cluster.make(b"", Goal::Lead(1))?;
    cluster.put(b"a", b"1")?;
    // A commit of the data takes ten seconds on this store.
    let slow = cluster.world.fault(Fault::SlowDisk(Who::Node(3), 100), None)?;
    cluster.put(b"a", b"2")?;
    cluster.world.run_for(3 * SECOND)?;
    let sent = messages(&mut cluster, 3 * SECOND)?;
    if cluster.view(3, REGION).is_none_or(|view| view.applied == view.last) {
        return broke(
            "a store reports data as applied that is not on its disk yet",
            "n3 got a write six seconds ago, and a commit of its data takes ten",
            "n3 reports that it has applied its whole log",
        );
    }
    if sent < 200 {
        return broke(
            "a region sleeps although one of its members is behind",
            "n3 has the whole log of region 1 but has not applied all of it",
            format!("{sent} messages were sent in three seconds; the heartbeats alone are 240"),
        );
    }
    cluster.world.heal(slow)?;
    cluster.world.run_for(15 * SECOND)?;
    expect_silence(
        &mut cluster,
        "the slowest member has caught up, and there were no requests for seconds",
    )?;
    cluster.expect(b"a", Some(b"2"))?;
    cluster.finish()
}

// graded: 3B after 3B.split_ready, seeds 4, chapter-3b.md#sleep
/// A sleeping region serves a request at once, without an election.
fn a_sleeping_region_serves_at_once(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut cluster = asleep(run)?;
    let before = cluster.world.coverage().count(coverage::ELECTIONS);
    cluster.put(b"a", b"2")?;
    cluster.expect(b"x", Some(b"1"))?;
    cluster.world.run_for(3 * SECOND)?;
    cluster.put(b"a", b"3")?;
    let after = cluster.world.coverage().count(coverage::ELECTIONS);
    if after != before {
        return broke(
            "a region elects a new leader when it wakes up",
            "its leader was only asleep",
            format!("there were {} elections", after - before),
        );
    }
    cluster.expect(b"a", Some(b"3"))?;
    cluster.finish()
}

// graded: 3B after 3B.split_ready, seeds 4, chapter-3b.md#sleep
/// When a store dies, the sleeping regions that it led elect new leaders.
///
/// Sleeping followers expect no heartbeats. So the other stores must notice the failure, and wake
/// all regions that the dead store led.
fn sleeping_regions_replace_a_dead_leader(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut cluster = asleep(run)?;
    let leader = cluster.settle()?;
    cluster.world.fault(Fault::Crash(Who::Node(leader), Cut::Power), Some(20 * SECOND))?;
    let regions = cluster.world.monitors().regions();
    let others = cluster.world.run_until(10 * SECOND, |world| {
        regions.iter().all(|region| world.leader(*region).is_some_and(|n| n != leader))
    })?;
    if !others {
        return broke(
            "regions still sleep although their leader is dead",
            format!("n{leader} led them and has been down for ten seconds"),
            "they have no other leader",
        );
    }
    cluster.world.run_for(3 * SECOND)?;
    cluster.expect(b"a", Some(b"1"))?;
    cluster.expect(b"x", Some(b"1"))
}
