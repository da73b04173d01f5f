//! A leader whose follower needs compacted entries (section 7).

use proto::eraftpb::MessageType;
use sim::failure::Outcome;

use crate::harness::messages::{self, Packet, accepted, heartbeat, message, refused};
use crate::harness::notation;
use crate::harness::protocol::{Input, RaftNode};
use crate::harness::world::{Lab, Node, ScriptedPeers, Setup, World, expect};

holes::graded_tests!(RaftNode);

fn snapshots(sent: &[Packet], to: u64) -> Vec<u64> {
    sent.iter()
        .filter(|packet| packet.msg.to == to && packet.kind() == MessageType::MsgSnapshot)
        .map(|packet| {
            let snapshot = packet.msg.snapshot.clone().unwrap_or_default();
            snapshot.metadata.map_or(0, |place| place.index)
        })
        .collect()
}

/// Returns the leader of three nodes. Its log begins after a snapshot at 8. n2 has the whole log,
/// and n3 has no entry. All entries are committed. n3 has not answered yet.
fn leader<'l>(lab: &'l Lab<'l>) -> Outcome<(Node<'l>, ScriptedPeers)> {
    let setup = Setup::new(1, 3).snapshot(8, 1, b"state at 8").log(&[1, 1]).commit(10);
    let mut peers = ScriptedPeers::like(&setup, &[2]);
    peers.add(3);
    peers.only(&[2]);
    let mut node = lab.node(setup)?;
    node.settle()?;
    let mut sent = peers.elect(&mut node)?;
    sent.extend(peers.beats(&mut node, 2)?);
    let why = "n3 needs a snapshot, but it has not answered yet and may be dead";
    expect::none(&sent, MessageType::MsgSnapshot, why)?;
    expect::commit(&mut node, 11, "n1 and n2 have all entries")?;
    let _ = node.order(Input::MakeSnapshot(10, b"state at 10".to_vec().into()))?;
    Ok((node, peers))
}

/// Waits for `count` heartbeats. n2 answers all messages, and n3 answers all except snapshots.
fn beats_without_snapshots(
    node: &mut Node,
    peers: &mut ScriptedPeers,
    count: u64,
) -> Outcome<Vec<Packet>> {
    let mut all = Vec::new();
    peers.only(&[2, 3]);
    for _ in 0..count {
        let (beat, mut snapshots) = (node.ticks(1)?, 0);
        all.extend(ScriptedPeers::talk_with(node, beat, |m| {
            let is_snapshot = m.msg_type() == MessageType::MsgSnapshot;
            snapshots += u32::from(is_snapshot);
            // A leader that repeats its snapshot for each refusal would never stop.
            if is_snapshot || (m.to == 3 && snapshots > 1) { None } else { peers.answer(m) }
        })?);
    }
    Ok(all)
}

/// Checks that n3 gets all entries up to `last` once all its messages arrive.
fn catches_up(node: &mut Node, peers: &mut ScriptedPeers, last: u64, why: &str) -> Outcome {
    peers.beats(node, 6)?;
    let seen = format!("six heartbeat intervals later, the log of n3 ends at {}", peers.last(3));
    expect::that(
        peers.last(3) == last,
        format!("n3 should have all entries up to {last}"),
        why,
        seen,
    )
}

