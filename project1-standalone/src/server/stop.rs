//! The switch that starts an orderly shutdown.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;
use tokio::time::{Interval, MissedTickBehavior, interval};

/// A switch that tells tasks to stop. Clones share one switch. Once thrown, it stays thrown.
#[derive(Debug, Clone)]
pub struct Stop(Arc<watch::Sender<bool>>);

impl Stop {
    /// Creates a switch that is not thrown.
    pub fn new() -> Self {
        Stop(Arc::new(watch::Sender::new(false)))
    }

    /// Throws the switch.
    pub fn now(&self) {
        self.0.send_replace(true);
    }

    /// Returns true if the switch is thrown.
    pub fn is_stopped(&self) -> bool {
        *self.0.borrow()
    }

    /// Completes when the switch is thrown.
    pub async fn stopped(self) {
        // An error would mean that all senders are gone, but `self` has one.
        let _ = self.0.subscribe().wait_for(|&stopped| stopped).await;
    }

    /// Returns a timer for periodic work until the switch is thrown. The first beat comes at once,
    /// and later ones come at intervals of `every`. A late beat delays the following ones, so
    /// missed beats are not made up.
    pub fn beats(self, every: Duration) -> Beats {
        let mut ticks = interval(every);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        Beats { ticks, stop: self }
    }
}

/// A timer for periodic work; see [`Stop::beats`].
#[derive(Debug)]
pub struct Beats {
    ticks: Interval,
    stop: Stop,
}

impl Beats {
    /// Waits for the next beat. Returns false as soon as the switch is thrown.
    pub async fn wait(&mut self) -> bool {
        tokio::select! {
            biased;
            () = self.stop.clone().stopped() => false,
            _ = self.ticks.tick() => true,
        }
    }
}

impl Default for Stop {
    fn default() -> Self {
        Self::new()
    }
}
