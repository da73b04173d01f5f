//! Latches: at most one holder per key, in the order of the requests.
//!
//! Some handlers read a key and then write a value that depends on the result: compare-and-swap,
//! and later every transaction command. Another handler must not change the key in between. So such
//! a handler first acquires the latches of all its keys.
//!
//! [`Latches::acquire`] adds one ticket to the queue of each key. It adds all of them under one
//! lock, so tickets have the same order in every queue. A ticket holds its latches when it is first
//! in all its queues. This rules out deadlocks: in every queue that two tickets share, the older
//! one is in front.
//!
//! # Invariants
//!
//! - At most one ticket holds a key, and tickets get a key in the order of their requests.
//! - A dropped guard leaves no entry in any queue, and neither does a future that is dropped while
//!   it waits.
//!
//! A latch lives in memory and lasts for one command. Do not confuse it with a transaction's lock,
//! which is stored data. TiKV hashes keys into a fixed number of slots. That needs less memory, but
//! two different keys may wait for each other.

use std::collections::{BTreeMap, VecDeque};
use std::future::Future;
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, Waker};

type Ticket = u64;

#[derive(Default)]
struct Queues {
    next_ticket: Ticket,
    by_key: BTreeMap<Vec<u8>, VecDeque<Ticket>>,
    wakers: BTreeMap<Ticket, Waker>,
}

/// The latches of a store. Clones share them.
#[derive(Clone, Default)]
pub struct Latches {
    // A mutex, because handlers run on several threads. It is held for a few map operations, and
    // never across an await.
    queues: Arc<Mutex<Queues>>,
}

impl Latches {
    /// Creates latches without holders.
    pub fn new() -> Self {
        Self::default()
    }

    /// Requests the latches of all `keys`. The future completes when it holds all of them. The
    /// request joins the queues during this call, even if the future is polled later. `keys` may
    /// contain duplicates.
    pub fn acquire<'k>(&self, keys: impl IntoIterator<Item = &'k [u8]>) -> Acquire {
        let mut keys: Vec<Vec<u8>> = keys.into_iter().map(<[u8]>::to_vec).collect();
        keys.sort_unstable();
        keys.dedup();
        let mut queues = lock(&self.queues);
        let ticket = queues.next_ticket;
        queues.next_ticket += 1;
        for key in &keys {
            queues.by_key.entry(key.clone()).or_default().push_back(ticket);
        }
        drop(queues);
        Acquire(Some(LatchGuard { queues: self.queues.clone(), ticket, keys }))
    }

    /// Returns the number of keys whose latch is held or requested.
    pub fn held(&self) -> usize {
        lock(&self.queues).by_key.len()
    }
}

fn lock(queues: &Mutex<Queues>) -> MutexGuard<'_, Queues> {
    // No code panics while it holds the lock, so the queues are intact even if the mutex is
    // poisoned.
    queues.lock().unwrap_or_else(PoisonError::into_inner)
}

/// A request for latches, which completes when it holds all of them.
pub struct Acquire(Option<LatchGuard>);

impl Future for Acquire {
    type Output = LatchGuard;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<LatchGuard> {
        let guard = self.0.as_ref().expect("a finished future is not polled again");
        let mut queues = lock(&guard.queues);
        let first = |key| queues.by_key.get(key).and_then(VecDeque::front) == Some(&guard.ticket);
        if !guard.keys.iter().all(first) {
            queues.wakers.insert(guard.ticket, cx.waker().clone());
            return Poll::Pending;
        }
        queues.wakers.remove(&guard.ticket);
        drop(queues);
        Poll::Ready(self.0.take().expect("checked above"))
    }
}

/// A holder of latches. Dropping the guard passes them to the next tickets.
pub struct LatchGuard {
    queues: Arc<Mutex<Queues>>,
    ticket: Ticket,
    keys: Vec<Vec<u8>>,
}

impl Drop for LatchGuard {
    fn drop(&mut self) {
        let mut queues = lock(&self.queues);
        queues.wakers.remove(&self.ticket);
        let mut woken = Vec::new();
        for key in &self.keys {
            let Some(queue) = queues.by_key.get_mut(key) else { continue };
            queue.retain(|&ticket| ticket != self.ticket);
            match queue.front().copied() {
                Some(next) => woken.extend(queues.wakers.get(&next).cloned()),
                None => {
                    queues.by_key.remove(key);
                }
            }
        }
        // `wake` runs code of other modules, so release the lock first.
        drop(queues);
        woken.into_iter().for_each(Waker::wake);
    }
}
