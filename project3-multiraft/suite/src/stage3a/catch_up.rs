//! Transfers that the leader accepts: it sends the missing entries first, and then MsgTimeoutNow.

use proto::eraftpb::MessageType;
use raft_harness::members::remove;
use raft_harness::messages::{accepted, request_vote};
use raft_harness::notation;
use raft_harness::protocol::{Input, RaftNode, Role};
use raft_harness::world::{Lab, Node, Setup, World, expect};
use sim::failure::Outcome;

use crate::harness::scene::{
    change_entry, expect_changes, expect_closed, expect_open, expect_works, forward, leader,
    led_group, timeout_now, told,
};

holes::graded_tests!(RaftNode);

// graded: 3A after 3A.let_go, chapter-3a.md#a-leader-hands-over, since 0.1.16
/// A leader accepts a request to hand over to another voter, and then refuses proposals.
///
/// The voter need not have the latest writes yet.
///
/// Hint: if the request was refused, look at `can_lead`. Otherwise, does `begin_transfer` remember
/// the transferee?
fn a_request_for_another_voter_begins_a_transfer(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let (mut node, _) = leader(&lab, &[2, 3])?;
    begins_transfer(&mut node, "has the leader's first entry")
}

// graded: 3A after 3A.let_go, chapter-3a.md#who-can-take-over, since 0.1.17
/// A leader also hands over to a voter that it is probing.
///
/// One lost append leads to that state, and one round trip ends it.
///
/// Hint: of the three states of a `Progress`, `can_lead` refuses only `Snapshot`.
fn a_voter_that_is_being_probed_can_take_over(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let (mut node, _) = leader(&lab, &[2, 3])?;
    let _ = node.order(Input::ReportUnreachable(3))?;
    begins_transfer(&mut node, "was reported as unreachable")
}

/// Checks that n1 begins a transfer to n3, which lacks one write. `state` describes n3.
fn begins_transfer(node: &mut Node, state: &str) -> Outcome {
    node.offer(b"a write")?;
    let answer = node.order(Input::TransferLeader(3))?;
    let why = format!(
        "n1 leads {{n1 n2 n3}} and was asked to hand over to n3, which {state} and lacks only a \
         write"
    );
    expect::that(answer.is_ok(), "a valid transfer is refused", &why, notation::answer(&answer))?;
    expect_closed(node, &why)
}

// graded: 3A after 3A.let_go, chapter-3a.md#a-leader-hands-over
/// If the transferee has the leader's whole log, it gets a MsgTimeoutNow at once.
///
/// Hint: the transferee will send no further answer that you could wait for. Does `begin_transfer`
/// call `maybe_let_go`?
fn an_up_to_date_transferee_is_told_to_campaign_at_once(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let (mut node, _) = leader(&lab, &[2, 3])?;
    let sent = node.transfer(3)?;
    let why = "n1 leads {n1 n2 n3}, n3 has the whole log, and n1 was asked to hand over to n3";
    let m = expect::one(&sent, MessageType::MsgTimeoutNow, why)?;
    expect::that(
        m.to == 3 && m.from == 1 && m.term == 1,
        "MsgTimeoutNow has the wrong receiver, sender or term",
        why,
        notation::message(m),
    )
}

// graded: 3A after 3A.let_go, chapter-3a.md#a-leader-hands-over
/// A transferee gets its MsgTimeoutNow only after it has acknowledged the leader's last entry.
///
/// Without the missing entries it may lose the election. Or it wins, and drops writes that clients
/// still wait for.
///
/// Hint: after each answer to an append, compare the transferee's `match` with the *last* index.
fn a_lagging_transferee_catches_up_first(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let (mut node, mut peers) = leader(&lab, &[2, 3])?;
    peers.only(&[2]);
    for _ in 0..3 {
        let sent = node.offer(b"a write")?;
        peers.talk(&mut node, sent)?;
    }
    let last = node.status()?.last_index;
    let sent = node.transfer(3)?;
    let why = format!("n1 leads with entries up to {last}; n3 has those up to 1");
    expect::none(&sent, MessageType::MsgTimeoutNow, &why)?;
    let sent = node.tell(accepted(2, 1, 1, last))?;
    expect::none(&sent, MessageType::MsgTimeoutNow, &format!("{why}; n2 answered"))?;
    let sent = node.tell(accepted(3, 1, 1, last - 1))?;
    let almost = format!("n1 leads with entries up to {last}; n3 has acknowledged {}", last - 1);
    expect::none(&sent, MessageType::MsgTimeoutNow, &almost)?;
    let sent = node.tell(accepted(3, 1, 1, last))?;
    let now = format!("n1 is handing over to n3, which has acknowledged {last}, the last entry");
    expect::one(&sent, MessageType::MsgTimeoutNow, &now)?;

    // Entries that are not committed count, too: clients wait for them.
    let (mut node, _) = leader(&lab, &[2, 3])?;
    node.offer(b"a write")?;
    let last = node.status()?.last_index;
    let sent = node.transfer(3)?;
    let why = format!("n1 leads; n3 has everything that is committed, and lacks entry {last}");
    expect::none(&sent, MessageType::MsgTimeoutNow, &why)?;
    let sent = node.tell(accepted(3, 1, 1, last))?;
    let now = format!("{why}; then n3 acknowledged it");
    expect::one(&sent, MessageType::MsgTimeoutNow, &now).map(drop)
}

