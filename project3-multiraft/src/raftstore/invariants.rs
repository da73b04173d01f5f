//! Asserts the invariants of a store with many regions. Like those of a peer, they are checked in
//! servers and in ungraded tests.

use super::MultiStore;
use crate::membership::MembershipNode;

impl<N: MembershipNode> MultiStore<N> {
    /// Checks the regions that are awake.
    ///
    /// # Panics
    /// An invariant is broken. No request can cause that.
    pub fn check_invariants(&self) {
        for (&id, replica) in self.replicas.iter().filter(|(_, replica)| !replica.sleep.asleep()) {
            let holds = |holds: bool, rule: &str| assert!(holds, "region {id}: {rule}");
            replica.peer.check_invariants(&replica.apply, replica.durable_applied);
            holds(replica.peer.region().id == id, "a peer must be filed under its own region");
            holds(replica.me.store_id == self.id(), "a peer must belong to this store");
            holds(replica.life <= self.creation.lives, "a peer's life must have been counted");
            let is_installing = replica.peer.is_installing();
            holds(!is_installing || replica.changing == 0, "a changing region takes no snapshot");
            let Some(region) = self.map.get(id) else {
                holds(!replica.is_initialised() || is_installing, "the map must have each region");
                continue;
            };
            let (start, end) = (&region.start_key, &region.end_key);
            holds(replica.is_initialised(), "only an initialized peer may be in the map");
            holds(self.map.overlapping(start, end, id).is_empty(), "regions must not overlap");
        }
        for id in self.map.iter().map(|region| region.id).chain(self.claims.keys().copied()) {
            assert!(self.replicas.contains_key(&id), "region {id} holds a range without a peer");
        }
    }
}
