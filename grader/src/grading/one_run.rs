//! Selects the output of one run from a process that [runs a test many times](sim_base::harness::output).
//!
//! An explanation describes the shortest schedule that fails, which runs last. Without such a
//! schedule, it describes the first run. Only the verdict says which, so a replay holds the output
//! back until then. A run that seems endless is shown as it goes.
//!
//! A test of small cases ends in the case that has failed, so only its last case is shown.

use std::io::{self, BufRead, BufReader, IsTerminal, Read, Write};
use std::process::{Child, Command};
use std::sync::mpsc::{RecvTimeoutError, sync_channel};
use std::time::{Duration, Instant};
use std::{mem, thread};

use sim_base::harness::output::{MARK_RUNS, NEXT_CASE, NEXT_RUN};

use crate::grading::process::Finished;
use crate::grading::verdict::{LINE, Outcome};

/// The time and the bytes after which a run is no longer held back.
const PATIENCE: Duration = Duration::from_secs(5);
const HELD: usize = 32 << 20;

/// The number of lines that may wait to be handled. After that, the test waits.
const QUEUED: usize = 256;

/// Drops the output of all runs and small cases but the last.
pub(crate) fn last(finished: Finished) -> Finished {
    let last = |text: &str| {
        let run = text.rsplit(NEXT_RUN).next().unwrap_or_default();
        last_case(run).map_or(run, |(_, output)| output).to_owned()
    };
    Finished { stdout: last(&finished.stdout), stderr: last(&finished.stderr), ..finished }
}

/// Returns the number of small cases before the last one, and the output of the last one.
pub(crate) fn last_case(text: &str) -> Option<(u64, &str)> {
    let (_, marked) = text.rsplit_once(NEXT_CASE)?;
    let (earlier, output) = marked.split_once('\n')?;
    Some((earlier.parse().ok()?, output))
}

/// Returns the most bytes that the marks of this many small cases take, on both streams.
pub(crate) fn marks_bytes(cases: u64) -> u64 {
    2 * cases * format!("{NEXT_CASE}{cases}\n").len() as u64
}

/// The output of a replay that has ended.
pub(crate) struct Held {
    /// The last verdict line, or an empty text.
    pub verdict: String,
    streams: [Stream; 2],
}

impl Held {
    /// Starts a test, and reads its output to the end.
    pub(crate) fn collect(mut command: Command) -> io::Result<(Child, Held)> {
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

    /// Prints the run and the small cases that this outcome describes.
    pub(crate) fn print(self, outcome: &Outcome) {
        // A process without a verdict has died in its last run.
        let last = outcome.world.schedule.is_some() || outcome.seed.is_none();
        for mut stream in self.streams {
            if !last && let Some(first) = stream.first.take() {
                (stream.current, stream.is_showing) = (first, false);
            }
            if !outcome.is_about_the_last_case() {
                stream.current.splice(..0, mem::take(&mut stream.earlier_cases));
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
    /// The finished small cases of the first run, up to about [`HELD`] bytes.
    earlier_cases: Vec<u8>,
    /// The output since the last mark.
    current: Vec<u8>,
    started: Instant,
    /// True once a part of the current run was shown.
    is_showing: bool,
    /// True once a part of any run was shown.
    has_shown: bool,
}

impl Stream {
    fn new(to: Box<dyn Write>) -> Self {
        Stream {
            to,
            first: None,
            earlier_cases: Vec::new(),
            current: Vec::new(),
            started: Instant::now(),
            is_showing: false,
            has_shown: false,
        }
    }

    fn add(&mut self, line: &[u8]) {
        let mark = NEXT_CASE.as_bytes();
        if let Some(end) = line.strip_suffix(NEXT_RUN.as_bytes()) {
            self.current.extend(end);
            self.first.get_or_insert(mem::take(&mut self.current));
        } else if let Some(at) = line.windows(mark.len()).position(|bytes| bytes == mark) {
            self.current.extend(&line[..at]);
            self.end_case();
        } else {
            return self.current.extend(line);
        }
        (self.started, self.is_showing) = (Instant::now(), false);
    }

    fn end_case(&mut self) {
        let case = mem::take(&mut self.current);
        if self.first.is_some() || self.earlier_cases.len() > HELD {
            return;
        }
        self.earlier_cases.extend(case);
        if self.earlier_cases.len() > HELD {
            self.earlier_cases.extend(b"\n--- too much output; only the last case follows ---\n");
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
