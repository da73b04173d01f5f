//! The code that connects the suite to this crate.

pub mod subject;
mod tricky;
