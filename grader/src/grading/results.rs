//! The results of the last runs, for `grade list`: which tests passed, and which crates did not
//! compile.
//!
//! Every `cargo grade` in the workspace updates `target/grade/results.json`. Each result has a
//! checksum of the sources that it was made with, so that outdated results can be recognized. If
//! the file is lost, the next run creates it again.

use std::collections::BTreeMap;
use std::fs;

use anyhow::Result;
use serde::{Deserialize, Serialize};
use sim_base::harness::former_names;

use crate::grading::report::Report;
use crate::grading::verdict::Status;
use crate::grading::{failures, milestones};
use crate::model::course::{Course, Hole, Stage, Test};
use crate::model::holes::{Holes, State};
use crate::model::tree;
use crate::model::workspace::Workspace;

const FILE: &str = "results.json";

/// The results of earlier runs.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Results {
    #[serde(default)]
    tests: BTreeMap<String, Found>,
    /// Packages that did not compile, with the checksum of their sources.
    #[serde(default)]
    broken: BTreeMap<String, u32>,
    /// The stage at which the last run of whole stages ended.
    #[serde(default)]
    stage: Option<String>,
    /// The milestone of that stage that was not begun, although it has no call of `hole`.
    #[serde(default)]
    milestone: Option<String>,
    /// The checksum of the sources at the time when each milestone became the next task.
    #[serde(default)]
    announced: BTreeMap<String, u32>,
    /// The checksum of the current sources.
    #[serde(skip)]
    now: u32,
    /// The failing tests, beginning with the one that was explained last.
    #[serde(skip)]
    open: Vec<String>,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
struct Found {
    green: bool,
    /// The hole whose contract the failure has quoted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    quoted: Option<String>,
    /// The unwritten hole that the test has reached.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    reached: Option<String>,
    /// The checksum of the sources that the test ran with. `None` after an edit during the run,
    /// because the compiler may have read either version.
    sources: Option<u32>,
}

/// The progress of a hole.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Progress {
    /// No run has included its tests.
    Unknown,
    /// Its crate does not compile.
    Broken,
    /// The number of its tests that pass.
    Rules {
        /// The number of tests that passed.
        green: usize,
        /// The total number of tests for the hole.
        of: usize,
        /// True if the sources have changed since the run.
        old: bool,
    },
}

impl Results {
    /// Reads the results of this workspace.
    ///
    /// # Errors
    /// The sources cannot be read.
    pub(crate) fn load(workspace: &Workspace, course: &Course) -> Result<Self> {
        let text = fs::read(workspace.scratch().join(FILE)).ok();
        let known = text.and_then(|text| serde_json::from_slice::<Results>(&text).ok());
        let known = known.unwrap_or_default();
        let rename = |(name, found): (String, Found)| (former_names::current(&name).into(), found);
        let tests = known.tests.into_iter().map(rename).collect();
        let (now, open) = (checksum(workspace, course)?, failures::open(workspace));
        Ok(Results { tests, now, open, ..known })
    }

    /// Adds the results of a run and saves them.
    /// `before` is the checksum of the sources from before the run.
    ///
    /// # Errors
    /// The sources cannot be read. If the results cannot be saved, that is not an error: the next
    /// run tries again.
    pub(crate) fn add(
        workspace: &Workspace,
        course: &Course,
        report: &Report,
        before: u32,
    ) -> Result<()> {
        // A run with a chosen seed differs from the graded one.
        if report.seed.is_some() {
            return Ok(());
        }
        let mut results = Self::load(workspace, course)?;
        if !report.partial {
            let stage = report.first_open().or_else(|| report.last_passed());
            let task = stage.and_then(|stage| stage.first_failure());
            results.stage = stage.map(|stage| stage.id.clone());
            results.milestone = task.filter(|t| milestones::is_marked(t)).map(|t| t.after.clone());
            if let Some(id) = &results.milestone {
                results.announced.entry(id.clone()).or_insert(results.now);
            }
        }
        let sources = (before == results.now).then_some(before);
        for found in &report.stages {
            let Some(stage) = course.stages.iter().find(|s| s.id == found.id) else { continue };
            if found.build_error.is_some() {
                results.broken.insert(stage.package.clone(), before);
                continue;
            }
            for test in found.tests.iter().filter(|t| t.outcome.status != Status::NotRun) {
                results.broken.remove(&stage.package);
                let green = test.outcome.status == Status::Pass;
                let quoted = test.outcome.broken_contract().map(String::from);
                let reached = test.outcome.hole.clone();
                results.tests.insert(test.name.clone(), Found { green, quoted, reached, sources });
            }
        }
        let folder = workspace.scratch();
        let text = serde_json::to_vec_pretty(&results).unwrap_or_default();
        let _ = fs::create_dir_all(&folder).and_then(|()| fs::write(folder.join(FILE), text));
        Ok(())
    }

