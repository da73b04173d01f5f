//! Membership changes: peers are created by messages, filled by snapshots, and destroyed.

use proto::eraftpb::ConfChangeType;
use proto::metapb::Peer;
use sim::cluster::faults::{Cut, Fault, Who};
use sim::cluster::protocol::Cluster;
use sim::cluster::setup::{MS, SECOND};
use sim::failure::Outcome;
use sim::harness::Run;
use sim::history::{Op, OpResult};

use crate::harness::notation;
use crate::harness::store::config::StoreConfig;
use crate::harness::store::member_steps::{caught_up, gone, is_not_recreated, learner, on};
use crate::harness::store::pd::Goal;
use crate::harness::store::test_cluster::{
    CommandOutcome, REGION, TestCluster, broke, change_command, epoch,
};

holes::graded_tests!(Cluster);

// graded: 3B after 3B.conf_change, seeds 4, chapter-3b.md#members
/// An applied membership change is in the region and raises `conf_ver` by one, but not the version.
///
/// The version counts changes of the range. The answer to the change contains the changed region.
///
/// Hint: an entry of type `EntryConfChange` carries the whole command, so each replica knows the
/// new peer's store.
fn an_applied_change_updates_the_region(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut cluster = TestCluster::new(run, &StoreConfig::new(1, 1))?;
    let leader = cluster.settle()?;
    cluster.put(b"a", b"0")?;
    let header = cluster.header(b"", leader);
    // The type of the change decides the new role, not the role in the named peer.
    let named = Peer { role: 0, ..learner(40, 9) };
    let command = change_command(header, ConfChangeType::AddLearnerNode, named);
    let said = cluster.command(leader, &command)?;
    let answer = said.regions().pop();
    let after = answer.as_ref().and_then(|region| region.region_epoch).unwrap_or_default();
    let there = answer.is_some_and(|region| region.peers.contains(&learner(40, 9)));
    if !there || (after.conf_ver, after.version) != (2, 1) {
        return broke(
            "the answer to an applied membership change lacks the change",
            "a learner, peer 40 on store 9, was added to a region at epoch 1:1",
            format!("the answer must have the region with this peer at 2:1; it was {said}"),
        );
    }
    let view = cluster.view(1, REGION).cloned().unwrap_or_default();
    if (view.epoch, view.learners.len()) != ((2, 1), 1) {
        return broke(
            "an applied membership change is missing in Raft's members or in the region",
            "a learner was added, and the answer said so",
            format!(
                "the store shows epoch {}:{} and {}",
                view.epoch.0,
                view.epoch.1,
                notation::members(&view)
            ),
        );
    }
    cluster.put(b"a", b"1")?;
    cluster.expect(b"a", Some(b"1"))?;
    // This must come last: afterwards, one of the two voters is on a store that does not exist.
    let voter = Peer { id: 41, store_id: 8, ..Default::default() };
    let named = learner(voter.id, voter.store_id);
    let command = change_command(cluster.header(b"", leader), ConfChangeType::AddNode, named);
    let said = cluster.command(leader, &command)?;
    let CommandOutcome::Done(response) = &said else {
        return broke(
            "a second membership change failed: it must see the region that the first has left",
            "a voter, peer 41 on store 8, was added to a region with one voter and a learner",
            format!("the answer was {said}"),
        );
    };
    let region =
        response.admin_response.as_ref().and_then(|a| a.change_peer.as_ref()?.region.as_ref());
    if region.is_none_or(|region| !region.peers.contains(&voter)) {
        return broke(
            "a new peer has the wrong role",
            "AddNode adds a voter, whatever role the request's peer has",
            format!(
                "the answer's region must contain voter 41; it is {}",
                notation::regions(region)
            ),
        );
    }
    Ok(())
}

