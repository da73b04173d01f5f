//! Snapshots that are on their way, or wait to be installed.

use proto::eraftpb::{Message, MessageType};
use sim::failure::Outcome;

use crate::harness::members::conf_state;
use crate::harness::messages::{accepted, install, message, refused, show_all, snapshot, vote};
use crate::harness::notation;
use crate::harness::protocol::{Input, RaftNode};
use crate::harness::world::{Lab, Node, Setup, World, expect};
use crate::stage2ca::install::last_is;

holes::graded_tests!(RaftNode);

fn snapshot_at(index: u64) -> Message {
    install(2, 1, 5, snapshot(index, 4, &[1, 2, 3], b"state"))
}

fn expect_installed(node: &Node, index: u64, why: &str) -> Outcome {
    let seen = node.disk.durable().truncated.0;
    expect::that(
        seen == index,
        format!("the snapshot at {index} was not installed"),
        why,
        format!("the log on its disk starts after {seen}"),
    )
}

// graded: 2CA after 2CA.compact, chapter-2c.md#beyond-the-paper, since 0.1.4
/// Compacting entries that are already gone succeeds and changes nothing.
///
/// Hint: compare the index with `truncated` first.
fn a_late_compaction_changes_nothing(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::new(1, 3).snapshot(8, 2, b"state").log(&[3, 3]))?;
    let why = "its log starts after 8@2, and it was compacted up to 6";
    let answer = node.order(Input::Compact(6))?;
    expect::that(answer.is_ok(), "a late compaction fails", why, notation::answer(&answer))?;
    expect::log(&mut node, &[3, 3], why)
}

// graded: 2CA after 2CA.send_snapshot, chapter-2c.md#snapshots, since 0.1.4
/// A leader sends entries again exactly when the member has acknowledged the snapshot's index.
///
/// That index may be after the compacted entries and before the end of the log.
///
/// Hint: which index does `become_snapshot` get? `handle_accepted` and `maybe_decrease` (stage 2AB)
/// must respect it.
fn a_leader_waits_for_exactly_the_index_of_its_snapshot(run: &mut World) -> Outcome {
    snapshot_wait_ends_with(run, 10)
}

// graded: 2CA after 2CA.send_snapshot, chapter-2c.md#snapshots, since 0.1.17
/// An acknowledgement beyond the snapshot's index also ends the wait for that snapshot.
///
/// A member that has got further by itself answers the snapshot with its commit index.
///
/// Hint: `handle_accepted` (stage 2AB) asks whether the match index has *reached* the snapshot's.
fn an_acknowledgement_beyond_a_snapshot_ends_the_wait(run: &mut World) -> Outcome {
    snapshot_wait_ends_with(run, 11)
}

/// Checks that a leader which has sent a snapshot at 10 waits until this index is acknowledged.
fn snapshot_wait_ends_with(run: &mut World, acknowledged: u64) -> Outcome {
    let lab = Lab::new(run);
    let mut node =
        lab.node(Setup::new(1, 2).snapshot(8, 2, b"state").log(&[4, 4, 4]).applied(10))?;
    let _ = node.order(Input::MakeSnapshot(10, b"state".to_vec().into()))?;
    node.campaign()?;
    node.tell(vote(2, 1, 5, true))?;
    let refusal = refused(2, 1, 5, 11, (0, 0));
    expect::one(
        &node.tell(refusal.clone())?,
        MessageType::MsgSnapshot,
        "n2 needs compacted entries",
    )?;
    for late in [refusal, accepted(2, 1, 5, 8)] {
        let why = format!("it sent a snapshot at 10; then it got {}", notation::message(&late));
        let sent = node.tell(late)?;
        expect::that(
            sent.is_empty(),
            "a leader sent a message to a member that has not acknowledged its snapshot",
            why,
            show_all(&sent),
        )?;
    }
    let mut sent = node.tell(accepted(2, 1, 5, acknowledged))?;
    sent.extend(node.tell(message(MessageType::MsgHeartbeatResponse, 2, 1, 5))?);
    expect::some(
        &sent,
        "an append",
        &format!("n2 got a snapshot at 10 and acknowledged {acknowledged}; the log ends at 12"),
        |m| m.msg_type() == MessageType::MsgAppend,
    )
    .map(drop)
}