// graded: 3A after 3A.let_go, chapter-3a.md#a-leader-hands-over
/// A node that gets a MsgTimeoutNow campaigns at once in the next term, and marks its request as a
/// transfer.
///
/// It does not wait for its election timeout. The mark tells voters to answer even if they still
/// protect their leader.
///
/// Hint: `CampaignKind::Transfer`. (The core itself handles MsgTimeoutNow.)
fn the_transferee_campaigns_at_once_and_wins(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::new(3, 3).log(&[1]).applied(1))?;
    node.settle()?;
    let sent = node.tell(timeout_now(1, 3, 1))?;
    let why = "n3 follows n1 in term 1 and got a MsgTimeoutNow";
    let m = expect::some(&sent, "a MsgRequestVote to n1", why, |m| {
        m.msg_type() == MessageType::MsgRequestVote && m.to == 1 && m.term == 2
    })?;
    expect::that(
        m.context.as_ref() == b"CampaignTransfer",
        "the request for votes is not marked as a transfer",
        why,
        format!("its context is {:?}", m.context),
    )?;
    let mut net = led_group(&lab, 3)?;
    net.propose(1, b"a write")?;
    net.transfer(1, 3)?;
    let why = "n1 led {n1 n2 n3}, all were up to date, and n1 was asked to hand over to n3";
    net.expect_role(3, Role::Leader, why)?;
    net.expect_role(1, Role::Follower, why)?;
    net.beats(3)?;
    expect_works(&mut net, 3, why)
}

// graded: 3A after 3A.let_go, chapter-3a.md#a-leader-hands-over
/// During a transfer, a leader accepts no proposals.
///
/// This includes membership changes, and proposals that followers forward. Each further entry would
/// put the transferee behind again.
///
/// Hint: `propose` and `step` call `refuse_while_handing_over`. Does `propose_conf_change`?
fn no_proposals_while_the_leader_hands_over(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let (mut node, mut peers) = leader(&lab, &[2, 3])?;
    peers.only(&[2]);
    let sent = node.offer(b"a write")?;
    peers.talk(&mut node, sent)?;
    node.transfer(3)?;
    let last = node.status()?.last_index;
    let why = "n1 leads and is handing over to n3, which lacks an entry";
    expect_closed(&mut node, why)?;
    let _ = node.propose_change(&remove(2))?;
    expect_changes(&mut node, &[], why)?;
    let brought = vec![raft_harness::messages::entry(0, 0, b"x"), change_entry(0, 0, &remove(2))];
    node.deliver(&forward(2, 1, brought).into())?;
    expect::status(&mut node, "still at the same last index", why, |s| s.last_index == last)
}

// graded: 3A after 3A.let_go, chapter-3a.md#who-can-take-over
/// A request for another transferee replaces the transfer in progress.
///
/// Hint: end the first transfer, then start the second.
fn a_later_transfer_request_replaces_the_first(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut net = led_group(&lab, 3)?;
    net.isolate(3);
    net.transfer(1, 3)?;
    net.transfer(1, 2)?;
    let why = "n1 was asked to hand over to n3, which is cut off; then to n2, which is up to date";
    net.expect_role(2, Role::Leader, why)?;
    net.beats(2)?;
    expect_works(&mut net, 2, why)
}

// graded: 3A after 3A.let_go, chapter-3a.md#who-can-take-over, since 0.1.16
/// A refused request does not end the transfer in progress.
///
/// Hint: ask `can_lead` before you change anything.
fn a_refused_request_does_not_end_the_transfer(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let (mut node, _) = leader(&lab, &[2, 3])?;
    node.offer(b"n3 does not have this")?;
    node.transfer(3)?;
    node.transfer(9)?;
    expect_closed(&mut node, "n1 was asked to hand over to n3; then to n9, which is not a member")
}

// graded: 3A after 3A.let_go, chapter-3a.md#who-can-take-over
/// A request to hand over to the leader itself ends the transfer in progress.
///
/// Hint: abort the transfer, and do nothing else.
fn a_request_for_the_leader_itself_ends_the_transfer(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut net = led_group(&lab, 3)?;
    net.isolate(3);
    net.propose(1, b"n3 does not have this")?;
    net.transfer(1, 3)?;
    let why = "n1 is handing over to n3, which is cut off";
    expect_closed(net.node(1)?, why)?;
    net.transfer(1, 1)?;
    expect_works(&mut net, 1, "n1 was asked to hand over to n3, which is cut off, then to itself")
}

