//! `tinykv ctl gc`: one round of garbage collection, with a report.

use std::time::Duration;

use proto::kvrpcpb::GcRequest;
use serde_json::Value;
use tokio::time::{Instant, sleep};
use txn::TimeStamp;

use super::Session;
use super::mvcc::ago;
use crate::AnyError;
use crate::gc::{PATH, round};
use crate::http;
use crate::show::say;

/// The longest wait until a store collects up to the safe point, which must be ten seconds old. And the
/// pause between two attempts.
const SAFE_POINT_WAIT_TIMEOUT: Duration = Duration::from_secs(25);
const RETRY_INTERVAL: Duration = Duration::from_millis(200);

impl Session {
    pub(super) async fn gc(&self, life_time: Option<Duration>) -> Result<(), AnyError> {
        let life_time = match life_time {
            Some(life_time) => life_time,
            None => self.life_time().await.ok_or_else(|| {
                format!(
                    "cannot read this cluster's `gc-life-time` from the status pages at {}: name \
                     the scheduler's with --status, or use `gc --life-time TIME`",
                    self.status_addr
                )
            })?,
        };
        // A transaction of this session may have just ended.
        self.client.holds().update().await;
        let report = round::run(&self.client, life_time, &mut TimeStamp::default()).await?;
        let (before, after) = (report.old_safe_point, report.new_safe_point);
        let age = ago(after, self.client.timestamp().await?);
        say(format_args!("old locks resolved: {}", report.resolved_locks.unwrap_or(0)))?;
        match after {
            TimeStamp::ZERO => say("safe point:         none")?,
            _ if after == before => {
                say(format_args!("safe point:         stays at {after} ({age})"))?;
            }
            _ => say(format_args!("safe point:         raised to {after} ({age})"))?,
        }
        say(format_args!(
            "held back by:       {}",
            report.held_by.as_deref().unwrap_or("nothing")
        ))?;
        match self.collect_regions(after).await {
            Ok(regions) => say(format_args!("regions collected:  {regions}"))?,
            Err(why) => say(format_args!("the stores continue in the background ({why})"))?,
        }
        Ok(())
    }

    /// Returns the scheduler's GC life time setting. A guess could delete versions that must stay.
    async fn life_time(&self) -> Option<Duration> {
        let page = http::ask("GET", self.own_status().await.ok()?, PATH, None).await.ok()?;
        let page: Value = serde_json::from_str(&page).ok()?;
        page["life_time_ms"].as_u64().map(Duration::from_millis)
    }

    /// Collects each region now, and returns their number.
    async fn collect_regions(&self, safe_point: TimeStamp) -> Result<usize, AnyError> {
        let (mut position, mut regions, deadline) =
            (Vec::new(), 0, Instant::now() + SAFE_POINT_WAIT_TIMEOUT);
        loop {
            let ask = GcRequest { context: None, safe_point: safe_point.get() };
            let (answer, region) = self.client.ask_region(&position, ask).await?;
            match answer.error {
                Some(error) if Instant::now() >= deadline => return Err(error.abort.into()),
                Some(_) => sleep(RETRY_INTERVAL).await,
                None if region.end_key.is_empty() => return Ok(regions + 1),
                None => (position, regions) = (region.end_key.to_vec(), regions + 1),
            }
        }
    }
}
