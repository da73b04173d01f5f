//! The server around a [`Store`](super::Store): its threads, its sockets and the machine's clock.
//! The store itself uses none of them.
//!
//! ```text
//!   clients ──gRPC──> a service on `RaftStorage` ──────────┐ inbox (bounded)        ┌──> log writer thread ──> raft.wal, raft.redb
//!   stores ───gRPC──> StoreService ────────────────────────┴──> loop: Store ────────┼──> kv writer thread ───> kv.redb
//!   stores <──gRPC── Transport: three queues and streams per store <────────────────┼──> region worker thread ─> kv.redb
//!   scheduler <──gRPC── Reports: heartbeats out, operators and ids in <─────────────┘
//! ```
//!
//! - [`StoreServer`]: the process of a store.
//! - `identity`: the store's id. The scheduler assigns it once; the disk stores it.
//! - `record`, `stamps`: the store's file about its cluster, which is used to detect an older copy
//!   or a twin of the store, and to rebuild a lost scheduler.
//! - `cluster_clock`: the time by which raw values expire, even if this machine's clock is off.
//! - `replace`: instructions for replacing a store that has lost data.
//! - `driver`: passes inputs to the store and carries out its effects. The loop, the log writer,
//!   the transport and the service between stores are project 2's (`raftkv::server`). They do not
//!   depend on the number of regions.
//! - `pace`: slows the ticks of the regions while the store cannot keep up with them.
//! - `lags`: finds the copies that stay behind their leader.
//! - `neighbours`: the addresses of other stores, and the check that they belong to the cluster.
//! - `pd`: the connection to the scheduler, which checks every answer.
//! - `pd_client`: heartbeats to the scheduler, and its operators.
//! - `start`: starts the server. [`StoreServer::start`] gets a function that builds the service for
//!   clients on the replicated storage. So project 4 can serve more than raw calls.
//! - `leave`: hands the leaderships over before the server stops.
//! - `status`: pages for people and for Prometheus. The caller that starts a store may add more
//!   pages ([`Served`]).
//! - `space`, `intake`: the writes that a store delays or refuses when its disk fills.
//! - `spare`: a file whose space lets the store start on a full disk.
//! - `links`: the links that the playground has cut.
//!
//! # Queues
//!
//! The queues are those of project 2's server (`raftkv::server`). One more leads to the scheduler,
//! and holds 4096 reports. A further report is dropped, because the next heartbeat repeats it.

mod clocks;
mod cluster_clock;
mod commits;
mod config;
mod driver;
mod identity;
mod intake;
mod lags;
mod leader;
mod leave;
mod links;
mod neighbours;
mod pace;
mod pd;
mod pd_client;
pub(crate) mod record;
mod replace;
mod space;
mod spare;
mod stamps;
mod start;
mod status;

pub use cluster_clock::ClusterClock;
pub use config::{Flags, Settings};
pub use driver::{Inputs, Order};
pub use identity::{has_store, reserve_id, stored_id};
pub use links::Links;
pub use neighbours::Stores;
pub(crate) use neighbours::running_stamp;
pub use pace::WAY_OUT_OF_OVERLOAD;
pub use pd::{Pd, PdAnswer, PdError};
pub use record::has_seen_later_state;
pub use replace::{CorruptStore, OlderCopy};
pub use space::{WAY_OUT, way_out_when_full};
pub use start::{Clients, Handles, Served, StoreServer};
