//! Delays or drops the writes for which the disk has no room.
//!
//! The disk is measured once in a tick, and a burst must not use it up before then. Even a delete
//! copies a page for each key, and the old page is free only after a sync. So the store adds up the
//! space that its accepted writes may take, and lets further ones wait at a quarter of its room.
//! A reader keeps the old pages through a sync. So the writes also wait for the store's own scans,
//! and for one more sync after them.
//!
//! Back pressure must not hold the message that would release it (R11). Suppose that three stores
//! each accept a large write, and then let everything wait until it is applied. Each write needs a
//! follower, and each follower is one of the waiting stores. So there are two sums:
//!
//! | accepted writes | end when | meanwhile hold back |
//! |---|---|---|
//! | this store's proposals, until they are committed | a follower has them | its clients' writes |
//! | all others | this store's disk has them | also the entries of other leaders |
//!
//! With three copies, a follower and its leader are a majority, so the follower can wait until an
//! entry is applied. With more, it would wait for another follower. So it waits only for committed
//! entries, and may accept a further batch in each tick until it learns of the commit.
//!
//! A leader with space accepts writes that a follower cannot store. The follower must neither skip
//! an entry nor acknowledge one that it lacks. But Raft allows any message to be lost. So a full
//! follower drops the message, falls behind like a store that is down, and catches up when it has
//! space again. That space must come from outside: a delete is in the log behind the entries that
//! did not fit, so it does not reach this follower.
//!
//! The full follower then ignores that leader for a while. Otherwise, each answer to a heartbeat would bring the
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

/// The space that a write may take for each of its keys, in bytes.
const DISK_BYTES_PER_WRITTEN_KEY: u64 = 4 << 10;

/// The bytes of a write are stored twice: in the log, and in the data.
const DISK_BYTES_PER_WRITTEN_BYTE: u64 = 2;

/// The space that accepted writes may take even on a full disk, in bytes.
const MIN_PENDING_LIMIT_BYTES: u64 = 256 << 10;

/// The longest wait with an idle disk, in ticks. A region without a majority applies no writes.
const MAX_IDLE_WAIT_TICKS: u64 = 20;

/// Ticks between two attempts to follow the ignored leaders.
const IGNORED_LEADER_RETRY_TICKS: u64 = 100;

/// The disk space that a snapshot needs for each of its bytes. It is staged and then installed, and
/// pages may be half empty.
const DISK_BYTES_PER_SNAPSHOT_BYTE: u64 = 4;

/// Ticks after its last part for which a snapshot keeps its claim, while it is installed.
const SPACE_RESERVATION_TICKS: u64 = 40;

/// The space on a store's disk, as it was last measured.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Room {
    pub(super) shortage: Option<Shortage>,
    /// True if a burst could use up the disk, so that the pages of writes must be counted. That can
    /// be so without a level, because the operator may have chosen a small reserve.
    pub(super) is_tight: bool,
    /// The bytes that the disk has left above the margin.
    pub(super) bytes_above_margin: u64,
    /// The size of the free pages that count as space, in bytes.
    pub(super) reusable_bytes: u64,
}

/// How far a store has come with its accepted writes.
#[derive(Debug, Clone, Copy)]
#[expect(clippy::struct_excessive_bools, reason = "the disk and the followers advance apart")]
pub(super) struct Progress {
    /// True if the disk is working on them.
    pub(super) is_busy: bool,
    /// True if a proposal of this store is not in its own log yet. It then waits for the disk, and
    /// will be committed even if that takes long.
    pub(super) has_unlogged_proposal: bool,
    /// True if they are in the data's file and their old pages are free, except for those that may
    /// still wait for another follower.
    pub(super) is_synced: bool,
    /// True if a proposal of this store is not committed yet, or still waits for a leader.
    pub(super) awaits_majority: bool,
}

impl Progress {
    /// The progress of a store that has nothing to wait for.
    pub(super) const NOTHING_PENDING: Progress = Progress {
        is_busy: false,
        has_unlogged_proposal: false,
        is_synced: true,
        awaits_majority: false,
    };
}

/// The writes that a store has accepted, but may not have on its disk yet.
#[derive(Default)]
pub(super) struct Intake {
    ticks: u64,
    room: Room,
    /// The space that this store's uncommitted proposals may take, in bytes.
    proposed_bytes: u64,
    /// The space that all other writes may take, in bytes.
    pending_bytes: u64,
    /// The last tick at which writes did not have to wait, or waited for the disk.
    last_open_tick: u64,
    /// The leaders whose entries were dropped.
    ignored_leaders: BTreeSet<(RegionId, StoreId)>,
    /// The space for each arriving snapshot, and the tick of its last part, by region and index.
    snapshot_reservations: BTreeMap<(RegionId, u64), (u64, u64)>,
    /// The regions whose snapshots were dropped since the last attempt, so that each is logged
    /// once.
    regions_with_dropped_snapshots: BTreeSet<RegionId>,
}

