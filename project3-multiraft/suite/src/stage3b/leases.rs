//! Reads by lease, in regions that split and sleep. This is extra credit: in all other tests of
//! this stage, leases are off.
//!
//! The suite of project 2 tests the requirements on clocks. This one tests what happens only with
//! many regions.

use proto::eraftpb::MessageType::MsgRequestVoteResponse;
use proto::raft_cmdpb::RaftRequestHeader;
use sim::cluster::faults::{Chaos, Fault, Who};
use sim::cluster::plan::Mix;
use sim::cluster::protocol::{Cluster, NodeId};
use sim::cluster::setup::{SECOND, Setup};
use sim::coverage;
use sim::failure::Outcome;
use sim::harness::{Run, Test};
use sim::history::{Op, OpResult};
use sim::scenario::Scenario;

use super::chaos::restless;
use crate::harness::store::bench::{self, Bench, SentSnapshot, ensure};
use crate::harness::store::config::StoreConfig;
use crate::harness::store::pd::{Goal, boundary};
use crate::harness::store::script::{self, CHILD, ME, child, voter};
use crate::harness::store::test_cluster::{REGION, TestCluster, broke, epoch, split_command};

pub(super) fn tests() -> Vec<Test<Cluster>> {
    sim::tests!("leases.rs":
        leases_hold_in_regions_that_split_and_move,
        a_lease_costs_no_message,
        a_paused_leader_does_not_trust_its_lease,
        a_woken_leader_has_no_lease,
        a_split_ends_the_lease,
        the_new_region_has_a_leader_at_once_with_leases,
        a_split_keeps_the_promise_to_a_leader,
    )
}

/// The length of a tick, in the world's time.
const TICK: u64 = SECOND / 20;

fn leased(config: StoreConfig) -> Setup {
    StoreConfig { disciplined: true, lease_read: true, ..config }.setup()
}

/// Reads by lease are linearizable while everything goes wrong at once.
///
/// Clocks run up to ten percent too fast or too slow, stores pause and crash, regions split, and
/// members and leaders change.
fn leases_hold_in_regions_that_split_and_move(run: &mut Run<'_, Cluster>) -> Outcome {
    let config = StoreConfig { sleep_ticks: 8, ..StoreConfig::new(4, 3) };
    Scenario::new(Setup { drift_ppm: 100_000, ..leased(config) }, restless)
        .clients(4, 30)
        .mix(Mix { gets: 20, keys: 3, ..Mix::KV })
        .chaos(Chaos::ALL)
        .length(12 * SECOND)
        .run(run)
}

/// Sends a read to a leader that is cut off. Returns true if it answered with a value.
fn answers_alone(cluster: &mut TestCluster<'_, '_>, leader: NodeId, key: &[u8]) -> Outcome<bool> {
    let alone = cluster.world.fault(Fault::Isolate(Who::Node(leader)), None)?;
    let call = cluster.world.begin(7, Op::Get(key.to_vec()), leader);
    cluster.world.run_for(SECOND)?;
    let answered = cluster.world.ended(call).and_then(|end| end.result().cloned());
    cluster.world.heal(alone)?;
    Ok(matches!(answered, Some(OpResult::Value(_))))
}

/// With a valid lease, a leader answers reads without any message to other nodes.
fn a_lease_costs_no_message(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut cluster = TestCluster::with(run, leased(StoreConfig::new(3, 3)))?;
    cluster.put(b"a", b"1")?;
    cluster.world.run_for(SECOND)?;
    let leader = cluster.settle()?;
    if !answers_alone(&mut cluster, leader, b"a")? {
        return broke(
            "a leader with a lease does not answer reads by itself",
            format!("n{leader} has led for a second, and the others have answered its heartbeats"),
            "while it was cut off, it did not answer a read",
        );
    }
    cluster.finish()
}

/// A leader whose process was paused does not use a lease that has expired meanwhile.
///
/// During the pause the others elect a new leader, which accepts a write. When the old leader
/// continues, a read comes first, before its next tick.
///
/// Hint: the node must get the current time with each request, not only with its ticks.
fn a_paused_leader_does_not_trust_its_lease(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut cluster = TestCluster::with(run, leased(StoreConfig::new(3, 3)))?;
    cluster.put(b"a", b"1")?;
    cluster.world.run_for(SECOND)?;
    let old = cluster.settle()?;
    let asleep = cluster.world.fault(Fault::Pause(Who::Node(old)), None)?;
    // This read is the first message in the paused node's inbox.
    cluster.world.begin(7, Op::Get(b"a".to_vec()), old);
    let replaced = cluster
        .world
        .run_until(10 * SECOND, |world| world.leader(REGION).is_some_and(|leader| leader != old))?;
    if !replaced {
        return broke(
            "two of three nodes did not replace a paused leader",
            "the leader was paused ten seconds ago, and an election timeout is less than a second",
            format!("n{old} still leads"),
        );
    }
    cluster.put(b"a", b"2")?;
    // This read starts after the write was acknowledged, so it must not return the old value.
    cluster.world.begin(8, Op::Get(b"a".to_vec()), old);
    cluster.world.heal(asleep)?;
    cluster.world.run_for(SECOND)?;
    cluster.finish()
}

