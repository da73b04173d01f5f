//! Region splits. Only clients with an old map notice them.

use sim::cluster::dialect::Answer;
use sim::cluster::faults::{Cut, Fault, Who};
use sim::cluster::protocol::Cluster;
use sim::cluster::setup::{MS, SECOND};
use sim::failure::Outcome;
use sim::harness::Run;
use sim::history::{Op, OpResult};
use sim::scenario::Scenario;
use sim::world::{CallEnd, World};

use super::chaos::cutting;
use crate::harness::notation;
use crate::harness::store::config::StoreConfig;
use crate::harness::store::pd::{Goal, boundary};
use crate::harness::store::split_steps::{one, overtaken, refused};
use crate::harness::store::test_cluster::{
    self, CommandOutcome, REGION, TestCluster, broke, change_command, put_command, split_command,
};

holes::graded_tests!(Cluster);

// graded: 3B after 3B.split_check, seeds 4, chapter-3b.md#a-split-is-refused
/// A split without valid keys and ids is refused.
///
/// Each split key must be a valid region boundary, and larger than the one before. The new region
/// and each of its peers need an id.
///
/// Hint: where may a region start? Raw clients and transactional clients use the same map.
fn an_invalid_split_is_refused(run: &mut Run<'_, Cluster>) -> Outcome {
    let (m, r) = (boundary(b"m"), boundary(b"r"));
    let cases: Vec<(&str, &[u8], Vec<test_cluster::Cut>)> = vec![
        ("at the empty key", b"a", one(b"")),
        ("at a key that is not encoded", b"a", one(b"m")),
        ("at an encoded key with an extra byte", b"a", one(&[&m[..], b"x"].concat())),
        ("without an id for the peer", b"a", vec![(m.clone(), 900, vec![])]),
        ("without an id for the region", b"a", vec![(m.clone(), 0, vec![901])]),
        ("twice at the same key", b"a", [one(&m), one(&m)].concat()),
        ("at keys in falling order", b"a", [one(&r), one(&m)].concat()),
        ("at no key", b"a", vec![]),
    ];
    first_region_refuses(run, cases)
}

// graded: 3B after 3B.split_check, chapter-3b.md#a-split-is-refused, since 0.1.17
/// A split with more peer ids than the region has peers is refused.
///
/// Its ids were made for other members than the region has now.
///
/// Hint: the two numbers must be equal.
fn a_split_with_too_many_peer_ids_is_refused(run: &mut Run<'_, Cluster>) -> Outcome {
    let cuts = vec![(boundary(b"m"), 900, vec![901, 902])];
    first_region_refuses(run, vec![("a region of one peer with two peer ids", b"a", cuts)])
}

// graded: 3B after 3B.split_check, chapter-3b.md#a-split-is-refused, since 0.1.17
/// A split at several keys is refused if any of its requests is invalid, not only the first.
///
/// Hint: make all checks inside the loop.
fn every_request_of_a_split_is_checked(run: &mut Run<'_, Cluster>) -> Outcome {
    let with = |second| vec![(boundary(b"m"), 900, vec![901]), second];
    let r = boundary(b"r");
    let cases: Vec<(&str, &[u8], Vec<test_cluster::Cut>)> = vec![
        ("at m, and at a key that is not encoded", b"a", with((b"r".to_vec(), 910, vec![911]))),
        ("at m, and at r without an id for the peer", b"a", with((r.clone(), 910, vec![]))),
        ("at m, and at r without an id for the region", b"a", with((r, 0, vec![911]))),
    ];
    first_region_refuses(run, cases)
}

/// Checks that a region with one peer and all keys refuses these splits, and still serves.
fn first_region_refuses(
    run: &mut Run<'_, Cluster>,
    cases: Vec<(&str, &[u8], Vec<test_cluster::Cut>)>,
) -> Outcome {
    let mut cluster = TestCluster::new(run, &StoreConfig::new(1, 1))?;
    cluster.settle()?;
    refused(&mut cluster, cases)?;
    cluster.put(b"a", b"1")?;
    cluster.finish()
}

