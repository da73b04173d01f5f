//! The round: it turns the output of all regions into one list of effects, in a safe order.
//!
//! ```text
//!   WriteLog       log operations whose commit of the data is done: the first states of new
//!                  regions, the logs of destroyed peers, truncations (R4)
//!   Send*          messages that need not wait for the disk
//!   WriteLog       one commit for all regions; votes and acks leave at `log_written`
//!   WriteKv        one transaction for all regions; synced if a region has changed (R3), or if it
//!                  is time (R5). Only one is under way, and new applied data collects for the next
//!                  one. At `kv_written`, reads and region changes continue, and the next begins
//!   Answer*        writes that a majority has in its logs; reads whose data is committed
//!   Job, Stream, Scheduler    slow work, and messages to the scheduler
//! ```
//!
//! So two kinds of work run in parallel: the loop polls the peers, while the kv writer commits the
//! applied data. TiKV has a *batch system* for each of the two. redb allows one writer per file.
//! TiKV's engine allows many, and TiKV applies entries on several threads.

use std::collections::BTreeSet;
use std::mem;

use proto::eraftpb::MessageType;
use proto::raft_serverpb::RaftMessage;
use raftcore::{Index, NOBODY};
use raftkv::log_store::{LogBatch, LogOp};
use raftkv::observer::PeerView;
use raftkv::peer::GcLimits;
use raftkv::peer_storage::INIT_TERM;
use raftkv::pipeline::{CommitPace, LogWrites, ReadyId, Unsynced};
use raftkv::store::limits::GATHERED_BYTES;
use raftkv::{Life, RegionId, Result};

use super::{Config, Effect, Job, MultiStore, PendingCommit};
use crate::membership::MembershipNode;

/// The writes that are on their way to the two files, and the work that waits for them.
pub(super) struct Writes {
    /// The Readys that the next write of the log makes durable.
    readys: Vec<ReadyId>,
    /// The unfinished writes of the log.
    pub writing: LogWrites<Job>,
    /// The work that waits for the commit of the data that is under way. redb has one writer, so
    /// there is at most one.
    pub committing: Option<PendingCommit>,
    /// The region, life and applied index of each peer that this commit makes durable.
    pub syncing: Vec<(RegionId, Life, Index)>,
    /// The bytes that were committed to the data but not synced (R5).
    pub unsynced: Unsynced,
    /// A server's choice of when to commit and sync.
    pub pace: Option<CommitPace>,
}

impl Writes {
    pub fn new(config: &Config) -> Self {
        Writes {
            readys: Vec::new(),
            writing: LogWrites::default(),
            committing: None,
            syncing: Vec::new(),
            unsynced: Unsynced::new(config.store_id, config.flush_every, config.flush_bytes),
            pace: None,
        }
    }
}

impl<N: MembershipNode> MultiStore<N> {
    /// Runs a round and returns its effects. Call this after each event until it returns no
    /// effects. Carry out the effects in order, and all of them before the next call.
    ///
    /// # Errors
    /// The store is broken: do not carry out any effect of this round.
    pub fn poll(&mut self) -> Result<Vec<Effect>> {
        if !self.is_full() {
            let busy = mem::take(&mut self.busy);
            for &region in &busy {
                self.serve_the_held(region);
                self.poll_region(region)?;
            }
            self.tell_observers(&busy);
        }
        self.seal();
        self.outbox.append(&mut self.final_messages);
        Ok(mem::take(&mut self.outbox))
    }

    fn poll_region(&mut self, region: u64) -> Result<()> {
        while let Some(replica) = self.replicas.get_mut(&region)
            && !replica.awaits_first_state
        {
            // Set the time before a read relies on a lease. There are no ticks while the region is
            // asleep or the process is suspended.
            replica.set_now(self.now, self.config.tick);
            let more = replica.peer.handle_ready(&mut self.round)?;
            self.resting.has_reader |= replica.peer.has_readers();
            if let Some(ready) = self.round.ready.take() {
                self.writes.readys.push((region, replica.life, ready));
            }
            let (restore, build) = (self.round.restore.take(), mem::take(&mut self.round.build));
            self.begin_transfers(region, restore, build);
            self.apply_committed(region)?;
            if !more {
                return Ok(());
            }
        }
        Ok(())
    }

    /// Returns true if too much data waits for the disk. The store then takes no Ready, and its
    /// peers are silent until the disk has caught up.
    pub(super) fn is_full(&self) -> bool {
        self.writes.committing.is_some() && self.data.bytes() >= GATHERED_BYTES
    }

    /// Turns the output of a round into effects, in the order of this module's diagram.
    fn seal(&mut self) {
        self.replicate();
        self.commit_data();
        self.respond();
    }

    /// Passes the new entries of all regions to the other stores and to the log writer.
    fn replicate(&mut self) {
        for message in mem::take(&mut self.round.messages) {
            self.send(message);
        }
        let (batch, readys) = (mem::take(&mut self.round.log), mem::take(&mut self.writes.readys));
        self.write_log(batch, readys);
    }

    /// Passes on the round's output for clients and for the scheduler.
    fn respond(&mut self) {
        for mut answer in mem::take(&mut self.round).answers {
            self.complete(&mut answer);
            self.outbox.push(Effect::Answer(answer));
        }
        self.outbox.extend(self.to_scheduler.drain(..).map(|m| Effect::Scheduler(Box::new(m))));
    }

    fn send(&mut self, message: RaftMessage) {
        let kind = message.message.as_ref().map(proto::eraftpb::Message::msg_type);
        if kind == Some(MessageType::MsgSnapshot) {
            self.stream(message);
        } else {
            self.outbox.push(Effect::Send(Box::new(message)));
        }
    }

