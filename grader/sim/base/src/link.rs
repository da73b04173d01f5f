//! Two ways to connect to a subject: in this process, or through a pipe.
//!
//! A suite asks its [`Launch`] for a subject, and gets a [`Link`]. Each input has one answer.
//! [`InProcess`] calls the subject directly, which is convenient in a debugger. [`Process`] starts
//! a program and exchanges frames with it. The judge uses the latter, so that no student code
//! shares its memory. Dropping a link crashes the subject: its process is killed without notice.
//!
//! [`serve`] is the subject's end of the pipe. It first replaces the real standard output. Text
//! that student code prints then goes to standard error, and cannot be mistaken for a frame.
//!
//! A subject runs no student code until it has read its first input. So if its process ends before
//! that, the machine or the sandbox has failed. The same applies if it is killed from outside. The
//! run is then *undecided*, whatever the test makes of the error.

use std::cell::Cell;
use std::io::{self, BufReader, BufWriter, Read};
use std::marker::PhantomData;
use std::path::PathBuf;
use std::process::{Child, ChildStdin, ChildStdout, Command, Stdio};
use std::thread;
use std::time::Duration;

use crate::failure::{Failure, Outcome};
use crate::harness::{SECRET_ARGS, panics};
use crate::seam::{Answer, Protocol, Subject, read_frame, write_frame};
use crate::stopwatch::Stopwatch;

/// A connection to one running subject.
pub trait Link<P: Protocol> {
    /// Sends one input, and returns the subject's effects.
    ///
    /// # Errors
    /// [`Failure::Panicked`] or [`Failure::Ended`] if the subject is gone; then the link cannot be
    /// used again. [`Failure::Undecided`] if it did not answer before the backstop, or if the
    /// machine failed.
    fn exchange(&mut self, input: P::Input) -> Outcome<Vec<P::Effect>>;
}

/// Starts subjects.
pub trait Launch<P: Protocol> {
    /// Starts a new subject without any state of earlier ones.
    ///
    /// # Errors
    /// [`Failure::Undecided`] if its process cannot be started, because this is not the student's
    /// fault.
    fn launch(&self) -> Outcome<Box<dyn Link<P>>>;
}

/// Creates subjects in this process with a function.
pub struct InProcess<S>(pub fn() -> S);

impl<P: Protocol, S: Subject<P> + 'static> Launch<P> for InProcess<S> {
    fn launch(&self) -> Outcome<Box<dyn Link<P>>> {
        let subject = panics::catch(self.0).map_err(into_failure)?;
        Ok(Box::new(DirectLink(subject)))
    }
}

struct DirectLink<S>(S);

impl<P: Protocol, S: Subject<P>> Link<P> for DirectLink<S> {
    fn exchange(&mut self, input: P::Input) -> Outcome<Vec<P::Effect>> {
        panics::catch(|| self.0.handle(input)).map_err(into_failure)
    }
}

fn into_failure(panic: panics::Panic) -> Failure {
    Failure::Panicked { message: panic.message, at: panic.at }
}

/// The longest time that a subject may take for one input, by a [`Stopwatch`]. This is only a
/// backstop: the reference needs a few thousandths of this time. If a subject exceeds it, the verdict
/// is *undecided*.
pub const ANSWER_BACKSTOP: Duration = Duration::from_secs(20);

/// These words are in the reason of a run that is undecided because of the machine.
pub const MACHINE_FAULT: &str = "the machine or the sandbox failed";

thread_local! {
    static FAULT: Cell<Option<Failure>> = const { Cell::new(None) };
}

fn machine_fault(what: &str) -> Failure {
    let failure = Failure::Undecided { why: format!("{MACHINE_FAULT}: {what}") };
    FAULT.set(Some(failure.clone()));
    failure
}

/// Returns the last fault of the machine on this thread, and forgets it.
pub(crate) fn take_machine_fault() -> Option<Failure> {
    FAULT.take()
}

/// Starts each subject in a process of its own: `PROGRAM subject SUITE`.
pub struct Process {
    /// The program. It calls [`serve`] if its first argument is `subject`.
    pub program: PathBuf,
    /// The suite that the subject should answer, as the module name of its tests (`stage3a`).
    pub suite: String,
    /// Discards all effects of the subject. This checks the judge itself: a test that expects any
    /// action of a store must then fail.
    pub mute: bool,
}

