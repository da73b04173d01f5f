//! The place of a destroyed peer is used again: its region id by a newer peer, and its range by
//! another region.

use proto::eraftpb::ConfChangeType::{AddNode, RemoveNode};
use proto::metapb::Region;
use proto::raft_cmdpb::RaftCmdRequest;
use sim::cluster::protocol::{Cluster, Event, Lane};
use sim::failure::Outcome;
use sim::harness::Run;

use crate::harness::store::bench::{Bench, SentSnapshot, arrival, ensure};
use crate::harness::store::member_steps::learner;
use crate::harness::store::script::{
    CHILD, LEADER, ME, OTHER, PARENT, at_conf_ver, change, child, heartbeat, parent, tombstone,
    vote_request, voter,
};

holes::graded_tests!(Cluster);

// graded: 3B after 3B.destroy, chapter-3b.md#new-peers, since 0.1.4
/// A region gets a new peer on a store only after the log and the data of its old peer are removed.
///
/// Otherwise the removal would delete the new peer's vote or data.
///
/// Hint: `is_removing_data`.
fn no_peer_is_created_until_the_old_one_is_removed(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut bench = Bench::new(run, parent())?;
    let message = heartbeat(&at_conf_ver(parent(), 5), LEADER, voter(15, 2));
    bench.stalled = Some(Lane::Region);
    bench.together(vec![arrival(&message), arrival(&message)])?;
    let fact = "the store had peer 12, and got two heartbeats for peer 15 in one round";
    let what = match bench.view(PARENT) {
        Some(view) if view.peer == ME.id => {
            "a message for a newer peer does not destroy the old one"
        }
        _ => "a new peer is created while the old peer's data is still being removed",
    };
    bench.expect_peer(PARENT, None, what, fact)?;
    bench.stalled = None;
    bench.settle()?;
    bench.deliver(&message)?;
    bench.expect_peer(
        PARENT,
        Some(15),
        "a region gets no new peer after its old one was destroyed",
        "peer 12 was destroyed, all jobs have run, and a heartbeat for peer 15 arrived",
    )
}

// graded: 3B after 3B.destroy, chapter-3b.md#new-peers, since 0.1.17
/// No message creates a peer that came before one that was destroyed here.
///
/// A tombstone names only the last peer of its region. Earlier peers have smaller ids, and their
/// votes are forgotten, too.
///
/// Hint: `died_here`.
fn an_earlier_peer_than_the_destroyed_one_is_not_created(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut bench = Bench::new(run, parent())?;
    bench.apply(&[change(3, RemoveNode, ME)])?;
    bench.deliver(&vote_request(&at_conf_ver(parent(), 1), LEADER, voter(10, 2)))?;
    let fact = "peer 12 was destroyed; then a late vote request for peer 10 arrived";
    bench.expect_peer(PARENT, None, "a removed peer exists again", fact)
}

// graded: 3B after 3B.destroy, chapter-3b.md#removal, since 0.1.4
/// Another region can use the range of a destroyed peer.
///
/// Hint: `close_peer` removes a peer from all of the store's tables.
fn a_destroyed_peer_frees_its_range(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut bench = Bench::new(run, parent())?;
    bench.apply(&[change(3, RemoveNode, ME)])?;
    bench.deliver(&heartbeat(&child(), voter(21, 1), voter(22, 2)))?;
    bench.expect_peer(
        CHILD,
        Some(22),
        "no peer is created in the range of a destroyed peer",
        "the peer of r7 applied its removal; then a heartbeat of r8 arrived, inside r7's old range",
    )
}

