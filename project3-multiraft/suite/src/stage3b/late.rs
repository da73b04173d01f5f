//! Late, repeated and misdirected messages at a single store.

use proto::eraftpb::ConfChangeType::RemoveNode;
use proto::eraftpb::MessageType::MsgHeartbeatResponse;
use proto::raft_serverpb::RaftMessage;
use sim::cluster::protocol::Cluster;
use sim::failure::Outcome;
use sim::harness::Run;

use super::cases::in_term;
use crate::harness::store::bench::{Bench, ensure};
use crate::harness::store::script::{
    LEADER, ME, OTHER, PARENT, TERM, at_conf_ver, change, child, heartbeat, parent, tombstone,
    vote_request, voter,
};

holes::graded_tests!(Cluster);

/// Returns true if the store has reacted with a tombstone message.
fn reports_removal(bench: &Bench<'_, '_>) -> bool {
    bench.sent.iter().any(|message| message.is_tombstone)
}

// graded: 3B after 3B.admit, chapter-3b.md#late-messages, since 0.1.4
/// A message for a peer on another store creates no peer.
///
/// A new store may have the address of an old one.
///
/// Hint: look at the `store_id` of the receiver.
fn a_message_for_another_store_is_dropped(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut bench = Bench::new(run, parent())?;
    bench.deliver(&vote_request(&child(), voter(21, 1), voter(23, 3)))?;
    bench.expect_peer(
        child().id,
        None,
        "a store accepts a message for another store",
        "store 2 got a vote request for peer 23 on store 3",
    )
}

// graded: 3B after 3B.admit, chapter-3b.md#late-messages, since 0.1.16
/// A message without a sender or a receiver has no effect.
///
/// Hint: both are options in the protocol.
fn a_message_without_an_address_is_dropped(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut bench = Bench::new(run, parent())?;
    let whole = heartbeat(&parent(), LEADER, ME);
    for (lacks, message) in [
        ("sender", RaftMessage { from_peer: None, ..whole.clone() }),
        ("receiver", RaftMessage { to_peer: None, ..whole }),
    ] {
        bench.deliver(&message)?;
        ensure(
            bench.sent.is_empty() && bench.view(PARENT).is_some_and(|view| view.term < TERM),
            "a message without an address has an effect",
            format!("a heartbeat of term {TERM} without a {lacks} arrived"),
            bench.shown(PARENT),
        )?;
    }
    Ok(())
}

// graded: 3B after 3B.admit, chapter-3b.md#late-messages, since 0.1.4
/// A message reaches its peer unless its sender is not a member *and* has an older `conf_ver`.
///
/// A member may be behind. An unknown sender may have been added by an entry that this store lacks.
///
/// Hint: neither condition is enough alone, and the version does not count.
fn only_a_removed_sender_is_turned_away(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut bench = Bench::new(run, parent())?;
    // A term has only one leader.
    let senders = [(LEADER, TERM, 2, "a member"), (voter(14, 4), TERM + 1, 4, "an unknown peer")];
    for (from, term, conf_ver, who) in senders {
        bench.deliver(&in_term(heartbeat(&at_conf_ver(parent(), conf_ver), from, ME), term))?;
        ensure(
            bench.has_sent(MsgHeartbeatResponse) && !reports_removal(&bench),
            "a sender is treated as removed although it is a member or has a newer conf_ver",
            format!("the region has conf_ver 3; {who} sent a heartbeat with conf_ver {conf_ver}"),
            if reports_removal(&bench) {
                "it got a tombstone message"
            } else {
                "it got no response"
            },
        )?;
    }
    Ok(())
}

