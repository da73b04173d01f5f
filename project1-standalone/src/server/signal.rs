//! The signals that ask a server of the course to stop.

use std::future::Future;
use std::io;

/// Returns a future that completes at ctrl-c, or at SIGTERM, which service managers send.
///
/// Signals are caught as soon as this function is called, so a signal during startup is not lost.
///
/// # Errors
/// The system refuses to register a signal handler.
#[cfg(unix)]
pub fn interrupted() -> io::Result<impl Future<Output = ()>> {
    use tokio::signal::unix::{SignalKind, signal};
    let (mut interrupt, mut terminate) =
        (signal(SignalKind::interrupt())?, signal(SignalKind::terminate())?);
    Ok(async move {
        tokio::select! {
            _ = interrupt.recv() => {}
            _ = terminate.recv() => {}
        }
    })
}

/// Returns a future that completes at ctrl-c.
///
/// Signals are caught only after the future is first polled. An earlier ctrl-c ends the process at
/// once.
///
/// # Errors
/// None. The signature is the same as on Unix.
#[cfg(not(unix))]
pub fn interrupted() -> io::Result<impl Future<Output = ()>> {
    Ok(async {
        // An error means that no signal can arrive. The server then runs until it is killed.
        if tokio::signal::ctrl_c().await.is_err() {
            std::future::pending().await
        }
    })
}
