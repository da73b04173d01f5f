//! One group of replicas: passes its views to the [`rules`] of the paper's Figure 3, and describes
//! their failures.

use std::collections::BTreeMap;
use std::fmt;

use serde_bytes::ByteBuf;

use super::peer::{Peer, Standing};
use super::rules::{self, Applied, Commit, Commits, Entries, Leaders, Witness};
use super::{broke, entry};
use crate::cluster::protocol::{Member, Micros, NodeId, RegionView, Role};
use crate::coverage::{self, Coverage};
use crate::failure::Outcome;
use crate::history::{at as when, boundary};

/// The range and the epoch of a region.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
struct Shape {
    range: (ByteBuf, ByteBuf),
    epoch: (u64, u64),
}

/// The known history of a group.
#[derive(Debug, Default)]
pub(super) struct Group {
    leaders: Leaders,
    // Entries and states are known by their digests.
    entries: Entries<u64>,
    commits: Commits,
    states: Applied<u64>,
    shapes: Applied<Shape>,
    last_leader: NodeId,
    // The new commit index of a leader, until its majority is checked.
    counted: Option<u64>,
}

impl Group {
    /// Checks Election Safety (5.2), and Leader Completeness (5.4) for a new leader.
    pub fn elects(
        &mut self,
        node: NodeId,
        at: Micros,
        peer: &Peer,
        coverage: &mut Coverage,
    ) -> Outcome {
        let view = &peer.view;
        if view.role != Role::Leader {
            return Ok(());
        }
        match self.leaders.record(view.term, Witness { node, at }) {
            Ok(true) => {}
            Ok(false) => return Ok(()),
            Err(first) => {
                return broke(
                    "Election Safety: two leaders in one term (5.2)",
                    format!(
                        "region {}: n{} became leader of term {} at {}",
                        view.region,
                        first.node,
                        view.term,
                        when(first.at)
                    ),
                    format!("n{node} is leader of term {}, too, at {}", view.term, when(at)),
                );
            }
        }
        coverage.hit(coverage::ELECTIONS);
        if self.last_leader != 0 && self.last_leader != node {
            coverage.hit(coverage::LEADER_CHANGES);
        }
        self.last_leader = node;
        let mut missing = self.commits.missing(view.term, view.truncated.0, |i| peer.term_at(i));
        let Some(Commit { index, term, in_term, by }) = missing.next() else { return Ok(()) };
        let has = peer.term_at(index).map_or("nothing there".into(), |term| entry(index, term));
        broke(
            "Leader Completeness: a leader lacks an entry that was committed in an earlier term (5.4)",
            format!(
                "region {}: n{} knew {} to be committed at {}, in term {in_term}",
                view.region,
                by.node,
                entry(index, term),
                when(by.at)
            ),
            format!(
                "n{node}, leader of term {} since {}, has {has}; its log ends at {}",
                view.term,
                when(at),
                view.last
            ),
        )
    }

    /// Checks Leader Append-Only (5.3).
    pub fn leader_appends_only(node: NodeId, old: &Peer, view: &RegionView) -> Outcome {
        let leads = old.known
            && old.view.role == Role::Leader
            && view.role == Role::Leader
            && old.view.term == view.term;
        if !leads {
            return Ok(());
        }
        let replaced = view.entries.iter().filter(|e| old.conflicts_with(e)).map(|e| e.index);
        let Some(index) = rules::first_lost(replaced, old.view.last, view.last) else {
            return Ok(());
        };
        let now = view.entries.iter().find(|e| e.index == index).map_or("nothing".into(), |e| {
            let other = if old.term_at(index) == Some(e.term) { ", with other data" } else { "" };
            format!("{}{other}", entry(index, e.term))
        });
        broke(
            "Leader Append-Only: a leader overwrote or deleted an entry of its own log (5.3)",
            format!(
                "region {}: n{node} leads term {} and had {} in its log",
                view.region,
                view.term,
                entry(index, old.term_at(index).unwrap_or_default())
            ),
            format!("still leader of term {}, it has {now} there", view.term),
        )
    }