// graded: 3B after 3B.conf_apply, seeds 4, chapter-3b.md#members
/// A change that is invalid or already in effect is refused and does not raise the epoch.
///
/// If the epoch rises without a change, all clients' maps become out of date for nothing.
fn a_change_without_effect_does_not_raise_the_epoch(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut cluster = TestCluster::new(run, &StoreConfig::new(1, 1))?;
    let leader = cluster.settle()?;
    cluster.put(b"a", b"1")?;
    let peer = |id, store_id| Peer { id, store_id, ..Default::default() };
    let cases = [
        ("add a voter that exists already", ConfChangeType::AddNode, peer(1, 1)),
        ("add a second peer to a store", ConfChangeType::AddNode, peer(50, 1)),
        ("remove a peer that is not a member", ConfChangeType::RemoveNode, peer(60, 7)),
        ("remove a peer with the wrong id", ConfChangeType::RemoveNode, peer(61, 1)),
        ("remove the last voter", ConfChangeType::RemoveNode, peer(1, 1)),
        ("add a peer without an id", ConfChangeType::AddLearnerNode, peer(0, 7)),
        ("add a peer on no store", ConfChangeType::AddLearnerNode, peer(62, 0)),
    ];
    let mut accepted = Vec::new();
    for (what, kind, peer) in cases {
        let header = cluster.header(b"", leader);
        let said = cluster.command(leader, &change_command(header, kind, peer))?;
        let now = cluster.epoch(REGION);
        if !matches!(said, CommandOutcome::Refused(_)) || now != (1, 1) {
            accepted.push(what);
            // The remaining cases need an unchanged region.
            drop(cluster);
            cluster = TestCluster::new(run, &StoreConfig::new(1, 1))?;
            cluster.settle()?;
        }
    }
    if !accepted.is_empty() {
        return broke(
            "a change that must be refused was accepted, or has raised the epoch",
            "the region's only member is voter 1 on s1",
            format!("not refused: {}", accepted.join("; ")),
        );
    }
    cluster.finish()
}

// graded: 3B after 3B.conf_change, seeds 4, chapter-3b.md#members
/// A membership change for another `conf_ver` is refused with `EpochNotMatch`.
///
/// Otherwise a late command could change other members than it was made for. For the scheduler's
/// orders, this is a second guard.
fn a_change_with_a_stale_conf_ver_is_refused(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut cluster = TestCluster::new(run, &StoreConfig::new(1, 1))?;
    let leader = cluster.settle()?;
    cluster.put(b"a", b"0")?;
    let old = cluster.header(b"", leader);
    let first = change_command(old, ConfChangeType::AddLearnerNode, learner(40, 8));
    let CommandOutcome::Done(_) = cluster.command(leader, &first)? else {
        return broke(
            "a valid membership change was refused",
            "a learner was added to the first region",
            "the change was for the current epoch, 1:1",
        );
    };
    let second = change_command(old, ConfChangeType::AddLearnerNode, learner(41, 9));
    match cluster.command(leader, &second)? {
        CommandOutcome::Region(error) if error.epoch_not_match.is_some() => {}
        other => {
            return broke(
                "a membership change for an old conf_ver was accepted",
                "the change was for conf_ver 1; an earlier change had raised it to 2",
                format!("the answer was {other}"),
            );
        }
    }
    let ahead = proto::raft_cmdpb::RaftRequestHeader { region_epoch: Some(epoch(9, 1)), ..old };
    let third = change_command(ahead, ConfChangeType::AddLearnerNode, learner(41, 9));
    match cluster.command(leader, &third)? {
        CommandOutcome::Region(error) if error.epoch_not_match.is_some() => Ok(()),
        other => broke(
            "a membership change for a future conf_ver was accepted",
            "conf_ver is 2, and the change was for 9",
            format!("the answer was {other}"),
        ),
    }
}

// graded: 3B after 3B.birth, seeds 4, chapter-3b.md#new-peers
/// The first message of a leader to a store that does not know the region creates a peer there.
///
/// The new peer has the id in the message. It has no range, no log and no vote yet.
///
/// Hint: which messages does `admit` pass to `maybe_born`?
fn the_first_message_of_a_leader_creates_a_peer(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut cluster = TestCluster::new(run, &StoreConfig::new(4, 3))?;
    cluster.settle()?;
    cluster.put(b"a", b"1")?;
    // Store 4 cannot send, so it gets no snapshot either.
    cluster.world.fault(Fault::Half(Who::Node(4), true), None)?;
    cluster.make(b"", Goal::Add(4))?;
    cluster.world.run_for(2 * SECOND)?;
    let id = cluster.region(b"").peers.iter().find(|peer| peer.store_id == 4).map(|peer| peer.id);
    let shown = cluster.view(4, REGION).map(|view| (view.peer, view.range.clone(), view.last));
    if id.is_some() && shown == id.map(|id| (id, None, 0)) {
        return Ok(());
    }
    broke(
        "a leader's first message did not create a peer",
        format!("{} was added on n4, which can receive but not send", notation::peer_id(id)),
        format!("n4 shows {}", cluster.shown(4, REGION)),
    )
}

