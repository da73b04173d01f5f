//! The collector, which raises the safe point of garbage collection at regular intervals.
//!
//! It runs in the scheduler's process, but it is an ordinary client. So the same code serves a
//! cluster, a single server and `tinykv ctl gc`, and other clients can collect at the same time.
//! The stores delete the garbage by themselves when they see the new safe point.
//!
//! - [`round`]: chooses a safe point, and sends it to the scheduler.
//! - `locks`: resolves the old locks of all regions before that.
//! - [`holds`]: keeps the safe point below the open transactions of this process.
//!
//! Ages are differences between timestamps of the oracle, which never go back. If the oracle's
//! clock jumps ahead, open transactions look older than they are. Stores then refuse those
//! transactions, but never return wrong data.

pub mod holds;
pub mod locks;
pub mod round;
#[cfg(test)]
mod tests;

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use multiraft::scheduler::server::{Driver, GcTimes};
use serde_json::{Value, json};
use standalone::server::Security;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::sleep;
use txn::TimeStamp;
use txn::server::Part;

use crate::AnyError;
use crate::client::Client;

/// The path of the collector's status page.
pub const PATH: &str = "/gc";

/// The default time between two rounds.
const DEFAULT_INTERVAL: Duration = Duration::from_secs(600);

/// The default life time: how long old versions stay readable. Official clients do not hold the
/// safe point for their snapshots, and some collect garbage themselves with a life time of hours.
/// One day is long enough for both cases.
const DEFAULT_LIFE_TIME: Duration = Duration::from_hours(24);

/// The options of the collector.
#[derive(clap::Args, Default)]
pub struct GcFlags {
    /// The time between two garbage collections, such as 30s or 1h; 0 turns them off [default: 10m]
    #[arg(long, value_name = "TIME", value_parser = time)]
    gc_interval: Option<Duration>,

    /// The time for which old versions stay readable; older transactions fail [default: 24h]
    #[arg(long, value_name = "TIME", value_parser = time)]
    gc_life_time: Option<Duration>,
}

/// Parses `0`, or a time with a unit.
pub fn time(text: &str) -> Result<Duration, String> {
    let millis = multiraft::process::parse_millis(text).or((text == "0").then_some(0));
    millis.map(Duration::from_millis).ok_or_else(|| "use a time such as 30s, 10m or 24h".into())
}

fn millis(time: Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}

/// The settings and the state of the collector.
pub struct Collector {
    interval: Duration,
    life_time: Duration,
    /// The reason why the last round failed or was held back.
    obstacle: watch::Sender<Option<String>>,
    /// The scheduler of this process, if other processes may have collectors, too.
    scheduler: OnceLock<Arc<Driver>>,
}

impl Collector {
    /// Creates a collector. Flags override the file, and the file overrides the defaults.
    ///
    /// # Errors
    /// A message that names the wrong setting.
    pub fn new(flags: &GcFlags, file: &GcTimes) -> Result<Arc<Collector>, String> {
        let read = |name: &str, text: Option<&str>| {
            let parse = |text| time(text).map_err(|why| format!("`{name}` is \"{text}\": {why}"));
            text.map(parse).transpose()
        };
        let interval = flags.gc_interval.or(read("gc-interval", file.interval.as_deref())?);
        let life_time = flags.gc_life_time.or(read("gc-life-time", file.life_time.as_deref())?);
        if life_time == Some(Duration::ZERO) {
            return Err("`gc-life-time` is 0, so each collection would end all running \
                        transactions: use a longer time, or set `gc-interval` to 0 to keep all \
                        versions"
                .into());
        }
        let is_written = Part::Recovery.require().is_ok();
        Ok(Arc::new(Collector {
            interval: if is_written {
                interval.unwrap_or(DEFAULT_INTERVAL)
            } else {
                Duration::ZERO
            },
            life_time: life_time.unwrap_or(DEFAULT_LIFE_TIME),
            scheduler: OnceLock::new(),
            obstacle: watch::Sender::new((!is_written).then(|| "it needs stages 4A to 4C".into())),
        }))
    }

    /// Makes the collector run only while this scheduler leads, and with its group's settings.
    pub fn attach(&self, driver: &Arc<Driver>) {
        driver.announce_gc(millis(self.life_time), self.interval.is_zero());
        self.scheduler.get_or_init(|| driver.clone());
    }

    /// Returns the interval and the life time that are in force.
    fn settings(&self) -> (Duration, Duration) {
        let group = self.scheduler.get().and_then(|driver| driver.retention()).unwrap_or_default();
        let interval = if group.is_gc_off { Duration::ZERO } else { self.interval };
        (interval, self.life_time.max(Duration::from_millis(group.gc_life_time_ms)))
    }

    /// Collects in the cluster of this PD until the result is dropped.
    #[must_use]
    pub fn start(self: Arc<Self>, pd: String, security: Security) -> JoinSet<()> {
        let mut task = JoinSet::new();
        if !self.interval.is_zero() {
            task.spawn(async move { self.run(&pd, &security).await });
        }
        task
    }

    async fn run(&self, pd: &str, security: &Security) {
        let mut resolved_to = TimeStamp::ZERO;
        loop {
            // Wait first. After a restart, clients need time to renew their holds.
            sleep(self.interval).await;
            let follows =
                self.scheduler.get().is_some_and(|driver| driver.call(|_, _| ()).is_err());
            let (interval, life_time) = self.settings();
            if follows || interval.is_zero() {
                continue;
            }
            let done: Result<_, AnyError> = async {
                let client = Client::connect(pd, security).await?;
                if client.is_raw_only() {
                    return Ok(None);
                }
                round::run(&client, life_time, &mut resolved_to).await.map(Some)
            }
            .await;
            // Raw keys have no old versions.
            let Some(done) = done.transpose() else { return };
            self.obstacle.send_replace(match done {
                Ok(report) => {
                    let (safe_point, held_by) =
                        (report.new_safe_point.get(), report.held_by.as_deref());
                    tracing::info!(safe_point, held_by, "garbage collection has run");
                    held_by.map(|holder| format!("held back by {holder}"))
                }
                Err(error) => {
                    tracing::warn!(%error, "garbage collection failed: will retry");
                    Some(format!("the last run failed: {error}"))
                }
            });
        }
    }

    /// Returns the settings and any problem in the last round, for the status page.
    pub fn status(&self) -> Value {
        let (interval, life_time) = self.settings();
        json!({
            "interval_ms": millis(interval),
            "life_time_ms": millis(life_time),
            "obstacle": *self.obstacle.borrow(),
        })
    }
}