    /// Records that a peer has restarted with this state; see [`Entries::forget_lost_terms`].
    pub fn restarted(&mut self, node: NodeId, view: &RegionView) {
        if view.voters.len() == 1 {
            self.entries.forget_lost_terms(node, view.term);
        }
    }

    /// Checks Log Matching (5.3): an index and a term identify one entry and one predecessor.
    pub fn matches(&mut self, node: NodeId, at: Micros, view: &RegionView) -> Outcome {
        let mut before = view.before;
        for e in &view.entries {
            let Err(known) = self.entries.record(node, (e.index, e.term), &e.digest, before) else {
                before = e.term;
                continue;
            };
            if known.content != e.digest {
                return broke(
                    "Log Matching: one index and term, two different entries (5.3)",
                    format!(
                        "region {}: n{} holds {} with one content",
                        view.region,
                        known.node,
                        entry(e.index, e.term)
                    ),
                    format!("n{node} holds it with another, at {}", when(at)),
                );
            }
            let previous = |term| entry(e.index - 1, term);
            return broke(
                "Log Matching: the same entry has different predecessors in two logs (5.3)",
                format!(
                    "region {}: on n{}, {} follows {}",
                    view.region,
                    known.node,
                    entry(e.index, e.term),
                    previous(known.before)
                ),
                format!("on n{node}, it follows {}, at {}", previous(before), when(at)),
            );
        }
        Ok(())
    }

    /// Checks State Machine Safety (5.4.3): all replicas commit the same entry at an index.
    pub fn commits(
        &mut self,
        node: NodeId,
        at: Micros,
        old: Option<Standing>,
        new: &Peer,
    ) -> Outcome {
        let view = &new.view;
        let from = old.filter(|old| old.known).map_or(0, |old| old.commit);
        // Entries up to `from` were compared when the commit index reached them. If the old view is
        // not `known`, all entries are compared again.
        for (&index, &(term, _)) in
            new.log.range(from + 1..).take_while(|(index, _)| **index <= view.commit)
        {
            let commit = Commit { index, term, in_term: view.term, by: Witness { node, at } };
            match self.commits.record(commit) {
                // The lowest term binds the most leaders.
                Ok(Some(known)) => known.in_term = known.in_term.min(view.term),
                Ok(None) => {}
                Err(known) => return Self::two_commits(view, (index, term), known, node, at),
            }
        }
        let (index, term) = view.truncated;
        if let Some(known) = self.commits.get(index)
            && known.term != term
        {
            return Self::two_commits(view, (index, term), known, node, at);
        }
        if view.commit > from
            && view.role == Role::Leader
            && old.and_then(|old| old.leads) == Some(view.term)
        {
            let counted = new.term_at(view.commit).unwrap_or(view.term);
            if counted != view.term {
                return broke(
                    "a leader committed an entry of an older term by counting its copies (5.4.2, figure 8)",
                    format!("region {}: n{node} leads term {}", view.region, view.term),
                    format!(
                        "at {} it moved its commit index to {}",
                        when(at),
                        entry(view.commit, counted)
                    ),
                );
            }
            self.counted = Some(view.commit);
        }
        Ok(())
    }

    fn two_commits(
        view: &RegionView,
        (index, term): (u64, u64),
        known: Commit,
        node: NodeId,
        at: Micros,
    ) -> Outcome {
        broke(
            "State Machine Safety: two different entries are committed at one index (5.4.3)",
            format!(
                "region {}: n{} committed {} at {}",
                view.region,
                known.by.node,
                entry(index, known.term),
                when(known.by.at)
            ),
            format!("n{node} has committed {} there, at {}", entry(index, term), when(at)),
        )
    }