// graded: 3B after 3B.gate, seeds 4, chapter-3b.md#new-peers
/// A new member on a store that does not know the region gets all data.
///
/// The leader's first message creates an empty peer, and the leader's snapshot fills it.
///
/// Hint: an uninitialized peer knows no members. Does `admit` let its leader's messages pass?
fn a_new_peer_is_created_and_gets_all_data(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut cluster = TestCluster::new(run, &StoreConfig::new(2, 1))?;
    cluster.settle()?;
    cluster.put(b"a", b"1")?;
    cluster.make(b"", Goal::Add(2))?;
    caught_up(&mut cluster, 2)?;
    cluster.put(b"b", b"2")?;
    cluster.expect(b"a", Some(b"1"))?;
    cluster.finish()
}

// graded: 3B after 3B.gate, seeds 4, chapter-3b.md#members
/// A learner gets all data, and can then be promoted to a voter without a new peer.
fn a_learner_is_promoted(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut cluster = TestCluster::new(run, &StoreConfig::new(2, 1))?;
    cluster.settle()?;
    cluster.put(b"a", b"1")?;
    cluster.make(b"", Goal::AddLearner(2))?;
    caught_up(&mut cluster, 2)?;
    let peer = on(&cluster, 2);
    cluster.make(b"", Goal::Add(2))?;
    cluster.put(b"b", b"2")?;
    let voters = cluster.view(1, REGION).map_or(0, |view| view.voters.len());
    if voters != 2 || on(&cluster, 2) != peer {
        return broke(
            "a learner was not promoted",
            format!(
                "{} on store 2 was a learner, and then added as a voter",
                notation::peer_id(peer)
            ),
            format!("there are {voters} voters, and store 2 has {}", cluster.shown(2, REGION)),
        );
    }
    cluster.finish()
}

// graded: 3B after 3B.admit, seeds 4, chapter-3b.md#orders-and-reports
/// Leadership goes to the store that the scheduler orders.
///
/// Hint: `TransferLeader` is not a log entry. The node acts on it at once.
fn leadership_goes_where_the_scheduler_wants_it(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut cluster = TestCluster::new(run, &StoreConfig::new(3, 3))?;
    cluster.settle()?;
    for store in [3, 1, 2, 3] {
        cluster.make(b"", Goal::Lead(store))?;
        cluster.put(b"a", &[b'0' + u8::try_from(store).unwrap_or(0)])?;
    }
    cluster.expect(b"a", Some(b"3"))?;
    cluster.finish()
}

// graded: 3B after 3B.admit, seeds 4, chapter-3b.md#orders-and-reports
/// A leader does not hand over to a member from which it hears nothing.
///
/// During a transfer the leader refuses proposals, so waiting for a silent member would stop all
/// writes. The scheduler repeats its order. When the member is back, the leader hands over.
///
/// Hint: this code is given. Does `admit` let each member's messages pass?
fn leadership_is_not_offered_to_a_silent_member(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut cluster = TestCluster::new(run, &StoreConfig::new(3, 3))?;
    cluster.settle()?;
    cluster.make(b"", Goal::Lead(1))?;
    cluster.put(b"a", b"0")?;
    let away = cluster.world.fault(Fault::Isolate(Who::Node(3)), None)?;
    cluster.world.run_for(2 * SECOND)?;
    cluster.add_goal(b"", Goal::Lead(3));
    for round in 0..20u8 {
        cluster.world.run_for(SECOND / 5)?;
        let end = cluster.world.call(1, Op::Put(b"a".to_vec(), vec![round]), 1)?;
        if end.result() != Some(&OpResult::Written) {
            return broke(
                "a region stops its writes to wait for a store that is cut off",
                "n1 leads with n2; n3 was cut off two seconds ago, and the scheduler wants it to \
                 lead"
                    .to_owned(),
                format!("write {round} of twenty failed at n1: {}", notation::call_end(&end)),
            );
        }
    }
    cluster.world.heal(away)?;
    cluster.fulfil(10 * SECOND)?;
    cluster.expect(b"a", Some(&[19]))?;
    cluster.finish()
}

