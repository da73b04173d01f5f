//! The log of a server. A paused terminal or a full pipe holds up the log, but not the server.

use std::io::{self, Write};
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::sync::{Arc, mpsc};
use std::time::Duration;

use tracing_subscriber::filter::{LevelFilter, Targets};
use tracing_subscriber::fmt::writer::BoxMakeWriter;
use tracing_subscriber::prelude::*;

/// The maximum number of lines that wait for the reader. Further ones are dropped and counted.
const MAX_QUEUED_LINES: usize = 1024;

/// The time that a thread waits for its line. Without a wait, an exit would lose the last lines.
const LINE_WRITE_TIMEOUT: Duration = Duration::from_millis(100);

/// The targets that a filter may name without a level.
const KNOWN_TARGETS: &str =
    "standalone raftcore raftkv replica multiraft txn tinykv h2 tonic tower";

/// Parses a filter such as `info` or `txn=debug`. Without a general level, warnings are logged.
///
/// # Errors
/// A level is not known.
pub fn log_filter(text: &str) -> Result<Targets, String> {
    // `Targets` takes any other word for a module, and would then log nothing.
    let is_known = |part: &str| {
        let is_target =
            part.contains(['=', ':']) || KNOWN_TARGETS.split(' ').any(|name| name == part);
        is_target || part.parse::<LevelFilter>().is_ok()
    };
    let targets = text.parse::<Targets>().ok().filter(|_| text.split(',').all(is_known));
    let targets = targets.ok_or("the levels are off, error, warn, info, debug and trace")?;
    let level = targets.default_level().unwrap_or(LevelFilter::WARN);
    Ok(targets.with_default(level))
}

/// Sends the log to standard error. Call this only once in a process.
pub fn start_log(filter: Targets) {
    // A file has no reader that could pause.
    let is_file = std::path::Path::new("/dev/stderr").is_file();
    let writer =
        if is_file { BoxMakeWriter::new(io::stderr) } else { BoxMakeWriter::new(Queue::start()) };
    let log = tracing_subscriber::fmt::layer().with_writer(writer).with_filter(filter);
    tracing_subscriber::registry().with(log).init();
}

/// The lines on their way to the thread that writes them.
struct Queue {
    lines: mpsc::SyncSender<(Vec<u8>, mpsc::Sender<()>)>,
    /// True from a late line until the queue is empty. Meanwhile no thread waits.
    is_behind: AtomicBool,
    dropped_lines: AtomicU64,
}

impl Queue {
    fn start() -> Arc<Queue> {
        let (lines, waiting) = mpsc::sync_channel(MAX_QUEUED_LINES);
        let queue = Arc::new(Queue { lines, is_behind: false.into(), dropped_lines: 0.into() });
        let shared = queue.clone();
        std::thread::spawn(move || {
            for first in &waiting {
                for (line, written) in std::iter::once(first).chain(waiting.try_iter()) {
                    let _ = io::stderr().write_all(&line);
                    let _ = written.send(());
                }
                shared.is_behind.store(false, Relaxed);
                if let count @ 1.. = shared.dropped_lines.swap(0, Relaxed) {
                    let _ = writeln!(io::stderr(), "dropped {count} lines: the log was not read");
                }
            }
        });
        queue
    }
}

impl Write for &Queue {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        let (written, done) = mpsc::channel();
        if self.lines.try_send((line.to_vec(), written)).is_err() {
            self.dropped_lines.fetch_add(1, Relaxed);
        } else if !self.is_behind.load(Relaxed) && done.recv_timeout(LINE_WRITE_TIMEOUT).is_err() {
            self.is_behind.store(true, Relaxed);
        }
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
