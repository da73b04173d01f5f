//! The connection between the suites and this crate.

mod by_hand;
pub mod hooks;
pub mod subject;
mod whole;
