//! The store's event loop. It takes all inputs that have arrived, and handles them in one *round*.

use std::thread;
use std::time::Duration;

use tokio::runtime::Handle;
use tokio::sync::mpsc::{Receiver, UnboundedReceiver};
use tokio::sync::oneshot;
use tokio::task::yield_now;

use super::backlog::{Backlog, Paused};
use super::inputs::Input;
use super::uptime::uptime;
use super::workers::Done;
use crate::Result;
use crate::error::Error;
use crate::peer::Micros;

/// The maximum number of inputs in one round.
const MAX_INPUTS_PER_ROUND: usize = 1024;

/// The time after which the server gives up on a request, in microseconds. Clients give up after
/// two seconds.
pub const TIMEOUT: Micros = 5_000_000;

/// A store with its workers, driven by the loop. After an error it must be dropped, and opened
/// again from the durable data.
pub trait Driven: Send + 'static {
    /// Inputs that only this kind of store has; see [`Input`].
    type Word: Send + 'static;
    /// The result of a job of its region worker.
    type JobDone: Send + 'static;

    /// Handles an input, at the time `now`. [`Input::Stop`] never comes here.
    ///
    /// # Errors
    /// The store is broken, or must not continue.
    fn input(&mut self, input: Input<Self::Word>, now: Micros) -> Result<()>;

    /// Handles the report that a worker has finished some work.
    ///
    /// # Errors
    /// The store is broken, or the worker's disk failed.
    fn done(&mut self, done: Done<Self::JobDone>) -> Result<()>;

    /// Carries out the store's effects in their order, until there are no more. `now` is the
    /// current time. `idle` is true if no other inputs wait for the loop.
    ///
    /// # Errors
    /// The store is broken, or a worker has ended.
    fn round(&mut self, now: Micros, idle: bool) -> Result<()>;

    /// Returns true if the disk is saturated. The loop then delays inputs that add disk work.
    fn is_behind(&self) -> bool {
        false
    }

    /// Returns true if the writes of this store's clients must wait, even if the disk is not
    /// saturated. The loop still delivers the entries of other leaders.
    fn holds_writes(&self) -> bool {
        false
    }

    /// Returns true if the disk is stuck. The loop then refuses the writes that it has delayed.
    fn is_stuck(&self) -> bool {
        false
    }

    /// Returns true if the store wants a round even without an input. After a round that is `idle`,
    /// it must return false until there is new work. Otherwise the loop never sleeps.
    fn has_idle_work(&self) -> bool {
        false
    }

    /// Shuts down the store. All waiting callers get an answer first.
    ///
    /// # Errors
    /// See [`round`](Self::round).
    fn close(&mut self) -> Result<()>;
}

/// Starts the loop. The receiver gets its result when it ends. Call this on a tokio runtime.
///
/// The loop runs in a separate thread, unless the runtime has only one worker thread. Then the loop
/// is a task of the runtime, like those of the sockets. With two threads, each message from one to
/// the other would wake the receiver, about six times per write. With three stores on two cores, that
/// costs a single client a tenth of its speed, and 64 clients a sixth.
///
/// A round never waits for a worker. The loop itself writes only data that needs no fsync.
///
/// # Errors
/// The thread cannot be started.
pub fn spawn<D: Driven>(
    driven: D,
    inputs: Receiver<Input<D::Word>>,
    dones: UnboundedReceiver<Done<D::JobDone>>,
) -> Result<oneshot::Receiver<Result<()>>> {
    let (end, ended) = oneshot::channel();
    let runtime = Handle::current();
    let shares = runtime.metrics().num_workers() == 1;
    // The caller may have stopped waiting for the result.
    let all = async move { drop(end.send(run(driven, inputs, dones, shares).await)) };
    if shares {
        runtime.spawn(all);
        return Ok(ended);
    }
    let failed = |e: std::io::Error| Error::System { doing: "start a thread", what: e.to_string() };
    thread::Builder::new()
        .name("raft loop".into())
        .spawn(move || runtime.block_on(all))
        .map_err(failed)?;
    Ok(ended)
}

async fn run<D: Driven>(
    mut driven: D,
    mut inputs: Receiver<Input<D::Word>>,
    mut dones: UnboundedReceiver<Done<D::JobDone>>,
    // True if the loop shares its thread with other tasks.
    shares: bool,
) -> Result<()> {
    // The clock is read only here. The store gets the time since the start.
    let began = uptime();
    let now =
        || Micros::try_from(uptime().saturating_sub(began).as_micros()).unwrap_or(Micros::MAX);
    let mut backlog = Backlog::new();
    loop {
        let has_work = backlog.has_next(paused(&driven)) || driven.has_idle_work();
        // Handle finished work first, because other work may wait for it.
        let mut goes_on = tokio::select! {
            biased;
            Some(done) = dones.recv() => driven.done(done).map(|()| true)?,
            input = inputs.recv() => {
                take(&mut driven, &mut backlog, input.unwrap_or(Input::Stop), now())?
            }
            () = async {}, if has_work => true,
        };
        if shares {
            // Let other tasks add their inputs first, so that one round handles all of them.
            yield_now().await;
        }
        for _ in 0..MAX_INPUTS_PER_ROUND {
            if let Ok(done) = dones.try_recv() {
                driven.done(done)?;
            } else if let Ok(input) = inputs.try_recv() {
                goes_on &= take(&mut driven, &mut backlog, input, now())?;
            } else {
                break;
            }
        }
        let left = backlog.beyond_round();
        while let Some(input) = backlog.release(paused(&driven), left) {
            driven.input(input, now())?;
        }
        driven.round(now(), inputs.is_empty() && dones.is_empty())?;
        if !goes_on {
            return driven.close();
        }
    }
}

fn paused(driven: &impl Driven) -> Paused {
    if driven.is_behind() {
        Paused::All
    } else if driven.holds_writes() {
        Paused::Writes
    } else {
        Paused::Nothing
    }
}

fn take<D: Driven>(
    driven: &mut D,
    backlog: &mut Backlog<D::Word>,
    input: Input<D::Word>,
    now: Micros,
) -> Result<bool> {
    if matches!(input, Input::Stop) {
        return Ok(false);
    }
    if matches!(input, Input::Tick) {
        backlog.expire(Duration::from_micros(if driven.is_stuck() { 0 } else { TIMEOUT }));
    }
    if let Some(input) = backlog.filter(input) {
        driven.input(input, now)?;
    }
    Ok(true)
}
