//! Starts servers that must refuse to serve.

use std::fs;
use std::io::{BufRead as _, BufReader};
use std::process::{Command, Stdio};

use tempfile::NamedTempFile;

/// Starts a server that must end with an error instead of serving, and returns the error.
///
/// # Panics
/// The server starts, panics, or does not end with code 1 and a last line `error: ...`.
pub fn refusal(command: &mut Command) -> String {
    let log = NamedTempFile::new().expect("the log file can be created");
    let mut child = command
        .env("NO_COLOR", "1")
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(log.reopen().expect("the log was just made"))
        .spawn()
        .expect("the server starts");
    let mut banner = String::new();
    let stdout = child.stdout.take().expect("it is piped");
    BufReader::new(stdout).read_line(&mut banner).expect("the banner is text");
    if !banner.is_empty() {
        child.kill().expect("it runs");
    }
    let status = child.wait().expect("it is our child");
    let said = fs::read_to_string(log.path()).expect("the log is text");
    assert!(banner.is_empty(), "the server started, but must refuse: {banner}{said}");
    let error = said.lines().last().and_then(|line| line.strip_prefix("error: "));
    assert!(status.code() == Some(1) && !said.contains("panicked"), "{status}: {said}");
    error.unwrap_or_else(|| panic!("the last line is not an error: {said}")).to_owned()
}
