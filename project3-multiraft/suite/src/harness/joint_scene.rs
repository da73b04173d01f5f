//! Common setups and checks for the tests of this stage.

use std::collections::BTreeSet;

use prost::Message as _;
use proto::eraftpb::{ConfChangeV2, Entry, EntryType};
use raft_harness::members::{Change, add, at_once_until_told, remove};
use raft_harness::protocol::Role;
use raft_harness::world::{Lab, Net, Node, ScriptedPeers, Setup, expect};
use sim::failure::{Failure, Outcome};

use crate::harness::scene::{lead, led_group, stranger};

/// Returns an entry that changes several members.
pub(crate) fn joint_entry(change: &ConfChangeV2) -> Entry {
    Entry {
        entry_type: EntryType::EntryConfChangeV2.into(),
        data: change.encode_to_vec().into(),
        ..Entry::default()
    }
}

/// Returns node 1 in a joint configuration, with these voters in the new half and in the old half.
/// The configuration does not end automatically.
pub fn between(new: &[u64], old: &[u64]) -> Setup {
    Setup::of(1, new).outgoing(old)
}

/// Returns the voters of both halves except n1.
pub fn others(setup: &Setup) -> Vec<u64> {
    let conf = &setup.image.conf;
    let all: BTreeSet<u64> = conf.voters.iter().chain(&conf.voters_outgoing).copied().collect();
    all.into_iter().filter(|&id| id != 1).collect()
}

/// Returns n1 as leader of term 1 in a joint configuration. The other voters have stored the whole
/// log and know its commit index.
pub(crate) fn lead_between<'l>(
    lab: &'l Lab<'l>,
    new: &[u64],
    old: &[u64],
) -> Outcome<(Node<'l>, ScriptedPeers)> {
    let setup = between(new, old);
    let others = others(&setup);
    lead(lab, setup, &others)
}

/// Returns the change from {n1 n2 n3} to {n1 n4 n5}. Its joint configuration stays until it is
/// left.
pub(crate) fn the_move() -> ConfChangeV2 {
    at_once_until_told([add(4), add(5), remove(2), remove(3)])
}

/// Returns a group {n1 n2 n3} that n1 leads. The nodes n4 and n5 run, but have no members yet.
pub(crate) fn before_the_move<'l>(lab: &'l Lab<'l>) -> Outcome<Net<'l>> {
    let mut net = led_group(lab, 3)?;
    stranger(&mut net, 4)?;
    stranger(&mut net, 5)?;
    Ok(net)
}

/// Checks that a new node in {n1 n2 n3, learner n4} can apply this change. The world compares the
/// resulting members with the table in `raft_harness::members`.
pub(crate) fn expect_applied<'l>(lab: &'l Lab<'l>, change: Change) -> Outcome {
    let mut node = lab.node(Setup::of(1, &[1, 2, 3]).learners(&[4]))?;
    node.settle()?;
    let answer = node.apply_change(change.clone())?;
    expect::that(
        answer.is_ok(),
        "a valid change is refused",
        format!("members {{n1 n2 n3, learner n4}}; change: {}", change.show()),
        format!("the node answered: {}", answer.err().unwrap_or_default()),
    )
}

/// Checks that the node's log has exactly these changes.
pub(crate) fn expect_changes(node: &mut Node, wanted: &[Change], why: &str) -> Outcome {
    let base = node.disk.written().truncated.0;
    let last = node.status()?.last_index;
    let log = node.log(base + 1, last + 1)?.unwrap_or_default();
    let normal = i32::from(EntryType::EntryNormal);
    let found = log.iter().filter(|entry| entry.entry_type != normal).map(Change::of);
    let found: Vec<Change> = found.collect::<Outcome<_>>()?;
    let list = |all: &[Change]| {
        let all: Vec<String> = all.iter().map(Change::show).collect();
        if all.is_empty() { "none".into() } else { all.join(", then ") }
    };
    expect::that(
        found == wanted,
        format!("the log of n{} must have exactly these changes: {}", node.id, list(wanted)),
        why,
        format!("it has: {}", list(&found)),
    )
}

/// Returns the leader among these nodes.
pub(crate) fn leader_of(net: &mut Net, ids: &[u64], why: &str) -> Outcome<u64> {
    for &id in ids {
        if net.status(id)?.role == Role::Leader {
            return Ok(id);
        }
    }
    let names: Vec<String> = ids.iter().map(|id| format!("n{id}")).collect();
    Err(Failure::broke(format!("{} should lead", names.join(" or ")), why, "no such node leads"))
}
