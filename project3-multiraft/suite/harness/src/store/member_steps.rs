//! Steps that the tests of membership changes share: waiting until a new peer has its data, or
//! until a removed peer is destroyed.

use proto::metapb::Peer;
use sim::cluster::faults::{Cut, Fault, Who};
use sim::cluster::setup::SECOND;
use sim::failure::Outcome;

use super::pd::Goal;
use super::test_cluster::{REGION, TestCluster, broke};
use crate::notation;

pub fn learner(id: u64, store_id: u64) -> Peer {
    let role = proto::metapb::PeerRole::Learner.into();
    Peer { id, store_id, role }
}

/// Returns the id of the first region's peer on a store.
pub fn on(cluster: &TestCluster<'_, '_>, node: u64) -> Option<u64> {
    cluster.view(node, REGION).map(|view| view.peer)
}

/// Waits until a store's peer has applied as much as the leader.
pub fn caught_up(cluster: &mut TestCluster<'_, '_>, node: u64) -> Outcome {
    let done = cluster.world.run_until(10 * SECOND, |world| {
        let applied = |node| world.view(node, REGION).map_or(0, |view| view.applied);
        let leader = world.leader(REGION).unwrap_or_default();
        applied(node) > 0 && applied(node) >= applied(leader)
    })?;
    if done {
        return Ok(());
    }
    broke(
        "a new member never gets the region's data",
        format!("a peer was added on store {node}"),
        format!("ten seconds later the store shows {}", cluster.shown(node, REGION)),
    )
}

/// Waits up to `span` microseconds until a store has destroyed its removed peer.
pub fn gone(cluster: &mut TestCluster<'_, '_>, node: u64, span: u64) -> Outcome {
    let had = cluster.view(node, REGION).map(|view| view.peer);
    if cluster.world.run_until(span, |world| world.view(node, REGION).is_none())? {
        return Ok(());
    }
    broke(
        "a removed peer is not destroyed",
        format!("{} on n{node} was removed from the region", notation::peer_id(had)),
        format!("after {} ms n{node} still shows {}", span / 1_000, cluster.shown(node, REGION)),
    )
}

/// Removes and destroys n3's peer while n2 is cut off, perhaps with a power cut. Then n2 comes back
/// and can reach only n3.
pub fn is_not_recreated(mut cluster: TestCluster<'_, '_>, cut: Option<Cut>, fact: &str) -> Outcome {
    cluster.make(b"", Goal::Lead(1))?;
    cluster.put(b"a", b"1")?;
    let away = cluster.world.fault(Fault::Isolate(Who::Node(2)), None)?;
    cluster.make(b"", Goal::Remove(3))?;
    gone(&mut cluster, 3, 10 * SECOND)?;
    if let Some(cut) = cut {
        cluster.world.fault(Fault::Crash(Who::Node(3), cut), Some(SECOND / 4))?;
    }
    cluster.world.heal(away)?;
    let apart = cluster.world.fault(Fault::Partition(vec![vec![2, 3], vec![1]]), None)?;
    cluster.world.run_for(4 * SECOND)?;
    if let Some(view) = cluster.view(3, REGION) {
        return broke(
            "a destroyed peer was created again",
            fact,
            format!(
                "n2 does not know that and asked it for its vote; n3 now shows {}",
                notation::view(Some(view))
            ),
        );
    }
    cluster.world.heal(apart)?;
    cluster.put(b"a", b"2")?;
    cluster.expect(b"a", Some(b"2"))?;
    cluster.finish()
}
