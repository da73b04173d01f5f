//! Clusters of stores: the protocol of a store, and the data that describes a world.
//!
//! - [`protocol`]: inputs and effects of one store process.
//! - [`recorder`]: records the subject's writes, syncs and messages in the order in which they
//!   happened.
//! - [`digest`]: digests of entries and data that are equal on all implementations.
//! - [`dialect`]: tells the world how to encode and decode a suite's messages.
//! - [`setup`], [`faults`], [`plan`]: the stores and their environment, the faults, and the
//!   clients' operations.

pub mod dialect;
pub mod faults;
pub mod plan;
pub mod recorder;
pub mod setup;

pub use sim_base::cluster::{digest, protocol};
