//! A clock that only the judge moves.

use std::future::poll_fn;
use std::sync::{Arc, Mutex, PoisonError};
use std::task::{Poll, Waker};

use txn::timer::{Sleep, Timer};

/// A clock in milliseconds. Clones share the time.
#[derive(Clone, Default)]
pub struct ManualTime(Arc<Mutex<(u64, Vec<Waker>)>>);

impl ManualTime {
    /// Advances the clock and wakes the sleeping futures.
    pub fn pass(&self, millis: u64) {
        let mut state = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        state.0 += millis;
        let woken = std::mem::take(&mut state.1);
        drop(state);
        woken.into_iter().for_each(Waker::wake);
    }

    /// Sets the clock. It never goes back.
    pub fn set(&self, millis: u64) {
        let now = self.0.lock().unwrap_or_else(PoisonError::into_inner).0;
        self.pass(millis.saturating_sub(now));
    }
}

impl Timer for ManualTime {
    fn sleep(&self, millis: u64) -> Sleep {
        let time = self.clone();
        let until = time.0.lock().unwrap_or_else(PoisonError::into_inner).0 + millis;
        Box::pin(poll_fn(move |cx| {
            let mut state = time.0.lock().unwrap_or_else(PoisonError::into_inner);
            if state.0 >= until {
                return Poll::Ready(());
            }
            state.1.push(cx.waker().clone());
            Poll::Pending
        }))
    }
}
