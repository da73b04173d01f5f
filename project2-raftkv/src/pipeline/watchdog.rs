//! A store whose disk is stuck goes silent, so that other stores take over its regions.
//!
//! Heartbeats need no disk. So a leader whose fsync never returns would stay the leader forever,
//! and serve nothing. As a follower, it would keep asking for entries that it cannot write.
//!
//! The [`Watchdog`] sees every action of a store. If the log or the data has completed no commit
//! for five seconds although one is waiting, it drops the store's messages. Raft tolerates lost
//! messages, so this needs no new rule:
//!
//! - Its followers elect another leader. The store still hears that leader, so it steps down and
//!   sends its clients there.
//! - Its leaders get no answers, so they stop sending entries.
//! - A region without other members keeps its leader, because there is no better one.
//!
//! The store speaks again as soon as the commit completes. The time is counted in ticks, so a
//! process that was only suspended does not blame its disk.

use super::Action;

/// The ticks without a completed commit after which the disk counts as stuck.
const STUCK_TICKS: u64 = 100;

/// Watches the commits of one store. The module's documentation explains it.
#[derive(Debug, Default)]
pub struct Watchdog {
    /// The id of the latest log write.
    last_log_write_id: u64,
    /// For each file, the ticks since its last progress. `None` if no commit waits.
    log_wait_ticks: Option<u64>,
    data_wait_ticks: Option<u64>,
}

impl Watchdog {
    /// Records an action. Returns false if the driver must drop it.
    pub fn admits<J>(&mut self, action: &Action<J>) -> bool {
        match action {
            Action::Send(_) => return !self.is_stuck(),
            Action::WriteLog(write) => {
                self.last_log_write_id = write.id;
                self.log_wait_ticks.get_or_insert(0);
            }
            Action::WriteKv(_) => self.data_wait_ticks = Some(0),
            Action::Answer(_) | Action::Job(_) | Action::Stream(_) => {}
        }
        true
    }

    /// Reports that all log writes up to `id` are complete.
    pub fn log_written(&mut self, id: u64) {
        self.log_wait_ticks = (id < self.last_log_write_id).then_some(0);
    }

    /// Reports that the commit of the data is complete.
    pub fn kv_written(&mut self) {
        self.data_wait_ticks = None;
    }

    /// Handles a tick.
    pub fn tick(&mut self) {
        for (file, waits) in
            [("log", &mut self.log_wait_ticks), ("data", &mut self.data_wait_ticks)]
        {
            let Some(ticks) = waits else { continue };
            *ticks += 1;
            if *ticks == STUCK_TICKS {
                tracing::error!(
                    file,
                    "a commit is stuck, so this store gives up its leaderships until the commit \
                     ends: check the disk"
                );
            }
        }
    }

    /// Returns true while the store is silent because of its disk.
    pub fn is_stuck(&self) -> bool {
        self.log_wait_ticks.max(self.data_wait_ticks) >= Some(STUCK_TICKS)
    }
}
