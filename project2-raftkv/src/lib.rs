//! Project 2: one region, replicated by Raft.
//!
//! This is project 1's storage behind a replicated log. The handlers of the raw API run unchanged
//! on top of it, because [`RaftStorage`] also implements `standalone::Storage`. The modules, from
//! the client inwards:
//!
//! | module | content |
//! |---|---|
//! | [`storage`] | turns a call into a request with a callback |
//! | [`store`] | the loop: rounds, effects in a safe order, held requests |
//! | [`peer`] | one replica: proposals, reads, and the work that consensus requests |
//! | [`node`] | the interface to consensus (`raftcore`) |
//! | [`peer_storage`] | a peer's state on disk: creation, restart, destruction |
//! | [`log_store`] | the log's file, shared by all peers of a store |
//! | [`apply`] | turns committed entries into data |
//! | [`snapshot`] | sends the data to a peer that needs truncated entries |
//! | `server` | threads, sockets and the program (feature `server`, on by default) |
//! | [`observer`], [`region`], [`cmd`], [`keys`], [`callback`] | small shared modules |
//!
//! # One write
//!
//! `RawPut(k, v)` arrives at the leader, store 1. The handler makes a batch of one `Modify`.
//! [`RaftStorage`] turns it into a `RaftCmdRequest` and puts it into the store's inbox.
//! [`store::Store::request`] passes it to [`peer::Peer::propose`]. This function checks that the
//! peer leads and that the key is in the region. Then it appends an entry to the log in memory, for
//! example entry 9 in term 6, and keeps the callback under (9, 6). Then [`store::Store::poll`] runs
//! a round:
//!
//! ```text
//!   1. Send      n1@6 -> n2, n3 Append base=8@6 [9@6]      before store 1's own write
//!   2. WriteLog  [9@6], last_index = 9                     one fsync for everything in the round
//!      ... log_written: consensus counts this store's copy
//!      ... n2@6 -> n1 Accept 9: a majority has entry 9, so it is committed
//!   3. WriteKv   {k = v, applied = 9}                      no fsync: the log still has the entry
//!   4. Answer    (9, 6) is ours and applied                the client gets its answer
//!      ... kv_written: readers see the value
//! ```
//!
//! Step 1 comes before step 2, so that the disks of all stores write in parallel. A read that
//! arrives between step 4 and `kv_written` waits, so every client can read its own write.
//!
//! # One crash
//!
//! The power fails right after step 4. The log has entry 9, because step 2 was synced (in
//! `raft.wal`, or in `raft.redb` behind it). `kv.redb` returns to its last synced commit, for
//! example applied = 7. On restart, [`peer_storage::open`] finds a log up to 9 and data up to 7. It
//! takes the larger commit index of the two files, and the peer starts as a follower. When it
//! learns from the leader that 9 is committed, it applies 8 and 9 again, with the same result.
//!
//! If the power had failed before step 2 was synced, *this store* would have lost entry 9. But then
//! its copy had not counted toward the majority, so entry 9 was acknowledged only if both other
//! stores have it.
//!
//! # Rules
//!
//! - R1: an entry is applied only when it is durable in this store's log.
//! - R2: the log and the apply state each have a commit index. On restart, the larger one counts.
//! - R3: a change of a region or of its peer's state is durable before anything depends on it.
//! - R4: log entries are removed only after a durable commit of the truncated state that covers
//!   them.
//! - R5: the data is synced every second, every 32 MiB, or when the log waits to be truncated.
//!
//! Left out: several regions, membership changes, and a scheduler (project 3); transactions
//! (project 4).

#![deny(missing_docs)]

pub mod apply;
pub mod callback;
pub mod cmd;
mod error;
pub mod keys;
pub mod log_store;
pub mod node;
pub mod observer;
pub mod openings;
pub mod peer;
pub mod peer_storage;
pub mod region;
#[cfg(feature = "server")]
pub mod server;
pub mod snapshot;
pub mod storage;
pub mod store;

pub use error::{Error, Refusal, Result};
pub use storage::RaftStorage;
pub use store::Store;
