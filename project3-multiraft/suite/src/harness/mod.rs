//! The parts that the tests stand on: scenes, worlds, benches and protocols.
//!
//! You can skip this folder. The graded tests are in the folders of the stages.

pub(crate) mod joint_scene;
pub(crate) mod scene;
pub mod scheduler;

pub(crate) use multiraft_harness::{notation, store};
