//! The rules that a single node must keep, whatever the others do.
//!
//! - Readys are numbered 1, 2, 3, ...
//! - `entries` has no gap, and leaves none after the existing log.
//! - `committed` has no gap and hands out each entry once. Each entry is durable, and no unfinished
//!   write removes it.
//! - The commit index and the term never fall. The vote does not change within a term.
//! - On a leader, the match index of a follower never falls within a term.

use std::collections::BTreeMap;

use sim::failure::{Failure, Outcome, show};
use sim::monitors::rules::{HardState, Regression};

use crate::notation;
use crate::protocol::{Role, Status};
use crate::world::{Disk, Taken};

/// The behavior of one node since its last start.
#[derive(Debug, Default)]
pub struct Discipline {
    id: u64,
    ready: u64,
    applied: u64,
    status: Option<Status>,
    // The match index of each follower, in the leadership of this term.
    matches: (u64, BTreeMap<u64, u64>),
}

impl Discipline {
    /// Starts to watch node `id` after a start. The entries up to `applied` were applied before.
    pub fn new(id: u64, applied: u64) -> Self {
        Discipline { id, applied, ..Self::default() }
    }

    /// Returns the index of the last entry that was handed out to be applied.
    pub fn applied(&self) -> u64 {
        self.applied
    }

    pub(super) fn on_ready(&mut self, disk: &Disk, taken: &Taken) -> Outcome {
        let id = self.id;
        if taken.number != self.ready + 1 {
            return Err(Failure::broke(
                "Readys are not numbered one after the other",
                format!("the last Ready of n{id} had number {}", self.ready),
                format!("the next one has number {}", taken.number),
            ));
        }
        self.ready = taken.number;
        let mut last = disk.written().last().0;
        if let Some(place) = taken.snapshot.as_ref().and_then(|s| s.metadata.as_ref()) {
            if place.index < self.applied {
                return Err(Failure::broke(
                    "a snapshot is older than the state machine",
                    format!("n{id} has applied all entries up to {}", self.applied),
                    format!("Ready {} installs a snapshot up to {}", taken.number, place.index),
                ));
            }
            (last, self.applied) = (place.index, place.index);
        }
        let first = taken.entries.first().map_or(0, |entry| entry.index);
        if first > last + 1 {
            return Err(Failure::broke(
                "a Ready leaves a gap in the log",
                format!("the log on n{id}'s disk ends at {last}"),
                format!("Ready {} appends {}", taken.number, notation::entries(&taken.entries)),
            ));
        }
        if let Some((next, _)) = (first..).zip(&taken.entries).find(|(i, e)| *i != e.index) {
            return Err(Failure::broke(
                "the entries of a Ready are not consecutive",
                format!("on n{id}, entry {} should be followed by {next}", next.saturating_sub(1)),
                format!("Ready {} appends {}", taken.number, notation::entries(&taken.entries)),
            ));
        }
        taken.committed.iter().try_for_each(|entry| self.on_apply(disk, taken.number, entry))
    }

    fn on_apply(&mut self, disk: &Disk, number: u64, entry: &proto::eraftpb::Entry) -> Outcome {
        let (id, place) = (self.id, notation::at(entry.index, entry.term));
        if entry.index != self.applied + 1 {
            return Err(Failure::broke(
                "committed entries are not handed out each once and in order",
                format!("the last entry that n{id} handed out had index {}", self.applied),
                format!("Ready {number} continues with {place}"),
            ));
        }
        let there = disk.durable().entry(entry.index);
        if let Some(there) = there.filter(|there| there.term == entry.term && *there != entry) {
            return Err(Failure::broke(
                "a Ready has an entry to apply whose data differs from that in the log",
                format!("on n{id}'s disk {place} has data {}", show(&there.data)),
                format!("in Ready {number} it has data {}", show(&entry.data)),
            ));
        }
        if there != Some(entry) {
            let there = there.map(|there| there.term);
            let there = there.map_or("nothing".into(), |term| notation::at(entry.index, term));
            return Err(Failure::broke(
                "a Ready has an entry to apply that is not durable on this node",
                format!("Ready {number} of n{id} has {place} among the entries to apply"),
                format!(
                    "the durable log has {there} at this index; after a crash now, the state machine would be ahead of the log"
                ),
            ));
        }
        if let Some(later) = disk.removed_by(entry) {
            return Err(Failure::broke(
                "a Ready has an entry to apply that an unfinished write removes from the disk",
                format!("Ready {number} of n{id} has {place}, which is on its disk"),
                format!(
                    "the unfinished write of Ready {later} replaces it; a crash right after that write would lose {place}"
                ),
            ));
        }
        self.applied = entry.index;
        Ok(())
    }

    pub(super) fn on_status(&mut self, new: &Status) -> Outcome {
        let id = self.id;
        if let Some(old) = &self.status {
            let broke = |what: &str| {
                Err(Failure::broke(
                    what,
                    format!(
                        "before: {}, vote {}",
                        notation::status(id, old),
                        notation::node(old.vote)
                    ),
                    format!(
                        "after:  {}, vote {}",
                        notation::status(id, new),
                        notation::node(new.vote)
                    ),
                ))
            };
            let hard = |s: &Status| HardState { term: s.term, vote: s.vote, commit: s.committed };
            match hard(old).regression(hard(new)) {
                Some(Regression::Commit) => return broke("the commit index fell"),
                Some(Regression::Term) => return broke("the term fell"),
                Some(Regression::Vote) => return broke("a node changed its vote within a term"),
                None => {}
            }
        }
        if new.role == Role::Leader {
            if self.matches.0 != new.term {
                self.matches = (new.term, BTreeMap::new());
            }
            // A member that is removed and added again starts at 0.
            self.matches.1.retain(|id, _| new.progress.iter().any(|(member, ..)| member == id));
            for &(follower, matched, _) in &new.progress {
                let known = self.matches.1.entry(follower).or_insert(matched);
                if matched < *known {
                    return Err(Failure::broke(
                        "the match index of a follower went backwards",
                        format!("n{id}@{}: match of n{follower} was {known}", new.term),
                        format!(
                            "now it is {matched}, in the same term; a stored entry stays stored"
                        ),
                    ));
                }
                *known = matched;
            }
        }
        self.status = Some(new.clone());
        Ok(())
    }
}
