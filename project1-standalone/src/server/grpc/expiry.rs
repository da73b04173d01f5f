//! The date on which this server's certificate expires. After it, no new connection works.
//! The log, the health service, the metrics and the dashboard all read it here.

use std::sync::OnceLock;
use std::time::Duration;

use crate::server::SystemClock;

/// The metadata of a health answer that has the server's [`warning`].
pub const METADATA: &str = "tinykv-certificate-warning";

/// The time before the end at which the warnings begin, in hours.
const EXPIRY_WARNING_HOURS: u64 = 30 * 24;

static CERTIFICATE_END_SECONDS: OnceLock<u64> = OnceLock::new();

/// Returns the end in seconds since 1970, or `None` without TLS.
pub fn end() -> Option<u64> {
    CERTIFICATE_END_SECONDS.get().copied()
}

/// Returns a text with the next step if the end is near or has passed.
pub fn warning() -> Option<String> {
    let when = match end()?.checked_sub(SystemClock.unix_millis() / 1000).map(|left| left / 3600) {
        None => "has expired".into(),
        Some(hours @ 0..48) => format!("expires within {} h", hours + 1),
        Some(hours @ 48..EXPIRY_WARNING_HOURS) => format!("expires in {} days", hours / 24),
        Some(_) => return None,
    };
    Some(format!("the certificate or its authority {when}: renew it, and restart the server"))
}

/// Records the end, and logs the warning every hour.
pub(super) fn watch(end: Option<u64>) {
    if end.is_some_and(|end| CERTIFICATE_END_SECONDS.set(end).is_ok()) {
        tokio::spawn(async {
            loop {
                warning().inspect(|text| tracing::warn!("{text}"));
                tokio::time::sleep(Duration::from_secs(3600)).await;
            }
        });
    }
}
