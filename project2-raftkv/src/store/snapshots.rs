//! The store's part in sending and receiving snapshots.

use std::collections::BTreeMap;
use std::mem;

use bytes::Bytes;
use proto::eraftpb::MessageType;
use proto::raft_serverpb::{PeerState, RaftApplyState, RaftMessage, RaftTruncatedState};
use standalone::engine::CF_DEFAULT;

use super::{Effect, JobDone, RegionJob, SnapStream, Store};
use crate::log_store::LogBatch;
use crate::node::RaftNode as _;
use crate::peer::Restore;
use crate::snapshot::{Incoming, Install, Received, label, suits};
use crate::{Result, keys};

/// The snapshots in transit.
#[derive(Default)]
pub(super) struct Transfers {
    incoming: Option<Incoming>,
    /// The number of staged bytes of a snapshot that consensus has accepted.
    staged_bytes: u64,
    /// The current installation, and the changes of the log that follow it. It may still wait until
    /// the last parts are committed.
    restoring: Option<(Install, LogBatch)>,
    /// True if the installation waits.
    restore_waits: bool,
    /// For each receiver that has not reported yet, the ticks since its snapshot made progress.
    stalled_ticks_by_receiver: BTreeMap<u64, u64>,
    /// The number of ticks since the built snapshot was last used.
    unused_ticks: u64,
}

impl Store {
    /// Handles a part of a snapshot, with the message that it belongs to. The receiver has already
    /// checked its sender.
    ///
    /// # Errors
    /// The store is broken.
    pub fn snapshot_part(&mut self, message: RaftMessage, part: &Bytes) -> Result<()> {
        let snapshot = message.message.as_ref().and_then(|message| message.snapshot.as_ref());
        let kind = message.message.as_ref().map(proto::eraftpb::Message::msg_type);
        let Some((metadata, data)) = snapshot.and_then(label) else { return Ok(()) };
        let region = data.region.unwrap_or_default();
        let for_us = message.to_peer.is_some_and(|to| to.id == self.peer.me().id);
        // An accepted snapshot owns the staged parts, even before the next round takes its Ready.
        let busy = self.peer.is_installing() || self.peer.node().has_snapshot();
        if kind != Some(MessageType::MsgSnapshot) || !for_us || busy {
            return Ok(());
        }
        if metadata.index <= self.peer.status().committed {
            // The snapshot is not needed, but its sender waits for an answer. Consensus creates the
            // answer, and one is enough.
            let first = part.get(..4) == Some(&[0; 4]);
            return if first { self.peer.step_snapshot(message) } else { Ok(()) };
        }
        let is_ours = region.id == self.peer.region().id && suits(&region, self.peer.me());
        if region.id != message.region_id || !is_ours {
            return Ok(());
        }
        let incoming = self.transfers.incoming.take();
        let mut incoming = match incoming {
            Some(known) if known.has_label_of(&message) => known,
            Some(known) if known.outranks(&message) => {
                // This is a late part of an older snapshot.
                self.transfers.incoming = Some(known);
                return Ok(());
            }
            other => {
                if other.is_some() {
                    self.forget_parts();
                }
                let Some(new) = Incoming::new(message.clone()) else { return Ok(()) };
                new
            }
        };
        match incoming.accept(message, part, &mut self.data) {
            Received::Waiting | Received::Damaged => self.transfers.incoming = Some(incoming),
            Received::Contradictory => self.forget_parts(),
            Received::Complete(message) => {
                self.transfers.staged_bytes = incoming.bytes();
                self.peer.step_snapshot(*message)?;
                if !self.peer.node().has_snapshot() {
                    // Consensus did not need the snapshot.
                    self.forget_parts();
                }
            }
        }
        self.unsynced.add(part.len() as u64, self.now);
        Ok(())
    }

    fn forget_parts(&mut self) {
        self.data.delete_range(CF_DEFAULT, keys::snapshot_parts(self.peer.region().id));
        self.transfers.staged_bytes = 0;
    }

    /// Requests the slow work of a round.
    pub(super) fn begin_transfers(&mut self, restore: Option<Restore>, build: bool) {
        if build {
            let (region, part_bytes) = (self.peer.region().id, self.config.part_bytes);
            self.outbox.push(Effect::Region(Box::new(RegionJob::Build { region, part_bytes })));
        }
        if let Some(Restore { install, then, .. }) = restore {
            let (bytes, at_once) = (self.transfers.staged_bytes, self.config.install_at_once);
            let install = Install { at_once, bytes, ..install };
            self.transfers.staged_bytes = 0;
            self.transfers.restoring = Some((install, then));
            self.transfers.restore_waits = true;
        }
        // The worker reads the parts from the data engine, so they must be committed.
        if self.committing.is_none()
            && mem::take(&mut self.transfers.restore_waits)
            && let Some((install, _)) = &self.transfers.restoring
        {
            self.outbox.push(Effect::Region(Box::new(RegionJob::Install(install.clone()))));
        }
    }

