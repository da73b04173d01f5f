//! Timers as a trait, so that tests control the time.

use std::future::{Future, poll_fn};
use std::pin::{Pin, pin};
use std::task::Poll;

/// A future that completes when a time has passed.
pub type Sleep = Pin<Box<dyn Future<Output = ()> + Send>>;

/// Creates sleeping futures. The server uses tokio; tests decide themselves when a time has passed.
pub trait Timer: Send + Sync + 'static {
    /// Completes after `millis` milliseconds.
    fn sleep(&self, millis: u64) -> Sleep;
}

/// Waits for `future` until `sleep` completes. Returns true if `future` completed first, or if both
/// are ready.
pub(crate) async fn before(future: impl Future<Output = ()>, sleep: &mut Sleep) -> bool {
    let mut future = pin!(future);
    poll_fn(|cx| {
        if future.as_mut().poll(cx).is_ready() {
            return Poll::Ready(true);
        }
        sleep.as_mut().poll(cx).map(|()| false)
    })
    .await
}
