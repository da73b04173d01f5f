//! Handles Raft's Readys, begins and ends a leadership, and releases answers.

use std::collections::BTreeMap;
use std::mem::{replace, take};

use prost::Message as _;
use proto::eraftpb::{ConfChange, ConfChangeType, Entry, EntryType, Message, MessageType};
use proto::raft_serverpb::RaftLocalState;
use proto::schedulerpb::envelope::Content;
use raftcore::{Role, Storage as _};
use raftkv::Result;
use raftkv::log_store::{LogBatch, LogOp};

use super::state::{LOG_REGION_ID, damaged};
use super::{Leading, Member, Needs, Round, Waiting};
use crate::scheduler::{Cluster, Millis};

/// The work that waits for one write. It stops growing when the disk counts as stuck.
#[derive(Debug, Default)]
pub(super) struct Unsaved {
    /// The number of the last Ready in the write, or 0.
    ready_number: u64,
    messages: Vec<Message>,
    is_synced: bool,
    changes_members: bool,
}

impl Member {
    /// Returns the effects of all inputs since the last call. `now` is uptime.
    ///
    /// # Errors
    /// The data is damaged.
    pub(in crate::scheduler) fn take_round(&mut self, now: Millis) -> Result<Round> {
        if self.leading.as_ref().is_some_and(|leading| !leading.orders_without_ticket.is_empty()) {
            // Orders name new ids, so they wait like an answer.
            self.ticket(Needs::AllWrites);
        }
        while self.node.raw().has_ready() {
            self.handle_ready()?;
            self.begin_leading(now)?;
        }
        self.release();
        let mut log = LogBatch::default();
        if self.saving.is_none() {
            log = take(&mut self.round.log);
            self.unsaved.is_synced = log.sync;
            self.saving = Some((take(&mut self.unsaved), self.ticks));
            if log.is_empty() {
                self.on_saved()?;
            }
        }
        let mut round = take(&mut self.round);
        self.round.log = replace(&mut round.log, log);
        Ok(round)
    }

    /// Reports that a round's `log` is committed. Take another round afterwards.
    ///
    /// # Errors
    /// The member is broken.
    pub(in crate::scheduler) fn on_saved(&mut self) -> Result<()> {
        let Some((saved, since)) = self.saving.take() else { return Ok(()) };
        if saved.is_synced {
            // Votes wait for syncs. So election timeouts, and their spread, must last for several.
            // One slow sync alone changes little.
            self.ticks_per_election_tick =
                (1 + (self.ticks - since) / 3).min(4 * self.ticks_per_election_tick);
        }
        saved.messages.into_iter().for_each(|message| self.send_raft(message));
        Ok(self.node.mut_raw().on_persist_ready(saved.ready_number)?)
    }

    /// Returns true while a change of members is not durable. Only heartbeats leave then (rule R3).
    fn is_changing_members(&self) -> bool {
        self.unsaved.changes_members
            || self.saving.as_ref().is_some_and(|(work, _)| work.changes_members)
    }

    fn handle_ready(&mut self) -> Result<()> {
        let mut ready = self.node.mut_raw().ready()?;
        let last_index = self.node.raft().log.last_index();
        let hard_state = self.node.raft().hard_state();
        let (storage, log) = (self.node.mut_raw().mut_store(), &mut self.round.log);
        if let Some(snapshot) = ready.snapshot.take() {
            self.state.restore(&snapshot)?;
            log.ops.extend([LogOp::Clear { region: LOG_REGION_ID }, self.state.save(&snapshot)]);
            storage.apply_snapshot(snapshot);
        }
        if !ready.entries.is_empty() {
            log.ops.push(LogOp::Append { region: LOG_REGION_ID, entries: ready.entries.clone() });
            storage.append(take(&mut ready.entries)).map_err(raftcore::Error::from)?;
        }
        if ready.must_sync || ready.hard_state.is_some() {
            let state = RaftLocalState { hard_state: Some(hard_state), last_index };
            log.ops.extend(self.state.save_id());
            log.ops.push(LogOp::State { region: LOG_REGION_ID, state });
            log.sync |= ready.must_sync;
            storage.set_hard_state(hard_state);
        }
        for read in &ready.read_states {
            let ticket = read.request_ctx[..].try_into().map_or(0, u64::from_be_bytes);
            self.last_confirmed = self.last_confirmed.max(ticket);
        }
        let (messages, committed) = (take(&mut ready.messages), take(&mut ready.committed_entries));
        self.unsaved.ready_number = ready.number;
        self.unsaved.messages.append(&mut ready.persisted_messages);
        self.node.mut_raw().advance_append_async(ready);
        let applied = self.node.raft().log.applied().max(self.state.snapshot_index);
        self.node.mut_raw().advance_apply_to(committed.last().map_or(applied, |last| last.index));
        committed.iter().try_for_each(|entry| self.apply(entry))?;
        for message in messages {
            let beats = [MessageType::MsgHeartbeat, MessageType::MsgHeartbeatResponse];
            if self.is_changing_members() && !beats.contains(&message.msg_type()) {
                self.unsaved.messages.push(message);
            } else {
                self.send_raft(message);
            }
        }
        Ok(())
    }