// graded: 3B after 3B.restart, seeds 4, chapter-3b.md#removal
/// A peer that has applied its own removal is destroyed, and a restart does not bring it back.
///
/// Only a tombstone stays. The log and the data are deleted.
///
/// Hint: write the tombstone first, durably. And what happens to the region in the store's map?
fn a_removed_peer_is_gone(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut cluster = TestCluster::new(run, &StoreConfig::new(3, 3))?;
    cluster.settle()?;
    cluster.put(b"a", b"1")?;
    let leader = cluster.settle()?;
    let victim = leader % 3 + 1;
    cluster.make(b"", Goal::Remove(victim))?;
    gone(&mut cluster, victim, 5 * SECOND)?;
    cluster.world.fault(Fault::Crash(Who::Node(victim), Cut::Power), Some(SECOND / 2))?;
    cluster.world.run_for(2 * SECOND)?;
    if let Some(view) = cluster.view(victim, REGION) {
        return broke(
            "a destroyed peer exists again after a restart",
            format!("n{victim} had destroyed its peer"),
            format!("after a power cut it shows {}", notation::view(Some(view))),
        );
    }
    cluster.expect(b"a", Some(b"1"))?;
    cluster.finish()
}

// graded: 3B after 3B.restart, seeds 4, chapter-3b.md#removal
/// A peer that is added after a removal gets a new id and starts empty.
///
/// An old log, vote or data under the new id would be wrong.
///
/// Hint: what is left in `raft.redb` for the new peer when the old peer is destroyed?
fn a_removed_peer_comes_back_with_a_new_id(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut cluster = TestCluster::new(run, &StoreConfig::new(3, 3))?;
    cluster.settle()?;
    cluster.put(b"a", b"1")?;
    cluster.put(b"b", b"1")?;
    cluster.make(b"", Goal::Lead(1))?;
    for round in 0..3u8 {
        let before = on(&cluster, 3);
        cluster.make(b"", Goal::Remove(3))?;
        gone(&mut cluster, 3, 5 * SECOND)?;
        cluster.put(b"a", &[b'2' + round])?;
        if round == 1 {
            cluster.world.fault(Fault::Crash(Who::Node(3), Cut::Power), Some(SECOND / 2))?;
        }
        cluster.make(b"", Goal::Add(3))?;
        caught_up(&mut cluster, 3)?;
        if on(&cluster, 3) == before {
            return broke(
                "a removed peer exists again",
                format!(
                    "{} was removed from store 3, and another one was added there",
                    notation::peer_id(before)
                ),
                "store 3 still shows the old peer",
            );
        }
    }
    cluster.make(b"", Goal::Lead(3))?;
    cluster.expect(b"a", Some(b"4"))?;
    cluster.finish()
}

// graded: 3B after 3B.destroy, seeds 4, chapter-3b.md#removal
/// A region continues to serve clients after its leader was removed.
fn a_region_still_serves_after_its_leader_is_removed(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut cluster = TestCluster::new(run, &StoreConfig::new(4, 4))?;
    for round in 0..2u8 {
        let leader = cluster.settle()?;
        cluster.put(b"a", &[b'0' + round])?;
        cluster.make(b"", Goal::Remove(leader))?;
        gone(&mut cluster, leader, 10 * SECOND)?;
        cluster.expect(b"a", Some(&[b'0' + round]))?;
    }
    cluster.finish()
}

// graded: 3B after 3B.destroy, seeds 4, chapter-3b.md#the-leader-of-two-members
/// The leader of a region with two members can be removed, and the other member serves the region.
///
/// The leader has to hand over first. Otherwise the other member might never learn that the change
/// was committed, and could not win an election without the removed peer.
fn the_leader_of_two_members_can_be_removed(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut cluster = TestCluster::new(run, &StoreConfig::new(2, 2))?;
    let leader = cluster.settle()?;
    cluster.put(b"a", b"1")?;
    cluster.make(b"", Goal::Remove(leader))?;
    gone(&mut cluster, leader, 10 * SECOND)?;
    cluster.put(b"a", b"2")?;
    cluster.expect(b"a", Some(b"2"))?;
    cluster.finish()
}

