//! Keeps faults of the machine out of the verdicts. Each build and each scored test goes through here.
//!
//! A build or a test that the machine spoiled is repeated after a pause. If the fault stays, the
//! tests are *undecided*, and the submission needs a review.
//!
//! A submission can imitate a fault, for example by killing itself or by crashing the compiler. That
//! gains nothing: an undecided test earns no points, and a test with a verdict never runs again.

use std::fmt;
use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::Result;
use grader::grading::cargo_build::Built;
use grader::grading::run::Job;
use grader::grading::verdict::{Outcome, Status};

use super::Grading;
use crate::builder::{BUILD, Base, Sources};
use crate::record::{BuildNote, Score, Verdict};

/// The pauses before the second and the third attempt.
const PAUSES: [Duration; 2] = [Duration::from_secs(1), Duration::from_secs(5)];

/// The error of a build that shows nothing about the sources. It contains cargo's text, unless
/// the run's time limit has ended the build.
#[derive(Debug)]
pub(super) struct UndecidedBuild(Option<String>);

impl fmt::Display for UndecidedBuild {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "the build failed without an error in the sources: {}",
            self.0.as_deref().unwrap_or("time is up")
        )
    }
}

impl std::error::Error for UndecidedBuild {}

impl UndecidedBuild {
    /// Asks for a review, and returns the verdict for the tests that needed this build.
    pub(super) fn record(&self, package: &str, score: &mut Score) -> Verdict {
        let Some(error) = self.0.clone() else { return Verdict::of(&Outcome::not_run()) };
        let what = format!(
            "the build of {package} failed repeatedly without an error in the sources; the machine may be the cause"
        );
        score.flags.push(format!("undecided: {what}"));
        score.builds.push(BuildNote { package: package.into(), error, mended: Vec::new() });
        Verdict::of(&Outcome::without_line(Status::Undecided, what))
    }
}

/// Repeats `is_decided` until it returns true, or no attempt is left.
fn retry(mut is_decided: impl FnMut() -> bool) {
    let mut pauses = PAUSES.into_iter();
    while !is_decided()
        && let Some(pause) = pauses.next()
    {
        sleep(pause);
    }
}

impl Grading<'_> {
    /// Builds packages. A program is missing from the result only if the sources have an error.
    ///
    /// # Errors
    /// [`UndecidedBuild`], or a problem of the grader itself.
    pub(super) fn build(&self, base: Base, sources: &Sources, packages: &[&str]) -> Result<Built> {
        let (started, mut result) = (Instant::now(), Ok(Built::default()));
        retry(|| {
            if self.progress.is_cancelled() {
                return true;
            }
            result =
                self.workshop.build(base, sources, packages, self.progress).and_then(|built| {
                    if built.is_undecided() {
                        return Err(UndecidedBuild(Some(built.errors_for("".as_ref()))).into());
                    }
                    Ok(built)
                });
            // Like a test, a build may reach its time limit only twice.
            result.is_ok() || started.elapsed() >= 2 * BUILD
        });
        if self.progress.is_cancelled() {
            return Err(UndecidedBuild(None).into());
        }
        result
    }

    /// Runs tests. The outcomes are in the order of the jobs.
    pub(super) fn run_jobs(&self, jobs: &[Job]) -> Vec<Outcome> {
        let mut outcomes = vec![Outcome::not_run(); jobs.len()];
        retry(|| {
            let (open, jobs): (Vec<&mut Outcome>, Vec<Job>) = (outcomes.iter_mut())
                .zip(jobs.iter().cloned())
                .filter(|(old, _)| old.status == Status::NotRun || old.is_machine_fault())
                .unzip();
            for (old, new) in open.into_iter().zip(self.runner.run(&jobs, self.progress)) {
                *old = new;
            }
            !outcomes.iter().any(Outcome::is_machine_fault)
        });
        outcomes
    }
}
