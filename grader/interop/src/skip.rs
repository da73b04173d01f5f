//! Skips a test that cannot run. The tests of the grader and of the class use this file, too.

use std::io::{self, Write as _};

/// Reports that a test is skipped because this machine lacks a tool or a permission.
///
/// # Panics
/// With `CI=true`. There, a skipped test would go unnoticed, and never run.
pub fn skip(reason: &str) {
    let is_ci = std::env::var_os("CI").is_some_and(|ci| ci == "true");
    assert!(
        !is_ci,
        "{reason}\nWith CI=true, no test is skipped: give the machine what the test needs"
    );
    // The test runner hides the output of `eprintln!` when a test passes.
    let _ = writeln!(io::stderr(), "SKIPPED: {reason}");
}
