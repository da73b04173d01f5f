//! One round: turns the collected work into a list of effects, in a safe order.

use std::mem;

use proto::eraftpb::MessageType;
use standalone::engine::{Durability, WriteBatch};

use super::limits::GATHERED_BYTES;
use super::{Effect, KvWrite, LogWrite, Store, Writing};
use crate::Result;
use crate::apply::Compacted;
use crate::log_store::{LogBatch, LogOp};
use crate::observer::PeerView;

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
        // Snapshots are built and installed after all other work of the round.
        let (restore, build) = (self.round.restore.take(), mem::take(&mut self.round.build));
        self.seal();
        self.begin_transfers(restore, build);
        self.tell_observers();
        Ok(mem::take(&mut self.outbox))
    }

    /// Returns true if so much data waits for the disk that the store should take no more Readys.
    fn is_full(&self) -> bool {
        self.committing.is_some() && self.data.bytes() >= GATHERED_BYTES
    }

    /// Applies the entries from consensus, into the round's only batch of data. Writers need not
    /// wait for its commit; see [`Peer::answer`](crate::peer::Peer::answer). The proposer of an
    /// admin command is answered only after the peer has changed. Entries after it in the log are
    /// answered then or later.
    fn apply_committed(&mut self) -> Result<()> {
        for task in mem::take(&mut self.round.apply) {
            let mut result = self.apply.apply(task, &mut self.data)?;
            if result.outcomes.is_empty() && self.unanswered == 0 {
                self.peer.answer(mem::take(&mut result.entries), &mut self.round);
            } else {
                self.unanswered += 1;
            }
            self.unsynced.add(result.written, self.now);
            self.resting.applied.push(result);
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
        for result in done.applied {
            for observer in &mut self.observers {
                observer.applied(result.region, result.applied_index, result.written);
            }
            self.unanswered -= usize::from(!result.entries.is_empty());
            for Compacted(truncated) in self.peer.on_applied(result, &mut self.round) {
                self.peer.on_compacted(truncated);
                self.gc_waits = Some(truncated.index);
            }
        }
        self.answer_writers();
        self.outbox.extend(done.effects);
        if done.synced {
            self.on_synced(done.upto);
        }
        Ok(())
    }

    /// Answers the writers whose entries were applied after the completed commit, up to the next
    /// admin command. All earlier writers have their answers, so these need not wait for their own
    /// commit.
    fn answer_writers(&mut self) {
        let writes =
            self.resting.applied.iter_mut().take_while(|result| result.outcomes.is_empty());
        for result in writes.filter(|result| !result.entries.is_empty()) {
            self.unanswered -= 1;
            self.peer.answer(mem::take(&mut result.entries), &mut self.round);
        }
    }

    /// Turns the round's work into effects.
    ///
    /// You will need `self.round` (see [`Round`](crate::peer::Round)), `send`, `write_log` with
    /// `round.ready`, `commit_data`, and [`Effect::Answer`]. The module's documentation has the
    /// order of the effects. Each effect may depend only on those before it.
    fn seal(&mut self) {
        // BEGIN SOLUTION 2B.round
        let round = mem::take(&mut self.round);
        // Followers write in parallel with their leader. Messages that must wait for this store's
        // disk are not in the round.
        for message in round.messages {
            self.send(message);
        }
        self.write_log(round.log, round.ready);
        // R1: the applied entries were durable before this round. R2: so this commit need not be
        // synced.
        self.commit_data();
        // The writers' entries are in the logs of a majority, and the readers' data was committed
        // before this round.
        self.outbox.extend(round.answers.into_iter().map(Effect::Answer));
        // END SOLUTION
    }

    fn send(&mut self, message: proto::raft_serverpb::RaftMessage) {
        let kind = message.message.as_ref().map(proto::eraftpb::Message::msg_type);
        if kind == Some(MessageType::MsgSnapshot) {
            self.stream(message);
        } else {
            self.outbox.push(Effect::Send(Box::new(message)));
        }
    }

    /// Requests a commit of the log that makes this Ready durable.
    pub(super) fn write_log(&mut self, batch: LogBatch, ready: Option<u64>) {
        if batch.is_empty() {
            return;
        }
        self.next_write += 1;
        let id = self.next_write;
        self.writing.push_back(Writing { id, ready });
        self.outbox.push(Effect::WriteLog(LogWrite { id, batch }));
    }

    /// Requests a commit of the collected data, unless another commit is running.
    ///
    /// You will need `self.data`, `self.resting` and [`Apply::save`](crate::apply::Apply::save).
    /// The commit is synced if `self.flush_is_due` says so (R5), or if `resting.synced` is already
    /// set. A synced commit must not be empty, so save the apply state if there is no other data.
    /// Without a sync, an empty batch needs no commit. The work in `self.resting` then moves to
    /// `self.committing`, and [`kv_written`](Self::kv_written) completes it.
    ///
    /// `self.unsynced` measures the data since the last sync. Add at least one byte for each
    /// commit, and clear it with a sync.
    fn commit_data(&mut self) {
        // BEGIN SOLUTION 2B.round
        if self.committing.is_some() {
            return;
        }
        let mut resting = mem::take(&mut self.resting);
        resting.synced |= self.flush_is_due();
        let mut batch = mem::replace(&mut self.data, WriteBatch::new());
        if resting.synced && batch.is_empty() {
            self.apply.save(&mut batch);
        }
        if batch.is_empty() {
            return;
        }
        // Even a small commit writes a page or two.
        self.unsynced.add(1, self.now);
        if resting.synced {
            self.unsynced.clear();
        }
        let durability = if resting.synced { Durability::Immediate } else { Durability::None };
        self.committing = Some(resting);
        self.outbox.push(Effect::WriteKv(KvWrite { batch, durability }));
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

    /// Returns true if a sync is due (R5): after a second, after 32 MiB, or when the log waits to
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
        let status = self.peer.status();
        let view = PeerView {
            region: self.peer.region().clone(),
            me: self.peer.me(),
            leader: self.peer.certain_leader(),
            is_leader: status.is_leader(),
            term: status.term,
        };
        if self.told.as_ref() == Some(&view) {
            return;
        }
        for observer in &mut self.observers {
            observer.changed(&view);
        }
        self.told = Some(view);
    }
}
