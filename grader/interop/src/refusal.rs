//! Starts servers that must refuse to serve.

use std::process::Command;

use crate::process::Process;

/// Starts a server that must end with an error instead of serving, and returns the error.
///
/// # Panics
/// The server starts, panics, or does not end with code 1 and a last line `error: ...`.
pub fn refusal(command: &mut Command) -> String {
    let mut server = Process::default();
    assert!(!server.try_start(command), "the server started, but must refuse: {}", server.said());
    let (status, said) = (server.wait(), server.said());
    let error = said.lines().last().and_then(|line| line.strip_prefix("error: "));
    assert!(status.code() == Some(1) && !said.contains("panicked"), "{status}: {said}");
    error.unwrap_or_else(|| panic!("the last line is not an error: {said}")).to_owned()
}
