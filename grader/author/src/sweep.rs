//! `cargo grade sweep`: runs every test with many seeds, and can be interrupted and continued.
//!
//! A thousand seeds of all tests take hours on two cores. So the progress is saved in
//! `target/grade/sweep.json` after every batch, and the next call continues from there. If the
//! sources of a package change, its tests start over. A failing seed is recorded, with the command
//! that replays it, and the sweep continues with the next seed.
//!
//! In the reference, a stage runs with the holes of all later stages empty, because that is what a
//! student has. The gates of the [ladder](crate::ladder) empty them. A starter runs as it is.
//!
//! An edit during the sweep stops it. Another terminal may have built the new code, so it is no
//! longer known which program the seeds run.

use std::collections::BTreeMap;
use std::fs;

use anyhow::{Context, Result, ensure};
use grader::grading::cargo_build;
use grader::grading::grade::{Options, Programs, runner, wanted};
use grader::grading::report::paint::Paint;
use grader::grading::report::progress::Progress;
use grader::grading::run::Job;
use grader::grading::verdict::{Outcome, Status};
use grader::model::course::{Course, Stage};
use grader::model::holes::Holes;
use grader::model::plural::count;
use grader::model::tree;
use grader::model::workspace::Workspace;
use serde::{Deserialize, Serialize};

use crate::ladder::{CUT, gated_copy};

/// The number of seeds that one process runs before the progress is saved.
const BATCH: u64 = 20;

/// The default number of tests to run at once. It is low, so that you can work on the machine
/// during a sweep.
const JOBS: usize = 2;

/// The saved progress.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Swept {
    /// The progress of each test, by name.
    pub tests: BTreeMap<String, Seeds>,
}

/// The progress of one test.
#[derive(Debug, Default, Clone, Serialize, Deserialize)]
pub struct Seeds {
    /// The fingerprint of the sources that the test depends on.
    #[serde(default)]
    fingerprint: u64,
    /// The last seed that is done. Seeds start at 1.
    pub done: u64,
    /// The seeds that did not pass, with their failure texts.
    pub failed: Vec<(u64, String)>,
    /// The number of times that each event occurred in all runs.
    #[serde(default)]
    pub coverage: BTreeMap<String, u64>,
}

/// Runs the seeds from 1 to `seeds` for the stages in `options`.
///
/// # Errors
/// A program does not build, its sources change, or the progress cannot be saved.
pub(crate) fn sweep(
    workspace: &Workspace,
    course: &Course,
    options: &Options,
    (seeds, fresh): (u64, bool),
    progress: &Progress,
) -> Result<Swept> {
    let stages = course.select(&options.stages)?;
    let fingerprint_now =
        |package| workspace.sources(package).map(|files| tree::fingerprint(&files));
    let mut fingerprints = BTreeMap::new();
    for package in course.packages() {
        fingerprints.insert(package, fingerprint_now(package)?);
    }
    let is_starter = Holes::find(workspace, course)?.is_starter();
    let gated = (!is_starter).then(|| gated_copy(workspace, course)).transpose()?;
    let swept_tree = gated.as_ref().unwrap_or(workspace);
    let built =
        cargo_build::build(swept_tree, &wanted(&stages, options.judge), options.colours, progress)?;
    let mut runner = runner(course, options)?;
    (runner.jobs, runner.give_up) = (options.jobs.unwrap_or(JOBS), false);
    runner.limits.backstop_seconds *= BATCH;

    let file = workspace.scratch().join("sweep.json");
    let kept = fs::read(&file).ok().and_then(|text| serde_json::from_slice::<Swept>(&text).ok());
    let mut swept = kept.filter(|_| !fresh).unwrap_or_default();
    fs::create_dir_all(workspace.scratch()).context("cannot make the scratch folder")?;

    let folders = workspace.student_folders(course)?;
    for stage in stages {
        let folder = swept_tree.root.join(&folders[&stage.package]);
        let programs =
            Programs::of(stage, &folder, &built, options.judge).map_err(anyhow::Error::msg)?;
        let fingerprint = fingerprints[&*stage.package];
        for test in &stage.tests {
            let known = swept.tests.entry(test.name.clone()).or_default();
            if known.fingerprint != fingerprint {
                *known = Seeds { fingerprint, ..Seeds::default() };
            }
        }
        let cut = later_holes(course, stage).join(",");
        loop {
            let jobs = batch(stage, &programs, &cut, &swept, seeds);
            if jobs.is_empty() {
                break;
            }
            let low = jobs.iter().filter_map(|job| job.seeds.first()).min().copied().unwrap_or(1);
            progress.phase(&format!("stage {}, from seed {low}", stage.id), jobs.len());
            let outcomes = runner.run(&jobs, progress);
            ensure!(
                fingerprint_now(&stage.package)? == fingerprint,
                "the sources of stage {} have changed during the sweep, so its last seeds do not count\nRun the sweep again.",
                stage.id
            );
            for (job, outcome) in jobs.iter().zip(outcomes) {
                swept.tests.entry(job.test.clone()).or_default().add(job, outcome);
            }
            let text = serde_json::to_vec_pretty(&swept).unwrap_or_default();
            fs::write(&file, text).with_context(|| format!("cannot write {}", file.display()))?;
        }
    }
    Ok(swept)
}