    fn send_raft(&mut self, message: Message) {
        let to = message.to;
        if message.msg_type() == MessageType::MsgSnapshot {
            // If it is lost, the member refuses the next append and gets the snapshot again.
            self.node.mut_raw().report_snapshot(to, true);
        }
        let heard = self.recent_senders.get(&to).map(|(address, _)| &address[..]);
        if let Some(address) = self.state.address(to).or(heard) {
            self.send(address.to_owned(), to, Content::Raft(message));
        }
    }

    fn apply(&mut self, entry: &Entry) -> Result<()> {
        if entry.entry_type() == EntryType::EntryNormal {
            self.state.apply(&entry.data)?;
            let is_due = entry.index >= self.state.snapshot_index + self.setup.snapshot_entries;
            return if is_due { self.take_snapshot(entry.index) } else { Ok(()) };
        }
        let change = ConfChange::decode(&entry.data[..]).map_err(damaged)?;
        let members = self.node.apply_conf_change(&change).map_err(damaged)?;
        self.node.mut_raw().mut_store().set_conf_state(members);
        let (kind, address) = (change.change_type(), String::from_utf8_lossy(&change.context));
        tracing::info!(?kind, %address, "the scheduler's members have changed");
        self.state
            .set_member(change.node_id, (kind != ConfChangeType::RemoveNode).then_some(&address));
        // A new member ignores a snapshot that does not list it. And by rule R3, a change of
        // members is durable before it has effects.
        (self.round.log.sync, self.unsaved.changes_members) = (true, true);
        self.take_snapshot(entry.index)
    }

    /// Saves the map as of entry `index`, which was just applied, and truncates the log.
    fn take_snapshot(&mut self, index: u64) -> Result<()> {
        let storage = self.node.mut_raw().mut_store();
        // The entries since the previous snapshot stay in memory, for a member that is a little behind.
        let made = (storage.compact(self.state.snapshot_index))
            .and_then(|()| storage.create_snapshot(index, self.state.encode()))
            .and_then(|()| storage.snapshot(index, 0));
        let save = self.state.save(&made.map_err(raftcore::Error::from)?);
        self.round.log.ops.extend([save, LogOp::Compact { region: LOG_REGION_ID, index }]);
        Ok(())
    }

    /// Opens the cluster if this member leads and has applied its whole log. The map then has every
    /// write that any leader has relied on.
    fn begin_leading(&mut self, now: Millis) -> Result<()> {
        let raft = self.node.raft();
        let applied = raft.log.applied();
        let may_lead = raft.role() == Role::Leader && !self.is_stuck();
        if self.serves() || !may_lead || applied < raft.log.last_index() {
            return Ok(());
        }
        let (mut config, term) = (self.setup.schedule.clone(), raft.term());
        let (fresh_id, max_replicas) = (config.seed, self.group_retention().max_replicas);
        config.max_replicas = usize::try_from(max_replicas).map_err(damaged)?;
        let mut cluster =
            Cluster::open(config, self.state.pairs(), fresh_id, now).map_err(damaged)?;
        if self.is_tso_bound_current {
            cluster.trust_saved_timestamps();
        }
        tracing::info!(term, cluster = cluster.id(), "this member leads the scheduler");
        self.leading = Some(Leading {
            term,
            since_tick: self.ticks,
            cluster,
            awaited_index: applied,
            tso_bound_index: 0,
            orders_without_ticket: Vec::new(),
            waiting: Vec::new(),
            last_answer_tick: BTreeMap::new(),
            match_index_and_tick: BTreeMap::new(),
            proposed_retentions: BTreeMap::new(),
            max_replicas,
        });
        self.record_retention(self.state.member_id, self.retention);
        // A new cluster has saved its id.
        self.call(|_| ());
        Ok(())
    }

    /// Ends the leadership if the node no longer leads in its term. Call this after each input to
    /// the node, before another leader's entries are applied at the indexes of ours.
    pub(super) fn notice_deposal(&mut self) {
        let raft = self.node.raft();
        let is_over =
            |leading: &Leading| raft.role() != Role::Leader || raft.term() != leading.term;
        if self.leading.as_ref().is_some_and(is_over) {
            self.stop_leading();
        }
    }

    pub(super) fn stop_leading(&mut self) {
        let Some(leading) = self.leading.take() else { return };
        tracing::info!(term = leading.term, "this member no longer leads the scheduler");
        self.round.refused.extend(leading.waiting.iter().map(|waiting| waiting.ticket));
    }

    /// Releases the answers that meet both rules of the module.
    fn release(&mut self) {
        let may_leave = !self.is_changing_members();
        let Some(leading) = self.leading.as_mut().filter(|_| may_leave) else { return };
        let applied = self.node.raft().log.applied();
        self.is_tso_bound_current |= (1..=applied).contains(&leading.tso_bound_index);
        let is_due =
            |next: &mut Waiting| next.index <= applied && next.ticket <= self.last_confirmed;
        for due in leading.waiting.extract_if(.., is_due) {
            self.round.released.push(due.ticket);
            self.round.orders.extend(due.orders);
        }
    }
}
