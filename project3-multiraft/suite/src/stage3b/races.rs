//! Slow operations that are overtaken by other changes: snapshots, installations, and commits of
//! the data or the log. A decision that was right when such an operation began may be wrong when it
//! ends.

use sim::cluster::faults::{Cut, Fault, Point, Who};
use sim::cluster::protocol::{Cluster, NodeId};
use sim::cluster::setup::{MS, SECOND};
use sim::failure::Outcome;
use sim::harness::Run;
use sim::history::Op;
use sim::world::World;

use crate::harness::notation;
use crate::harness::store::config::StoreConfig;
use crate::harness::store::pd::Goal;
use crate::harness::store::test_cluster::{REGION, TestCluster, broke};

holes::graded_tests!(Cluster);

/// Returns the peer of a region on this store.
fn peer(world: &World<'_, '_>, node: NodeId, region: u64) -> Option<u64> {
    world.view(node, region).map(|view| view.peer)
}

/// Returns the id of the peer that the scheduler knows on a store, for the region with this key.
fn wanted(cluster: &TestCluster<'_, '_>, key: &[u8], store: NodeId) -> Option<u64> {
    cluster.region(key).peers.iter().find(|peer| peer.store_id == store).map(|peer| peer.id)
}

/// Waits until a store has the data of a region, in the peer that the scheduler knows there.
fn filled(cluster: &mut TestCluster<'_, '_>, key: &[u8], node: NodeId) -> Outcome {
    let (region, id) = (cluster.region(key).id, wanted(cluster, key, node));
    let there = |world: &World<'_, '_>| {
        world.view(node, region).is_some_and(|view| Some(view.peer) == id && view.range.is_some())
    };
    if cluster.world.run_until(20 * SECOND, there)? {
        return Ok(());
    }
    broke(
        "a member never gets the data of its region",
        format!("{} of region {region} was added on n{node}", notation::peer_id(id)),
        format!("twenty seconds later, n{node} shows {}", cluster.shown(node, region)),
    )
}

/// Waits until a store has destroyed its removed peer.
fn gone(cluster: &mut TestCluster<'_, '_>, node: NodeId, meanwhile: &str) -> Outcome {
    if cluster.world.run_until(10 * SECOND, |world| peer(world, node, REGION).is_none())? {
        return Ok(());
    }
    broke(
        "a removed peer is not destroyed",
        format!("the peer on n{node} was removed, and {meanwhile}"),
        format!("ten seconds later, n{node} shows {}", cluster.shown(node, REGION)),
    )
}

// graded: 3B after 3B.split_ready, seeds 4, chapter-3b.md#a-range-is-claimed
/// A late snapshot is refused if its range overlaps a region that arrived on the store meanwhile.
///
/// A new member's snapshot is slow. Meanwhile its region is split, and the new region's snapshot
/// comes faster from another store. When the old snapshot arrives with the whole range, the new
/// region is already being installed. Two peers of one store must never have the same keys.
/// Afterwards the old region, which is smaller now, must find its place next to the new one.
///
/// Hint: a snapshot's range is not in the map until it is installed. It is only claimed.
fn a_late_snapshot_does_not_overlap_a_neighbour(run: &mut Run<'_, Cluster>) -> Outcome {
    let config = StoreConfig { snapshot_patience: 200, ..StoreConfig::new(4, 3) };
    let mut setup = config.setup();
    setup.times.region = (300 * MS, 310 * MS);
    let mut cluster = TestCluster::with(run, setup)?;
    cluster.make(b"", Goal::Lead(1))?;
    cluster.put(b"a", b"1")?;
    cluster.put(b"x", b"1")?;
    cluster.add_goal(b"", Goal::Add(4));
    cluster.world.run_until(10 * SECOND, |world| peer(world, 4, REGION).is_some())?;
    // The leader has built the snapshot and is reading it. From now on, its messages take five
    // seconds.
    cluster.world.run_for(500 * MS)?;
    let late = cluster.world.fault(Fault::SlowLink(1, 4, 5 * SECOND), None)?;
    cluster.world.run_for(400 * MS)?;
    // An installation takes six seconds on this store.
    let slow = cluster.world.fault(Fault::SlowDisk(Who::Node(4), 20), None)?;
    cluster.make(b"", Goal::Split(b"k".to_vec()))?;
    cluster.led(b"a")?;
    cluster.make(b"a", Goal::Lead(2))?;
    cluster.put(b"a", b"2")?;
    filled(&mut cluster, b"a", 4)?;
    cluster.world.heal(late)?;
    cluster.world.heal(slow)?;
    filled(&mut cluster, b"x", 4)?;
    cluster.expect(b"a", Some(b"2"))?;
    cluster.expect(b"x", Some(b"1"))?;
    cluster.finish()
}

