//! The progress line on standard error.
//!
//! The line names the test that has been running longest, so an endless loop is visible long before
//! the time limit. A thread redraws the line twice a second and clears it at the end.
//!
//! Without a terminal, and with `--plain`, the same text is printed as ordinary lines: after three
//! seconds, then every five. After a minute the lines become rarer, to keep logs short.

use std::io::{IsTerminal, Write, stderr};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

/// Without a terminal, work that takes less time than this prints nothing.
const SILENCE: Duration = Duration::from_secs(3);

/// Returns the time until the next plain line.
fn pause(elapsed: Duration) -> Duration {
    Duration::from_secs(if elapsed.as_secs() < 60 { 5 } else { 30 })
}

/// The progress line. Dropping it clears the line.
#[derive(Default)]
pub struct Progress {
    shared: Option<Arc<Shared>>,
    drawer: Option<JoinHandle<()>>,
    /// The time from which the work counts as cancelled.
    end: Arc<End>,
    /// That time for the larger work of which this is a part.
    outer_end: Arc<End>,
}

type End = Mutex<Option<Instant>>;

#[derive(Default)]
struct Shared {
    stop: AtomicBool,
    /// True if the progress is printed as ordinary lines, and not redrawn.
    words: bool,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    what: String,
    done: usize,
    total: usize,
    running: Vec<(String, Instant)>,
}

impl Progress {
    /// Creates a progress line that shows nothing.
    pub fn silent() -> Self {
        Self::default()
    }

    /// Creates a silent line for a part of this work. Cancelling this work also cancels the part.
    pub(crate) fn silent_part(&self) -> Self {
        let mut part = Self::silent();
        part.outer_end = Arc::clone(&self.end);
        part
    }

    /// Shows a line if standard error is a terminal. Otherwise prints plain lines during long work.
    pub fn detect(plain: bool) -> Self {
        let words = plain || !stderr().is_terminal() || !super::paint::enable_escape_codes();
        let shared = Arc::new(Shared { words, ..Shared::default() });
        let drawn = Arc::clone(&shared);
        let drawer = thread::spawn(move || {
            let (started, mut due) = (Instant::now(), SILENCE);
            while !drawn.stop.load(Ordering::Relaxed) {
                let elapsed = started.elapsed();
                if !words {
                    draw(&drawn.line());
                } else if elapsed >= due {
                    print(&drawn.line(), elapsed);
                    due = elapsed + pause(elapsed);
                }
                thread::park_timeout(Duration::from_millis(500));
            }
            if !words {
                draw("");
            }
        });
        Progress {
            shared: Some(shared),
            drawer: Some(drawer),
            end: Arc::default(),
            outer_end: Arc::default(),
        }
    }

    /// Starts a phase with `total` steps (0: unknown).
    pub fn phase(&self, what: &str, total: usize) {
        self.change(|state| *state = State { what: what.into(), total, ..State::default() });
    }

    /// Changes the name of the current phase.
    pub(crate) fn rename(&self, what: &str) {
        self.change(|state| state.what = what.into());
    }

    /// Ends the current phase. The line stays empty until the next one starts.
    pub(crate) fn done(&self) {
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

    /// Ends the tests that report to this line. They count as not run.
    pub(crate) fn cancel(&self) {
        self.cancel_at(Some(Instant::now()));
    }

    /// Sets or removes the time at which the work that reports to this line is cancelled.
    pub fn cancel_at(&self, end: Option<Instant>) {
        *self.end.lock().unwrap_or_else(PoisonError::into_inner) = end;
    }

    pub fn is_cancelled(&self) -> bool {
        let has_come = |end: &End| {
            let end = end.lock().unwrap_or_else(PoisonError::into_inner);
            end.is_some_and(|end| end <= Instant::now())
        };
        has_come(&self.end) || has_come(&self.outer_end)
    }

    /// Returns true if the line shows nothing.
    pub(crate) fn is_silent(&self) -> bool {
        self.shared.is_none()
    }

    /// Prints a text above the line.
    pub(crate) fn interject(&self, text: &str) {
        let text = super::paint::for_reader(text, &stderr());
        // The lock keeps the line from being drawn into the text. Standard error may be closed.
        let _ = write!(stderr().lock(), "\n{text}");
    }

    /// Ends the current phase, and prints a text on standard output in the place of the line.
    pub(crate) fn say(&self, text: &str) {
        self.done();
        // The lock keeps the line from being drawn into the text.
        let _line = stderr().lock();
        if self.shared.as_ref().is_some_and(|shared| !shared.words) {
            draw("");
        }
        super::paint::say(text);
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

    fn line(&self) -> String {
        let state = self.lock();
        let mut line = state.what.clone();
        if state.total > 0 {
            line += &format!(" {}/{}", state.done.min(state.total), state.total);
        }
        if let Some((oldest, since)) = state.running.first() {
            line += if line.is_empty() { "" } else { ": " };
            line += oldest;
            let seconds = since.elapsed().as_secs();
            if seconds >= 2 {
                line += &format!(" ({seconds} s)");
            }
        }
        line
    }
}

fn print(line: &str, elapsed: Duration) {
    let line = if line.is_empty() { "working" } else { line };
    // Ignore errors: standard error may be closed.
    let _ = writeln!(stderr(), "[{} s] {line}", elapsed.as_secs());
}

fn draw(line: &str) {
    let width = super::fit::columns(&stderr()).unwrap_or(usize::MAX) - 1;
    let line: String = line.chars().take(width).collect();
    let mut out = stderr().lock();
    // Ignore errors: standard error may be closed.
    let _ = write!(out, "\r\x1b[K{line}");
    let _ = out.flush();
}
