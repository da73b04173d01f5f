//! `cargo grade`: builds the student's crates, runs every test in its own process, and explains the
//! first failure.
//!
//! The modules have four tasks:
//!
//! - **Describe the course.** [`course`] reads `grader/course.toml`, which defines the stages,
//!   holes and weights. [`workspace`] finds files and packages, and [`build_folders`] finds cargo's
//!   output. [`holes`] finds the holes and whether they are written. [`check`] finds mistakes in
//!   the course.
//! - **Run the tests and report the results.** [`cargo_build`] builds the programs. [`process`]
//!   runs one of them under [`limits`], and [`verdict`] interprets its output. [`run`] runs many at
//!   once, [`grade`] combines them into stages, and [`report`] prints the table, the explanation
//!   and the JSON file. [`hint`], [`replay`], [`list`] and [`watch`] are the other everyday
//!   commands. [`results`] stores the results, [`view`] and [`viewer`] show a run as a page, and
//!   [`debugger`] prepares a run for a debugger. [`focus`] chooses the failure to explain, and
//!   [`failures`] remembers it for the hints.
//! - **Help between two runs.** [`solution`], [`reset`] and [`tidy`] work on one hole or crate.
//!   [`bughunt`] plants a bug in working code, and [`upgrade`] installs a newer release. [`base`]
//!   stores the original files for these commands.
//! - **Derive everything from one source.** The reference contains the solutions. [`markers`] and
//!   [`cut`] remove them, and [`handout`] makes the starter. [`ladder`] checks that the holes can
//!   be filled in order, [`zoo`] that the suites catch mistakes, and [`sweep`] that they accept
//!   correct code. [`submission`] puts a student's files into a clean copy. [`tree`] copies files,
//!   [`manifest`] edits manifests, and [`anchors`] reads the book's headings. [`given`] decides
//!   which of a student's files count, and [`former_holes`] lets a hole become given code.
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
//! The crate `grader/class` grades whole classes. [`class`] starts it.

#![deny(missing_docs)]

pub mod anchors;
pub mod base;
pub mod bughunt;
pub mod build_folders;
pub mod cargo_build;
pub mod check;
pub mod class;
pub mod cli;
pub mod course;
pub mod cut;
pub mod debugger;
pub mod demo;
mod failures;
mod focus;
mod former_holes;
pub mod given;
pub mod grade;
pub mod handout;
pub mod hint;
pub mod holes;
pub mod ladder;
pub mod limits;
pub mod lint;
pub mod list;
pub mod manifest;
pub mod markers;
pub mod process;
pub mod replay;
pub mod report;
pub mod reset;
pub mod results;
pub mod run;
pub mod similar;
pub mod solution;
pub mod submission;
pub mod suggest;
pub mod suites;
pub mod sweep;
pub mod tidy;
pub mod tree;
pub mod upgrade;
pub mod verdict;
pub mod view;
pub mod viewer;
pub mod viva;
pub mod watch;
pub mod workspace;
pub mod zoo;
