//! For stage 3C: the scheduler's protocol, and stores that only pretend to have data.

pub(crate) mod cases;
mod describe;
pub(crate) mod fake;
mod narrator;
mod overview;
pub mod protocol;
pub mod shape;
pub mod world;