/// Returns the holes of the stages after this one.
fn later_holes<'a>(course: &'a Course, stage: &Stage) -> Vec<&'a str> {
    let later = course.stages.iter().skip_while(|other| other.id != stage.id).skip(1);
    later.flat_map(|other| &other.holes).map(|hole| hole.id.as_str()).collect()
}

/// Returns a job with the next seeds for each unfinished test of a stage, without the holes in `cut`.
fn batch(stage: &Stage, programs: &Programs, cut: &str, swept: &Swept, seeds: u64) -> Vec<Job> {
    let next = |name: &str| swept.tests.get(name).map_or(0, |seeds| seeds.done) + 1;
    let tests = stage.tests.iter().map(|test| (&test.name, next(&test.name)));
    let open = tests.filter(|(_, first)| *first <= seeds);
    open.map(|(name, first)| {
        let last = seeds.min(first + BATCH - 1);
        let mut job = Job { brief: true, ..programs.job(name, (first..=last).collect()) };
        job.env.push((CUT.into(), cut.into()));
        job
    })
    .collect()
}

impl Seeds {
    fn add(&mut self, job: &Job, outcome: Outcome) {
        for (what, times) in outcome.world.coverage {
            *self.coverage.entry(what).or_default() += times;
        }
        // A process stops at its first failure, so the next batch continues after that seed.
        self.done = match outcome.status {
            Status::Pass => job.seeds.last().copied().unwrap_or(self.done),
            _ => outcome.seed.unwrap_or(self.done + 1),
        };
        if outcome.status != Status::Pass {
            let needs = |hole| format!("it needs hole {hole}, and fails only while that is empty");
            self.failed.push((self.done, outcome.hole.map_or(outcome.broke, needs)));
        }
    }
}

/// Renders the results of these stages. Also returns whether all runs passed.
pub(crate) fn render(swept: &Swept, stages: &[&Stage], seeds: u64, paint: Paint) -> (String, bool) {
    let (mut text, mut failures, mut runs) = (String::new(), 0, 0);
    for test in stages.iter().flat_map(|stage| &stage.tests) {
        let Some(found) = swept.tests.get(&test.name) else { continue };
        runs += found.done.min(seeds);
        for (seed, broke) in found.failed.iter().filter(|(seed, _)| *seed <= seeds) {
            failures += 1;
            text += &format!("{}\n  {broke}\n", paint.bad(format!("{} (seed {seed})", test.name)));
            text += &format!("  again   cargo grade replay {} --seed {seed}\n\n", test.name);
        }
    }
    let tests: usize = stages.iter().map(|stage| stage.tests.len()).sum();
    let runs = usize::try_from(runs).unwrap_or(usize::MAX);
    text += &format!(
        "{}, {}: {}.\n",
        count(tests, "test"),
        count(runs, "run"),
        match failures {
            0 => paint.good("all of them pass"),
            n => paint.bad(format!("{n} did not pass")),
        }
    );
    (text, failures == 0)
}
