//! The settings of the scheduler. The names are PD's.

use super::Millis;

/// The measure by which balance-region compares stores.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Policy {
    /// The sum of the region sizes that leaders report, in bytes. An empty region counts as 1.
    Size,
    /// The number of peers.
    Count,
}

/// The settings of a [`Cluster`](super::Cluster).
#[derive(Debug, Clone)]
pub struct Config {
    /// The number of voters that each region should have. Must be odd.
    pub max_replicas: usize,
    /// A store that is silent for longer counts as lost: its peers are replaced on other stores.
    pub max_store_down_time: Millis,
    /// A store that is silent for longer gets no new peers, and clients are not sent to its
    /// leaders.
    pub disconnect_after: Millis,
    /// The maximum number of balance-leader operators that run at a time. 0 turns balance-leader
    /// off.
    pub leader_schedule_limit: usize,
    /// The maximum number of balance-region operators that run at a time. 0 turns balance-region
    /// off.
    pub region_schedule_limit: usize,
    /// The maximum number of replica-checker operators that run at a time. 0 turns the checker off.
    pub replica_schedule_limit: usize,
    /// The number of peers that a store may gain per minute, and the number that it may lose.
    pub store_limit: u64,
    /// A store with this many pending peers gets no more peers.
    pub max_pending_peers: usize,
    /// The measure by which balance-region compares stores.
    pub region_schedule_policy: Policy,
    /// The timeout of an operator that only transfers leadership.
    pub leader_operator_timeout: Millis,
    /// The timeout of an operator that changes peers. A snapshot that is being sent extends it.
    pub region_operator_timeout: Millis,
    /// The number of regions that the replica checker looks at per tick.
    pub patrol_regions: usize,
    /// The seed of the scheduler's random choices.
    pub seed: u64,
}

impl Default for Config {
    fn default() -> Self {
        Config {
            max_replicas: 3,
            max_store_down_time: 30 * 60_000,
            disconnect_after: 20_000,
            leader_schedule_limit: 8,
            region_schedule_limit: 64,
            replica_schedule_limit: 64,
            store_limit: 120,
            max_pending_peers: 16,
            region_schedule_policy: Policy::Size,
            leader_operator_timeout: 10_000,
            region_operator_timeout: 10 * 60_000,
            patrol_regions: 1024,
            seed: 0,
        }
    }
}