// graded: 3B after 3B.destroy, seeds 4, chapter-3b.md#late-messages
/// A peer that was removed while it was cut off is destroyed when it comes back, and the region
/// keeps its leader.
///
/// The peer comes back with an old log and campaigns with its old members. The current members must
/// tell it that it was removed.
///
/// Hint: the sender is not a member, and its `conf_ver` is smaller than ours. What is the answer?
fn a_peer_that_was_removed_while_away_learns_of_it(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut cluster = TestCluster::new(run, &StoreConfig::new(3, 3))?;
    let leader = cluster.settle()?;
    cluster.put(b"a", b"1")?;
    let victim = leader % 3 + 1;
    let away = cluster.world.fault(Fault::Isolate(Who::Node(victim)), None)?;
    cluster.put(b"a", b"2")?;
    cluster.make(b"", Goal::Remove(victim))?;
    cluster.put(b"a", b"3")?;
    cluster.world.heal(away)?;
    gone(&mut cluster, victim, 10 * SECOND)?;
    cluster.expect(b"a", Some(b"3"))?;
    cluster.finish()
}

// graded: 3B after 3B.destroy, seeds 4, chapter-3b.md#late-messages
/// A removed peer that only campaigns is destroyed, too.
///
/// In this test, peers never ask whether they are still members. So a member that gets a removed
/// peer's request for a vote must report the removal. Otherwise the peer would campaign forever.
///
/// Hint: the sender is not a member, and its `conf_ver` is smaller than ours.
fn a_removed_peer_that_campaigns_is_destroyed(run: &mut Run<'_, Cluster>) -> Outcome {
    let config = StoreConfig { stale_ticks: 0, ..StoreConfig::new(3, 3) };
    let mut cluster = TestCluster::new(run, &config)?;
    cluster.make(b"", Goal::Lead(1))?;
    cluster.put(b"a", b"1")?;
    let away = cluster.world.fault(Fault::Isolate(Who::Node(3)), None)?;
    cluster.make(b"", Goal::Remove(3))?;
    cluster.put(b"a", b"2")?;
    cluster.world.heal(away)?;
    gone(&mut cluster, 3, 10 * SECOND)?;
    cluster.expect(b"a", Some(b"2"))?;
    cluster.finish()
}

// graded: 3B after 3B.destroy, seeds 4, chapter-3b.md#a-tombstone-answers
/// A removed peer is destroyed even if it can only reach the tombstone of another removed peer.
///
/// The tombstone knows the members at its own epoch, so it can tell the peer.
///
/// Hint: the sender is not among the members in the tombstone, and its `conf_ver` is smaller.
fn a_tombstone_tells_a_peer_of_its_removal(run: &mut Run<'_, Cluster>) -> Outcome {
    let config = StoreConfig { stale_ticks: 0, ..StoreConfig::new(4, 3) };
    let mut cluster = TestCluster::new(run, &config)?;
    cluster.make(b"", Goal::Lead(2))?;
    cluster.put(b"a", b"1")?;
    let away = cluster.world.fault(Fault::Isolate(Who::Node(3)), None)?;
    cluster.make(b"", Goal::Remove(3))?;
    cluster.make(b"", Goal::Add(4))?;
    cluster.make(b"", Goal::Remove(1))?;
    gone(&mut cluster, 1, 10 * SECOND)?;
    let apart = cluster.world.fault(Fault::Partition(vec![vec![1, 3], vec![2, 4]]), None)?;
    cluster.world.heal(away)?;
    gone(&mut cluster, 3, 10 * SECOND)?;
    cluster.world.heal(apart)?;
    cluster.expect(b"a", Some(b"1"))?;
    cluster.finish()
}

// graded: 3B after 3B.destroy, seeds 4, chapter-3b.md#new-peers
/// A destroyed peer is never created again by a request for its vote.
///
/// A member that is behind may not know about the removal, and still asks the destroyed peer. A new
/// peer with the same id would have an empty log and no memory of its votes. The two could elect a
/// second leader.
///
/// Hint: a destroyed peer leaves a tombstone. What does the tombstone say about the receiver?
fn a_destroyed_peer_does_not_vote(run: &mut Run<'_, Cluster>) -> Outcome {
    let cluster = TestCluster::new(run, &StoreConfig::new(3, 3))?;
    let fact = "n3 has destroyed its peer of the region, which was removed";
    is_not_recreated(cluster, None, fact)
}

