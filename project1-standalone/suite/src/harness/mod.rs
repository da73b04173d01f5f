//! The parts that the tests stand on: a store's inputs and effects, and its world.
//!
//! You can skip this folder. The graded tests are in the folders of the stages.

pub(crate) mod describe;
mod narrator;
pub mod protocol;
pub mod world;
