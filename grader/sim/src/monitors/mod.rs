//! The rules that must hold after every event.
//!
//! A client notices a broken cluster late: a wrong value must first be written, survive and be
//! read. The monitors inspect the stores directly. After each input, the world asks the store that
//! handled it for its changes ([`Inspected`]). [`Monitors::observe`] compares these with the whole
//! history of the run:
//!
//! - **On one peer** (`peer`): `truncated <= applied <= commit <= last`, and
//!   `applied <= persisted`. Term, commit and applied index never decrease within a *life*, the
//!   time from a store's start to its stop or crash. There is one vote per term. Entries that were
//!   reported as durable survive a crash.
//! - **The five properties of the paper's Figure 3** (`group`): Election Safety, Leader
//!   Append-Only, Log Matching, Leader Completeness and State Machine Safety. Two more rules reveal
//!   violations early. When a leader commits an entry, the entry is on the disks of a majority. A
//!   leader counts copies only for entries of its own term.
//! - **Promises in messages** (`promises`): a node gives one vote per term, even across restarts.
//!   Acknowledged entries survive a crash.
//! - **Regions** (`regions`): ranges do not overlap on one store, nor in one version of the map.
//!   The newest regions leave no gap, and at the end, the leaders' regions cover all keys. A
//!   destroyed peer never returns, with one exception: a crash may undo its destruction. Then the
//!   peer must have all of its earlier data, or be gone.
//!
//! The Raft suite checks many of the same rules on bare nodes. [`rules`] implements those for both,
//! and lists the rules that are not shared. The other modules here feed it with a store's views.
//!
//! These checks are cheap. A peer shows its log only from the last known entry on, with the term of
//! the entry before. If this part matches the known log, everything before it matches, too. This is
//! Log Matching: an index and a term identify one entry and one predecessor. The monitors check
//! this rule itself for each entry. If the part does not match, and also from time to time, the
//! monitors ask for the whole log.
//!
//! The monitors do not depend on the implementation of a store. The tests of this crate also use
//! them with artificial [`Inspected`] data.

mod group;
mod peer;
mod promises;
mod regions;
pub mod rules;

use std::collections::{BTreeMap, BTreeSet};

use crate::cluster::dialect::MessageInfo;
use crate::cluster::protocol::{Inspected, Look, Micros, NodeId, RegionView, Role};
use crate::coverage::{self, Coverage};
use crate::failure::{Failure, Outcome};

use group::Group;
use peer::Peer;
use promises::Promises;
pub use sim_base::trace::Change;

/// The number of inspections of a node after which the monitors ask for the whole log.
const WHOLE_EVERY: u32 = 512;

/// The monitors compare digests when the applied index is a multiple of this number. Replicas reach
/// such an index at different times, and can still be compared.
const DIGEST_STRIDE: u64 = 8;

/// The result of [`Monitors::observe`].
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Seen {
    /// The log does not match the known one. The world must inspect the store again, completely
    /// ([`Monitors::whole`]).
    pub again: bool,
    /// A digest is needed now. The world must inspect the store again with [`Look::digest`].
    pub digest: bool,
    /// The changes, for the trace.
    pub changes: Vec<Change>,
}

/// The monitors of one run.
#[derive(Debug, Default)]
pub struct Monitors {
    groups: BTreeMap<u64, Group>,
    peers: BTreeMap<(NodeId, u64), Peer>,
    looks: BTreeMap<NodeId, u32>,
    promises: Promises,
    /// The last state of destroyed peers, by node, region and peer id.
    dead: BTreeMap<(NodeId, u64, u64), Peer>,
    /// The destroyed peers whose node is still in the same life.
    fresh: BTreeSet<(NodeId, u64, u64)>,
    /// The peers that were destroyed in the node's previous life. The next inspection of the node
    /// shows whether the crash has undone the destruction.
    doubted: BTreeSet<(NodeId, u64, u64)>,
    map: regions::Newest,
    /// The changes of the inspection that is being checked. They stay here if it breaks a rule.
    changes: Vec<Change>,
}

