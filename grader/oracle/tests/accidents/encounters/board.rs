//! The state that a storm shares with its stores: its instructions, and what the stores have seen.
//!
//! The world creates each life of a store without arguments, so the board belongs to the thread.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};

use multiraft::scheduler::is_voter;
use proto::metapb::Region;
use sim::cluster::protocol::NodeId;
use sim::failure::Failure;

use super::promises::Promises;

/// A moment at which a fault is likely to do harm.
#[derive(Debug, Clone, Copy)]
pub enum Moment {
    /// A leader has built a snapshot, and will send it soon.
    Built { leader: NodeId },
    /// The first part of a snapshot has arrived, and others are on their way.
    FirstPart { from: NodeId, to: NodeId },
    /// A leader has committed a change of members. Its messages about that are on their way.
    Commit { leader: NodeId },
    /// A peer has entered a new term to campaign, and its requests are on their way.
    Campaign { store: NodeId },
    /// A store has applied a split, or has destroyed a peer.
    Change { store: NodeId },
}

/// The stores of a region's voters, by `conf_ver`.
pub type Configurations = BTreeMap<u64, BTreeSet<NodeId>>;

#[derive(Default)]
pub struct Board {
    /// The chance of a write, for each leader at each tick.
    pub write_percent: u32,
    /// The stores that remove their expired values at their next tick.
    pub expiring: BTreeSet<NodeId>,
    /// The stores that look for staged parts at each tick, until they have none.
    pub may_have_parts: BTreeSet<NodeId>,
    /// Counts the storm's checks of progress, so that an earlier write is not taken for a new one.
    pub check_number: u64,

    /// The moments that the storm has not taken yet.
    pub moments: Vec<Moment>,
    /// The regions that have acknowledged a write, each with the check in which it was proposed.
    pub served: BTreeMap<u64, u64>,
    /// The latest term in which each region has had a leader, and that leader's store.
    pub leaderships: BTreeMap<u64, (u64, NodeId)>,
    /// Each configuration that any peer has applied, by region.
    pub configurations: BTreeMap<u64, Configurations>,
    pub promises: Promises,
    /// The first broken rule.
    pub failure: Option<Failure>,
}

impl Board {
    /// Notes the voters of a region at its `conf_ver`, unless it lists no members.
    pub fn note_configuration(&mut self, region: &Region) {
        let Some(epoch) = region.region_epoch.filter(|_| !region.peers.is_empty()) else { return };
        let voters = region.peers.iter().filter(|member| is_voter(member));
        let of_region = self.configurations.entry(region.id).or_default();
        of_region.entry(epoch.conf_ver).or_insert_with(|| voters.map(|it| it.store_id).collect());
    }
}

thread_local! {
    static BOARD: RefCell<Board> = RefCell::default();
}

pub fn board<T>(with: impl FnOnce(&mut Board) -> T) -> T {
    BOARD.with_borrow_mut(with)
}