// graded: 2CA after 2CA.log_restore, chapter-2ac.md#ready, since 0.1.4
/// A Ready with a snapshot has `must_sync` set.
///
/// Hint: see `RawNode::ready` (stage 2AC).
fn a_snapshot_needs_a_sync(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let taken = lab.node(Setup::new(1, 3).term(5))?.begin_write(snapshot_at(9))?;
    expect::that(
        taken.must_sync,
        "a Ready with a snapshot does not have `must_sync` set",
        "a snapshot arrived without a change of term or vote",
        taken.show(),
    )
}

// graded: 2CA after 2CA.log_restore, chapter-2ac.md#taking-and-advancing, since 0.1.17
/// If a driver drops a Ready with a snapshot, the next one has that snapshot again.
///
/// Hint: `RawNode::ready` (stage 2AC) copies the snapshot. Only `stored` takes it out of the
/// unstable part.
fn a_dropped_ready_loses_no_snapshot(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::new(1, 3))?;
    node.deliver(&snapshot_at(9).into())?;
    node.take()?;
    node.settle()?;
    expect_installed(&node, 9, "a snapshot arrived, its Ready was dropped, and the next was stored")
}

// graded: 2CA after 2CA.log_restore, chapter-2c.md#beyond-the-paper, since 0.1.4
/// A restored snapshot counts as applied only when the driver reports that.
///
/// Hint: only `applied_to` moves `applied`.
fn a_snapshot_is_not_applied_before_the_driver_says_so(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::new(1, 3))?;
    node.deliver(&snapshot_at(9).into())?;
    let applied = node.status()?.applied;
    expect::that(
        applied == 0,
        "a snapshot counts as applied before it is installed",
        "a snapshot at 9 arrived, and no Ready was taken",
        format!("its applied index is {applied}"),
    )
}

// graded: 2CA after 2CA.log_restore, chapter-2c.md#beyond-the-paper, since 0.1.4
/// Of several snapshots that arrive before a Ready is advanced, the newest one is installed.
///
/// Hint: a snapshot raises the commit index at once, before it is durable. `restore` compares with
/// the commit index. `RawNode::stored` (stage 2AC) drops only the snapshot of its record.
fn the_newest_of_several_snapshots_is_installed(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    for (first, second, taken) in [(9, 12, false), (12, 9, false), (9, 12, true)] {
        let mut node = lab.node(Setup::new(1, 3))?;
        node.deliver(&snapshot_at(first).into())?;
        if taken {
            node.take()?;
        }
        node.deliver(&snapshot_at(second).into())?;
        node.advance()?;
        node.settle()?;
        let when = if taken { "while its Ready was being stored" } else { "before the next Ready" };
        expect_installed(
            &node,
            12,
            &format!("a snapshot at {first} arrived, and one at {second} {when}"),
        )?;
    }
    Ok(())
}

// graded: 2CA after 2CA.restore, chapter-2c.md#the-followers-four-cases, since 0.1.16
/// A snapshot that does not list this node changes nothing, and is answered with the commit index.
///
/// It was taken before the node joined. A later one will list it.
///
/// Hint: look at the snapshot's members before you replace your log.
fn a_snapshot_without_this_node_is_only_answered(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    for index in [9, 2] {
        let mut node = lab.node(Setup::new(1, 3).log(&[1, 1, 1]).applied(1))?;
        let sent = node.tell(install(2, 1, 1, snapshot(index, 1, &[2, 3, 4], b"state")))?;
        let why = format!(
            "its log is [1..3@1], and 1 is committed; it got a snapshot up to {index}@1 with the members n2 to n4"
        );
        // The snapshot proves that entry 2 of this log is committed, and the node may use that.
        let commit = if index == 2 && node.status()?.committed == 2 { 2 } else { 1 };
        last_is(&mut node, 3, 1, commit, &why)?;
        let expected = format!("an acknowledgement of {commit}");
        expect::some(&sent, &expected, &why, |m| !m.reject && m.index == commit)?;
    }
    Ok(())
}

// graded: 2CA after 2CA.log_restore, chapter-2c.md#the-followers-four-cases, since 0.1.4
/// A learner installs the snapshots of its group.
///
/// Hint: `voters` is only one of the lists of a `ConfState`.
fn a_learner_installs_a_snapshot(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::of(1, &[]))?;
    let mut snapshot = snapshot(9, 4, &[], b"state");
    snapshot.metadata.get_or_insert_default().conf_state = Some(conf_state([2, 3], [1]));
    node.tell(install(2, 1, 5, snapshot))?;
    expect_installed(&node, 9, "the snapshot lists n1 as a learner")
}
