//! Marks the places in a process's output where another run or another small case begins.
//!
//! One process runs a test with several seeds, repeats a failure, and tries dozens of shorter
//! schedules. One run may go through thousands of small cases. The student's `println!` prints in
//! all of them. With the marks, the grader can show only the run and the case that its explanation
//! describes.

use std::cell::Cell;
use std::io::{Write, stderr, stdout};
use std::sync::atomic::{AtomicU64, Ordering};

/// The environment variable that turns the marks on.
pub const MARK_RUNS: &str = "TINYKV_MARK_RUNS";

/// The mark of a run. It ends a line, but may follow the text of a `print!`.
pub const NEXT_RUN: &str = "\u{1e}next run\n";

/// The mark of a small case. The number of earlier cases in this process follows, and ends the line.
pub const NEXT_CASE: &str = "\u{1e}case ";

thread_local! {
    static CASES_ON_THIS_THREAD: Cell<u64> = const { Cell::new(0) };
}

/// Returns the number of small cases that have begun. `cargo test` runs other tests on other threads.
pub(super) fn cases_on_this_thread() -> u64 {
    CASES_ON_THIS_THREAD.get()
}

/// Marks the beginning of another run.
pub fn next_run() {
    write(NEXT_RUN);
}

/// Marks the beginning of a small case. A failed test must end in the case that it describes, so a
/// harness that searches for a simpler case runs that one again.
// `replay --debugger` sets a breakpoint on this function, by its name.
#[inline(never)]
pub fn begin_small_case() {
    static CASES: AtomicU64 = AtomicU64::new(0);
    let earlier = CASES.fetch_add(1, Ordering::Relaxed);
    CASES_ON_THIS_THREAD.set(cases_on_this_thread() + 1);
    write(&format!("{NEXT_CASE}{earlier}\n"));
}

/// Writes a mark to both streams, if the grader has asked for it.
fn write(mark: &str) {
    if std::env::var_os(MARK_RUNS).is_some() {
        // A closed stream must not change a verdict.
        let _ = stdout().write_all(mark.as_bytes());
        let _ = stderr().write_all(mark.as_bytes());
    }
}
