//! The process around the scheduler: sockets, a disk and two clocks.
//!
//! ```text
//!   stores, clients ── gRPC ── Service ──┐
//!                         a ticker ──────┼── Driver ─┬─ Cluster (decides)
//!   people, Prometheus ─ HTTP ─ status ──┘           └─ Disk (redb)
//! ```
//!
//! [`Driver`] follows the outbox's rule: call the cluster, save the writes, then send the answer.
//! If saving fails, the process ends, because the cluster in memory is ahead of its disk. The next
//! process starts from the saved data.
//!
//! **Several members.** The driver then owns a [`Member`](super::replicated::Member) instead of a
//! cluster and a disk. `member` has its loop, `links` carries its envelopes, and [`LocalGroup`] runs
//! all members in one process.
//!
//! **Holding.** The cluster answers at once, even if a region's leader is unknown. Official clients
//! cope better with a late answer than with an incomplete one. So [`Service`] asks again for up to
//! a second before it sends such an answer. The Rust client would lose writes even then, so it is sent
//! to `stand_in` instead. An administrator's removal waits for a `roll_call` of the stores.

mod clones;
mod config;
mod disk;
mod driver;
mod links;
mod local;
mod member;
mod recover;
mod roll_call;
mod service;
mod stand_in;
mod start;
mod status;

pub use config::{Flags, GcTimes, Settings};
pub use disk::Disk;
pub use driver::{Driver, Times};
pub use local::LocalGroup;
pub use recover::recover;
pub use service::Service;
pub use start::Scheduler;
pub use status::StoreStatus;

/// The name of the metadata with the address that the caller of GetMembers has dialled.
pub(crate) const DIALLED: &str = "multiraft-dialled";

/// The warning of a caller whose connection leads to the wrong member.
pub(crate) const OTHER_MEMBER: &str =
    "another member has answered: resolving the name again. If this lasts, check the name";
