//! `cargo grade`: builds the student's crates, runs every test in its own process, and explains the
//! first failure.
//!
//! [`cli`] is the command line. Each of the other four folders has one job:
//!
//! - [`describe`] describes the course and its workspace.
//! - [`grading`] runs the tests and reports the results.
//! - [`help`] helps a student between two runs.
//! - [`derived`] derives cut or changed code from the reference.
//!
//! Their modules are also exported here, so that paths stay short.
//!
//! Rules for the whole crate:
//!
//! - It links no project crate, so it still works when a student's crate does not compile.
//! - *Undecided* is never reported as *pass* or *fail*, and a time limit alone never fails a test
//!   ([`verdict`]).
//! - Under `--judge`, only the judge's standard output counts as evidence. Student code has no
//!   normal way to write to it.
//! - The grader writes no files outside `target/`, except where a command's purpose is to write.
//!
//! Two crates above this one are built only when they are used. `grader/author` has the commands
//! for authors and instructors, and `grader/class` grades whole classes.

#![deny(missing_docs)]

pub mod cli;
pub mod derived;
pub mod describe;
pub mod grading;
pub mod help;

pub use cli::class;
pub use derived::{bugs, cut, markers, packages, submission};
pub use describe::{
    base, build_folders, course, former_holes, given, guides, holes, manifest, releases, suggest,
    suites, track, tree, workspace,
};
pub use grading::{
    cargo_build, debugger, demo, grade, limits, lint, process, replay, report, results, run,
    verdict, view, viewer, watch,
};
use grading::{failures, focus};
pub use help::{bughunt, hint, list, reset, solution, tidy, upgrade};

// This crate cannot re-export a crate above it. So the former paths lead to a second build of that
// crate's sources, which refer to this crate by name.
#[cfg(feature = "former-paths")]
extern crate self as grader;
#[cfg(feature = "former-paths")]
#[deprecated(since = "0.1.4", note = "use the module of the same name in the crate `author`")]
#[allow(deprecated)]
#[path = "../author/src/lib.rs"]
mod former;
#[cfg(feature = "former-paths")]
#[allow(deprecated)]
pub use former::{anchors, check, gallery, handout, ladder, similar, sweep, viva, zoo};
