//! The store's part in sending and receiving snapshots.

use std::mem;

use bytes::Bytes;
use proto::eraftpb::MessageType;
use proto::raft_serverpb::{PeerState, RaftMessage};

use super::{Effect, JobDone, RegionJob, SnapStream, Store};
use crate::Result;
use crate::log_store::LogBatch;
use crate::node::RaftNode as _;
use crate::peer::Restore;
use crate::snapshot::{Install, Received, Receiver, SendTimers, apply_state_after, label, suits};

/// The snapshots in transit.
#[derive(Default)]
pub(super) struct Transfers {
    receiver: Receiver,
    /// The current installation, and the changes of the log that follow it. It may still wait until
    /// the last parts are committed.
    restoring: Option<(Install, LogBatch)>,
    /// True if the installation waits.
    restore_waits: bool,
    timers: SendTimers,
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
        let Some(received) = self.transfers.receiver.add(message, part, &mut self.data) else {
            return Ok(());
        };
        if let Received::Complete(message) = received {
            self.peer.step_snapshot(*message)?;
            if !self.peer.node().has_snapshot() {
                // Consensus did not need the snapshot.
                self.transfers.receiver.discard(region.id, &mut self.data);
            }
        }
        self.unsynced.add(part.len() as u64, self.now);
        Ok(())
    }

    /// Requests the slow work of a round.
    pub(super) fn begin_transfers(&mut self, restore: Option<Restore>, build: bool) {
        if build {
            let (region, part_bytes) = (self.peer.region().id, self.config.part_bytes);
            self.outbox.push(Effect::Region(Box::new(RegionJob::Build { region, part_bytes })));
        }
        if let Some(Restore { install, then, .. }) = restore {
            let bytes = self.transfers.receiver.take_bytes();
            let install = Install { at_once: self.config.install_at_once, bytes, ..install };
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
                self.transfers.timers.built();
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
        let region = data.region.unwrap_or_default();
        tracing::info!(region = region.id, index, term, state = ?PeerState::Normal, "snapshot installed");
        self.apply.reset(region, apply_state_after(&metadata));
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
                self.transfers.timers.begin(to);
                self.outbox.push(Effect::Stream(Box::new(SnapStream { message, source })));
            }
            // The built snapshot was dropped in the meantime. Consensus will request a new one.
            None => self.peer.snapshot_sent(to, false),
        }
    }

    /// Reports whether the snapshot to store `to` has arrived or was lost.
    pub fn snapshot_sent(&mut self, to: u64, arrived: bool) {
        self.transfers.timers.end(to);
        self.peer.snapshot_sent(to, arrived);
    }

    /// Reports that the transport is still working on the snapshot to store `to`. Without such
    /// reports, a snapshot counts as lost after `snapshot_patience`.
    pub fn snapshot_progress(&mut self, to: u64) {
        self.transfers.timers.progress(to);
    }

    /// Ends transfers that make no progress, and drops unused snapshots.
    pub(super) fn tick_transfers(&mut self) {
        let (region, committed) = (self.peer.region().id, self.peer.status().committed);
        self.transfers.receiver.tick(region, committed, &mut self.data);
        let holds_snapshot = self.peer.node().storage().holds_snapshot();
        let expired = self.transfers.timers.tick(holds_snapshot, self.config.snapshot_patience);
        for to in expired.receivers {
            self.peer.snapshot_sent(to, false);
        }
        if expired.is_snapshot_unused {
            self.peer.node_mut().storage_mut().release_snapshot();
        }
    }
}