impl Intake {
    pub(super) fn new(room: Room) -> Self {
        Intake { room, ..Intake::default() }
    }

    /// Handles a tick, with a new measurement of the disk.
    pub(super) fn tick(&mut self, room: Room, progress: Progress) {
        self.ticks += 1;
        self.room = room;
        let has_given_up = self.ticks - self.last_open_tick >= MAX_IDLE_WAIT_TICKS;
        if !progress.awaits_majority || has_given_up {
            self.pending_bytes =
                self.pending_bytes.saturating_add(std::mem::take(&mut self.proposed_bytes));
        }
        if progress.is_synced || has_given_up {
            self.pending_bytes = 0;
        }
        // Other leaders can keep the disk busy forever, unless their entries wait, too.
        let waits_for_disk =
            progress.has_unlogged_proposal || (progress.is_busy && self.delays_entries());
        if waits_for_disk || !self.delays_writes() {
            self.last_open_tick = self.ticks;
        }
        self.snapshot_reservations
            .retain(|_, (_, last)| self.ticks - *last < SPACE_RESERVATION_TICKS);
        if self.ticks.is_multiple_of(IGNORED_LEADER_RETRY_TICKS) {
            self.ignored_leaders.clear();
            self.regions_with_dropped_snapshots.clear();
        }
    }

    /// Returns true if the writes of this store's clients must wait.
    pub(super) fn delays_writes(&self) -> bool {
        self.pending_bytes.saturating_add(self.proposed_bytes) > self.limit()
    }

    /// Returns true if the entries of other leaders must wait, too.
    pub(super) fn delays_entries(&self) -> bool {
        self.pending_bytes > self.limit()
    }

    /// Returns the space that accepted writes may take before further ones wait, in bytes.
    fn limit(&self) -> u64 {
        MIN_PENDING_LIMIT_BYTES.max(self.room.bytes_above_margin / 4)
    }

    /// Counts a client's write that this store is about to propose.
    pub(super) fn propose(&mut self, write: &RaftCmdRequest) {
        if self.room.is_tight {
            let bytes = DISK_BYTES_PER_WRITTEN_BYTE * write.encoded_len() as u64
                + self.page_bytes(&write.requests);
            self.proposed_bytes = self.proposed_bytes.saturating_add(bytes);
        }
    }

    /// Returns the size of the pages that a write may copy.
    fn page_bytes(&self, requests: &[Request]) -> u64 {
        let has_range = requests.iter().any(|request| request.delete_range.is_some());
        if has_range {
            self.room.bytes_above_margin
        } else {
            DISK_BYTES_PER_WRITTEN_KEY * requests.len() as u64
        }
    }

    /// Counts the entries of a message. Returns false if the message must be dropped.
    pub(super) fn admits(&mut self, message: &RaftMessage) -> bool {
        let entries = message.message.as_ref().map_or(&[][..], |message| &message.entries);
        if self.room.shortage == Some(Shortage::Full) {
            let sender = (message.region_id, message.from_peer.map_or(0, |from| from.store_id));
            if self.ignored_leaders.contains(&sender) || !entries.iter().all(passes_when_full) {
                self.ignored_leaders.insert(sender);
                return false;
            }
        }
        for entry in entries {
            self.pending_bytes = self
                .pending_bytes
                .saturating_add(DISK_BYTES_PER_WRITTEN_BYTE * entry.data.len() as u64);
            if self.room.is_tight
                && let Ok(command) = RaftCmdRequest::decode(entry.data.clone())
            {
                self.pending_bytes =
                    self.pending_bytes.saturating_add(self.page_bytes(&command.requests));
            }
        }
        true
    }

    /// Returns false if a part of the snapshot in this message must be dropped. Its sender tries
    /// again, with longer and longer pauses.
    pub(super) fn admits_part(&mut self, message: &RaftMessage) -> bool {
        let snapshot = message.message.as_ref().and_then(|message| message.snapshot.as_ref());
        let Some((metadata, data)) = snapshot.and_then(label) else { return false };
        let (region, files) = (message.region_id, data.meta.unwrap_or_default().cf_files);
        let bytes = files.iter().map(|file| file.size).fold(0, u64::saturating_add);
        let (id, need) =
            ((region, metadata.index), bytes.saturating_mul(DISK_BYTES_PER_SNAPSHOT_BYTE));
        let claimed = self
            .snapshot_reservations
            .values()
            .map(|claim| claim.0)
            .fold(need, u64::saturating_add);
        let fits = self.snapshot_reservations.contains_key(&id)
            || claimed <= self.room.bytes_above_margin + self.room.reusable_bytes;
        if fits && self.room.shortage != Some(Shortage::Full) {
            self.snapshot_reservations.insert(id, (need, self.ticks));
            return true;
        }
        if self.regions_with_dropped_snapshots.insert(region) {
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

#[cfg(test)]
mod tests;
