//! The progress line on standard error.
//!
//! The line names the test that has been running longest, so an endless loop is visible long before
//! the time limit. A thread redraws the line twice a second and clears it at the end.
//!
//! Without a terminal, and with `--plain`, long work of unknown length is announced once. A first
//! build takes minutes and would otherwise be silent.

use std::io::{IsTerminal, Write, stderr};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

/// Without a terminal, work is announced only after it has taken this long.
const SILENCE: Duration = Duration::from_secs(5);

/// The progress line. Dropping it clears the line.
#[derive(Default)]
pub struct Progress {
    shared: Option<Arc<Shared>>,
    drawer: Option<JoinHandle<()>>,
}

#[derive(Default)]
struct Shared {
    stop: AtomicBool,
    named: AtomicBool,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    what: String,
    done: usize,
    total: usize,
    running: Vec<(String, Instant)>,
    /// The start of the work, if its length is unknown.
    began: Option<Instant>,
}

impl Progress {
    /// Creates a progress line that shows nothing.
    pub fn silent() -> Self {
        Self::default()
    }

    /// Shows a line if standard error is a terminal. Otherwise announces long work in plain text.
    pub fn detect(plain: bool) -> Self {
        let words = plain || !stderr().is_terminal();
        let shared = Arc::new(Shared::default());
        let drawn = Arc::clone(&shared);
        let drawer = thread::spawn(move || {
            while !drawn.stop.load(Ordering::Relaxed) {
                if words {
                    drawn.name_what_is_slow();
                } else {
                    draw(&drawn.line());
                }
                thread::park_timeout(Duration::from_millis(500));
            }
            if !words {
                draw("");
            }
        });
        Progress { shared: Some(shared), drawer: Some(drawer) }
    }

    /// Starts a phase with `total` steps (0: unknown).
    pub fn phase(&self, what: &str, total: usize) {
        let began = (total == 0).then(Instant::now);
        self.change(|state| *state = State { what: what.into(), total, began, ..State::default() });
    }

    /// Ends the current phase. The line stays empty until the next one starts.
    pub fn done(&self) {
        self.change(|state| *state = State::default());
    }

    /// Shows this step instead of the current one, and adds one to the number of finished steps.
    pub fn step(&self, what: &str) {
        self.change(|state| {
            state.done += 1;
            state.running = vec![(what.into(), Instant::now())];
        });
    }

    /// Starts a step.
    pub fn begin(&self, what: &str) {
        self.change(|state| state.running.push((what.into(), Instant::now())));
    }

    /// Ends a step.
    pub fn end(&self, what: &str) {
        self.change(|state| {
            state.done += 1;
            state.running.retain(|(running, _)| running != what);
        });
    }

    fn change(&self, f: impl FnOnce(&mut State)) {
        if let Some(shared) = &self.shared {
            f(&mut shared.lock());
            if let Some(drawer) = &self.drawer {
                drawer.thread().unpark();
            }
        }
    }
}

impl Drop for Progress {
    fn drop(&mut self) {
        if let (Some(shared), Some(drawer)) = (&self.shared, self.drawer.take()) {
            shared.stop.store(true, Ordering::Relaxed);
            drawer.thread().unpark();
            let _ = drawer.join();
        }
    }
}

impl Shared {
    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn name_what_is_slow(&self) {
        let state = self.lock();
        let slow = state.began.is_some_and(|began| began.elapsed() >= SILENCE);
        if slow && !self.named.swap(true, Ordering::Relaxed) {
            // Ignore errors: standard error may be closed.
            let _ = writeln!(stderr(), "{} ...", state.what);
        }
    }

    fn line(&self) -> String {
        let state = self.lock();
        let mut line = state.what.clone();
        if state.total > 0 {
            line += &format!(" {}/{}", state.done.min(state.total), state.total);
        }
        if let Some((oldest, since)) = state.running.first() {
            line += &format!(": {oldest}");
            let seconds = since.elapsed().as_secs();
            if seconds >= 2 {
                line += &format!(" ({seconds} s)");
            }
        }
        line
    }
}

fn draw(line: &str) {
    let width = width().saturating_sub(1);
    let line: String = line.chars().take(width).collect();
    let mut out = stderr().lock();
    // Ignore errors: standard error may be closed.
    let _ = write!(out, "\r\x1b[K{line}");
    let _ = out.flush();
}

fn width() -> usize {
    #[cfg(unix)]
    if let Ok(size) = rustix::termios::tcgetwinsize(stderr())
        && size.ws_col > 0
    {
        return usize::from(size.ws_col).max(20);
    }
    80
}
