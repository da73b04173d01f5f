//! Founds the group, and adds and removes members.
//!
//! An empty disk may be new, or may replace one with votes and acknowledged entries. It cannot tell.
//! So it never votes at its start. It draws a new id, and sends a [`Hello`] to the other addresses.
//!
//! - **Founding.** If *all* others send one too, no group exists (rule R9). Then one of them founds
//!   a group of one: the one with the data of a single scheduler, or else the first address.
//! - **Joining.** A leader adds the sender as a learner, and makes it a voter when it has caught up.
//!   A follower forwards the greeting, because the sender may not know the leader's address.
//! - **Replacing.** If a silent member has the sender's address, the leader removes that one first.

use proto::eraftpb::{
    ConfChange, ConfChangeType, ConfState, Message, MessageType, Snapshot, SnapshotMetadata,
};
use proto::schedulerpb::envelope::Content;
use proto::schedulerpb::{Envelope, Hello};
use raftcore::MemStorage;
use raftkv::Result;

use super::{Member, STUCK_TICKS};
use crate::membership::MemberNode;
use crate::scheduler::saved;

/// The maximum number of members, with learners. It leaves room to replace two of five.
const MAX_MEMBERS: usize = 7;

/// Ticks between two greetings of a member without a vote.
const HELLO_INTERVAL_TICKS: u64 = 4;

/// Ticks between two warnings about a member that takes no part.
const WARNING_INTERVAL_TICKS: u64 = 200;

impl Member {
    pub(super) fn tick_roster(&mut self) -> Result<()> {
        let oldest = self.ticks.saturating_sub(self.down_after_ticks());
        self.recent_senders.retain(|_, (_, tick)| *tick >= oldest);
        self.watch_logs();
        if self.node.raft().promotable() {
            self.promote();
        } else if self.may_found() {
            self.found()?;
        } else {
            self.greet();
        }
        Ok(())
    }

    /// Returns the ticks without a message after which a member counts as down.
    fn down_after_ticks(&self) -> u64 {
        2 * self.setup.raft.election_tick
    }

    /// Notes whose logs are complete or have grown, and warns of running members with other logs.
    fn watch_logs(&mut self) {
        let Some(leading) = &mut self.leading else { return };
        let raft = self.node.raft();
        for (id, address) in self.state.members() {
            let has = raft.progress().get(&id).map_or(0, |progress| progress.match_index);
            let (had, tick) = leading.match_index_and_tick.entry(id).or_insert((has, self.ticks));
            if has > *had || has == raft.log.last_index() {
                (*had, *tick) = (has, self.ticks);
            } else if (self.ticks - *tick) % WARNING_INTERVAL_TICKS == STUCK_TICKS
                && self.recent_senders.contains_key(&id)
            {
                tracing::warn!(address, "a member runs, but stores no entries: see its log");
            }
        }
    }

    /// Returns true if the message comes from a leader that relies on entries which this member has
    /// lost. A heartbeat commits only acknowledged entries, and its leader never sends those again.
    pub(super) fn notice_older_copy(&mut self, message: &Message) -> bool {
        let (kind, last_index) = (message.msg_type(), self.node.raft().log.last_index());
        if kind == MessageType::MsgHeartbeat && message.commit > last_index {
            self.heartbeat_beyond_log = (message.term, message.commit);
        }
        let is_from_leader = matches!(kind, MessageType::MsgHeartbeat | MessageType::MsgAppend);
        let is_older = is_from_leader
            && message.term == self.heartbeat_beyond_log.0
            && last_index < self.heartbeat_beyond_log.1;
        if is_older && self.ticks >= self.next_warning_tick {
            self.next_warning_tick = self.ticks + WARNING_INTERVAL_TICKS;
            tracing::error!(
                "this member's directory is an older copy: it lacks entries that the member has \
                 acknowledged. Start it on an empty directory, with --members"
            );
        }
        is_older
    }

    /// Returns each member's address, and whether it votes, answers and stores entries. Only a
    /// leader lists any.
    pub(in crate::scheduler) fn activity(&self) -> Vec<(String, bool)> {
        let Some(leading) = &self.leading else { return Vec::new() };
        let is_recent = |tick: &u64| self.ticks <= tick + self.down_after_ticks();
        let answers = |id| {
            id == self.state.member_id || leading.last_answer_tick.get(&id).is_some_and(is_recent)
        };
        let is_stalled = |id| {
            leading
                .match_index_and_tick
                .get(&id)
                .is_some_and(|(_, tick)| self.ticks > tick + STUCK_TICKS)
        };
        let is_active =
            |id| answers(id) && !is_stalled(id) && self.voters().any(|(voter, _)| voter == id);
        self.state.members().map(|(id, address)| (address.to_owned(), is_active(id))).collect()
    }

    fn others(&self) -> impl Iterator<Item = &String> {
        self.setup.members.iter().filter(|address| **address != self.setup.address)
    }

    fn greet(&mut self) {
        if self.ticks.is_multiple_of(WARNING_INTERVAL_TICKS) {
            let missing: Vec<_> =
                self.others().filter(|a| !self.founders.contains_key(*a)).collect();
            tracing::warn!(
                ?missing,
                "this member has no vote yet. To join a scheduler, it needs an empty directory and \
                 a leader. To found one, all members must run with the same --members, and at most \
                 one directory may have data"
            );
        }
        if !self.ticks.is_multiple_of(HELLO_INTERVAL_TICKS) {
            return;
        }
        let hello = Hello {
            members: self.setup.members.clone(),
            has_data: !self.setup.data.is_empty(),
            raw_only: self.setup.raw_only,
        };
        for address in self.others().cloned().collect::<Vec<_>>() {
            let to = self.greeted_ids.get(&address).copied().unwrap_or(0);
            self.send(address, to, Content::Hello(hello.clone()));
        }
    }

