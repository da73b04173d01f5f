//! The paths and names of earlier releases.

#[doc(hidden)]
#[deprecated(since = "0.1.11", note = "moved")]
pub use crate::harness::{protocol, rows, world};
#[doc(hidden)]
#[deprecated(since = "0.1.11", note = "moved")]
pub use crate::stage4c::replicated as raft4c;

#[doc(hidden)]
#[deprecated(since = "0.1.11", note = "moved")]
pub mod parts4d {
    pub use crate::harness::unit::protocol;
    pub use crate::stage4d::unit::tests;
}

pub(crate) mod of_stage4d {
    #[doc(hidden)]
    #[deprecated(since = "0.1.11", note = "moved")]
    pub use crate::harness::cluster::{config, messages as talk, oracle};
}
