//! One store: its last report, and the time of its last message.
//!
//! A store has a *state* and a *health*, which are independent:
//!
//! - The state is a decision: `Up`, `Offline` (being emptied) or `Tombstone` (removed for good). It
//!   is saved.
//! - Health is an observation: how long the store has been silent. It is not saved. The scheduler
//!   may itself have been down, so after a restart it counts the silence from zero.

use proto::metapb::{self, StoreState};
use proto::pdpb::StoreStats;

use super::Millis;
use super::budget::Budget;
use super::config::Config;

/// The health of a store. It depends on the time since the store's last message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Health {
    /// Silent for at most `disconnect_after`.
    Alive,
    /// Silent for longer than `disconnect_after`: the store gets no new peers.
    Disconnected,
    /// Silent for longer than `max_store_down_time`: the store's data counts as lost.
    Down,
}

/// A store, with its last report and its limits.
#[derive(Debug, Clone)]
pub struct StoreInfo {
    /// The store's announcement, with the state that the scheduler gave it.
    pub store: metapb::Store,
    /// The last report, or `None` if none came since the scheduler started.
    pub stats: Option<StoreStats>,
    /// The scheduler's uptime when the store's last message arrived.
    pub heard: Millis,
    /// The budget for adding peers to this store.
    pub adding: Budget,
    /// The budget for removing peers from this store.
    pub removing: Budget,
}

impl StoreInfo {
    /// Creates a store whose last message came at `now`.
    pub fn new(store: metapb::Store, now: Millis) -> Self {
        StoreInfo {
            store,
            stats: None,
            heard: now,
            adding: Budget::new(now),
            removing: Budget::new(now),
        }
    }

    /// Returns the store's id.
    pub fn id(&self) -> u64 {
        self.store.id
    }

    /// Returns true if the store was removed for good.
    pub fn is_tombstone(&self) -> bool {
        self.store.state() == StoreState::Tombstone
    }

    /// Returns true if the store has reported that its disk is almost full.
    pub(super) fn is_short_of_space(&self) -> bool {
        self.stats.as_ref().is_some_and(|stats| stats.is_short_of_space)
    }

    /// Returns true if the store's data counts as lost: it is a tombstone, or its health is
    /// [`Health::Down`].
    pub fn is_lost(&self, now: Millis, config: &Config) -> bool {
        self.is_tombstone() || self.health(now, config) == Health::Down
    }

    /// Returns the store's health. A silence of exactly `disconnect_after` or `max_store_down_time`
    /// is not yet too long.
    pub fn health(&self, now: Millis, config: &Config) -> Health {
        let silent = now.saturating_sub(self.heard);
        if silent > config.max_store_down_time {
            Health::Down
        } else if silent > config.disconnect_after {
            Health::Disconnected
        } else {
            Health::Alive
        }
    }

    /// Returns true if a new peer may be placed on this store: the store is meant to stay, its
    /// `health` is alive, and its limit allows one more peer. It has not reported itself as busy,
    /// and need not have reported at all.
    pub fn is_target(&self, now: Millis, config: &Config) -> bool {
        // BEGIN SOLUTION 3C.places
        // A store without a report is not busy, or no store would be a target after the scheduler's
        // restart until it had reported.
        let busy = self.stats.as_ref().is_some_and(|stats| stats.is_busy);
        // A leaving store would have to give the peer away again, and on a silent one, the plan
        // would only wait. `Operators::add` checks the budget, too. But without this check, the
        // emptiest store would be chosen and refused again and again, while others have room.
        self.store.state() == StoreState::Up
            && self.health(now, config) == Health::Alive
            && !busy
            && self.adding.has_one(now, config.store_limit)
        // END SOLUTION
    }

    /// Returns true if balancing may take a peer from this store: its limit allows that, and it is
    /// alive and meant to stay. Other stores are left to the replica checker. A busy store may well
    /// lose a peer.
    pub fn is_source(&self, now: Millis, config: &Config) -> bool {
        // BEGIN SOLUTION 3C.places
        // A silent store may only be restarting, and the checker empties a leaving one. Without the
        // budget, the fullest store's move would be refused at each tick, which ends that tick's
        // balancing for all other stores.
        self.store.state() == StoreState::Up
            && self.health(now, config) == Health::Alive
            && self.removing.has_one(now, config.store_limit)
        // END SOLUTION
    }
}