// graded: 2CA after 2CA.send_snapshot, chapter-2c.md#snapshots
/// A leader sends a snapshot to a follower that needs a compacted entry (section 7).
///
/// It cannot send an append, because it no longer knows the term of the entry before it.
///
/// Hint: `send_snapshot` returns true only if it has sent a snapshot and called `become_snapshot`.
/// If it is never called, see `maybe_send_append` (stage 2AB), which must call it when the log lacks
/// the entries or the term of their base.
fn a_leader_sends_a_snapshot_when_the_entries_are_gone(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let (mut node, mut peers) = leader(&lab)?;
    let sent = beats_without_snapshots(&mut node, &mut peers, 4)?;
    let why = "n1's log begins at 9, n3 has no entries, and four heartbeat intervals have passed";
    let m = expect::some(&sent, "a Snapshot to n3", why, |m| {
        m.msg_type() == MessageType::MsgSnapshot && m.to == 3
    })?;
    let snapshot = m.snapshot.clone().unwrap_or_default();
    let place = snapshot.metadata.unwrap_or_default();
    expect::that(
        (place.index, place.term) == (10, 1) && snapshot.data == b"state at 10"[..],
        "the leader did not send the snapshot of its storage",
        "the storage holds a snapshot up to 10@1 with data \"state at 10\"",
        format!("{}, data {}", notation::message(m), sim::failure::show(&snapshot.data)),
    )?;
    let voters = place.conf_state.unwrap_or_default().voters;
    expect::that(
        voters.len() == 3,
        "the snapshot does not contain the members of the group",
        "the group is n1, n2 and n3",
        format!("the snapshot contains the voters {voters:?}"),
    )?;
    for m in messages::of_kind(&sent, MessageType::MsgAppend) {
        expect::that(
            m.index >= 8,
            "the base of an append is a compacted entry",
            "n1's log begins at 9; before that, it knows only the term of 8@1",
            notation::message(m),
        )?;
    }
    Ok(())
}

// graded: 2CA after 2CA.send_snapshot, chapter-2c.md#snapshots
/// A leader whose storage has no suitable snapshot sends none, asks again later, and serves its
/// other followers.
///
/// The snapshot may still be in progress. Or there is only an old one that ends before the log
/// begins, which would leave a gap.
///
/// Hint: having no snapshot yet is not a failure. Try again only when the follower answers a later
/// heartbeat: without `pause`, the leader always has another Ready.
fn a_leader_without_a_snapshot_waits_for_one(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let setup = Setup::new(1, 3).log(&[1; 10]).commit(10);
    let mut peers = ScriptedPeers::like(&setup, &[2]);
    peers.add(3);
    peers.only(&[2]);
    let mut node = lab.node(setup)?;
    node.settle()?;
    peers.elect(&mut node)?;
    peers.beats(&mut node, 2)?;
    let _ = node.order(Input::MakeSnapshot(3, b"state at 3".to_vec().into()))?;
    let _ = node.order(Input::Compact(8))?;
    node.disk.compact(8, b"");
    let sent = beats_without_snapshots(&mut node, &mut peers, 5)?;
    let why = "n1's log begins at 9, n3 has no entries, and the only snapshot in the storage is an old one up to 3";
    expect::none(&sent, MessageType::MsgSnapshot, why)?;
    let sent = node.offer(b"some data")?;
    peers.talk(&mut node, sent)?;
    peers.beats(&mut node, 2)?;
    expect::commit(&mut node, 12, &format!("{why}; n1 and n2 have stored a proposal"))?;
    let _ = node.order(Input::MakeSnapshot(10, b"state at 10".to_vec().into()))?;
    let sent = beats_without_snapshots(&mut node, &mut peers, 5)?;
    let seen = snapshots(&sent, 3);
    expect::that(
        seen.first() == Some(&10),
        "a snapshot was not sent after it became available",
        "the storage now has a snapshot up to 10, and five heartbeat intervals have passed",
        format!("snapshots sent to n3: {seen:?}"),
    )
}

// graded: 2CA after 2CA.send_snapshot, chapter-2c.md#snapshots
/// While a snapshot is on its way to a follower, the leader sends it no other snapshot.
///
/// The follower's answers to heartbeats, late refusals and late acknowledgements must not start
/// another transfer. Otherwise, the transfer would never end.
///
/// Hint: remember that the follower waits for a snapshot. The wait ends with a report from the
/// transport, or with an acknowledgement that covers the snapshot. Use the progress state
/// `Snapshot`.
fn one_snapshot_at_a_time(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let (mut node, mut peers) = leader(&lab)?;
    let mut sent = beats_without_snapshots(&mut node, &mut peers, 10)?;
    for _ in 0..5 {
        sent.extend(node.offer(b"some data")?);
        sent.extend(node.tell(message(MessageType::MsgHeartbeatResponse, 3, 1, 2))?);
        sent.extend(node.tell(refused(3, 1, 2, 10, (0, 0)))?);
        sent.extend(node.tell(accepted(3, 1, 2, 0))?);
    }
    let seen = snapshots(&sent, 3);
    expect::that(
        seen.len() == 1,
        "several snapshots were sent to one follower at the same time",
        "n3 needs a snapshot and answers heartbeats, but has not acknowledged one; the transport reported no failure",
        format!("{} snapshots were sent to it", seen.len()),
    )
}

