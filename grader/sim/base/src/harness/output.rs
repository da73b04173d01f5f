//! Marks the places in a process's output where another run begins.
//!
//! One process runs a test with several seeds, repeats a failure, and tries dozens of shorter
//! schedules. The student's `println!` prints in all of these runs. With the marks, the grader can
//! show only the run that its explanation describes.

use std::io::{Write, stderr, stdout};

/// The environment variable that turns the marks on.
pub const MARK_RUNS: &str = "TINYKV_MARK_RUNS";

/// The mark. It ends a line, but may follow the text of a `print!`.
pub const NEXT_RUN: &str = "\u{1e}next run\n";

/// Writes the mark to both streams, if the grader has asked for it.
pub fn next_run() {
    if std::env::var_os(MARK_RUNS).is_some() {
        // A closed stream must not change a verdict.
        let _ = stdout().write_all(NEXT_RUN.as_bytes());
        let _ = stderr().write_all(NEXT_RUN.as_bytes());
    }
}