// graded: 3B after 3B.split_ready, seeds 4, chapter-3b.md#a-split-is-refused
/// A split at or outside a border of the region is refused.
///
/// It would create a region without keys, or two regions with the same keys.
///
/// Hint: may the region's own start key be a split key? May its end key?
fn a_split_at_the_border_is_refused(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut cluster = TestCluster::new(run, &StoreConfig::new(1, 1))?;
    cluster.settle()?;
    cluster.make(b"", Goal::Split(b"k".to_vec()))?;
    cluster.led(b"a")?;
    cluster.led(b"x")?;
    let (c, k, m) = (boundary(b"c"), boundary(b"k"), boundary(b"m"));
    let cases: Vec<(&str, &[u8], Vec<test_cluster::Cut>)> = vec![
        ("the right region at its own start", b"x", one(&k)),
        ("the left region at its end", b"a", one(&k)),
        ("the left region after its end", b"a", one(&m)),
        ("the right region before its start", b"x", one(&c)),
    ];
    refused(&mut cluster, cases)?;
    cluster.put(b"a", b"1")?;
    cluster.put(b"x", b"1")?;
    cluster.finish()
}

// graded: 3B after 3B.split_ready, seeds 2, chapter-3b.md#a-split-is-refused
/// A split is refused if one of its new ids is already in use on the store.
///
/// A scheduler that was restored from an older copy of its data may not know these ids.
///
/// Hint: the store checks this before it calls `propose`. Does the existing region keep its data,
/// its log and its vote?
fn a_split_with_ids_that_are_in_use_is_refused(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut cluster = TestCluster::new(run, &StoreConfig::new(1, 1))?;
    cluster.settle()?;
    cluster.put(b"a", b"1")?;
    cluster.put(b"x", b"1")?;
    cluster.make(b"", Goal::Split(b"g".to_vec()))?;
    cluster.led(b"a")?;
    cluster.led(b"x")?;
    let left = cluster.region(b"a");
    let peer = left.peers.first().map_or(0, |peer| peer.id);
    let (p, r) = (boundary(b"p"), boundary(b"r"));
    let cases: Vec<(&str, &[u8], Vec<test_cluster::Cut>)> = vec![
        ("with the id of the region to its left", b"x", vec![(p.clone(), left.id, vec![911])]),
        ("with the id of that region's peer", b"x", vec![(p.clone(), 910, vec![peer])]),
        ("twice with the same id", b"x", vec![(p, 910, vec![911]), (r, 910, vec![912])]),
    ];
    refused(&mut cluster, cases)?;
    cluster.expect(b"a", Some(b"1"))?;
    cluster.expect(b"x", Some(b"1"))?;
    cluster.finish()
}

// graded: 3B after 3B.split_ready, seeds 4, chapter-3b.md#a-split-is-refused
/// The second of two splits at the same key has no effect.
///
/// Two clients ask for the same split at the same time. The log is slow, so both commands are in it
/// before the first is executed. The second then finds a changed region.
fn the_second_of_two_equal_splits_does_nothing(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut cluster = TestCluster::new(run, &StoreConfig::new(3, 3))?;
    let leader = cluster.settle()?;
    cluster.put(b"a", b"1")?;
    for other in (1..=3).filter(|node| *node != leader) {
        cluster.world.fault(Fault::SlowLink(leader, other, 40 * MS), Some(SECOND))?;
    }
    let header = cluster.header(b"", leader);
    let peers = |first: u64| vec![first, first + 1, first + 2];
    let first = [(boundary(b"k"), 900, peers(901))];
    let second = [(boundary(b"k"), 910, peers(911))];
    cluster.begin_command(leader, &split_command(header, &first));
    let late = cluster.begin_command(leader, &split_command(header, &second));
    cluster.world.run_for(2 * SECOND)?;
    let said = cluster.said_of(late);
    if cluster.world.monitors().regions().contains(&910) || matches!(said, CommandOutcome::Done(_))
    {
        return broke(
            "a region was split twice at the same key",
            "two splits at k were proposed for version 1; the first has raised the version",
            format!("the answer to the second was {said}"),
        );
    }
    cluster.put(b"a", b"2")?;
    cluster.put(b"x", b"2")?;
    cluster.finish()
}