impl<P: Protocol> Launch<P> for Process {
    fn launch(&self) -> Outcome<Box<dyn Link<P>>> {
        let undecided = |e: io::Error| {
            machine_fault(&format!("the subject {} cannot be started: {e}", self.program.display()))
        };
        let mut child = Command::new(&self.program)
            .args(["subject", &self.suite])
            // These arguments are secrets of the judge.
            .env_remove(SECRET_ARGS)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .map_err(undecided)?;
        let (Some(stdin), Some(stdout)) = (child.stdin.take(), child.stdout.take()) else {
            return Err(undecided(io::Error::other("the process has no pipes")));
        };
        let stdin = BufWriter::new(stdin);
        let answers = BufReader::new(Patient { stdout, stopwatch: Stopwatch::start(child.id()) });
        let (mute, speaks) = (self.mute, PhantomData);
        Ok(Box::new(PipeLink::<P> { child, stdin, answers, mute, has_answered: false, speaks }))
    }
}

/// A subject's output. A read waits at most until the stopwatch shows [`ANSWER_BACKSTOP`] (on Unix;
/// elsewhere, only the grader's own backstop applies). There is no separate thread for reading,
/// because two thread switches take longer than most answers.
struct Patient {
    stdout: ChildStdout,
    /// Started with the last input.
    stopwatch: Stopwatch,
}

impl Read for Patient {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        #[cfg(unix)]
        wait_for(&self.stdout, &mut self.stopwatch)?;
        self.stdout.read(buffer)
    }
}

/// Waits until there is data or the end of the output.
#[cfg(unix)]
fn wait_for(stdout: &ChildStdout, stopwatch: &mut Stopwatch) -> io::Result<()> {
    use rustix::event::{PollFd, PollFlags, Timespec, poll};
    const POLL_INTERVAL: Timespec = Timespec { tv_sec: 0, tv_nsec: 100_000_000 };
    loop {
        match poll(&mut [PollFd::new(stdout, PollFlags::IN)], Some(&POLL_INTERVAL)) {
            Ok(0) if stopwatch.elapsed() >= ANSWER_BACKSTOP => {
                return Err(io::ErrorKind::TimedOut.into());
            }
            Ok(0) | Err(rustix::io::Errno::INTR) => {}
            ready => return ready.map(drop).map_err(io::Error::from),
        }
    }
}

struct PipeLink<P: Protocol> {
    child: Child,
    stdin: BufWriter<ChildStdin>,
    answers: BufReader<Patient>,
    mute: bool,
    has_answered: bool,
    speaks: PhantomData<fn() -> P>,
}

impl<P: Protocol> Link<P> for PipeLink<P> {
    fn exchange(&mut self, input: P::Input) -> Outcome<Vec<P::Effect>> {
        // If the pipe is broken, the following read finds the end of the answers, and gives a
        // better reason.
        let is_sent = write_frame(&mut self.stdin, &input).is_ok();
        // This limit is real time, because a real process may hang. Then the verdict is undecided.
        self.answers.get_mut().stopwatch = Stopwatch::start(self.child.id());
        let answer = read_frame(&mut self.answers);
        self.has_answered |= matches!(answer, Ok(Some(_)));
        match answer {
            Ok(Some(Answer::Effects(_))) if self.mute => Ok(Vec::new()),
            Ok(Some(Answer::Effects(effects))) => Ok(effects),
            Ok(Some(Answer::Panicked { message, at })) => Err(Failure::Panicked { message, at }),
            Ok(None) => Err(self.ended(is_sent)),
            Err(e) if e.kind() == io::ErrorKind::UnexpectedEof => Err(self.ended(is_sent)),
            Err(e) if e.kind() == io::ErrorKind::TimedOut => Err(Failure::Undecided {
                why: format!(
                    "the subject did not answer one input within {} s; it is endless or slow",
                    ANSWER_BACKSTOP.as_secs()
                ),
            }),
            Err(e) => {
                Err(Failure::Ended { how: format!("the subject's answer does not decode ({e})") })
            }
        }
    }
}

impl<P: Protocol> PipeLink<P> {
    /// Explains why the subject's output has ended. `is_sent` is true if the pipe took the input.
    fn ended(&mut self, is_sent: bool) -> Failure {
        let has_started = self.has_answered || (is_sent && !is_unread(self.stdin.get_ref()));
        let mut stopwatch = Stopwatch::start(self.child.id());
        while stopwatch.elapsed() < ANSWER_BACKSTOP {
            match self.child.try_wait() {
                Ok(Some(status)) if has_started => return describe_end(status),
                Ok(Some(status)) => {
                    return machine_fault(&format!("the subject did not start ({status})"));
                }
                // A real process needs real time to end, and its exit status decides the verdict.
                _ => thread::sleep(Duration::from_millis(10)),
            }
        }
        Failure::Undecided { why: "the subject closed its output, but did not end".into() }
    }
}

