//! Runs many tests at once, each in its own process. A test that is undecided runs a second time.

use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Mutex, PoisonError};
use std::thread;
use std::time::Duration;

use sim_base::harness::output::MARK_RUNS;
use sim_base::link::MACHINE_FAULT;

use crate::grading::limits::Limits;
use crate::grading::one_run;
use crate::grading::process;
use crate::grading::report::progress::Progress;
use crate::grading::verdict::{self, Outcome, RunRequest, Status};
use crate::model::course;

/// A test to run.
#[derive(Debug, Clone)]
pub struct Job {
    /// The program to start: the test program or the judge.
    pub program: PathBuf,
    /// The test program that the judge examines, if the program is a judge.
    pub subject: Option<PathBuf>,
    /// The name of the test.
    pub test: String,
    pub seeds: Vec<u64>,
    /// Skip the details that only human readers need: the second run of a failed seed, and the
    /// shortest schedule.
    pub brief: bool,
    /// The file for the trace of the last seed.
    pub trace: Option<PathBuf>,
    /// Additional environment variables.
    pub env: Vec<(String, String)>,
    /// Pass the seeds to the judge in an environment variable. Other users of the machine can read
    /// the command line.
    pub secret: bool,
    /// Let the judge discard all answers of the subject, so that no test can pass.
    pub mute: bool,
}

impl Job {
    /// Returns true if the test needs several seeds, as a storm does.
    pub(crate) fn is_random(&self) -> bool {
        self.seeds.len() > 1
    }
}

/// The settings for running tests.
#[derive(Debug, Clone)]
pub struct Runner {
    /// The program that sets limits (see [`limits`](crate::grading::limits)).
    pub helper: PathBuf,
    /// The resources that a process may use.
    pub limits: course::Limits,
    /// The number of tests to run at once.
    pub jobs: usize,
    /// Skip the remaining tests after [`HANGING`] tests have reached the time limit or, without a
    /// judge, the limit of memory. Waiting for many endless loops teaches a student nothing new.
    pub give_up: bool,
    /// Start no more tests after the first failure, for callers that only ask whether any test
    /// fails.
    pub stop_at_red: bool,
}

/// The progress or the end of a job.
#[derive(Clone, Copy)]
pub(crate) enum Event<'a> {
    /// Its first run has taken this long so far, without waits for a core. This comes very often.
    Runs(Duration),
    /// Its first run has ended, or its second one has passed.
    Ended(&'a Outcome),
}