// graded: 3B after 3B.split_apply, seeds 4, chapter-3b.md#the-epoch-changes-on-the-way
/// A split that lacks an id for a peer when it is applied is refused and changes nothing.
///
/// It was valid when it was proposed. But a membership change before it in the log has added a
/// peer.
///
/// Hint: repeat all checks of the proposal when you apply it.
fn a_split_that_a_change_overtook_is_refused(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut cluster = TestCluster::new(run, &StoreConfig::new(1, 1))?;
    cluster.settle()?;
    cluster.put(b"a", b"1")?;
    // The log writer is slow, so both commands are in the log before the first is applied.
    cluster.world.fault(Fault::SlowDisk(Who::Node(1), 40), Some(SECOND))?;
    let header = cluster.header(b"", 1);
    let learner =
        proto::metapb::Peer { id: 40, store_id: 9, role: proto::metapb::PeerRole::Learner.into() };
    let kind = proto::eraftpb::ConfChangeType::AddLearnerNode;
    cluster.begin_command(1, &change_command(header, kind, learner));
    let split = cluster.begin_command(1, &split_command(header, &one(&boundary(b"m"))));
    cluster.world.run_for(2 * SECOND)?;
    let said = cluster.said_of(split);
    let view = cluster.view(1, REGION).map(|view| view.epoch);
    let regions = cluster.world.monitors().regions().len();
    if matches!(said, CommandOutcome::Done(_)) || regions != 1 || view.is_none_or(|(_, v)| v != 1) {
        return broke(
            "a split without an id for each peer was executed",
            "the entry before it had added a learner",
            format!("the answer was {said}; n1 has {}", cluster.shown(1, REGION)),
        );
    }
    cluster.expect(b"a", Some(b"1"))
}

// graded: 3B after 3B.split_ready, seeds 4, chapter-3b.md#split
/// A split divides a region's range, and raises the version of all resulting regions by the number
/// of new regions.
///
/// The rightmost region keeps the old id (`right_derive`).
///
/// Hint: which region keeps the old id, and what does each new peer find on its disk?
fn a_region_is_split_in_two(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut cluster = TestCluster::new(run, &StoreConfig::new(1, 1))?;
    let leader = cluster.settle()?;
    let header = cluster.header(b"", leader);
    let command = split_command(
        header,
        &[(boundary(b"g"), 900, vec![901]), (boundary(b"p"), 910, vec![911])],
    );
    let said = cluster.command(leader, &command)?;
    let regions = said.regions();
    let shape = |region: &proto::metapb::Region| {
        let epoch = region.region_epoch.unwrap_or_default();
        let peers: Vec<u64> = region.peers.iter().map(|peer| peer.id).collect();
        let range = (region.start_key.to_vec(), region.end_key.to_vec());
        (region.id, range, (epoch.conf_ver, epoch.version), peers)
    };
    let shown: Vec<_> = regions.iter().map(shape).collect();
    let wanted = vec![
        (900, (vec![], boundary(b"g")), (1, 3), vec![901]),
        (910, (boundary(b"g"), boundary(b"p")), (1, 3), vec![911]),
        (REGION, (boundary(b"p"), vec![]), (1, 3), vec![1]),
    ];
    if shown != wanted {
        return broke(
            "a split returned the wrong regions",
            "r1 was split at g and p: r900 {901}, r910 {911} and r1 {1} must follow, at version 3",
            format!("the answer was {said}"),
        );
    }
    Ok(())
}

// graded: 3B after 3B.split_ready, seeds 4, chapter-3b.md#after-a-split
/// After a split, both regions serve their keys, and all replicas have the same data.
///
/// Hint: in which order do you enter the regions into the map? A new peer also needs a Raft state
/// in the log's file.
fn both_halves_serve(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut cluster = TestCluster::new(run, &StoreConfig::new(3, 3))?;
    cluster.settle()?;
    cluster.put(b"a", b"1")?;
    cluster.put(b"x", b"1")?;
    cluster.make(b"", Goal::Split(b"k".to_vec()))?;
    cluster.expect(b"a", Some(b"1"))?;
    cluster.expect(b"x", Some(b"1"))?;
    cluster.put(b"a", b"2")?;
    cluster.put(b"x", b"2")?;
    cluster.make(b"x", Goal::Split(b"r".to_vec()))?;
    for key in [b"a", b"n", b"x"] {
        cluster.put(key, b"3")?;
    }
    cluster.finish()
}

