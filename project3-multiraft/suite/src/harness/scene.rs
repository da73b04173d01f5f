//! Common setups and checks for the tests of this stage.

use prost::Message as _;
use proto::eraftpb::{ConfChange, Entry, EntryType, Message, MessageType};
use raft_harness::members;
use raft_harness::messages::{self, Packet, message};
use raft_harness::world::{Lab, Net, Node, ScriptedPeers, Setup, expect};
use sim::failure::{Failure, Outcome};

/// Returns an entry that changes the members.
pub(crate) fn change_entry(index: u64, term: u64, change: &ConfChange) -> Entry {
    Entry {
        entry_type: EntryType::EntryConfChange.into(),
        index,
        term,
        data: change.encode_to_vec().into(),
        ..Entry::default()
    }
}

/// Returns n1 as leader of term 1, in a group with these other voters. The followers have stored
/// the whole log and know its commit index.
pub fn leader<'l>(lab: &'l Lab<'l>, others: &[u64]) -> Outcome<(Node<'l>, ScriptedPeers)> {
    let mut voters = vec![1];
    voters.extend_from_slice(others);
    lead(lab, Setup::of(1, &voters), others)
}

/// Works like [`leader`], but starts from this setup.
pub fn lead<'l>(
    lab: &'l Lab<'l>,
    setup: Setup,
    others: &[u64],
) -> Outcome<(Node<'l>, ScriptedPeers)> {
    let mut peers = ScriptedPeers::like(&setup, others);
    let mut node = lab.node(setup)?;
    node.settle()?;
    peers.elect(&mut node)?;
    peers.beats(&mut node, 3)?;
    Ok((node, peers))
}

/// Returns a group of nodes 1 to `size`, led by n1 in term 2. Its log starts after a snapshot, as
/// in every region. So a new member gets that snapshot, and learns the other members from it.
pub(crate) fn led_group<'l>(lab: &'l Lab<'l>, size: u64) -> Outcome<Net<'l>> {
    let setup = |id| Setup::new(id, size).snapshot(5, 1, b"state at 5");
    let mut net = lab.net((1..=size).map(setup).collect())?;
    net.campaign(1)?;
    net.beats(1)?;
    Ok(net)
}

/// Starts a node that has no members yet.
pub(crate) fn stranger(net: &mut Net, id: u64) -> Outcome {
    net.join(Setup::of(id, &[]))
}

/// Returns the membership changes in a node's log, each with its index.
pub fn changes(node: &mut Node) -> Outcome<Vec<(u64, ConfChange)>> {
    let base = node.disk.written().truncated.0;
    let last = node.status()?.last_index;
    let log = node.log(base + 1, last + 1)?.unwrap_or_default();
    let found = log.iter().filter(|entry| entry.entry_type != i32::from(EntryType::EntryNormal));
    found
        .map(|entry| {
            Ok((entry.index, messages::decode::<ConfChange>(&entry.data).unwrap_or_default()))
        })
        .collect()
}

/// Checks that the node's log has exactly these membership changes.
pub(crate) fn expect_changes(node: &mut Node, wanted: &[ConfChange], why: &str) -> Outcome {
    let seen = changes(node)?;
    let list = |all: &mut dyn Iterator<Item = String>| {
        let all: Vec<String> = all.collect();
        if all.is_empty() { "none".into() } else { all.join(", ") }
    };
    expect::that(
        seen.iter().map(|(_, change)| change).eq(wanted),
        format!(
            "the log of n{} must have exactly these changes of members: {}",
            node.id,
            list(&mut wanted.iter().map(members::show_change))
        ),
        why,
        format!(
            "it has: {}",
            list(&mut seen.iter().map(|(i, c)| format!("{} at {i}", members::show_change(c))))
        ),
    )
}

/// Checks that this leader accepts a proposal.
pub(crate) fn expect_open(node: &mut Node, why: &str) -> Outcome {
    expect_answer(node, true, why)
}

/// Checks that this leader refuses a proposal.
pub(crate) fn expect_closed(node: &mut Node, why: &str) -> Outcome {
    expect_answer(node, false, why)
}

fn expect_answer(node: &mut Node, open: bool, why: &str) -> Outcome {
    let before = node.status()?;
    let taken = node.propose(b"a write")?;
    let grown = node.status()?.last_index > before.last_index;
    let what = if open {
        format!("n{} leads, but refuses a proposal", node.id)
    } else {
        format!("n{} accepts a proposal during a leadership transfer", node.id)
    };
    let seen = match &taken {
        Ok(()) if grown => "it accepted the proposal, and its log has grown".into(),
        Ok(()) => "it accepted the proposal, but its log has not grown".into(),
        Err(refusal) => format!("it refused: {refusal}"),
    };
    expect::that((taken.is_ok() && grown) == open, what, why, seen)
}

/// Returns the receivers of all MsgTimeoutNow.
pub fn told(sent: &[Packet]) -> Vec<u64> {
    messages::of_kind(sent, MessageType::MsgTimeoutNow).iter().map(|m| m.to).collect()
}

/// Returns a MsgTimeoutNow: the leader of this term tells `to` to campaign at once.
pub(crate) fn timeout_now(from: u64, to: u64, term: u64) -> Message {
    message(MessageType::MsgTimeoutNow, from, to, term)
}

/// Returns a MsgTransferLeader, which asks `to` to hand over to `transferee`.
pub(crate) fn transfer_request(transferee: u64, to: u64, term: u64) -> Message {
    message(MessageType::MsgTransferLeader, transferee, to, term)
}

/// Returns the message with which a follower forwards proposals to its leader.
pub(crate) fn forward(from: u64, to: u64, entries: Vec<Entry>) -> Message {
    Message { entries, ..message(MessageType::MsgPropose, from, to, 0) }
}

/// Checks that this node leads and can commit a write.
pub(crate) fn expect_works(net: &mut Net, leader: u64, why: &str) -> Outcome {
    expect::that(
        net.node(leader)?.leads()?,
        format!("n{leader} should lead"),
        why,
        format!("now: {}", raft_harness::notation::status(leader, &net.status(leader)?)),
    )?;
    net.propose(leader, b"is the group alive?")?;
    let status = net.status(leader)?;
    if status.committed == status.last_index {
        return Ok(());
    }
    Err(Failure::broke(
        "the group commits nothing",
        why,
        format!(
            "n{leader} proposed entry {}, all running nodes answered, and the commit index is {}",
            status.last_index, status.committed
        ),
    ))
}
