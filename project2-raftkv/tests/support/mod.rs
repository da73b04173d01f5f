//! The adapters between the suite and this crate.

mod calls;
mod files;
pub mod handoff;
mod jobs;
mod look;
pub mod parts;
mod plain;
pub mod subject;
