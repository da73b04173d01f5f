//! Failpoints: named places where a test can make a real store crash, wait or slow down. The names
//! are those of TiKV's tests.
//!
//! The simulator can crash a store between any two effects. Failpoints do this for the real binary,
//! with its threads, files and sockets:
//!
//! ```sh
//! cargo build -p multiraft --features failpoints --bin multiraft-store-failpoints
//! FAILPOINTS='raft_after_save=100*off->return' multiraft-store-failpoints ...
//! ```
//!
//! This store passes the failpoint a hundred times and crashes at the next pass. `return` aborts
//! the process at once, like `kill -9`. The crate `fail` defines the other actions: `pause`,
//! `sleep(MILLISECONDS)`, `print`, `panic` and `25%ACTION`. Without the feature, neither this code
//! nor that crate is compiled.
//!
//! | name | where | state of the disk at that point |
//! |---|---|---|
//! | `raft_before_save` | the log writer, before a commit | messages of the round may have left; its entries are not on the disk |
//! | `raft_after_save` | the log writer, after the commit | entries and votes that no other node knows of |
//! | `on_handle_apply` | before a commit of the data | committed entries, not applied |
//! | `raft_between_save` | the data writer, after a durable commit | a split, a change or a tombstone, without the log writes that depend on it |
//! | `apply_before_split` | a split was executed, in memory | nothing of the split |
//! | `apply_after_split` | the split is durable, its new peers exist | both regions; no raft state of the new one |
//! | `region_gen_snap` | the region worker, after building a snapshot | nothing new |
//! | `region_apply_snap` | the region worker, before installing a snapshot | the snapshot's parts |

/// Runs the action that is configured for this failpoint.
#[cfg(feature = "failpoints")]
pub(crate) fn reached(name: &str) {
    fail::fail_point!(name, |_| die(name));
}

#[cfg(feature = "failpoints")]
fn die(name: &str) {
    tracing::error!(name, "the failpoint ends the process here");
    std::process::abort()
}

/// Does nothing: failpoints are not compiled in.
#[cfg(not(feature = "failpoints"))]
pub(crate) fn reached(_: &str) {}
