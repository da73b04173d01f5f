//! The parts that the tests stand on: protocols, worlds, monitors and the notation.
//!
//! You can skip this crate. The graded tests are in `../src`, where its name is `crate::harness`.
//! It is a crate of its own, so that later projects use it without building those tests.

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
