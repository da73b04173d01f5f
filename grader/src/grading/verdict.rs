//! Reads the output of a test's process and turns it into a verdict.
//!
//! A test program ends with a line of JSON, the verdict line. These are the rules for everything
//! that can be wrong with it:
//!
//! - *No line.* The process ended before the test did, because of an `exit(0)`, an abort or a
//!   signal. This is a fail, whatever the exit code is. If the last output is an allocator's error,
//!   the fail names the memory limit.
//! - *A line that does not match* the requested test or the exit code was not written by the test
//!   harness. This is a fail. It cannot normally happen under the judge, because student code
//!   cannot write to the judge's standard output.
//! - *Out of time*, by the stopwatch or the processor clock. This is undecided, because a clock
//!   must not decide about correctness. An undecided test earns no points, but does not count as
//!   wrong. The reason says only what is known: the code is endless or slow, or has printed much.
//! - *Killed from outside*, for example by a machine that is short of memory. This is undecided.
//! - *A hole that is not written yet* is not a failure. It is the next task.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use sim_base::failure::{BREAKS_ITS_CONTRACT, NO_CASE_HAS_REACHED};
use sim_base::link::{MACHINE_FAULT, is_from_outside};

use crate::grading::process::Finished;

/// The result of a test.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Status {
    /// The rule holds for all seeds.
    Pass,
    /// The rule does not hold.
    Fail,
    /// The test reached a hole that is not written yet.
    NotWritten,
    /// There is no verdict, and a person should look at the test.
    Undecided,
    /// The test was not run.
    NotRun,
}

/// The verdict on one test, with its details.
#[derive(Debug, Clone, Serialize)]
pub struct Outcome {
    /// The result of the test.
    #[serde(rename = "verdict")]
    pub status: Status,
    /// The description of the failure. Empty if the test passed.
    pub broke: String,
    /// Two facts that contradict each other. The last call and its state may follow.
    pub facts: Vec<String>,
    /// The seed of the last run.
    pub seed: Option<u64>,
    /// The virtual time at the end, in milliseconds.
    pub virtual_ms: u64,
    /// The number of inputs that the subject received.
    pub inputs: u64,
    /// The hole that is not written yet.
    pub hole: Option<String>,
    /// The findings of a simulated world.
    #[serde(flatten)]
    pub world: World,
    /// The last lines of its output.
    pub said: String,
    /// The time that the test took, in seconds.
    pub seconds: f64,
}

/// The findings of a simulated world in addition to the verdict. They are for readers and do not
/// affect the verdict.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct World {
    /// The number of times that each kind of event occurred, such as elections and crashes.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub coverage: BTreeMap<String, u64>,
    /// For a failed seed: whether a second run was identical.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub deterministic: Option<bool>,
    /// The place where the second run differed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub differs: Option<String>,
    /// The shortest schedule that still fails.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub schedule: Option<String>,
    /// The file that contains the trace.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub trace: Option<PathBuf>,
    /// The last relevant lines of the trace.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub last: Vec<String>,
}

/// The request that a process was started with.
#[derive(Debug, Clone, Copy)]
pub struct RunRequest<'a> {
    /// The name of the test.
    pub test: &'a str,
    /// The number of seeds.
    pub seeds: usize,
    /// True if the judge ran the test. Its standard output then counts as evidence.
    pub judge: bool,
    /// The memory limit, in MiB.
    pub memory_mib: u64,
    /// The time limit.
    pub backstop: Duration,
}

#[derive(Deserialize)]
struct Line {
    tinykv_verdict: u32,
    test: String,
    verdict: String,
    seed: u64,
    seeds_run: usize,
    broke: String,
    facts: Vec<String>,
    hole: Option<String>,
    inputs: u64,
    virtual_ms: u64,
    #[serde(flatten)]
    world: World,
}

/// The beginning of a verdict line, which distinguishes it from other output.
pub(crate) const LINE: &str = "{\"tinykv_verdict\":";

/// A test with more inputs than this counts as a storm, a test with many random faults.
const STORM: u64 = 1000;

/// The least output that is named as the reason for an undecided test, in MB.
const MIN_NOISE_MB: u64 = 1;

const PRINTED: &str = "your code printed ";

/// Returns true if a test checks a contract on every small case.
pub fn tries_every_case(test: &str) -> bool {
    test.contains("::cases::")
}

/// The beginning of the failure of a test that has reached its limit of memory.
const OUT_OF_MEMORY: &str = "the test process ran out of memory";

/// The end of the reason of a test that has reached a time limit.
const OR_SLOW: &str = "or it is slow";

