//! Idle regions go to sleep, so that they cost nothing.
//!
//! Even an idle region sends a heartbeat to each follower in every heartbeat interval. A thousand
//! such regions keep a core busy. So an idle region goes to sleep: its peers get no ticks, and none
//! of them campaigns. The store decides this; the consensus core does not know of it.
//!
//! - **Falling asleep** requires that all members have all entries. The leader asks its followers
//!   to sleep when all logs match, everything is applied, no request waits, and nothing has
//!   happened for a while. Each follower agrees if it has applied everything, too. The leader goes
//!   to sleep when all have agreed. A follower goes to sleep when it agrees; the next heartbeat
//!   would wake it.
//! - **Any event wakes the region**: a message, a request, or an operator. A peer that wakes waits
//!   a full election timeout before it campaigns, because its last event was a message from its
//!   leader. In that time it wakes the leader, which it would otherwise replace.
//! - **Failed leaders are detected per store.** A sleeping follower does not notice that its leader
//!   has failed. So its store wakes it when the leader's store is silent; see `liveness.rs`.
//! - **Timers that end something keep running.** A sleeping region releases an unused snapshot,
//!   repeats the request for a split, and finds out if its peer here was removed.
//! - **A failed store does not keep regions awake**; see [`absent`].

mod absent;

use std::collections::BTreeSet;

use proto::eraftpb::MessageType;
use proto::metapb::Peer as Member;
use proto::raft_serverpb::{ExtraMessage, ExtraMessageType, RaftMessage};

use super::replica::Replica;
use super::{Effect, MultiStore};
use crate::membership::MembershipNode;

/// The sleep state of a peer.
#[derive(Debug, Default)]
pub(super) struct Sleep {
    asleep: bool,
    /// Ticks of the clock since the last event.
    idle_ticks: u64,
    /// On a leader that has asked for sleep: the members that have agreed.
    agreed_members: Option<BTreeSet<u64>>,
    /// The last index of the log at the previous tick.
    seen_last_index: u64,
    /// On a leader: the absent members, whose agreement it does not wait for.
    absent_members: Vec<Member>,
}

impl Sleep {
    pub fn asleep(&self) -> bool {
        self.asleep
    }

    pub fn without(&self) -> &[Member] {
        &self.absent_members
    }

    /// Returns true if this member is silent only because the region sleeps.
    pub fn excuses(&self, member: u64) -> bool {
        self.asleep && !self.absent_members.iter().any(|absent| absent.id == member)
    }

    fn wake(&mut self) {
        *self = Sleep::default();
    }
}

