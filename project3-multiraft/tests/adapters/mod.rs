//! The connection between the suites and this crate: one test subject for each protocol.

pub mod hooks;
pub mod member;
pub mod scheduler;
pub mod store;
#[path = "../../../project2-raftkv/raft/tests/adapters/whole.rs"]
mod whole;
