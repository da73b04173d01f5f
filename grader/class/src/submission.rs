//! Grades one submission: builds it, runs the judge, and records the results.
//!
//! For each package, in course order:
//!
//! 1. Build it on the reference's earlier packages. If it does not compile there, build it on the
//!    student's own packages, which may offer more functions. If it compiles there, grade it there
//!    and say so in the record.
//! 2. If it compiles on neither, replace the broken files with the starter's ([`mend`]). The
//!    replaced files earn no points. The others are graded.
//! 3. Run each stage's tests with the public seeds. Run those that pass with the hidden seeds too.
//!    Also run one test per stage in a world that discards all answers, so that no correct result
//!    is possible (`Grading::tripwire`).
//!
//! At the end, build the student's packages on each other, and run the tests of those that depend
//! on other packages again, unless the first run already had the same sources.
//!
//! A fault of the machine is never a verdict ([`machine`]).

mod conversation;
mod machine;
mod mend;
mod skipped;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Instant;

use anyhow::Result;
use grader::grading::grade::Programs;
use grader::grading::report::progress::Progress;
use grader::grading::run::{HANGING, Job, Runner};
use grader::grading::verdict::{Outcome, Status, tries_every_case};
use grader::model::course::{Stage, Test};
use grader::model::tree::Files;

use self::machine::UndecidedBuild;
use crate::builder::{Base, Sources, Workshop};
use crate::record::{
    BuildNote, Conditions, FORMAT, GradingResult, Score, StageScore, TestScore, Times, Verdict,
};
use crate::{seeds, sum};

/// The data for grading submissions.
pub struct Grading<'a> {
    /// The workshop, which builds the programs.
    pub workshop: &'a Workshop,
    /// The stages to grade.
    pub stages: Vec<&'a Stage>,
    /// The runner for the tests.
    pub runner: Runner,
    /// The conditions of all scores.
    pub conditions: Conditions,
    /// For each stage, a test that fails if all answers are discarded.
    pub tripwires: BTreeMap<String, String>,
    /// The progress line.
    pub progress: &'a Progress,
}

/// The program of a package that compiled.
struct Ready {
    subject: PathBuf,
    /// The sources that it was built from, with replaced files if there were any.
    sources: Files,
    /// The earlier packages that it was built on.
    base: Base,
}

/// A build that did not produce a program.
struct Failure {
    /// The compiler's text.
    text: String,
    /// Each error in one line, which begins with its file.
    briefs: Vec<String>,
    /// True if the build did not end by itself.
    cut_short: bool,
}

