//! The server program: gRPC, threads and the machine's clock, around the handlers.
//!
//! - [`TxnService`]: `tikvpb.Tikv` with the transactional calls. It wraps project 1's service for
//!   the raw calls.
//! - [`start_store`]: starts a store of a cluster, which is project 3's store with this service.
//! - `leaderships`: the regions that the store leads, and whether `max_ts` covers their earlier
//!   reads.
//! - `gc`: collects garbage in these regions, up to the scheduler's safe point.
//! - `tracked`: lets readers skip the rollbacks of hot keys, and `gc` skip idle regions.
//! - `remote_regions`: calls to the leaders of other regions, over `connections`.
//! - `detours`: sends such calls through a third store, if a link is cut.
//! - `deadlocks`: fetches the waits of other stores.
//! - `horizon`: the highest timestamp that the oracle can have issued.
//! - `last_timestamp`: the largest timestamp that the scheduler gave to this store. It protects
//!   against a scheduler that was restored from an older copy.
//! - `regions`: calls about regions, such as a split.
//! - `shortage`: the writes that a store refuses while it is short of disk space.
//! - `large_reads`: scans and batch gets with large answers.
//! - `measured`: the duration of client calls.
//! - `held`: gauges for the memory of requests and leaderships.
//! - `availability`: the regions that answer a read.
//! - [`Watch`]: the state of a running store, for the dashboard and for debugging.
//! - [`Playground`]: a scheduler and some stores in one process, for `tinykv playground`.
//! - [`start_solo`]: one store on one disk without a Raft log, with project 1's PD, for `tinykv
//!   playground --stores 1`. It needs only projects 1 and 4, so it runs before projects 2 and 3 are
//!   written.
//! - [`Part`]: the stages that each part of the program needs.
//! - [`TokioTimer`]: timers for the handlers.
//!
//! To use another storage, create a [`TxnApi`](crate::TxnApi) over it and pass that to the service.
//! If its leadership can change, use [`Concurrency::in_cluster`](crate::Concurrency::in_cluster),
//! and report the changes to a clone of it.

mod availability;
mod cluster;
mod connections;
mod deadlocks;
mod detours;
mod gc;
mod held;
mod horizon;
mod large_reads;
mod last_timestamp;
mod leaderships;
pub mod measured;
mod playground;
mod regions;
mod remote_regions;
mod service;
mod shortage;
mod solo;
mod stages;
mod timer;
mod tracked;
mod watch;

pub use availability::ANSWER_TIMEOUT;
pub use cluster::start_store;
pub use leaderships::timestamp;
pub use playground::{LostStore, Pages, Playground, PlaygroundConfig, Slot, State, unknown_store};
pub use service::TxnService;
pub use solo::start_solo;
pub use stages::Part;
pub use timer::TokioTimer;
pub use watch::Watch;