    /// Handles the result of the region worker's job.
    ///
    /// # Errors
    /// The store is broken.
    pub fn region_done(&mut self, done: JobDone) -> Result<()> {
        match done {
            JobDone::Built(source) => {
                if let Err(error) = &source {
                    tracing::warn!(%error, "could not build a snapshot");
                }
                self.transfers.unused_ticks = 0;
                self.peer.node_mut().storage_mut().built(source.ok());
                Ok(())
            }
            JobDone::Installed(result) => {
                result?;
                self.installed();
                Ok(())
            }
        }
    }

    /// Handles a completed installation. The data is durable, so apply continues from it, and the
    /// log's file is updated.
    fn installed(&mut self) {
        let Some((install, then)) = self.transfers.restoring.take() else { return };
        let Some((metadata, data)) = label(&install.snapshot) else { return };
        let (index, term) = (metadata.index, metadata.term);
        let apply_state = RaftApplyState {
            applied_index: index,
            truncated_state: Some(RaftTruncatedState { index, term }),
            commit_index: index,
            commit_term: term,
        };
        let region = data.region.unwrap_or_default();
        tracing::info!(region = region.id, index, term, state = ?PeerState::Normal, "snapshot installed");
        self.apply.reset(region, apply_state);
        (self.durable_applied, self.gc_waits) = (index, None);
        self.unsynced.clear();
        let ready = self.peer.on_installed(index, &mut self.round);
        self.write_log(then, ready);
    }

    /// Sends a snapshot for consensus. Its parts use a separate connection.
    pub(super) fn stream(&mut self, message: RaftMessage) {
        let Some(to) = message.to_peer.map(|peer| peer.store_id) else { return };
        let snapshot = message.message.as_ref().and_then(|message| message.snapshot.as_ref());
        let metadata = snapshot.and_then(|snapshot| snapshot.metadata.as_ref());
        let index = metadata.map_or(0, |metadata| metadata.index);
        match self.peer.node().storage().source(index) {
            Some(source) => {
                self.transfers.stalled_ticks_by_receiver.insert(to, 0);
                self.transfers.unused_ticks = 0;
                self.outbox.push(Effect::Stream(Box::new(SnapStream { message, source })));
            }
            // The built snapshot was dropped in the meantime. Consensus will request a new one.
            None => self.peer.snapshot_sent(to, false),
        }
    }

    /// Reports whether the snapshot to store `to` has arrived or was lost.
    pub fn snapshot_sent(&mut self, to: u64, arrived: bool) {
        self.transfers.stalled_ticks_by_receiver.remove(&to);
        self.peer.snapshot_sent(to, arrived);
    }

    /// Reports that the transport is still working on the snapshot to store `to`. Without such
    /// reports, a snapshot counts as lost after `snapshot_patience`.
    pub fn snapshot_progress(&mut self, to: u64) {
        self.transfers.stalled_ticks_by_receiver.entry(to).and_modify(|ticks| *ticks = 0);
    }

    /// Ends transfers that make no progress, and drops unused snapshots.
    pub(super) fn tick_transfers(&mut self) {
        let committed = self.peer.status().committed;
        if self.transfers.incoming.take_if(|incoming| incoming.tick(committed)).is_some() {
            self.forget_parts();
        }
        let patience = self.config.snapshot_patience;
        for (to, mut ticks) in mem::take(&mut self.transfers.stalled_ticks_by_receiver) {
            ticks += 1;
            if ticks < patience {
                self.transfers.stalled_ticks_by_receiver.insert(to, ticks);
            } else {
                // If the snapshot has arrived after all, its receiver has acknowledged it, and this
                // report has no effect.
                self.peer.snapshot_sent(to, false);
            }
        }
        if self.peer.node().storage().holds_snapshot()
            && self.transfers.stalled_ticks_by_receiver.is_empty()
        {
            self.transfers.unused_ticks += 1;
            if self.transfers.unused_ticks >= patience {
                self.peer.node_mut().storage_mut().release_snapshot();
            }
        }
    }
}
