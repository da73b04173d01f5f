//! The solo PD: the parts of a scheduler that an unmodified official client needs. You can skip
//! it in project 1.
//!
//! An official client does not ask a store where the data is. It asks PD (the *placement driver*,
//! TiKV's scheduler) for PD's leader, for timestamps, for the region of a key, and for a store's
//! address. With one server there is nothing to schedule, but PD must still answer these questions
//! exactly. A client panics on an answer without a header, and treats a failed look-up in the
//! middle of a batch as a success.
//!
//! - [`Cluster`] has all answers that follow from the cluster's state: members, stores, regions and
//!   their leaders. It is a plain value with one method per request type. A [`Topology`] returns
//!   the current `Cluster`. Here it never changes; a cluster whose leader moves implements
//!   `Topology` differently.
//! - [`Tso`] allocates timestamps.
//! - [`SafePoints`] has the rules for the two safe points of garbage collection.
//! - [`Ledger`] keeps the numbers that must survive a restart: the cluster's id, the bound of the
//!   allocated timestamps, and the safe points with their holds.
//! - [`PdService`] is the gRPC service on top of these. [`with_etcd`] adds the calls that Go
//!   clients make to the etcd in TiKV's PD.
//! - [`SoloRegions`] makes the store agree with PD's answers. It stands in front of the storage,
//!   and refuses requests with a wrong region or epoch.
//!
//! # Two regions for one store
//!
//! Region 1 is `["", TAIL_START)` and holds all data. Region 2 is the *tail*, `[TAIL_START, "")`,
//! and is always empty. Without it, region 1 would have no end. The raw scan of the official Rust
//! client has a bug there: if it reaches a region without an end before its limit, it starts again
//! at the first region.
//!
//! Left out: scheduling, several members, and keyspaces. Project 3 has a scheduler. A client that
//! asks for a keyspace gets UNIMPLEMENTED, because here its keys could collide with those of a
//! client without a keyspace.

mod cluster;
#[cfg(feature = "server")]
mod etcd;
#[cfg(feature = "server")]
mod holds;
mod ledger;
mod query;
mod regions;
mod safe_points;
#[cfg(feature = "server")]
mod service;
mod tso;

pub use cluster::{Cluster, Placed, TIKV_VERSION, Topology};
#[cfg(feature = "server")]
pub(crate) use etcd::shared_with_etcd;
#[cfg(feature = "server")]
pub use etcd::{SAFE_POINT_KEY, for_pd, with_etcd};
pub use ledger::{Entry, Ledger};
pub use query::query_region;
pub use regions::{RegionReader, SoloRegions};
pub use safe_points::{SafePoints, barrier, check_new_hold};
#[cfg(feature = "server")]
pub use service::{PdLeader, PdService, answer_queries};
pub use tso::{Answer, Tso, WINDOW_MS};