impl Grading<'_> {
    /// Grades the files of a submission.
    ///
    /// # Errors
    /// The grader itself has a problem, such as a full disk. Problems of the submission are in its
    /// score.
    pub(crate) fn grade(&self, id: &str, files: &Files) -> Result<(Score, Times)> {
        self.grade_timed(id, files).map(|(score, times, _)| (score, times))
    }

    /// Like [`Grading::grade`], but also returns the time of the slowest test, in seconds.
    pub(crate) fn grade_timed(&self, id: &str, files: &Files) -> Result<(Score, Times, f64)> {
        let started = Instant::now();
        let (handed_in, notes) = self.workshop.sort(files);
        let sources = seeds::hash(
            files.iter().flat_map(|(path, content)| [path.as_bytes(), content.as_slice()]),
        );
        let mut score = self.blank(id, GradingResult::Graded);
        (score.notes, score.sources) = (notes, sources);
        let mut times = Times { id: id.to_owned(), ..Times::default() };

        let mut stack = handed_in.clone();
        let (mut again, mut slowest) = (Vec::new(), 0.0);
        for package in self.packages() {
            let building = Instant::now();
            let ready = self.make(package, &stack, &mut score);
            times.build += building.elapsed().as_secs_f64();
            let ready = match ready {
                Ok(ready) => ready,
                Err(e) => {
                    let verdict = e.downcast::<UndecidedBuild>()?.record(package, &mut score);
                    self.tests_of(package, &mut score).for_each(|test| test.ours = verdict.clone());
                    continue;
                }
            };
            for at in self.stages_of(package) {
                let running = Instant::now();
                let stage = self.stages[at];
                score.stages[at] = self.stage(stage, &ready, &mut score.flags, &mut slowest);
                if let Some(why) = self.tripwire(stage, &ready) {
                    score.result = GradingResult::Void { why };
                }
                times.stages.push((stage.id.clone(), running.elapsed().as_secs_f64()));
            }
            let mut tests =
                self.stages_of(package).into_iter().flat_map(|at| &score.stages[at].tests);
            let is_theirs = |hole: &str| {
                self.workshop.course.hole(hole).is_ok_and(|(stage, _)| stage.package == package)
            };
            if matches!(ready.base, Base::Own)
                && tests.any(|t| !t.ours.passed() && !t.ours.hole.as_deref().is_some_and(is_theirs))
            {
                score.flags.push(format!(
                    "{package} compiles only on the student's own earlier packages, and fails tests there; a mistake in those may have cost more than a tenth"
                ));
            }
            if ready.base == Base::Ours && self.has_own_base(package, &stack) {
                again.push(package);
            } else if !self.workshop.below(package).is_empty() {
                self.tests_of(package, &mut score).for_each(|t| t.own = Some(t.ours.clone()));
            }
            stack.insert(package.to_owned(), ready.sources);
        }
        self.on_their_own(&again, &stack, &mut score, &mut times)?;
        if let GradingResult::Void { .. } = score.result {
            for test in score.stages.iter_mut().flat_map(|stage| &mut stage.tests) {
                let none =
                    Verdict::of(&Outcome::without_line(Status::NotRun, "the submission is void"));
                (test.ours, test.hidden, test.own) = (none, None, None);
            }
        } else if !self.progress.is_cancelled() {
            // The tests that a cancelled run leaves out become undecided, with a reason of their own.
            score.flags.splice(..0, skipped::review_reason(&score.stages));
        }
        sum::settle(&mut score);
        times.total = started.elapsed().as_secs_f64();
        Ok((score, times, slowest))
    }

    /// Creates a score without points.
    pub(crate) fn blank(&self, id: &str, result: GradingResult) -> Score {
        Score { id: id.to_owned(), result, ..blank(&self.stages, &self.conditions) }
    }

    /// Returns the packages of the graded stages, in course order.
    pub(crate) fn packages(&self) -> Vec<&str> {
        let all = self.workshop.course.packages();
        all.into_iter().filter(|package| !self.stages_of(package).is_empty()).collect()
    }

    fn stages_of(&self, package: &str) -> Vec<usize> {
        (0..self.stages.len()).filter(|at| self.stages[*at].package == package).collect()
    }

    fn tests_of<'s>(
        &'s self,
        package: &'s str,
        score: &'s mut Score,
    ) -> impl Iterator<Item = &'s mut TestScore> {
        let stages = self.stages.iter().zip(&mut score.stages);
        stages.filter(move |(stage, _)| stage.package == package).flat_map(|(_, s)| &mut s.tests)
    }

    /// Returns true if a package depends on sources that differ from the reference's.
    fn has_own_base(&self, package: &str, theirs: &Sources) -> bool {
        // Additional files, such as the starter's `hole.rs`, count only if a changed file names them.
        self.workshop.below(package).iter().any(|p| {
            self.workshop.reference()[p]
                .iter()
                .any(|(path, text)| theirs[p].get(path) != Some(text))
        })
    }

    /// Builds a package. Returns its program, or the compiler's text.
    fn attempt(
        &self,
        base: Base,
        package: &str,
        sources: &Sources,
        score: &mut Score,
    ) -> Result<std::result::Result<Ready, Failure>> {
        let built = self.build(base, sources, &[package])?;
        if built.cut_short {
            let flag = format!("the build of {package} did not end by itself");
            if !score.flags.contains(&flag) {
                score.flags.push(flag);
            }
        }
        let folder = self.workshop.folder(package);
        let Some(program) = built.test_program(&folder) else {
            let briefs = built.errors.iter().map(|error| error.brief.clone()).collect();
            let text = built.errors_for(&folder);
            return Ok(Err(Failure { text, briefs, cut_short: built.cut_short }));
        };
        let subject = self.workshop.subject(base, package, program)?;
        Ok(Ok(Ready { subject, sources: sources[package].clone(), base }))
    }

    fn programs(&self, stage: &Stage, subject: &Path) -> Programs {
        Programs { test: subject.to_owned(), judge: Some(self.workshop.judge(stage)) }
    }

    fn job(&self, stage: &Stage, subject: &Path, test: &str, seeds: Vec<u64>) -> Job {
        Job { brief: true, secret: true, ..self.programs(stage, subject).job(test, seeds) }
    }

    fn stage(
        &self,
        stage: &Stage,
        ready: &Ready,
        flags: &mut Vec<String>,
        slowest: &mut f64,
    ) -> StageScore {
        let mut found = unrun(stage);
        let tests: Vec<&Test> = stage.tests.iter().collect();
        let outcomes =
            self.run(stage, ready, &tests, &|test| grader::grading::grade::seeds(test, None), "");
        for (test, outcome) in found.tests.iter_mut().zip(&outcomes) {
            test.ours = Verdict::of(outcome);
            *slowest = slowest.max(outcome.seconds);
        }
        let hidden = &self.conditions.hidden_seeds;
        if !hidden.is_empty() {
            let mut green: Vec<usize> =
                (0..tests.len()).filter(|at| found.tests[*at].ours.passed()).collect();
            // These long tests would go through the same cases again with each seed.
            green.retain(|at| !tries_every_case(&tests[*at].name));
            let again: Vec<&Test> = green.iter().map(|at| tests[*at]).collect();
            let outcomes = self.run(stage, ready, &again, &|_| hidden.clone(), ", hidden seeds");
            for (at, outcome) in green.into_iter().zip(&outcomes) {
                found.tests[at].hidden = Some(Verdict::of(outcome));
                *slowest = slowest.max(outcome.seconds);
            }
        }
        let undecided = |verdict: &Verdict| verdict.verdict == Status::Undecided;
        for test in &found.tests {
            if undecided(&test.ours) || test.hidden.as_ref().is_some_and(undecided) {
                flags.push(format!("undecided twice: {}", test.name));
            }
        }
        found
    }

    fn run(
        &self,
        stage: &Stage,
        ready: &Ready,
        tests: &[&Test],
        seeds: &dyn Fn(&Test) -> Vec<u64>,
        what: &str,
    ) -> Vec<Outcome> {
        self.progress.phase(&format!("stage {}{what}", stage.id), tests.len());
        let job = |test: &&Test| self.job(stage, &ready.subject, &test.name, seeds(test));
        let jobs: Vec<Job> = tests.iter().map(job).collect();
        let mut outcomes = self.run_jobs(&jobs);
        give_up_in_order(&mut outcomes);
        outcomes
    }

    /// Runs a test in a world that discards every answer of the subject. The subject notices no
    /// difference. If the test still passes, the verdict did not come from the judge.
    fn tripwire(&self, stage: &Stage, ready: &Ready) -> Option<String> {
        let name = self.tripwires.get(&stage.id)?;
        let outcome = self.mute(stage, &ready.subject, name);
        (outcome.status == Status::Pass).then(|| {
            format!("{name} passed although all answers were discarded, so the verdicts do not come from the judge")
        })
    }

    /// Runs a test in a world that discards all answers.
    fn mute(&self, stage: &Stage, subject: &Path, test: &str) -> Outcome {
        let mut job = self.job(stage, subject, test, vec![1]);
        job.mute = true;
        self.runner.one(&job)
    }

    /// Finds a tripwire for each stage: the first test that the reference passes, but fails if its
    /// answers are discarded.
    ///
    /// # Errors
    /// The reference does not build.
    pub(crate) fn lay_tripwires(&mut self, reference: &Score) -> Result<()> {
        let mut nothing = self.blank("", GradingResult::Graded);
        let mut found = BTreeMap::new();
        for package in self.packages() {
            let ready =
                match self.attempt(Base::Ours, package, self.workshop.reference(), &mut nothing)? {
                    Ok(ready) => ready,
                    Err(Failure { text, .. }) => {
                        anyhow::bail!("the reference does not build in the sandbox:\n{text}")
                    }
                };
            for at in self.stages_of(package) {
                let stage = self.stages[at];
                let passed = reference.stages[at].tests.iter().filter(|test| test.ours.passed());
                let fails =
                    |name: &&String| self.mute(stage, &ready.subject, name).status == Status::Fail;
                if let Some(name) = passed.map(|test| &test.name).take(5).find(fails) {
                    found.insert(stage.id.clone(), name.clone());
                }
            }
        }
        self.tripwires = found;
        Ok(())
    }

    /// Builds the student's packages on each other, and runs the tests of those in `upper`.
    fn on_their_own(
        &self,
        upper: &[&str],
        stack: &Sources,
        score: &mut Score,
        times: &mut Times,
    ) -> Result<()> {
        if upper.is_empty() {
            return Ok(());
        }
        let building = Instant::now();
        let built = self.build(Base::Own, stack, &self.packages());
        times.build += building.elapsed().as_secs_f64();
        let built = match built {
            Ok(built) => built,
            Err(e) => {
                let undecided = e.downcast::<UndecidedBuild>()?;
                for package in upper {
                    let verdict = undecided.record(package, score);
                    self.tests_of(package, score).for_each(|test| test.own = Some(verdict.clone()));
                }
                return Ok(());
            }
        };
        for &package in upper {
            let folder = self.workshop.folder(package);
            let subject = built
                .test_program(&folder)
                .map(|program| self.workshop.subject(Base::Own, package, program));
            let Some(subject) = subject.transpose()? else {
                score.flags.push(format!(
                    "{package} does not compile on the student's own earlier packages"
                ));
                score.builds.push(BuildNote {
                    package: package.to_owned(),
                    error: built.errors_for(&folder),
                    mended: vec![
                        "it does not compile on the student's own earlier packages, so a tenth of the points is lost"
                            .into(),
                    ],
                });
                let verdict =
                    Verdict::of(&Outcome::without_line(Status::Fail, "it does not compile"));
                self.tests_of(package, score).for_each(|test| test.own = Some(verdict.clone()));
                continue;
            };
            let ready = Ready { subject, sources: Files::new(), base: Base::Own };
            for at in self.stages_of(package) {
                let running = Instant::now();
                let stage = self.stages[at];
                // An unwritten hole is unwritten on any base.
                let (found, written): (Vec<usize>, Vec<&Test>) = stage
                    .tests
                    .iter()
                    .enumerate()
                    .filter(|(test, _)| {
                        score.stages[at].tests[*test].ours.verdict != Status::NotWritten
                    })
                    .unzip();
                let outcomes = self.run(
                    stage,
                    &ready,
                    &written,
                    &|test| grader::grading::grade::seeds(test, None),
                    " on their own",
                );
                for test in &mut score.stages[at].tests {
                    test.own = Some(test.ours.clone());
                }
                for (test, outcome) in found.into_iter().zip(&outcomes) {
                    score.stages[at].tests[test].own = Some(Verdict::of(outcome));
                    if outcome.status == Status::Undecided {
                        score.flags.push(format!(
                            "undecided twice on their own stack: {}",
                            stage.tests[test].name
                        ));
                    }
                }
                times.stages.push((format!("{} (own)", stage.id), running.elapsed().as_secs_f64()));
            }
        }
        Ok(())
    }
}

