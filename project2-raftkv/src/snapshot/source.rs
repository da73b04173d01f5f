//! An outgoing snapshot: a view of the data engine, with its *label* (the index, the term, the
//! members, the region and the checksums).

use std::collections::VecDeque;

use prost::Message as _;
use proto::eraftpb;
use proto::metapb::Region;
use proto::raft_serverpb::{
    PeerState, RaftApplyState, RaftSnapshotData, SnapshotCfFile, SnapshotMeta,
};
use standalone::engine::{Cursor, DATA_CFS, Direction, Engine, Snapshot};
use standalone::keys::KeyRange;

use super::VERSION;
use super::part::{self, Part};
use crate::error::Error;
use crate::records::{conf_state, load, load_region};
use crate::region::data_spans;
use crate::{Result, keys};

/// A built snapshot. Its view keeps old pages of the engine in use, so drop the snapshot when you
/// no longer need it.
pub struct SnapSource {
    view: Snapshot,
    region: Region,
    snapshot: eraftpb::Snapshot,
    index: u64,
    parts: u32,
    part_bytes: usize,
}

impl std::fmt::Debug for SnapSource {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "SnapSource(region {}@{}, {} parts)", self.region.id, self.index, self.parts)
    }
}

impl SnapSource {
    /// Builds a snapshot. This reads all of the region's data, so do not call it in the loop.
    ///
    /// The label and the parts describe one moment, although the peer applies entries while they
    /// are built and sent. The label is an `eraftpb::Snapshot`:
    ///
    /// - Its `SnapshotMetadata` has the members, and the index and term of the last applied entry.
    ///   Each apply stores that term as `commit_term`. Each member keeps its role (`conf_state`),
    ///   or a learner that installs the snapshot would become a voter.
    /// - Its data is an encoded `RaftSnapshotData` with the region, the [`VERSION`], and the total
    ///   size of all bodies as `file_size`.
    /// - The `SnapshotMeta` in that data has one `SnapshotCfFile` for each of [`DATA_CFS`], in this
    ///   order. Each has the name, and the size and CRC-32 (`crc32fast`) of the bodies together.
    ///
    /// Each part states the number of parts, and has one body. A body's first byte is the index of
    /// its column family, and counts, too.
    ///
    /// # Errors
    /// Fails on a disk error or corrupt data. Also fails if this store has no peer of the region,
    /// or if the peer is not `Normal`, because its data is then incomplete.
    pub fn build(kv: &Engine, region: u64, part_bytes: usize) -> Result<SnapSource> {
        // BEGIN SOLUTION 2CB.snap_build
        // One view for the region, the apply state and the data, because the peer goes on applying.
        // With an index that is newer than the data, the receiver would skip entries forever.
        let view = kv.snapshot()?;
        let nothing =
            || Error::Corrupt(format!("region {region} has no data to make a snapshot of"));
        let local = load_region(&view, region)?.ok_or_else(nothing)?;
        // Incomplete data would still get valid checksums. This is a second guard: one worker
        // builds, installs and removes, one job at a time, and a store drops what was built for a
        // peer that is gone.
        if local.state() != PeerState::Normal {
            return Err(nothing());
        }
        let region_meta = local.region.ok_or_else(nothing)?;
        let apply_state: RaftApplyState =
            load(&view, &keys::apply_state_key(region), "the apply state")?.ok_or_else(nothing)?;

        let mut files = DATA_CFS.map(|_| crc32fast::Hasher::new());
        let mut sizes = DATA_CFS.map(|_| 0u64);
        let mut count = 0u32;
        let mut bodies = Parts::new(&view, &region_meta, part_bytes);
        while let Some(body) = bodies.next_body()? {
            let cf = usize::from(body[0]);
            files[cf].update(&body);
            sizes[cf] += body.len() as u64;
            count += 1;
        }
        let cf_files = DATA_CFS.iter().zip(files).zip(sizes);
        let cf_files: Vec<SnapshotCfFile> = cf_files
            .map(|((&cf, crc), size)| SnapshotCfFile {
                cf: cf.into(),
                size,
                checksum: crc.finalize(),
            })
            .collect();
        let data = RaftSnapshotData {
            region: Some(region_meta.clone()),
            file_size: sizes.iter().sum(),
            version: VERSION,
            meta: Some(SnapshotMeta { cf_files, ..Default::default() }),
            ..Default::default()
        };
        let index = apply_state.applied_index;
        let metadata = eraftpb::SnapshotMetadata {
            conf_state: Some(conf_state(&region_meta)),
            index,
            // Each apply stores the term of its last entry as the commit term.
            term: apply_state.commit_term,
        };
        let snapshot =
            eraftpb::Snapshot { data: data.encode_to_vec().into(), metadata: Some(metadata) };
        Ok(SnapSource { view, region: region_meta, snapshot, index, parts: count, part_bytes })
        // END SOLUTION
    }

