//! Creating peers in response to messages, and handling outdated messages.
//!
//! When a member is added, the leader sends messages to a store that does not know the region yet.
//! The first message creates a peer without data there. Such a peer is *uninitialized*: it knows
//! only its own id. The leader's snapshot gives it the rest.
//!
//! But a message may be outdated, and so may this store. The sender may have been removed without
//! knowing it, or added by an entry that this store lacks. The receiver may have been removed, and
//! must not be created again: a member that came back without its log and vote would break the
//! group. So the store checks each message first, with what it knows:
//!
//! - Peer ids grow: a peer that is added to a store again has a larger id.
//! - A message has the epoch of its sender's region. A first message also has its range.
//! - A destroyed peer has left a tombstone. A *tombstone message* tells a peer of its removal.

use proto::eraftpb::MessageType;
use proto::metapb::{Peer as Member, Region};
use proto::raft_serverpb::{ExtraMessage, ExtraMessageType, RaftApplyState, RaftMessage};
use raftkv::Result;
use raftkv::apply::Apply;
use raftkv::peer::Peer;
use raftkv::peer_storage;

use super::death::knows_members;
use super::replica::Replica;
use super::{Effect, MultiStore};
use crate::membership::MembershipNode;

/// Ticks between two warnings about too many uninitialized peers.
const COMPLAINS: u64 = 600;

/// A sleeping peer asks whether it is still a member this many times less often than one without a
/// leader.
const SLEEPY: u64 = 6;

/// Returns true if a message may be the first one to a new peer: a vote request, or a heartbeat of
/// a leader that does not know the peer's log yet.
pub(super) fn is_first_word(message: &RaftMessage) -> bool {
    let Some(message) = &message.message else { return false };
    match message.msg_type() {
        MessageType::MsgRequestVote | MessageType::MsgRequestPreVote => true,
        MessageType::MsgHeartbeat => message.commit == 0,
        _ => false,
    }
}

pub(super) fn asks_for_vote(message: &RaftMessage) -> bool {
    let kind = message.message.as_ref().map(proto::eraftpb::Message::msg_type);
    matches!(kind, Some(MessageType::MsgRequestVote | MessageType::MsgRequestPreVote))
}

fn conf_ver(message: &RaftMessage) -> u64 {
    message.region_epoch.map_or(0, |epoch| epoch.conf_ver)
}

impl<N: MembershipNode> MultiStore<N> {
    /// Checks a message before any peer sees it. Returns the message if the region's peer here must
    /// handle it.
    ///
    /// - A peer gets the messages that are addressed to it, and no others. An uninitialized peer
    ///   needs room for them (`has_room`). A message may create its receiver (`maybe_born`).
    /// - A message for another store, or without a sender, has no effect.
    /// - A peer is destroyed when a message shows that a newer one has taken its place.
    /// - No message of a removed peer reaches Raft. Each one is answered with `tell_removed`, if a
    ///   peer or a tombstone here is certain of the removal (see `knows_members`). A sender that
    ///   may still be a member is never told so.
    /// - Tombstone messages (`destroy_if_told`) and those with `extra_msg` (`extra`) are for the
    ///   store itself, from any sender. They never reach Raft.
    pub(super) fn admit(&mut self, message: RaftMessage) -> Result<Option<RaftMessage>> {
        // BEGIN SOLUTION 3B.admit
        let (Some(from), Some(to)) = (message.from_peer, message.to_peer) else { return Ok(None) };
        // A new store may have the address of an old one. It would create that store's peers, and
        // they would vote without their logs and their earlier votes.
        if to.store_id != self.config.store_id {
            return Ok(None);
        }
        // This envelope and the next kind contain no Raft message, so a peer would only drop them.
        // A peer that has missed the entry of its removal would then keep its data and its range.
        if message.is_tombstone {
            self.destroy_if_told(&message);
            return Ok(None);
        }
        // Before the ids are compared: a removed peer asks the members that it remembers, and needs
        // an answer even if ours has been replaced since.
        if message.extra_msg.is_some() {
            self.extra(&message);
            return Ok(None);
        }
        if let Some(replica) = self.replicas.get(&message.region_id) {
            // A late message for an earlier peer must not destroy ours. `Peer::step` would drop it,
            // too.
            if to.id < replica.me.id {
                return Ok(None);
            }
            // Ids grow, and a region has one peer on a store, so ours was removed. While it stays,
            // the new peer cannot be created, and all messages for that peer are dropped.
            if to.id > replica.me.id {
                self.destroy(message.region_id, message.region_epoch);
                return Ok(None);
            }
            // Thesis 4.2.3: a removed peer campaigns, and its higher term would depose the leader.
            // Both conditions are needed. A member with an older `conf_ver` is only behind. An
            // unknown sender with a newer one may be the new leader, without which we would never
            // catch up.
            let of_old = replica.is_initialised()
                && !replica.is_member(&from)
                && conf_ver(&message) < replica.conf_ver();
            if of_old {
                let region = replica.region().clone();
                self.tell_removed(&region, from);
                return Ok(None);
            }
            // A vote request creates a peer without room. If that peer answered its leader, it
            // would be sent snapshots that the store must drop.
            return Ok((replica.is_initialised() || self.has_room(&message)).then_some(message));
        }
        let dead = self.tombstones.get(&message.region_id);
        // A peer that was away for long may know only stores with tombstones, so these answer, too.
        // But a tombstone that has only heard of its `conf_ver` lists no other members. It would
        // take a member that is behind for a removed one, and make it delete its data.
        if let Some(dead) = dead.filter(|dead| knows_members(dead)) {
            let known = dead.peers.iter().any(|member| member.id == from.id);
            let old = dead.region_epoch.map_or(0, |epoch| epoch.conf_ver) > conf_ver(&message);
            if old && !known {
                let dead = dead.clone();
                self.tell_removed(&dead, from);
            }
        }
        // The message that creates a peer must also reach it. After a split it is a vote request,
        // and the candidate would not ask again for an election timeout.
        Ok(if self.maybe_born(&message)? { Some(message) } else { None })
        // END SOLUTION
    }

