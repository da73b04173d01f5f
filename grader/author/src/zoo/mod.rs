//! `cargo grade zoo`: plants mistakes that the test suites must catch.
//!
//! The quality of a suite depends on the mistakes that it misses. Each bug of `grader/zoo` plants
//! one mistake in the reference, and one stage must find it. Most bugs are [find and
//! replace](Edit), in one file per stage. A [diff](grader::generate::bugs::Diff) works too. The
//! bugs must be caught with the *public* seeds, so that students can see the failure.
//!
//! The zoo uses one scratch copy of the workspace. For each bug, cargo rebuilds the crate with the
//! mistake and the crates that depend on it. Then the tests run until one fails: first those of
//! the bug's own stage, in the order in which a student reads their failures, and then those of
//! earlier stages of the same package, nearest first. A test that also fails without the bug proves
//! nothing, so all these stages first run once on the reference.
//!
//! A bug may name the tests whose failure a student must read first. If another test fails first,
//! or a storm, the stage is also graded as for a student. The finding then has the test that
//! `cargo grade` explains.
//!
//! Caught bugs are saved in `target/grade/zoo.json`, with a fingerprint of the bug and of the
//! sources of the stage's tests. So an interrupted run continues where it stopped, and a change in
//! project 4 does not repeat the bugs of project 2. A bug that survived is tried again each time.
//!
//! The zoo also keeps [`right`] solutions, which every test must accept.

mod first;
pub(crate) mod guesses;
mod hunt;
pub mod mutants;
mod planter;
pub(crate) mod right;
mod table;

pub(crate) use first::FirstFailures;
use grader::generate::bugs::{Bug, Edit, Patch};
pub use hunt::{Finding, HuntResult, hunt};
pub(crate) use table::{json, list, matrix, render};
