//! The decisions of the transactional calls (stages 4B and 4C).
//!
//! In Percolator, a transaction writes many keys on many machines, but a single key decides it: its
//! *primary*. First, the client locks every key and stores the new value beside the lock
//! (*prewrite*). Then it replaces the primary's lock with a commit record. With this one write, the
//! transaction is committed. The other locks now count as commit records: a client that finds one
//! asks for the status at the primary and commits the key.
//!
//! ```text
//!            a (primary)         b                    c
//! prewrite   lock@10, value      lock@10 -> a         lock@10 -> a
//! commit     write@12 (10)       lock@10 -> a         lock@10 -> a      <- committed from here on
//! later      write@12 (10)       write@12 (10)        write@12 (10)
//! ```
//!
//! Each command is a plain function. It takes a reader and a request, and returns changes and a
//! response. It never waits, holds no latches and reads no clock; [`TxnApi`](crate::TxnApi) takes
//! care of latches, the storage and waiting. So you can read and test a command on its own.
//!
//! | file | commands |
//! |---|---|
//! | `get.rs` | Get, BatchGet |
//! | `scan.rs` | Scan |
//! | `isolation.rs` | these reads with the isolation level *read committed* |
//! | `prewrite.rs` | Prewrite |
//! | `prewrite/`, `prewrite_pessimistic.rs` | its extensions, such as async commit |
//! | `repeat.rs` | a Prewrite whose first answer was lost |
//! | `commit.rs` | Commit |
//! | `rollback.rs` | BatchRollback, Cleanup |
//! | `rollback/pessimistic.rs` | PessimisticRollback |
//! | `status.rs` | CheckTxnStatus, TxnHeartBeat |
//! | `status/` | CheckSecondaryLocks, and outdated pessimistic locks |
//! | `resolve.rs` | ResolveLock, ScanLock |
//! | `pessimistic.rs` | PessimisticLock |
//! | `finish.rs` | the outcome of an async-commit transaction whose client is gone |
//! | `gc.rs` | GC, DeleteRange |
//! | `portion.rs`, `answer.rs` | limits for the size of a batch and of a response |
//! | `inspect.rs` | MvccGetByKey |
//!
//! # Invariants
//!
//! - *All or nothing.* A command that returns an error changes nothing. (If a call covers more keys
//!   than fit into a log entry, it runs one command for each portion of the keys: see
//!   `portion.rs`.)
//! - *Idempotent, in any order.* Messages can arrive twice, late, or after a message that
//!   contradicts them. After a rollback, a prewrite of the same transaction always fails. After a
//!   commit, a rollback always fails, and a second commit succeeds without changes. The records in
//!   `write` make this possible.
//! - *TiKV's errors.* Official clients act on the variant of the `KeyError`.

mod answer;
mod commit;
mod errors;
mod finish;
mod gc;
mod get;
mod inspect;
mod isolation;
mod pessimistic;
mod portion;
mod prewrite;
mod prewrite_pessimistic;
mod repeat;
mod resolve;
mod rollback;
mod rules;
mod scan;
mod status;

use standalone::Modify;

pub use commit::commit;
pub(crate) use errors::{
    conflict, locked, pessimistic_lock_not_found, primary_mismatch, txn_not_found,
};
pub use finish::{
    Fate, TxnOutcome, absent_primary, async_fate, async_primary, is_outlived, outlived,
};
pub use gc::{Garbage, collect, delete_range, garbage};
pub use get::{batch_get, get, point_get, read};
pub use inspect::mvcc_info;
pub(crate) use isolation::{WithoutLocks, check_unchanged};
pub(crate) use pessimistic::is_fair;
pub use pessimistic::{Locking, pessimistic_lock, reads_values};
pub use portion::{PORTION_BYTES, PORTION_KEYS, entry_len};
pub use prewrite::{keys_read, prewrite};
pub(crate) use repeat::unless_repeated;
pub use resolve::{FoundLocks, locks_from, resolve_lock, scan_lock};
pub use rollback::{batch_rollback, cleanup, pessimistic_rollback};
pub(crate) use rules::PrewriteRules;
pub use scan::{scan, scan_range};
pub(crate) use status::{GRACE_MS, has_no_trace, is_young, not_there_yet};
pub use status::{
    check_secondary_locks, check_txn_status, let_reader_pass, remove_outdated_lock, txn_heart_beat,
};

/// The result of a command: its changes, and the response to send once they are durable.
#[derive(Debug)]
pub struct Decided<R> {
    /// One batch of changes, in order. If it is empty, there is nothing to write.
    pub modifies: Vec<Modify>,
    pub response: R,
}

impl<R> Decided<R> {
    /// Creates a result with changes.
    pub fn new(modifies: Vec<Modify>, response: R) -> Self {
        Decided { modifies, response }
    }

    /// Creates a result without changes.
    pub fn only(response: R) -> Self {
        Decided { modifies: Vec::new(), response }
    }
}