// graded: 2CA after 2CA.send_snapshot, chapter-2c.md#snapshots
/// A leader sends a lost snapshot again within a few heartbeats after the transport has reported
/// the loss.
///
/// If it assumed that the snapshot had arrived, it would go back one entry at a time, through
/// entries that it no longer has.
///
/// Hint: the report ends the wait, and the follower still needs the same entries. After a lost
/// snapshot, continue in `Probe` from `match + 1`.
fn a_lost_snapshot_is_sent_again(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let (mut node, mut peers) = leader(&lab)?;
    for round in 1..=3 {
        let sent = beats_without_snapshots(&mut node, &mut peers, 6)?;
        let seen = snapshots(&sent, 3);
        expect::that(
            seen.len() == 1,
            "a lost snapshot was not sent again exactly once",
            format!(
                "{} snapshots to n3 were lost, the transport reported each loss, and six heartbeat intervals have passed",
                round - 1
            ),
            format!("{} snapshots were sent to it since then", seen.len()),
        )?;
        let _ = node.order(Input::ReportSnapshot(3, false))?;
        node.settle()?;
    }
    peers.only(&[2, 3]);
    peers.beats(&mut node, 6)?;
    let why = "three snapshots to n3 were lost, the fourth arrived";
    expect::that(
        peers.last(3) == 11,
        "a follower is not up to date",
        why,
        format!("the log of n3 ends at {}", peers.last(3)),
    )
}

// graded: 2CA after 2CA.send_snapshot, chapter-2c.md#snapshots
/// After a follower has acknowledged a snapshot, the leader sends it the entries after that
/// snapshot.
///
/// Hint: the match index is the one in the answer, and the next index is one more.
fn after_a_snapshot_entries_follow(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let (mut node, mut peers) = leader(&lab)?;
    peers.only(&[2, 3]);
    let sent = peers.beats(&mut node, 4)?;
    let _ = node.order(Input::ReportSnapshot(3, true))?;
    node.settle()?;
    let more = [sent, peers.beats(&mut node, 4)?].concat();
    let why = "n3 installed a snapshot up to 10 and acknowledged it; n1's log ends at 11";
    expect::that(
        peers.last(3) == 11,
        "a follower did not get the entries after its snapshot",
        why,
        format!("the log of n3 ends at {}", peers.last(3)),
    )?;
    let seen = snapshots(&more, 3);
    expect::that(
        seen.len() == 1,
        "another snapshot was sent after the first one had arrived",
        why,
        format!("the indexes of the snapshots are {seen:?}"),
    )?;
    expect::status(&mut node, "at match 11 for n3", why, |s| {
        s.progress.iter().any(|(id, matched, _)| (*id, *matched) == (3, 11))
    })
}

// graded: 2CA after 2CA.send_snapshot, chapter-2ab.md#how-much-to-send, since 0.1.13
/// When the transport reports that a snapshot has arrived, replication goes on even if the
/// follower's answer is lost.
///
/// Hint: each report ends the wait, not only that of a loss. Then try an append after the snapshot.
fn a_lost_answer_to_a_snapshot_stops_nothing(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let (mut node, mut peers) = leader(&lab)?;
    let sent = beats_without_snapshots(&mut node, &mut peers, 4)?;
    peers.answer(expect::one(&sent, MessageType::MsgSnapshot, "n3 needs compacted entries")?);
    let _ = node.order(Input::ReportSnapshot(3, true))?;
    let why = "n3 installed a snapshot up to 10, and the transport reported its arrival; the answer of n3 was lost";
    catches_up(&mut node, &mut peers, 11, why)
}

