//! A store's tick, in two parts: that of the clock, and that of the regions.
//!
//! The clock's part costs the same for any number of regions. The regions' part visits each of
//! them, and makes those that are awake send heartbeats or campaign. A server that cannot keep up
//! with these messages leaves that part out of some ticks (`server/pace.rs`). Then:
//!
//! | keeps its time | slows down |
//! |---|---|
//! | signs of life, and the silence after which a store is absent | heartbeats and elections |
//! | the ten seconds after which a member is reported as down | reports that have no news |
//! | the idle time before a region sleeps | the refusal of requests that have waited too long |
//! | postponed commits and syncs | truncations, scans, and the timeouts of splits and snapshots |
//! | a leader's lease | a follower's promise to that leader |
//!
//! The last row is the reason why leases stay safe: slow ticks can only make a promise longer.

use raftkv::Result;
use raftkv::peer::Micros;

use super::MultiStore;
use crate::membership::MembershipNode;

/// The ticks of the clock. [`MultiStore::ticks`] counts those of the regions.
#[derive(Debug)]
pub(super) struct Clock {
    /// The ticks since the start of the store.
    pub ticks: u64,
    /// The ticks between the last two ticks of the regions: 1, unless the store is overloaded.
    pub stride_ticks: u64,
    /// The value of `ticks` at the last tick of the regions.
    last_region_tick: u64,
}

impl Default for Clock {
    fn default() -> Self {
        Clock { ticks: 0, stride_ticks: 1, last_region_tick: 0 }
    }
}

impl<N: MembershipNode> MultiStore<N> {
    /// Handles one tick. Call this once per tick of the consensus nodes; `now` must not go
    /// backward.
    ///
    /// # Errors
    /// The store is broken: drop it, and open another one from the durable state.
    pub fn tick(&mut self, now: Micros) -> Result<()> {
        self.tick_clock(now);
        self.tick_regions()
    }

    pub(super) fn tick_clock(&mut self, now: Micros) {
        self.set_now(now);
        self.upkeep.clock.ticks += 1;
        self.send_signs();
        self.pipeline().tick();
    }

    /// Ticks all regions. Call this at most once after each [`tick_clock`](Self::tick_clock).
    pub(super) fn tick_regions(&mut self) -> Result<()> {
        self.ticks += 1;
        self.upkeep.clock.stride_ticks =
            self.upkeep.clock.ticks - self.upkeep.clock.last_region_tick;
        self.upkeep.clock.last_region_tick = self.upkeep.clock.ticks;
        let regions: Vec<u64> = self.replicas.keys().copied().collect();
        for region in regions {
            let Some(replica) = self.replicas.get_mut(&region) else { continue };
            let is_awake = !replica.sleep.asleep();
            if is_awake {
                replica.set_now(self.now, self.config.tick);
                replica.peer.tick(self.now, &mut self.round)?;
                self.busy.insert(region);
            }
            // A timer that ends something also runs in a sleeping region, which may never wake.
            self.tick_transfers(region);
            if is_awake {
                self.truncate_log(region, self.config.gc);
            }
            self.tick_heartbeat(region);
            self.tick_split(region);
            self.ask_whether_stale(region);
            if is_awake && self.config.sleep_ticks > 0 {
                self.wake_leader(region);
                self.tick_sleep(region);
                self.sleep_despite_absent_members(region);
            }
        }
        self.tick_liveness();
        self.tick_budget();
        Ok(())
    }
}

#[cfg(test)]
mod tests;
