//! Raft from a blank file: one node of a Raft group, designed by its author.
//!
//! [`Raft`] is the whole interface, and its documentation is the contract. `node.rs` implements it.
//! The folder `given` belongs to the course: the trait, its messages, and the [`Driver`] that
//! connects a node to a disk and a network. Add your own modules below.
//!
//! `docs/src/own-raft.md` leads through the work.

mod given;
mod node;

pub use given::contract::{Config, Effect, Progress, Raft, Random, Role, Saved, Status};
pub use given::driver::{Driver, Summary};
pub use given::message::{Body, Entry, Position};
pub use node::Node;
