//! The parts that the tests stand on: protocols, worlds and the rows of a store.
//!
//! You can skip this folder. The graded tests are in the folders of the stages.

pub mod cluster;
pub mod play;
pub mod protocol;
pub mod rows;
pub mod unit;
pub mod world;
