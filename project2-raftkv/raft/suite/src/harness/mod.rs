//! The parts that the tests stand on: protocols, worlds, monitors and the notation.
//!
//! You can skip this folder. The graded tests are in the folders of the stages.

pub mod cases;
pub mod counts;
pub mod hooks;
pub mod members;
pub mod messages;
pub mod monitor;
pub mod notation;
pub mod play;
pub mod protocol;
pub mod world;
