//! Many versions of each key, in three column families (stage 4A).
//!
//! A plain store keeps one value per key, so a write destroys the old value, which a reader may
//! still need. Here, nothing is overwritten. Each write adds a *version* with the timestamp of its
//! commit. A reader at a timestamp takes the newest version at or below that timestamp. So later
//! writes do not affect the reader, and repeated reads return the same values.
//!
//! ```text
//! column family   key                        value
//! lock            x enc(key)                 Lock    at most one: a write is in progress
//! write           x enc(key) !commit_ts      Write   one for each commit and each rollback
//! default         x enc(key) !start_ts       bytes   the value, unless it is short
//! ```
//!
//! - [`key`]: turns a user's key and a timestamp into an engine key. Engine keys sort by user key,
//!   and the versions of one key sort from the newest to the oldest.
//! - [`Lock`] and [`Write`]: the records in `lock` and `write`, encoded like TiKV's. Values of up
//!   to 255 bytes are stored in the record itself, which saves readers a second lookup.
//! - [`MvccTxn`]: collects the changes of a command.
//! - [`MvccReader`]: answers questions about one key. [`Scanner`]: iterates over many keys.
//!
//! # Invariants
//!
//! - A key has at most one lock. Only the transaction that holds it can commit the key.
//! - Each value in `default` belongs to a lock or a `Put` record with the same `start_ts`. Any
//!   other value is garbage.
//! - Each `(key, commit_ts)` has at most one record. A rollback is recorded at its own `start_ts`.
//!   If another transaction's commit is already there, the rollback *overlaps* it and becomes a
//!   flag on that record.
//! - A transaction has at most one record on a key, a commit or a rollback. The record never
//!   changes from one to the other.
//!
//! # Left out
//!
//! - TiKV collapses the rollback records of a key into the last one. Ours stay until garbage
//!   collection. The server hides them from readers (`server/tracked`).
//! - TiKV stores hints to the last `Put` or `Delete`, to skip long runs of `Lock` and `Rollback`
//!   records. Our readers step over each record.
//! - TiKV collects garbage inside RocksDB's compaction and needs *GC fences* to protect overlapped
//!   records. Our collection runs as a command, under latches.

mod codec;
pub mod key;
mod lock;
mod reader;
mod scanner;
mod txn;
mod write;

pub use lock::{Lock, LockKind};
pub use reader::{MvccReader, Reading, Record};
pub use scanner::{Found, Scanner};
pub use txn::MvccTxn;
pub use write::{Write, WriteKind};

/// The longest value that is stored in the record itself, in bytes.
pub const SHORT_VALUE_MAX: usize = 255;
