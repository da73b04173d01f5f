//! The server program: sockets, threads, and the machine's clock.
//!
//! The rest of this crate makes decisions and does not wait by itself. All waiting is in this
//! module. The server is a stack of small parts, and each part knows only the one below it:
//!
//! ```text
//!   official client ── gRPC ──┬── TikvService ─ RawApi ─ SoloRegions ─┐
//!                             └── PdService ── Cluster, Tso, Ledger ──┤
//!                                                       GroupCommit ──┴─ StandaloneStorage ─ Engine
//! ```
//!
//! - [`net`]: listens on an address and serves gRPC, with the settings that all our servers share.
//! - [`ServiceRouter`]: several gRPC services on one address. Every address serves `health`, and
//!   `unserved` names the calls that no service handles.
//! - [`TimeLimit`]: ends a call when the client's time limit expires.
//! - [`TikvService`]: the store's service over any [`Storage`](crate::Storage). It knows neither
//!   regions nor disks, so it also works with a replicated storage.
//! - [`with_commands`]: many calls over one stream, as the Go client sends them.
//! - `admission`: checks each request before it is decoded. `wire` reads its bytes, `weight` counts
//!   its items, and `budget` bounds the memory of its connection. A handler sees this as a [`Call`].
//! - [`Pairs`]: keeps large answers in their encoded form.
//! - [`on_blocking_thread`]: runs scans and calls with many keys on separate threads.
//! - [`DataDir`]: locks the data directory for one process, and checks that its files are complete
//!   and their format is known.
//! - [`GroupCommit`]: one fsync for many waiting writes.
//! - [`Holes`]: the unwritten holes, which a server must not call.
//! - [`start_log`]: a log that never holds up the server.
//! - [`expiry`]: warns before a certificate expires.
//! - [`Stop`]: the switch that starts an orderly shutdown.
//! - [`exit_on_panic`] and [`damage_of`]: a server that cannot work ends.
//! - [`Standalone`]: the complete server of project 1.
//!
//! # Shutdown
//!
//! On ctrl-c or SIGTERM the listeners close and streams without an end (timestamps) are ended.
//! Accepted calls get their answers, within [`net::GRACE`]. Then the write queue accepts no more
//! writes and commits those that it has. Finally redb closes its file, so that the next start needs
//! no repair. A `kill -9` skips all of this and loses no acknowledged write. The orderly shutdown
//! saves time and is not needed for safety.
//!
//! Left out: metrics, and TiKV's pool of read threads with
//! priorities. This server does not encrypt its connections, and listens on loopback by default.
//! The stores and the scheduler of later projects can use [`Security`].

mod admission;
mod batch;
mod blocking;
mod budget;
#[cfg(feature = "tls")]
mod certificate;
mod clock;
mod data_dir;
pub mod expiry;
mod failures;
mod group_commit;
mod health;
mod holes;
mod log;
pub mod net;
mod pairs;
mod router;
mod security;
mod service;
mod signal;
mod socket;
mod standalone;
mod stop;
mod task;
mod time_limit;
mod unserved;
mod weight;
mod wire;

pub use batch::{Commands, answer_commands, unserved, with_commands};
pub use blocking::on_blocking_thread;
pub use budget::Call;
pub use clock::SystemClock;
pub use data_dir::{DataDir, Layout, lost_file};
pub use failures::{damage_of, exit_on_panic, with_causes};
pub use group_commit::{GROUP_BYTES, GROUP_WRITES, GroupCommit, QUEUE};
pub use holes::Holes;
pub use log::{log_filter, start_log};
pub use pairs::Pairs;
pub use router::{GrpcService, ServiceRouter};
pub use security::{Security, SecurityFlags};
pub use service::{MAX_REQUEST_LEN, TikvService};
pub use signal::interrupted;
pub use standalone::{Config, Standalone, open};
pub use stop::{Beats, Stop};
pub use task::task;
pub use time_limit::TimeLimit;

#[allow(deprecated)]
pub use crate::former::server::*;