    /// Returns true if this peer, or one with a larger id, was destroyed on this store.
    pub(super) fn died_here(&self, region: u64, peer: u64) -> bool {
        let own = |member: &&Member| member.store_id == self.config.store_id;
        let dead = self.tombstones.get(&region).and_then(|dead| dead.peers.iter().find(own));
        dead.is_some_and(|dead| dead.id >= peer)
    }

    /// Decides whether a message for a region without a peer here creates one, and creates it.
    /// Returns true if it did.
    ///
    /// - The receiver of a first message (`is_first_word`) is created if it has room (`has_room`),
    ///   and if its id is not 0. No other message creates a peer.
    /// - The new peer remembers the message's range, but claims to have nothing. Until it gets the
    ///   region's data, it is not in the map and never campaigns.
    /// - A peer that was destroyed here never returns, and neither does an earlier one.
    /// - The removal of an earlier peer deletes nothing that belongs to the new one.
    ///
    /// The store's module lists [the actions](super#actions).
    fn maybe_born(&mut self, message: &RaftMessage) -> Result<bool> {
        // BEGIN SOLUTION 3B.birth
        let Some(to) = message.to_peer else { return Ok(false) };
        let region = message.region_id;
        // No consensus node can have the id 0, and that error would stop the whole store. Only a
        // first message names the range that `has_room` needs.
        if to.id == 0 || !is_first_word(message) {
            return Ok(false);
        }
        // A destroyed peer would return without its vote, and could vote twice in one term (5.2). A
        // newer peer must wait for the removal, which clears the log by region, and would take the
        // new peer's vote with it.
        if self.died_here(region, to.id) || self.is_removing_data(region) {
            return Ok(false);
        }
        if !self.has_room(message) {
            return Ok(false);
        }
        self.create_uninitialized(region, to)?;
        if let Some(replica) = self.replicas.get_mut(&region) {
            // Until the next first message, the range would otherwise count as all keys, and any
            // other region here would block the leader's appends.
            replica.remember_range(message);
        }
        Ok(true)
        // END SOLUTION
    }

