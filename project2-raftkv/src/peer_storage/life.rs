//! Creation, restart and destruction of a peer's storage: the order of the writes, and the state
//! after a crash between them.
//!
//! | step | order | state after a crash in between |
//! |---|---|---|
//! | create | log state, then kv {region, apply state, ...} | an unused log state: create again |
//! | install | kv (with a copy of the log state), then log | a copy that is ahead: it replaces the log's |
//! | destroy | kv tombstone, then log cleared, then data | a tombstone: destroy again |
//!
//! When a peer is destroyed, its log must not be removed first. The log's file has the vote, and a
//! peer that forgets its vote can vote twice.

use std::sync::Arc;

use prost::Message;
use proto::eraftpb::HardState;
use proto::metapb::Region;
use proto::raft_serverpb::{PeerState, RaftApplyState, RaftLocalState, RaftTruncatedState};
use raftcore::Storage as _;
use standalone::engine::{CF_DEFAULT, DATA_CFS, Snapshot, WriteBatch};

use super::{EntryCache, PeerStorage, SnapshotSlot};
use crate::error::Error;
use crate::log_store::{LogBatch, LogOp, LogStore};
pub use crate::records::{load, load_region, put_region};
use crate::region::data_spans;
use crate::{Result, keys};

/// The log of an initial region starts after this index. No peer ever proposed an entry at this
/// index (TiKV's `RAFT_INIT_LOG_INDEX`). A peer that is added later starts at 0. So it needs a
/// snapshot, and gets the data with it.
pub const INIT_INDEX: u64 = 5;

/// The term of the entry at [`INIT_INDEX`].
pub const INIT_TERM: u64 = 5;

/// The storage of a peer, with the state of its data.
pub struct Opened {
    pub storage: PeerStorage,
    pub apply_state: RaftApplyState,
}

/// Writes the state of a new peer of the first region. This function commits the log state. It adds
/// the rest to `kv`, which the caller then commits durably. Until then, the function can be called
/// again.
///
/// # Errors
/// Any error of the disk, and [`Error::Corrupt`] if this log was used before, which means that the
/// other file was lost.
pub fn create(log: &dyn LogStore, region: &Region, kv: &mut WriteBatch) -> Result<()> {
    let hard_state = HardState { term: INIT_TERM, vote: 0, commit: INIT_INDEX };
    let state = RaftLocalState { hard_state: Some(hard_state), last_index: INIT_INDEX };
    if let Some(found) = log.state(region.id)?
        && found != state
    {
        return Err(Error::Corrupt("there is a log, but the data is gone".into()));
    }
    let op = LogOp::State { region: region.id, state };
    log.commit(&LogBatch { ops: vec![op], sync: true })?;
    put_first(kv, region);
    Ok(())
}

/// Returns the apply state of a new region.
pub fn first_apply_state() -> RaftApplyState {
    RaftApplyState {
        applied_index: INIT_INDEX,
        truncated_state: Some(RaftTruncatedState { index: INIT_INDEX, term: INIT_TERM }),
        commit_index: INIT_INDEX,
        commit_term: INIT_TERM,
    }
}

/// Adds the region and the apply state of a new region's peer to `kv`.
pub fn put_first(kv: &mut WriteBatch, region: &Region) {
    kv.put(CF_DEFAULT, keys::apply_state_key(region.id), first_apply_state().encode_to_vec());
    put_region(kv, region, PeerState::Normal);
}

/// Creates the storage of a peer whose region was split from another one. Its log starts after
/// [`INIT_INDEX`], like the log of a first region. An uninitialized peer of this region may already
/// have voted here. Its term and vote (`promised`) are kept, because otherwise it could vote twice.
/// The caller writes `raft_state()` to the log after [`put_first`] is durable.
pub fn create_from_split(
    log: Arc<dyn LogStore>,
    region: Region,
    promised: HardState,
) -> PeerStorage {
    let first = HardState { term: INIT_TERM, vote: 0, commit: INIT_INDEX };
    let kept = if promised.term >= INIT_TERM { promised } else { first };
    let hard_state = HardState { commit: INIT_INDEX, ..kept };
    PeerStorage {
        region,
        log,
        last_term: INIT_TERM,
        truncated: RaftTruncatedState { index: INIT_INDEX, term: INIT_TERM },
        state: RaftLocalState { hard_state: Some(hard_state), last_index: INIT_INDEX },
        cache: EntryCache::default(),
        snapshots: SnapshotSlot::default().into(),
    }
}

