//! The parts that the tests stand on: protocols, benches and settings.
//!
//! You can skip this folder. The graded tests are in the folders of the stages.

pub mod call_log;
pub(crate) mod cases;
pub mod config;
pub mod dialect;
pub mod scripted;
mod scripted_calls;
pub mod unit;