    /// Checks that a newly committed entry is durable on a majority (5.3).
    pub fn is_on_a_majority(
        &mut self,
        node: NodeId,
        region: u64,
        before: &[Member],
        peers: &BTreeMap<(NodeId, u64), Peer>,
        dead: &BTreeMap<(NodeId, u64, u64), Peer>,
    ) -> Outcome {
        let Some(index) = self.counted.take() else { return Ok(()) };
        let leader = &peers[&(node, region)];
        let term = leader.term_at(index);
        let has = |peer: &Peer, durable: u64| {
            peer.view.truncated.0 >= index || (durable >= index && peer.term_at(index) == term)
        };
        let holds = |member: &Member| {
            let here = peers.get(&(member.store, region));
            // After a crash between two effects, a peer may have stored more than its last view
            // shows. Until there is a new view, the peer is assumed to have the entry.
            if let Some(peer) = here.filter(|peer| !peer.known || peer.view.peer == member.peer) {
                return !peer.known || has(peer, peer.view.persisted);
            }
            // The leader may not know yet that a peer was removed and destroyed. Then the peer
            // counts with the log that it had. The leader that removed it has the entry, too (5.4).
            let gone = dead.get(&(member.store, region, member.peer));
            gone.is_some_and(|peer| {
                has(peer, if peer.known { peer.view.persisted } else { peer.view.last })
            })
        };
        let halves = [&leader.view.voters[..], &leader.view.outgoing];
        let Some(minority) = rules::minority(halves, holds) else { return Ok(()) };
        // The event may have committed the entry before it changed the members. Then the majority
        // of the previous members counts.
        if !before.is_empty() && rules::minority([before, &[]], holds).is_none() {
            return Ok(());
        }
        let names: Vec<String> = minority.holders.iter().map(|m| format!("n{}", m.store)).collect();
        broke(
            "a leader committed an entry that no majority has on disk (5.3)",
            format!(
                "region {region}: n{node}, leader of term {}, moved its commit index to {}",
                leader.view.term,
                entry(index, term.unwrap_or_default())
            ),
            format!(
                "of {} voters only {} hold it durably: {}",
                minority.voters,
                names.len(),
                if names.is_empty() { "none".into() } else { names.join(", ") }
            ),
        )
    }

    /// Checks that replicas with an equal applied index have equal data, ranges and epochs.
    pub fn applies(
        &mut self,
        node: NodeId,
        at: Micros,
        view: &RegionView,
        coverage: &mut Coverage,
    ) -> Outcome {
        let by = Witness { node, at };
        // Different ranges also make the data differ, and are the better explanation.
        if let Some(range) = view.range.clone() {
            let here = Shape { range, epoch: view.epoch };
            if let Err((known, first)) = self.shapes.record(view.applied, &here, by) {
                return broke(
                    "two replicas applied the same log and disagree about their region",
                    format!(
                        "region {} at applied {}: n{} says {known}",
                        view.region, view.applied, first.node
                    ),
                    format!("n{node} says {here}, at {}", when(at)),
                );
            }
        }
        if let Some(digest) = view.digest {
            let recorded = self.states.record(view.applied, &digest, by);
            let (Ok(known) | Err(&(_, known))) = recorded;
            if known.node != node {
                coverage.hit(coverage::DIGESTS);
            }
            if recorded.is_err() {
                return broke(
                    "State Machine Safety: two replicas applied the same log and hold different data (5.4.3)",
                    format!(
                        "region {}: n{} had applied up to {} at {} and held one state",
                        view.region,
                        known.node,
                        view.applied,
                        when(known.at)
                    ),
                    format!(
                        "n{node} has applied up to {}, too, at {}, and holds another",
                        view.applied,
                        when(at)
                    ),
                );
            }
        }
        Ok(())
    }
}

impl fmt::Display for Shape {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let ((start, end), (conf_ver, version)) = (&self.range, self.epoch);
        write!(f, "[{}, {}) at epoch {conf_ver}:{version}", boundary(start), boundary(end))
    }
}
