//! Changes of members on a single store: its answers, its disk and its reports.

use prost::Message as _;
use proto::eraftpb::ConfChange;
use proto::eraftpb::ConfChangeType::{AddLearnerNode, AddNode, RemoveNode};
use proto::metapb::Region;
use sim::cluster::protocol::{Cluster, Lane};
use sim::failure::Outcome;
use sim::harness::Run;

use crate::harness::notation;
use crate::harness::store::bench::{Bench, Followers, config, ensure};
use crate::harness::store::member_steps::learner;
use crate::harness::store::pd::boundary;
use crate::harness::store::script::{
    LEADER, ME, OTHER, PARENT, change, child, header, heartbeat, parent, parent_of,
    parent_with_learner, voter,
};
use crate::harness::store::test_cluster::{CommandOutcome, epoch, put_command};

holes::graded_tests!(Cluster);

// graded: 3B after 3B.conf_change, chapter-3b.md#members, since 0.1.12
/// An applied change gives the region and its consensus node the new members.
///
/// Hint: `conf_change` puts the changed region into the scope and into its outcome.
fn a_change_adds_a_member(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut bench = Bench::new(run, parent_of(&[ME]))?;
    bench.followers = Followers::Silent;
    bench.lead()?;
    bench.execute(&change(3, AddLearnerNode, learner(14, 4)))?;
    let wanted = parent_of(&[ME, learner(14, 4)]);
    bench.expect_members(&wanted, "an applied change has no effect", "learner 14 was added")
}

// graded: 3B after 3B.conf_change, chapter-3b.md#a-change-is-durable-first, since 0.1.4
/// A restarted store has the members of the last change that it applied.
///
/// The entry is not applied again, because the applied index is on the disk.
///
/// Hint: what does `conf_change` write to `scope.batch`, and with which `PeerState`?
fn an_applied_change_survives_a_restart(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut bench = Bench::new(run, parent_of(&[ME]))?;
    bench.followers = Followers::Silent;
    bench.lead()?;
    bench.execute(&change(3, AddLearnerNode, learner(14, 4)))?;
    bench.power_cut()?;
    bench.expect_members(
        &parent_of(&[ME, learner(14, 4)]),
        "a region has the wrong members after a restart",
        "learner 14 was added, and then the store restarted",
    )
}

// graded: 3B after 3B.conf_change, chapter-3b.md#members, since 0.1.16
/// The removal of another peer leaves this store's peer with the other members, also after a
/// restart.
///
/// Hint: whose removal turns the region's state on this store into a tombstone?
fn a_change_removes_another_member(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut bench = Bench::new(run, parent_of(&[ME, learner(14, 4)]))?;
    bench.followers = Followers::Silent;
    bench.lead()?;
    bench.execute(&change(3, RemoveNode, learner(14, 4)))?;
    let (left, fact) = (parent_of(&[ME]), "peer 12 applied the removal of learner 14");
    bench.expect_members(&left, "a removal does not leave the other members", fact)?;
    bench.power_cut()?;
    let what = match bench.view(PARENT) {
        None => "a peer that is still a member is gone after a restart",
        Some(_) => "a region has the wrong members after a restart",
    };
    bench.expect_members(&left, what, &format!("{fact}, and then the store restarted"))
}

// graded: 3B after 3B.conf_change, chapter-3b.md#members, since 0.1.16
/// `AddNode` makes a voter of an existing learner.
///
/// Hint: the store has a peer already, and this is the only change that may then add something.
fn a_change_promotes_a_learner(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut bench = Bench::new(run, parent_of(&[ME, learner(14, 4)]))?;
    bench.followers = Followers::Silent;
    bench.lead()?;
    let said = bench.command(&change(3, AddNode, voter(14, 4)))?;
    let fact = format!("learner 14 was added as a voter, and the answer was {said}");
    bench.expect_members(&parent_of(&[ME, voter(14, 4)]), "a learner is not promoted", &fact)
}

