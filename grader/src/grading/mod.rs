//! Runs the tests and reports the results.
//!
//! [`cargo_build`] builds the programs. [`process`] runs one of them under [`limits`], and
//! [`verdict`] interprets its output. [`run`] runs many at once, [`grade`] combines them into
//! stages, and [`results`] stores them. [`carried`] keeps the points of earlier releases.
//!
//! A student waits only for their own work: [`builds`] compiles a project when the run reaches it,
//! and [`passes`] remembers the stages that need not run again. [`freshness`] guards both against
//! files with old times.
//!
//! [`focus`] chooses the failure to explain, and [`failures`] remembers it for the hints.
//! [`early`] chooses a test to explain while its stage still runs.
//! [`determinism`] compares runs, and [`lint`] finds likely causes when they differ. [`last_call`]
//! finds an endless or slow call, and [`milestones`] the unwritten parts of a student's own Raft.
//! [`finishes`] says when a stage is done. [`report`] prints the table, the explanation and the
//! JSON file.
//!
//! [`replay`] repeats one run, and [`debugger`] prepares it for a debugger. [`view`] and [`viewer`]
//! show it as a page. [`demo`] plays a famous failure.

mod build_progress;
mod builds;
pub mod cargo_build;
pub mod carried;
pub mod debugger;
pub mod demo;
pub(crate) mod determinism;
mod early;
pub(crate) mod failures;
mod finishes;
pub(crate) mod focus;
mod freshness;
pub mod grade;
mod last_call;
pub mod limits;
pub mod lint;
mod milestones;
pub(crate) mod one_run;
pub(crate) mod passes;
pub mod process;
pub mod replay;
pub mod report;
pub mod results;
pub mod run;
mod stage;
pub mod verdict;
pub mod view;
pub mod viewer;
