//! The test environment.
//!
//! - [`Lab`]: one run of a test. It starts nodes and counts their inputs.
//! - [`Disk`]: the data that a node asked to store, and the part of it that is durable.
//! - [`Node`]: one node, which can be controlled, crashed and restarted. Every answer is checked
//!   against the rules for a single node.
//! - [`ScriptedPeers`]: peers that answer as the paper says, so that a test can control a single
//!   real node.
//! - [`Net`]: several nodes and a network without delay, for tests that go step by step.
//! - [`chaos`]: several nodes, an unreliable network, slow disks and crashes, all from one seed.

mod lab;
pub(crate) mod recorder;

pub mod chaos;
pub mod disk;
pub mod expect;
pub mod net;
pub mod node;
pub mod scripted_peers;
pub mod setup;

pub use disk::Disk;
pub use lab::{Lab, When, World};
pub use net::Net;
pub use node::{Node, Taken, self_check};
pub use scripted_peers::ScriptedPeers;
pub use setup::Setup;
