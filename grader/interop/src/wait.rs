//! Waits until real processes have reached a state.

use std::time::{Duration, Instant};

/// A test fails after this time. It is long, because compilers may run beside the tests.
const TIMEOUT: Duration = Duration::from_secs(90);
const PAUSE: Duration = Duration::from_millis(100);

/// Repeats an attempt until it has a result.
pub async fn until<T>(what: &str, mut attempt: impl AsyncFnMut() -> Option<T>) -> T {
    let trying = async {
        loop {
            if let Some(done) = attempt().await {
                return done;
            }
            tokio::time::sleep(PAUSE).await;
        }
    };
    tokio::time::timeout(TIMEOUT, trying).await.unwrap_or_else(|_| panic!("still waiting: {what}"))
}

/// Works like [`until`], for a test without a runtime.
#[track_caller]
pub fn block_until(what: &str, mut holds: impl FnMut() -> bool) {
    let deadline = Instant::now() + TIMEOUT;
    while !holds() {
        assert!(Instant::now() < deadline, "still waiting: {what}");
        std::thread::sleep(PAUSE);
    }
}
