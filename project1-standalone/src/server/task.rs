//! One type for the background tasks of all servers.

use futures_util::future::BoxFuture;

/// Prepares a future for `spawn`. tokio's code for a task is compiled four times for each type of
/// future, and a student waits for that after each edit. The box costs one allocation, so the tasks
/// of single requests do without it.
pub fn task(work: impl Future<Output = ()> + Send + 'static) -> BoxFuture<'static, ()> {
    Box::pin(work)
}
