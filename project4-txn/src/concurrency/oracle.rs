//! The question to the oracle that comes before a timestamp is refused or ignored.
//!
//! The horizon is only the store's estimate. The oracle follows a wall clock, and that clock can
//! jump: a laptop wakes up, and the next timestamp is an hour above the last one. A timestamp above
//! the horizon is therefore either invalid or very new, and only the oracle can tell which.
//!
//! Whatever a request carries was issued before the request arrived. So the answer to a question
//! that the store asks *after* the arrival covers every valid timestamp in it. An answer that was
//! already on its way would not, so each request asks for itself. This is rare: the first answer
//! raises the horizon for all later requests.

use std::future::Future;
use std::pin::Pin;

use super::Concurrency;
use crate::TimeStamp;

/// The margin for differences between clocks, in milliseconds.
pub(super) const CLOCK_SKEW_MARGIN_MS: u64 = 10_000;

/// The future of [`Oracle::timestamp`].
pub type TimestampFuture<'a> = Pin<Box<dyn Future<Output = TimeStamp> + Send + 'a>>;

/// The source of timestamps, as a store sees it.
pub trait Oracle: Send + Sync + 'static {
    /// Returns a new timestamp. It keeps asking until it has one, so the caller sets the time limit.
    fn timestamp(&self) -> TimestampFuture<'_>;
}

/// Returns the horizon for an oracle that is at this millisecond.
pub(crate) fn horizon_at(millis: u64) -> TimeStamp {
    TimeStamp::at_millis(millis.saturating_add(CLOCK_SKEW_MARGIN_MS))
}

impl Concurrency {
    /// Sets the oracle, which the store then asks about timestamps above its horizon.
    pub fn set_oracle(&self, oracle: impl Oracle) {
        self.state().oracle = Some(std::sync::Arc::new(oracle));
    }

    /// Returns true if `ts` is above the horizon. [`TimeStamp::MAX`] never is, because it means
    /// "the newest version" and is not a point in time. Until an oracle has first answered, every
    /// other timestamp is.
    pub(crate) fn is_above_horizon(&self, ts: TimeStamp) -> bool {
        let state = self.state();
        let is_unknown = state.horizon.is_none() && state.oracle.is_some();
        let horizon = if is_unknown { TimeStamp::ZERO } else { state.horizon() };
        ts != TimeStamp::MAX && ts > horizon
    }

    /// Returns a new timestamp, and raises the horizon with it. An older timestamp that is still above
    /// the horizon afterwards is invalid. Without an oracle, this returns [`TimeStamp::MAX`].
    pub(crate) async fn ask_oracle(&self) -> TimeStamp {
        let Some(oracle) = self.state().oracle.clone() else { return TimeStamp::MAX };
        let now = oracle.timestamp().await;
        self.raise_horizon(horizon_at(now.physical()));
        now
    }
}
