//! The paths and names of earlier releases.

#[doc(hidden)]
#[deprecated(since = "0.1.11", note = "moved")]
pub use crate::harness::{protocol, world};
