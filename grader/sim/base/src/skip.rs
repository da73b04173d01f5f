//! Skips an ungraded test that is about something that this machine lacks.

use std::io::{self, Write as _};
use std::{env, thread};

/// Reports that the current test is skipped because this machine lacks a tool or a permission.
///
/// # Panics
/// With `TINYKV_NO_SKIP=1`, which the course's own CI sets. There, a skipped test would go
/// unnoticed, and never run.
pub fn skip(reason: &str) {
    let is_forbidden = env::var_os("TINYKV_NO_SKIP").is_some_and(|value| value == "1");
    assert!(
        !is_forbidden,
        "{reason}\nWith TINYKV_NO_SKIP=1, no test is skipped: give the machine what the test needs"
    );
    let line = format!("SKIPPED: {}: {reason}\n", thread::current().name().unwrap_or("a test"));
    // The test runner hides the output of `eprintln!` when a test passes.
    let _ = io::stderr().write_all(line.as_bytes());
}
