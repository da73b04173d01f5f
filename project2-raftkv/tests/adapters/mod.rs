//! The adapters between the suite and this crate.

mod admin;
#[allow(dead_code, reason = "only the stores of later projects use all of `Service`")]
mod calls;
mod cause;
mod files;
pub mod handoff;
mod jobs;
mod life;
mod look;
pub mod parts;
mod plain;
pub mod subject;
mod view;