// graded: 3B after 3B.split_ready, seeds 4, chapter-3b.md#a-range-is-claimed
/// An installation delays only snapshots whose ranges overlap.
///
/// A store gets two neighbouring regions at once, and an installation takes two seconds. If it
/// refused the second snapshot, the sender would repeat it only after a timeout of twenty seconds.
/// A store that is to hold a thousand regions would get them one at a time.
///
/// Hint: a claim blocks only the ranges that overlap it, and only until `installed`.
fn a_snapshot_waits_for_no_other_range(run: &mut Run<'_, Cluster>) -> Outcome {
    let config = StoreConfig { snapshot_patience: 400, ..StoreConfig::new(4, 3) };
    let mut setup = config.setup();
    setup.times.region = (100 * MS, 110 * MS);
    let mut cluster = TestCluster::with(run, setup)?;
    cluster.settle()?;
    cluster.put(b"a", b"1")?;
    cluster.put(b"x", b"1")?;
    cluster.make(b"", Goal::Split(b"k".to_vec()))?;
    cluster.led(b"a")?;
    cluster.led(b"x")?;
    let slow = cluster.world.fault(Fault::SlowDisk(Who::Node(4), 20), None)?;
    cluster.add_goal(b"a", Goal::Add(4));
    cluster.add_goal(b"x", Goal::Add(4));
    let regions = [cluster.region(b"a").id, cluster.region(b"x").id];
    let there = |world: &World<'_, '_>| {
        regions.iter().all(|&region| world.view(4, region).is_some_and(|view| view.range.is_some()))
    };
    if !cluster.world.run_until(12 * SECOND, there)? {
        return broke(
            "a snapshot was refused because of another one in a different range",
            "two neighbouring regions were added on n4, where an installation takes two seconds",
            format!(
                "twelve seconds later, n4 shows {} and {}",
                cluster.shown(4, regions[0]),
                cluster.shown(4, regions[1])
            ),
        );
    }
    cluster.world.heal(slow)?;
    cluster.expect(b"a", Some(b"1"))?;
    cluster.expect(b"x", Some(b"1"))?;
    cluster.finish()
}

// graded: 3B after 3B.restart, seeds 4, chapter-3b.md#removal
/// A peer that is removed during its snapshot's installation is destroyed after the installation,
/// and a restart does not bring it back.
///
/// Meanwhile another peer is added in its place. If the old one were destroyed at once, the
/// installation would overwrite its tombstone. After a restart it would exist again.
///
/// Hint: see `postpone_destroy`. What does the region worker do first, and what does it write last?
fn destroying_a_peer_waits_for_its_snapshot_installation(run: &mut Run<'_, Cluster>) -> Outcome {
    let config = StoreConfig { snapshot_patience: 200, ..StoreConfig::new(4, 3) };
    let mut setup = config.setup();
    setup.times.region = (50 * MS, 60 * MS);
    let mut cluster = TestCluster::with(run, setup)?;
    cluster.make(b"", Goal::Lead(1))?;
    cluster.put(b"a", b"1")?;
    cluster.add_goal(b"", Goal::Add(4));
    cluster.world.run_until(10 * SECOND, |world| peer(world, 4, REGION).is_some())?;
    // On this store, an installation or the destruction of a peer takes three seconds. The snapshot
    // arrives at once.
    let slow = cluster.world.fault(Fault::SlowDisk(Who::Node(4), 60), None)?;
    cluster.fulfil(10 * SECOND)?;
    cluster.world.run_for(SECOND)?;
    let old = wanted(&cluster, b"", 4);
    // The store can receive but not send. So the next peer gets no snapshot that would hide a
    // mistake.
    let mute = cluster.world.fault(Fault::Half(Who::Node(4), true), None)?;
    cluster.make(b"", Goal::Remove(4))?;
    cluster.make(b"", Goal::Add(4))?;
    let new = wanted(&cluster, b"", 4);
    cluster.world.run_for(8 * SECOND)?;
    cluster.world.heal(slow)?;
    cluster.world.run_for(SECOND)?;
    cluster.world.fault(Fault::Crash(Who::Node(4), Cut::Power), Some(SECOND / 4))?;
    cluster.world.run_for(SECOND)?;
    let shown = peer(&cluster.world, 4, REGION);
    if shown.is_some() && shown != new {
        return broke(
            "a removed peer exists again after a restart",
            format!(
                "{} was removed from n4 while its snapshot was being installed, and {} added",
                notation::peer_id(old),
                notation::peer_id(new)
            ),
            format!("after a power cut, n4 shows {}", notation::peer_id(shown)),
        );
    }
    cluster.world.heal(mute)?;
    filled(&mut cluster, b"", 4)?;
    cluster.expect(b"a", Some(b"1"))?;
    cluster.finish()
}