// graded: 3B after 3B.conf_change, chapter-3b.md#serve, since 0.1.16
/// An admin command without an epoch is served by the region as it is now.
///
/// Hint: `check_at` and `conf_change` both look for an epoch in the command's header.
fn a_change_without_an_epoch_is_served(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut bench = Bench::new(run, parent_of(&[ME]))?;
    bench.followers = Followers::Silent;
    bench.lead()?;
    let mut add = change(3, AddLearnerNode, learner(14, 4));
    add.header.get_or_insert_default().region_epoch = None;
    let said = bench.command(&add)?;
    ensure(
        matches!(said, CommandOutcome::Done(_)),
        "an admin command without an epoch is refused",
        "a client without a region map asked the leader to add learner 14",
        format!("the answer was {said}"),
    )
}

// graded: 3B after 3B.propose, chapter-3b.md#serve, since 0.1.16
/// An admin command that is invalid when it arrives does not enter the log.
///
/// While a change is in the log and not applied, the leader accepts no other.
///
/// Hint: `propose` can ask `check_at`.
fn an_invalid_command_does_not_enter_the_log(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut bench = Bench::new(run, parent_of(&[ME]))?;
    bench.lead()?;
    let last = |bench: &Bench<'_, '_>| bench.view(PARENT).map_or(0, |view| view.last);
    let before = last(&bench);
    bench.command(&change(2, AddLearnerNode, learner(14, 4)))?;
    ensure(
        last(&bench) == before,
        "an admin command is proposed although it is invalid for the current region",
        "the region has conf_ver 3, and a change for conf_ver 2 arrived",
        format!("the leader's last index went from {before} to {}", last(&bench)),
    )
}

// graded: 3B after 3B.conf_change, chapter-3b.md#members, since 0.1.4
/// A change of an existing peer is refused unless its id, its store and its role all fit.
///
/// An old order may name a peer that has been replaced or promoted since.
///
/// Hint: find the peer on the named store. Then compare its id and its role.
fn a_change_must_match_the_peer_on_its_store(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut accepted = Vec::new();
    let mut bench =
        Bench::new(run, parent_of(&[ME, learner(14, 4), learner(15, 5), learner(16, 6)]))?;
    bench.followers = Followers::Silent;
    bench.lead()?;
    for (what, kind, peer) in [
        ("add learner 14 on s4 again", AddLearnerNode, learner(14, 4)),
        ("remove 14 from s9", RemoveNode, learner(14, 9)),
        ("remove 10 from s5", RemoveNode, learner(10, 5)),
        ("add learner 12 on s2", AddLearnerNode, ME),
        ("add voter 17 on s6", AddNode, voter(17, 6)),
    ] {
        let conf_ver = bench.view(PARENT).map_or(0, |view| view.epoch.0);
        if !matches!(bench.command(&change(conf_ver, kind, peer))?, CommandOutcome::Refused(_)) {
            accepted.push(what);
        }
    }
    ensure(
        accepted.is_empty(),
        "a change was accepted although the peer's id, store or role does not fit",
        "the members were voter 12 on s2, and learners 14 on s4, 15 on s5 and 16 on s6",
        format!("not refused: {}", accepted.join("; ")),
    )
}

// graded: 3B after 3B.conf_change, chapter-3b.md#members, since 0.1.4
/// The client of a change gets the result of that change, also if other entries are not committed
/// yet.
///
/// Hint: which index does the change's entry have?
fn a_change_among_writes_gets_its_own_answer(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut bench = Bench::new(run, parent_of(&[ME]))?;
    bench.followers = Followers::Silent;
    bench.lead()?;
    let (_, write) = bench.request(&put_command(header(&parent()), b"a", b"1"));
    let (id, add) = bench.request(&change(3, AddLearnerNode, learner(14, 4)));
    bench.together(vec![write, add])?;
    let said = bench.outcome(id);
    ensure(
        matches!(&said, CommandOutcome::Done(response) if response.admin_response.is_some()),
        "the client of a change did not get the result of that change",
        "a write and a change arrived in one round; the change's answer must contain the region",
        format!("the answer was {said}"),
    )
}