    /// Requests a commit of the log that makes these Readys durable.
    pub(super) fn write_log(&mut self, batch: LogBatch, readys: Vec<ReadyId>) {
        self.pipeline().write_log(batch, readys);
    }

    /// Commits the collected data, unless a commit is under way. Syncs it if a region or the state
    /// of a peer has changed (R3), or if a sync is due (R5).
    fn commit_data(&mut self) {
        if self.writes.committing.is_none() {
            if self.resting.synced || self.writes.unsynced.is_due(self.now) {
                self.prepare_sync();
            }
            self.pipeline().commit();
            self.record_syncing();
        }
    }

    /// Returns true if applied data waits, although no commit is under way.
    pub fn postpones_commit(&self) -> bool {
        self.writes.committing.is_none() && !self.data.is_empty()
    }

    /// Lets the next round commit the data, as if a reader waited for it.
    pub fn commit_early(&mut self) {
        self.resting.has_reader = true;
    }

    /// Makes the next commit a synced one. An empty batch is never committed, so one region adds
    /// its apply state to it. That must not be a region whose data a snapshot is replacing.
    fn prepare_sync(&mut self) {
        self.resting.synced = true;
        let mut unsynced = self.unsynced_regions.iter().filter_map(|id| self.replicas.get(id));
        if self.data.is_empty()
            && let Some(replica) = unsynced.find(|replica| !replica.peer.is_installing())
        {
            replica.apply.save(&mut self.data);
        }
    }

    /// Records the applied indexes that the commit under way makes durable.
    fn record_syncing(&mut self) {
        if self.writes.committing.as_ref().is_some_and(|commit| commit.synced) {
            for region in mem::take(&mut self.unsynced_regions) {
                let Some(replica) = self.replicas.get(&region) else { continue };
                self.writes.syncing.push((
                    region,
                    replica.life,
                    replica.apply.state().applied_index,
                ));
            }
        }
    }

    /// Reports that the data is committed. The work that waited for the commit continues.
    ///
    /// # Errors
    /// The store is broken.
    pub fn kv_written(&mut self) -> Result<()> {
        let Some(done) = self.writes.committing.take() else { return Ok(()) };
        for (region, life, result) in done.applied {
            self.applied(region, life, result)?;
        }
        for (region, life, answers) in self.resting.release() {
            self.answer_writers(region, life, answers);
        }
        let cleared = !done.log.is_empty();
        self.after_data.merge(done.log);
        for (region, life, upto) in mem::take(&mut self.writes.syncing) {
            self.durable(region, life, upto);
        }
        let born = mem::take(&mut self.born);
        if !self.after_data.is_empty() {
            self.hold_copied_votes(&born);
        }
        let after = mem::take(&mut self.after_data);
        self.write_log(after, born);
        if cleared {
            // Remove a destroyed peer's data after its log. While the data exists, a restart knows
            // that something is left to remove.
            self.pipeline().start_after_log(done.jobs);
        } else {
            self.pipeline().start(done.jobs);
        }
        Ok(())
    }

    /// Keeps these new peers silent until their first state is synced, if it has the term of an
    /// uninitialized peer. That peer's own write may be under way, or may never have begun. A vote
    /// that left before the sync could be given again after a crash.
    fn hold_copied_votes(&mut self, born: &[ReadyId]) {
        for (region, life, _) in born {
            let here = self.replicas.get_mut(region).filter(|replica| replica.life == *life);
            let Some(replica) = here else { continue };
            let first = replica.peer.node().storage().raft_state().hard_state.unwrap_or_default();
            replica.awaits_first_state = (first.term, first.vote) != (INIT_TERM, NOBODY);
            self.after_data.sync |= replica.awaits_first_state;
        }
    }

    /// Reports that a region's data is durable up to this applied index. Its log may be truncated
    /// now (R4).
    fn durable(&mut self, region: u64, life: u64, upto: u64) {
        let here = self.replicas.get_mut(&region);
        let Some(replica) = here.filter(|replica| replica.life == life) else { return };
        if replica.peer.is_installing() {
            return;
        }
        replica.durable_applied = replica.durable_applied.max(upto);
        if let Some(index) = replica.gc_waits.take() {
            self.after_data.ops.push(LogOp::Compact { region, index });
        }
    }

    /// Proposes to truncate a region's log, if it is long enough and no such proposal is under way.
    pub(super) fn truncate_log(&mut self, region: u64, limits: GcLimits) {
        let Some(replica) = self.replicas.get_mut(&region) else { return };
        let durable = replica.durable_applied;
        replica.peer.truncate_log(&mut replica.gc_proposed, limits, durable, self.now);
    }

    fn tell_observers(&mut self, regions: &BTreeSet<u64>) {
        for region in regions {
            let Some(replica) = self.replicas.get_mut(region) else { continue };
            if !replica.is_initialised() {
                continue;
            }
            let Some(view) = replica.peer.changed_view(replica.told.as_ref()) else { continue };
            for observer in &mut self.observers {
                observer.changed(&view);
            }
            let leads = |told: &PeerView| told.is_leader && told.term == view.term;
            if view.is_leader && !replica.told.as_ref().is_some_and(leads) {
                // The scheduler and the clients are looking for this leader.
                replica.heard.clear();
                replica.heartbeat_in = 0;
                // A new leader accepts no change of members until it has applied its log.
                self.resting.needed = true;
            }
            replica.told = Some(view);
            self.tick_heartbeat(*region);
        }
    }
}

#[cfg(test)]
mod tests;