/// Makes the outcomes independent of the machine. The runner gives up after a few tests hang, and
/// the number of other tests that ran by then varies. So all tests after the last of those few
/// count as not run.
fn give_up_in_order(outcomes: &mut [Outcome]) {
    if !outcomes.iter().any(|outcome| outcome.status == Status::NotRun) {
        return;
    }
    let hanging =
        outcomes.iter().enumerate().filter(|(_, outcome)| outcome.status == Status::Undecided);
    let Some((last, _)) = hanging.take(HANGING).last() else { return };
    outcomes[last + 1..].fill(Outcome::not_run());
}

/// Creates a score without a student, in which no test has run.
pub(crate) fn blank(stages: &[&Stage], conditions: &Conditions) -> Score {
    let mut score = Score {
        format: FORMAT,
        id: String::new(),
        result: GradingResult::Graded,
        points: 0.0,
        extra: 0.0,
        worth: 0,
        flags: Vec::new(),
        notes: Vec::new(),
        sources: String::new(),
        conditions: conditions.clone(),
        builds: Vec::new(),
        stages: stages.iter().map(|stage| unrun(stage)).collect(),
    };
    sum::settle(&mut score);
    score
}

fn unrun(stage: &Stage) -> StageScore {
    let not_run = Verdict::of(&Outcome::not_run());
    let test = |test: &Test| TestScore {
        name: test.name.clone(),
        rule: test.rule.clone(),
        reading: stage.reading(test),
        weight: test.weight,
        ours: not_run.clone(),
        hidden: None,
        own: None,
    };
    StageScore {
        id: stage.id.clone(),
        title: stage.title.clone(),
        worth: stage.points,
        extra: stage.extra,
        weight: stage.weight(),
        points: 0.0,
        tests: stage.tests.iter().map(test).collect(),
    }
}
