//! Installs a snapshot: replaces the old data with the new data, so that no reader ever sees a
//! mixture.
//!
//! A small snapshot needs a single durable transaction. It removes the old data, and adds the
//! parts, the region, the apply state with the truncated state, and the copy of the raft state. For
//! a large one, this would block the engine's only writer for seconds. So it takes several steps:
//!
//! ```text
//!   Applying (durable) -> clear data -> move part 0 to the data -> part 1 ... -> Normal (durable)
//! ```
//!
//! Each step is a transaction, and a crash returns the engine to the end of one step. The staged
//! parts show which one. While part 0 is still staged, nothing was loaded yet, and clearing the
//! data again is harmless. If part 0 is gone, the old data was cleared, and loading continues with
//! the first remaining part. So [`resume`] needs only the label and the raft state.
//!
//! After this, the store updates the log's file (it clears the log and writes the same raft state),
//! and only then answers the leader. If a crash comes in between, the copy in the data engine is
//! ahead of the log's file, and `peer_storage::open` uses the copy.

use prost::Message as _;
use proto::eraftpb;
use proto::metapb::Region;
use proto::raft_serverpb::{PeerState, RaftApplyState, RaftLocalState, RaftTruncatedState};
use standalone::engine::{
    CF_DEFAULT, DATA_CFS, Direction, Durability, Engine, Snapshot, WriteBatch,
};

use super::{label, part};
use crate::error::Error;
use crate::records::{load, put_region};
use crate::region::{self, data_spans};
use crate::{Result, keys};

/// The maximum number of keys that one transaction removes, if a region is cleared in several
/// steps.
const CLEAR_KEYS: u64 = 16 << 10;

/// The installation of a snapshot that Raft has accepted and whose parts are staged.
#[derive(Debug, Clone, PartialEq)]
pub struct Install {
    pub region_id: u64,
    pub snapshot: eraftpb::Snapshot,
    /// The raft state that the log's file will have. Its commit index and last index are those of
    /// the snapshot.
    pub raft_state: RaftLocalState,
    /// The maximum number of staged bytes that are installed in one transaction.
    pub at_once: u64,
    /// The number of staged bytes.
    pub bytes: u64,
}

impl Install {
    /// Installs the snapshot from its staged parts. This can take long, so do not call it in the
    /// loop.
    ///
    /// - On return, the region on the [`label`] durably has exactly the snapshot's data, and the
    ///   state that makes it valid (`finish`). No key outside its [`data_spans`] changes.
    /// - A small snapshot takes one commit: at most `at_once` bytes are staged, and the old data
    ///   `is_small`. Any other takes several, so that it does not block the engine's only writer.
    /// - After a crash at any point, the peer has its old state or its new one, or it is
    ///   `PeerState::Applying` and [`resume`] can finish. That needs the snapshot under
    ///   [`keys::snapshot_install_key`], and the raft state under
    ///   [`keys::snapshot_raft_state_key`].
    ///
    /// # Errors
    /// A disk error or corrupt data. The store must then stop, and the next start completes the
    /// installation.
    pub fn run(&self, kv: &Engine) -> Result<()> {
        // BEGIN SOLUTION 2CB.snap_install
        let (_, data) = label(&self.snapshot).ok_or_else(unlabelled)?;
        let region = data.region.ok_or_else(unlabelled)?;
        let view = kv.snapshot()?;
        let mut batch = WriteBatch::new();
        // A long commit holds up every other write of the store. Removing much old data takes long,
        // too, however small the snapshot is.
        if self.bytes <= self.at_once && is_small(&view, &region)? {
            // A snapshot does not list deleted keys, so they would live on in this replica.
            for cf in DATA_CFS {
                for span in data_spans(&region) {
                    batch.delete_range(cf, span);
                }
            }
            let mut staged =
                view.cursor(CF_DEFAULT, keys::snapshot_parts(self.region_id), Direction::Forward)?;
            while staged.advance()? {
                load_part(&mut batch, staged.value())?;
            }
        } else {
            // An open view would keep the engine from reusing the pages of the old data.
            drop(view);
            put_region(&mut batch, &region, PeerState::Applying);
            batch.put(
                CF_DEFAULT,
                keys::snapshot_install_key(self.region_id),
                self.snapshot.encode_to_vec(),
            );
            let raft_state = self.raft_state.encode_to_vec();
            batch.put(CF_DEFAULT, keys::snapshot_raft_state_key(self.region_id), raft_state);
            // Commit the mark before the first key changes. Otherwise a crash could leave a part of
            // the new data under the old apply state, and the peer would start with it.
            kv.write(&batch, Durability::Immediate)?;
            pieces(kv, &region)?;
            batch = WriteBatch::default();
        }
        self.finish(&mut batch, &region)?;
        // R4: next, the store clears its log and answers the leader. If a crash could still take
        // back the installation, the snapshot's entries would be in neither file.
        Ok(kv.write(&batch, Durability::Immediate)?)
        // END SOLUTION
    }

