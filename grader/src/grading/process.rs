//! Runs one process until it ends or reaches its time limit, and keeps the beginning and the end of
//! its output. A [`Stopwatch`] measures the time, so waiting for a core does not count.
//!
//! At the end, the process is killed with all its descendants (see [`ProcessTree`]). Otherwise a
//! child of the test could keep the pipes open, and the grader would wait for it. The output is
//! read while the process runs, and only a bounded part of it is kept. So an endless `println!`
//! uses little memory, and the verdict in the last line is never lost.

use std::io::{self, Read};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::Mutex;
use std::sync::mpsc::{Receiver, channel};
use std::thread;
use std::time::{Duration, Instant};

use sim_base::stopwatch::Stopwatch;

/// The number of bytes that are kept from the beginning of a stream, and again from its end.
const KEPT: usize = 128 << 10;

/// A process that has ended.
#[derive(Debug)]
pub struct Finished {
    /// The exit status.
    pub status: ExitStatus,
    /// True if the process was ended at its time limit.
    pub timed_out: bool,
    /// The text that it wrote to standard output.
    pub stdout: String,
    /// The text that it wrote to standard error.
    pub stderr: String,
    /// The running time, by the wall clock.
    pub took: Duration,
}

/// Runs a command with an empty standard input.
///
/// # Errors
/// The command cannot be started, or the system cannot wait for it.
pub fn run(command: Command, backstop: Duration) -> io::Result<Finished> {
    run_until(command, backstop, &mut |_| false)
}

/// Works like [`run`], but the time is also up when `stop` returns true. It is asked often.
/// It gets the process's time so far.
pub fn run_until(
    command: Command,
    backstop: Duration,
    stop: &mut dyn FnMut(Duration) -> bool,
) -> io::Result<Finished> {
    run_counting_output(command, backstop, stop).map(|(finished, _)| finished)
}

/// Works like [`run_until`], and also returns the number of bytes that the process has printed.
pub(crate) fn run_counting_output(
    mut command: Command,
    backstop: Duration,
    stop: &mut dyn FnMut(Duration) -> bool,
) -> io::Result<(Finished, u64)> {
    command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let started = Instant::now();
    let mut tree = ProcessTree::spawn(&mut command)?;
    let stdout = collect(tree.child.stdout.take());
    let stderr = collect(tree.child.stderr.take());
    let mut stopwatch = Stopwatch::start(tree.child.id());
    let is_over = || {
        let elapsed = stopwatch.elapsed();
        elapsed >= backstop || stop(elapsed)
    };
    let timed_out = wait_until(&mut tree.child, is_over)?.is_none();
    let status = tree.kill()?;
    let took = started.elapsed();
    let (stdout, stderr) = (receive(&stdout), receive(&stderr));
    let printed_bytes = stdout.len() + stderr.len();
    let finished =
        Finished { status, timed_out, stdout: stdout.text(), stderr: stderr.text(), took };
    Ok((finished, printed_bytes))
}

/// A running process with all its descendants.
///
/// They are killed by [`ProcessTree::kill`], when this value is dropped, and when the grader ends in
/// any way, including Ctrl-C. They must not read from the terminal.
#[derive(Debug)]
pub(crate) struct ProcessTree {
    /// The process that was started.
    pub(crate) child: Child,
    /// `None` after the processes were killed.
    group: Option<Group>,
}

impl ProcessTree {
    /// Starts a command.
    pub(crate) fn spawn(command: &mut Command) -> io::Result<Self> {
        // On macOS, a child inherits the pipes that another thread is just creating
        // (rust-lang/rust#95584). It would keep them open, and `receive` would discard their output.
        static STARTING: Mutex<()> = Mutex::new(());
        let _one_at_a_time = STARTING.lock();
        let (child, group) = Group::spawn(command)?;
        Ok(ProcessTree { child, group: Some(group) })
    }

    /// Kills all processes, and returns the exit status of the one that was started. If that process
    /// had already ended, the status is its own.
    pub(crate) fn kill(&mut self) -> io::Result<ExitStatus> {
        // This fails only if the process has ended. On Windows, it must come first: closing the job
        // would give the process an exit code that means success.
        let _ = self.child.kill();
        self.group = None;
        self.child.wait()
    }
}

impl Drop for ProcessTree {
    fn drop(&mut self) {
        let _ = self.kill();
    }
}

/// A process group, which is killed when this value is dropped.
///
/// Ctrl-C reaches only the terminal's own group, and a killed grader drops nothing. So the first
/// member is a shell that waits on a pipe from the grader, and kills the group when the pipe closes.
#[cfg(unix)]
#[derive(Debug)]
struct Group(Child);

#[cfg(unix)]
impl Group {
    fn spawn(command: &mut Command) -> io::Result<(Child, Self)> {
        use std::os::unix::process::CommandExt;
        let mut shell = Command::new("/bin/sh");
        shell.args(["-c", "read -r line; kill -s KILL 0"]).env_clear().process_group(0);
        shell.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null());
        let group = Group(shell.spawn()?);
        Ok((start(command.process_group(group.0.id().cast_signed()))?, group))
    }
}

#[cfg(unix)]
impl Drop for Group {
    fn drop(&mut self) {
        use rustix::process::{Pid, Signal, kill_process_group};
        // Do not leave this to the shell, because a member may have stopped or killed it.
        let _ = kill_process_group(Pid::from_child(&self.0), Signal::KILL);
        let _ = self.0.wait();
    }
}