impl Monitors {
    /// Begins a life of the node. The next inspection compares the known state with the node's
    /// disk.
    pub fn opened(&mut self, node: NodeId) {
        self.of(node).for_each(|peer| peer.known = false);
        self.doubted.append(&mut take(&mut self.fresh, node));
    }

    /// Ends the node's life. Effects that were not released never happened, so its last view may be
    /// wrong.
    pub fn crashed(&mut self, node: NodeId) {
        self.of(node).for_each(|peer| (peer.known, peer.alive) = (false, false));
    }

    fn of(&mut self, node: NodeId) -> impl Iterator<Item = &mut Peer> {
        self.peers.range_mut((node, 0)..=(node, u64::MAX)).map(|(_, peer)| peer)
    }

    /// Returns the parts of this node's state that the monitors need next.
    pub fn want(&mut self, node: NodeId) -> Look {
        let looks = self.looks.entry(node).or_default();
        *looks += 1;
        let whole = looks.is_multiple_of(WHOLE_EVERY);
        let peers = || self.peers.range((node, 0)..=(node, u64::MAX));
        if whole || peers().next().is_none() || peers().any(|(_, peer)| !peer.known) {
            return self.whole();
        }
        let logs = peers().map(|((_, region), peer)| (*region, peer.view.last)).collect();
        Look { all: false, logs, digest: false }
    }

    /// Returns a request for the complete state.
    pub fn whole(&self) -> Look {
        Look { all: true, logs: Vec::new(), digest: false }
    }

    /// Checks the state that a node shows. `asked` is the request that it answers.
    ///
    /// # Errors
    /// The first broken rule.
    pub fn observe(
        &mut self,
        node: NodeId,
        at: Micros,
        asked: &Look,
        shown: &Inspected,
        coverage: &mut Coverage,
    ) -> Outcome<Seen> {
        let mut seen = Seen::default();
        self.comes_back(node, shown);
        for region in &shown.removed {
            if let Some(peer) = self.peers.remove(&(node, *region)) {
                coverage.hit(coverage::DESTROYED);
                self.map.destroyed(*region);
                let name = (node, *region, peer.view.peer);
                self.fresh.insert(name);
                self.dead.insert(name, peer);
            }
        }
        for view in &shown.regions {
            peer::sane(node, view, asked)?;
            self.is_alive(node, view)?;
            self.map.observe(node, view)?;
            let whole = asked.logs.iter().all(|(region, _)| *region != view.region);
            let old = self.peers.get(&(node, view.region));
            if !whole && old.is_some_and(|old| !old.fits(view)) {
                seen.again = true;
                continue;
            }
            if self.observe_peer(node, at, view, coverage)? {
                let moved = view.applied.is_multiple_of(DIGEST_STRIDE);
                seen.digest |= moved && view.digest.is_none() && view.range.is_some();
            }
        }
        regions::disjoint(
            node,
            self.peers.range((node, 0)..=(node, u64::MAX)).map(|(_, p)| &p.view),
        )?;
        if !seen.again {
            self.map.has_no_gap()?;
        }
        seen.changes = self.take_changes();
        Ok(seen)
    }

    /// Returns the changes of an inspection that has broken a rule, so that the trace can show them.
    pub(crate) fn take_changes(&mut self) -> Vec<Change> {
        std::mem::take(&mut self.changes)
    }

    // At the first inspection after a start, restores the peers whose destruction was not durable.
    // Such a peer must then have all of its earlier data. The others are gone for good.
    fn comes_back(&mut self, node: NodeId, shown: &Inspected) {
        for name in take(&mut self.doubted, node) {
            let (_, region, peer) = name;
            if shown.regions.iter().any(|view| (view.region, view.peer) == (region, peer)) {
                let was = self.dead.remove(&name).unwrap_or_default();
                self.peers.insert((node, region), Peer { known: false, ..was });
            }
        }
    }

    // A destroyed peer has lost its votes and promises. So it must not return with the same id.
    fn is_alive(&self, node: NodeId, view: &RegionView) -> Outcome {
        if self.dead.contains_key(&(node, view.region, view.peer)) {
            return broke(
                "a removed peer exists again",
                format!("n{node} destroyed peer {} of region {}", view.peer, view.region),
                format!("the peer exists again, in term {} with vote {}", view.term, view.vote),
            );
        }
        Ok(())
    }