// graded: 2CA after 2CA.send_snapshot, chapter-2ab.md#replication, since 0.1.13
/// The report that a snapshot has arrived does not raise the follower's match index.
///
/// The follower may crash before the snapshot is durable. It then needs another one, and a
/// heartbeat must not commit the entries of its old log.
///
/// Hint: a report may move the next index. Only the follower's own answer moves the match index.
fn the_arrival_of_a_snapshot_is_not_an_acknowledgement(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let (mut node, mut peers) = leader(&lab)?;
    beats_without_snapshots(&mut node, &mut peers, 4)?;
    let _ = node.order(Input::ReportSnapshot(3, true))?;
    let why =
        "the transport reported that a snapshot had arrived, but n3 crashed before it stored it";
    let matched = node.status()?.progress.iter().find(|p| p.0 == 3).map_or(0, |p| p.1);
    expect::that(matched == 0, "match of n3 should be 0", why, format!("it is {matched}"))?;
    catches_up(&mut node, &mut peers, 11, why)
}

// graded: 2CA after 2CA.send_snapshot, chapter-2aa.md#elections, since 0.1.13
/// A new leader does not wait for a lost snapshot of its earlier leadership.
///
/// The report of the loss may have come while it was a follower.
///
/// Hint: set up the whole state of each follower at every election that you win. See `reset`
/// (stage 2AA).
fn a_new_leadership_waits_for_no_old_snapshot(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let (mut node, mut peers) = leader(&lab)?;
    beats_without_snapshots(&mut node, &mut peers, 4)?;
    node.tell(heartbeat(2, 1, 3, 0))?;
    let _ = node.order(Input::ReportSnapshot(3, false))?;
    peers.elect(&mut node)?;
    let why =
        "n1 sent n3 a snapshot in term 2, heard of its loss as a follower, and now leads term 4";
    catches_up(&mut node, &mut peers, 12, why)
}

// graded: 2CA after 2CA.log_restore, chapter-2c.md#snapshots
/// A node that was cut off while the others compacted their logs catches up with a snapshot and the
/// later entries.
///
/// Hint: this test combines the tests above in one group.
fn a_slow_node_catches_up_with_a_snapshot(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut net = lab.group(3)?;
    net.campaign(1)?;
    net.isolate(3);
    for _ in 0..100 {
        net.propose(1, b"some data")?;
    }
    net.beats(1)?;
    for id in [1, 2] {
        let applied = net.status(id)?.applied;
        net.compact(id, applied)?;
    }
    net.heal();
    net.beats(1)?;
    net.propose(1, b"one more")?;
    net.beats(1)?;
    let why = "n3 missed 100 entries, which n1 and n2 have compacted; it has been back for six heartbeat intervals";
    for id in 1..=3 {
        net.expect_commit(id, 102, why)?;
    }
    let base = net.nodes[&3].disk.durable().truncated.0;
    expect::that(
        base == 101,
        "no snapshot was installed",
        why,
        format!("n3's log begins after {base}"),
    )
}

// graded: 2CA after 2CA.log_restore, chapter-2c.md#snapshots
/// While a snapshot to one follower is lost again and again, the other nodes still commit entries.
///
/// Hint: pause only the follower that waits for the snapshot.
fn a_group_keeps_committing_while_a_snapshot_is_in_flight(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut net = lab.group(3)?;
    net.campaign(1)?;
    net.isolate(3);
    for _ in 0..10 {
        net.propose(1, b"some data")?;
    }
    net.beats(1)?;
    net.compact(1, 11)?;
    net.heal();
    net.ignore(MessageType::MsgSnapshot);
    for _ in 0..10 {
        net.propose(1, b"more")?;
        net.beats(1)?;
    }
    let why = "every snapshot to n3 is lost; ten more proposals were made";
    net.expect_commit(1, 21, why)?;
    net.expect_commit(2, 21, why)?;
    net.heal();
    net.beats(1)?;
    net.beats(1)?;
    net.expect_commit(3, 21, "snapshots arrive again")
}
