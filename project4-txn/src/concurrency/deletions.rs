//! Keeps the deletion of a range apart from the commands on its keys.
//!
//! A command writes what it has derived from its reader. Suppose that a commit reads its lock, the
//! range is deleted, and the commit then writes its record. The key would return, and a long value
//! would be missing. Latches cannot prevent this, because a deletion does not know its keys.
//!
//! So commands and deletions take a turn here first, in the order of their arrival. A deletion waits
//! for the earlier commands that overlap its range, and a command waits for such deletions. Commands
//! do not wait for each other here. Each waits only for earlier ones and holds no latch meanwhile,
//! so there is no deadlock.

use std::collections::BTreeMap;
use std::future::poll_fn;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Poll, Waker};

/// The running and waiting commands and deletions of a store. Clones share them.
#[derive(Clone, Default)]
pub(crate) struct Deletions {
    // A mutex, because handlers run on several threads. It is never held across an await.
    state: Arc<Mutex<State>>,
}

#[derive(Default)]
struct State {
    next_ticket: u64,
    commands: BTreeMap<u64, Span>,
    deletions: BTreeMap<u64, Span>,
    wakers: BTreeMap<u64, Waker>,
}

/// The user keys in `[start, end)`. An empty `end` means no bound.
struct Span {
    start: Vec<u8>,
    end: Vec<u8>,
}

impl Span {
    fn overlaps(&self, other: &Span) -> bool {
        self.starts_before_end_of(other) && other.starts_before_end_of(self)
    }

    fn starts_before_end_of(&self, other: &Span) -> bool {
        other.end.is_empty() || self.start < other.end
    }
}

impl State {
    fn must_wait(&self, ticket: u64) -> bool {
        let (own, rivals) = match self.commands.get(&ticket) {
            Some(own) => (own, &self.deletions),
            None => (&self.deletions[&ticket], &self.commands),
        };
        rivals.range(..ticket).any(|(_, rival)| rival.overlaps(own))
    }
}

/// The turn of a command or a deletion. Dropping this ends it.
pub(crate) struct Turn {
    deletions: Deletions,
    ticket: u64,
}

impl Deletions {
    /// Waits for the earlier deletions of any key from `first` to `last`, and keeps later ones out.
    pub(crate) async fn begin_command(&self, first: &[u8], last: &[u8]) -> Turn {
        let span = Span { start: first.to_vec(), end: [last, &[0]].concat() };
        self.begin(span, |state| &mut state.commands).await
    }

    /// Waits for the earlier commands in `[start, end)`, and keeps later ones out. An empty `end`
    /// means no bound.
    pub(crate) async fn begin_deletion(&self, start: &[u8], end: &[u8]) -> Turn {
        let span = Span { start: start.to_vec(), end: end.to_vec() };
        self.begin(span, |state| &mut state.deletions).await
    }

    async fn begin(&self, span: Span, queue: fn(&mut State) -> &mut BTreeMap<u64, Span>) -> Turn {
        let turn = {
            let mut state = self.state();
            let ticket = state.next_ticket;
            state.next_ticket += 1;
            queue(&mut state).insert(ticket, span);
            Turn { deletions: self.clone(), ticket }
        };
        poll_fn(|cx| {
            let mut state = self.state();
            if !state.must_wait(turn.ticket) {
                return Poll::Ready(());
            }
            state.wakers.insert(turn.ticket, cx.waker().clone());
            Poll::Pending
        })
        .await;
        turn
    }

    fn state(&self) -> MutexGuard<'_, State> {
        // No code panics while it holds the mutex.
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for Turn {
    fn drop(&mut self) {
        let mut state = self.deletions.state();
        state.commands.remove(&self.ticket);
        state.deletions.remove(&self.ticket);
        // Deletions are rare, so this is usually empty.
        let woken = std::mem::take(&mut state.wakers);
        drop(state);
        woken.into_values().for_each(Waker::wake);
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

    #[test]
    fn only_the_commands_in_a_range_wait_for_its_deletion() {
        let deletions = Deletions::default();
        let deletion = poll(pin!(deletions.begin_deletion(b"b", b"d")));
        assert!(deletion.is_ready());
        for (first, last, waits) in
            [("a", "az", false), ("a", "b", true), ("cz", "e", true), ("d", "e", false)]
        {
            let command = pin!(deletions.begin_command(first.as_bytes(), last.as_bytes()));
            assert_eq!(poll(command).is_pending(), waits, "from {first} to {last}");
        }
        drop(deletion);
        let state = deletions.state();
        assert!(state.commands.is_empty() && state.deletions.is_empty() && state.wakers.is_empty());
    }
}
