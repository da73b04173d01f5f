//! You can skip this folder: no hole needs it. It is the gRPC plumbing of all servers of the course.
//!
//! - [`net`]: listens on an address and serves gRPC, with the settings that all our servers share.
//! - [`ServiceRouter`]: several gRPC services on one address. Every address serves `health`, and
//!   `unserved` names the calls that no service handles.
//! - [`TimeLimit`]: ends a call when the client's time limit expires.
//! - [`with_commands`]: many calls over one stream, as the Go client sends them.
//! - `admission`: checks each request before it is decoded. `wire` reads its bytes, `weight` counts
//!   its items, and `budget` bounds the memory of its connection. A handler sees this as a [`Call`].
//! - [`Pairs`]: keeps large answers in their encoded form.
//! - [`on_blocking_thread`]: runs scans and calls with many keys on separate threads.
//! - [`Security`]: encrypted connections. [`expiry`] warns before a certificate expires.

mod admission;
mod batch;
mod blocking;
mod budget;
#[cfg(feature = "tls")]
mod certificate;
pub mod expiry;
#[cfg(feature = "tls")]
mod handshake;
mod health;
pub mod net;
mod pairs;
mod router;
mod security;
mod socket;
mod time_limit;
mod unserved;
mod weight;
mod wire;

pub(super) use batch::PATH as BATCH_PATH;
pub(crate) use batch::unserved;
pub use batch::{Commands, answer_commands, final_refusal, with_commands};
pub(super) use blocking::as_scan;
pub(crate) use blocking::on_blocking_thread;
pub use budget::Call;
pub use pairs::Pairs;
pub use router::{GrpcService, ServiceRouter};
pub use security::{Security, SecurityFlags};
pub use time_limit::{TimeLimit, time_limit_of};
pub(super) use wire::{PREFIX_LEN, prefix};
