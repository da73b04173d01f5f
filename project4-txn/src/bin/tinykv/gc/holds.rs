//! Holds the safe point below the oldest open transaction of a client.
//!
//! A hold costs the scheduler a disk write. So all transactions of a client share one hold, and
//! short transactions never ask for it.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};
use standalone::server::task;
use tokio::time::{Instant, sleep};
use txn::TimeStamp;

use crate::client::pd::Scheduler;

/// The age at which a transaction needs a hold, and the time between two checks.
const MIN_TXN_AGE_FOR_HOLD: Duration = Duration::from_secs(1);

/// The time between two renewals of a hold.
const RENEW_INTERVAL: Duration = Duration::from_secs(10);

/// The time for which the hold of a killed client remains, in seconds.
const TTL_SECONDS: i64 = 60;

/// The open transactions of a client, and their hold.
pub struct Holds {
    pd: Scheduler,
    service_id: String,
    /// The moment from which each open transaction needs the hold, by its start timestamp.
    needs_hold_from: Mutex<BTreeMap<TimeStamp, Instant>>,
    /// The held transaction, and the last renewal. Locked during a call, to keep calls in order.
    held_ts_and_renewal: tokio::sync::Mutex<(Option<TimeStamp>, Instant)>,
}

impl Holds {
    /// Creates an empty list, and a task that updates the hold until the list is dropped.
    pub fn new(pd: Scheduler) -> Result<Arc<Holds>, String> {
        let mut random = [0; 4];
        getrandom::fill(&mut random).map_err(|e| format!("cannot create a random name: {e}"))?;
        let service = format!("tinykv-{}-{:08x}", std::process::id(), u32::from_be_bytes(random));
        let held = (None, Instant::now()).into();
        let holds = Arc::new(Holds {
            pd,
            service_id: service,
            needs_hold_from: Mutex::default(),
            held_ts_and_renewal: held,
        });
        let weak = Arc::downgrade(&holds);
        tokio::spawn(task(async move {
            loop {
                sleep(MIN_TXN_AGE_FOR_HOLD).await;
                let Some(holds) = weak.upgrade() else { return };
                holds.update().await;
            }
        }));
        Ok(holds)
    }

    fn open(&self) -> MutexGuard<'_, BTreeMap<TimeStamp, Instant>> {
        self.needs_hold_from.lock()
    }

    /// Adds a transaction. It gets the hold if it stays open.
    pub fn begin(&self, start: TimeStamp) {
        self.open().insert(start, Instant::now() + MIN_TXN_AGE_FOR_HOLD);
    }

    /// Gives an open transaction the hold at once.
    pub async fn hold_now(&self, start: TimeStamp) {
        self.open().insert(start, Instant::now());
        self.update().await;
    }

    /// Removes a transaction. The next update moves or ends the hold.
    pub fn end(&self, start: TimeStamp) {
        self.open().remove(&start);
    }

    /// Sets, renews or ends the hold. After a failure, the next update tries again. Stores refuse a
    /// transaction whose hold came too late.
    pub async fn update(&self) {
        let mut held = self.held_ts_and_renewal.lock().await;
        let now = Instant::now();
        let oldest = self.open().iter().find(|(_, due)| **due <= now).map(|(start, _)| *start);
        if held.0 == oldest && (oldest.is_none() || now < held.1 + RENEW_INTERVAL) {
            return;
        }
        // A transaction can write only while the safe point is below its start.
        let below = oldest.and_then(TimeStamp::prev);
        let (safe_point, ttl) = below.map_or((0, 0), |ts| (ts.get(), TTL_SECONDS));
        if self.pd.hold(&self.service_id, safe_point, ttl).await.is_ok() {
            *held = (oldest, now);
        }
    }
}
