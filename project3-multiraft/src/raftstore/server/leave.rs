//! The first step of a shutdown: the store hands its leaderships over while it still serves.

use std::time::Duration;

use standalone::server::CancellationToken;
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

use super::driver::Counts;

/// The time without progress after which the store stops anyway.
const HANDOVER_STALL_TIMEOUT: Duration = Duration::from_secs(2);

/// The time in which clients and the scheduler learn the new leaders, before the port closes.
const PORT_CLOSE_DELAY: Duration = Duration::from_millis(200);

/// Cancels `stopping`, and waits until no region needs this store, or their number no longer falls.
pub(super) async fn hand_over(stopping: &CancellationToken, mut counts: watch::Receiver<Counts>) {
    stopping.cancel();
    let (mut fewest, mut had_duties) = (usize::MAX, false);
    while fewest > 0 {
        let progress =
            counts.wait_for(|counts| counts.dependent_regions.is_some_and(|left| left < fewest));
        match timeout(HANDOVER_STALL_TIMEOUT, progress).await {
            Ok(Ok(counts)) => fewest = counts.dependent_regions.unwrap_or(0),
            // The loop has ended.
            Ok(Err(_)) => return,
            Err(_) => return tracing::info!("some leaderships could not be handed over"),
        }
        had_duties |= fewest > 0;
    }
    tracing::info!("handed over all leaderships");
    if had_duties {
        sleep(PORT_CLOSE_DELAY).await;
    }
}
