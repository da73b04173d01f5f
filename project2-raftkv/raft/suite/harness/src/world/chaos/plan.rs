//! The faults and the load of a run.

use crate::protocol::Config;

/// The faults and the load of a run. Percentages are from 0 to 100. Times are in ticks, unless
/// another unit is named.
#[derive(Debug, Clone)]
#[expect(clippy::struct_excessive_bools)] // each is a choice of its own
pub struct Plan {
    /// The number of nodes.
    pub nodes: u64,
    /// The duration of the part with faults.
    pub ticks: u64,
    /// The percentage of messages that are lost.
    pub loss: u32,
    /// The percentage of messages that arrive twice.
    pub duplicate: u32,
    /// The maximum delay of a message, in hundredths of a tick.
    pub delay: u64,
    /// The percentage of messages that take much longer than `delay`, up to three election
    /// timeouts.
    pub straggle: u32,
    /// The maximum delay of a disk or a state machine, in hundredths of a tick.
    pub disk: u64,
    /// The percentage of cases in which a driver takes a Ready late.
    pub lazy: u32,
    /// The average time between faults (crashes and partitions). 0: no faults.
    pub faults: u64,
    /// The percentage of faults that are crashes. The others are partitions.
    pub crashes: u32,
    /// The percentage of cases in which a node crashes just after a Ready is durable and before its
    /// messages leave.
    pub crash_at_persist: u32,
    /// The average time between proposals. 0: no proposals.
    pub proposals: u64,
    /// The average time between reads. 0: no reads.
    pub reads: u64,
    /// True if logs are compacted.
    pub compact: bool,
    /// With `compact`: the minimum number of entries to keep.
    pub keep: u64,
    /// The average time between requests for a membership change. 0: no changes.
    pub changes: u64,
    /// True if several members change at once, through joint configurations (stage 3X), instead of
    /// one at a time.
    pub joint: bool,
    /// The average time between requests for a leadership transfer. 0: no transfers.
    pub transfers: u64,
    /// Turns on PreVote.
    pub pre_vote: bool,
    /// Turns on CheckQuorum.
    pub check_quorum: bool,
}

impl Plan {
    /// Returns a plan without faults, and with small delays.
    pub fn calm(nodes: u64, ticks: u64) -> Self {
        Plan {
            nodes,
            ticks,
            loss: 0,
            duplicate: 0,
            delay: 30,
            straggle: 0,
            disk: 10,
            lazy: 0,
            faults: 0,
            crashes: 0,
            crash_at_persist: 0,
            proposals: 4,
            reads: 0,
            compact: false,
            keep: 4,
            changes: 0,
            joint: false,
            transfers: 0,
            pre_vote: false,
            check_quorum: false,
        }
    }

    /// Returns a plan with a network that loses, duplicates and delays messages.
    pub fn lossy(nodes: u64, ticks: u64) -> Self {
        Plan { loss: 10, duplicate: 10, delay: 150, straggle: 5, ..Self::calm(nodes, ticks) }
    }

    /// Returns a plan like `lossy`, with network partitions and crashes.
    pub fn stormy(nodes: u64, ticks: u64) -> Self {
        Plan {
            faults: 25,
            crashes: 50,
            crash_at_persist: 1,
            lazy: 10,
            disk: 60,
            ..Self::lossy(nodes, ticks)
        }
    }

    /// Returns a plan like `stormy`, in which four events on average gather before a Ready.
    pub fn gathering(nodes: u64, ticks: u64) -> Self {
        Plan { lazy: 75, duplicate: 20, proposals: 2, ..Self::stormy(nodes, ticks) }
    }

    pub(super) fn configure(&self, config: &mut Config) {
        config.heartbeat_tick = 2;
        config.pre_vote = self.pre_vote;
        config.check_quorum = self.check_quorum;
        config.max_inflight_msgs = 8;
    }
}
