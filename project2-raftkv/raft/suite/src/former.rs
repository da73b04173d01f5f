//! The paths and names of earlier releases.

#[doc(hidden)]
#[deprecated(since = "0.1.11", note = "moved")]
pub use crate::harness::{counts, members, messages, monitor, notation, protocol, world};
#[doc(hidden)]
#[deprecated(since = "0.1.11", note = "moved")]
pub use crate::stage2ca as stage2c;

#[doc(hidden)]
#[deprecated(since = "0.1.11", note = "moved")]
pub mod seams {
    pub use crate::harness::hooks::*;
    pub use crate::hook_tests as tests;
}
