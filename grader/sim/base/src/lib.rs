//! The base of the simulator: everything that a test of a single store needs.
//!
//! The crate `sim` adds clusters, describes the design, and exports these modules under the same
//! names. Project 1 and `cargo grade` use only this half, so a student's first verdict does not wait
//! for the other half to compile.

pub mod cluster;
pub mod coverage;
pub mod disk;
pub mod executor;
pub mod failure;
pub mod harness;
pub mod link;
pub mod notation;
pub mod rng;
pub mod seam;
pub mod skip;
pub mod stopwatch;
pub mod trace;

// These crates are dependencies only for their features. Otherwise cargo would call them unused.
#[cfg(target_os = "macos")]
use errno as _;
#[cfg(windows)]
use windows_sys as _;
use {log as _, once_cell as _};