// graded: 3B after 3B.split_ready, seeds 4, chapter-3b.md#after-a-split
/// After a split, the new region has a leader at once, on the same store as the old region.
///
/// The new region is the left half, because the right half keeps the old id. Its peer on that store
/// campaigns immediately, and the others vote for it. Clients must not wait for an election
/// timeout.
fn the_new_region_has_a_leader_at_once(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut cluster = TestCluster::new(run, &StoreConfig::new(3, 3))?;
    let leader = cluster.settle()?;
    cluster.add_goal(b"", Goal::Split(b"k".to_vec()));
    let two = |world: &World<'_, '_>| {
        world.monitors().views().filter(|(_, view)| view.region != REGION).count() > 0
    };
    cluster.world.run_until(10 * SECOND, two)?;
    let since = cluster.world.now();
    let led = |world: &World<'_, '_>| {
        let regions = world.monitors().regions();
        regions.len() > 1 && regions.iter().all(|region| world.leader(*region) == Some(leader))
    };
    if cluster.world.run_until(150 * MS, led)? {
        return cluster.finish();
    }
    broke(
        "a region that was split off has no leader for an election timeout",
        format!("n{leader} led the old region when it applied the split, at {} ms", since / MS),
        "150 ms later, it does not lead both regions; an election takes at least 300 ms",
    )
}

// graded: 3B after 3B.split_ready, seeds 4, chapter-3b.md#a-client-has-not-heard
/// A request with an epoch from before a split is refused with `EpochNotMatch` and has no effect.
///
/// The error contains the current regions.
fn an_epoch_from_before_the_split_is_refused(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut cluster = TestCluster::new(run, &StoreConfig::new(1, 1))?;
    let leader = cluster.settle()?;
    let old = cluster.header(b"", leader);
    cluster.make(b"", Goal::Split(b"k".to_vec()))?;
    cluster.led(b"a")?;
    for key in [&b"a"[..], b"x"] {
        match cluster.command(leader, &put_command(old, key, b"old map"))? {
            CommandOutcome::Region(error) if error.epoch_not_match.is_some() => {
                let regions = error.epoch_not_match.map(|e| e.current_regions).unwrap_or_default();
                if regions.iter().all(|region| region.region_epoch == old.region_epoch) {
                    return broke(
                        "EpochNotMatch does not contain the current regions",
                        "the region was split after the request's epoch",
                        format!("it contains {}", notation::regions(&regions)),
                    );
                }
            }
            other => {
                return broke(
                    "a request with an old epoch was not refused",
                    "its version was 1, and a split has raised the version since",
                    format!("the answer was {other}"),
                );
            }
        }
    }
    cluster.expect(b"a", None)?;
    cluster.expect(b"x", None)?;
    cluster.finish()
}

// graded: 3B after 3B.split_ready, seeds 4, chapter-3b.md#the-epoch-changes-on-the-way
/// A write that comes after a split in the log never takes effect if it was proposed before the
/// split.
///
/// When it is applied, its key may belong to another region. All replicas must refuse it alike, and
/// its client must learn that it was not executed.
///
/// Hint: compare the epoch in the entry's header with the region *as the earlier entries have left
/// it*.
fn a_write_that_was_overtaken_by_a_split_never_happens(run: &mut Run<'_, Cluster>) -> Outcome {
    overtaken(run, true)
}

// graded: 3B after 3B.split_ready, seeds 4, chapter-3b.md#the-epoch-changes-on-the-way
/// A write without an epoch never takes effect if it follows a split that was applied after the
/// write was proposed.
///
/// Such a request comes from a client without a map. It is served by the current region. But if a
/// split comes before it in the log, it must be refused, too.
///
/// Hint: if the request has no epoch, which one must be in the entry's header?
fn a_write_without_an_epoch_is_overtaken_too(run: &mut Run<'_, Cluster>) -> Outcome {
    overtaken(run, false)
}

