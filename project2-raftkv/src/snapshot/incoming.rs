//! An incoming snapshot: tracks the received parts, and checks them against the label.

use std::collections::BTreeMap;

use bytes::Bytes;
use proto::raft_serverpb::{RaftMessage, RaftSnapshotData};
use raftcore::{Index, Term};
use standalone::engine::{CF_DEFAULT, DATA_CFS, WriteBatch};

use super::label;
use super::part::{self, Part};
use crate::keys;
use crate::region::data_spans;

/// The maximum number of parts of a snapshot. The state of each part is kept in memory.
const MAX_PARTS: u32 = 1 << 20;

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
}

impl Incoming {
    /// Creates the state for the snapshot in this message, before any part has arrived. Returns
    /// `None` if the message has no valid label.
    pub fn new(message: RaftMessage) -> Option<Incoming> {
        let snapshot = message.message.as_ref()?.snapshot.as_ref()?;
        let (metadata, _) = label(snapshot)?;
        let at = (metadata.index, metadata.term);
        Some(Incoming {
            message,
            last_included: at,
            part_count: None,
            parts: BTreeMap::new(),
            bytes: 0,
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

    /// Accepts a part together with its message, and stages it in `kv` if it is new.
    pub fn accept(&mut self, message: RaftMessage, data: &Bytes, kv: &mut WriteBatch) -> Received {
        // Keep the newest message, because its sender may have a newer term now.
        self.message = message;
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
        Some(label(self.message.message.as_ref()?.snapshot.as_ref()?)?.1)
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
        let Some(data) = self.label() else { return false };
        let mut files = DATA_CFS.map(|_| (crc32fast::Hasher::new(), 0u64));
        for known in self.parts.values() {
            let piece = crc32fast::Hasher::new_with_initial_len(known.crc, known.len);
            files[known.cf].0.combine(&piece);
            files[known.cf].1 += known.len;
        }
        let wanted = data.meta.unwrap_or_default().cf_files;
        wanted.len() == DATA_CFS.len()
            && DATA_CFS.iter().zip(files).zip(&wanted).all(|((&cf, (crc, len)), file)| {
                file.cf == cf && file.size == len && file.checksum == crc.finalize()
            })
    }
}
