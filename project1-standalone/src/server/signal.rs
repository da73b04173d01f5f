//! The signals that ask a server of the course to stop.

use std::future::Future;
use std::io;

/// Returns a future that completes at ctrl-c, at SIGTERM, which service managers send, or when the
/// terminal is closed.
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
    let mut hangup = ends_at_hangup().then(|| signal(SignalKind::hangup())).transpose()?;
    Ok(async move {
        tokio::select! {
            _ = interrupt.recv() => {}
            _ = terminate.recv() => {}
            Some(()) = async { hangup.as_mut()?.recv().await } => {}
        }
    })
}

/// Returns false under `nohup`, whose effect a handler would undo. Only Linux lists the ignored
/// signals, with SIGHUP as the lowest bit. But `nohup` never leaves the output on a terminal.
#[cfg(unix)]
fn ends_at_hangup() -> bool {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let ignored = status.lines().find_map(|line| line.strip_prefix("SigIgn:"));
    let ignored = ignored.and_then(|mask| u128::from_str_radix(mask.trim(), 16).ok());
    ignored.map_or_else(|| io::IsTerminal::is_terminal(&io::stdout()), |mask| mask & 1 == 0)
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