/// A job object. Windows kills its processes when its handle is closed, also by the grader's end.
#[cfg(windows)]
#[derive(Debug)]
struct Group {
    _job: win32job::Job,
}

#[cfg(windows)]
impl Group {
    fn spawn(command: &mut Command) -> io::Result<(Child, Self)> {
        use std::os::windows::io::AsRawHandle;
        use win32job::{ExtendedLimitInfo, Job};
        let job = Job::create_with_limit_info(ExtendedLimitInfo::new().limit_kill_on_job_close())?;
        let mut child = start(command)?;
        // A process that has already ended cannot join a job, and does not need to.
        if let Err(e) = job.assign_process(child.as_raw_handle() as isize)
            && child.try_wait()?.is_none()
        {
            child.kill()?;
            return Err(e.into());
        }
        Ok((child, Group { _job: job }))
    }
}

/// Starts a command, and tries again if its program is busy. A program that was just copied may
/// still be open for writing in a process that another thread has forked. The forked process closes
/// the file when it executes its own program.
fn start(command: &mut Command) -> io::Result<Child> {
    for _ in 0..100 {
        match command.spawn() {
            Err(e) if e.kind() == io::ErrorKind::ExecutableFileBusy => {
                thread::sleep(Duration::from_millis(10));
            }
            started => return started,
        }
    }
    command.spawn()
}

/// Waits until a process ends. Returns `None` if it still runs at the deadline.
pub(crate) fn wait(child: &mut Child, deadline: Instant) -> io::Result<Option<ExitStatus>> {
    wait_until(child, || Instant::now() >= deadline)
}

pub(crate) fn wait_until(
    child: &mut Child,
    mut stop: impl FnMut() -> bool,
) -> io::Result<Option<ExitStatus>> {
    let mut pause = Duration::from_micros(500);
    loop {
        if let Some(status) = child.try_wait()? {
            return Ok(Some(status));
        }
        if stop() {
            return Ok(None);
        }
        // Short tests end within milliseconds. For long tests, a longer pause is good enough.
        thread::sleep(pause);
        pause = (pause * 2).min(Duration::from_millis(10));
    }
}

fn collect(stream: Option<impl Read + Send + 'static>) -> Receiver<Bounded> {
    let (sender, receiver) = channel();
    if let Some(mut stream) = stream {
        thread::spawn(move || {
            let mut kept = Bounded::default();
            let mut buffer = [0; 8192];
            loop {
                match stream.read(&mut buffer) {
                    Ok(n @ 1..) => kept.push(&buffer[..n]),
                    Err(e) if e.kind() == io::ErrorKind::Interrupted => {}
                    Ok(0) | Err(_) => break,
                }
            }
            let _ = sender.send(kept);
        });
    }
    receiver
}

fn receive(stream: &Receiver<Bounded>) -> Bounded {
    // The stream ends as soon as the group is killed, unless a process has left the group and kept
    // the pipe open. Do not wait for such a process.
    stream.recv_timeout(Duration::from_secs(2)).unwrap_or_default()
}

/// The first and the last [`KEPT`] bytes of a stream.
#[derive(Default)]
struct Bounded {
    head: Vec<u8>,
    tail: Vec<u8>,
    dropped: usize,
}

impl Bounded {
    fn push(&mut self, mut bytes: &[u8]) {
        let room = KEPT - self.head.len();
        let (first, rest) = bytes.split_at(room.min(bytes.len()));
        self.head.extend_from_slice(first);
        bytes = rest;
        self.tail.extend_from_slice(bytes);
        if self.tail.len() > 2 * KEPT {
            let surplus = self.tail.len() - KEPT;
            self.tail.drain(..surplus);
            self.dropped += surplus;
        }
    }

    /// Returns the length of the whole stream.
    fn len(&self) -> u64 {
        (self.head.len() + self.dropped + self.tail.len()) as u64
    }

    fn text(self) -> String {
        let mut all = self.head;
        if self.dropped > 0 {
            all.extend_from_slice(
                format!("\n[... {} bytes left out ...]\n", self.dropped).as_bytes(),
            );
        }
        all.extend_from_slice(&self.tail);
        String::from_utf8_lossy(&all).into_owned()
    }
}

/// Binds this thread and its child processes to one core, if there are as many cores as workers. A
/// judge and its subject take turns. On one core, a turn is a task switch. On two cores, each turn
/// must wake a sleeping core, which takes longer than the turn itself.
#[cfg(target_os = "linux")]
pub fn stay_on_core(worker: usize, workers: usize) {
    use rustix::thread::{CpuSet, sched_getaffinity, sched_setaffinity};
    let Ok(allowed) = sched_getaffinity(None) else { return };
    let cores: Vec<usize> = (0..CpuSet::MAX_CPU).filter(|core| allowed.is_set(*core)).collect();
    if let Some(core) = cores.get(worker).filter(|_| cores.len() == workers) {
        let mut own = CpuSet::new();
        own.set(*core);
        // Ignore errors: without the binding, tests are only slower.
        let _ = sched_setaffinity(None, &own);
    }
}

/// Does nothing on other systems.
#[cfg(not(target_os = "linux"))]
pub(crate) fn stay_on_core(_: usize, _: usize) {}
