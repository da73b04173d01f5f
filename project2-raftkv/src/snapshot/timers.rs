//! The timers of a peer that sends snapshots. The stores of projects 2 and 3 both use them.
//!
//! Consensus sends nothing else to a follower until it hears how the transfer has ended, and a built
//! snapshot keeps old pages of the data engine in use. So neither may last forever.

use std::collections::BTreeMap;

/// The ages of a peer's transfers, and of its built snapshot.
#[derive(Default)]
pub struct SendTimers {
    /// For each receiving store without a result yet, the ticks since its transfer made progress.
    stalled_ticks_by_receiver: BTreeMap<u64, u64>,
    /// The number of ticks since the built snapshot was last used.
    unused_ticks: u64,
}

/// The timers that have expired in one tick.
pub struct Expired {
    /// The stores whose transfers count as lost. If a snapshot has arrived after all, its receiver
    /// has acknowledged it, and consensus ignores the report of the loss.
    pub receivers: Vec<u64>,
    /// True if the built snapshot should be released.
    pub is_snapshot_unused: bool,
}

impl SendTimers {
    /// Notes that a snapshot was built.
    pub fn built(&mut self) {
        self.unused_ticks = 0;
    }

    /// Notes that a transfer to store `to` begins.
    pub fn begin(&mut self, to: u64) {
        self.stalled_ticks_by_receiver.insert(to, 0);
        self.unused_ticks = 0;
    }

    /// Notes that the transport is still working on the transfer to store `to`.
    pub fn progress(&mut self, to: u64) {
        self.stalled_ticks_by_receiver.entry(to).and_modify(|ticks| *ticks = 0);
    }

    /// Notes that the transfer to store `to` has ended.
    pub fn end(&mut self, to: u64) {
        self.stalled_ticks_by_receiver.remove(&to);
    }

    /// Returns true if a transfer to store `to` is under way.
    pub fn is_sending_to(&self, to: u64) -> bool {
        self.stalled_ticks_by_receiver.contains_key(&to)
    }

    /// Counts a tick. Each timer expires after `patience_ticks`.
    pub fn tick(&mut self, holds_snapshot: bool, patience_ticks: u64) -> Expired {
        let mut receivers = Vec::new();
        self.stalled_ticks_by_receiver.retain(|to, ticks| {
            *ticks += 1;
            let is_lost = *ticks >= patience_ticks;
            if is_lost {
                receivers.push(*to);
            }
            !is_lost
        });
        let is_idle = holds_snapshot && self.stalled_ticks_by_receiver.is_empty();
        if is_idle {
            self.unused_ticks += 1;
        }
        Expired { receivers, is_snapshot_unused: is_idle && self.unused_ticks >= patience_ticks }
    }
}