    pub(super) fn hear_hello(&mut self, from: u64, address: String, is_for_me: bool, hello: Hello) {
        if self.serves() {
            // A snapshot would overwrite the sender's data, which may be another cluster's.
            if !hello.has_data && from != 0 && !address.is_empty() {
                self.admit(from, &address);
            }
        } else if let Some((to, leader)) = self.leader().filter(|_| !hello.members.is_empty()) {
            // Without its list, it is not forwarded again.
            let content = Some(Content::Hello(Hello { members: Vec::new(), ..hello }));
            let envelope = Envelope { from, address, to, content, ..Default::default() };
            self.round.envelopes.push((leader.to_owned(), envelope));
        } else if hello.members == self.setup.members && hello.members.contains(&address) {
            self.greeted_ids.insert(address.clone(), from);
            // Any other greeting may be older than this disk, and than a group that it has lost.
            if is_for_me {
                self.founders.insert(address, hello);
            }
        }
    }

    fn may_found(&self) -> bool {
        let is_empty = |address| self.founders.get(address).is_some_and(|hello| !hello.has_data);
        let is_first = self.setup.members.first() == Some(&self.setup.address);
        let is_chosen = is_first || !self.setup.data.is_empty();
        self.node.raft().term() == 0 && is_chosen && self.others().all(is_empty)
    }

    /// Begins a group of one. Its log begins after a snapshot, so each new member gets a snapshot.
    fn found(&mut self) -> Result<()> {
        tracing::info!(members = ?self.setup.members, "this member founds the scheduler");
        let mut data = std::mem::take(&mut self.setup.data);
        let is_asked = self.setup.raw_only || self.founders.values().any(|hello| hello.raw_only);
        if data.is_empty() && is_asked {
            data.push(saved::raw_only());
        }
        self.state.extend(data);
        self.state.set_member(self.state.member_id, Some(&self.setup.address));
        let conf_state =
            Some(ConfState { voters: vec![self.state.member_id], ..Default::default() });
        let metadata = Some(SnapshotMetadata { conf_state, index: 1, term: 1 });
        let snapshot = Snapshot { data: self.state.encode(), metadata };
        self.round.log.ops.push(self.state.save(&snapshot));
        let mut storage = MemStorage::default();
        storage.apply_snapshot(snapshot);
        storage.set_hard_state(super::state::FIRST_HARD_STATE);
        self.setup.raft.applied = 1;
        self.node = MemberNode::new(self.setup.raft.clone(), storage)?;
        // The new node numbers its Readys anew. Its new term makes the next write durable.
        self.unsaved = super::Unsaved::default();
        Ok(self.node.campaign()?)
    }

    fn admit(&mut self, id: u64, address: &str) {
        if self.state.address(id).is_some() {
            return;
        }
        let done = if self.state.members().any(|(_, known)| known == address) {
            self.remove(address)
        } else if self.state.members().count() < MAX_MEMBERS {
            self.change(ConfChangeType::AddLearnerNode, id, address)
        } else {
            Err(format!("a scheduler has at most {MAX_MEMBERS} members"))
        };
        if let Err(why) = done {
            tracing::debug!(address, why, "a new member has to wait");
        }
    }

    /// Gives a vote to a learner that has caught up.
    fn promote(&mut self) {
        let raft = self.node.raft();
        let is_ready = |id: &u64| {
            let has = raft.progress().get(id).map_or(0, |progress| progress.match_index);
            self.recent_senders.contains_key(id) && has >= self.state.snapshot_index
        };
        let ready = raft.conf_state().learners.iter().copied().find(is_ready);
        if let Some(id) = ready.filter(|_| self.serves()) {
            let address = self.state.address(id).unwrap_or_default().to_owned();
            // If another change is in progress, the next tick tries again.
            let _ = self.change(ConfChangeType::AddNode, id, &address);
        }
    }

    /// Proposes to remove the member at this address. It is removed once a [`Member::ticket`] is
    /// released.
    ///
    /// # Errors
    /// The reason and the next step.
    pub(in crate::scheduler) fn remove(&mut self, address: &str) -> Result<(), String> {
        let since = self.leading.as_ref().map_or(self.ticks, |leading| leading.since_tick);
        let Some((id, _)) = self.state.members().find(|(_, known)| *known == address) else {
            return Err(format!("{address} is not a member: `tinykv ctl scheduler` shows all"));
        };
        let is_up = |id: &u64| *id == self.state.member_id || self.recent_senders.contains_key(id);
        // A new leader has not had time to hear every member.
        if is_up(&id) || self.ticks < since + self.down_after_ticks() {
            return Err(format!(
                "{address} may be running: stop it, and repeat this in two seconds"
            ));
        }
        let staying = || self.node.raft().conf_state().voters.iter().filter(|voter| **voter != id);
        if 2 * staying().filter(|voter| is_up(voter)).count() <= staying().count() {
            return Err("no majority of the other members is running: start them first".into());
        }
        self.change(ConfChangeType::RemoveNode, id, address)
    }

    fn change(&mut self, kind: ConfChangeType, node_id: u64, address: &str) -> Result<(), String> {
        let leading = self.leading.as_mut().ok_or("this member does not lead")?;
        let context = address.to_owned().into();
        let change =
            ConfChange { change_type: kind.into(), node_id, context, ..Default::default() };
        self.node.propose_conf_change(&change).map_err(|error| error.to_string())?;
        leading.awaited_index = self.node.raft().log.last_index();
        Ok(())
    }
}
