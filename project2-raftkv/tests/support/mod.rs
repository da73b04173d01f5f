//! The adapters between the suite and this crate.

mod calls;
mod jobs;
mod files;
mod look;
pub mod parts;
mod plain;
pub mod subject;
