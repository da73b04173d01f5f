//! Connects the test suites to this crate.

pub mod coordinator;
mod entry_node;
pub mod node;
mod other_regions;
// Project 3's store, with the support code of its own tests. `serve.rs` adds the transactional
// calls.
mod serve;
#[path = "../../../project3-multiraft/tests/adapters/store/mod.rs"]
mod store;
pub mod subject;
mod time;
mod tricky;
