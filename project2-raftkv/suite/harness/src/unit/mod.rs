//! The tools of the part tests.
//!
//! - [`protocol`]: the inputs and effects of the parts.
//! - [`bench`](mod@bench): the parts of a store on two simulated files.
//! - [`messages`]: messages and entries.
//! - [`leader`]: a peer that leads.
//! - `describe`: the calls and states that a failure shows.

pub mod bench;
pub mod describe;
pub mod leader;
pub mod messages;
pub(crate) mod narrator;
pub mod protocol;
