//! The keys under which a store keeps its own state: TiKV's local keys.
//!
//! Every local key starts with [`LOCAL_PREFIX`], which sorts before all data (`r`, `x`). The keys
//! contain the region's id, although this project has only one region.
//!
//! | key | file | content |
//! |---|---|---|
//! | `01 01` | kv | [`StoreIdent`](proto::raft_serverpb::StoreIdent): the disk's store |
//! | `01 02 region 01 index` | raft | the entries of one round, starting at this index |
//! | `01 02 region 02` | raft | `RaftLocalState`: term, vote, commit, last index |
//! | `01 02 region 03` | kv | `RaftApplyState`: the last applied entry |
//! | `01 02 region 04` | kv | the copy of `RaftLocalState` with an installed snapshot |
//! | `01 02 region 06 part` | kv | parts of an incoming snapshot (only here; TiKV uses files) |
//! | `01 02 region 07` | kv | the progress of an installation in several steps (only here) |
//! | `01 02 region 08` | kv | `CommittedEntry`: one at or after a destroyed peer's removal (only here) |
//! | `01 03 region 01` | kv | `RegionLocalState`: the region, and its peer's state |
//! | `01 06` | raft | the current epoch of the journal (only here) |
//! | `01 07` | raft | the last epoch that has a mark in the journal (only here) |
//! | `01 08` | both | the number of times that the store was opened (only here) |
//! | `01 05 store` | kv | the first known disk of that store (only here) |
//!
//! Numbers are big-endian, so the order of the bytes is the order of the numbers.

use standalone::keys::KeyRange;

/// The first byte of every local key.
pub const LOCAL_PREFIX: u8 = 0x01;

/// The key of the store's identity.
pub const STORE_IDENT_KEY: [u8; 2] = [LOCAL_PREFIX, 0x01];

/// The key of the journal's current epoch in the log's table. Only records of this epoch are valid.
pub const JOURNAL_EPOCH_KEY: [u8; 2] = [LOCAL_PREFIX, 0x06];

/// The key of the last epoch that has a mark in the journal, in the log's table.
pub const JOURNAL_MARKED_KEY: [u8; 2] = [LOCAL_PREFIX, 0x07];

/// The key of the number of times that the store was opened. Both files have it.
pub const OPENINGS_KEY: [u8; 2] = [LOCAL_PREFIX, 0x08];

const RAFT_PREFIX: u8 = 0x02;
const META_PREFIX: u8 = 0x03;
const KNOWN_DISK_PREFIX: u8 = 0x05;

const LOG_SUFFIX: u8 = 0x01;
const RAFT_STATE_SUFFIX: u8 = 0x02;
const APPLY_STATE_SUFFIX: u8 = 0x03;
const SNAPSHOT_RAFT_STATE_SUFFIX: u8 = 0x04;
const SNAPSHOT_PART_SUFFIX: u8 = 0x06;
const SNAPSHOT_INSTALL_SUFFIX: u8 = 0x07;
const REMOVAL_COMMIT_SUFFIX: u8 = 0x08;
const REGION_STATE_SUFFIX: u8 = 0x01;

fn key(kind: u8, region: u64, suffix: u8) -> Vec<u8> {
    let mut key = vec![LOCAL_PREFIX, kind];
    key.extend(region.to_be_bytes());
    key.push(suffix);
    key
}

fn numbered(region: u64, suffix: u8, number: u64) -> Vec<u8> {
    let mut key = key(RAFT_PREFIX, region, suffix);
    key.extend(number.to_be_bytes());
    key
}

/// Returns the key of a round's entries. `index` is the index of the first one.
pub fn log_key(region: u64, index: u64) -> Vec<u8> {
    numbered(region, LOG_SUFFIX, index)
}

/// Returns the index in a key of [`log_key`], or `None` for a key of another kind.
pub fn log_index(region: u64, log_key: &[u8]) -> Option<u64> {
    let index = log_key.strip_prefix(&key(RAFT_PREFIX, region, LOG_SUFFIX)[..])?;
    Some(u64::from_be_bytes(index.try_into().ok()?))
}

/// Returns the range of all rounds whose first index is in `from..to`. If `to` is `None`, the range
/// has no upper bound.
pub fn log_range(region: u64, from: u64, to: Option<u64>) -> KeyRange {
    let end = to.map_or_else(|| key(RAFT_PREFIX, region, LOG_SUFFIX + 1), |to| log_key(region, to));
    KeyRange { start: log_key(region, from), end }
}

/// Returns the key of a peer's `RaftLocalState`.
pub fn raft_state_key(region: u64) -> Vec<u8> {
    key(RAFT_PREFIX, region, RAFT_STATE_SUFFIX)
}

/// Returns the range of all keys that a region has in the log's file.
pub fn raft_range(region: u64) -> KeyRange {
    KeyRange { start: key(RAFT_PREFIX, region, 0), end: key(RAFT_PREFIX, region, 0xff) }
}

/// Returns the range that contains the [`raft_range`] of every region.
pub(crate) fn all_raft_ranges() -> KeyRange {
    KeyRange { start: vec![LOCAL_PREFIX, RAFT_PREFIX], end: vec![LOCAL_PREFIX, RAFT_PREFIX + 1] }
}

/// Returns the region of a key in a [`raft_range`], or `None` for a key of another kind.
pub(crate) fn region_of(key: &[u8]) -> Option<u64> {
    Some(u64::from_be_bytes(*key.strip_prefix(&[LOCAL_PREFIX, RAFT_PREFIX])?.first_chunk()?))
}

/// Returns the key of a peer's `RaftApplyState`.
pub fn apply_state_key(region: u64) -> Vec<u8> {
    key(RAFT_PREFIX, region, APPLY_STATE_SUFFIX)
}

/// Returns the key of the copy of `RaftLocalState` that is written with an installed snapshot.
pub fn snapshot_raft_state_key(region: u64) -> Vec<u8> {
    key(RAFT_PREFIX, region, SNAPSHOT_RAFT_STATE_SUFFIX)
}

/// Returns the key of a staged part of an incoming snapshot.
pub fn snapshot_part_key(region: u64, part: u64) -> Vec<u8> {
    numbered(region, SNAPSHOT_PART_SUFFIX, part)
}

/// Returns the range of all staged parts of a region's incoming snapshot.
pub fn snapshot_parts(region: u64) -> KeyRange {
    KeyRange {
        start: key(RAFT_PREFIX, region, SNAPSHOT_PART_SUFFIX),
        end: key(RAFT_PREFIX, region, SNAPSHOT_PART_SUFFIX + 1),
    }
}

/// Returns the key of the progress of an installation in several steps.
pub fn snapshot_install_key(region: u64) -> Vec<u8> {
    key(RAFT_PREFIX, region, SNAPSHOT_INSTALL_SUFFIX)
}

/// Returns the key of the `CommittedEntry` that a store keeps beside a tombstone.
pub fn removal_commit_key(region: u64) -> Vec<u8> {
    key(RAFT_PREFIX, region, REMOVAL_COMMIT_SUFFIX)
}

/// Returns the key of a peer's `RegionLocalState`.
pub fn region_state_key(region: u64) -> Vec<u8> {
    key(META_PREFIX, region, REGION_STATE_SUFFIX)
}

/// Returns the key for the number of a store's first known disk. For store 0, the key records that
/// the group has accepted this store.
pub fn known_disk_key(store: u64) -> Vec<u8> {
    let mut key = vec![LOCAL_PREFIX, KNOWN_DISK_PREFIX];
    key.extend(store.to_be_bytes());
    key
}
