//! Periodic work that ends with the server.

use std::time::Duration;

use tokio::time::{Interval, MissedTickBehavior, interval};
use tokio_util::sync::CancellationToken;

/// A timer for periodic work. A late beat delays the following ones, so missed beats are not made up.
#[derive(Debug)]
pub struct Beats {
    ticks: Interval,
    stop: CancellationToken,
}

impl Beats {
    /// Creates a timer that ends with `stop`. The first beat comes at once.
    pub fn new(stop: CancellationToken, every: Duration) -> Beats {
        let mut ticks = interval(every);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        Beats { ticks, stop }
    }

    /// Waits for the next beat. Returns false as soon as `stop` is cancelled.
    pub async fn wait(&mut self) -> bool {
        tokio::select! {
            biased;
            () = self.stop.cancelled() => false,
            _ = self.ticks.tick() => true,
        }
    }
}