// graded: 3B after 3B.conf_change, chapter-3b.md#members, since 0.1.12
/// If consensus refuses a change, its client gets that refusal.
///
/// Without it, the client cannot know that nothing has happened.
///
/// Hint: `change_members` returns the write with `refusal_of(error)`. `None` means accepted.
fn a_change_that_consensus_refuses_is_answered(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut bench = Bench::new(run, parent_of(&[ME]))?;
    bench.followers = Followers::Silent;
    bench.lead()?;
    bench.stalled = Some(Lane::LogWrite);
    bench.command(&change(3, AddLearnerNode, learner(14, 4)))?;
    let said = bench.command(&change(3, AddLearnerNode, learner(15, 5)))?;
    ensure(
        matches!(said, CommandOutcome::Refused(_) | CommandOutcome::Region(_)),
        "the client of a refused change got no refusal",
        "a second change arrived while the first was not applied, so the node refused it",
        format!("the answer was {said}"),
    )
}

// graded: 3B after 3B.conf_change, chapter-3b.md#a-change-is-durable-first, since 0.1.4
/// A leader reports new members to the scheduler by its next tick.
///
/// The scheduler waits for this report before it orders the next step.
///
/// Hint: `make_heartbeat_due`.
fn a_change_is_reported_at_once(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut bench = Bench::new(run, parent_of(&[ME]))?;
    bench.followers = Followers::Silent;
    bench.lead()?;
    bench.execute(&change(3, AddLearnerNode, learner(14, 4)))?;
    bench.tick(1)?;
    let reported = bench.last_report(PARENT).region;
    ensure(
        reported.as_ref().is_some_and(|region| region.peers.len() == 2),
        "a leader does not send a heartbeat to the scheduler right after a change of members",
        "learner 14 was added a tick ago",
        format!("the last heartbeat has {}", notation::regions(&reported)),
    )
}

// graded: 3B after 3B.conf_change, chapter-3b.md#a-change-is-durable-first, since 0.1.4
/// The store's map has the current members of each region.
///
/// `EpochNotMatch` takes a neighbouring region from the map, and clients store it.
///
/// Hint: what does `on_members` do with the changed region?
fn the_map_has_the_current_members(run: &mut Run<'_, Cluster>) -> Outcome {
    let left = Region { peers: vec![voter(22, 2)], ..child() };
    let right = Region { id: 9, start_key: boundary(b"t").into(), ..parent_of(&[voter(32, 2)]) };
    let (start_key, end_key) = (left.end_key.clone(), right.start_key.clone());
    let middle = Region { start_key, end_key, ..parent_of(&[ME]) };
    let stale = |id| header(&Region { id, region_epoch: Some(epoch(3, 8)), ..parent() });
    // Both neighbours are asked, so that the error may name either of them.
    let puts = [put_command(stale(left.id), b"a", b"1"), put_command(stale(right.id), b"x", b"1")];
    let mut bench = Bench::with(run, ME.store_id, config(&[left, middle, right]))?;
    bench.followers = Followers::Silent;
    bench.lead()?;
    bench.execute(&change(3, AddLearnerNode, learner(14, 4)))?;
    let of_left = bench.command(&puts[0])?;
    let of_right = bench.command(&puts[1])?;
    let named = [of_left.regions(), of_right.regions()].concat();
    ensure(
        named.iter().any(|region| region.id == PARENT && region.peers.len() == 2),
        "an EpochNotMatch lacks a neighbour's current members",
        "learner 14 was added to r7; an EpochNotMatch of its neighbour r8 or r9 must show that",
        format!("r8 answered {of_left}, and r9 {of_right}"),
    )
}

// graded: 3B after 3B.admit, chapter-3b.md#members, since 0.1.4
/// A follower refuses a change of members with `NotLeader`.
///
/// Its node would forward the change, and the client would wait for the wrong entry.
///
/// Hint: `change_members` does not call `Peer::propose`. Which code checks the header?
fn a_follower_refuses_a_change(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut bench = Bench::new(run, parent())?;
    bench.deliver(&heartbeat(&parent(), LEADER, ME))?;
    let said = bench.command(&change(3, AddLearnerNode, learner(14, 4)))?;
    ensure(
        matches!(&said, CommandOutcome::Region(error) if error.not_leader.is_some()),
        "a follower does not answer a change with NotLeader",
        "a follower was asked to add a learner; the answer must be NotLeader",
        format!("the answer was {said}"),
    )
}

