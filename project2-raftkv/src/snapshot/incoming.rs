//! An incoming snapshot: tracks the received parts, and checks them against the label.
//!
//! A peer collects one snapshot at a time, and parts belong together only if their whole labels are
//! equal. An index is not enough: each store removes expired values by itself, without a log entry,
//! so two snapshots at one index can differ.
//!
//! | a part has | the store |
//! |---|---|
//! | the same label ([`Incoming::has_label_of`]) | adds it, whichever leader has sent it |
//! | an earlier sender's term, or the same and a lower index ([`Incoming::outranks`]) | drops it |
//! | any other label | drops the staged parts, and begins again |
//!
//! The term comes before the index, because a new leader may have applied less than the old one. It
//! keeps sending that snapshot, and half of a dead leader's would block it forever.

use std::collections::BTreeMap;

use bytes::Bytes;
use proto::eraftpb::Snapshot;
use proto::raft_serverpb::{RaftMessage, RaftSnapshotData};
use raftcore::{Index, Term};
use standalone::engine::{CF_DEFAULT, DATA_CFS, WriteBatch};

use super::label;
use super::part::{self, Part};
use super::staged::Files;
use crate::keys;
use crate::region::data_spans;

/// The maximum number of parts of a snapshot. The state of each part is kept in memory.
const MAX_PARTS: u32 = 1 << 20;

/// The ticks without a part after which a snapshot is abandoned: 150 s on a server. A slow stream
/// must not lose its earlier parts, and the transport waits for up to 120 s.
const MAX_IDLE_TICKS: u64 = 3_000;

/// The result of receiving a part.
#[derive(Debug, PartialEq)]
pub enum Received {
    /// The part was staged now or earlier. Other parts are missing.
    Waiting,
    /// All parts have arrived: pass this message to Raft.
    Complete(Box<RaftMessage>),
    /// The part is damaged. The sender may send it again.
    Damaged,
    /// The part contradicts the other parts, or all parts together contradict the label: drop them.
    Contradictory,
}

struct Known {
    cf: usize,
    crc: u32,
    len: u64,
}

/// The parts of one snapshot. They need not be durable: after a restart they are dropped, and the
/// sender starts again.
pub struct Incoming {
    message: RaftMessage,
    /// The index and term on the label.
    last_included: (Index, Term),
    /// The number of parts, which is known when the first one has arrived.
    part_count: Option<u32>,
    parts: BTreeMap<u32, Known>,
    bytes: u64,
    /// The ticks since the last part. `0 ..= MAX_IDLE_TICKS`
    idle_ticks: u64,
}

fn snapshot_of(message: &RaftMessage) -> Option<&Snapshot> {
    message.message.as_ref()?.snapshot.as_ref()
}

/// Returns the sender's term and the snapshot's index.
fn rank(message: &RaftMessage) -> (Term, Index) {
    let term = message.message.as_ref().map_or(0, |message| message.term);
    let metadata = snapshot_of(message).and_then(|snapshot| snapshot.metadata.as_ref());
    (term, metadata.map_or(0, |metadata| metadata.index))
}

impl Incoming {
    /// Creates the state for the snapshot in this message, before any part has arrived. Returns
    /// `None` if the message has no valid label.
    pub fn new(message: RaftMessage) -> Option<Incoming> {
        let (metadata, _) = label(snapshot_of(&message)?)?;
        let at = (metadata.index, metadata.term);
        Some(Incoming {
            message,
            last_included: at,
            part_count: None,
            parts: BTreeMap::new(),
            bytes: 0,
            idle_ticks: 0,
        })
    }

    /// Returns the index and term of the snapshot.
    pub fn at(&self) -> (Index, Term) {
        self.last_included
    }

    /// Returns the number of staged bytes.
    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Returns true if the part that comes with this message belongs to this snapshot.
    pub fn has_label_of(&self, message: &RaftMessage) -> bool {
        snapshot_of(message) == snapshot_of(&self.message)
    }

    /// Returns true if this message is late: it is from an earlier leader, or has an earlier
    /// snapshot of the same leader.
    pub fn outranks(&self, message: &RaftMessage) -> bool {
        rank(&self.message) > rank(message)
    }

    /// Counts a tick of a peer with this commit index. Returns true if the snapshot is abandoned,
    /// because the peer has caught up without it, or because its parts have stopped coming. The
    /// caller then drops this state and the staged parts (R15).
    pub fn tick(&mut self, committed: Index) -> bool {
        self.idle_ticks += 1;
        self.last_included.0 <= committed || self.idle_ticks >= MAX_IDLE_TICKS
    }

    /// Accepts a part together with its message, and stages it in `kv` if it is new.
    pub fn accept(&mut self, message: RaftMessage, data: &Bytes, kv: &mut WriteBatch) -> Received {
        if !self.has_label_of(&message) {
            return Received::Contradictory;
        }
        self.idle_ticks = 0;
        // Keep the message with the latest term. Consensus would refuse that of an earlier one.
        if !self.outranks(&message) {
            self.message = message;
        }
        let Some(part) = Part::decode(data) else { return Received::Damaged };
        let cf = part.body.first().map_or(usize::MAX, |&cf| usize::from(cf));
        let sane = part.of <= MAX_PARTS && cf < DATA_CFS.len() && self.is_in_region(&part.body);
        if !sane {
            return Received::Damaged;
        }
        if *self.part_count.get_or_insert(part.of) != part.of {
            return Received::Contradictory;
        }
        let len = part.body.len() as u64;
        if self.parts.insert(part.number, Known { cf, crc: part.crc, len }).is_none() {
            self.bytes += len;
            let key = keys::snapshot_part_key(self.message.region_id, part.number.into());
            kv.put(CF_DEFAULT, key, part.body.to_vec());
        }
        if self.parts.len() < part.of as usize {
            return Received::Waiting;
        }
        if self.as_labelled() {
            Received::Complete(Box::new(self.message.clone()))
        } else {
            Received::Contradictory
        }
    }

    fn label(&self) -> Option<RaftSnapshotData> {
        Some(label(snapshot_of(&self.message)?)?.1)
    }

    /// Returns true if a part has only keys of the label's region. Any other key would replace data
    /// of another region, or the store's own state.
    fn is_in_region(&self, body: &[u8]) -> bool {
        let region = self.label().and_then(|data| data.region);
        let spans = region.as_ref().map(data_spans).unwrap_or_default();
        let is_inside = |key: &[u8]| spans.iter().any(|span| span.contains(key));
        part::pairs(body).is_some_and(|pairs| pairs.iter().all(|(key, _)| is_inside(key)))
    }

    /// Returns true if the sizes and checksums of all parts match the label. The checksum of a file
    /// can be computed from those of its parts, so no data is read again.
    fn as_labelled(&self) -> bool {
        let mut files = Files::default();
        for known in self.parts.values() {
            files.add(known.cf, known.crc, known.len);
        }
        self.label().is_some_and(|data| files.are_those_of(&data))
    }
}
