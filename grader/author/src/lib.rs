//! The commands of `cargo grade` for authors and instructors.
//!
//! Students do not need them for a verdict. So they are in this crate above `grader`, and
//! `cargo grade` builds it at the first use of such a command. [`grader::cli::author`] defines the
//! options, and [`commands`] runs them.
//!
//! - **Publish the course.** [`handout`] makes a starter from the reference, and [`start`] prepares
//!   one for a single student. [`gallery`] draws the book's pictures of failures.
//! - **Test the course.** [`check`] finds disagreements between the course file, the sources and
//!   the book, whose headings [`anchors`] reads. [`ladder`] checks that the holes can be filled in
//!   order, [`zoo`] that the suites catch mistakes, and [`sweep`] that they accept correct code.
//! - **Examine students.** [`similar`] finds code that submissions share, and [`viva`] draws
//!   questions for an oral exam.
//!
//! The crate `grader/class` grades whole classes, and uses this one to make starters.

pub mod anchors;
pub mod check;
pub mod commands;
pub mod gallery;
pub mod handout;
pub mod ladder;
mod quotations;
mod readme;
pub mod similar;
mod start;
mod steps;
mod storms;
pub mod sweep;
mod traces;
pub mod viva;
pub mod zoo;
