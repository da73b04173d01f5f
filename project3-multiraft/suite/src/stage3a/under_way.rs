//! Transfers that overlap with other events.

use proto::eraftpb::MessageType;
use raft_harness::members::add_learner;
use raft_harness::messages::{accepted, refused, vote};
use raft_harness::protocol::{Input, RaftNode, Role};
use raft_harness::world::{Lab, Setup, World, expect};
use sim::failure::Outcome;

use crate::harness::scene::{expect_closed, expect_open, leader};

holes::graded_tests!(RaftNode);

// graded: 3A after 3A.transfer, chapter-3a.md#who-can-take-over, since 0.1.4
/// A member that waits for a snapshot cannot take over, even if it has the last change of members.
///
/// Hint: `can_lead` checks the state as well as the match index.
fn a_member_that_fell_behind_the_log_cannot_take_over(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let (mut node, mut peers) = leader(&lab, &[2, 3])?;
    peers.only(&[2]);
    let sent = node.offer(b"a write")?;
    peers.talk(&mut node, sent)?;
    for input in [Input::MakeSnapshot(2, b"state".to_vec().into()), Input::Compact(2)] {
        let _ = node.order(input)?;
    }
    let why = "n3 has the leader's first entry, but needs a snapshot for the second";
    expect::one(&node.tell(refused(3, 1, 1, 2, (1, 1)))?, MessageType::MsgSnapshot, why)?;
    node.transfer(3)?;
    expect_open(&mut node, &format!("{why}; the transfer to n3 must be refused"))
}

// graded: 3A after 3A.let_go, chapter-3a.md#a-leader-hands-over, since 0.1.4
/// A transferee needs the leader's whole log, including entries that no Ready has contained yet.
///
/// Hint: compare with `log.last_index`.
fn a_transferee_needs_unwritten_entries_too(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let (mut node, _) = leader(&lab, &[2, 3])?;
    let _ = node.propose(b"a write")?;
    let why = "a proposal and the transfer arrived before one Ready, so n3 lacks the last entry";
    expect::none(&node.transfer(3)?, MessageType::MsgTimeoutNow, why)
}

// graded: 3A after 3A.let_go, chapter-3a.md#a-leader-hands-over, since 0.1.4
/// A leader still refuses proposals after it has told the transferee to campaign.
///
/// With one more entry, the voters would refuse the transferee.
///
/// Hint: `maybe_let_go` does not end the transfer.
fn a_transfer_continues_after_the_order_to_campaign(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let (mut node, _) = leader(&lab, &[2, 3])?;
    node.transfer(3)?;
    let why = "TimeoutNow is on its way to n3; the transfer lasts until n1 is deposed or gives up";
    expect_closed(&mut node, why)
}

// graded: 3A after 3A.let_go, chapter-3a.md#a-leader-hands-over, since 0.1.4
/// A transfer ends when the transferee becomes a learner.
///
/// Hint: `apply_conf_change` looks for the transferee among the voters.
fn a_demoted_transferee_ends_the_transfer(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let (mut node, _) = leader(&lab, &[2, 3])?;
    node.transfer(3)?;
    node.impose(&add_learner(3))?;
    let why = "it applied a change that made the transferee n3 a learner, which cannot lead";
    expect_open(&mut node, why)
}

// graded: 3A after 3A.let_go, chapter-3a.md#a-leader-gives-up, since 0.1.4
/// A leader that tells a member to campaign gives up its lease for exactly the rest of that
/// leadership.
///
/// Reads under a lease are extra credit, so the node checks this state itself.
///
/// Hint: see `raw.suspend_lease` and `let_go`, which `look` clears.
fn a_leader_gives_up_its_lease_with_the_order_to_campaign(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node =
        lab.node(Setup::new(1, 3).with(|c| (c.check_quorum, c.lease_read) = (true, true)))?;
    node.ticks(node.config().election_tick)?;
    // No heartbeat is answered, so no code of stage 2X runs.
    node.campaign()?;
    let term = node.status()?.term;
    node.tell(vote(2, 1, term, true))?;
    node.tell(accepted(2, 1, term, 1))?;
    expect::one(
        &node.transfer(2)?,
        MessageType::MsgTimeoutNow,
        "the transferee n2 has the whole log",
    )?;
    node.tell(vote(3, 1, 7, false))?;
    node.campaign()?;
    node.tell(vote(2, 1, 8, true))?;
    expect::role(
        &mut node,
        Role::Leader,
        8,
        "it was deposed, campaigned again, and got the vote of n2",
    )
}

// graded: 3A after 3A.give_up, chapter-3a.md#a-leader-gives-up, since 0.1.4
/// A transfer that replaces another one has its own election timeout.
///
/// Hint: `abort_transfer` also clears `transfer_elapsed`.
fn a_new_transferee_gets_a_whole_timeout(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let (mut node, _) = leader(&lab, &[2, 3])?;
    for to in [2, 3] {
        node.transfer(to)?;
        node.ticks(7)?;
    }
    let why = "the transfer to n3 replaced one to n2 only 7 ticks ago, and the timeout is 10 ticks";
    expect_closed(&mut node, why)
}