/// A region that wakes up has no lease until a majority has confirmed its leader.
///
/// A sleeping leader does not renew its lease, and its followers do not count the time.
///
/// Hint: call `suspend_lease` when the leader falls asleep, and `resume_lease` when it wakes up.
fn a_woken_leader_has_no_lease(run: &mut Run<'_, Cluster>) -> Outcome {
    let config = StoreConfig { sleep_ticks: 10, heartbeat_ticks: 1_000, ..StoreConfig::new(3, 3) };
    let mut cluster = TestCluster::with(run, leased(config))?;
    cluster.put(b"a", b"1")?;
    let leader = cluster.settle()?;
    // Wait for the first tick without messages. The last heartbeat was a tick or two ago, and its
    // lease would last for four ticks.
    let mut asleep = false;
    for _ in 0..200 {
        let before = cluster.world.coverage().count(coverage::DELIVERED);
        cluster.world.run_for(TICK + TICK / 10)?;
        asleep = cluster.world.coverage().count(coverage::DELIVERED) == before;
        if asleep {
            break;
        }
    }
    if !asleep {
        return broke(
            "an idle region does not go to sleep",
            "there were no requests for ten seconds",
            "there was a message in every tick",
        );
    }
    if answers_alone(&mut cluster, leader, b"a")? {
        return broke(
            "a leader uses a lease right after it woke up",
            format!("n{leader} slept; meanwhile another node may have become the leader"),
            "while it was cut off, it answered a read",
        );
    }
    cluster.finish()
}

/// A leader that has executed a split does not renew its lease before the split is committed to the
/// data.
///
/// On another store, the new region may already have a leader. (This is a second line of defence. A
/// read waits until all committed entries are applied, including the split, and is then refused.)
///
/// Hint: call `suspend_lease` when the entry is executed, and `resume_lease` when `kv_written`
/// reports it.
fn a_split_ends_the_lease(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut setup = leased(StoreConfig::new(3, 3));
    // The data's disk is slow, so two ticks pass between the execution and `kv_written`.
    setup.times.apply = (2 * TICK, 2 * TICK + 1_000);
    let mut cluster = TestCluster::with(run, setup)?;
    cluster.put(b"a", b"1")?;
    cluster.put(b"x", b"1")?;
    let leader = cluster.settle()?;
    let (_, before) = cluster.epoch(REGION);
    cluster.add_goal(b"", Goal::Split(b"k".to_vec()));
    let split = cluster.world.run_until(10 * SECOND, |world| {
        world.view(leader, REGION).is_some_and(|view| view.epoch.1 > before)
    })?;
    if !split {
        return broke(
            "a region was not split",
            "the scheduler has ordered its leader to split it",
            "ten seconds later its version is still the same",
        );
    }
    // The right part has kept the region's id and its leader. No other node can answer this read
    // yet.
    let (conf_ver, version) = cluster.epoch(REGION);
    let header = RaftRequestHeader {
        region_epoch: Some(epoch(conf_ver, version)),
        ..cluster.header(b"x", leader)
    };
    let header = RaftRequestHeader { region_id: REGION, ..header };
    let alone = cluster.world.fault(Fault::Isolate(Who::Node(leader)), None)?;
    cluster.begin_get(leader, header, b"x");
    cluster.world.run_for(SECOND)?;
    cluster.world.heal(alone)?;
    if cluster.found().is_some() {
        return broke(
            "a leader uses a lease that it renewed during a split",
            format!("n{leader} had executed the split, but not yet committed it to the data"),
            "while it was cut off right afterwards, it answered a read",
        );
    }
    cluster.finish()
}

/// A new region has a leader right after a split, even with leases.
///
/// After a restart, a peer with leases must not vote or campaign for an election timeout, because
/// it may have promised this to a leader. A new peer from a split has promised nothing.
fn the_new_region_has_a_leader_at_once_with_leases(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut cluster = TestCluster::with(run, leased(StoreConfig::new(3, 3)))?;
    cluster.put(b"a", b"1")?;
    cluster.world.run_for(2 * SECOND)?;
    let leader = cluster.settle()?;
    let (_, before) = cluster.epoch(REGION);
    cluster.add_goal(b"", Goal::Split(b"k".to_vec()));
    cluster.world.run_until(10 * SECOND, |world| {
        world.view(leader, REGION).is_some_and(|view| view.epoch.1 > before)
    })?;
    let led = cluster.world.run_until(4 * TICK, |world| {
        let regions = world.monitors().regions();
        regions.len() > 1 && regions.iter().all(|region| world.leader(*region).is_some())
    })?;
    if !led {
        return broke(
            "after a split, the new region has no leader",
            format!("n{leader} led the old region, so its peer of the new region can lead at once"),
            "four ticks later the new region still has no leader",
        );
    }
    cluster.put(b"a", b"2")?;
    cluster.finish()
}

/// A split's new peer keeps the promise of the uninitialized peer before it not to vote.
///
/// That peer has answered a heartbeat, so its leader's lease may depend on it.
fn a_split_keeps_the_promise_to_a_leader(run: &mut Run<'_, Cluster>) -> Outcome {
    let snapshot = SentSnapshot::of(run, &script::parent_with_learner(), b"x")?;
    let config = StoreConfig { disciplined: true, lease_read: true, ..bench::config(&[]) };
    let timeout = config.election_tick;
    let mut bench = Bench::with(run, ME.store_id, config)?;
    bench.tick(2 * timeout)?;
    bench.deliver(&script::heartbeat(&child(), voter(21, 1), voter(22, 2)))?;
    bench.receive(snapshot)?;
    let cut = (boundary(b"k"), CHILD, vec![21, 22]);
    bench.apply(&[split_command(script::header(&script::parent()), &[cut])])?;
    let fact =
        "an uninitialized peer of r8 answered its leader; no tick later, a split replaced it";
    bench.expect_range(CHILD, [b"", b"k"], "a split leaves its new region without data", fact)?;
    let mut request = script::vote_request(&child(), voter(23, 3), voter(22, 2));
    request.message.get_or_insert_default().term += 1;
    bench.deliver(&request)?;
    let what = "a new peer votes during a lease that its predecessor has supported";
    ensure(!bench.has_sent(MsgRequestVoteResponse), what, fact, "it voted for peer 23")
}
