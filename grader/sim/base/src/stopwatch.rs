//! The clock of the time limits. It leaves out the time in which a process waits for a core, so that
//! the load of the machine changes no verdict.
//!
//! Linux tells for each thread how long it has run and how long it has waited. The stopwatch adds
//! these up for a process and its descendants, such as a judge and its subjects. Other systems do not
//! tell it, and there the stopwatch is the wall clock.
//!
//! Code that never ends still reaches its limit:
//!
//! - A thread that sleeps or is deadlocked does not wait for a core, so its time counts.
//! - Processor time always counts, also if the threads make each other wait.
//! - The stopwatch is at most [`MAX_SLOWDOWN`] times slower than the wall clock.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

/// The factor by which waiting for a core can stretch a limit.
const MAX_SLOWDOWN: u32 = 10;

/// The time between two looks at the threads. What a thread does after its last look is not seen.
const SAMPLE_INTERVAL: Duration = Duration::from_millis(50);

#[derive(Debug, Clone, Copy, Default)]
struct Usage {
    ran: Duration,
    waited: Duration,
}

/// Measures the time of a process, without its waits for a core.
#[derive(Debug)]
pub struct Stopwatch {
    process: u32,
    started: Instant,
    sampled: Instant,
    /// Each thread's usage at the last look, by its folder. `None` before the first look, which only
    /// sets the baseline. So a stopwatch that is soon dropped reads no file.
    threads: Option<BTreeMap<PathBuf, Usage>>,
    /// The usage of all threads since the first look.
    total: Usage,
}

impl Stopwatch {
    /// Starts a stopwatch for the process with this id, and for its descendants.
    pub fn start(process: u32) -> Self {
        let started = Instant::now();
        Stopwatch { process, started, sampled: started, threads: None, total: Usage::default() }
    }

    /// Returns the time since the start. Call it often, because a thread that ends takes its figures
    /// with it. The result can fall a little, because Linux reports a wait only at its end.
    pub fn elapsed(&mut self) -> Duration {
        if self.sampled.elapsed() >= SAMPLE_INTERVAL {
            self.sample();
        }
        let wall = self.started.elapsed();
        let least = self.total.ran.clamp(wall / MAX_SLOWDOWN, wall);
        wall.saturating_sub(self.total.waited).max(least)
    }

    fn sample(&mut self) {
        let threads = threads_below(self.process);
        if let Some(earlier) = &self.threads {
            for (thread, now) in &threads {
                let before = earlier.get(thread).copied().unwrap_or_default();
                self.total.ran += now.ran.saturating_sub(before.ran);
                self.total.waited += now.waited.saturating_sub(before.waited);
            }
        }
        self.threads = Some(threads);
        self.sampled = Instant::now();
    }
}

/// Returns the threads of a process and of its descendants, or none if the system does not list them.
fn threads_below(process: u32) -> BTreeMap<PathBuf, Usage> {
    let mut threads = BTreeMap::new();
    let mut processes = vec![u64::from(process)];
    while let Some(process) = processes.pop() {
        let Ok(folders) = fs::read_dir(format!("/proc/{process}/task")) else { continue };
        for thread in folders.flatten().map(|folder| folder.path()) {
            processes.extend(numbers(&thread.join("children")));
            if let [ran, waited, ..] = numbers(&thread.join("schedstat"))[..] {
                let [ran, waited] = [ran, waited].map(Duration::from_nanos);
                threads.insert(thread, Usage { ran, waited });
            }
        }
    }
    threads
}

fn numbers(file: &Path) -> Vec<u64> {
    let text = fs::read_to_string(file).unwrap_or_default();
    text.split_whitespace().filter_map(|word| word.parse().ok()).collect()
}
