//! Handles a Ready: passes each of its parts to the right place.
//!
//! ```text
//!                    at once          this round's write            when that is durable
//!   messages  ------> sent
//!   entries, hard state ------------> raft.redb
//!   persisted messages ------------------------------------------> sent
//!   committed entries  (durable already) ---------> applied
//!   read states ------------------------> wait for their index to be applied
//!   snapshot ------> installed, then raft.redb, then durable
//! ```
//!
//! A Ready that writes nothing needs no fsync. It is durable as soon as all Readys before it are,
//! which may be at once.

use proto::eraftpb::{Entry, HardState, Message, MessageType, Snapshot};
use proto::raft_serverpb::{RaftLocalState, RaftMessage};
use raftcore::Ready;

use super::{Peer, Restore, Round, Unpersisted};
use crate::apply::ApplyTask;
use crate::error::Error;
use crate::log_store::{LogBatch, LogOp};
use crate::node::RaftNode;
use crate::snapshot::{Install, label};
use crate::{Result, region};

fn data_bytes(entries: &[Entry]) -> u64 {
    entries.iter().map(|entry| entry.data.len() as u64).sum()
}

impl<N: RaftNode> Peer<N> {
    /// Takes one Ready, if there is one, and adds its work to the round. Returns true if it took a
    /// Ready. In that case, another may be waiting.
    ///
    /// # Errors
    /// The storage failed.
    pub fn handle_ready(&mut self, round: &mut Round) -> Result<bool> {
        self.drop_reads_of_the_deposed(round);
        self.advance_reads();
        round.build |= self.node.storage_mut().begin_build();
        if self.installing.is_some() || !self.node.has_ready() {
            return Ok(false);
        }
        let ready = self.node.ready()?;
        let (number, has_snapshot) = (ready.number, ready.snapshot.is_some());
        let log_bytes = self.log_bytes + data_bytes(&ready.entries);
        let committed = ready.committed_entries.last().map(|entry| entry.index);
        let changes_log = has_snapshot || ready.hard_state.is_some() || !ready.entries.is_empty();
        let needs_write = changes_log || round.log.sync || !round.log.ops.is_empty();
        self.take_apart(ready, round)?;
        self.drop_empty_work(number, needs_write, round);
        if let Some(committed) = committed {
            self.node.storage_mut().handed_out(committed);
        }
        // Not `+=`, because some solutions of `take_apart` count the entries, too.
        self.log_bytes = log_bytes;
        // Consensus has already dropped its log for the snapshot, so the snapshot must not be lost.
        assert!(
            !has_snapshot || self.installing.is_some(),
            "`take_apart` has lost the snapshot of Ready {number}: it must go to `restore`"
        );
        Ok(true)
    }

    /// Removes the empty work that some solutions of `take_apart` add for Ready `number`. The
    /// reference adds none. `needs_write` is true if this Ready or its round has something to write.
    fn drop_empty_work(&self, number: u64, needs_write: bool, round: &mut Round) {
        // A write of the unchanged state for each heartbeat would pile up before a slow disk.
        let waits_for_write = |last: &Unpersisted| last.number == number && last.sync;
        if !needs_write && !self.unpersisted.back().is_some_and(waits_for_write) {
            round.log = LogBatch::default();
        }
        // A task without entries would cost a commit of the data, even for a heartbeat.
        round.apply.retain(|task| !task.entries.is_empty());
    }

    /// Adds a Ready's work to the round, which keeps the work of earlier Readys. The node gets
    /// every Ready back, so that it can go on.
    ///
    /// - Its `messages` wait for nothing. Its `persisted_messages` are promises, and leave as soon
    ///   as this [`Ready`] and all earlier ones are durable.
    /// - Its entries and hard state reach the log. With `must_sync`, the round's write is synced,
    ///   and [`Peer::on_persisted`] learns when it has ended. Other Readys may get no report.
    /// - [`Peer::persisted`] never counts an entry that was replaced.
    /// - Its committed entries are applied to this peer's region, once and in order.
    /// - A read that it confirms is granted as soon as its index is applied, which may be now.
    ///
    /// # Write now, needed later (also graded)
    /// - 2CB: With a snapshot, nothing of the Ready is part of the round's write of the log,
    ///   because the snapshot's data must be durable first. `restore` takes care of the snapshot,
    ///   the entries and the hard state. The other promises still hold.
    ///
    /// # Errors
    /// The storage failed.
    fn take_apart(&mut self, ready: Ready, round: &mut Round) -> Result<()> {
        // BEGIN SOLUTION 2B.ready
        let mut ready = ready;
        // Thesis 10.2.1: a leader's appends promise nothing, so they need not wait for its disk.
        round.messages.extend(self.envelopes(std::mem::take(&mut ready.messages)));
        // Figure 2: votes and acknowledgements do wait. If a crash took back one that was sent, a
        // term could get two leaders, or a committed entry could be lost.
        let messages = self.envelopes(std::mem::take(&mut ready.persisted_messages));
        let entries = ready.entries.first().zip(ready.entries.last());
        self.unpersisted.push_back(Unpersisted {
            number: ready.number,
            sync: ready.must_sync,
            messages,
            entries: entries.map(|(first, last)| (first.index, last.index)),
        });
        if let Some(first) = ready.entries.first() {
            // The overwritten entries are no longer in the log, even if they were durable.
            self.persisted = self.persisted.min(first.index - 1);
        }
        if let Some(snapshot) = ready.snapshot.take() {
            // Not in the round's write: if the log changed before the snapshot's data is durable, a
            // crash would leave the entries in between in neither file.
            self.restore(snapshot, &ready, round)?;
        } else {
            let storage = self.node.storage_mut();
            storage.append(&mut round.log, &ready.entries, ready.hard_state.as_ref());
            // A later Ready of this round must not cancel the sync that an earlier one's promises
            // need.
            round.log.sync |= ready.must_sync;
            if ready.must_sync {
                round.ready = Some(ready.number);
            }
        }
        for state in std::mem::take(&mut ready.read_states) {
            self.reads_answered(&state);
        }
        let committed = std::mem::take(&mut ready.committed_entries);
        if let Some(last) = committed.last() {
            // R1: an applied entry must be in the log after a crash.
            debug_assert!(last.index <= self.persisted, "an entry is applied before it is durable");
            round.apply.push(ApplyTask { region: self.region_id, entries: committed });
        }
        let taken = ready.number;
        self.node.advance_append_async(ready);
        if self.unpersisted.front().is_some_and(|first| first.number == taken && !first.sync) {
            // No earlier Ready is being written, and this one has nothing to write. No report will
            // come, so its messages would otherwise wait for the next write.
            self.on_persisted(taken, round)?;
        }
        // If the index of a confirmed read is already applied, no `on_applied` comes for it. The
        // read would wait for the next write.
        self.grant_reads(round);
        Ok(())
        // END SOLUTION
    }

