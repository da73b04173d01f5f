//! The parts of a cluster's description that traces need: the [`protocol`] of a store, and the
//! [`digest`]s of entries and data.

pub mod digest;
pub mod protocol;