// graded: 3B after 3B.split_ready, seeds 4, chapter-3b.md#removal
/// A peer that is replaced while its split is being committed is destroyed after the commit.
///
/// The split is applied but not durable yet. The peer still has the old, larger range in the
/// store's state. If it were destroyed at once, it would delete the data of the new region, too.
///
/// Hint: postpone again. What does a destroyed peer leave behind, and which peer gives the store
/// that information?
fn destroying_a_peer_waits_for_its_split(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut setup = StoreConfig::new(3, 3).setup();
    setup.times.apply = (100 * MS, 120 * MS);
    let mut cluster = TestCluster::with(run, setup)?;
    cluster.make(b"", Goal::Lead(1))?;
    cluster.put(b"a", b"1")?;
    cluster.put(b"x", b"1")?;
    cluster.world.run_for(SECOND)?;
    // A commit of the data takes five seconds on this store. The store can receive but not send, so
    // no snapshot replaces what it loses.
    let slow = cluster.world.fault(Fault::SlowDisk(Who::Node(3), 50), None)?;
    let mute = cluster.world.fault(Fault::Half(Who::Node(3), true), None)?;
    cluster.make(b"", Goal::Split(b"k".to_vec()))?;
    cluster.led(b"a")?;
    cluster.make(b"x", Goal::Remove(3))?;
    cluster.make(b"x", Goal::Add(3))?;
    cluster.world.run_for(SECOND)?;
    cluster.world.heal(slow)?;
    cluster.world.run_for(12 * SECOND)?;
    cluster.world.fault(Fault::Crash(Who::Node(3), Cut::Power), Some(SECOND / 4))?;
    cluster.world.run_for(SECOND)?;
    cluster.world.heal(mute)?;
    filled(&mut cluster, b"x", 3)?;
    filled(&mut cluster, b"a", 3)?;
    cluster.make(b"a", Goal::Lead(3))?;
    cluster.expect(b"a", Some(b"1"))?;
    cluster.expect(b"x", Some(b"1"))?;
    cluster.finish()
}

// graded: 3B after 3B.restart, seeds 4, chapter-3b.md#work-that-waits
/// The region worker starts a job only after the data that the job depends on is durable.
///
/// The disk of the data is slow, and the worker is fast. Its jobs depend on earlier writes, such as
/// the parts of a snapshot, or a tombstone. A job that started at once could install parts that are
/// not there, or delete the data of a peer that a power cut brings back.
///
/// Hint: `PendingCommit::jobs` start when their commit is done, and after the changes that this
/// commit makes to the log.
fn a_region_job_waits_until_its_data_is_durable(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut setup = StoreConfig::new(3, 3).setup();
    setup.times.apply = (100 * MS, 200 * MS);
    setup.times.region = (100, MS);
    let mut cluster = TestCluster::with(run, setup)?;
    cluster.make(b"", Goal::Lead(1))?;
    cluster.put(b"a", b"1")?;
    for nth in 1..=6 {
        // The log of n3 does not contain the removal. Other members report it, and then n3 writes
        // its first tombstone for the region.
        let away = cluster.world.fault(Fault::Isolate(Who::Node(3)), None)?;
        cluster.make(b"", Goal::Remove(3))?;
        let crash = Fault::CrashAt(Who::Node(3), Point::AfterSync, nth, Cut::Power);
        cluster.world.fault(crash, Some(SECOND / 2))?;
        cluster.world.heal(away)?;
        gone(&mut cluster, 3, "its power was cut meanwhile")?;
        cluster.make(b"", Goal::Add(3))?;
        filled(&mut cluster, b"", 3)?;
    }
    cluster.make(b"", Goal::Lead(3))?;
    cluster.expect(b"a", Some(b"1"))?;
    cluster.finish()
}