impl Outcome {
    /// Returns true if the test has reached its time limit, or used up its processor time.
    pub(crate) fn is_out_of_time(&self) -> bool {
        let reason = if self.is_noisy() { self.facts.first() } else { Some(&self.broke) };
        self.status == Status::Undecided && reason.is_some_and(|reason| reason.ends_with(OR_SLOW))
    }

    pub(crate) fn is_out_of_memory(&self) -> bool {
        self.broke.starts_with(OUT_OF_MEMORY)
    }

    /// Returns true if the test used more than 1000 inputs. Its failure then shows which rule
    /// broke, but says little about where.
    pub(crate) fn came_in_a_storm(&self) -> bool {
        self.inputs > STORM
    }

    /// Returns true if this test failed late in a long run, or under a random schedule. Raft's
    /// storms report no schedule and may fail early, so their module's name counts too. A test of all
    /// small cases is long as well, but its failure shows one short case.
    pub fn is_of_a_storm(&self, test: &str) -> bool {
        let is_late = self.came_in_a_storm() && !tries_every_case(test);
        is_late || self.world.schedule.is_some() || test.contains("::storm::")
    }

    /// Returns true if a test of small cases has stopped in one of them. Otherwise, its outcome is
    /// about all cases.
    pub(crate) fn is_about_the_last_case(&self) -> bool {
        self.status != Status::Pass && !self.broke.starts_with(NO_CASE_HAS_REACHED)
    }

    /// Returns the hole whose contract this failure quotes, if it quotes one.
    pub(crate) fn broken_contract(&self) -> Option<&str> {
        let (hole, _) = self.broke.strip_prefix('`')?.split_once(BREAKS_ITS_CONTRACT)?;
        Some(hole)
    }

    /// Returns true if the test is undecided because a process could not start or was killed.
    pub fn is_machine_fault(&self) -> bool {
        self.status == Status::Undecided && self.broke.contains(MACHINE_FAULT)
    }

    /// Names the output as the first reason of an undecided test, if there was much of it.
    pub(crate) fn note_output(&mut self, printed_bytes: u64) {
        let mb = printed_bytes / 1_000_000;
        if self.status == Status::Undecided && !self.is_machine_fault() && mb >= MIN_NOISE_MB {
            let why = format!("{PRINTED}{mb} MB, which takes time; remove `dbg!` and `println!`");
            self.facts.insert(0, std::mem::replace(&mut self.broke, why));
        }
    }

    /// Returns true if the test is undecided, and has printed much.
    pub(crate) fn is_noisy(&self) -> bool {
        self.status == Status::Undecided && self.broke.starts_with(PRINTED)
    }

    /// Creates an outcome without a verdict line. `broke` explains why there is none.
    pub fn without_line(status: Status, broke: impl Into<String>) -> Self {
        Outcome {
            status,
            broke: broke.into(),
            facts: Vec::new(),
            seed: None,
            virtual_ms: 0,
            inputs: 0,
            hole: None,
            world: World::default(),
            said: String::new(),
            seconds: 0.0,
        }
    }

    /// Creates the outcome of a test that was not run.
    pub fn not_run() -> Self {
        Self::without_line(Status::NotRun, "")
    }
}

/// Reads the output of a finished process.
pub fn read(finished: &Finished, asked: RunRequest<'_>) -> Outcome {
    let (line, said) = split(&finished.stdout);
    let mut outcome = match line {
        // The grader has killed the judge, so no exit code can confirm its line.
        Some(_) if asked.judge && finished.timed_out => by_end(finished, asked),
        // The verdict counts even if the process then failed to end in time.
        Some(line) => by_line(line, finished, asked),
        None => by_end(finished, asked),
    };
    if matches!(outcome.status, Status::Fail | Status::Undecided) && out_of_memory(finished) {
        outcome.facts.push(format!(
            "its last output is an error of the allocator; the memory limit is {} MiB",
            asked.memory_mib
        ));
    }
    outcome.said = last_output(if asked.judge { "" } else { said }, &finished.stderr);
    outcome.seconds = finished.took.as_secs_f64();
    outcome
}

/// Splits the output into the verdict line, if it is the last line, and everything before it.
fn split(stdout: &str) -> (Option<Line>, &str) {
    let text = stdout.trim_end();
    let last = text.rfind('\n').map_or(0, |at| at + 1);
    // Student code may have printed text without a line break before the verdict line.
    let parsed = text[last..].find(LINE).and_then(|at| {
        let line = serde_json::from_str::<Line>(&text[last + at..]).ok()?;
        (line.tinykv_verdict == 1).then_some((line, &text[..last + at]))
    });
    match parsed {
        Some((line, before)) => (Some(line), before),
        None => (None, stdout),
    }
}