/// Takes a job's position and an event.
type Observer<'a> = &'a (dyn Fn(usize, Event<'_>) + Sync);

/// The number of timed-out tests after which the others are skipped.
pub const HANGING: usize = 4;

impl Runner {
    /// Runs all jobs. The outcomes are in the order of the jobs.
    pub fn run(&self, jobs: &[Job], progress: &Progress) -> Vec<Outcome> {
        self.run_observed(jobs, progress, &|_, _| {})
    }

    /// Like [`Runner::run`], but also passes the events of all jobs to `observe`.
    pub(crate) fn run_observed(
        &self,
        jobs: &[Job],
        progress: &Progress,
        observe: Observer<'_>,
    ) -> Vec<Outcome> {
        let next = AtomicUsize::new(0);
        let hanging = AtomicUsize::new(0);
        let red = AtomicBool::new(false);
        let outcomes: Vec<Mutex<Option<Outcome>>> = jobs.iter().map(|_| Mutex::new(None)).collect();
        let take_turns = jobs.iter().all(|job| job.subject.is_some());
        let order = self.order(jobs);
        thread::scope(|scope| {
            for worker in 0..self.jobs.clamp(1, jobs.len().max(1)) {
                let (next, hanging, red, outcomes, order) =
                    (&next, &hanging, &red, &outcomes, &order);
                scope.spawn(move || {
                    if take_turns {
                        process::stay_on_core(worker, self.jobs);
                    }
                    loop {
                        let Some(&at) = order.get(next.fetch_add(1, Ordering::Relaxed)) else {
                            return;
                        };
                        let job = &jobs[at];
                        if self.give_up && hanging.load(Ordering::Relaxed) >= HANGING {
                            return;
                        }
                        if self.stop_at_red && red.load(Ordering::Relaxed) {
                            return;
                        }
                        progress.begin(&job.test);
                        let runs = |time| observe(at, Event::Runs(time));
                        let outcome = self.unless_cancelled(job, progress, &runs);
                        if outcome.status == Status::Undecided || allocates_endlessly(job, &outcome)
                        {
                            hanging.fetch_add(1, Ordering::Relaxed);
                        }
                        if outcome.status == Status::Fail {
                            red.store(true, Ordering::Relaxed);
                        }
                        progress.end(&job.test);
                        observe(at, Event::Ended(&outcome));
                        *lock(&outcomes[at]) = Some(outcome);
                    }
                });
            }
        });
        let mut outcomes: Vec<Outcome> = outcomes
            .iter()
            .map(|slot| lock(slot).take().unwrap_or_else(Outcome::not_run))
            .collect();
        if self.stop_at_red && red.into_inner() {
            return outcomes;
        }
        self.again_alone(jobs, &mut outcomes, progress, observe);
        outcomes
    }

    /// Returns the positions of the jobs in the order of their starts.
    fn order(&self, jobs: &[Job]) -> Vec<usize> {
        let mut order: Vec<usize> = (0..jobs.len()).collect();
        if self.stop_at_red {
            return order;
        }
        // Start long tests first, so that all cores finish at about the same time. If tests may be
        // skipped, keep the course order.
        if !self.give_up {
            order.sort_by_key(|&at| std::cmp::Reverse(jobs[at].seeds.len()));
        }
        // But the stories and then the small cases come before those, because a student can read
        // their failure while the random tests run.
        order.sort_by_key(|&at| (jobs[at].is_random(), verdict::tries_every_case(&jobs[at].test)));
        order
    }

    /// Runs undecided tests again, one at a time, because a busy machine can make tests reach their
    /// time limit. Also runs the tests that were skipped because of them. If two of these runs are
    /// undecided again, the remaining ones are not repeated.
    fn again_alone(
        &self,
        jobs: &[Job],
        outcomes: &mut [Outcome],
        progress: &Progress,
        observe: Observer<'_>,
    ) {
        // A busy machine makes no test run out of memory.
        let certain = jobs.iter().zip(&*outcomes).filter(|(job, it)| allocates_endlessly(job, it));
        if self.give_up && certain.count() >= HANGING {
            return;
        }
        let mut in_vain = 0;
        for (at, (job, outcome)) in jobs.iter().zip(outcomes).enumerate() {
            let is_open = matches!(outcome.status, Status::Undecided | Status::NotRun);
            if !is_open || (self.give_up && in_vain == 2) {
                continue;
            }
            progress.begin(&job.test);
            *outcome = self.unless_cancelled(job, progress, &|_| {});
            progress.end(&job.test);
            if outcome.status == Status::Pass {
                observe(at, Event::Ended(outcome));
            }
            if outcome.status == Status::Undecided || allocates_endlessly(job, outcome) {
                in_vain += 1;
            }
        }
    }

    /// Runs one test.
    pub fn one(&self, job: &Job) -> Outcome {
        self.until(job, &mut |_| false)
    }

    /// Runs one test, which counts as not run if `progress` is cancelled. `runs` gets its time so far.
    fn unless_cancelled(&self, job: &Job, progress: &Progress, runs: &dyn Fn(Duration)) -> Outcome {
        let stop = || progress.is_cancelled();
        let mut look = |time| {
            runs(time);
            stop()
        };
        let outcome = (!stop()).then(|| self.until(job, &mut look));
        outcome.filter(|_| !stop()).unwrap_or_else(Outcome::not_run)
    }

    /// Runs one test, at most until `stop` returns true for its time so far.
    pub(crate) fn until(&self, job: &Job, stop: &mut dyn FnMut(Duration) -> bool) -> Outcome {
        self.counting_cases(job, stop).0
    }

    /// Like [`Runner::until`], but also returns the number of small cases before the test's last one.
    pub(crate) fn counting_cases(
        &self,
        job: &Job,
        stop: &mut dyn FnMut(Duration) -> bool,
    ) -> (Outcome, Option<u64>) {
        let backstop = Duration::from_secs(self.limits.backstop_seconds.max(1));
        let mut command = self.limits().command(&self.helper, &job.program);
        // A backtrace would hide the relevant lines, because only the last lines are shown.
        // `replay` shows it.
        command
            .args(arguments(job))
            .env("RUST_BACKTRACE", "0")
            .env(MARK_RUNS, "1")
            .envs(job.env.iter().map(|(k, v)| (k, v)));
        if let Some(secret_args) = secret_args(job) {
            command.env(SECRET_ARGS, secret_args);
        }
        let asked = RunRequest {
            test: &job.test,
            seeds: job.seeds.len(),
            judge: job.subject.is_some(),
            memory_mib: self.limits.memory_mib,
            backstop,
        };
        match process::run_counting_output(command, backstop, stop) {
            Ok((finished, printed_bytes)) => {
                let earlier_cases = one_run::last_case(&finished.stdout).map(|(count, _)| count);
                let mut outcome = verdict::read(&one_run::last(finished), asked);
                let marks_bytes = one_run::marks_bytes(earlier_cases.unwrap_or(0));
                outcome.note_output(printed_bytes.saturating_sub(marks_bytes));
                (outcome, earlier_cases)
            }
            Err(e) => {
                let program = shown(&job.program);
                let why = format!("{MACHINE_FAULT}: the grader could not start {program}: {e}");
                (Outcome::without_line(Status::Undecided, why), None)
            }
        }
    }

    /// Returns the limits of each process. The processor time is shorter than the time limit,
    /// so that an endless loop can be distinguished from a process that waits.
    pub(crate) fn limits(&self) -> Limits {
        Limits {
            memory_mib: self.limits.memory_mib,
            cpu_seconds: (self.limits.backstop_seconds * 2 / 3).max(1),
        }
    }
}

/// Returns true if a student's own run has failed for lack of memory. Under a judge, such a failure
/// must not skip other tests, because they would lose their points in a class.
fn allocates_endlessly(job: &Job, outcome: &Outcome) -> bool {
    job.subject.is_none() && outcome.is_out_of_memory()
}

/// Returns the arguments for the test program or the judge.
pub(crate) fn arguments(job: &Job) -> Vec<std::ffi::OsString> {
    let mut arguments: Vec<std::ffi::OsString> = vec!["grade".into(), (&job.test).into()];
    if !job.secret {
        arguments.extend(["--seeds".into(), seeds(job).into()]);
    }
    if let Some(subject) = &job.subject {
        arguments.push("--subject".into());
        arguments.push(subject.into());
    }
    if let Some(trace) = &job.trace {
        arguments.push("--trace".into());
        arguments.push(trace.into());
    }
    if job.brief {
        arguments.push("--brief".into());
    }
    arguments
}

/// The environment variable that contains more arguments for a judge. Other users cannot read the
/// environment of a process, but they can read its command line.
const SECRET_ARGS: &str = "TINYKV_JUDGE";

fn secret_args(job: &Job) -> Option<String> {
    let mut words = Vec::new();
    if job.secret {
        words.push(format!("--seeds {}", seeds(job)));
    }
    if job.mute {
        words.push("--mute".to_owned());
    }
    (!words.is_empty()).then(|| words.join(" "))
}

fn seeds(job: &Job) -> String {
    job.seeds.iter().map(u64::to_string).collect::<Vec<_>>().join(",")
}

fn shown(path: &Path) -> String {
    path.file_name()
        .map_or_else(|| path.display().to_string(), |n| n.to_string_lossy().into_owned())
}

fn lock<T>(mutex: &Mutex<T>) -> std::sync::MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
