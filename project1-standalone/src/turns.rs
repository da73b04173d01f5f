//! Turns: keeps the writes that depend on a read apart from the writes that take no latch. No hole
//! needs this file.
//!
//! A swap reads `old`, a plain put writes its value, and the swap then writes `new`. The put was
//! acknowledged, but no order of the two gives that result. The same happens if a range is deleted
//! between the read and the write. [Latches](crate::latches) do not help: a deletion does not know its
//! keys, and puts of one key should not wait for each other.
//!
//! So both kinds of writes first take a turn here, in the order of their arrival. Each waits for the
//! earlier turns of the *other* kind that overlap its keys. It holds no latch meanwhile, so there is
//! no deadlock. As long as only one kind is running, a turn costs one insertion into a map.

use std::collections::BTreeMap;
use std::future::poll_fn;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Poll, Waker};

type Ticket = u64;

/// The two kinds of writes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// It reads its keys first, under their latches.
    Dependent,
    /// It does not look at the keys that it changes.
    Blind,
}

/// The keys in `[start, end)`. An empty `end` means no bound.
#[derive(Debug)]
pub struct Span {
    start: Vec<u8>,
    end: Vec<u8>,
}

impl Span {
    /// Creates the span of a range. An empty `end` means no bound.
    pub fn range(start: &[u8], end: &[u8]) -> Span {
        Span { start: start.to_vec(), end: end.to_vec() }
    }

    /// Creates the smallest span that has all of these keys.
    pub fn of<'k>(keys: impl IntoIterator<Item = &'k [u8], IntoIter: Clone>) -> Span {
        let keys = keys.into_iter();
        let first = keys.clone().min().unwrap_or_default();
        let last = keys.max().unwrap_or_default();
        Span { start: first.to_vec(), end: [last, &[0]].concat() }
    }

    /// Returns true if the two spans have a key in common.
    fn overlaps(&self, other: &Span) -> bool {
        self.starts_before_end_of(other) && other.starts_before_end_of(self)
    }

    fn starts_before_end_of(&self, other: &Span) -> bool {
        other.end.is_empty() || self.start < other.end
    }
}

/// The running and waiting writes in one key space of a store. Clones share them.
#[derive(Clone, Default)]
pub struct Turns {
    // A mutex, because handlers run on several threads. It is never held across an await.
    state: Arc<Mutex<State>>,
}

#[derive(Default)]
struct State {
    next_ticket: Ticket,
    dependent: BTreeMap<Ticket, Place>,
    blind: BTreeMap<Ticket, Place>,
}

/// A running or waiting write.
struct Place {
    span: Span,
    /// The number of earlier writes that it still waits for.
    rival_count: usize,
    /// The later writes that wait for it.
    followers: Vec<Ticket>,
    waker: Option<Waker>,
}

impl State {
    /// Returns the writes of this kind, and those of the other one.
    fn sides(&mut self, kind: Kind) -> [&mut BTreeMap<Ticket, Place>; 2] {
        match kind {
            Kind::Dependent => [&mut self.dependent, &mut self.blind],
            Kind::Blind => [&mut self.blind, &mut self.dependent],
        }
    }
}

/// The turn of a write. Dropping this ends it.
pub struct Turn {
    turns: Turns,
    kind: Kind,
    ticket: Ticket,
}

impl Turns {
    /// Waits for the earlier writes of the other kind in this span, and keeps later ones out.
    pub async fn take(&self, kind: Kind, span: Span) -> Turn {
        let turn = self.join(kind, span);
        poll_fn(|cx| {
            let mut state = self.state();
            let [own, _] = state.sides(kind);
            let place = own.get_mut(&turn.ticket).expect("only its drop removes a turn");
            if place.rival_count == 0 {
                return Poll::Ready(());
            }
            place.waker = Some(cx.waker().clone());
            Poll::Pending
        })
        .await;
        turn
    }

    fn join(&self, kind: Kind, span: Span) -> Turn {
        let mut state = self.state();
        let ticket = state.next_ticket;
        state.next_ticket += 1;
        let [own, rivals] = state.sides(kind);
        let mut rival_count = 0;
        for rival in rivals.values_mut().filter(|rival| rival.span.overlaps(&span)) {
            rival.followers.push(ticket);
            rival_count += 1;
        }
        own.insert(ticket, Place { span, rival_count, followers: Vec::new(), waker: None });
        Turn { turns: self.clone(), kind, ticket }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        // No code panics while it holds the mutex.
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for Turn {
    fn drop(&mut self) {
        let mut state = self.turns.state();
        let [own, rivals] = state.sides(self.kind);
        let mut woken = Vec::new();
        for ticket in own.remove(&self.ticket).into_iter().flat_map(|place| place.followers) {
            // A follower may have given up.
            let Some(follower) = rivals.get_mut(&ticket) else { continue };
            follower.rival_count -= 1;
            if follower.rival_count == 0 {
                woken.extend(follower.waker.take());
            }
        }
        // `wake` runs code of other modules, so release the lock first.
        drop(state);
        woken.into_iter().for_each(Waker::wake);
    }
}

#[cfg(test)]
mod tests {
    use std::pin::{Pin, pin};
    use std::task::Context;

    use super::*;

    fn poll(turn: Pin<&mut impl Future<Output = Turn>>) -> Poll<Turn> {
        turn.poll(&mut Context::from_waker(Waker::noop()))
    }

    fn key() -> Span {
        Span::of([&b"key"[..]])
    }

    #[test]
    fn only_the_writes_in_a_range_wait_for_its_deletion() {
        let turns = Turns::default();
        let deletion = poll(pin!(turns.take(Kind::Blind, Span::range(b"b", b"d"))));
        assert!(deletion.is_ready());
        for (first, last, waits) in
            [("a", "az", false), ("a", "b", true), ("cz", "e", true), ("d", "e", false)]
        {
            let span = Span::of([last.as_bytes(), first.as_bytes()]);
            let command = pin!(turns.take(Kind::Dependent, span));
            assert_eq!(poll(command).is_pending(), waits, "from {first} to {last}");
        }
        drop(deletion);
        let state = turns.state();
        assert!(state.dependent.is_empty() && state.blind.is_empty());
    }

    #[test]
    fn a_swap_waits_for_all_earlier_puts_and_later_ones_wait_for_it() {
        let turns = Turns::default();
        let [first, second] = [(); 2].map(|()| poll(pin!(turns.take(Kind::Blind, key()))));
        assert!(first.is_ready() && second.is_ready(), "puts do not wait for each other");
        let mut swap = pin!(turns.take(Kind::Dependent, key()));
        let mut third = pin!(turns.take(Kind::Blind, key()));
        assert!(poll(swap.as_mut()).is_pending() && poll(third.as_mut()).is_pending());
        drop(second);
        assert!(poll(swap.as_mut()).is_pending());
        drop(first);
        let swap = poll(swap);
        assert!(swap.is_ready() && poll(third.as_mut()).is_pending());
        drop(swap);
        assert!(poll(third).is_ready());
    }
}
