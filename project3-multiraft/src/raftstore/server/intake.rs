//! Delays or drops the writes for which the disk has no room.
//!
//! The disk is measured once in a tick, and a burst must not use it up before then. Even a delete
//! copies a page for each key, and the old page is free only after a sync. So the store adds up the
//! space that its accepted writes may take, and lets further ones wait at a quarter of its room.
//! A reader keeps the old pages through a sync. So the writes also wait for the store's own scans,
//! and for one more sync after them.
//!
//! A leader with space accepts writes that a follower cannot store. The follower must neither skip
//! an entry nor acknowledge one that it lacks. But Raft allows any message to be lost. So a full
//! follower drops the message, falls behind like a store that is down, and catches up when it has
//! space again.
//!
//! It then ignores that leader for a while. Otherwise, each answer to a heartbeat would bring the
//! same entries again. If most members are full, they now elect one of themselves. That leader
//! serves reads and refuses writes with a reason, where the old one could commit nothing.

use std::collections::{BTreeMap, BTreeSet};

use prost::Message as _;
use proto::eraftpb::{Entry, EntryType};
use proto::raft_cmdpb::{RaftCmdRequest, Request};
use proto::raft_serverpb::RaftMessage;
use raftkv::snapshot::label;
use raftkv::storage::{Shortage, removed_locks};
use raftkv::{RegionId, StoreId, cmd};

use super::space::Space;

/// The space that a write may take for each of its keys, in bytes.
const PAGE_BYTES: u64 = 4 << 10;

/// The space that accepted writes may take even on a full disk, in bytes.
const LEAST_PENDING: u64 = 256 << 10;

/// The longest wait with an idle disk, in ticks. A region without a majority applies no writes.
const SYNC_TICKS: u64 = 20;

/// Ticks between two attempts to follow the ignored leaders.
const RETRY_TICKS: u64 = 100;

/// The disk space that a snapshot needs for each of its bytes. It is staged and then installed, and
/// pages may be half empty.
const SNAPSHOT_FACTOR: u64 = 4;

/// Ticks after its last part for which a snapshot keeps its claim, while it is installed.
const CLAIM_TICKS: u64 = 40;

/// The writes that a store has accepted, but may not have on its disk yet.
#[derive(Default)]
pub(super) struct Intake {
    ticks: u64,
    /// The space that these writes may take, in bytes.
    pending: u64,
    /// The last tick at which writes did not have to wait, or waited for the disk.
    last_open: u64,
    /// The leaders whose entries were dropped.
    ignored: BTreeSet<(RegionId, StoreId)>,
    /// The space for each arriving snapshot, and the tick of its last part, by region and index.
    claims: BTreeMap<(RegionId, u64), (u64, u64)>,
    /// The regions whose snapshots were dropped since the last attempt, so that each is logged
    /// once.
    dropped: BTreeSet<RegionId>,
}

impl Intake {
    /// Handles a tick. `is_synced` returns true if all accepted writes are in the data's file, and
    /// their old pages are free.
    pub(super) fn tick(&mut self, space: &Space, is_busy: bool, is_synced: impl FnOnce() -> bool) {
        self.ticks += 1;
        if space.level.is_none() || is_synced() || self.ticks - self.last_open >= SYNC_TICKS {
            self.pending = 0;
        }
        if is_busy || !self.must_wait(space) {
            self.last_open = self.ticks;
        }
        self.claims.retain(|_, (_, last)| self.ticks - *last < CLAIM_TICKS);
        if self.ticks.is_multiple_of(RETRY_TICKS) {
            self.ignored.clear();
            self.dropped.clear();
        }
    }

    /// Returns true if further writes and entries must wait.
    pub(super) fn must_wait(&self, space: &Space) -> bool {
        self.pending > LEAST_PENDING.max(space.room() / 4)
    }

    /// Counts the pages that an accepted write may copy. A store with its reserve has room for
    /// them.
    pub(super) fn count(&mut self, requests: &[Request], space: &Space) {
        if space.level.is_some() {
            let has_range = requests.iter().any(|request| request.delete_range.is_some());
            let pages = PAGE_BYTES * requests.len() as u64;
            self.pending =
                self.pending.saturating_add(if has_range { space.room() } else { pages });
        }
    }

    /// Returns false if a message must be dropped.
    pub(super) fn admits(&mut self, message: &RaftMessage, space: &Space) -> bool {
        let entries = message.message.as_ref().map_or(&[][..], |message| &message.entries);
        if space.level == Some(Shortage::Full) {
            let sender = (message.region_id, message.from_peer.map_or(0, |from| from.store_id));
            if self.ignored.contains(&sender) || !entries.iter().all(passes_when_full) {
                self.ignored.insert(sender);
                return false;
            }
        }
        for entry in entries {
            self.pending = self.pending.saturating_add(2 * entry.data.len() as u64);
            if space.level.is_some()
                && let Ok(command) = RaftCmdRequest::decode(entry.data.clone())
            {
                self.count(&command.requests, space);
            }
        }
        true
    }

    /// Returns false if a part of the snapshot in this message must be dropped. Its sender tries
    /// again, with longer and longer pauses.
    pub(super) fn admits_part(&mut self, message: &RaftMessage, space: &Space) -> bool {
        let snapshot = message.message.as_ref().and_then(|message| message.snapshot.as_ref());
        let Some((metadata, data)) = snapshot.and_then(label) else { return false };
        let (region, files) = (message.region_id, data.meta.unwrap_or_default().cf_files);
        let bytes = files.iter().map(|file| file.size).fold(0, u64::saturating_add);
        let (id, need) = ((region, metadata.index), bytes.saturating_mul(SNAPSHOT_FACTOR));
        let claimed = self.claims.values().map(|claim| claim.0).fold(need, u64::saturating_add);
        let fits = self.claims.contains_key(&id) || claimed <= space.room() + space.reusable();
        if fits && space.level != Some(Shortage::Full) {
            self.claims.insert(id, (need, self.ticks));
            return true;
        }
        if self.dropped.insert(region) {
            tracing::warn!(region, bytes, "the disk has no room for a snapshot: free some space");
        }
        false
    }
}

/// Returns true for an entry that a full leader would propose, too.
fn passes_when_full(entry: &Entry) -> bool {
    entry.entry_type() != EntryType::EntryNormal
        || RaftCmdRequest::decode(&entry.data[..]).is_ok_and(|command| {
            command.requests.is_empty()
                || cmd::batch(&command.requests).is_ok_and(|batch| removed_locks(&batch) > 0)
        })
}
