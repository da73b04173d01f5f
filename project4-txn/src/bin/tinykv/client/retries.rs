//! Decides whether a failed call is tried again, and when.

use std::time::Duration;

use tokio::time::{Instant, sleep};
use tonic::{Code, Status};

/// The time limit for all attempts of a call.
pub(super) const ALL_ATTEMPTS_TIMEOUT: Duration = Duration::from_secs(10);

/// The first pause between two attempts, and the longest.
const MIN_RETRY_DELAY: Duration = Duration::from_millis(2);
pub(super) const MAX_RETRY_DELAY: Duration = Duration::from_millis(200);

/// The reason why a call failed.
#[derive(Debug, thiserror::Error)]
pub enum Failed {
    /// All attempts failed. The last one may still have taken effect.
    #[error(
        "gave up after {} s; the last answer: {_0}. `tinykv ctl store` and `region` show what PD \
         knows",
        ALL_ATTEMPTS_TIMEOUT.as_secs()
    )]
    GaveUp(String),
    /// The call had no effect, and a retry would not help.
    #[error("{0}")]
    Refused(String),
}

/// The result of a failed attempt.
pub(super) enum Attempt {
    /// The store has named another leader. Retry there at once.
    AtNewLeader,
    /// Retry after a pause. Contains the reason.
    Later(String),
    Refused(String),
}

/// A failed attempt.
pub struct Again(pub(super) Attempt);

impl Again {
    /// Waits until the next attempt.
    ///
    /// # Errors
    /// A retry would not help, or the time limit is reached.
    pub async fn wait(self, backoff: &mut Backoff) -> Result<(), Failed> {
        match &self.0 {
            Attempt::Refused(why) => return Err(Failed::Refused(why.clone())),
            Attempt::AtNewLeader => {}
            Attempt::Later(_) => {
                sleep(backoff.pause).await;
                backoff.pause = (backoff.pause * 2).min(MAX_RETRY_DELAY);
            }
        }
        if Instant::now() >= backoff.deadline { Err(Failed::GaveUp(self.0.why())) } else { Ok(()) }
    }
}

impl Attempt {
    pub(super) fn why(self) -> String {
        match self {
            Attempt::AtNewLeader => "the region has a new leader".into(),
            Attempt::Later(why) | Attempt::Refused(why) => why,
        }
    }
}

/// The remaining time for the attempts of a call.
pub struct Backoff {
    deadline: Instant,
    pause: Duration,
}

impl Backoff {
    /// Starts with the full time limit.
    pub fn new() -> Backoff {
        Backoff { deadline: Instant::now() + ALL_ATTEMPTS_TIMEOUT, pause: MIN_RETRY_DELAY }
    }
}

/// Decides whether a gRPC status allows a retry. A failed connection allows one, because no store
/// has refused the request.
pub(super) fn attempt_after(status: &Status, who: &str) -> Attempt {
    let why = format!("{who}: {}", standalone::server::with_causes(status));
    match status.code() {
        Code::Unavailable | Code::DeadlineExceeded | Code::Cancelled | Code::Unknown => {
            Attempt::Later(why)
        }
        _ => Attempt::Refused(why),
    }
}
