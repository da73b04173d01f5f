//! One round: turns the collected work into a list of effects, in a safe order.

use std::mem;

use proto::eraftpb::MessageType;
#[allow(unused_imports, reason = "for solutions that build the commit themselves")]
use standalone::engine::{Durability, WriteBatch};

use super::limits::GATHERED_BYTES;
#[allow(unused_imports, reason = "for solutions that build the commit themselves")]
use super::{Effect, KvWrite, Store};
use crate::Result;
use crate::apply::Compacted;
use crate::log_store::{LogBatch, LogOp};

/// The incarnation number of the only peer. It is constant because the peer is never replaced.
const LIFE: u64 = 0;

impl Store {
    /// Runs a round. Call it after events were reported. Carry out all effects in their order,
    /// before the next call.
    ///
    /// # Errors
    /// The store is broken, and no effect of this round may be carried out.
    pub fn poll(&mut self) -> Result<Vec<Effect>> {
        self.serve_the_held();
        while !self.is_full() {
            let more = self.peer.handle_ready(&mut self.round)?;
            self.apply_committed()?;
            if !more {
                break;
            }
        }
        self.resting.upto = self.apply.state().applied_index;
        self.resting.has_reader |= self.peer.has_readers();
        self.resting.needed |= self.round.restore.is_some();
        // Snapshots are built and installed after all other work of the round.
        let (restore, build) = (self.round.restore.take(), mem::take(&mut self.round.build));
        self.stream_snapshots();
        self.seal();
        self.begin_transfers(restore, build);
        self.tell_observers();
        Ok(mem::take(&mut self.outbox))
    }

    /// Sends the snapshots among the round's messages. No test of stage 2B can have one, so `seal`
    /// is not responsible for them.
    fn stream_snapshots(&mut self) {
        let snapshots = self.round.messages.extract_if(.., |envelope| {
            envelope.message.as_ref().is_some_and(|m| m.msg_type() == MessageType::MsgSnapshot)
        });
        for message in snapshots.collect::<Vec<_>>() {
            self.stream(message);
        }
    }

    /// Returns true if so much data waits for the disk that the store should take no more Readys.
    fn is_full(&self) -> bool {
        self.committing.is_some() && self.data.bytes() >= GATHERED_BYTES
    }

    /// Applies the entries from consensus, into the batch for the next commit of the data.
    fn apply_committed(&mut self) -> Result<()> {
        for task in mem::take(&mut self.round.apply) {
            let result = self.apply.apply(task, &mut self.data)?;
            self.unsynced.add(result.written, self.now);
            let answers = self.resting.add(self.committing.as_ref(), LIFE, result);
            self.peer.answer(answers, &mut self.round);
        }
        Ok(())
    }

    /// Handles the report that the data is committed. Readers see it now, and the waiting reads are
    /// granted.
    ///
    /// # Errors
    /// The store is broken.
    pub fn kv_written(&mut self) -> Result<()> {
        let Some(done) = self.committing.take() else { return Ok(()) };
        for (_, _, result) in done.applied {
            for observer in &mut self.observers {
                observer.applied(result.region, result.applied_index, result.written);
            }
            for Compacted(truncated) in self.peer.on_applied(result, &mut self.round) {
                self.peer.on_compacted(truncated);
                self.gc_waits = Some(truncated.index);
            }
        }
        for (_, _, answers) in self.resting.release() {
            self.peer.answer(answers, &mut self.round);
        }
        self.pipeline().start(done.jobs);
        if done.synced {
            self.on_synced(done.upto);
        }
        Ok(())
    }

    /// Turns the round's work into effects, each piece exactly once. Its apply tasks are already
    /// done.
    ///
    /// - Its messages and answers are sent, even while a commit of the data is running.
    /// - Its changes of the log are written, and the peer learns which Ready that makes durable.
    /// - The collected data gets its commit; see `commit_data`. The driver may wait for that
    ///   effect, so no message and no write of the log comes after it.
    fn seal(&mut self) {
        // BEGIN SOLUTION 2B.round
        let round = mem::take(&mut self.round);
        // Followers write in parallel with their leader. Messages that must wait for this store's
        // disk are not in the round.
        for message in round.messages {
            self.send(message);
        }
        self.write_log(round.log, round.ready);
        // After the messages and the log, which do not depend on it: a driver may carry out this
        // commit itself, and later effects then wait. R1: the applied entries are already durable
        // in the log, so the commit need not be synced.
        self.commit_data();
        // The writers' entries are in the logs of a majority, and the readers' data was committed
        // before this round.
        self.outbox.extend(round.answers.into_iter().map(Effect::Answer));
        // END SOLUTION
    }

    fn send(&mut self, message: proto::raft_serverpb::RaftMessage) {
        self.outbox.push(Effect::Send(Box::new(message)));
    }

    /// Requests a commit of the log that makes this Ready durable.
    pub(super) fn write_log(&mut self, batch: LogBatch, ready: Option<u64>) {
        let ready = ready.map(|number| (self.peer.region().id, LIFE, number));
        self.pipeline().write_log(batch, Vec::from_iter(ready));
    }

    /// Requests a commit of the collected data. [`kv_written`](Self::kv_written) completes it.
    ///
    /// - redb has one writer, so two commits never run at once.
    /// - A sync that is due (R5), or that other code has asked for, takes place even if no data has
    ///   collected. No other commit is synced, because readers would wait for it.
    ///
    /// The store's module lists [the actions](super#actions).
    fn commit_data(&mut self) {
        // BEGIN SOLUTION 2B.round
        // The store tracks one commit at a time, and `request_commit` would panic. The data keeps
        // collecting for the round after `kv_written`.
        if self.is_commit_running() {
            return;
        }
        if self.flush_is_due() {
            self.sync_next_commit();
        }
        // An empty batch is not committed, so the sync would be dropped. The last writes of an idle
        // store would then stay unsynced, and their entries could not be removed (R4).
        if self.is_next_commit_synced() && self.data.is_empty() {
            self.apply.save(&mut self.data);
        }
        self.request_commit();
        // END SOLUTION
    }

    /// Handles a completed sync: the data is durable up to this index. Only now can old log entries
    /// be removed (R4).
    fn on_synced(&mut self, upto: u64) {
        self.durable_applied = self.durable_applied.max(upto);
        if let Some(index) = self.gc_waits.take() {
            let region = self.apply.region().id;
            let ops = vec![LogOp::Compact { region, index }];
            self.write_log(LogBatch { ops, sync: false }, None);
        }
    }

    /// Returns true if a sync is due (R5): after enough time or data, or when the log waits to
    /// be truncated. Never syncs while a snapshot replaces the data, because the installation has
    /// its own commits.
    fn flush_is_due(&self) -> bool {
        if self.peer.is_installing() {
            return false;
        }
        self.unsynced.is_due(self.now) || self.gc_waits.is_some()
    }

    fn tell_observers(&mut self) {
        if self.observers.is_empty() {
            return;
        }
        let Some(view) = self.peer.changed_view(self.told.as_ref()) else { return };
        for observer in &mut self.observers {
            observer.changed(&view);
        }
        self.told = Some(view);
    }
}
