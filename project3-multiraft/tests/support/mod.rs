//! The connection between the suites and this crate: one test subject for each protocol.

pub mod calls;
pub mod joint;
pub mod member;
pub mod scheduler;
pub mod store;
