//! The log in redb. The entries that a region writes in one round are stored as one value.
//!
//! ```text
//!   round of   1..4        5..6      7..9       then entries 6..7 arrive and replace 6..9:
//!   keys       log/1       log/5     log/7
//!              [1 2 3 4]   [5 6]     [7 8 9]
//!   after      log/1       log/5     log/6      log/7 is removed; of log/5 only entry 5 is valid
//!              [1 2 3 4]   [5 6]     [6 7]
//! ```
//!
//! There is one value per round, because writing one key to a B-tree takes about as long as writing
//! a whole page. So sixty-four small entries under one key cost as much as one entry. In return, a
//! value may contain entries that are no longer valid, and readers must *clip* it:
//!
//! - at its end, by the next key: a later round replaces the entries of an earlier one;
//! - at its start, by the caller, which does not ask for compacted entries.
//!
//! A round of more than [`VALUE_BYTES`] becomes several values. Otherwise, reading one entry of a
//! large round would mean reading all of them.
//!
//! The key of a value is its first index. So a look-up starts at the last key at or before the
//! wanted index.

use prost::Message as _;
use proto::eraftpb::Entry;
use proto::raft_serverpb::RaftLocalState;
use standalone::engine::{CF_DEFAULT, Direction, Durability, Engine, Snapshot, WriteBatch};

use super::{LogBatch, LogOp, LogStore, fitting};
use crate::error::Error;
use crate::{Result, keys};

/// The maximum size of a value with more than one entry, in bytes. redb rounds a page up to a power
/// of two, so this leaves room for the key and the lengths within 64 KiB.
const VALUE_BYTES: u64 = 60 << 10;

/// A [`LogStore`] with a separate engine.
#[derive(Clone)]
pub struct RedbLog {
    pub(super) engine: Engine,
}

impl RedbLog {
    /// Creates a log store in this engine, which needs the column family `default`.
    pub fn new(engine: Engine) -> Self {
        RedbLog { engine }
    }

    /// Adds a round of `entries` to the log, in the layout that the module describes. There is at
    /// least one entry.
    ///
    /// The entries may replace the end of the log. Afterwards the log ends with the last new entry,
    /// and no replaced entry ever appears again, even if the log grows later. The logs of other
    /// regions must not change. Earlier operations of `batch` may have appended entries, too.
    fn append(batch: &mut WriteBatch, region: u64, entries: &[Entry]) {
        // BEGIN SOLUTION 2B.log_append
        let Some(first) = entries.first() else { return };
        // Every round that starts at or after the first new entry is replaced entirely. If a later
        // one stayed, its key would clip the new entries, and its old ones would be read instead. A
        // round that starts earlier may also contain replaced entries, but the new key clips them.
        batch.delete_range(CF_DEFAULT, keys::log_range(region, first.index, None));
        batch.put(CF_DEFAULT, keys::log_key(region, first.index), encode(entries));
        // END SOLUTION
    }

    /// Frees the space of the entries up to `index`, which may be beyond the end of the log.
    ///
    /// Every later entry can still be read. A round without such an entry is removed, but the log's
    /// last round may stay. The logs of other regions must not change.
    fn compact(&self, batch: &mut WriteBatch, region: u64, index: u64) -> Result<()> {
        // BEGIN SOLUTION 2CB.log_compact
        let snapshot = self.engine.snapshot()?;
        // A round's key is its first index, so the round with the first needed entry may have a key
        // at or before `index`. Removing all keys up to `index` would lose that entry.
        let Some(keep) = round_of(&snapshot, region, index.saturating_add(1))? else {
            return Ok(());
        };
        batch.delete_range(CF_DEFAULT, keys::log_range(region, 0, Some(keep)));
        Ok(())
        // END SOLUTION
    }

    /// Prepares a commit of these operations: writes the earlier ones without a sync, and returns
    /// the writes for the rest. All of them become durable with the caller's commit.
    ///
    /// This is necessary because [`LogOp::Compact`] looks up entries in the table. So the table
    /// must have the entries of the operations before it.
    pub(super) fn prepare(&self, ops: &[LogOp]) -> Result<WriteBatch> {
        let compacts = |op: &LogOp| matches!(op, LogOp::Compact { .. });
        let mut rest = ops;
        while let Some(at) = rest.windows(2).position(|ops| !compacts(&ops[0]) && compacts(&ops[1]))
        {
            let (before, behind) = rest.split_at(at + 1);
            self.engine.write(&self.writes(before)?, Durability::None)?;
            rest = behind;
        }
        self.writes(rest)
    }

    /// Returns the writes for these operations.
    fn writes(&self, ops: &[LogOp]) -> Result<WriteBatch> {
        let mut writes = WriteBatch::new();
        for op in ops {
            match op {
                LogOp::Append { region, entries } => {
                    for part in parts(entries) {
                        Self::append(&mut writes, *region, part);
                    }
                }
                LogOp::State { region, state } => {
                    writes.put(CF_DEFAULT, keys::raft_state_key(*region), state.encode_to_vec());
                }
                LogOp::Compact { region, index } => self.compact(&mut writes, *region, *index)?,
                LogOp::Clear { region } => {
                    writes.delete_range(CF_DEFAULT, keys::raft_range(*region));
                }
            }
        }
        Ok(writes)
    }
}

