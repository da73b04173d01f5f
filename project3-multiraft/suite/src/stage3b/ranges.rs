//! The ranges of a store while a new peer is created, and after a snapshot.

use proto::eraftpb::{Message, MessageType};
use proto::metapb::Region;
use sim::cluster::protocol::{Cluster, Lane};
use sim::failure::Outcome;
use sim::harness::Run;

use crate::harness::store::bench::{Bench, SentSnapshot, config, ensure};
use crate::harness::store::member_steps::learner;
use crate::harness::store::pd::boundary;
use crate::harness::store::script::{
    CHILD, LEADER, ME, PARENT, at_conf_ver, child, header, heartbeat, parent, parent_with_learner,
    raft, right_half, tombstone, voter,
};
use crate::harness::store::test_cluster::split_command;

holes::graded_tests!(Cluster);

// graded: 3B after 3B.birth, chapter-3b.md#new-peers, since 0.1.12
/// An uninitialized peer is not in the store's map.
///
/// Its region has no range yet, and an empty start and end mean all keys.
///
/// Hint: a snapshot or a split enters the region later.
fn an_uninitialized_peer_is_not_in_the_map(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut bench = Bench::with(run, ME.store_id, config(&[]))?;
    bench.deliver(&heartbeat(&child(), voter(21, 1), voter(22, 2)))?;
    let fact = "an empty store got a heartbeat of r8, which ends at k";
    bench.expect_peer(CHILD, Some(22), "a leader's first message creates no peer", fact)?;
    bench.deliver(&heartbeat(&right_half(parent()), LEADER, ME))?;
    let fact = format!("{fact}; then one of r7, which starts at k");
    bench.expect_peer(PARENT, Some(ME.id), "no peer is created next to a peer without data", &fact)
}

// graded: 3B after 3B.birth, chapter-3b.md#room, since 0.1.11
/// A new peer gets its leader's messages if the range of its first message is free.
///
/// Hint: an empty start and an empty end mean all keys. Which range does the new peer remember?
fn a_new_peer_claims_only_its_own_range(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut bench = Bench::new(run, right_half(parent()))?;
    let (leader, new) = (voter(21, 1), voter(22, 2));
    bench.deliver(&heartbeat(&child(), leader, new))?;
    let fact = "the store has r7 from k on; a heartbeat of r8, which ends at k, arrived";
    bench.expect_peer(CHILD, Some(new.id), "a leader's first message creates no peer", fact)?;
    let log = Message { index: 5, log_term: 5, ..Default::default() };
    bench.deliver(&raft(&child(), leader, new, MessageType::MsgAppend, log))?;
    let what = "a new peer gets no messages, although its range is free";
    ensure(!bench.sent.is_empty(), what, fact, "the next append of r8 got no answer")
}

// graded: 3B after 3B.gate, chapter-3b.md#after-the-installation, since 0.1.11
/// If a snapshot makes a region smaller, a job removes the data of the lost range.
///
/// The store has missed a split. Nothing else would ever remove that data.
///
/// Hint: `installed` knows the region before and after. See `sweep_around`, which does
/// nothing until the map has the new range.
fn a_range_that_a_snapshot_takes_away_is_cleared(run: &mut Run<'_, Cluster>) -> Outcome {
    let snapshot = SentSnapshot::of(run, &right_half(parent_with_learner()), b"x")?;
    expect_cleared(run, snapshot, "r7 had all keys, and got a snapshot in which it starts at k")
}

// graded: 3B after 3B.gate, chapter-3b.md#after-the-installation, since 0.1.17
/// If a snapshot takes away the end of a region's range, the data there is removed, too.
///
/// Hint: `sweep_around` looks at both sides.
fn the_end_of_a_range_that_a_snapshot_takes_away_is_cleared(run: &mut Run<'_, Cluster>) -> Outcome {
    let Region { end_key, region_epoch, .. } = child();
    let left_half = Region { end_key, region_epoch, ..parent_with_learner() };
    let snapshot = SentSnapshot::of(run, &left_half, b"a")?;
    expect_cleared(run, snapshot, "r7 had all keys, and got a snapshot in which it ends at k")
}

/// Checks that a job follows the installation of this snapshot on a peer with all keys.
fn expect_cleared(run: &mut Run<'_, Cluster>, snapshot: SentSnapshot, fact: &str) -> Outcome {
    let mut bench = Bench::new(run, parent_with_learner())?;
    bench.stalled = Some(Lane::Region);
    bench.receive(snapshot)?;
    ensure(bench.finish_stalled_job()?, "a snapshot was not installed", fact, bench.shown(PARENT))?;
    let what = "the data of a range that a region has lost stays on the store";
    ensure(bench.finish_stalled_job()?, what, fact, "no job follows the installation")
}

// graded: 3B after 3B.destroy, chapter-3b.md#removal, since 0.1.11
/// A peer that learns of its removal during an installation is destroyed when that ends.
///
/// Hint: `destroy` must wait for the installation, so it postpones itself. Which code resumes it?
fn a_peer_that_was_removed_during_its_installation_is_destroyed(
    run: &mut Run<'_, Cluster>,
) -> Outcome {
    let snapshot = SentSnapshot::of(run, &parent_with_learner(), b"x")?;
    let mut bench = Bench::with(run, ME.store_id, config(&[]))?;
    bench.stalled = Some(Lane::Region);
    bench.receive(snapshot)?;
    bench.deliver(&tombstone(&at_conf_ver(parent(), 4), ME))?;
    let fact = "peer 12 was told of its removal while its snapshot was being installed";
    bench.stalled = None;
    bench.settle()?;
    bench.expect_peer(PARENT, None, "a removed peer is not destroyed", fact)
}

// graded: 3B after 3B.split_ready, chapter-3b.md#a-range-is-claimed, since 0.1.11
/// Once a snapshot is installed, only the map decides whether its range is free.
///
/// The region may be split later. Its old claim would then refuse every snapshot of the other half.
///
/// Hint: `installed` must end the claim.
fn a_claim_ends_with_its_installation(run: &mut Run<'_, Cluster>) -> Outcome {
    let half = Region { peers: vec![voter(21, 1), learner(22, 2)], ..child() };
    let of_whole = SentSnapshot::of(run, &parent_with_learner(), b"x")?;
    let of_half = SentSnapshot::of(run, &half, b"a")?;
    let mut bench = Bench::with(run, ME.store_id, config(&[]))?;
    bench.receive(of_whole)?;
    bench.apply(&[split_command(header(&parent()), &[(boundary(b"k"), CHILD, vec![21, 22])])])?;
    let fact = "r7 came as a snapshot, and was split; then the new r8 got a snapshot, too";
    bench.expect_peer(CHILD, Some(22), "a split creates no peer", fact)?;
    let applied = |bench: &Bench<'_, '_>| bench.view(CHILD).map_or(0, |view| view.applied);
    let before = applied(&bench);
    bench.receive(of_half)?;
    let what = "a snapshot was refused, although no other region has its range";
    ensure(applied(&bench) > before, what, fact, bench.shown(CHILD))
}