// graded: 3B after 3B.restart, seeds 4, chapter-3b.md#a-change-is-durable-first
/// A peer that has applied its removal before a power cut is never created again.
///
/// The power fails before the store has finished destroying the peer. After the restart, only the
/// tombstone in the removal's commit shows which peer was destroyed here. A member that is behind
/// may still ask it for a vote.
///
/// Hint: a peer that applies its own removal writes a tombstone. Does the tombstone name the peer?
fn a_removed_peer_does_not_vote_after_a_power_cut(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut setup = StoreConfig::new(3, 3).setup();
    setup.times.apply = (20 * MS, 30 * MS);
    let fact = "n3 had durably applied the removal of its peer when its power was cut";
    is_not_recreated(TestCluster::with(run, setup)?, Some(Cut::Power), fact)
}

// graded: 3B after 3B.destroy, seeds 4, chapter-3b.md#removal
/// An empty peer is destroyed if it was removed before it got any data.
///
/// The store could receive but not send. So the peer was created but never got a snapshot. It has
/// no members to ask, only the sender of the message that created it.
fn a_removed_peer_without_data_is_destroyed(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut cluster = TestCluster::new(run, &StoreConfig::new(4, 3))?;
    cluster.settle()?;
    cluster.put(b"a", b"1")?;
    // Store 4 cannot send, so it gets no snapshot either.
    let mute = cluster.world.fault(Fault::Half(Who::Node(4), true), None)?;
    cluster.make(b"", Goal::Add(4))?;
    let created = cluster.world.run_until(5 * SECOND, |world| world.view(4, REGION).is_some())?;
    if !created {
        return broke(
            "a leader's first message did not create a peer",
            "a member was added on n4, which can receive messages",
            "five seconds later n4 has no peer",
        );
    }
    cluster.make(b"", Goal::Remove(4))?;
    cluster.world.heal(mute)?;
    gone(&mut cluster, 4, 10 * SECOND)?;
    cluster.put(b"a", b"2")?;
    cluster.finish()
}

// graded: 3B after 3B.destroy, seeds 4, chapter-3b.md#removal
/// All peers of a region can move to other stores, one by one, without interrupting clients.
fn all_peers_move_to_other_stores(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut cluster = TestCluster::new(run, &StoreConfig::new(6, 3))?;
    cluster.settle()?;
    cluster.put(b"a", b"1")?;
    for (from, to) in [(1, 4), (2, 5), (3, 6)] {
        cluster.make(b"", Goal::Add(to))?;
        cluster.put(b"b", &[b'0' + u8::try_from(to).unwrap_or(0)])?;
        cluster.make(b"", Goal::Remove(from))?;
        cluster.expect(b"a", Some(b"1"))?;
    }
    for node in 1..=3 {
        gone(&mut cluster, node, 10 * SECOND)?;
    }
    cluster.expect(b"b", Some(b"6"))?;
    cluster.finish()
}

// graded: 3B after 3B.restart, seeds 4, chapter-3b.md#restart
/// A crash between a snapshot's installation and the new peer's first log write loses nothing.
///
/// The restarted store finds data without a log. This is not damage: the snapshot was installed
/// before the log was written.
///
/// Hint: the installation writes a copy of the Raft state next to the data.
fn a_new_member_with_a_slow_log_survives_crashes(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut setup = StoreConfig::new(2, 1).setup();
    setup.times.log_write = (100_000, 200_000);
    let mut cluster = TestCluster::with(run, setup)?;
    cluster.settle()?;
    cluster.put(b"a", b"1")?;
    for nth in 1..=4 {
        let point = sim::cluster::faults::Point::AfterSync;
        let crash = Fault::CrashAt(Who::Node(2), point, nth, Cut::Power);
        cluster.world.fault(crash, Some(SECOND / 2))?;
        cluster.make(b"", Goal::Add(2))?;
        caught_up(&mut cluster, 2)?;
        cluster.make(b"", Goal::Lead(1))?;
        cluster.make(b"", Goal::Remove(2))?;
        gone(&mut cluster, 2, 10 * SECOND)?;
    }
    cluster.expect(b"a", Some(b"1"))?;
    cluster.finish()
}
