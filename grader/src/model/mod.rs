//! Describes the course and the workspace that contains it.
//!
//! [`course`] reads `grader/course.toml`, which defines the stages, holes and weights. [`suites`]
//! reads the descriptions of the tests. [`holes`] finds the holes and whether they are written, and
//! [`former_holes`] lists those that are given code now. [`track`] replaces the holes of Raft with
//! a blank file. [`guides`] has the help for each hole, and [`guesses`] the likely holes of a
//! failure. [`releases`] has what else an upgrade needs. [`markers`] finds the solutions in a file,
//! and [`cut`] the code that they stand for. [`steps`] reads which step of a chapter has a hole.
//! [`checkpoint`] tells which holes came solved, and [`handed_in`] a submission's track and release.
//!
//! [`workspace`] finds files and packages, and [`build_folders`] finds cargo's output. [`base`]
//! stores a starter's original files, and [`given`] decides which of a student's files count.
//! [`tree`] copies files, [`manifest`] edits manifests, and [`suggest`] corrects misspelled names.
//! [`language`] finds the Chinese twins of the book's pages. [`markdown`] reads a page, and
//! [`headings`] finds the heading of a link.

pub mod base;
pub mod build_folders;
pub(crate) mod cargo;
pub mod checkpoint;
mod comments;
pub mod course;
pub mod cut;
pub mod dependencies;
pub mod former_holes;
pub mod given;
pub mod guesses;
pub mod guides;
pub mod handed_in;
pub mod headings;
pub mod hole_calls;
pub mod holes;
pub mod included;
pub mod language;
pub mod manifest;
pub mod markdown;
pub mod markers;
pub(crate) mod outline;
pub mod plural;
pub mod private_files;
pub mod private_tests;
pub mod releases;
pub mod steps;
pub mod suggest;
pub mod suites;
pub mod track;
pub mod tree;
pub mod workspace;