    /// Returns true if a message may pass to its receiver, which may not exist yet.
    ///
    /// Another region in the map may overlap the receiver's range. Usually that is the parent,
    /// whose split is not applied here yet.
    ///
    /// - A peer with data always has room.
    /// - No leader is led to send a snapshot that overlaps such a region. It sends one as soon as a
    ///   peer without data answers it.
    /// - No election waits for a range (`asks_for_vote`).
    /// - Only first messages name a range. It may shrink from one to the next, and the latest
    ///   counts.
    /// - A region that is in the way may be obsolete, and gets a chance to find out (`suspect`).
    /// - A store that `is_crowded` has no room for a further peer.
    ///   The limit is `Config::max_blanks`, and a quarter of it for the messages of one store.
    fn has_room(&mut self, message: &RaftMessage) -> bool {
        // BEGIN SOLUTION 3B.birth
        let region = message.region_id;
        let (start, end) = match self.replicas.get_mut(&region) {
            // A second guard: `admit` does not ask about a peer with data.
            Some(replica) if replica.is_initialised() => return true,
            Some(replica) => {
                // The region may be split while this peer waits, and its old range would then
                // overlap the other half for good. Other messages name no range, which would read
                // as all keys.
                if is_first_word(message) {
                    replica.remember_range(message);
                }
                replica.remembered_range()
            }
            None => {
                // Before the exception for votes, or vote requests for invented regions could fill
                // the store's memory.
                if self.is_crowded(message) {
                    return false;
                }
                (message.start_key.to_vec(), message.end_key.to_vec())
            }
        };
        // Right after a split, the parent still covers this range on each store that is behind. The
        // candidate may need these votes, and a vote touches no keys.
        if asks_for_vote(message) {
            return true;
        }
        let there = self.map.overlapping(&start, &end, region);
        for other in &there {
            // Any of them may have been removed. A voter finds that out when it campaigns, but a
            // learner never campaigns, and would block the range for `stale_ticks`.
            self.suspect(*other);
        }
        // Without room, a response would make the leader build and send a snapshot in vain.
        there.is_empty()
        // END SOLUTION
    }

    /// Returns true if there are too many uninitialized peers to create another one.
    ///
    /// Each of them uses memory and time at every tick until its leader's snapshot arrives. A
    /// sender that invents regions never sends a snapshot. A message that is refused here is like a
    /// lost one: its sender repeats it.
    fn is_crowded(&mut self, message: &RaftMessage) -> bool {
        let from = message.from_peer.map_or(0, |from| from.store_id);
        let (mut all, mut theirs) = (0, 0);
        for replica in self.replicas.values().filter(|replica| !replica.is_initialised()) {
            all += 1;
            theirs += usize::from(replica.created_by == from);
        }
        let limit = self.config.max_blanks;
        let crowded = all >= limit || theirs >= limit.div_ceil(4);
        // A sender that causes this does it often, so limit the warnings.
        if crowded && self.ticks >= self.creation.complains_at {
            self.creation.complains_at = self.ticks + COMPLAINS;
            tracing::warn!(
                region = message.region_id,
                from,
                theirs,
                all,
                limit,
                "too many uninitialized peers: dropped a message for an unknown region"
            );
        }
        crowded
    }

    /// Creates an uninitialized peer. Its log is empty, and it keeps the term and vote of an
    /// earlier uninitialized peer.
    pub(crate) fn create_uninitialized(&mut self, region: u64, me: Member) -> Result<()> {
        let storage = peer_storage::create_uninitialized(self.log.clone(), region)?;
        let node = self.node(me.id, 0, storage)?;
        let peer = Peer::new(node, me, 0, self.hint_ticks());
        let nothing = Region { id: region, ..Default::default() };
        let apply = Apply::new(nothing, RaftApplyState::default(), self.admin());
        let life = self.new_life();
        self.replicas.insert(region, Replica::new(peer, apply, life, self.now));
        tracing::info!(region, peer = me.id, "created an uninitialized peer");
        Ok(())
    }

    /// Tells a peer that it is no longer a member.
    pub(super) fn tell_removed(&mut self, region: &Region, to: Member) {
        let committed_entry = self.committed_entry(region.id);
        let message = RaftMessage { is_tombstone: true, committed_entry, ..Default::default() };
        self.tell(region, to, message);
    }

    fn tell(&mut self, region: &Region, to: Member, message: RaftMessage) {
        let own = |member: &&Member| member.store_id == self.config.store_id;
        let store = Member { store_id: self.config.store_id, ..Default::default() };
        let me = region.peers.iter().find(own).copied().unwrap_or(store);
        self.outbox.push(Effect::Send(Box::new(RaftMessage {
            region_id: region.id,
            from_peer: Some(me),
            to_peer: Some(to),
            region_epoch: region.region_epoch,
            ..message
        })));
    }

