//! Transfers in which the transferee does not take over.

use proto::eraftpb::MessageType;
use raft_harness::messages::accepted;
use raft_harness::protocol::RaftNode;
use raft_harness::world::{Lab, Node, ScriptedPeers, World, expect};
use sim::failure::Outcome;

use crate::harness::scene::{expect_closed, expect_open, expect_works, leader, led_group};

holes::graded_tests!(RaftNode);

// Returns n1 as leader, during a transfer to n3, which is behind and does not answer.
fn to_the_silent<'l>(lab: &'l Lab<'l>) -> Outcome<(Node<'l>, ScriptedPeers)> {
    let (mut node, mut peers) = leader(lab, &[2, 3])?;
    peers.only(&[2]);
    let sent = node.offer(b"a write")?;
    peers.talk(&mut node, sent)?;
    node.transfer(3)?;
    Ok((node, peers))
}

// graded: 3A after 3A.give_up, chapter-3a.md#a-leader-gives-up
/// A leader ends a transfer if the transferee has not taken over within an election timeout.
///
/// Clients wait during a transfer, and a dead transferee would never answer.
///
/// Hint: count the ticks since the transfer started.
fn a_transfer_is_given_up_after_an_election_timeout(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let (mut node, mut peers) = to_the_silent(&lab)?;
    peers.beats(&mut node, 5)?;
    let why = "n1 has waited five ticks for n3, which is silent; the election timeout is 10 ticks";
    expect_closed(&mut node, why)?;
    peers.beats(&mut node, 6)?;
    let why =
        "n1 has waited eleven ticks for n3, which is silent; the election timeout is 10 ticks";
    expect_open(&mut node, why)
}

// graded: 3A after 3A.give_up, chapter-3a.md#a-leader-gives-up
/// A repeated request for the same transferee does not extend the transfer.
///
/// The timeout counts from the first request. Otherwise a client that keeps asking could stop the
/// group's writes forever.
///
/// Hint: if the transferee is the same, do nothing.
fn a_repeated_request_does_not_extend_the_transfer(run: &mut World) -> Outcome {
    ends_despite_requests_for(run, 3)
}

// graded: 3A after 3A.give_up, chapter-3a.md#a-leader-gives-up, since 0.1.17
/// A refused request for another node does not extend the transfer.
///
/// Hint: `begin_transfer` restarts `transfer_elapsed` only after `can_lead` has agreed.
fn a_refused_request_does_not_extend_the_transfer(run: &mut World) -> Outcome {
    ends_despite_requests_for(run, 9)
}

/// Checks that a transfer to the silent n3 times out, although each tick brings a request for `to`.
fn ends_despite_requests_for(run: &mut World, to: u64) -> Outcome {
    let lab = Lab::new(run);
    let (mut node, mut peers) = to_the_silent(&lab)?;
    for _ in 0..11 {
        peers.beats(&mut node, 1)?;
        let status = node.status()?;
        if node.propose(b"a write")?.is_ok() && node.status()?.last_index > status.last_index {
            return Ok(());
        }
        node.transfer(to)?;
    }
    expect_open(
        &mut node,
        &format!(
            "n1 of {{n1 n2 n3}} started to hand over to the silent n3 eleven ticks ago, and got a \
             request for n{to} at each tick"
        ),
    )
}

// graded: 3A after 3A.give_up, chapter-3a.md#a-leader-gives-up, since 0.1.4
/// A transfer ends one election timeout after its request, even if MsgTimeoutNow is sent late.
///
/// Otherwise a slow transferee could stop the group's writes for much longer.
///
/// Hint: only a new transfer restarts `transfer_elapsed`. Does `maybe_let_go` change it?
fn the_order_to_campaign_does_not_extend_the_transfer(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let (mut node, mut peers) = to_the_silent(&lab)?;
    peers.beats(&mut node, 7)?;
    let status = node.status()?;
    let sent = node.tell(accepted(3, 1, status.term, status.last_index))?;
    expect::one(&sent, MessageType::MsgTimeoutNow, "the transferee n3 has caught up")?;
    peers.beats(&mut node, 4)?;
    expect_open(
        &mut node,
        "n1 started to hand over eleven ticks ago; its MsgTimeoutNow of four ticks ago was lost",
    )
}

// graded: 3A after 3A.give_up, chapter-3a.md#a-leader-gives-up
/// After a transfer has timed out, its transferee gets no MsgTimeoutNow.
///
/// The leader accepts proposals again, even if the transferee answers late.
///
/// Hint: forget the transferee when you end the transfer.
fn a_transfer_that_was_given_up_is_over(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let (mut node, mut peers) = to_the_silent(&lab)?;
    peers.beats(&mut node, 11)?;
    let last = node.status()?.last_index;
    let sent = node.tell(accepted(3, 1, 1, last))?;
    let why = "n1's transfer to n3 has timed out; then n3 acknowledged the whole log";
    expect::none(&sent, MessageType::MsgTimeoutNow, why)?;
    expect_open(&mut node, why)
}

// graded: 3A after 3A.give_up, chapter-3a.md#a-leader-gives-up
/// If a MsgTimeoutNow is lost, the old leader accepts proposals again after the timeout.
///
/// No write is lost, and a later transfer works.
///
/// Hint: a leader that has sent the message still leads.
fn a_lost_timeout_now_message_does_no_harm(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut net = led_group(&lab, 3)?;
    net.ignore(MessageType::MsgTimeoutNow);
    net.transfer(1, 3)?;
    // A leader may repeat the message, so each copy is lost.
    for _ in 0..11 {
        net.tick(1)?;
    }
    net.heal();
    expect_works(&mut net, 1, "n1's MsgTimeoutNow to n3 was lost eleven ticks ago")?;
    net.transfer(1, 3)?;
    net.beats(3)?;
    expect_works(&mut net, 3, "n1 was asked again to hand over to n3")
}
