//! The names of earlier releases, for programs and solutions that still use them.

#![allow(deprecated)]

#[doc(hidden)]
#[deprecated(since = "0.1.11", note = "renamed")]
pub use crate::{builder as workshop, files as place};

pub(crate) mod sandbox {
    #[doc(hidden)]
    #[deprecated(since = "0.1.11", note = "renamed")]
    pub use crate::sandbox::{Policy as Room, ResourceLimits as Use};
}