// graded: 3B after 3B.restart, chapter-3b.md#removal, since 0.1.4
/// Once a tombstone is committed, no power cut brings back the peer or its vote.
///
/// Hint: the tombstone and the clearing of the log each need a sync. `mend` finishes the rest.
fn a_removal_is_complete_after_any_power_cut(run: &mut Run<'_, Cluster>) -> Outcome {
    for (jobs, step) in [(1, "the tombstone's commit"), (3, "the removal of the data")] {
        let mut bench = Bench::new(run, parent())?;
        bench.deliver(&vote_request(&parent(), OTHER, ME))?;
        bench.input(arrival(&tombstone(&at_conf_ver(parent(), 4), ME)))?;
        for _ in 0..jobs {
            bench.finish_job()?;
        }
        bench.power_cut()?;
        let fact =
            format!("peer 12 voted and was told of its removal; the power failed after {step}");
        bench.expect_peer(PARENT, None, "a destroyed peer exists again after a restart", &fact)?;
        bench.deliver(&heartbeat(&at_conf_ver(parent(), 5), LEADER, voter(15, 2)))?;
        let vote = bench.view(PARENT).map_or(0, |view| view.vote);
        let what = "a new peer has the vote of a destroyed one";
        ensure(vote == 0, what, fact, format!("the next peer starts with a vote for {vote}"))?;
    }
    Ok(())
}

// graded: 3B after 3B.restart, chapter-3b.md#a-change-is-durable-first, since 0.1.17
/// The commit that applies a peer's own removal also has its tombstone.
///
/// The power may fail before `destroy` runs. The restart must not find a living peer of a region
/// that has no member on this store.
///
/// Hint: which `PeerState` does `conf_change` write when `self.own` no longer finds the peer?
fn a_removal_and_its_tombstone_are_one_commit(run: &mut Run<'_, Cluster>) -> Outcome {
    let fact = "peer 12 applied `remove 12`, and the power failed right after that commit";
    expect_gone_after_one_commit(run, &[change(3, RemoveNode, ME)], fact)
}

// graded: 3B after 3B.restart, chapter-3b.md#a-change-is-durable-first, since 0.1.4
/// A peer executes no change of members that follows its own removal in the log.
///
/// The change could add a new peer on the same store, and would overwrite the tombstone.
///
/// Hint: `self.own` fails if an earlier entry has removed the peer.
fn a_removed_peer_applies_no_later_change(run: &mut Run<'_, Cluster>) -> Outcome {
    let changes = [change(3, RemoveNode, ME), change(4, AddNode, voter(15, 2))];
    let fact = "peer 12 got `remove 12` and `add 15 on s2` in one round; then the power failed";
    expect_gone_after_one_commit(run, &changes, fact)
}

/// Checks that the store has no peer after these changes and a power cut.
fn expect_gone_after_one_commit(
    run: &mut Run<'_, Cluster>,
    changes: &[RaftCmdRequest],
    fact: &str,
) -> Outcome {
    let mut bench = Bench::new(run, parent())?;
    bench.stalled = Some(Lane::Apply);
    bench.apply(changes)?;
    // Only the commit of these entries reaches the disk.
    bench.stalled = None;
    bench.finish_job()?;
    bench.power_cut()?;
    bench.expect_peer(
        PARENT,
        None,
        "a store has a peer again after its removal and a restart",
        fact,
    )
}

// graded: 3B after 3B.restart, chapter-3b.md#restart, since 0.1.4
/// A restart removes no data for a peer whose destruction was finished.
///
/// Another region may own the tombstone's range by now.
///
/// Hint: what shows that a destruction is unfinished? See the top of `death.rs`.
fn a_restart_keeps_new_data_in_the_range_of_a_tombstone(run: &mut Run<'_, Cluster>) -> Outcome {
    let region = Region { peers: vec![voter(21, 1), learner(22, 2)], ..child() };
    let snapshot = SentSnapshot::of(run, &region, b"a")?;
    let mut bench = Bench::new(run, parent())?;
    bench.apply(&[change(3, RemoveNode, ME)])?;
    bench.receive(snapshot)?;
    let fact = "the peer of r7 was destroyed; then r8 sent a snapshot inside r7's old range";
    let before = digest(&mut bench)?;
    ensure(before.is_some(), "a snapshot was not installed", fact, bench.shown(CHILD))?;
    bench.power_cut()?;
    ensure(
        digest(&mut bench)? == before,
        "a restart has changed the data of a region in a destroyed peer's range",
        fact,
        "after a restart, r8 no longer has the data of its snapshot",
    )
}

/// Returns the digest of the child's data, if it has any.
fn digest(bench: &mut Bench<'_, '_>) -> Outcome<Option<u64>> {
    bench.input(Event::Look)?;
    Ok(bench.view(CHILD).and_then(|view| view.digest))
}
