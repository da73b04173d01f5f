//! Garbage collection. A client decides how far it goes: it resolves all older locks and then sends
//! the scheduler a *safe point*. Each store regularly reads this safe point and collects the
//! regions that it leads.

use std::collections::BTreeMap;
use std::time::Duration;

use multiraft::raftstore::server::Pd;
use proto::kvrpcpb::GcRequest;
use standalone::Storage;
use standalone::server::Stop;

use super::leaderships::{Leaderships, context, safe_point};
use crate::{Concurrency, TxnApi};

/// The interval between two reads of the scheduler's safe point.
const EVERY: Duration = Duration::from_secs(5);

/// Collects garbage until the store stops.
pub(super) async fn collect<S: Storage>(
    txn: TxnApi<S>,
    concurrency: Concurrency,
    leaderships: Leaderships,
    pd: Pd,
    stop: Stop,
) {
    let mut beats = stop.beats(EVERY);
    // The safe point up to which each region is collected.
    let mut clear = BTreeMap::new();
    while beats.wait().await {
        let safe_point = match safe_point(&pd).await {
            Ok(safe_point) => safe_point,
            Err(status) => {
                tracing::debug!(error = status.message(), "cannot read the safe point");
                continue;
            }
        };
        if safe_point.is_zero() {
            continue;
        }
        // Even without garbage, older transactions must not create new locks.
        if let Err(error) = concurrency.learn_safe_point(safe_point) {
            tracing::warn!(%error, "ignored the scheduler's safe point");
            continue;
        }
        let led = leaderships.all();
        clear.retain(|region, _| led.iter().any(|view| view.region.id == *region));
        for view in led {
            let region = view.region.id;
            if clear.get(&region).is_some_and(|done| *done >= safe_point) {
                continue;
            }
            let request = GcRequest { context: Some(context(&view)), safe_point: safe_point.get() };
            match txn.kv_gc(request).await {
                Ok(_) => drop(clear.insert(region, safe_point)),
                Err(error) => tracing::debug!(region, %error, "collection failed: will retry"),
            }
        }
    }
}
