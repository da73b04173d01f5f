//! The paths and names of earlier releases.

#[doc(hidden)]
#[deprecated(since = "0.1.11", note = "moved")]
pub use crate::harness::{config, dialect, scripted as handoff, unit as parts};
#[doc(hidden)]
#[deprecated(since = "0.1.11", note = "moved")]
pub use crate::stage2b::{scripted as handoff2b, unit as parts2b};
#[doc(hidden)]
#[deprecated(since = "0.1.11", note = "moved")]
pub use crate::stage2cb::{self as stage2c, scripted as handoff2c, unit as parts2c};
