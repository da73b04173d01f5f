//! The connection between the suites and this crate.

mod by_hand;
pub mod seams;
pub mod subject;
