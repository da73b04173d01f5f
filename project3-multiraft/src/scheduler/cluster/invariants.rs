//! Asserts the invariants of the cluster. They are checked in servers and in ungraded tests, because
//! the failures of graded tests explain more.

use super::Cluster;

/// The number of regions in one check. It follows the replica checker through all of them.
const REGIONS_PER_CHECK: usize = 64;

impl Cluster {
    /// Checks the stores, the operators and some regions.
    ///
    /// # Panics
    /// An invariant is broken. No request can cause that.
    pub fn check_invariants(&self) {
        assert!(self.id != 0, "a cluster must have an id");
        for (id, info) in &self.stores {
            assert_eq!(*id, info.id(), "a store must be filed under its own id");
            let Some(on) = self.regions.on_store(*id) else { continue };
            let is_known = |region: &u64| self.regions.get(*region).is_some();
            let mut some = on.leaders.iter().chain(&on.followers).take(REGIONS_PER_CHECK);
            assert!(some.all(is_known), "store {id} lists a region that is not in the map");
            assert!(on.pending.len() <= on.peers(), "store {id} has pending peers of no region");
        }
        for info in self.regions.after(self.patrolled).take(REGIONS_PER_CHECK) {
            let id = info.id();
            let holds = |holds: bool, rule: &str| assert!(holds, "region {id}: {rule}");
            holds(self.regions.overlaps(info).is_empty(), "regions must not overlap");
            let found = self.regions.find(&info.region.start_key);
            holds(found.is_some_and(|found| found.id() == id), "its first key must lead to it");
            holds(info.size > 0, "even an empty region must count");
            let is_member = |id| info.region.peers.iter().any(|peer| peer.id == id);
            holds(info.leader.is_none_or(|peer| is_member(peer.id)), "its leader must be a member");
            for on in info.region.peers.iter().map(|peer| self.regions.on_store(peer.store_id)) {
                let lists =
                    on.is_some_and(|on| on.leaders.contains(&id) || on.followers.contains(&id));
                holds(lists, "each of its stores must list it");
            }
        }
        for operator in self.operators.running() {
            assert!(!operator.steps.is_empty(), "{operator} runs without steps");
            assert!(operator.at <= operator.steps.len(), "{operator} is beyond its last step");
        }
    }
}
