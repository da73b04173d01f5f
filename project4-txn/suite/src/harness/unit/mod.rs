//! For stage 4D: a client alone, whose requests the test answers.

pub(crate) mod brief;
pub(crate) mod client;
mod narrator;
pub mod protocol;
