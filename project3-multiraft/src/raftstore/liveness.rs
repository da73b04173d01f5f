//! Signs of life between stores, which stand in for the heartbeats of sleeping regions.
//!
//! Any message is a sign of its store. So that there is always one, a store sends empty messages to
//! the stores that share a region with it. That is one message for each pair of stores, instead of
//! one for each region. A store's *silence* has two consequences:
//!
//! - After two election timeouts, the sleeping regions that it leads wake and elect other leaders.
//!   So a store that leads sends its signs often.
//! - After ten seconds, it is *absent*. Leaders report its peers as down, and sleep without them.
//!
//! Signs and silence follow the ticks of the clock, which do not slow down with those of the
//! regions. Otherwise an overloaded store would look dead, and even more regions would wake. They do
//! not follow the time itself, so that a process that was paused does not blame the other stores.

use std::collections::{BTreeMap, BTreeSet};

use proto::metapb::Peer;
use proto::raft_serverpb::{ExtraMessageType, RaftMessage};

use super::idle::talk;
use super::{Effect, MultiStore};
use crate::membership::MembershipNode;

/// The ticks of silence after which a store is absent.
const ABSENT_TICKS: u64 = 200;

/// The ticks between two signs for a store that follows no leader here.
const RARE_SIGN_TICKS: u64 = 40;

/// The stores that need signs of this one, and their own last signs.
#[derive(Debug, Default)]
pub(super) struct Liveness {
    /// The tick of the clock at which each store was last heard.
    last_heard_tick: BTreeMap<u64, u64>,
    /// The other stores that share a region with this one.
    neighbour_stores: BTreeSet<u64>,
    /// The neighbours that follow a leader on this store.
    follower_stores: BTreeSet<u64>,
}

impl<N: MembershipNode> MultiStore<N> {
    pub(super) fn heard_store(&mut self, store: u64) {
        self.upkeep.liveness.last_heard_tick.insert(store, self.upkeep.clock.ticks);
    }

    /// Returns the ticks since the last message of a store, or since the start of this one.
    pub(super) fn silence_of(&self, store: u64) -> u64 {
        self.upkeep.clock.ticks - self.upkeep.liveness.last_heard_tick.get(&store).unwrap_or(&0)
    }

    /// Returns true if a member's store is absent. Without sleep, stores send no signs, so their
    /// silence means nothing.
    pub(super) fn is_absent(&self, member: &Peer) -> bool {
        self.config.sleep_ticks > 0
            && member.store_id != self.config.store_id
            && self.silence_of(member.store_id) > ABSENT_TICKS
    }

    /// Sends the signs that are due at this tick of the clock.
    pub(super) fn send_signs(&mut self) {
        let Liveness { neighbour_stores: neighbours, follower_stores: followers, .. } =
            &self.upkeep.liveness;
        let frequent_sign_ticks = (self.config.raft.election_tick / 2).max(1);
        let receivers = if self.upkeep.clock.ticks.is_multiple_of(RARE_SIGN_TICKS) {
            neighbours
        } else if self.upkeep.clock.ticks.is_multiple_of(frequent_sign_ticks) {
            followers
        } else {
            return;
        };
        let me = Peer { store_id: self.config.store_id, ..Default::default() };
        for &store_id in receivers {
            self.outbox.push(Effect::Send(Box::new(RaftMessage {
                from_peer: Some(me),
                to_peer: Some(Peer { store_id, ..Default::default() }),
                extra_msg: Some(talk(ExtraMessageType::MsgHibernateRequest)),
                ..Default::default()
            })));
        }
    }

    /// Finds the stores that need signs. Wakes the regions whose leader's store is silent, and
    /// those that sleep without a member whose store is back.
    pub(super) fn tick_liveness(&mut self) {
        if self.config.sleep_ticks == 0 {
            return;
        }
        let (mut neighbours, mut followers) = (BTreeSet::new(), BTreeSet::new());
        let mut waking = Vec::new();
        let max_silent_ticks = 2 * self.config.raft.election_tick;
        for (&region, replica) in &self.replicas {
            let leader = replica.peer.status().leader_id;
            let mut must_wake = replica.sleep.without().iter().any(|peer| !self.is_absent(peer));
            for member in replica.region().peers.iter().filter(|peer| peer.id != replica.me.id) {
                neighbours.insert(member.store_id);
                if leader == replica.me.id {
                    followers.insert(member.store_id);
                } else if leader == member.id {
                    must_wake |= self.silence_of(member.store_id) > max_silent_ticks;
                }
            }
            if must_wake && replica.sleep.asleep() {
                waking.push(region);
            }
        }
        self.upkeep.liveness.neighbour_stores = neighbours;
        self.upkeep.liveness.follower_stores = followers;
        for region in waking {
            self.wake(region);
        }
    }
}