// graded: 3B after 3B.split_ready, seeds 4, chapter-3b.md#a-client-has-not-heard
/// A scan that began before a split returns either all keys of the old range or `EpochNotMatch`.
///
/// The region shrinks while the scan waits for its read index. A backward scan would then return
/// half of the keys, and look complete. `EpochNotMatch` tells the client the new regions.
fn a_read_across_a_split_sees_the_whole_range_or_nothing(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut cluster = TestCluster::new(run, &StoreConfig::new(3, 3))?;
    let leader = cluster.settle()?;
    for key in [b"a", b"x"] {
        cluster.put(key, b"1")?;
    }
    for other in (1..=3).filter(|node| *node != leader) {
        cluster.world.fault(Fault::SlowLink(leader, other, 20 * MS), None)?;
    }
    cluster.add_goal(b"", Goal::Split(b"k".to_vec()));
    let mut scans = Vec::new();
    for client in 0..50 {
        let op = Op::Scan { start: b"a".to_vec(), end: b"y".to_vec(), limit: 10 };
        if cluster.region(b"a").region_epoch.is_some_and(|epoch| epoch.version == 1) {
            scans.push(cluster.world.begin(20 + client, op, leader));
        }
        cluster.world.run_for(4 * MS)?;
    }
    cluster.world.run_for(3 * SECOND)?;
    for scan in scans {
        let end = cluster.world.ended(scan).cloned();
        if let Some(CallEnd::Answered(Answer::Retry(why))) = &end
            && why.contains("the key is not in region")
        {
            return broke(
                "a scan that waited during a split was served by the smaller region",
                "it was meant for the region before the split, so the answer is EpochNotMatch",
                format!("the answer is KeyNotInRegion: {why}"),
            );
        }
        if let Some(OpResult::Pairs(pairs)) = end.as_ref().and_then(|end| end.result())
            && pairs.len() != 2
        {
            return broke(
                "a scan across a split returned an incomplete result without an error",
                "a and x were written before, and the scan was sent to the region that had both",
                format!("it found {} pairs", pairs.len()),
            );
        }
    }
    cluster.fulfil(10 * SECOND)?;
    cluster.expect(b"a", Some(b"1"))
}

// graded: 3B after 3B.split_ready, seeds 4, chapter-3b.md#split
/// After a split and a power cut on all stores, both regions still have all their data.
fn halves_are_found_after_a_crash(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut cluster = TestCluster::new(run, &StoreConfig::new(3, 3))?;
    cluster.settle()?;
    cluster.put(b"a", b"1")?;
    cluster.put(b"x", b"1")?;
    cluster.make(b"", Goal::Split(b"k".to_vec()))?;
    for round in 0..2u8 {
        for node in 1..=3 {
            cluster.world.fault(Fault::Crash(Who::Node(node), Cut::Power), Some(SECOND / 2))?;
        }
        cluster.world.run_for(2 * SECOND)?;
        cluster.expect(b"a", Some(&[b'1' + round]))?;
        cluster.expect(b"x", Some(&[b'1' + round]))?;
        cluster.put(b"a", &[b'2' + round])?;
        cluster.put(b"x", &[b'2' + round])?;
    }
    cluster.finish()
}

// graded: 3B after 3B.split_ready, seeds 3, chapter-3b.md#storms
/// A power cut between any two effects of a store loses no acknowledged write while regions split.
///
/// Hint: write the data's part of the split first: both regions and the applied index in one
/// transaction. Then write the new region's Raft state. What does a restart find if the power fails
/// in between?
fn a_power_cut_at_any_point_of_a_split_loses_nothing(run: &mut Run<'_, Cluster>) -> Outcome {
    Scenario::new(StoreConfig::new(3, 3).setup(), cutting)
        .clients(2, 6)
        .length(3 * SECOND)
        .sweep(run, 8)
}

// graded: 3B after 3B.split_size, seeds 4, chapter-3b.md#the-middle
/// A region that exceeds the size limit is split near its middle.
///
/// Both parts have about half of the data. The test uses a region with a neighbour on each side.
///
/// Hint: look for half the size of its largest column family, and for a boundary that is truly
/// inside the region.
fn a_region_is_split_near_its_middle(run: &mut Run<'_, Cluster>) -> Outcome {
    let config = StoreConfig { split_bytes: 3_500, ..StoreConfig::new(1, 1) };
    let mut cluster = TestCluster::new(run, &config)?;
    cluster.settle()?;
    cluster.make(b"", Goal::Split(b"b".to_vec()))?;
    cluster.make(b"x", Goal::Split(b"x".to_vec()))?;
    let key = |number: u64| format!("key{number:02}").into_bytes();
    for number in 0..40 {
        cluster.put(&key(number), &[b'v'; 100])?;
    }
    cluster.world.run_for(10 * SECOND)?;
    let region = |number| cluster.region(&key(number)).id;
    let left = (0..40).filter(|&number| region(number) == region(0)).count();
    if !(12..=28).contains(&left) {
        return broke(
            "a region was not split near its middle",
            "it has 40 keys of the same size, more than 4000 bytes in all; the limit is 3500",
            format!("{left} of them are in the same region as the first key"),
        );
    }
    cluster.expect(&key(0), Some(&[b'v'; 100]))?;
    cluster.expect(&key(39), Some(&[b'v'; 100]))?;
    cluster.finish()
}

