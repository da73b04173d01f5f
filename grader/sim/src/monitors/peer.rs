//! One peer: its last state, and the rules for two consecutive states.

use std::collections::BTreeMap;

use super::rules::{HardState, Regression};
use super::{Change, broke, entry};
use crate::cluster::protocol::{EntryView, Look, NodeId, RegionView, Role};
use crate::coverage::{self, Coverage};
use crate::failure::Outcome;

/// The known state of a peer.
#[derive(Debug, Clone, Default)]
pub(super) struct Peer {
    /// The last view, without entries.
    pub view: RegionView,
    /// The log: (term, digest) by index, from `view.truncated.0 + 1` to `view.last`.
    pub log: BTreeMap<u64, (u64, u64)>,
    /// True if the view is up to date and comes from the store's current *life*, the time since its
    /// last start.
    pub known: bool,
    /// True if the node is running.
    pub alive: bool,
}

impl Peer {
    /// Returns the term of the entry at `index`, if it is in the log or the last truncated one.
    pub fn term_at(&self, index: u64) -> Option<u64> {
        if index == self.view.truncated.0 {
            return Some(self.view.truncated.1);
        }
        self.log.get(&index).map(|(term, _)| *term)
    }

    /// Returns true if the known log has a different entry at the index of `new`.
    pub fn conflicts_with(&self, new: &EntryView) -> bool {
        self.log.get(&new.index).is_some_and(|had| *had != (new.term, new.digest))
    }

    /// Returns true if a view with only the end of the log matches the known log. Its first entry
    /// must follow a known one, and no known entry may have changed.
    pub fn fits(&self, view: &RegionView) -> bool {
        let before = view.entries.first().map_or(view.last, |first| first.index - 1);
        let anchored = before < view.truncated.0 || self.term_at(before) == Some(view.before);
        let overlap = !view.entries.iter().any(|e| self.conflicts_with(e));
        anchored && overlap && view.last >= self.view.last
    }

    /// Checks the rules between the last view of this peer and the new one.
    pub fn goes_on(&self, node: NodeId, view: &RegionView) -> Outcome {
        let old = &self.view;
        if old.peer != view.peer {
            return Ok(()); // A new peer with another id.
        }
        if !self.known {
            return self.survived(node, view);
        }
        let decreased = |name: &str, before: u64, now: u64| {
            broke(
                format!("the {name} of n{node} decreased; it must never do so"),
                format!("region {}: it was {before}", view.region),
                format!("after its next event it is {now}"),
            )
        };
        let hard = |v: &RegionView| HardState { term: v.term, vote: v.vote, commit: v.commit };
        let regression = hard(old).regression(hard(view));
        match regression {
            Some(Regression::Term) => return decreased("term", old.term, view.term),
            Some(Regression::Commit) => return decreased("commit index", old.commit, view.commit),
            Some(Regression::Vote) | None => {}
        }
        if view.applied < old.applied {
            return decreased("applied index", old.applied, view.applied);
        }
        if view.truncated.0 < old.truncated.0 {
            return decreased("first index", old.truncated.0 + 1, view.truncated.0 + 1);
        }
        let rewritten =
            view.entries.iter().find(|e| e.index <= old.commit && self.conflicts_with(e));
        if let Some(e) = rewritten {
            return broke(
                format!("n{node} replaced an entry of its log that it knew to be committed"),
                format!(
                    "region {}: its commit index was {}, and it had {}",
                    view.region,
                    old.commit,
                    entry(e.index, self.term_at(e.index).unwrap_or_default())
                ),
                format!("now it has {} there", entry(e.index, e.term)),
            );
        }
        if regression == Some(Regression::Vote) {
            return broke(
                format!("n{node} changed its vote within a term"),
                format!(
                    "region {}: in term {} it had voted for peer {}",
                    view.region, old.term, old.vote
                ),
                format!("still in term {}, its vote is for {}", view.term, view.vote),
            );
        }
        Ok(())
    }

    // Checks that the log still has all entries that were reported as durable before a crash.
    // Entries that a later leader has replaced may be missing.
    fn survived(&self, node: NodeId, view: &RegionView) -> Outcome {
        let now = |index: u64| {
            if index <= view.truncated.0 {
                return None; // Before the first index of the log.
            }
            view.entries.iter().find(|e| e.index == index).map(|e| e.term)
        };
        let durable = self.log.iter().filter(|(index, _)| **index <= self.view.persisted);
        for (&index, &(term, _)) in durable {
            if index <= view.truncated.0 || now(index) == Some(term) {
                continue;
            }
            // A newer leader may have replaced the entry, or cut the log before it.
            let replaced = now(index).or_else(|| now(view.last)).unwrap_or(view.before);
            if replaced > term {
                return Ok(());
            }
            return broke(
                format!("n{node} lost an entry that it had reported as durable"),
                format!(
                    "region {}: before the crash it had persisted {} (its log up to {})",
                    view.region,
                    entry(index, term),
                    self.view.persisted
                ),
                format!(
                    "after the restart its log ends at {}, and index {index} is {}",
                    view.last,
                    now(index).map_or("gone".into(), |term| entry(index, term))
                ),
            );
        }
        Ok(())
    }

