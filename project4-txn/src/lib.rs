//! Project 4: transactions over many keys, and the server that official clients connect to.
//!
//! A transaction reads the whole database as of one moment and writes any number of keys, in any
//! region. All of its writes take effect, or none. There is no coordinator that could fail. The
//! state of a transaction is stored beside the data, on one *primary* key that all its locks name
//! (Percolator, 2010).
//!
//! Read the modules from the inside out, which is also the order of the stages:
//!
//! - [`mvcc`] (4A): versions of keys, the records that describe them, and readers. Nothing is
//!   overwritten.
//! - [`commands`] (4B, 4C): the decision of each call, as functions that never wait.
//! - [`TxnApi`]: everything around a command: latches, the storage, waiting for locks.
//! - [`concurrency`]: `max_ts`, the largest timestamp of a read. A store can choose commit
//!   timestamps above it.
//! - [`lock_wait`]: the table of requests that wait for locks, and deadlock detection.
//! - [`client`] (4D): the other half of the protocol, which begins and commits transactions and
//!   resolves the locks of dead ones.
//! - `server` (feature `server`): gRPC, threads, clocks, and the binary `tinykv`.
//! - `workarounds`: what a store does because of one official client's mistake. You can skip it.
//!
//! # Example: the client dies during a transfer
//!
//! A client starts at `start_ts` 10, reads two accounts, and prewrites both, with `alice` as the
//! primary. `alice` has no lock and no commit after 10, so the store adds a lock that holds the new
//! balance. The same happens to `bob`, in another region. The client then takes `commit_ts` 15 and
//! commits `alice`. With this one write, the transfer has happened. Now the client dies.
//!
//! A reader at 20 finds `bob` locked. It must not guess: if the transfer committed at or below 20,
//! the new balance belongs to the reader's snapshot. So it asks for the transaction's status at the
//! primary, `alice`, and learns "committed at 15". It turns the lock on `bob` into a version at 15
//! and reads on.
//!
//! If the client had died before the commit, the same question would have rolled back `alice`, once
//! the lock's time to live had expired. `bob` would have followed. A rollback is final.
//!
//! # Invariants
//!
//! - A transaction sees the versions committed at or before its `start_ts`, and its own writes.
//! - If two transactions overlap in time and write the same key, one of them fails. If each only
//!   *reads* what the other writes, both may commit (write skew). This is snapshot isolation, not
//!   serializability.
//! - An outcome is final: a committed transaction stays committed, and a rolled-back one stays
//!   rolled back.
//!
//! The handlers use only [`standalone::Storage`]. It can be one disk, one replicated region, or
//! many regions.

#![forbid(unsafe_code)]

pub mod api;
pub mod client;
pub mod commands;
pub mod concurrency;
mod error;
pub mod lock_wait;
pub mod mvcc;
#[cfg(feature = "server")]
pub mod server;
pub mod timer;
mod timestamp;
mod workarounds;

pub use api::TxnApi;
pub use concurrency::Concurrency;
pub use error::{Error, Result};
pub use timestamp::TimeStamp;
pub use workarounds::{Caller, Handlers, Workarounds};
