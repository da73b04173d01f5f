//! Waiting for other transactions' locks, and deadlock detection.
//!
//! A pessimistic lock request that finds a lock does not fail at once. It waits until the lock is
//! released or the request times out. One table contains all waiting requests: the waiting
//! transaction (`txn`), the key, and the transaction that holds the lock (`holder`). The table has
//! two uses:
//!
//! - When a lock is released, all requests that wait for its key wake up. They try again, in the
//!   order of their latches. One of them gets the key, and the others wait for that transaction.
//! - Before a request is added, the table shows whether the holder already waits for the same
//!   transaction, directly or through others. Such a cycle would never end: it is a *deadlock*. The
//!   request that would close the cycle is refused, and its error lists the cycle.
//!
//! A cycle may also run over several stores. So a store whose requests wait for long fetches the
//! other stores' edges (`server/deadlocks.rs`), and searches them together with its own. Each store
//! in the cycle finds it, but only the youngest transaction is refused.
//!
//! # Invariants
//!
//! - The table has no cycle.
//! - If a future is dropped because the client disconnected, its entry is removed.
//!
//! # Left out
//!
//! TiKV sends every edge to one store, the leader of the first region, which finds a cycle without
//! a delay. It also wakes only the oldest waiting request immediately.

use std::collections::BTreeMap;
use std::future::Future;
use std::iter::successors;
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, Waker};

use farmhash::fingerprint64;
use proto::deadlock::WaitForEntry;
use proto::kvrpcpb::{Deadlock, KeyError};

use crate::{Result, TimeStamp};

/// The requests that wait for locks on this store. Clones share the table.
#[derive(Clone, Default)]
pub struct LockWaits {
    // A mutex, because handlers run on several threads. It is held for map operations, never across
    // an await.
    table: Arc<Mutex<Table>>,
}

#[derive(Default)]
struct Table {
    next_waiter_number: u64,
    waiters: BTreeMap<u64, Waiter>,
}

struct Waiter {
    edge: WaitForEntry,
    woken: bool,
    waker: Option<Waker>,
    /// The cycle over several stores that this request must break.
    deadlock: Option<Deadlock>,
}

impl Table {
    /// Returns the edges of the requests that still wait.
    fn edges(&self) -> impl Iterator<Item = &WaitForEntry> {
        self.waiters.values().filter(|waiter| !waiter.woken).map(|waiter| &waiter.edge)
    }
}

/// Returns the cycle that `last` closes, if there is one. `waits_of` returns the edges that start
/// at a transaction.
fn cycle<'e, E: Iterator<Item = &'e WaitForEntry>>(
    last: &WaitForEntry,
    waits_of: impl Fn(u64) -> E,
) -> Option<Deadlock> {
    // A search that visits each transaction once, and remembers the edge that led to it.
    let mut reached_by = BTreeMap::from([(last.wait_for_txn, None)]);
    let mut open = vec![last.wait_for_txn];
    while !reached_by.contains_key(&last.txn) {
        for edge in waits_of(open.pop()?) {
            reached_by.entry(edge.wait_for_txn).or_insert_with(|| {
                open.push(edge.wait_for_txn);
                Some(edge)
            });
        }
    }
    let backwards = successors(reached_by[&last.txn], |edge| reached_by[&edge.txn]);
    let mut wait_chain: Vec<WaitForEntry> = backwards.cloned().collect();
    // This edge waits for a key that the refused transaction holds.
    let held = wait_chain.first().cloned().unwrap_or_default();
    wait_chain.reverse();
    wait_chain.push(last.clone());
    Some(Deadlock {
        lock_ts: last.wait_for_txn,
        lock_key: last.key.clone(),
        // The Go client looks for this hash among its keys, to decide whether it can retry.
        deadlock_key_hash: fingerprint64(&held.key),
        deadlock_key: held.key,
        wait_chain,
    })
}

fn refuse(deadlock: Option<Deadlock>) -> Result<()> {
    if deadlock.is_none() {
        return Ok(());
    }
    Err(KeyError { deadlock, ..Default::default() }.into())
}

impl LockWaits {
    /// Creates an empty table.
    pub fn new() -> Self {
        Self::default()
    }

    fn table(&self) -> MutexGuard<'_, Table> {
        self.table.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Adds `txn` to the table: it waits for `holder` to release `key`. The caller must still hold
    /// the latch of `key`, so that it cannot miss a release between its check and this call. The
    /// report of a deadlock shows the client's `tag`.
    ///
    /// # Errors
    /// `deadlock`, with the cycle, if `holder` already waits for `txn`.
    pub fn wait(&self, txn: TimeStamp, holder: TimeStamp, key: &[u8], tag: &[u8]) -> Result<Wait> {
        let edge = WaitForEntry {
            txn: txn.get(),
            wait_for_txn: holder.get(),
            key_hash: fingerprint64(key),
            key: key.to_vec().into(),
            resource_group_tag: tag.to_vec().into(),
            wait_time: 0,
        };
        let mut table = self.table();
        refuse(cycle(&edge, |txn| table.edges().filter(move |edge| edge.txn == txn)))?;
        let number = table.next_waiter_number;
        table.next_waiter_number += 1;
        table.waiters.insert(number, Waiter { edge, woken: false, waker: None, deadlock: None });
        Ok(Wait { waits: self.clone(), number })
    }

    /// Wakes the requests that wait for `key`, because its lock has changed or is gone.
    pub fn released(&self, key: &[u8]) {
        let mut table = self.table();
        let mut wakers = Vec::new();
        for waiter in table.waiters.values_mut().filter(|waiter| waiter.edge.key == key) {
            waiter.woken = true;
            wakers.extend(waiter.waker.take());
        }
        // Waking a task runs unknown code, which must not find the mutex locked.
        drop(table);
        wakers.into_iter().for_each(Waker::wake);
    }

