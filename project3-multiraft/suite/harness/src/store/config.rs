//! The settings of the stores under test.

use prost::Message as _;
use proto::metapb::{Peer, Region, RegionEpoch};
use serde::{Deserialize, Serialize};
use sim::cluster::setup::Setup;

/// The settings that a store gets at its start. Times are in ticks or microseconds, sizes in bytes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoreConfig {
    /// The number of stores.
    pub stores: u64,
    /// The initial regions, each an encoded `metapb.Region`.
    pub regions: Vec<Vec<u8>>,
    /// The minimum number of ticks without a leader before a peer campaigns.
    pub election_tick: u64,
    /// Turns on PreVote and CheckQuorum. This is extra credit and off in graded tests: see
    /// [`with_extras`](raftkv_harness::with_extras).
    pub disciplined: bool,
    /// Turns on reads by lease, which need `disciplined`. Off in graded tests.
    pub lease_read: bool,
    /// The log is truncated at this many applied entries ...
    pub gc_entries: u64,
    /// ... or at this many bytes.
    pub gc_bytes: u64,
    /// The size of one part of a snapshot, in bytes.
    pub part_bytes: usize,
    /// Snapshots up to this size, in bytes, are installed in one transaction.
    pub install_at_once: u64,
    /// The number of ticks after which a snapshot without any answer counts as failed.
    pub snapshot_patience: u64,
    /// The time for which a request waits if there is no leader, in microseconds.
    pub hold: u64,
    /// A region is split when it reaches this size, in bytes.
    pub split_bytes: u64,
    /// The number of ticks between a leader's heartbeats to the scheduler.
    pub heartbeat_ticks: u64,
    /// The number of ticks without a leader after which a peer asks whether it is still a member.
    pub stale_ticks: u64,
    /// The number of idle ticks after which a region goes to sleep; 0 turns this off.
    pub sleep_ticks: u64,
}

/// The id of the region with which every world starts.
pub const FIRST: u64 = 1;

/// Returns the first region, which covers all keys, on stores 1 to `members`. Each peer has the id
/// of its store.
pub fn first_region(members: u64) -> Region {
    let peer = |store| Peer { id: store, store_id: store, ..Default::default() };
    Region {
        id: FIRST,
        region_epoch: Some(RegionEpoch { conf_ver: 1, version: 1 }),
        peers: (1..=members).map(peer).collect(),
        ..Default::default()
    }
}

impl StoreConfig {
    /// Returns the settings for `stores` stores with small limits. The first region is on stores 1
    /// to `members`.
    pub fn new(stores: u64, members: u64) -> Self {
        StoreConfig {
            stores,
            regions: vec![first_region(members).encode_to_vec()],
            election_tick: 6,
            disciplined: raftkv_harness::with_extras(),
            lease_read: false,
            gc_entries: 1_000,
            gc_bytes: 1 << 20,
            part_bytes: 256,
            install_at_once: 1 << 20,
            snapshot_patience: 10,
            hold: 0,
            split_bytes: 16 << 20,
            heartbeat_ticks: 2,
            stale_ticks: 20,
            sleep_ticks: 0,
        }
    }

    /// Returns the setup of a world with these stores.
    pub fn setup(&self) -> Setup {
        let bytes = postcard::to_vec(self).expect("a plain struct has bytes");
        Setup::new(self.stores, |_| bytes.clone())
    }

    /// Decodes the settings that [`StoreConfig::setup`] has encoded.
    ///
    /// # Errors
    /// The bytes do not decode.
    pub fn decode(bytes: &[u8]) -> Result<Self, impl std::error::Error + use<>> {
        postcard::from_bytes(bytes)
    }
}
