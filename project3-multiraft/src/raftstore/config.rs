//! The settings of a store with many regions.

use std::sync::Arc;

use proto::metapb::Region;
use raftkv::log_store::LogStore;
use raftkv::peer::{GcLimits, Micros};
use raftkv::store::limits::FLUSH_EVERY;
use standalone::engine::Engine;

use super::{Budget, MakeNode, MultiStore};
use crate::membership::MembershipNode;

/// The settings of a store. Times are in ticks or microseconds, sizes in bytes.
#[derive(Debug, Clone)]
pub struct Config {
    /// The store's id. The scheduler assigns it once, to one disk.
    pub store_id: u64,
    /// The id of the store's cluster.
    pub cluster_id: u64,
    /// The first regions of a cluster that begins on this store. Ignored if the disk is already in
    /// use.
    pub first_regions: Vec<Region>,
    /// The length of a tick. Leases are measured in time, not in elapsed ticks.
    pub tick: Micros,
    /// The settings of the consensus nodes. `id`, `applied`, `age` and `seed` are set for each
    /// node.
    pub raft: raftcore::Config,
    /// The limits at which a log is truncated.
    pub gc: GcLimits,
    /// The longest time that applied data stays unsynced (R5).
    pub flush_every: Micros,
    /// The maximum number of applied bytes that stay unsynced.
    pub flush_bytes: u64,
    /// The size of a snapshot's parts.
    pub part_bytes: usize,
    /// The largest snapshot that is installed in one transaction.
    pub install_at_once: u64,
    /// Ticks after which a snapshot without any response counts as lost. An unused snapshot is
    /// released after the same time.
    pub snapshot_patience: u64,
    /// The time for which a request is held while there is no leader or no room for it. 0 disables
    /// holding.
    pub hold: Micros,
    /// The size at which a region is split in two.
    pub split_bytes: u64,
    /// Ticks between two heartbeats of a leader to the scheduler. A change is reported at once.
    pub heartbeat_ticks: u64,
    /// Ticks without a leader after which a peer asks the other members whether it is still one of
    /// them. In a server, it also asks the scheduler.
    pub stale_ticks: u64,
    /// Ticks without work after which a region goes to sleep. 0 disables sleeping.
    pub sleep_ticks: u64,
    /// The maximum number of uninitialized peers. The messages of one store can create a quarter of
    /// them, so that a store which invents regions leaves room for others.
    pub max_blanks: usize,
}

impl Config {
    /// Returns the defaults, with ticks of 50 ms. [`MultiStore::open_as_server`] replaces four of
    /// them.
    pub fn new(store_id: u64, cluster_id: u64) -> Self {
        let base = raftkv::store::Config::new(store_id, Vec::new());
        Config {
            store_id,
            cluster_id,
            first_regions: Vec::new(),
            tick: base.tick,
            raft: base.raft,
            gc: base.gc,
            flush_every: base.flush_every,
            flush_bytes: base.flush_bytes,
            part_bytes: base.part_bytes,
            install_at_once: base.install_at_once,
            snapshot_patience: base.snapshot_patience,
            hold: base.hold,
            split_bytes: 16 << 20,
            heartbeat_ticks: 200,
            stale_ticks: 200,
            sleep_ticks: 0,
            max_blanks: 4096,
        }
    }
}

impl<N: MembershipNode> MultiStore<N> {
    /// Works like [`MultiStore::open`], with the settings that every server has. They replace the
    /// caller's `heartbeat_ticks`, `sleep_ticks`, `raft.heartbeat_tick` and `flush_every`.
    ///
    /// The ungraded storms call this, too, so a setting without a flag belongs here.
    pub fn open_as_server(
        kv: &Engine,
        log: Arc<dyn LogStore>,
        mut config: Config,
        budget: Budget,
        make: MakeNode<N>,
        now: Micros,
    ) -> raftkv::Result<Self> {
        config.heartbeat_ticks = 40; // 2 s
        config.sleep_ticks = 200; // 10 s
        // With many busy regions, a heartbeat in every tick would be a fifth of all messages.
        config.raft.heartbeat_tick = 2;
        config.flush_every = FLUSH_EVERY;
        let mut store = Self::open(kv, log, config, make, now)?;
        store.set_budget(budget);
        store.commit_lazily();
        store.upkeep.asks_scheduler = true;
        store.upkeep.watches_learners = true;
        Ok(store)
    }
}
