//! Starts, watches and kills server processes. All tests and benches run their servers with it.
//!
//! Each of our servers prints one line when clients may connect, such as `ready addr=127.0.0.1:7`.
//! A [`Process`] waits for that line, and collects standard error in a log. It can be started
//! again after it has ended, and the log then continues.
//!
//! Dropping a `Process` kills it and checks that it has never panicked. If the test has already
//! failed, the end of the log is printed instead.
//!
//! These modules know the arguments of the servers:
//!
//! | module | starts |
//! |---|---|
//! | [`server`](crate::server) | one process with a PD and its stores |
//! | [`group`](crate::group) | the members of one `raftkv` group |
//! | [`cluster`](crate::cluster) | a scheduler and several stores |
//! | [`refusal`](crate::refusal) | a server that must end with an error |

use std::fs::{self, File};
use std::io::{self, BufRead as _, BufReader};
use std::path::PathBuf;
use std::process::{Child, ChildStdout, Command, ExitStatus, Stdio};

pub use rustix::process::Signal;
use rustix::process::{Pid, kill_process};
use tempfile::{NamedTempFile, TempPath};

/// The number of lines of the log that a failed test prints.
const SHOWN_LINES: usize = 20;

/// A server process, running or not, and its log.
pub struct Process {
    running: Option<(Child, BufReader<ChildStdout>)>,
    /// The first line that the process printed when it last started.
    banner: String,
    log: PathBuf,
    /// Deletes the log at the end, unless the caller has chosen its path.
    temporary_log: Option<TempPath>,
}

impl Default for Process {
    /// Creates a process that is not running yet, with a temporary log.
    fn default() -> Process {
        let log = NamedTempFile::new().expect("the log file can be created").into_temp_path();
        let mut process = Process::with_log(log.to_path_buf());
        process.temporary_log = Some(log);
        process
    }
}

impl Process {
    /// Creates a process that is not running yet. It will append its log to this file.
    pub fn with_log(log: PathBuf) -> Process {
        Process { running: None, banner: String::new(), log, temporary_log: None }
    }

    /// Starts a server with a temporary log; see [`Process::start`].
    pub fn started(command: &mut Command) -> Process {
        let mut process = Process::default();
        process.start(command);
        process
    }

    /// Starts a server that must serve, and waits until it is ready.
    pub fn start(&mut self, command: &mut Command) {
        assert!(self.try_start(command), "{command:?} ended before it was ready: {}", self.said());
    }

    /// Starts a server. Returns `true` when it is ready, or `false` when it has ended instead.
    pub fn try_start(&mut self, command: &mut Command) -> bool {
        self.spawn(command).unwrap_or_else(|error| panic!("{command:?} cannot be run: {error}"));
        let banner = self.read_line().unwrap_or_default();
        assert!(banner.is_empty() || banner.starts_with("ready "), "{command:?} printed: {banner}");
        self.banner = banner;
        !self.banner.is_empty()
    }

    /// Starts a program without waiting for it. Kills the previous run, if it has not ended.
    ///
    /// # Errors
    /// The program cannot be run, for example because it is not installed.
    pub fn spawn(&mut self, command: &mut Command) -> io::Result<()> {
        self.kill();
        let log = File::options().create(true).append(true).open(&self.log)?;
        command.env("NO_COLOR", "1").stdin(Stdio::null()).stdout(Stdio::piped()).stderr(log);
        let mut child = command.spawn()?;
        let stdout = BufReader::new(child.stdout.take().expect("it is piped"));
        self.running = Some((child, stdout));
        Ok(())
    }

    /// Waits for the next line of standard output. Returns `None` if the process has ended.
    pub fn read_line(&mut self) -> Option<String> {
        let (_, stdout) = self.running.as_mut()?;
        Some(stdout.lines().next()?.expect("the output is text"))
    }

    /// Returns a field of the `ready` line, such as `status-addr`, if the line has it.
    pub fn field(&self, name: &str) -> Option<&str> {
        self.banner.split_whitespace().find_map(|word| word.strip_prefix(name)?.strip_prefix('='))
    }

    /// Returns everything that the process has written to standard error, including earlier runs.
    pub fn said(&self) -> String {
        String::from_utf8_lossy(&fs::read(&self.log).unwrap_or_default()).into_owned()
    }

    /// Returns the process id, or `None` if the process is down.
    pub fn id(&self) -> Option<u32> {
        self.running.as_ref().map(|(child, _)| child.id())
    }

    /// Returns the memory that the process uses, in bytes. Returns `None` if the process is down or
    /// the operating system does not report it.
    pub fn resident(&self) -> Option<u64> {
        let status = fs::read_to_string(format!("/proc/{}/status", self.id()?)).ok()?;
        let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:"))?;
        let kib: u64 = line.trim().strip_suffix("kB")?.trim().parse().ok()?;
        Some(kib << 10)
    }

    /// Returns the CPU time of the process in seconds, or `None` as [`Process::resident`] does.
    pub fn cpu_seconds(&self) -> Option<f64> {
        let stat = fs::read_to_string(format!("/proc/{}/stat", self.id()?)).ok()?;
        // The name may contain spaces, so start after it. utime and stime are the 12th and 13th
        // fields from there, in hundredths of a second.
        let fields: Vec<&str> = stat.rsplit_once(')')?.1.split_whitespace().collect();
        let ticks = |at: usize| fields.get(at)?.parse::<u32>().ok().map(f64::from);
        Some((ticks(11)? + ticks(12)?) / 100.)
    }

    /// Sends a signal to the running process.
    pub fn signal(&self, signal: Signal) {
        let (child, _) = self.running.as_ref().expect("the process was started");
        kill_process(Pid::from_child(child), signal).expect("it is our child");
    }

    /// Kills the process with SIGKILL, if it runs: no handler runs, nothing is flushed.
    pub fn kill(&mut self) {
        if let Some((mut child, _)) = self.running.take() {
            // The process may have ended by itself.
            let _ = child.kill();
            let _ = child.wait();
        }
    }

    /// Waits until the process ends by itself.
    pub fn wait(&mut self) -> ExitStatus {
        let (mut child, _stdout) = self.running.take().expect("the process was started");
        child.wait().expect("it is our child")
    }

    /// Returns the exit status if the process has ended by itself. It then counts as down.
    pub fn try_wait(&mut self) -> Option<ExitStatus> {
        let status = self.running.as_mut()?.0.try_wait().expect("it is our child")?;
        self.running = None;
        Some(status)
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        self.kill();
        let (said, log) = (self.said(), self.log.display());
        if std::thread::panicking() {
            let tail: Vec<&str> = said.lines().rev().take(SHOWN_LINES).collect();
            eprintln!("{log}, newest line first:\n{}", tail.join("\n"));
        } else {
            assert!(!said.contains("panicked"), "a process panicked, see {log}: {said}");
        }
    }
}