// graded: 3B after 3B.split_size, seeds 4, chapter-3b.md#the-middle
/// A region whose last key is very large is split before that key.
///
/// The middle of the data lies in the last key. A split after it would cut off nothing, because the
/// region ends there.
///
/// Hint: the boundary for a raw key comes directly after it. Is that boundary truly inside the
/// region? If there is none after the middle, use the last one before it.
fn a_region_is_split_before_a_large_last_key(run: &mut Run<'_, Cluster>) -> Outcome {
    let config = StoreConfig { split_bytes: 3_500, ..StoreConfig::new(1, 1) };
    let mut cluster = TestCluster::new(run, &config)?;
    cluster.settle()?;
    cluster.make(b"k", Goal::Split(b"k".to_vec()))?;
    for key in [b"a", b"b", b"c"] {
        cluster.put(key, &[b'v'; 300])?;
    }
    cluster.put(b"k", &[b'v'; 3_000])?;
    cluster.world.run_for(10 * SECOND)?;
    if cluster.region(b"a").id == cluster.region(b"k").id {
        return broke(
            "a region with a very large last key was not split",
            "three keys have 300 bytes each, and the last has 3000; the limit is 3500",
            "the first and the last key are still in the same region",
        );
    }
    cluster.expect(b"a", Some(&[b'v'; 300]))?;
    cluster.expect(b"k", Some(&[b'v'; 3_000]))?;
    cluster.finish()
}

// graded: 3B after 3B.split_size, seeds 4, chapter-3b.md#the-middle
/// A region that keeps growing is split again and again.
///
/// Hint: the number of bytes that were applied is a good enough estimate to decide when to measure
/// the region with a scan.
fn a_growing_region_is_split_repeatedly(run: &mut Run<'_, Cluster>) -> Outcome {
    let config = StoreConfig { split_bytes: 2_000, ..StoreConfig::new(1, 1) };
    let mut cluster = TestCluster::new(run, &config)?;
    cluster.settle()?;
    for number in 0..60u8 {
        let key = format!("key{number:02}");
        cluster.put(key.as_bytes(), &[b'v'; 100])?;
    }
    cluster.world.run_for(5 * SECOND)?;
    let regions = cluster.pd().regions();
    if regions < 3 {
        return broke(
            "a region grows without being split",
            "the limit is 2000 bytes, and 60 values of 100 bytes were written",
            format!("there are {regions} regions"),
        );
    }
    for number in [0, 30, 59u8] {
        let key = format!("key{number:02}");
        cluster.expect(key.as_bytes(), Some(&[b'v'; 100]))?;
    }
    cluster.finish()
}

// graded: 3B after 3B.split_ready, seeds 4, chapter-3b.md#split
/// Of two different splits on the two sides of a network partition, only one can be committed.
///
/// The old leader is cut off with one of four followers while it splits its region. The others
/// elect a new leader that does not know this split, and split the region elsewhere.
fn only_one_split_commits_during_a_partition(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut cluster = TestCluster::new(run, &StoreConfig::new(5, 5))?;
    let leader = cluster.settle()?;
    for key in [b"a", b"m", b"x"] {
        cluster.put(key, b"1")?;
    }
    let with = leader % 5 + 1;
    let others: Vec<u64> = (1..=5).filter(|node| *node != leader && *node != with).collect();
    let header = cluster.header(b"", leader);
    let parts = Fault::Partition(vec![vec![leader, with], others]);
    let apart = cluster.world.fault(parts, None)?;
    let splits = [(boundary(b"c"), 900, vec![901, 902, 903, 904, 905])];
    cluster.begin_command(leader, &split_command(header, &splits));
    cluster.add_goal(b"", Goal::Split(b"p".to_vec()));
    cluster.world.run_for(4 * SECOND)?;
    cluster.world.heal(apart)?;
    cluster.fulfil(10 * SECOND)?;
    for key in [b"a", b"m", b"x"] {
        cluster.expect(key, Some(b"1"))?;
        cluster.put(key, b"2")?;
    }
    cluster.finish()
}
