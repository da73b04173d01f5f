//! The tests of the commands for authors and instructors. Most of them run the program `grade-author`
//! on the toy course, with the helpers of the grader's own tests. The others use starters and
//! submissions of the real course.

#[allow(dead_code, unused_imports, reason = "the tests of `grader` use the rest")]
#[path = "../../../tests/grader/support/mod.rs"]
mod support;

mod real;

mod authoring;
mod build_folders;
mod came_solved;
mod checkpoints;
mod first_failure;
mod guides;
mod handouts;
mod judge;
mod quotations;
mod similar;
mod similar_assignment;
mod similar_layout;
mod similar_recorded;
mod similar_report;
mod start;
mod steps;
mod texts;
mod track;
mod weights;
mod zoo;
mod zoo_edits;
mod zoo_right;

/// The program that the tests run. It also has the students' commands.
const PROGRAM: &str = env!("CARGO_BIN_EXE_grade-author");