    /// Handles a tombstone message, which says that our peer was removed. It is ignored unless its
    /// `conf_ver` is newer than ours.
    pub(crate) fn destroy_if_told(&mut self, message: &RaftMessage) {
        let Some(replica) = self.replicas.get(&message.region_id) else { return };
        let ours = message.to_peer.is_some_and(|to| to.id == replica.me.id);
        if ours && conf_ver(message) > replica.conf_ver() {
            self.keep_removal_commit(message.region_id, message.committed_entry);
            self.destroy(message.region_id, message.region_epoch);
        }
    }

    /// Asks the other members whether our peer is still a member, if it has had no leader for a
    /// long time. A sleeping peer asks, too, because it may have slept through its removal.
    pub(super) fn ask_whether_stale(&mut self, region: u64) {
        let every = self.config.stale_ticks;
        let Some(replica) = self.replicas.get(&region) else { return };
        let leaderless = replica.peer.leaderless();
        let is_due = if replica.sleep.asleep() {
            // The region's id spreads the questions over time.
            self.ticks.wrapping_add(region).is_multiple_of(every.saturating_mul(SLEEPY))
        } else {
            leaderless > 0 && leaderless.is_multiple_of(every)
        };
        if every > 0 && is_due {
            self.ask_others(region);
            self.ask_scheduler(region);
        }
    }

    /// Asks the same question earlier than `ask_whether_stale`, because another region claims this
    /// region's range.
    fn suspect(&mut self, region: u64) {
        let Some(replica) = self.replicas.get(&region) else { return };
        let quiet = replica.peer.leaderless() > self.config.raft.election_tick;
        if quiet && self.ticks.is_multiple_of(4) {
            self.ask_others(region);
        }
    }

    fn ask_others(&mut self, region: u64) {
        let Some(replica) = self.replicas.get(&region) else { return };
        let (here, me) = (replica.region().clone(), replica.me);
        let mut others: Vec<Member> =
            here.peers.iter().chain(replica.peer.strangers()).copied().collect();
        others.retain(|other| other.store_id != me.store_id);
        // The usual question would wake its receivers. So a sleeping peer only says that it sleeps.
        let kind = if replica.sleep.asleep() {
            ExtraMessageType::MsgHibernateResponse
        } else {
            ExtraMessageType::MsgCheckStalePeer
        };
        for other in others {
            let extra = ExtraMessage { r#type: kind.into(), ..Default::default() };
            let from_peer = Some(me);
            let question = RaftMessage { extra_msg: Some(extra), from_peer, ..Default::default() };
            self.outbox.push(Effect::Send(Box::new(RaftMessage {
                region_id: region,
                to_peer: Some(other),
                region_epoch: here.region_epoch,
                ..question
            })));
        }
    }

    /// Handles a message between stores about a peer.
    fn extra(&mut self, message: &RaftMessage) {
        let kind = message.extra_msg.as_ref().map(ExtraMessage::r#type);
        match kind {
            Some(ExtraMessageType::MsgCheckStalePeer) => self.answer_stale(message),
            Some(ExtraMessageType::MsgRegionWakeUp) => self.wake(message.region_id),
            Some(ExtraMessageType::MsgHibernateResponse) => {
                self.tell_if_removed(message);
                self.hear_sleep(message);
            }
            Some(_) => self.hear_sleep(message),
            None => {}
        }
    }

    /// Answers a peer that asks whether it is still a member. Only a store that knows of its
    /// removal answers.
    fn answer_stale(&mut self, message: &RaftMessage) {
        if !self.tell_if_removed(message) {
            // Our peer may be asleep while its leader has failed.
            self.wake(message.region_id);
        }
    }

    /// Tells the sender of its removal, if this store knows of it. Returns true if it did.
    fn tell_if_removed(&mut self, message: &RaftMessage) -> bool {
        let Some(from) = message.from_peer else { return false };
        let known = match self.replicas.get(&message.region_id) {
            Some(replica) if replica.is_initialised() => replica.region().clone(),
            _ => match self.tombstones.get(&message.region_id) {
                Some(dead) if knows_members(dead) => dead.clone(),
                _ => return false,
            },
        };
        let newer = known.region_epoch.map_or(0, |epoch| epoch.conf_ver) > conf_ver(message);
        let is_removed = newer && !known.peers.iter().any(|member| member.id == from.id);
        if is_removed {
            self.tell_removed(&known, from);
        }
        is_removed
    }
}
