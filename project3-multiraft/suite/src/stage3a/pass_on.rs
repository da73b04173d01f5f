//! Transfer requests that reach a follower, or arrive over the network.

use proto::eraftpb::MessageType;
use raft_harness::messages::heartbeat;
use raft_harness::notation;
use raft_harness::protocol::{RaftNode, Role};
use raft_harness::world::{Lab, Setup, World, expect};
use sim::failure::Outcome;

use crate::harness::scene::{expect_open, expect_works, leader, led_group, transfer_request};

holes::graded_tests!(RaftNode);

// graded: 3A after 3A.pass_on, chapter-3a.md#who-can-take-over
/// A follower forwards a transfer request to its leader, with the transferee as sender.
///
/// A follower cannot hand over leadership itself. The `from` field names the transferee, as in etcd
/// and raft-rs.
///
/// Hint: `send` fills in only empty fields.
fn a_follower_forwards_a_transfer_request(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut node = lab.node(Setup::new(2, 3).term(1))?;
    node.tell(heartbeat(1, 2, 1, 0))?;
    let sent = node.transfer(3)?;
    let why = "n2 follows n1 in term 1 and was asked to transfer leadership to n3";
    let m = expect::one(&sent, MessageType::MsgTransferLeader, why)?;
    expect::that(
        (m.from, m.to, m.term) == (3, 1, 1),
        "the forwarded transfer request is wrong",
        why,
        format!("sent: {}; it should be from n3 to n1, in term 1", notation::message(m)),
    )
}

// graded: 3A after 3A.pass_on, chapter-3a.md#who-can-take-over
/// A leader treats a MsgTransferLeader like a request from its own driver, even if the message
/// names no receiver.
///
/// A node that cannot fulfil the request drops it without an error.
///
/// Hint: `m.from` is the transferee.
fn a_forwarded_transfer_request_is_granted(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    for to in [1, 0] {
        let (mut node, _) = leader(&lab, &[2, 3])?;
        let sent = node.tell(transfer_request(3, to, 1))?;
        let why = "n1 leads term 1, n3 has the whole log, and a request to hand over to n3 came by \
             message";
        let m = expect::one(&sent, MessageType::MsgTimeoutNow, why)?;
        expect::that(m.to == 3, "the wrong node is told to campaign", why, notation::message(m))?;
    }
    let mut node = lab.node(Setup::new(1, 3).term(1))?;
    let sent = node.tell(transfer_request(3, 1, 1))?;
    let why = "n1 knows no leader of term 1, and a request to hand over to n3 came by message";
    expect::none(&sent, MessageType::MsgTransferLeader, why)?;
    let (mut node, _) = leader(&lab, &[2, 3])?;
    let sent = node.tell(transfer_request(9, 1, 1))?;
    let why = "n1 leads {n1 n2 n3}, and a request to hand over to n9 came by message";
    expect::none(&sent, MessageType::MsgTimeoutNow, why)?;
    expect_open(&mut node, why)
}

// graded: 3A after 3A.pass_on, chapter-3a.md#who-can-take-over
/// A leader ignores a transfer request from another term.
///
/// The request was about another leadership.
///
/// Hint: apply the term rule yourself: the core does not see this message.
fn a_transfer_request_of_another_term_is_ignored(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let setup = Setup::new(1, 3).log(&[1, 1, 4]).applied(3);
    let (mut node, _) = crate::harness::scene::lead(&lab, setup, &[2, 3])?;
    let sent = node.tell(transfer_request(3, 1, 4))?;
    let why = "n1 leads term 5; the request to hand over to n3 is of term 4";
    expect::none(&sent, MessageType::MsgTimeoutNow, why)?;
    expect_open(&mut node, why)
}

// graded: 3A after 3A.pass_on, chapter-3a.md#who-can-take-over
/// A transfer request works on any node: the follower forwards it, the leader hands over, and the
/// transferee leads.
///
/// Hint: a scheduler's order takes this path if it reaches the wrong store.
fn a_follower_that_wants_to_lead_asks_its_leader(run: &mut World) -> Outcome {
    let lab = Lab::new(run);
    let mut net = led_group(&lab, 3)?;
    net.transfer(3, 3)?;
    net.expect_role(3, Role::Leader, "n3, a follower, was asked to transfer leadership to itself")?;
    net.beats(3)?;
    net.transfer(1, 2)?;
    net.beats(2)?;
    expect_works(&mut net, 2, "n3 led; n1, a follower, was asked to transfer leadership to n2")
}