    /// Adds the state that makes the installed data valid: the peer is normal, and has applied all
    /// entries up to the snapshot. Also removes the staged parts.
    fn finish(&self, batch: &mut WriteBatch, region: &Region) -> Result<()> {
        let (metadata, _) = label(&self.snapshot).ok_or_else(unlabelled)?;
        let apply_state = apply_state_after(&metadata);
        let id = self.region_id;
        batch.delete_range(CF_DEFAULT, keys::snapshot_parts(id));
        batch.delete(CF_DEFAULT, keys::snapshot_install_key(id));
        batch.put(CF_DEFAULT, keys::apply_state_key(id), apply_state.encode_to_vec());
        let raft_state = self.raft_state.encode_to_vec();
        batch.put(CF_DEFAULT, keys::snapshot_raft_state_key(id), raft_state);
        put_region(batch, region, PeerState::Normal);
        Ok(())
    }
}

/// Returns the apply state of a peer that has just installed the snapshot with this metadata.
pub(crate) fn apply_state_after(metadata: &proto::eraftpb::SnapshotMetadata) -> RaftApplyState {
    let (index, term) = (metadata.index, metadata.term);
    RaftApplyState {
        applied_index: index,
        truncated_state: Some(RaftTruncatedState { index, term }),
        commit_index: index,
        commit_term: term,
    }
}

/// Completes an installation that a crash has interrupted, and removes unused staged parts. Call
/// this before a region is opened.
///
/// # Errors
/// A disk error or corrupt data.
pub fn resume(kv: &Engine, region_id: u64) -> Result<()> {
    let view = kv.snapshot()?;
    let key = keys::snapshot_install_key(region_id);
    let snapshot: Option<eraftpb::Snapshot> = load(&view, &key, "a snapshot's label")?;
    let Some(snapshot) = snapshot else {
        let mut batch = WriteBatch::new();
        let parts = keys::snapshot_parts(region_id);
        if view.cursor(CF_DEFAULT, parts.clone(), Direction::Forward)?.advance()? {
            batch.delete_range(CF_DEFAULT, parts);
        }
        return Ok(kv.write(&batch, Durability::None)?);
    };
    let key = keys::snapshot_raft_state_key(region_id);
    let raft_state: RaftLocalState = load(&view, &key, "a snapshot's raft state")?
        .ok_or_else(|| Error::Corrupt("a snapshot without its raft state".into()))?;
    drop(view);
    let (_, data) = label(&snapshot).ok_or_else(unlabelled)?;
    let region = data.region.ok_or_else(unlabelled)?;
    pieces(kv, &region)?;
    let mut batch = WriteBatch::new();
    let install = Install { region_id, snapshot, raft_state, at_once: 0, bytes: 0 };
    install.finish(&mut batch, &region)?;
    Ok(kv.write(&batch, Durability::Immediate)?)
}

/// Clears the old data and loads the parts. After a crash, continues where it was interrupted.
fn pieces(kv: &Engine, region: &Region) -> Result<()> {
    let first = keys::snapshot_part_key(region.id, 0);
    if kv.snapshot()?.get(CF_DEFAULT, &first)?.is_some() {
        region::clear(kv, region, CLEAR_KEYS)?;
    }
    while load_one(kv, region.id)? {}
    Ok(())
}

/// Moves the first staged part into the data. Returns false if there is none.
fn load_one(kv: &Engine, region_id: u64) -> Result<bool> {
    let mut batch = WriteBatch::new();
    let view = kv.snapshot()?;
    let mut staged =
        view.cursor(CF_DEFAULT, keys::snapshot_parts(region_id), Direction::Forward)?;
    if !staged.advance()? {
        return Ok(false);
    }
    load_part(&mut batch, staged.value())?;
    batch.delete(CF_DEFAULT, staged.key().to_vec());
    kv.write(&batch, Durability::None)?;
    Ok(true)
}

fn load_part(batch: &mut WriteBatch, body: &[u8]) -> Result<()> {
    let damaged = || Error::Corrupt("a staged part of a snapshot".into());
    let cf = part::cf(body).ok_or_else(damaged)?;
    for (key, value) in part::pairs(body).ok_or_else(damaged)? {
        batch.put(cf, key, value);
    }
    Ok(())
}

fn is_small(view: &Snapshot, region: &Region) -> Result<bool> {
    for cf in DATA_CFS {
        for span in data_spans(region) {
            if !view.measure(cf, span, CLEAR_KEYS)?.complete {
                return Ok(false);
            }
        }
    }
    Ok(true)
}

fn unlabelled() -> Error {
    Error::Corrupt("a snapshot without a label".into())
}