pub(super) fn talk(kind: ExtraMessageType) -> ExtraMessage {
    ExtraMessage { r#type: kind.into(), ..Default::default() }
}

/// Returns true if a message wakes its peer, or keeps it awake.
fn is_event<N: MembershipNode>(message: &RaftMessage, replica: &Replica<N>) -> bool {
    let Some(message) = &message.message else { return true };
    match message.msg_type() {
        MessageType::MsgHeartbeat => replica.sleep.asleep,
        // Over a slow link, a response is still on its way when its leader falls asleep.
        MessageType::MsgHeartbeatResponse => {
            replica.sleep.asleep && message.term != replica.peer.status().term
        }
        _ => true,
    }
}

/// Returns true if this peer has nothing left to do or to learn.
fn is_quiet<N: MembershipNode>(replica: &Replica<N>) -> bool {
    let (peer, status) = (&replica.peer, replica.peer.status());
    replica.is_initialised()
        && status.committed == status.last_index
        && peer.applied() == status.last_index
        && peer.persisted() == status.last_index
        && peer.waiting() == 0
        && replica.retries.is_empty()
        && !peer.is_installing()
}

impl<N: MembershipNode> Replica<N> {
    fn wake(&mut self) {
        if self.sleep.asleep {
            // Sleeping members were silent, but not down.
            self.heard.retain(|member, _| !self.sleep.excuses(*member));
            self.leader_may_sleep = true;
            self.peer.node_mut().resume_lease();
        }
        self.sleep.wake();
    }
}

impl<N: MembershipNode> MultiStore<N> {
    /// Wakes a region.
    pub(super) fn wake(&mut self, region: u64) {
        if let Some(replica) = self.replicas.get_mut(&region) {
            replica.wake();
            self.busy.insert(region);
        }
    }

    pub(super) fn woken_by(&mut self, message: &RaftMessage) {
        let Some(replica) = self.replicas.get_mut(&message.region_id) else { return };
        if is_event(message, replica) {
            replica.wake();
        }
        if message.from_peer.is_some_and(|from| from.id == replica.peer.status().leader_id) {
            replica.leader_may_sleep = false;
        }
    }

    /// Wakes the leader after a follower has woken on its own. This is repeated at each tick until
    /// the follower hears from the leader, because the message may be lost.
    pub(super) fn wake_leader(&mut self, region: u64) {
        if let Some(replica) = self.replicas.get(&region)
            && replica.leader_may_sleep
            && !replica.leads()
            && let Some(leader) = replica.peer.address_of(replica.peer.status().leader_id)
        {
            self.answer(region, leader, ExtraMessageType::MsgRegionWakeUp);
        }
    }

    /// Handles a tick of a peer that is awake, and puts the region to sleep if it is idle.
    ///
    /// A tick counts as idle if the peer is quiet (`is_quiet`) and its log has not grown since the
    /// last tick (`seen_last_index`). Any other tick resets the sleep state, except that this
    /// field is the last index. A leader asks the other members (`MsgHibernateRequest`) if all of
    /// this is true:
    ///
    /// - The region has been idle for `sleep_ticks`.
    /// - Every member's log matches the leader's.
    /// - No split, truncation of the log or transfer of leadership is under way (`splitting`,
    ///   `gc_proposed`).
    ///
    /// The leader sleeps only when every member has agreed, because a member that has not agreed
    /// may still have work to do. The leader must ask again after each tick, because the tick's
    /// heartbeat wakes the members that had agreed. So each tick forgets `agreed_members`, and
    /// a request starts it as an empty set. A leader without other members sleeps at once.
    pub(super) fn tick_sleep(&mut self, region: u64) {
        let after = self.config.sleep_ticks;
        let Some(replica) = self.replicas.get_mut(&region) else { return };
        let status = replica.peer.status();
        if !is_quiet(replica) || status.last_index != replica.sleep.seen_last_index {
            replica.wake();
            replica.sleep.seen_last_index = status.last_index;
            return;
        }
        replica.sleep.idle_ticks += self.upkeep.clock.stride_ticks;
        // This tick may have sent a heartbeat, which wakes the members that had agreed.
        replica.sleep.agreed_members = None;
        let members = replica.peer.node().members();
        let all_match = members.iter().all(|member| member.match_index == status.last_index);
        let waits = replica.splitting.is_some() || replica.gc_proposed.is_some();
        let hands_over = replica.peer.node().transferee().is_some();
        let idle = replica.sleep.idle_ticks >= after;
        if status.is_leader() && idle && all_match && !waits && !hands_over {
            replica.sleep.agreed_members = Some(BTreeSet::new());
            self.tell_members(region, ExtraMessageType::MsgHibernateRequest);
            self.sleep_if_agreed(region);
        }
    }

    /// Handles a request to sleep, or a member's agreement.
    ///
    /// A message that is meant for another peer is ignored. A follower agrees to a
    /// `MsgHibernateRequest` if the sender is its leader, both have the same epoch, and the
    /// follower is quiet. It then sleeps and answers with `MsgHibernateResponse`. A leader that has
    /// asked counts the agreement, and sleeps when all members have agreed.
    pub(super) fn hear_sleep(&mut self, message: &RaftMessage) {
        let kind = message.extra_msg.as_ref().map(ExtraMessage::r#type);
        let (Some(from), Some(to)) = (message.from_peer, message.to_peer) else { return };
        let region = message.region_id;
        let Some(replica) = self.replicas.get_mut(&region) else { return };
        if to.id != replica.me.id {
            return;
        }
        match kind {
            Some(ExtraMessageType::MsgHibernateRequest) => {
                let status = replica.peer.status();
                let same = message.region_epoch == replica.region().region_epoch;
                if status.leader_id == from.id && same && is_quiet(replica) {
                    replica.sleep.asleep = true;
                    self.answer(region, from, ExtraMessageType::MsgHibernateResponse);
                }
            }
            Some(ExtraMessageType::MsgHibernateResponse) => {
                if let Some(agreed) = &mut replica.sleep.agreed_members {
                    agreed.insert(from.id);
                    self.sleep_if_agreed(region);
                }
            }
            _ => {}
        }
    }

    fn sleep_if_agreed(&mut self, region: u64) {
        let Some(replica) = self.replicas.get_mut(&region) else { return };
        let Some(agreed) = &replica.sleep.agreed_members else { return };
        let me = replica.me.id;
        let mut needed =
            replica.region().peers.iter().filter(|p| !replica.sleep.absent_members.contains(p));
        let all = needed.all(|p| p.id == me || agreed.contains(&p.id));
        if all && replica.leads() && is_quiet(replica) {
            replica.sleep.asleep = true;
            // A sleeping leader sends no heartbeats, so its lease is not renewed. After it wakes,
            // it must obtain a new one.
            replica.peer.node_mut().suspend_lease();
            tracing::debug!(region, "asleep");
        }
    }

    fn answer(&mut self, region: u64, to: Member, kind: ExtraMessageType) {
        let Some(replica) = self.replicas.get(&region) else { return };
        // Send this after the round's heartbeat, which would wake the member that has just agreed
        // to sleep.
        self.final_messages.push(Effect::Send(Box::new(RaftMessage {
            region_id: region,
            from_peer: Some(replica.me),
            to_peer: Some(to),
            region_epoch: replica.region().region_epoch,
            extra_msg: Some(talk(kind)),
            ..Default::default()
        })));
    }

    fn tell_members(&mut self, region: u64, kind: ExtraMessageType) {
        let Some(replica) = self.replicas.get(&region) else { return };
        let me = replica.me.id;
        let others: Vec<Member> = replica.region().peers.clone();
        for other in others.into_iter().filter(|other| other.id != me) {
            self.answer(region, other, kind);
        }
    }
}

#[cfg(test)]
mod tests;
