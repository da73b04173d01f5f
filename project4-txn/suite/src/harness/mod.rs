//! The parts that the tests stand on: protocols, worlds, the rows of a store and a model of it.
//!
//! You can skip this folder. The graded tests are in the folders of the stages.

pub(crate) mod cases;
pub mod cluster;
pub(crate) mod model;
pub mod play;
pub mod protocol;
pub mod rows;
pub mod unit;
pub mod world;
