//! The settings with which a test starts a store.

use serde::{Deserialize, Serialize};
use sim::cluster::setup::Setup;

/// The settings of a store, except for its id. Times are in ticks or microseconds, sizes in bytes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoreConfig {
    /// The ids of all stores of the group.
    pub members: Vec<u64>,
    /// The minimum number of ticks without a leader before a store campaigns.
    pub election_tick: u64,
    /// True if PreVote and `CheckQuorum` are on. Extra credit: off in graded tests, see
    /// [`with_extras`](crate::with_extras).
    pub disciplined: bool,
    /// True if reads use leases. Extra credit.
    pub lease_read: bool,
    /// The number of applied entries at which the log is truncated.
    pub gc_entries: u64,
    /// The size at which the log is truncated, in bytes.
    pub gc_bytes: u64,
    /// The size of a snapshot's parts.
    pub part_bytes: usize,
    /// The largest snapshot that is installed in one transaction.
    pub install_at_once: u64,
    /// Ticks after which a snapshot without any response counts as lost.
    pub snapshot_patience: u64,
    /// The maximum time to hold a request without a leader, in microseconds.
    pub hold: u64,
}

impl StoreConfig {
    /// Returns the settings for `count` stores. The limits are small, so that truncations and
    /// snapshots happen often.
    pub fn new(count: u64) -> Self {
        StoreConfig {
            members: (1..=count).collect(),
            election_tick: 6,
            disciplined: crate::with_extras(),
            lease_read: false,
            gc_entries: 1_000,
            gc_bytes: 1 << 20,
            part_bytes: 256,
            install_at_once: 1 << 20,
            snapshot_patience: 20,
            hold: 0,
        }
    }

    /// Returns the setup of a world with these stores.
    pub fn setup(&self) -> Setup {
        let bytes = postcard::to_vec(self).expect("a plain struct has bytes");
        Setup::new(self.members.len() as u64, |_| bytes.clone())
    }

    /// Decodes the settings that [`StoreConfig::setup`] has encoded.
    ///
    /// # Errors
    /// The bytes are not from [`StoreConfig::setup`].
    pub fn decode(bytes: &[u8]) -> Result<Self, impl std::error::Error + use<>> {
        postcard::from_bytes(bytes)
    }
}
