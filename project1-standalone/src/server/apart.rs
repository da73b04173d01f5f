//! Runs long reads on separate threads.
//!
//! A read from the disk blocks its thread, and tokio cannot run anything else there in the
//! meantime. For one key that is short. A scan of ten thousand values takes many milliseconds.
//! tokio has one thread per core, so a few such scans would block all other requests, and also
//! Raft's messages and ticks.
//!
//! So scans run on tokio's threads for blocking work, at most [`AT_ONCE`] of them at a time,
//! because each may hold an answer of 64 MiB. Further scans wait for a free slot. The limit is
//! higher than the number of cores, because a scan also waits here until its region has a leader.
//! Scans of other regions must be able to run meanwhile.

use std::future::Future;
use std::sync::LazyLock;

use tokio::runtime::Handle;
use tokio::sync::Semaphore;

use crate::{Error, Result};

/// The maximum number of scans that run at the same time in this process.
const AT_ONCE: usize = 64;

static TURNS: LazyLock<Semaphore> = LazyLock::new(|| Semaphore::new(AT_ONCE));

/// Runs a long read on a thread for blocking work. Call it on a tokio runtime.
///
/// If the client disconnects while the read waits for a free slot, the read does not start. A read
/// that has started runs to its end.
///
/// # Errors
/// [`Error::Io`] if the read panicked, which is a bug in this program.
pub async fn apart<T: Send + 'static>(read: impl Future<Output = T> + Send + 'static) -> Result<T> {
    let turn = TURNS.acquire().await;
    let runtime = Handle::current();
    let done = tokio::task::spawn_blocking(move || {
        let done = runtime.block_on(read);
        drop(turn);
        done
    });
    done.await.map_err(|panic| Error::Io {
        doing: "finish a scan",
        what: format!("this is a bug: {panic}"),
    })
}