impl LogStore for RedbLog {
    fn commit(&self, batch: &LogBatch) -> Result<()> {
        let durability = if batch.sync { Durability::Immediate } else { Durability::None };
        Ok(self.engine.write(&self.prepare(&batch.ops)?, durability)?)
    }

    fn size(&self, region: u64) -> Result<u64> {
        let range = keys::log_range(region, 0, None);
        Ok(self.engine.snapshot()?.measure(CF_DEFAULT, range, u64::MAX)?.bytes)
    }

    fn reclaim(&self) -> Result<Option<Engine>> {
        Ok(Some(self.engine.clone()))
    }

    fn state(&self, region: u64) -> Result<Option<RaftLocalState>> {
        let Some(bytes) = self.engine.snapshot()?.get(CF_DEFAULT, &keys::raft_state_key(region))?
        else {
            return Ok(None);
        };
        let state = RaftLocalState::decode(&bytes[..]);
        Ok(Some(state.map_err(|e| damaged(region, &e.to_string()))?))
    }

    fn entries(&self, region: u64, low: u64, high: u64, max_size: u64) -> Result<Vec<Entry>> {
        let mut found: Vec<Entry> = Vec::new();
        if low >= high {
            return Ok(found);
        }
        let snapshot = self.engine.snapshot()?;
        let Some(start) = round_of(&snapshot, region, low)? else {
            return Err(damaged(region, &format!("entry {low} is missing")));
        };
        let range = keys::log_range(region, start, Some(high));
        let mut cursor = snapshot.cursor(CF_DEFAULT, range, Direction::Forward)?;
        while cursor.advance()? {
            let Some(first) = keys::log_index(region, cursor.key()) else { continue };
            // Later rounds replace the entries of earlier ones, so this round clips those before
            // it.
            found.truncate(found.partition_point(|entry| entry.index < first));
            // The remaining entries cannot be clipped by later rounds.
            if total_len(&found) > max_size {
                break;
            }
            for (index, entry) in (first..).zip(decode(region, cursor.value())?) {
                if entry.index != index {
                    return Err(damaged(region, &format!("entry {index} says {}", entry.index)));
                }
                if (low..high).contains(&index) {
                    found.push(entry);
                }
            }
        }
        let gapless = found.iter().zip(low..).all(|(entry, index)| entry.index == index);
        if found.is_empty() || !gapless {
            return Err(damaged(region, &format!("the log has a hole between {low} and {high}")));
        }
        found.truncate(fitting(&found, max_size));
        Ok(found)
    }
}

/// Splits the entries of a round into parts that become one value each. A part with more than one
/// entry has at most [`VALUE_BYTES`].
fn parts(mut entries: &[Entry]) -> impl Iterator<Item = &[Entry]> {
    std::iter::from_fn(move || {
        let (part, rest) = entries.split_at(fitting(entries, VALUE_BYTES));
        entries = rest;
        (!part.is_empty()).then_some(part)
    })
}

fn total_len(entries: &[Entry]) -> u64 {
    entries.iter().map(|entry| entry.encoded_len() as u64).sum()
}

/// Returns the first index of the round that contains entry `index`.
fn round_of(snapshot: &Snapshot, region: u64, index: u64) -> Result<Option<u64>> {
    let range = keys::log_range(region, 0, index.checked_add(1));
    let mut cursor = snapshot.cursor(CF_DEFAULT, range, Direction::Reverse)?;
    Ok(if cursor.advance()? { keys::log_index(region, cursor.key()) } else { None })
}

/// Encodes the entries of a round, each with its length before it.
pub(super) fn encode(entries: &[Entry]) -> Vec<u8> {
    let len = |entry: &Entry| entry.encoded_len() + 5;
    let mut bytes = Vec::with_capacity(entries.iter().map(len).sum());
    for entry in entries {
        bytes.extend(u32::try_from(entry.encoded_len()).unwrap_or(u32::MAX).to_be_bytes());
        entry.encode_raw(&mut bytes);
    }
    bytes
}

pub(super) fn decode(region: u64, mut bytes: &[u8]) -> Result<Vec<Entry>> {
    let mut entries = Vec::new();
    while let Some((len, rest)) = bytes.split_first_chunk::<4>() {
        let len = u32::from_be_bytes(*len) as usize;
        let Some((entry, rest)) = rest.split_at_checked(len) else {
            return Err(damaged(region, "a round of entries is cut off"));
        };
        entries.push(Entry::decode(entry).map_err(|e| damaged(region, &e.to_string()))?);
        bytes = rest;
    }
    if bytes.is_empty() { Ok(entries) } else { Err(damaged(region, "a round has extra bytes")) }
}

pub(super) fn damaged(region: u64, what: &str) -> Error {
    Error::Corrupt(format!("the log of region {region}: {what}"))
}