/// Opens the storage of an existing peer. Its two files were written at different times.
///
/// - The peer has its durable entries, term and vote. Either file may have the newer commit index,
///   and that one counts (R2).
/// - A peer that has lost a file does not start. No crash removes the apply state or the log's
///   state. Nor does a crash leave an applied or truncated entry beyond the end of the log (R1).
///
/// # Write now, needed later (also graded)
/// - 2CB: An installed snapshot is never lost. It leaves a copy of the raft state under
///   [`keys::snapshot_raft_state_key`], which stays there when the log moves on. Only a copy with a
///   larger commit index is newer than the log. The log's file then durably has that state, and no
///   entries. A copy makes up for neither a lost apply state nor a lost state of the log.
///
/// # Errors
/// Any error of the disk, and [`Error::Corrupt`] for a state that no crash can cause.
pub fn open(kv: &Snapshot, log: Arc<dyn LogStore>, region: Region) -> Result<Opened> {
    // BEGIN SOLUTION 2B.restart
    let lost = |what: &str| Error::Corrupt(format!("region {}: {what}", region.id));
    let apply_state: RaftApplyState =
        load(kv, &keys::apply_state_key(region.id), "the apply state")?
            .ok_or_else(|| lost("the apply state is missing"))?;
    let truncated = apply_state.truncated_state.unwrap_or_default();
    let copy: Option<RaftLocalState> =
        load(kv, &keys::snapshot_raft_state_key(region.id), "the copy of the raft state")?;

    // A peer that started with an empty log would have forgotten its vote and the entries that it
    // has acknowledged. The check of R1 below is a second guard against that.
    let mut state = log.state(region.id)?.ok_or_else(|| lost("its log is missing"))?;
    // The copy stays when the log moves on, and an old one would throw away acknowledged entries.
    // The lengths do not tell which is newer, because a snapshot may replace a longer log.
    if let Some(copy) = copy
        && commit(&copy) > commit(&state)
    {
        // The snapshot was installed, and the crash came before the write of the log. The copy also
        // has the newer term and vote, because both came with the snapshot's Ready.
        let ops = vec![
            LogOp::Clear { region: region.id },
            LogOp::State { region: region.id, state: copy },
        ];
        log.commit(&LogBatch { ops, sync: true })?;
        state = copy;
    }
    // R1: only entries that were durable here were applied. So this log has lost entries that the
    // peer may have acknowledged, and `RaftLog::new` would refuse it, too. Check after the copy, or
    // a crash during an installation would look like such a loss.
    if apply_state.applied_index > state.last_index || truncated.index > state.last_index {
        return Err(lost("its data is ahead of its log"));
    }
    // R2: an applied entry was committed, even if the log's file does not say so. This is a second
    // guard: `RaftLog::new` also raises its commit index to the applied one.
    let mut hard_state = state.hard_state.unwrap_or_default();
    hard_state.commit = hard_state.commit.max(apply_state.commit_index);
    state.hard_state = Some(hard_state);

    let mut storage = PeerStorage {
        region,
        log,
        last_term: truncated.term,
        truncated,
        state,
        cache: EntryCache::default(),
        snapshots: SnapshotSlot::default().into(),
    };
    storage.last_term = storage.term_on_disk(storage.state.last_index)?;
    Ok(Opened { storage, apply_state })
    // END SOLUTION
}

/// Creates the storage of an uninitialized peer: it knows the region only from a message, and its
/// log is empty. The term and vote of an earlier uninitialized peer are in the log's file, and are
/// kept.
///
/// # Errors
/// Any error of the disk.
pub fn create_uninitialized(log: Arc<dyn LogStore>, region: u64) -> Result<PeerStorage> {
    let found = log.state(region)?.unwrap_or_default();
    let promised = found.hard_state.unwrap_or_default();
    let hard_state = HardState { commit: 0, ..promised };
    Ok(PeerStorage {
        region: Region { id: region, ..Default::default() },
        log,
        last_term: 0,
        truncated: RaftTruncatedState::default(),
        state: RaftLocalState { hard_state: Some(hard_state), last_index: 0 },
        cache: EntryCache::default(),
        snapshots: SnapshotSlot::default().into(),
    })
}

fn commit(state: &RaftLocalState) -> u64 {
    state.hard_state.map_or(0, |hard| hard.commit)
}

impl PeerStorage {
    /// Returns the term of a durable entry, or of the truncated one.
    fn term_on_disk(&self, index: u64) -> Result<u64> {
        if index == self.truncated.index {
            return Ok(self.truncated.term);
        }
        let found = self.log.entries(self.region.id, index, index.saturating_add(1), 0)?;
        let missing = || Error::Corrupt(format!("entry {index} is missing"));
        found.first().map(|entry| entry.term).ok_or_else(missing)
    }

    /// Returns the term of an entry of the log.
    ///
    /// # Errors
    /// See `raftcore::Storage::term`.
    pub fn term_of(&self, index: u64) -> Result<u64, raftcore::StorageError> {
        self.term(index)
    }
}

/// Returns the writes that destroy a peer, in their order: the tombstone, the log, and the data.
/// The first batch must be durable before the log's. The data may be removed in several steps.
/// Until this is complete, the tombstone says that the destruction must be repeated.
pub fn destroy(region: &Region) -> (WriteBatch, LogBatch, WriteBatch) {
    let mut tombstone = WriteBatch::new();
    put_region(&mut tombstone, region, PeerState::Tombstone);
    let log = LogBatch { ops: vec![LogOp::Clear { region: region.id }], sync: true };
    let mut data = WriteBatch::new();
    for cf in DATA_CFS {
        for span in data_spans(region) {
            data.delete_range(cf, span);
        }
    }
    data.delete(CF_DEFAULT, keys::apply_state_key(region.id));
    data.delete(CF_DEFAULT, keys::snapshot_raft_state_key(region.id));
    (tombstone, log, data)
}