    /// Returns the failure that the student is working on: the one that was explained last.
    pub(crate) fn current_failure<'a>(
        &self,
        course: &'a Course,
        holes: &Holes,
    ) -> Option<&'a Test> {
        // An upgrade may have removed the test, and a reset may have emptied the hole.
        let mut tests = self.open.iter().filter_map(|name| Some(course.test(name).ok()?.1));
        let is_written = |id: &str| holes.state(id) != State::Unwritten;
        // A test can also fail in an earlier hole, before it reaches its own.
        let blames_earlier_hole = |test| {
            let suspects = self.suspects(course, holes, test);
            self.current(test).is_some() && suspects.iter().any(|hole| is_written(&hole.id))
        };
        tests.find(|test| is_written(&test.after) || blames_earlier_hole(*test))
    }

    /// Returns a test's result, unless the sources have changed since its run.
    fn current(&self, test: &Test) -> Option<&Found> {
        self.tests.get(&test.name).filter(|found| found.sources == Some(self.now))
    }

    /// Returns the first test of the stage that was graded last that has made a
    /// [detour](Holes::detour), and the hole that it reached.
    pub(crate) fn detour<'a>(
        &self,
        course: &'a Course,
        holes: &Holes,
    ) -> Option<(&'a Test, &'a Hole)> {
        let stage = course.stages.iter().find(|stage| Some(&stage.id) == self.stage.as_ref())?;
        stage.tests.iter().find_map(|test| {
            let reached = self.tests.get(&test.name)?.reached.as_deref()?;
            Some((test, holes.detour(course, &test.after, reached)?))
        })
    }

    /// Returns the holes that are likely to have the mistake that has failed this test.
    pub(crate) fn suspects<'a>(
        &self,
        course: &'a Course,
        holes: &Holes,
        test: &Test,
    ) -> Vec<&'a Hole> {
        let quoted = self.tests.get(&test.name).and_then(|found| found.quoted.as_deref());
        holes.suspects(course, test, quoted)
    }

    /// Returns the next hole to write, seen from the stage that was graded last.
    pub(crate) fn next_task<'a>(
        &self,
        course: &'a Course,
        holes: &Holes,
    ) -> Option<(&'a Stage, &'a Hole)> {
        let milestone = self.milestone.as_ref().and_then(|id| course.hole(id).ok());
        milestone.or_else(|| holes.next_from(course, self.stage.as_deref()))
    }

    /// Returns true if the sources have changed since this milestone became the next task.
    pub(crate) fn has_worked_on(&self, milestone: &str) -> bool {
        self.announced.get(milestone).is_some_and(|sources| *sources != self.now)
    }

    /// Returns true if the last run has found that this milestone of the track is not begun.
    pub(crate) fn is_not_begun(&self, hole: &Hole) -> bool {
        self.milestone.as_ref() == Some(&hole.id)
    }

    /// Returns true if a run has built this package, with or without errors.
    pub(crate) fn has_built(&self, course: &Course, package: &str) -> bool {
        let stages = course.stages.iter().filter(|stage| stage.package == package);
        let mut tests = stages.flat_map(|stage| &stage.tests);
        self.broken.contains_key(package) || tests.any(|test| self.tests.contains_key(&test.name))
    }

    /// Returns true if the test did not pass in its last run.
    pub(crate) fn is_red(&self, test: &str) -> bool {
        self.tests.get(test).is_some_and(|found| !found.green)
    }

    /// Returns true if the last run has found a mistake in this stage. An unwritten hole is none.
    pub(crate) fn has_failed(&self, stage: &Stage, holes: &Holes) -> bool {
        let written = stage.tests.iter().filter(|test| holes.state(&test.after) == State::Written);
        let mut known = written.filter_map(|test| self.tests.get(&test.name));
        known.any(|found| !found.green && found.reached.is_none())
    }

    /// Returns the progress of a hole.
    pub(crate) fn of(&self, stage: &Stage, hole: &Hole) -> Progress {
        if self.broken.get(&stage.package) == Some(&self.now) {
            return Progress::Broken;
        }
        let tests: Vec<_> = stage.tests.iter().filter(|t| t.after == hole.id).collect();
        let known: Vec<_> = tests.iter().filter_map(|t| self.tests.get(&t.name)).collect();
        if known.is_empty() {
            return Progress::Unknown;
        }
        Progress::Rules {
            green: known.iter().filter(|result| result.green).count(),
            of: tests.len(),
            old: known.iter().any(|result| result.sources != Some(self.now)),
        }
    }
}

/// Computes a checksum of all files that students write.
pub(crate) fn checksum(workspace: &Workspace, course: &Course) -> Result<u32> {
    let mut hasher = crc32fast::Hasher::new();
    for folder in workspace.student_folders(course)?.values() {
        for file in tree::rust_files(&workspace.root, &format!("{folder}/src"))? {
            hasher.update(file.as_bytes());
            hasher.update(&fs::read(workspace.root.join(&file)).unwrap_or_default());
        }
    }
    Ok(hasher.finalize())
}