// graded: 3B after 3B.admit, chapter-3b.md#late-messages, since 0.1.4
/// Each message of a removed peer gets a tombstone message as its only effect.
///
/// An earlier answer may have been lost. The sender's store may have a newer member by now.
///
/// Hint: compare peer ids, not stores. And drop the message after `tell_removed`.
fn a_removed_sender_is_told_every_time(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut bench = Bench::new(run, parent())?;
    let fact = "peer 10 on s3 asked for a vote with conf_ver 1; at conf_ver 3, s3 has peer 13";
    for _ in 0..2 {
        bench.deliver(&vote_request(&at_conf_ver(parent(), 1), voter(10, 3), ME))?;
        ensure(
            reports_removal(&bench),
            "a sender whose peer id is no longer a member is not told of its removal",
            fact,
            "it got no tombstone message",
        )?;
        ensure(
            bench.sent.iter().all(|sent| sent.message.is_none()),
            "the message of a removed peer is passed to Raft",
            fact,
            "it got a response from Raft, too",
        )?;
    }
    Ok(())
}

// graded: 3B after 3B.birth, chapter-3b.md#room, since 0.1.4
/// An uninitialized peer does not answer its leader while another region covers its range.
///
/// The leader would send a snapshot, for which there is no room.
///
/// Hint: `has_room` also applies to a peer that exists already.
fn a_peer_without_room_only_votes(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut bench = Bench::new(run, parent())?;
    bench.deliver(&vote_request(&child(), voter(21, 1), voter(22, 2)))?;
    bench.deliver(&heartbeat(&child(), voter(21, 1), voter(22, 2)))?;
    ensure(
        !bench.has_sent(MsgHeartbeatResponse),
        "a message reaches an uninitialized peer although there is no room for its region",
        "a vote request created a peer of r8, whose range r7 still covers",
        "that peer answered a heartbeat",
    )
}

// graded: 3B after 3B.destroy, chapter-3b.md#the-receiver-may-be-out-of-date-too, since 0.1.4
/// A peer survives all messages that were meant for an earlier peer on its store.
///
/// Hint: peer ids grow. Only a *larger* id replaces ours, and `destroy_if_told` checks tombstone
/// messages.
fn a_late_message_destroys_no_peer(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut bench = Bench::new(run, parent())?;
    let (then, earlier) = (at_conf_ver(parent(), 2), voter(10, 2));
    for (kind, message) in [
        ("heartbeat", heartbeat(&then, LEADER, earlier)),
        ("tombstone message", tombstone(&then, earlier)),
    ] {
        bench.deliver(&message)?;
        bench.expect_peer(
            PARENT,
            Some(ME.id),
            "a late message for an earlier peer has destroyed the current one",
            &format!("the store had peer 12, and got a {kind} for peer 10"),
        )?;
    }
    Ok(())
}

// graded: 3B after 3B.destroy, chapter-3b.md#a-tombstone-answers, since 0.1.4
/// A tombstone reports a removal only to a sender that is missing from its members and has an older
/// `conf_ver`.
///
/// A peer that a message has destroyed never saw the members of that message's epoch.
///
/// Hint: `knows_members`.
fn a_tombstone_reports_only_removals_that_it_knows(run: &mut Run<'_, Cluster>) -> Outcome {
    let mut bench = Bench::new(run, parent())?;
    bench.apply(&[change(3, RemoveNode, ME)])?;
    bench.deliver(&vote_request(&child(), voter(21, 1), voter(22, 2)))?;
    bench.deliver(&tombstone(&at_conf_ver(child(), 4), voter(22, 2)))?;
    let later = at_conf_ver(parent(), 5);
    for (message, fact) in [
        (vote_request(&parent(), OTHER, ME), "the tombstone lists the sender as a member"),
        (vote_request(&later, voter(14, 4), ME), "the sender's conf_ver is newer than its own"),
        (
            vote_request(&child(), voter(23, 3), voter(22, 2)),
            "a message destroyed the peer, so its tombstone does not know the members",
        ),
    ] {
        bench.deliver(&message)?;
        ensure(
            !reports_removal(&bench),
            "a tombstone reports a removal that it cannot know of",
            fact,
            "a vote request was answered with a tombstone message",
        )?;
    }
    Ok(())
}
