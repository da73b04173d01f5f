//! The changes of the log that only the journal has, merged for each region.
//!
//! A thousand small writes of a region become one list of entries and one state. So the table gets
//! them with few writes, and a reader finds the newest entries here without waiting for the table.

use std::collections::BTreeMap;

use proto::eraftpb::Entry;
use proto::raft_serverpb::RaftLocalState;

use super::{LogOp, fitting};

/// The changes of one region's log, which take effect in the order of the fields.
#[derive(Debug, Default, Clone)]
struct Changes {
    /// True if the old log and its state are removed first.
    clears_log: bool,
    /// The new end of the log. Its first entry replaces all old ones from its index on.
    entries: Vec<Entry>,
    state: Option<RaftLocalState>,
    compact_index: Option<u64>,
}

/// The merged changes of all regions.
#[derive(Debug, Default, Clone)]
pub(super) struct Recent {
    regions: BTreeMap<u64, Changes>,
    /// The number of entries that were added, including those that were replaced later.
    pub(super) added_entries: usize,
}

/// The answer of [`Recent::entries`].
pub(super) struct Found {
    /// The table has the entries before this index. The others are here.
    pub(super) from: u64,
    /// True if the table's entries were removed, and do not count.
    pub(super) cleared: bool,
    /// The entries from `from` on, limited by the reader's `max_size`.
    pub(super) entries: Vec<Entry>,
}

impl Recent {
    /// Adds operations after all earlier ones.
    pub(super) fn add(&mut self, ops: &[LogOp]) {
        for op in ops {
            match op {
                LogOp::Append { region, entries } => {
                    let known = &mut self.regions.entry(*region).or_default().entries;
                    let Some(first) = entries.first() else { continue };
                    while known.pop_if(|entry| entry.index >= first.index).is_some() {}
                    known.extend(entries.iter().cloned());
                    self.added_entries += entries.len();
                }
                LogOp::State { region, state } => {
                    self.regions.entry(*region).or_default().state = Some(*state);
                }
                LogOp::Compact { region, index } => {
                    let compact = &mut self.regions.entry(*region).or_default().compact_index;
                    *compact = Some(compact.map_or(*index, |before| before.max(*index)));
                }
                LogOp::Clear { region } => {
                    self.regions
                        .insert(*region, Changes { clears_log: true, ..Changes::default() });
                }
            }
        }
    }

    /// Returns true if the changes allow the table to remove entries.
    pub(super) fn has_removals(&self) -> bool {
        self.regions.values().any(|changes| changes.clears_log || changes.compact_index.is_some())
    }

    /// Returns the operations that have the same effect on the table. All [`LogOp::Compact`] are at
    /// the end, so that the table can handle them together.
    pub(super) fn ops(&self) -> Vec<LogOp> {
        let (mut changes, mut compacts) = (Vec::new(), Vec::new());
        for (&region, merged) in &self.regions {
            if merged.clears_log {
                changes.push(LogOp::Clear { region });
            }
            if !merged.entries.is_empty() {
                changes.push(LogOp::Append { region, entries: merged.entries.clone() });
            }
            changes.extend(merged.state.map(|state| LogOp::State { region, state }));
            compacts.extend(merged.compact_index.map(|index| LogOp::Compact { region, index }));
        }
        changes.append(&mut compacts);
        changes
    }

    /// Returns whether the newest state of a region is known here, together with that state. The
    /// state is `None` if it was removed.
    pub(super) fn state(&self, region: u64) -> (bool, Option<RaftLocalState>) {
        let Some(changes) = self.regions.get(&region) else { return (false, None) };
        (changes.clears_log || changes.state.is_some(), changes.state)
    }

    /// Returns those of the entries `low..high` that are here, limited to `max_size` bytes, but at
    /// least one.
    pub(super) fn entries(&self, region: u64, low: u64, high: u64, max_size: u64) -> Found {
        let changes = self.regions.get(&region);
        let known = changes.map_or(&[][..], |changes| &changes.entries);
        let from = known.first().map_or(high, |entry| entry.index.clamp(low, high));
        let at = |index| known.partition_point(|entry| entry.index < index);
        let known = &known[at(from)..at(high)];
        Found {
            from,
            cleared: changes.is_some_and(|changes| changes.clears_log),
            entries: known[..fitting(known, max_size)].to_vec(),
        }
    }
}