// graded: 3B after 3B.restart, seeds 4, chapter-3b.md#removal
/// A new peer never inherits the term or the vote of a destroyed peer on the same store.
///
/// The old peer was cut off and kept campaigning, so its term is far ahead. It was removed
/// meanwhile, and is destroyed when it is back. Then the power fails while the disk of the log is
/// slow. If the next peer found the old term, it would depose the region's leader.
///
/// Hint: how does a restarted store know that some data of a destroyed peer is left, and when is
/// this mark deleted?
fn a_new_peer_inherits_no_vote_from_a_destroyed_one(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut setup = StoreConfig::new(3, 3).setup();
    setup.times.log_write = (20 * MS, 30 * MS);
    setup.times.region = (100, MS);
    let mut cluster = TestCluster::with(run, setup)?;
    cluster.make(b"", Goal::Lead(1))?;
    cluster.put(b"a", b"1")?;
    for _ in 0..4 {
        let away = cluster.world.fault(Fault::Isolate(Who::Node(3)), None)?;
        cluster.make(b"", Goal::Remove(3))?;
        cluster.world.run_for(2 * SECOND)?;
        cluster.world.heal(away)?;
        gone(&mut cluster, 3, "it hears the others again")?;
        cluster.world.run_for(10 * MS)?;
        cluster.world.fault(Fault::Crash(Who::Node(3), Cut::Power), Some(SECOND / 4))?;
        cluster.world.run_for(SECOND)?;
        let term =
            |cluster: &TestCluster<'_, '_>| cluster.view(1, REGION).map_or(0, |view| view.term);
        let before = term(&cluster);
        cluster.make(b"", Goal::Add(3))?;
        filled(&mut cluster, b"", 3)?;
        let after = term(&cluster);
        if after > before {
            return broke(
                "a new peer has inherited the term of a destroyed one",
                format!(
                    "n1 led in term {before} when a peer was added on n3, where another was \
                     destroyed"
                ),
                format!(
                    "when the new peer has its data, the term is {after}, without any fault in \
                     between"
                ),
            );
        }
    }
    cluster.make(b"", Goal::Lead(3))?;
    cluster.expect(b"a", Some(b"1"))?;
    cluster.finish()
}

// graded: 3B after 3B.split_ready, seeds 8, chapter-3b.md#removal
/// Destroying an old peer never deletes the data of a new region that was split from it.
///
/// The store was cut off while its region was split, and while its peer of one of the two parts was
/// removed. The other part needs the store's vote, and sends a snapshot as soon as the old peer is
/// gone. That peer still has the whole range, and its destruction waits for a slow log. If the
/// snapshot were installed before that, the destruction would delete the new data.
///
/// Hint: what does the region worker do first, if one job has to wait and the next one does not?
fn destroying_a_parent_keeps_the_data_of_its_child(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut setup = StoreConfig::new(3, 3).setup();
    setup.times.log_write = (1_500, 2_000);
    (setup.times.apply, setup.times.region) = ((1, 10), (1, 10));
    let mut cluster = TestCluster::with(run, setup)?;
    cluster.make(b"", Goal::Lead(1))?;
    cluster.put(b"a", b"1")?;
    cluster.put(b"x", b"1")?;
    // Only this store's disk is slow, otherwise the others could not elect a leader in time. Its
    // log takes 150 to 200 ms, and everything else up to 1 ms.
    let slow = cluster.world.fault(Fault::SlowDisk(Who::Node(3), 100), None)?;
    let away = cluster.world.fault(Fault::Isolate(Who::Node(3)), None)?;
    cluster.make(b"", Goal::Split(b"k".to_vec()))?;
    cluster.led(b"a")?;
    cluster.make(b"x", Goal::Remove(3))?;
    // The leader of the new region is down, and the remaining member needs the vote of the store
    // that was cut off.
    let down = cluster.world.fault(Fault::Crash(Who::Node(1), Cut::Power), None)?;
    cluster.world.run_for(200 * MS)?;
    cluster.world.heal(away)?;
    filled(&mut cluster, b"a", 3)?;
    cluster.expect(b"a", Some(b"1"))?;
    cluster.world.heal(slow)?;
    cluster.world.heal(down)?;
    cluster.make(b"a", Goal::Lead(3))?;
    cluster.expect(b"a", Some(b"1"))?;
    cluster.finish()
}

// graded: 3B after 3B.split_ready, seeds 4, chapter-3b.md#work-that-waits
/// A client whose write was reported as not executed never finds it in the data.
///
/// Members change and the log is truncated while clients write. The disk of the data is slow, so
/// many writes are still unanswered when a change is complete. A client that gets a wrong refusal
/// writes again, over newer values.
///
/// Hint: `Peer::answer` assumes that every request before an entry has lost its place in the log.
/// Which request may be answered while an earlier one is not?
fn a_write_refused_after_a_change_never_takes_effect(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut setup = StoreConfig { gc_entries: 8, ..StoreConfig::new(4, 3) }.setup();
    setup.times.apply = (20 * MS, 40 * MS);
    let mut cluster = TestCluster::with(run, setup)?;
    cluster.make(b"", Goal::Lead(1))?;
    let mut keys = Vec::new();
    for goal in [Goal::Add(4), Goal::Remove(4), Goal::Add(4), Goal::Remove(4)] {
        cluster.add_goal(b"", goal);
        for _ in 0..150 {
            let client = 10 + keys.len() as u64;
            let key = format!("k{client}").into_bytes();
            cluster.world.begin(client, Op::Put(key.clone(), b"1".to_vec()), 1);
            keys.push(key);
            cluster.world.run_for(2 * MS)?;
        }
        cluster.fulfil(10 * SECOND)?;
    }
    for key in keys {
        let leader = cluster.led(&key)?;
        cluster.world.call(1, Op::Get(key), leader)?;
    }
    cluster.finish()
}