// graded: 3A after 3A.give_up, chapter-3a.md#a-leader-hands-over
/// A voter that needs a snapshot gets it, and can then take over.
///
/// This happens if the leader has compacted the missing entries. The leader may begin the transfer at
/// once, or refuse it until the voter has the snapshot.
///
/// Hint: the acknowledgement of a snapshot counts like that of an append.
fn a_voter_that_needs_a_snapshot_gets_one(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut net = led_group(&lab, 3)?;
    net.isolate(3);
    net.propose(1, b"one")?;
    net.propose(1, b"two")?;
    let applied = net.status(1)?.applied;
    net.compact(1, applied)?;
    net.heal();
    let is_refused = net.order(1, Input::TransferLeader(3))?.is_err();
    for _ in 0..5 {
        net.tick(1)?;
    }
    let mut why = format!(
        "n3 was cut off, and n1's log starts after entry {applied}; n1 was asked to hand over to n3"
    );
    if is_refused {
        why += "; it refused, and was asked again after five heartbeats";
        net.transfer(1, 3)?;
    }
    net.expect_role(3, Role::Leader, &why)?;
    net.beats(3)?;
    expect_works(&mut net, 3, &why)
}

// graded: 3A after 3A.let_go, chapter-3a.md#a-leadership-begins
/// A transfer ends when its leader steps down.
///
/// Hint: the core changes its role by itself. `look` must notice the end of a leadership, too.
fn another_leader_ends_the_transfer(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let (mut node, mut peers) = leader(&lab, &[2, 3])?;
    peers.only(&[2]);
    let sent = node.offer(b"a write")?;
    peers.talk(&mut node, sent)?;
    node.transfer(3)?;
    let last = node.status()?.last_index;
    node.tell(request_vote(2, 1, 2, (last, 1)))?;
    let why = "n1 was handing over to n3 in term 1; then n2 campaigned in term 2";
    expect::role(&mut node, Role::Follower, 2, why)?;
    let sent = node.tell(accepted(3, 1, 1, last))?;
    expect::none(&sent, MessageType::MsgTimeoutNow, &format!("{why}; then n3's last answer came"))
}

// graded: 3A after 3A.let_go, chapter-3a.md#a-leadership-begins
/// A node that leads again has forgotten the transfer of its earlier leadership.
///
/// It accepts proposals, and sends no MsgTimeoutNow.
///
/// Hint: `look`.
fn a_deposed_leader_forgets_the_transfer(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut net = led_group(&lab, 3)?;
    net.isolate(3);
    net.propose(1, b"n3 does not have this")?;
    net.transfer(1, 3)?;
    net.campaign(2)?;
    let why = "n1 was handing over to n3, which is cut off; then n2 was elected";
    net.expect_role(2, Role::Leader, why)?;
    net.campaign(1)?;
    net.heal();
    net.sent.clear();
    net.beats(1)?;
    let why = "n1 was handing over to n3 in term 2, n2 led term 3, n1 leads term 4";
    expect::none(&net.sent, MessageType::MsgTimeoutNow, why)?;
    expect_works(&mut net, 1, why)
}

// graded: 3A after 3A.let_go, chapter-3a.md#a-leader-hands-over
/// If the transferee is removed, the transfer ends at once; the removal of another member does not
/// end it.
///
/// Hint: `apply_conf_change` knows the new voters.
fn a_transferee_that_is_removed_ends_the_transfer(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let (mut node, mut peers) = leader(&lab, &[2, 3, 4])?;
    peers.only(&[2, 4]);
    let sent = node.offer(b"n3 does not have this")?;
    peers.talk(&mut node, sent)?;
    node.transfer(3)?;
    let why = "n1 is handing over to n3, which is silent";
    expect_closed(&mut node, why)?;
    node.impose(&remove(4))?;
    expect_closed(&mut node, "n1 is handing over to n3, and n4 was removed")?;
    node.impose(&remove(3))?;
    expect_open(&mut node, "n1 was handing over to n3, which was removed")
}

// graded: 3A after 3A.let_go, chapter-3a.md#a-leader-hands-over
/// Leadership can move around a group repeatedly without losing a write.
///
/// Hint: which state is left over from the last transfer?
fn leadership_can_be_transferred_repeatedly(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut net = led_group(&lab, 3)?;
    for (from, to) in [(1, 2), (2, 3), (3, 1), (1, 3), (3, 2)] {
        net.transfer(from, to)?;
        let why = format!(
            "n{from} led, all nodes were up to date, and n{from} was asked to hand over to \
                 n{to}"
        );
        net.expect_role(to, Role::Leader, &why)?;
        net.beats(to)?;
        expect_works(&mut net, to, &why)?;
        net.beats(to)?;
    }
    let sent = std::mem::take(&mut net.sent);
    expect::that(
        told(&sent).len() == 5,
        "five requests should be five transfers",
        "leadership went round five times",
        format!("the receivers of MsgTimeoutNow, in order: {:?}", told(&sent)),
    )
}
