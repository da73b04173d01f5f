//! One round of the collector.
//!
//! A leftover lock of a committed transaction needs the commit record of its primary, which may be
//! in any region. Without that record, the lock would be rolled back. So the safe point may pass a
//! commit only after all locks of its transaction are resolved.
//!
//! A transaction writes all its locks before it gets its commit timestamp. So if a search at time T
//! leaves no lock behind, every safe point up to T is allowed. A search wakes all regions, but the
//! next one is only needed a life time later, when the safe point reaches T.

use std::time::Duration;

use proto::pdpb::GcState;
use txn::TimeStamp;

use super::locks::Search;
use super::millis;
use crate::AnyError;
use crate::client::Client;

/// The result of a round.
pub struct Report {
    /// The safe point before the round.
    pub old_safe_point: TimeStamp,
    /// The safe point after the round.
    pub new_safe_point: TimeStamp,
    /// The number of resolved locks, or `None` if no search was needed.
    pub resolved_locks: Option<usize>,
    /// The service or transaction that kept the safe point below its target.
    pub held_by: Option<String>,
}

/// Raises the safe point to `life_time` ago, as far as holds and live transactions allow.
/// `resolved_to` is the highest safe point that earlier searches allow, or zero.
///
/// # Errors
/// PD or a region does not answer. The safe point does not move unless all regions were searched.
pub async fn run(
    client: &Client,
    life_time: Duration,
    resolved_to: &mut TimeStamp,
) -> Result<Report, AnyError> {
    let now = client.timestamp().await?;
    let age = millis(life_time).saturating_mul(1 << 18);
    let wanted = TimeStamp::new(now.get().saturating_sub(age));
    let state = client.pd().gc_state().await?;
    let (mut target, held_by) = limit_by_holds(&state, wanted);
    let before = TimeStamp::new(state.gc_safe_point);
    let mut report =
        Report { old_safe_point: before, new_safe_point: before, resolved_locks: None, held_by };
    if target <= before {
        return Ok(report);
    }
    if target > *resolved_to {
        let search = Search::run(client, now, target).await?;
        *resolved_to = search.resolved_to.max(*resolved_to);
        report.resolved_locks = Some(search.resolved_locks);
        if target > *resolved_to {
            (target, report.held_by) = (*resolved_to, search.oldest_transaction);
        }
    }
    report.new_safe_point = client.pd().raise_safe_point(target.get()).await?.into();
    if report.new_safe_point < target {
        // A hold has arrived during the search.
        report.held_by = limit_by_holds(&client.pd().gc_state().await?, target).1;
    }
    Ok(report)
}

/// Returns `wanted`, or the lowest hold below it with a description.
fn limit_by_holds(state: &GcState, wanted: TimeStamp) -> (TimeStamp, Option<String>) {
    let below = state.gc_barriers.iter().filter(|hold| hold.barrier_ts < wanted.get());
    below.min_by_key(|hold| hold.barrier_ts).map_or((wanted, None), |hold| {
        let (service, ts, ttl) = (&hold.barrier_id, hold.barrier_ts, hold.ttl_seconds);
        (ts.into(), Some(format!("service {service:?} at {ts} (for {ttl} s, unless renewed)")))
    })
}
