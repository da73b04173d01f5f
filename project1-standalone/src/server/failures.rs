//! Failures that must end a server, and the text of an error.

use std::error::Error;
use std::io::{self, Write as _};
use std::time::Duration;
use std::{iter, panic, process};

use tonic::Status;

use crate::engine::Engine;

/// The interval between two checks for damage.
const DAMAGE_CHECK_INTERVAL: Duration = Duration::from_millis(50);

/// Makes a panic in any thread or task end the process, with Rust's usual exit code. Call this once
/// in `main`.
///
/// Otherwise only that thread would end. The server would still answer heartbeats and keep its
/// leaderships, but serve nothing. Every server can recover from a crash at any point.
pub fn exit_on_panic() {
    let report = panic::take_hook();
    panic::set_hook(Box::new(move |panic| {
        report(panic);
        let next = "error: the server ends because of this bug. It is safe to start it again";
        // A second panic because of a closed pipe would abort.
        let _ = writeln!(io::stderr(), "{next}");
        process::exit(101);
    }));
}

/// Waits until the engine of a server without replicas has met a damaged page or a failing disk.
/// Returns the message with which the server must end.
pub async fn damage_of(engine: &Engine) -> String {
    loop {
        if let Err(error) = engine.check() {
            if matches!(error, crate::Error::Io { .. }) {
                return format!("{error}. Check the disk, then start the server again");
            }
            return format!(
                "{error}. But first check the disk and start the server again: if the page was \
                 only misread, nothing is lost"
            );
        }
        tokio::time::sleep(DAMAGE_CHECK_INTERVAL).await;
    }
}

/// Returns the text of an error with all its causes, because "transport error" explains nothing.
pub fn with_causes(error: &(dyn Error + 'static)) -> String {
    let mut text = String::new();
    for error in iter::successors(Some(error), |&error| error.source()) {
        let more = match error.downcast_ref::<Status>() {
            Some(status) if status.message().is_empty() => format!("{:?}", status.code()),
            Some(status) => status.message().to_owned(),
            None => error.to_string(),
        };
        // Many errors quote their cause themselves.
        if !text.contains(&more) {
            text = if text.is_empty() { more } else { format!("{text}: {more}") };
        }
    }
    text
}
