//! The student's open failures, and which of them the grader has already explained.
//!
//! They decide the hole that `cargo grade hint` is about, and whether a failure is shown with its
//! hint. The first explanation has no hint, so that the student can think first. Only explanations
//! count: a test may fail many times while another failure is shown.
//!
//! The list is kept in `target/grade/failures.json`. If that file is lost, the list starts over.

use std::fs;

use serde::{Deserialize, Serialize};

use crate::grading::report::{Report, TestReport};
use crate::grading::results;
use crate::grading::verdict::Status;
use crate::model::course::Course;
use crate::model::workspace::Workspace;

const FILE: &str = "failures.json";

#[derive(Serialize, Deserialize)]
struct Failure {
    test: String,
    seed: Option<u64>,
    explained: bool,
    /// The checksum of the sources that failed. `None` once the student has changed them and graded
    /// other stages: the failure may be fixed, and its test may never run again.
    sources: Option<u32>,
}

/// Returns the names of the failing tests, beginning with the one that was explained last.
pub fn open(workspace: &Workspace) -> Vec<String> {
    load(workspace).into_iter().filter(|f| f.sources.is_some()).map(|f| f.test).collect()
}

/// Adds the failures of a run, and removes the tests that no longer fail.
pub fn record(workspace: &Workspace, course: &Course, report: &Report) {
    let mut failures = load(workspace);
    let sources = results::checksum(workspace, course).ok();
    let tests = || report.stages.iter().flat_map(|stage| &stage.tests);
    for failure in &mut failures {
        if !report.partial && failure.sources != sources && tests().all(|t| t.name != failure.test)
        {
            failure.sources = None;
        }
    }
    for test in tests() {
        let seed = test.outcome.seed.or(report.seed);
        match test.outcome.status {
            Status::NotRun => {}
            Status::Fail | Status::Undecided if !test.needs_another_look() => {
                match failures.iter_mut().find(|failure| failure.test == test.name) {
                    Some(known) => (known.seed, known.sources) = (seed, sources),
                    None => failures.push(Failure {
                        test: test.name.clone(),
                        seed,
                        explained: false,
                        sources,
                    }),
                }
            }
            // A pass with one chosen seed says nothing about a failure with another seed.
            _ => failures.retain(|failure| {
                failure.test != test.name || report.seed.is_some_and(|s| failure.seed != Some(s))
            }),
        }
    }
    save(workspace, &failures);
}

/// Notes that a failure is being explained. Returns true if the explanation should have its hint.
pub(crate) fn note_explanation(workspace: &Workspace, test: &TestReport) -> bool {
    note(workspace, test, true)
}

/// Like [`note_explanation`], for an early explanation. It does not count, because it is repeated
/// at the end of the same run.
pub(crate) fn put_first(workspace: &Workspace, test: &TestReport) -> bool {
    note(workspace, test, false)
}

fn note(workspace: &Workspace, test: &TestReport, counts: bool) -> bool {
    let mut failures = load(workspace);
    let Some(at) = failures.iter().position(|failure| failure.test == test.name) else {
        // Without a record, there would never be a second failure.
        return true;
    };
    let before = failures[at].explained;
    failures[at].explained |= counts;
    failures[..=at].rotate_right(1);
    save(workspace, &failures);
    before
}

fn load(workspace: &Workspace) -> Vec<Failure> {
    let bytes = file(workspace).and_then(|file| fs::read(file).ok());
    bytes.and_then(|bytes| serde_json::from_slice(&bytes).ok()).unwrap_or_default()
}

fn save(workspace: &Workspace, failures: &[Failure]) {
    if let (Some(file), Ok(json)) = (file(workspace), serde_json::to_vec_pretty(failures)) {
        // The report is useful even if the list cannot be saved.
        let _ = fs::create_dir_all(workspace.scratch()).and_then(|()| fs::write(file, json));
    }
}

/// Returns `None` for a scratch copy, because its failures are not the student's own.
fn file(workspace: &Workspace) -> Option<std::path::PathBuf> {
    workspace.shared_target.is_none().then(|| workspace.scratch().join(FILE))
}