    /// Wakes all waiting requests, because a range of locks is gone.
    pub fn released_all(&self) {
        let keys: Vec<Vec<u8>> =
            self.table().waiters.values().map(|waiter| waiter.edge.key.to_vec()).collect();
        for key in keys {
            self.released(&key);
        }
    }

    /// Returns the number of waiting requests.
    pub fn len(&self) -> usize {
        self.table().waiters.len()
    }

    /// Returns true if no request waits.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }
}

/// The search over several stores.
#[cfg(feature = "server")]
impl LockWaits {
    /// Returns the edges of this store.
    pub(crate) fn edges(&self) -> Vec<WaitForEntry> {
        self.table().edges().cloned().collect()
    }

    /// Returns a mark that separates the requests that wait now from later ones.
    pub(crate) fn mark(&self) -> u64 {
        self.table().next_waiter_number
    }

    /// Returns true if a request has been waiting since this mark.
    pub(crate) fn waits_since(&self, mark: u64) -> bool {
        self.table().waiters.range(..mark).next().is_some()
    }

    /// Refuses each request whose transaction is the youngest of a cycle. Take the `mark` before you
    /// fetch the `foreign` edges. A later request may never have waited at the same time as they did.
    pub(crate) fn break_cycles(&self, mark: u64, foreign: &[WaitForEntry]) {
        let mut table = self.table();
        let own = || table.waiters.range(..mark).filter(|(_, waiter)| !waiter.woken);
        let mut by_txn: BTreeMap<u64, Vec<&WaitForEntry>> = BTreeMap::new();
        for edge in own().map(|(_, waiter)| &waiter.edge).chain(foreign) {
            by_txn.entry(edge.txn).or_default().push(edge);
        }
        let found = own().filter_map(|(&number, Waiter { edge, .. })| {
            let if_older = |txn| by_txn.get(&txn).filter(|_| txn < edge.txn);
            Some((number, cycle(edge, |txn| if_older(txn).into_iter().flatten().copied())?))
        });
        let mut wakers = Vec::new();
        for (number, deadlock) in found.collect::<Vec<_>>() {
            let waiter = table.waiters.get_mut(&number).expect("it was just found");
            (waiter.woken, waiter.deadlock) = (true, Some(deadlock));
            wakers.extend(waiter.waker.take());
        }
        drop(table);
        wakers.into_iter().for_each(Waker::wake);
    }
}

/// An entry of the table, as a future. It completes when the lock may have been released.
pub struct Wait {
    waits: LockWaits,
    number: u64,
}

impl Wait {
    /// Returns the error `deadlock` if the request was woken to break a cycle.
    pub(crate) fn check_deadlock(self) -> Result<()> {
        let mut table = self.waits.table();
        refuse(table.waiters.get_mut(&self.number).and_then(|waiter| waiter.deadlock.take()))
    }
}

impl Future for Wait {
    type Output = ();

    fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<()> {
        let mut table = self.waits.table();
        match table.waiters.get_mut(&self.number) {
            Some(waiter) if !waiter.woken => {
                waiter.waker = Some(cx.waker().clone());
                Poll::Pending
            }
            _ => Poll::Ready(()),
        }
    }
}

impl Drop for Wait {
    fn drop(&mut self) {
        self.waits.table().waiters.remove(&self.number);
    }
}

#[cfg(all(test, feature = "server"))]
mod tests {
    use super::*;
    use crate::Error;

    /// Returns the transactions of the cycle for which a request was refused.
    fn refused_for(wait: Wait) -> Option<Vec<u64>> {
        let Err(Error::Key(error)) = wait.check_deadlock() else { return None };
        Some(error.deadlock?.wait_chain.iter().map(|edge| edge.txn).collect())
    }

    fn wait(store: &LockWaits, txn: u64, holder: u64) -> Wait {
        store.wait(txn.into(), holder.into(), &holder.to_be_bytes(), b"").unwrap()
    }

    #[test]
    fn only_the_youngest_of_a_cycle_over_three_stores_is_refused() {
        let stores = [LockWaits::new(), LockWaits::new(), LockWaits::new()];
        // 9 is younger than all others, but only waits for the cycle.
        let waits = [(0, 1, 3), (1, 3, 2), (2, 2, 1), (0, 9, 1)]
            .map(|(store, txn, holder)| wait(&stores[store], txn, holder));
        let all: Vec<_> = stores.iter().flat_map(LockWaits::edges).collect();
        for store in &stores {
            store.break_cycles(store.mark(), &all);
        }
        assert_eq!(waits.map(refused_for), [None, Some(vec![2, 1, 3]), None, None]);
    }

    #[test]
    fn a_request_that_came_after_the_fetch_is_not_refused() {
        let (here, there) = (LockWaits::new(), LockWaits::new());
        let mark = here.mark();
        let ended = wait(&there, 1, 2);
        let fetched = there.edges();
        drop(ended);
        let late = wait(&here, 2, 1);
        here.break_cycles(mark, &fetched);
        assert_eq!(refused_for(late), None);
    }

    /// The Go client retries a statement only if it knows the hash of the deadlock's key.
    #[test]
    fn a_deadlock_has_the_farmhash_of_the_held_key() {
        let waits = LockWaits::new();
        let _first = waits.wait(1.into(), 2.into(), b"a", b"").unwrap();
        let Err(Error::Key(error)) = waits.wait(2.into(), 1.into(), b"z", b"") else {
            panic!("the second request closes a cycle")
        };
        assert_eq!(error.deadlock.unwrap().deadlock_key_hash, 0xb345_4265_b6df_75e3);
    }
}
