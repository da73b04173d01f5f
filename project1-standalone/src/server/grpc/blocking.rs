//! Runs long calls on separate threads.
//!
//! A read from the disk blocks its thread, and tokio cannot run anything else there in the
//! meantime. For one key that is short. A scan of ten thousand values takes many milliseconds.
//! tokio has one thread per core, so a few such scans would block all other requests, and also
//! Raft's messages and ticks.
//!
//! So scans and calls with many keys run on tokio's threads for blocking work, at most
//! [`MAX_LONG_CALLS`] of them at a time. Further ones wait for a free slot. The limit is higher
//! than the number of cores, because a call also waits here until its region has a leader. Calls to
//! other regions must be able to run meanwhile.
//!
//! A portion of a scan can have 64 MiB before its connection's budget counts it. So only a few of
//! these threads read at the same moment; see [`few_at_once`].

use std::future::{Future, poll_fn};
use std::num::NonZero;
use std::pin::pin;
use std::sync::LazyLock;
use std::task::Poll;
use std::{mem, thread};

use futures_util::future::BoxFuture;
use tokio::runtime::Handle;
use tokio::sync::Semaphore;

use crate::{Error, Result};

/// The maximum number of long calls that run at the same time in this process.
const MAX_LONG_CALLS: usize = 64;

/// The number of scans that may read at the same moment, unless the machine has more cores.
const MIN_SCAN_PERMITS: usize = 4;

static LONG_CALL_PERMITS: LazyLock<Semaphore> = LazyLock::new(|| Semaphore::new(MAX_LONG_CALLS));

static SCAN_PERMITS: LazyLock<Semaphore> = LazyLock::new(|| {
    Semaphore::new(thread::available_parallelism().map_or(1, NonZero::get).max(MIN_SCAN_PERMITS))
});

tokio::task_local! {
    /// Set inside the futures that [`on_blocking_thread`] runs.
    static ON_BLOCKING_THREAD: ();
}

/// Returns true if the caller already runs on a separate thread.
pub(super) fn is_blocking_thread() -> bool {
    ON_BLOCKING_THREAD.try_with(|()| ()).is_ok()
}

/// Runs a long call on a thread for blocking work. Call it on a tokio runtime.
///
/// If the client disconnects while the call waits for a free slot, the call does not start. A call
/// that has started runs to its end.
///
/// # Errors
/// [`Error::Io`] if the call panicked, which is a bug in this program.
pub(crate) async fn on_blocking_thread<T: Send + 'static>(
    read: impl Future<Output = T> + Send + 'static,
) -> Result<T> {
    // If calls that have a slot waited for a second one, all of them could wait forever.
    if is_blocking_thread() {
        return Ok(read.await);
    }
    let turn = LONG_CALL_PERMITS.acquire().await;
    let runtime = Handle::current();
    let done = tokio::task::spawn_blocking(move || {
        let done = runtime.block_on(ON_BLOCKING_THREAD.scope((), read));
        drop(turn);
        done
    });
    done.await.map_err(|panic| Error::Io {
        doing: "finish a long call",
        what: format!("this is a bug: {panic}"),
    })
}

/// Runs a read whose answer may be large on a separate thread, as one of the few.
pub(in crate::server) async fn as_scan<T: Send + 'static>(
    read: BoxFuture<'static, T>,
) -> Result<T> {
    // A long request is already one of the few, and must not wait for a second place.
    if is_blocking_thread() { Ok(read.await) } else { on_blocking_thread(few_at_once(read)).await }
}

/// Runs `read`, but only while it is one of the [`MIN_SCAN_PERMITS`]. While `read` waits for
/// something else, such as a leader, it is not one of them.
pub(super) async fn few_at_once<T>(read: impl Future<Output = T>) -> T {
    let mut read = pin!(read);
    loop {
        let reading = SCAN_PERMITS.acquire().await;
        if let Poll::Ready(done) = poll_fn(|cx| Poll::Ready(read.as_mut().poll(cx))).await {
            return done;
        }
        drop(reading);
        // Sleep until `read` wakes this task.
        let mut was_woken = false;
        poll_fn(
            |_| if mem::replace(&mut was_woken, true) { Poll::Ready(()) } else { Poll::Pending },
        )
        .await;
    }
}
