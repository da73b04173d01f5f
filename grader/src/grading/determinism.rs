//! Warns of code whose runs do not repeat, although its tests pass. A warning costs no points.
//!
//! Such code makes every later failure hard to find, because `replay` shows another run. Two checks
//! look for it. A failed test has a third one, in [`stage`](super::stage).
//!
//! - [`compare_runs`] runs one of Raft's storms twice, from stage 2AA on, and compares the traces.
//! - [`Earlier`] notices a test that has failed, and now passes with the same seed and sources.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;

use serde::{Deserialize, Serialize};
use sim_base::trace::{parse, render};

use crate::grading::grade::{Programs, seeds};
use crate::grading::lint;
use crate::grading::report::Report;
use crate::grading::run::{Job, Runner};
use crate::grading::verdict::Status;
use crate::model::course::Course;
use crate::model::tree;
use crate::model::workspace::Workspace;

/// Repeats the last storm that has passed in each crate. Returns a warning if two runs differ.
pub(crate) fn compare_runs(
    workspace: &Workspace,
    course: &Course,
    report: &Report,
    programs: &BTreeMap<String, Programs>,
    runner: &Runner,
) -> Option<String> {
    let mut storms = BTreeMap::new();
    for stage in &report.stages {
        let Some(programs) = programs.get(&stage.id) else { continue };
        let passed = stage.tests.iter().filter(|test| test.outcome.status == Status::Pass);
        for test in passed.filter(|test| test.name.contains("::storm::")) {
            storms.insert(&programs.test, programs.job(&test.name, vec![1]));
        }
    }
    let file = workspace.scratch().join(format!("repeat-{}.jsonl", std::process::id()));
    storms.into_values().find_map(|job| {
        let job = Job { brief: true, trace: Some(file.clone()), ..job };
        let trace = || {
            let written = runner.one(&job).world.trace;
            let text = written.and_then(|_| fs::read_to_string(&file).ok());
            let _ = fs::remove_file(&file);
            text
        };
        let (one, other) = (trace()?, trace()?);
        let at = one.lines().zip(other.lines()).position(|(one, other)| one != other)?;
        let [one, other] = [one, other].map(|text| {
            let start: String = text.split_inclusive('\n').take(at + 1).collect();
            render(&parse(&start)).pop().unwrap_or_default()
        });
        let evidence =
            format!("ran twice with seed 1:\n    once:      {one}\n    and again: {other}");
        warning(workspace, course, &job.test, &evidence)
    })
}

/// The tests and seeds that have failed since the sources last changed.
#[derive(Serialize, Deserialize)]
pub(crate) struct Earlier {
    sources: u64,
    /// The name, the seed, and whether the judge ran the test.
    failed: BTreeSet<(String, u64, bool)>,
}

impl Earlier {
    const FILE: &str = "failed-seeds.json";

    /// Reads the record. Call it before the build.
    pub(crate) fn load(workspace: &Workspace) -> Self {
        let sources = fingerprint(workspace);
        let text = fs::read(workspace.scratch().join(Self::FILE)).unwrap_or_default();
        let known = serde_json::from_slice(&text).ok().filter(|k: &Self| k.sources == sources);
        known.unwrap_or(Earlier { sources, failed: BTreeSet::new() })
    }

    /// Records the failures of a run. Returns a warning if an earlier one has passed in it.
    pub(crate) fn compare(
        mut self,
        workspace: &Workspace,
        course: &Course,
        report: &Report,
    ) -> Option<String> {
        // After an edit during the run, it is unknown which code has run.
        if self.sources != fingerprint(workspace) {
            return None;
        }
        let with = |status| {
            report.stages.iter().flat_map(|s| &s.tests).filter(move |t| t.outcome.status == status)
        };
        let failed = with(Status::Fail)
            .filter_map(|t| Some((t.name.clone(), t.outcome.seed?, report.judge)));
        self.failed.extend(failed);
        // Without the record, only a warning is lost.
        let _ = fs::write(workspace.scratch().join(Self::FILE), serde_json::to_vec(&self).ok()?);
        let (test, seed, _) = self.failed.iter().find(|(name, seed, judge)| {
            *judge == report.judge
                && with(Status::Pass).any(|test| test.name == *name)
                && course.test(name).is_ok_and(|(_, test)| seeds(test, report.seed).contains(seed))
        })?;
        let evidence =
            format!("has passed with seed {seed}, but the same code failed with it before.");
        warning(workspace, course, test, &evidence)
    }
}

/// Returns a number that changes with each edit of a source or a test.
fn fingerprint(workspace: &Workspace) -> u64 {
    let mut stamps = tree::Files::new();
    for folder in workspace.packages().unwrap_or_default().values() {
        let files = |part| tree::rust_files(&workspace.root, &format!("{folder}/{part}"));
        for path in ["src", "tests"].into_iter().flat_map(files).flatten() {
            let changed = fs::metadata(workspace.root.join(&path)).and_then(|file| file.modified());
            stamps.insert(path, format!("{changed:?}").into());
        }
    }
    tree::fingerprint(&stamps)
}

fn warning(workspace: &Workspace, course: &Course, test: &str, evidence: &str) -> Option<String> {
    let lines = lint::suspects(workspace, course, course.test(test).ok()?.0);
    let advice = match lines.is_empty() {
        true => "Look for the order of a hash table, a clock, or randomness without a seed.".into(),
        false => format!("Look at:\n    {}", lines.join("\n    ")),
    };
    Some(format!(
        "WARNING: your code is not deterministic, so a replay may not show a failure. This warning costs no points.\n  {test} {evidence}\n  {advice}\n"
    ))
}
