//! The plainest case of each step in a peer's life, on a single store.

use proto::eraftpb::ConfChangeType::{AddLearnerNode, RemoveNode};
use proto::eraftpb::Message;
use proto::eraftpb::MessageType::{MsgAppend, MsgHeartbeatResponse, MsgRequestVoteResponse};
use proto::metapb::Region;
use proto::raft_cmdpb::AdminCmdType;
use sim::cluster::protocol::{Cluster, Lane};
use sim::failure::Outcome;
use sim::harness::Run;

use crate::harness::store::bench::{Bench, Followers, SentSnapshot, config, ensure};
use crate::harness::store::member_steps::learner;
use crate::harness::store::pd::boundary;
use crate::harness::store::script::{
    CHILD, LEADER, ME, PARENT, at_conf_ver, change, header, heartbeat, parent, parent_of,
    parent_with_learner, raft, right_half, split, tombstone, vote_request, voter,
};
use crate::harness::store::test_cluster::{
    CommandOutcome, change_command, put_command, split_command,
};

holes::graded_tests!(Cluster);

// graded: 3B after 3B.admit, chapter-3b.md#late-messages, since 0.1.16
/// A member's message reaches the peer to which it is addressed.
///
/// Hint: `admit` returns the message. A peer's id is not its store's id.
fn a_message_reaches_its_peer(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut bench = Bench::new(run, parent())?;
    bench.deliver(&heartbeat(&parent(), LEADER, ME))?;
    ensure(
        bench.has_sent(MsgHeartbeatResponse),
        "a member's message does not reach its peer",
        "peer 11 on s1 sent a heartbeat to peer 12 on s2; both are members, at the same epoch",
        format!("it got no response, and {}", bench.shown(PARENT)),
    )
}

// graded: 3B after 3B.birth, chapter-3b.md#new-peers, since 0.1.16
/// On an empty store, a leader's first heartbeat or a vote request creates its receiver, which
/// answers.
///
/// Hint: the message that creates a peer must also reach it.
fn a_first_message_creates_a_peer_that_answers(run: &mut Run<'_, Cluster>) -> Outcome {
    for (kind, message, response) in [
        ("heartbeat", heartbeat(&parent(), LEADER, ME), MsgHeartbeatResponse),
        ("vote request", vote_request(&parent(), LEADER, ME), MsgRequestVoteResponse),
    ] {
        let mut bench = Bench::with(run, ME.store_id, config(&[]))?;
        bench.deliver(&message)?;
        let fact = format!("an empty store got a {kind} for peer 12 of r7");
        bench.expect_peer(PARENT, Some(ME.id), "a first message creates no peer", &fact)?;
        let what = "a message creates a peer, but does not reach it";
        ensure(bench.has_sent(response), what, fact, "it got no response")?;
    }
    Ok(())
}

// graded: 3B after 3B.birth, chapter-3b.md#new-peers, since 0.1.16
/// Only a first message creates a peer, and never one with the id 0.
///
/// The sender of any other message believes that its receiver has a log already.
///
/// Hint: `is_first_word`.
fn no_other_message_creates_a_peer(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut bench = Bench::with(run, ME.store_id, config(&[]))?;
    for (kind, message) in [
        ("an append", raft(&parent(), LEADER, ME, MsgAppend, Message::default())),
        ("a heartbeat for peer 0", heartbeat(&parent(), LEADER, voter(0, 2))),
    ] {
        bench.deliver(&message)?;
        let fact = format!("an empty store got {kind}");
        bench.expect_peer(PARENT, None, "the wrong kind of message creates a peer", &fact)?;
    }
    Ok(())
}

// graded: 3B after 3B.gate, chapter-3b.md#after-the-installation, since 0.1.16
/// After a snapshot, a peer has the snapshot's region, and applies later entries to that region.
///
/// Hint: `installed` has the region from before the snapshot, and the one in its label. Which of
/// them must `apply` continue with?
fn a_peer_continues_with_the_region_of_its_snapshot(run: &mut Run<'_, Cluster>) -> Outcome {
    for (had, before) in [("no data", vec![]), ("all keys", vec![parent_with_learner()])] {
        let snapshot = SentSnapshot::of(run, &right_half(parent_with_learner()), b"x")?;
        let mut bench = Bench::with(run, ME.store_id, config(&before))?;
        bench.receive(snapshot)?;
        let fact = format!("peer 12 had {had}, and got a snapshot in which r7 starts at k");
        bench.expect_range(PARENT, [b"k", b""], "a snapshot was not installed", &fact)?;
        let current = header(&right_half(parent()));
        bench.apply(&[change_command(current, AddLearnerNode, learner(14, 4))])?;
        let what = "a region is wrong after a snapshot and the next entry";
        let fact = format!("{fact}; the next entry added learner 14");
        bench.expect_range(PARENT, [b"k", b""], what, &fact)?;
        let members = parent_of(&[LEADER, learner(12, 2), learner(14, 4)]);
        bench.expect_members(&members, what, &fact)?;
    }
    Ok(())
}

