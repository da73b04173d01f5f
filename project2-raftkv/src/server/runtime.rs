//! The threads and the memory allocator of a process that runs one store.

use std::num::NonZero;
use std::thread;

use tokio::runtime::{Builder, Runtime};
use tokio::sync::oneshot;

use crate::{Error, Result};

// A store allocates messages on one thread and frees them on another. glibc's allocator is slow at
// this. mimalloc is written in C, and on these targets Rust already needs a C compiler to link.
/// The allocator for a store's `#[global_allocator]`.
#[cfg(all(target_os = "linux", target_env = "gnu"))]
pub use mimalloc::MiMalloc as Allocator;
/// The allocator for a store's `#[global_allocator]`.
#[cfg(not(all(target_os = "linux", target_env = "gnu")))]
pub use std::alloc::System as Allocator;

/// Returns the number of threads for sockets. One core is left for the loop and the log writer.
fn socket_threads() -> usize {
    thread::available_parallelism().map_or(1, NonZero::get).saturating_sub(1).max(1)
}

fn failed(error: std::io::Error) -> Error {
    Error::System { doing: "start the runtime", what: error.to_string() }
}

/// Creates a multi-threaded runtime for the sockets of a store. On two cores, [`block_on`] is
/// faster.
///
/// # Errors
/// The threads cannot be started.
pub fn runtime() -> Result<Runtime> {
    Builder::new_multi_thread()
        .worker_threads(socket_threads())
        .enable_all()
        .build()
        .map_err(failed)
}

/// Runs the main future of a store's process on this thread, and its tasks on other threads. The
/// tasks must not use `block_in_place`.
///
/// On two cores, one thread runs all tasks, including the loop; see [`spawn`](super::spawn). It
/// uses tokio's single-threaded scheduler, which runs tasks in the order in which they were woken.
/// So the answers of a round reach a connection together and share one write. The multi-threaded
/// scheduler runs the newest task first, and writes each answer separately.
///
/// # Errors
/// The threads cannot be started.
pub fn block_on<T>(main: impl Future<Output = T>) -> Result<T> {
    if socket_threads() > 1 {
        return Ok(runtime()?.block_on(main));
    }
    on_one_thread(main)
}

fn on_one_thread<T>(main: impl Future<Output = T>) -> Result<T> {
    let runtime = Builder::new_current_thread().enable_all().build().map_err(failed)?;
    thread::scope(|scope| {
        // The thread ends when `_running` is dropped, also after a panic of `main`.
        let (_running, ended) = oneshot::channel::<()>();
        let sockets = thread::Builder::new().name("sockets".into());
        sockets.spawn_scoped(scope, || runtime.block_on(ended)).map_err(failed)?;
        // `main` has its own thread, because it blocks for seconds while it opens large files.
        Ok(runtime.handle().block_on(main))
    })
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn tasks_and_timers_run_while_the_main_future_blocks() {
        let (sender, receiver) = std::sync::mpsc::channel();
        let received = on_one_thread(async {
            tokio::spawn(async move {
                tokio::time::sleep(Duration::ZERO).await;
                sender.send(7).unwrap();
                // This task must not keep the process alive.
                std::future::pending::<()>().await;
            });
            receiver.recv_timeout(Duration::from_secs(60))
        });
        assert_eq!(received.unwrap(), Ok(7));
    }
}