    /// Starts the installation of a snapshot that consensus has accepted. The log is empty from now
    /// on, and the data will be replaced. No Ready is taken until the installation is done.
    fn restore(&mut self, snapshot: Snapshot, ready: &Ready, round: &mut Round) -> Result<()> {
        let (metadata, data) = label(&snapshot).ok_or_else(|| {
            Error::Corrupt("consensus accepted a snapshot without a label".into())
        })?;
        let (index, term) = (metadata.index, metadata.term);
        let hard_state = ready.hard_state.or(self.node.storage().raft_state().hard_state);
        let hard_state = hard_state.unwrap_or_default();
        let region = data.region.unwrap_or_default();
        self.node.storage_mut().restored(index, term, region, hard_state);
        // The copy in the data engine covers the snapshot, and nothing after it.
        let raft_state = RaftLocalState {
            hard_state: Some(HardState { commit: index, ..hard_state }),
            last_index: index,
        };
        let region_id = self.region_id;
        let mut then = LogBatch {
            ops: vec![
                LogOp::Clear { region: region_id },
                LogOp::State { region: region_id, state: raft_state },
            ],
            sync: true,
        };
        self.node.storage_mut().append(&mut then, &ready.entries, None);
        let install =
            Install { region_id, snapshot: snapshot.clone(), raft_state, at_once: 0, bytes: 0 };
        round.restore = Some(Restore { snapshot, install, then });
        self.installing = Some(ready.number);
        Ok(())
    }

    /// Puts messages into envelopes. Drops messages to peers whose store is unknown. The first
    /// message to a peer that may not exist yet has the region's range. The receiving store checks
    /// that this range is free.
    fn envelopes(&self, messages: Vec<Message>) -> Vec<RaftMessage> {
        let region = self.region();
        let envelope = |message: Message| {
            let to_peer = self.address_of(message.to)?;
            let first = match message.msg_type() {
                MessageType::MsgRequestVote | MessageType::MsgRequestPreVote => true,
                MessageType::MsgHeartbeat => message.commit == 0,
                _ => false,
            };
            let range = first.then(|| (region.start_key.clone(), region.end_key.clone()));
            let (start_key, end_key) = range.unwrap_or_default();
            Some(RaftMessage {
                start_key,
                end_key,
                region_id: region.id,
                from_peer: Some(self.me),
                to_peer: Some(to_peer),
                message: Some(message),
                region_epoch: region.region_epoch,
                ..Default::default()
            })
        };
        messages.into_iter().filter_map(envelope).collect()
    }

    /// Completes all proposals up to a snapshot's index with an unknown outcome. The snapshot
    /// replaced the entries that would have decided them.
    pub(super) fn give_up_proposals(&mut self, upto: u64, round: &mut Round) {
        let later = self.proposals.split_off(&(upto + 1, 0));
        for (_, proposal) in std::mem::replace(&mut self.proposals, later) {
            let unknown =
                crate::Refusal::Unknown("a snapshot has replaced the proposal's log entry".into());
            round.answers.push(super::Answer::Write(proposal.callback, Err(unknown)));
        }
    }

    /// Refuses the proposals after the applied index that have an older term than the applied
    /// entry. They can never be committed. If all writers wait for them, no new entry would ever
    /// take their place. `term` is the current term.
    pub(super) fn refuse_outdated_proposals(&mut self, term: u64, round: &mut Round) {
        let waiting = self.proposals.range((self.applied + 1, 0)..).map(|(&place, _)| place);
        let older: Vec<(u64, u64)> = waiting.filter(|&(_, proposed)| proposed < term).collect();
        if older.is_empty() {
            return;
        }
        // While a snapshot is being installed, the term may be unknown. A later tick asks again.
        let Ok(applied_term) = raftcore::Storage::term(self.node.storage(), self.applied) else {
            return;
        };
        for place in older.into_iter().filter(|&(_, proposed)| proposed < applied_term) {
            if let Some(proposal) = self.proposals.remove(&place) {
                let lost = Err(Self::lost_its_place());
                round.answers.push(super::Answer::Write(proposal.callback, lost));
            }
        }
    }

    /// Returns the refusal for a proposal whose place in the log was taken by an entry of another
    /// term.
    pub(super) fn lost_its_place() -> crate::Refusal {
        region::stale_command("another leader's entry took its place")
    }
}
