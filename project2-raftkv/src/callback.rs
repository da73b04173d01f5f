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
use std::sync::{Arc, Mutex, PoisonError};
use std::task::{Context, Poll, Waker};

enum State<T> {
    Open(Option<Waker>),
    /// Contains `None` after the callback was dropped or the answer was taken.
    Closed(Option<T>),
}

// The two ends are used by two threads, so there is a lock. It is held while one value is moved,
// and never during a wake-up.
type Shared<T> = Arc<Mutex<State<T>>>;

/// The end that sends the answer.
#[derive(Debug)]
pub struct Callback<T>(Option<Shared<T>>);

/// The end that waits. It is a future of the answer, or of `None` if the callback was dropped
/// without one.
#[derive(Debug)]
pub struct Waiter<T>(Shared<T>);

impl<T> std::fmt::Debug for State<T> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self {
            State::Open(_) => "open",
            State::Closed(Some(_)) => "answered",
            State::Closed(None) => "abandoned or taken",
        })
    }
}

/// Creates a callback and its waiter.
pub fn callback<T>() -> (Callback<T>, Waiter<T>) {
    let shared = Arc::new(Mutex::new(State::Open(None)));
    (Callback(Some(shared.clone())), Waiter(shared))
}

impl<T> Callback<T> {
    /// Sends the answer and consumes the callback.
    pub fn complete(mut self, answer: T) {
        if let Some(shared) = self.0.take() {
            close(&shared, Some(answer));
        }
    }
}

impl<T> Drop for Callback<T> {
    fn drop(&mut self) {
        if let Some(shared) = self.0.take() {
            close(&shared, None);
        }
    }
}

fn close<T>(shared: &Shared<T>, answer: Option<T>) {
    let before = std::mem::replace(
        &mut *shared.lock().unwrap_or_else(PoisonError::into_inner),
        State::Closed(answer),
    );
    // Wake without the lock, because `wake` runs foreign code.
    if let State::Open(Some(waker)) = before {
        waker.wake();
    }
}

impl<T> Waiter<T> {
    /// Returns the answer if it has arrived. Further calls return `Some(None)`.
    pub fn try_take(&mut self) -> Option<Option<T>> {
        match &mut *self.0.lock().unwrap_or_else(PoisonError::into_inner) {
            State::Open(_) => None,
            State::Closed(answer) => Some(answer.take()),
        }
    }
}

impl<T> Future for Waiter<T> {
    type Output = Option<T>;

    fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<T>> {
        match &mut *self.0.lock().unwrap_or_else(PoisonError::into_inner) {
            State::Open(waker) => {
                *waker = Some(cx.waker().clone());
                Poll::Pending
            }
            State::Closed(answer) => Poll::Ready(answer.take()),
        }
    }
}