/// Returns true if bytes are left in the pipe. Only Linux tells this to the writer.
#[cfg(target_os = "linux")]
fn is_unread(stdin: &ChildStdin) -> bool {
    rustix::io::ioctl_fionread(stdin).is_ok_and(|bytes| bytes > 0)
}

#[cfg(not(target_os = "linux"))]
fn is_unread(_: &ChildStdin) -> bool {
    false
}

/// Returns true for SIGHUP, SIGINT, SIGKILL and SIGTERM. They come from an operator or from a
/// machine that is short of memory. A program that exceeds its own memory limit aborts instead.
pub fn is_from_outside(signal: i32) -> bool {
    matches!(signal, 1 | 2 | 9 | 15)
}

/// Describes how a process ended, if Windows uses this exit code for a crash. The text follows the
/// subject of a sentence. Other systems report a crash as a signal.
pub fn windows_crash(code: i32) -> Option<String> {
    let code = code.cast_unsigned();
    let (what, cause) = match code {
        0xC000_00FD => ("overflowed its stack", "; a likely cause is an endless recursion"),
        0xC000_0409 => ("aborted", ""),
        0xC000_0000..=0xC000_FFFF => ("crashed", ""),
        _ => return None,
    };
    Some(format!("{what} (code {code:#X}) before the test was over{cause}"))
}

fn describe_end(status: std::process::ExitStatus) -> Failure {
    #[cfg(unix)]
    {
        use std::os::unix::process::ExitStatusExt;
        // A shell or sandbox that starts the subject reports a signal as an exit code above 128.
        let told =
            status.code().and_then(|code| code.checked_sub(128)).filter(|n| (1..=64).contains(n));
        match status.signal().or(told) {
            Some(6) => {
                return Failure::Ended {
                    how: "the subject's process aborted (SIGABRT); running out of its memory limit looks like this"
                        .into(),
                };
            }
            // 24 is SIGXCPU. A limit on processor time must not decide a verdict.
            Some(24) => {
                return Failure::Undecided { why: "the subject used up its processor time".into() };
            }
            Some(signal) if is_from_outside(signal) => {
                return machine_fault(&format!("the subject was killed by signal {signal}"));
            }
            Some(signal) => {
                return Failure::Ended {
                    how: format!(
                        "the subject's process was ended by signal {signal} before the test was over"
                    ),
                };
            }
            None => {}
        }
    }
    if let Some(crash) = status.code().and_then(windows_crash) {
        return Failure::Ended { how: format!("the subject's process {crash}") };
    }
    Failure::Ended {
        how: format!(
            "the subject's process ended ({status}) before the test was over; something called exit()"
        ),
    }
}

impl<P: Protocol> Drop for PipeLink<P> {
    fn drop(&mut self) {
        // An error means that the process has already ended.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Runs the subject's end of the pipe: answers frames on standard input until the input ends.
///
/// # Errors
/// If the pipe breaks, or if an input does not decode.
pub fn serve<P: Protocol, S: Subject<P>>(make: fn() -> S) -> io::Result<()> {
    let (input, output) = private_pipes()?;
    let (mut input, mut output) = (BufReader::new(input), BufWriter::new(output));
    let mut subject = None;
    while let Some(question) = read_frame::<P::Input>(&mut input)? {
        let answer = panics::catch(|| subject.get_or_insert_with(make).handle(question));
        match answer {
            Ok(effects) => write_frame(&mut output, &Answer::Effects(effects))?,
            Err(panics::Panic { message, at }) => {
                write_frame(&mut output, &Answer::<P::Effect>::Panicked { message, at })?;
                return Ok(());
            }
        }
    }
    Ok(())
}

#[cfg(unix)]
fn private_pipes() -> io::Result<(std::fs::File, std::fs::File)> {
    use std::os::fd::AsFd;
    let input = io::stdin().as_fd().try_clone_to_owned()?;
    let output = io::stdout().as_fd().try_clone_to_owned()?;
    rustix::stdio::dup2_stdin(std::fs::File::open("/dev/null")?)?;
    rustix::stdio::dup2_stdout(io::stderr())?;
    Ok((input.into(), output.into()))
}

// On other systems, a `println!` in student code corrupts a frame. The run then fails, because the
// subject's answer does not decode.
#[cfg(not(unix))]
fn private_pipes() -> io::Result<(io::Stdin, io::Stdout)> {
    Ok((io::stdin(), io::stdout()))
}