    /// Checks the view of one peer. Returns true if it has changed.
    fn observe_peer(
        &mut self,
        node: NodeId,
        at: Micros,
        view: &RegionView,
        coverage: &mut Coverage,
    ) -> Outcome<bool> {
        let group = self.groups.entry(view.region).or_default();
        // Takes the peer out of the map instead of cloning it, because its log may be long. After a
        // violation, it is not needed again.
        let old = self.peers.remove(&(node, view.region));
        let before = old.as_ref().map(Peer::standing);
        let voters = old.as_ref().map(|old| old.view.voters.clone()).unwrap_or_default();
        let follows = old.as_ref().map_or(Ok(()), |old| {
            old.goes_on(node, view)?;
            Group::leader_appends_only(node, old, view)?;
            self.promises.kept(node, old.known, view)
        });
        match &old {
            Some(old) if view.term < old.view.term => group.restarted(node, view),
            None if self.peers.range((node, 0)..=(node, u64::MAX)).next().is_some() => {
                coverage.hit(coverage::SPLITS);
            }
            _ => {}
        }
        // The change comes before the verdict, because it is the evidence.
        let (new, change) = Peer::next(old, view, coverage);
        let has_changed = change.is_some();
        self.changes.extend(change);
        follows?;
        group.matches(node, at, view)?;
        group.elects(node, at, &new, coverage)?;
        group.commits(node, at, before, &new)?;
        group.applies(node, at, view, coverage)?;
        self.peers.insert((node, view.region), new);
        group.is_on_a_majority(node, view.region, &voters, &self.peers, &self.dead)?;
        Ok(has_changed)
    }

    /// Checks a message that a node has sent.
    ///
    /// # Errors
    /// If it breaks a promise of an earlier message.
    pub fn sent(&mut self, node: NodeId, at: Micros, message: &MessageInfo) -> Outcome {
        let peer = self.peers.get(&(node, message.region)).map_or(0, |peer| peer.view.peer);
        self.promises.made(node, peer, at, message)
    }

    /// Returns the leader of a region: the one with the highest term among the running nodes.
    pub fn leader(&self, region: u64) -> Option<NodeId> {
        self.views()
            .filter(|(_, view)| view.region == region && view.role == Role::Leader)
            .max_by_key(|(_, view)| view.term)
            .map(|(node, _)| node)
    }

    /// Returns the last view of each peer on a running node, by node and region.
    pub fn views(&self) -> impl Iterator<Item = (NodeId, &RegionView)> {
        self.peers.iter().filter(|(_, p)| p.alive && p.known).map(|((node, _), p)| (*node, &p.view))
    }

    /// Returns all known regions.
    pub fn regions(&self) -> Vec<u64> {
        self.groups.keys().copied().collect()
    }

    /// Checks that the leaders' regions cover every key exactly once. Call this after recovery.
    ///
    /// # Errors
    /// If there is a gap or an overlap.
    pub fn covers_all_keys(&self) -> Outcome {
        let leaders: Vec<(NodeId, &RegionView)> =
            self.views().filter(|(_, view)| view.role == Role::Leader).collect();
        regions::cover(&leaders)
    }
}

/// Removes the peers of a node from `names`, and returns them.
fn take(names: &mut BTreeSet<(NodeId, u64, u64)>, node: NodeId) -> BTreeSet<(NodeId, u64, u64)> {
    let mut taken = names.split_off(&(node, 0, 0));
    names.append(&mut taken.split_off(&(node + 1, 0, 0)));
    taken
}

/// Returns the text form of an entry: `5@3` has index 5 and term 3.
pub(crate) fn entry(index: u64, term: u64) -> String {
    format!("{index}@{term}")
}

fn broke(
    what: impl Into<String>,
    fact: impl Into<String>,
    contradiction: impl Into<String>,
) -> Outcome {
    Err(Failure::broke(what, fact, contradiction))
}
