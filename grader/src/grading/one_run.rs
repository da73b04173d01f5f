//! Selects the output of one run from a process that [runs a test many times](sim_base::harness::output).
//!
//! An explanation describes the shortest schedule that fails, which runs last. Without such a
//! schedule, it describes the first run. Only the verdict says which, so a replay holds the output
//! back until then. A run that seems endless is shown as it goes.

use std::io::{self, BufRead, BufReader, IsTerminal, Read, Write};
use std::process::{Child, Command};
use std::sync::mpsc::{RecvTimeoutError, sync_channel};
use std::time::{Duration, Instant};
use std::{mem, thread};

use sim_base::harness::output::{MARK_RUNS, NEXT_RUN};

use crate::grading::process::Finished;
use crate::grading::verdict::LINE;

/// The time and the bytes after which a run is no longer held back.
const PATIENCE: Duration = Duration::from_secs(5);
const HELD: usize = 32 << 20;

/// The number of lines that may wait to be handled. After that, the test waits.
const QUEUED: usize = 256;

/// Drops the output of all runs but the last.
pub(crate) fn last(finished: Finished) -> Finished {
    let last = |text: &str| text.rsplit(NEXT_RUN).next().unwrap_or_default().to_owned();
    Finished { stdout: last(&finished.stdout), stderr: last(&finished.stderr), ..finished }
}

/// The output of a replay that has ended.
pub(crate) struct Held {
    /// The last verdict line, or an empty text.
    pub verdict: String,
    streams: [Stream; 2],
}

impl Held {
    /// Starts a test, and reads its output to the end.
    pub fn collect(mut command: Command) -> io::Result<(Child, Held)> {
        let ((out, to_out), (err, mut to_err)) = (io::pipe()?, io::pipe()?);
        if streams_are_joined() {
            // One pipe keeps `println!` and `dbg!` in order.
            to_err = to_out.try_clone()?;
        }
        let child = command.env(MARK_RUNS, "1").stdout(to_out).stderr(to_err).spawn()?;
        // The pipes stay open as long as the command has their ends.
        drop(command);
        let (sender, lines) = sync_channel(QUEUED);
        for (at, (pipe, sender)) in [(out, sender.clone()), (err, sender)].into_iter().enumerate() {
            thread::spawn(move || {
                let (mut pipe, mut line) = (BufReader::new(pipe), Vec::new());
                while matches!((&mut pipe).take(HELD as u64).read_until(b'\n', &mut line), Ok(1..))
                    && sender.send((at, mem::take(&mut line))).is_ok()
                {}
            });
        }
        let streams = [Stream::new(Box::new(io::stdout())), Stream::new(Box::new(io::stderr()))];
        let mut held = Held { verdict: String::new(), streams };
        loop {
            match lines.recv_timeout(PATIENCE / 10) {
                Ok((0, line)) if line.starts_with(LINE.as_bytes()) => {
                    held.verdict = String::from_utf8_lossy(&line).into_owned();
                }
                Ok((at, line)) => held.streams[at].add(&line),
                Err(RecvTimeoutError::Timeout) => {}
                Err(RecvTimeoutError::Disconnected) => return Ok((child, held)),
            }
            held.streams.iter_mut().for_each(Stream::show_if_endless);
        }
    }

    /// Prints the last run, or else the first one.
    pub fn print(self, last: bool) {
        for mut stream in self.streams {
            if !last && let Some(first) = stream.first.take() {
                (stream.current, stream.is_showing) = (first, false);
            }
            stream.show();
        }
    }
}

/// The output of the runs on one stream, without the parts that were shown.
struct Stream {
    to: Box<dyn Write>,
    /// `None` during the first run.
    first: Option<Vec<u8>>,
    current: Vec<u8>,
    started: Instant,
    /// True once a part of the current run was shown.
    is_showing: bool,
    /// True once a part of any run was shown.
    has_shown: bool,
}

impl Stream {
    fn new(to: Box<dyn Write>) -> Self {
        let (current, started) = (Vec::new(), Instant::now());
        Stream { to, first: None, current, started, is_showing: false, has_shown: false }
    }

    fn add(&mut self, line: &[u8]) {
        let end = line.strip_suffix(NEXT_RUN.as_bytes());
        self.current.extend(end.unwrap_or(line));
        if end.is_some() {
            self.first.get_or_insert(mem::take(&mut self.current));
            (self.started, self.is_showing) = (Instant::now(), false);
        }
    }

    fn show_if_endless(&mut self) {
        let is_long = self.started.elapsed() > PATIENCE && !self.has_shown;
        if self.is_showing || is_long || self.current.len() > HELD {
            self.show();
        }
    }

    fn show(&mut self) {
        let text = mem::take(&mut self.current);
        if !self.is_showing && text.trim_ascii().is_empty() {
            return;
        }
        // A closed pipe (`| head`) is not an error.
        if self.has_shown && !self.is_showing {
            let _ = writeln!(self.to, "\n--- another run of the test ---");
        }
        let _ = self.to.write_all(&text).and_then(|()| self.to.flush());
        (self.is_showing, self.has_shown) = (true, true);
    }
}

/// Returns true if standard output and standard error lead to the same place.
fn streams_are_joined() -> bool {
    #[cfg(unix)]
    if let (Ok(out), Ok(err)) = (rustix::fs::fstat(io::stdout()), rustix::fs::fstat(io::stderr())) {
        return (out.st_dev, out.st_ino) == (err.st_dev, err.st_ino);
    }
    io::stdout().is_terminal() && io::stderr().is_terminal()
}
