//! A callback that is completed exactly once.
//!
//! The caller of an operation keeps a [`Waiter`], which is a future. The [`Callback`] travels with
//! the request. Completing a callback consumes it, so there cannot be two answers. If a callback is
//! dropped without an answer, for example with a destroyed peer, the waiter completes with `None`.
//! The caller must treat this as an unknown outcome. So no waiter waits forever, and none gets a
//! wrong answer.
//!
//! This module needs no async runtime. In the server, tokio polls the waiter. In a test, the
//! executor of `sim` does.

use std::future::Future;
use std::pin::Pin;
use std::task::{Context, Poll};

use futures_channel::oneshot;

/// The end that sends the answer.
#[derive(Debug)]
pub struct Callback<T>(oneshot::Sender<T>);

/// The end that waits. It is a future of the answer, or of `None` if the callback was dropped
/// without one.
#[derive(Debug)]
pub struct Waiter<T>(oneshot::Receiver<T>);

/// Creates a callback and its waiter.
pub fn callback<T>() -> (Callback<T>, Waiter<T>) {
    let (sender, receiver) = oneshot::channel();
    (Callback(sender), Waiter(receiver))
}

impl<T> Callback<T> {
    /// Sends the answer and consumes the callback.
    pub fn complete(self, answer: T) {
        // The caller may have stopped waiting.
        let _ = self.0.send(answer);
    }
}

impl<T> Waiter<T> {
    /// Returns the answer if it has arrived. Further calls return `Some(None)`.
    pub fn try_take(&mut self) -> Option<Option<T>> {
        self.0.try_recv().map_or(Some(None), |answer| answer.map(Some))
    }
}

impl<T> Future for Waiter<T> {
    type Output = Option<T>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<T>> {
        Pin::new(&mut self.0).poll(cx).map(Result::ok)
    }
}