// graded: 3B after 3B.admit, chapter-3b.md#members, since 0.1.4
/// Each change of members is applied to the region that the entries before it have left.
///
/// Hint: the next entry sees `scope.region`.
fn each_change_starts_from_the_one_before(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut bench = Bench::new(run, parent())?;
    bench.apply(&[change(3, AddNode, voter(14, 4)), change(4, RemoveNode, OTHER)])?;
    bench.expect_members(
        &parent_of(&[LEADER, ME, voter(14, 4)]),
        "a region has the wrong members after two changes",
        "a follower applied two entries in one round: add 14, remove 13",
    )
}

// graded: 3B after 3B.admit, chapter-3b.md#members, since 0.1.16
/// No change in the log leaves a region without a voter.
///
/// Hint: a learner is not a voter.
fn the_last_voter_is_not_removed(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut bench = Bench::new(run, parent_with_learner())?;
    bench.apply(&[change(3, RemoveNode, LEADER)])?;
    let fact = "the log has the removal of the only voter";
    bench.expect_members(&parent_with_learner(), "a region has lost its last voter", fact)
}

// graded: 3B after 3B.admit, chapter-3b.md#the-epoch-changes-on-the-way, since 0.1.4
/// A change of members has no effect if its `conf_ver` is outdated when it is applied.
///
/// A scheduler repeats its orders, so a log may contain one of them twice.
///
/// Hint: repeat all checks of the proposal when you apply it.
fn a_repeated_change_in_the_log_has_no_effect(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut bench = Bench::new(run, parent())?;
    let add = change(3, AddNode, voter(14, 4));
    bench.apply(std::slice::from_ref(&add))?;
    bench.apply(&[change(4, RemoveNode, voter(14, 4)), add])?;
    bench.expect_members(
        &parent(),
        "a region has the wrong members after a repeated change",
        "the log has: add 14 for conf_ver 3, remove 14 for conf_ver 4, add 14 for conf_ver 3",
    )
}

// graded: 3B after 3B.admit, chapter-3b.md#the-epoch-changes-on-the-way, since 0.1.17
/// A change of members has no effect if it was made for a newer `conf_ver` than the region has.
///
/// It was planned for members that this region does not have.
///
/// Hint: `check_conf_ver` accepts only the same `conf_ver`.
fn a_change_for_a_newer_conf_ver_in_the_log_has_no_effect(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut bench = Bench::new(run, parent())?;
    bench.apply(&[change(4, AddNode, voter(14, 4))])?;
    let fact = "the region has conf_ver 3, and the log has: add 14 for conf_ver 4";
    bench.expect_members(&parent(), "a change for another conf_ver has taken effect", fact)
}

// graded: 3B after 3B.admit, chapter-3b.md#members, since 0.1.12
/// A change in the log has no effect if it names node 0, or if its command cannot be decoded.
///
/// Every replica refuses it in the same way, and continues with the next entry.
///
/// Hint: `conf_change` returns a `Refusal` for both. It must not panic.
fn an_invalid_change_in_the_log_has_no_effect(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut bench = Bench::new(run, parent())?;
    let mut append = bench.append(&[
        change(3, AddNode, voter(14, 4)),
        change(3, AddNode, voter(15, 5)),
        change(3, AddNode, voter(16, 6)),
    ]);
    for (entry, number) in append.message.iter_mut().flat_map(|m| &mut m.entries).zip(0..) {
        let mut change = ConfChange::decode(entry.data.clone()).unwrap_or_default();
        match number {
            0 => change.node_id = 0,
            1 => change.context = "not a command".into(),
            _ => {}
        }
        entry.data = change.encode_to_vec().into();
    }
    bench.deliver(&append)?;
    bench.expect_members(
        &parent_of(&[LEADER, ME, OTHER, voter(16, 6)]),
        "an invalid change in the log is not skipped",
        "the log has: add 14 with node 0, add 15 without a command, add 16",
    )
}