fn by_line(line: Line, finished: &Finished, asked: RunRequest<'_>) -> Outcome {
    let status = match (line.verdict.as_str(), finished.status.code()) {
        ("pass", Some(0)) if line.seeds_run == asked.seeds => Some(Status::Pass),
        ("fail", Some(1)) if line.hole.is_some() => Some(Status::NotWritten),
        // A process without an exit code was ended by a signal after it had given its verdict.
        ("fail", Some(1) | None) => Some(Status::Fail),
        ("undecided", Some(2)) => Some(Status::Undecided),
        _ => None,
    };
    let Some(status) = status.filter(|_| line.test == asked.test) else {
        let mut outcome = Outcome::without_line(
            Status::Fail,
            "the verdict line was not written by the test harness: it does not match the test, its seeds or the exit code",
        );
        outcome.facts = vec![
            format!(
                "the line says {} on {} after {} of {} seeds",
                line.verdict, line.test, line.seeds_run, asked.seeds
            ),
            format!("the test was {}, and the process ended with {}", asked.test, finished.status),
        ];
        return outcome;
    };
    Outcome {
        status,
        broke: line.broke,
        facts: line.facts,
        seed: Some(line.seed),
        virtual_ms: line.virtual_ms,
        inputs: line.inputs,
        hole: line.hole,
        world: line.world,
        said: String::new(),
        seconds: 0.0,
    }
}

fn by_end(finished: &Finished, asked: RunRequest<'_>) -> Outcome {
    let fail = |broke: String| Outcome::without_line(Status::Fail, broke);
    let undecided = |why: String| Outcome::without_line(Status::Undecided, why);
    let who = if asked.judge { "the judge" } else { "the test process" };
    if finished.timed_out {
        return undecided(format!(
            "{who} was still running at the time limit of {} s; your code is in an endless loop or a deadlock, {OR_SLOW}",
            asked.backstop.as_secs()
        ));
    }
    if asked.judge {
        // The judge runs no student code, so a person must find the reason.
        let is_machine =
            signal(finished).is_some_and(is_from_outside) || finished.status.code() == Some(3);
        let cause = if is_machine { format!("{MACHINE_FAULT}: ") } else { String::new() };
        return undecided(format!(
            "{cause}the judge itself ended without a verdict ({}): {}",
            finished.status,
            finished.stderr.trim_end().lines().last().unwrap_or("it printed nothing")
        ));
    }
    match signal(finished) {
        Some(24) => undecided(format!(
            "the test process used up its processor time; your code is in an endless loop, {OR_SLOW}"
        )),
        _ if out_of_memory(finished) => fail(format!(
            "{OUT_OF_MEMORY}: the limit is {} MiB",
            asked.memory_mib
        )),
        // Rust prints this on every system, whatever signal or exit code follows.
        _ if finished.stderr.contains("has overflowed its stack") => fail(
            "the test process overflowed its stack; a likely cause is an endless recursion".into(),
        ),
        Some(6) => fail("the test process aborted (signal 6) before the test ended".into()),
        Some(11) => fail(
            "the test process ended by signal 11 before the test did; a likely cause is an endless recursion"
                .into(),
        ),
        Some(signal) if is_from_outside(signal) => {
            undecided(format!("{MACHINE_FAULT}: the test process was killed by signal {signal}"))
        }
        Some(signal) => {
            fail(format!("the test process ended by signal {signal} before the test did"))
        }
        None if finished.status.code() == Some(3) => undecided(format!(
            "the test program did not accept the grader's arguments: {}",
            finished.stderr.trim_end().lines().last().unwrap_or("it printed nothing")
        )),
        None => fail(match finished.status.code().and_then(sim_base::link::windows_crash) {
            Some(crash) => format!("the test process {crash}"),
            None => format!(
                "the test process ended (exit code {}) before the test did; some code called exit()",
                finished.status.code().map_or_else(|| "unknown".into(), |code| code.to_string())
            ),
        }),
    }
}

fn out_of_memory(finished: &Finished) -> bool {
    finished.stderr.contains("memory allocation of ")
}

#[cfg(unix)]
fn signal(finished: &Finished) -> Option<i32> {
    use std::os::unix::process::ExitStatusExt;
    finished.status.signal()
}

#[cfg(not(unix))]
fn signal(_: &Finished) -> Option<i32> {
    None
}

/// Returns the last lines of both streams, such as a student's debug output or a panic message.
fn last_output(stdout: &str, stderr: &str) -> String {
    const LINES: usize = 20;
    const WIDTH: usize = 160;
    let lines: Vec<&str> =
        stdout.lines().chain(stderr.lines()).filter(|line| !line.trim().is_empty()).collect();
    let last = lines[lines.len().saturating_sub(LINES)..].iter();
    let short = last.map(|line| match line.char_indices().nth(WIDTH) {
        Some((at, _)) => format!("{}...", &line[..at]),
        None => (*line).to_owned(),
    });
    short.collect::<Vec<_>>().join("\n")
}