// graded: 3B after 3B.destroy, chapter-3b.md#removal, since 0.1.28
/// A peer is destroyed, durably, when it applies its removal and when it is told of it.
///
/// Hint: `on_members` and `destroy_if_told` both call `destroy`. A commit of the data is synced
/// only if someone asks for that.
fn a_removed_peer_is_destroyed(run: &mut Run<'_, Cluster>) -> Outcome {
    let what = "a removed peer is not destroyed";
    let mut bench = Bench::new(run, parent())?;
    bench.apply(&[change(3, RemoveNode, ME)])?;
    bench.expect_peer(PARENT, None, what, "peer 12 applied its own removal")?;
    let mut bench = Bench::new(run, parent())?;
    bench.settle()?;
    // Whatever follows the clearing of the log comes too late.
    bench.stalled = Some(Lane::LogWrite);
    let syncs = bench.syncs();
    bench.deliver(&tombstone(&at_conf_ver(parent(), 4), ME))?;
    bench.expect_peer(
        PARENT,
        None,
        what,
        "peer 12 got a tombstone message with a newer conf_ver",
    )?;
    ensure(
        bench.syncs() > syncs,
        "the commit with a destroyed peer's tombstone is not synced",
        "peer 12 of r7 got a tombstone message, and must stay dead after a power cut",
        "kv.redb had no sync after that message, and before the log is cleared",
    )
}

// graded: 3B after 3B.destroy, chapter-3b.md#removal, since 0.1.16
/// A destroyed peer leaves no request without an answer, and a job removes its data.
///
/// Hint: `close_peer` and `remove_data_after_log`.
fn a_destroyed_peer_leaves_nothing_behind(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut bench = Bench::new(run, parent())?;
    bench.lead()?;
    (bench.followers, bench.stalled) = (Followers::Silent, Some(Lane::Region));
    let (id, write) = bench.request(&put_command(header(&parent()), b"a", b"1"));
    bench.input(write)?;
    bench.deliver(&tombstone(&at_conf_ver(parent(), 4), ME))?;
    let fact = "leader 12 had a write that was not committed, and was told of its removal";
    ensure(bench.is_answered(id), "a destroyed peer's client waits on", fact, "it has no answer")?;
    let what = "the data of a destroyed peer stays on the store";
    ensure(bench.finish_stalled_job()?, what, fact, "no job follows")
}

// graded: 3B after 3B.split_check, chapter-3b.md#a-split-is-refused, since 0.1.28
/// A split gets `KeyNotInRegion` if its key is not strictly inside the region, and only then.
///
/// The client's map is outdated, and this error makes it ask for a new one.
///
/// Hint: may the region's own start key be a split key? May its end key? What does an empty end
/// key mean?
fn a_split_outside_the_region_has_its_error(run: &mut Run<'_, Cluster>) -> Outcome {
    let (start_key, end_key) = (boundary(b"c").into(), boundary(b"p").into());
    let mut bench = Bench::new(run, Region { start_key, end_key, ..parent_of(&[ME]) })?;
    bench.lead()?;
    for key in ["a", "c", "p", "x"] {
        let cut = (boundary(key.as_bytes()), CHILD, vec![22]);
        let said = bench.command(&split_command(header(&parent()), &[cut]))?;
        ensure(
            matches!(&said, CommandOutcome::Region(error) if error.key_not_in_region.is_some()),
            "a split outside the region is not refused with KeyNotInRegion",
            format!("r7 has the keys from c up to p, and was asked to split at {key}"),
            format!("the answer was {said}"),
        )?;
    }
    // The followers are silent, so a split that the leader accepts gets no answer.
    let mut bench = Bench::new(run, parent())?;
    bench.lead()?;
    bench.followers = Followers::Silent;
    let (id, request) = bench.request(&split());
    bench.together(vec![request])?;
    ensure(
        !bench.is_answered(id),
        "a valid split is refused",
        "r7 has all keys, because its end key is empty, and was asked to split at \"k\"",
        format!("the answer was {}", bench.outcome(id)),
    )
}

// graded: 3B after 3B.split_apply, chapter-3b.md#a-split-is-refused, since 0.1.16
/// An admin command that this store cannot execute has no effect, and the next entry is applied.
///
/// Hint: `splits` returns `None` for it.
fn an_unknown_command_in_the_log_has_no_effect(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut bench = Bench::new(run, parent())?;
    let mut unknown = split();
    unknown.admin_request.get_or_insert_default().set_cmd_type(AdminCmdType::InvalidAdmin);
    bench.apply(&[unknown, change(3, RemoveNode, voter(13, 3))])?;
    let what = "an admin command of an unknown type is not skipped";
    let fact = "the log has such a command with the fields of a split, and then `remove 13`";
    bench.expect_range(PARENT, [b"", b""], what, fact)?;
    bench.expect_members(&parent_of(&[LEADER, ME]), what, fact)
}