    /// Returns the label, which is the content of `MsgSnapshot`.
    pub fn snapshot(&self) -> &eraftpb::Snapshot {
        &self.snapshot
    }

    /// Returns the index of the last entry whose effect is in the snapshot.
    pub fn index(&self) -> u64 {
        self.index
    }

    /// Returns a reader of all parts, which starts at the first one.
    pub fn parts(&self) -> Parts<'_> {
        Parts::new(&self.view, &self.region, self.part_bytes).of(self.parts)
    }
}

/// Reads a region's data and splits it into parts. The same view always gives the same parts.
pub struct Parts<'v> {
    view: &'v Snapshot,
    part_bytes: usize,
    /// The ranges that were not read yet.
    ranges: VecDeque<(usize, KeyRange)>,
    cursor: Option<(usize, Cursor)>,
    given: u32,
    of: u32,
}

impl<'v> Parts<'v> {
    fn new(view: &'v Snapshot, region: &Region, part_bytes: usize) -> Self {
        let spans = data_spans(region);
        let ranges =
            (0..DATA_CFS.len()).flat_map(|cf| spans.iter().map(move |span| (cf, span.clone())));
        Parts { view, part_bytes, ranges: ranges.collect(), cursor: None, given: 0, of: 0 }
    }

    fn of(mut self, of: u32) -> Self {
        self.of = of;
        self
    }

    /// Returns the next part, or `None` after the last one.
    ///
    /// # Errors
    /// Any error of the disk.
    pub fn next_part(&mut self) -> Result<Option<Part>> {
        let number = self.given;
        Ok(self.next_body()?.map(|body| Part::new(number, self.of, body)))
    }

    /// Returns the next body. There is always at least one, so that the snapshot of an empty region
    /// has a part to send.
    fn next_body(&mut self) -> Result<Option<Vec<u8>>> {
        let mut body: Option<(usize, Vec<u8>)> = None;
        loop {
            if self.cursor.is_none() {
                let Some((cf, _)) = self.ranges.front() else { break };
                // A part has pairs of one column family.
                if body.as_ref().is_some_and(|(of, _)| of != cf) {
                    break;
                }
                let Some((cf, range)) = self.ranges.pop_front() else { break };
                self.cursor =
                    Some((cf, self.view.cursor(DATA_CFS[cf], range, Direction::Forward)?));
            }
            let Some((cf, cursor)) = &mut self.cursor else { break };
            if !cursor.advance()? {
                self.cursor = None;
                continue;
            }
            let (_, bytes) = body.get_or_insert_with(|| (*cf, part::begin(*cf)));
            part::push(bytes, cursor.key(), cursor.value());
            if bytes.len() >= self.part_bytes {
                break;
            }
        }
        if body.is_none() && self.given == 0 {
            body = Some((0, part::begin(0)));
        }
        self.given += u32::from(body.is_some());
        Ok(body.map(|(_, bytes)| bytes))
    }
}
