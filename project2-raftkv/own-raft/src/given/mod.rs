//! The course's half of this crate. A class is graded with the course's version of these files.
//!
//! Read [`contract`] and [`message`]. You can skip [`driver`], [`disk`] and [`wire`].

pub mod contract;
mod disk;
pub mod driver;
#[cfg(test)]
mod example;
pub mod message;
#[path = "../../../raft/src/rng.rs"]
mod rng;
mod wire;