    /// Returns the current properties. Other checks compare them with the peer after its next
    /// update.
    pub fn standing(&self) -> Standing {
        Standing {
            known: self.known,
            commit: self.view.commit,
            leads: (self.known && self.view.role == Role::Leader).then_some(self.view.term),
        }
    }

    /// Returns the known state after this view, and the change for the trace.
    pub fn next(
        old: Option<Peer>,
        view: &RegionView,
        coverage: &mut Coverage,
    ) -> (Peer, Option<Change>) {
        let from = view.entries.first().map_or(view.last + 1, |first| first.index);
        let reborn = old.as_ref().is_none_or(|old| old.view.peer != view.peer);
        let mut peer = old.filter(|_| !reborn).unwrap_or_default();
        let had_last = peer.log.last_key_value().map_or(peer.view.truncated.0, |(last, _)| *last);
        // The first index at which the old log and the new one differ.
        let differs = view
            .entries
            .iter()
            .find(|e| peer.log.get(&e.index) != Some(&(e.term, e.digest)))
            .map_or(view.last + 1, |e| e.index);
        let cut = differs <= had_last;
        if !reborn && view.truncated.0 > had_last {
            coverage.hit(coverage::SNAPSHOTS);
        } else if cut {
            coverage.hit(coverage::TRUNCATIONS);
        } else if peer.known && view.truncated.0 > peer.view.truncated.0 {
            coverage.hit(coverage::COMPACTIONS);
        }
        if peer.known && peer.view.voters != view.voters && !peer.view.voters.is_empty() {
            coverage.hit(coverage::CONF_CHANGES);
        }
        let kept = differs.saturating_sub(1).max(from.saturating_sub(1)).min(view.last);
        if had_last > kept {
            peer.log.split_off(&(kept + 1));
        }
        peer.log.extend(view.entries.iter().map(|e| (e.index, (e.term, e.digest))));
        while peer.log.first_key_value().is_some_and(|(first, _)| *first <= view.truncated.0) {
            peer.log.pop_first();
        }
        let fresh: Vec<_> = view.entries.iter().filter(|e| e.index >= differs).copied().collect();
        let bare = RegionView { entries: Vec::new(), ..view.clone() };
        // These fields depend on the request. A difference is not a change of the peer.
        (peer.view.before, peer.view.digest) = (view.before, view.digest);
        let same = peer.known && peer.view == bare && fresh.is_empty() && !cut;
        let change =
            (!same).then(|| Change { view: RegionView { entries: fresh, ..view.clone() }, kept });
        (peer.view, peer.known, peer.alive) = (bare, true, true);
        (peer, change)
    }
}

/// Properties of a peer before an update.
#[derive(Debug, Clone, Copy)]
pub(super) struct Standing {
    pub known: bool,
    pub commit: u64,
    /// The term in which it was the leader.
    pub leads: Option<u64>,
}

/// Checks the rules for a single view.
pub(super) fn sane(node: NodeId, view: &RegionView, asked: &Look) -> Outcome {
    let order = [
        ("truncated", view.truncated.0, "applied", view.applied),
        ("applied", view.applied, "commit", view.commit),
        ("commit", view.commit, "last", view.last),
        ("applied", view.applied, "persisted (R1)", view.persisted),
        ("persisted", view.persisted, "last", view.last),
    ];
    for (low, low_is, high, high_is) in order {
        if low_is > high_is {
            return broke(
                format!("the indexes of n{node} are wrong: {low} <= {high} must always hold"),
                format!("region {}: {low} is {low_is}", view.region),
                format!("{high} is {high_is}"),
            );
        }
    }
    let from =
        asked.logs.iter().find(|(region, _)| *region == view.region).map_or(0, |(_, from)| *from);
    let first = from.max(view.truncated.0 + 1);
    let whole = view.entries.iter().map(|e| e.index).eq(first..=view.last);
    if !whole {
        return broke(
            format!(
                "the log of n{node} has a hole: every index from first to last must be readable"
            ),
            format!("region {}: its log is {}..={}", view.region, first, view.last),
            format!("it shows {} entries: {}", view.entries.len(), indexes(view)),
        );
    }
    let mut before = view.before;
    for e in &view.entries {
        if e.term < before {
            return broke(
                format!("the terms in the log of n{node} decrease (5.3)"),
                format!("region {}: the entry before {} is of term {before}", view.region, e.index),
                format!("then comes {}", entry(e.index, e.term)),
            );
        }
        before = e.term;
    }
    if before > view.term {
        return broke(
            format!(
                "n{node} has log entries of a term above its own: its new term was not saved (5.1)"
            ),
            format!("region {}: its log ends with {}", view.region, entry(view.last, before)),
            format!("its term is {}", view.term),
        );
    }
    Ok(())
}

fn indexes(view: &RegionView) -> String {
    let shown: Vec<String> = view.entries.iter().take(20).map(|e| entry(e.index, e.term)).collect();
    if shown.is_empty() { "none".into() } else { shown.join(" ") }
}
