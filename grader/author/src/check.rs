//! `cargo grade check`: finds mistakes in the course before students do.
//!
//! Each mistake is one line: the place, the problem, and how to fix it. The course file, the
//! markers in the source, the book and the test suites must agree: each hole has a marker, a test
//! and a step, each test has a rule, and each anchor has a heading. A starter has no markers, so
//! its calls of `hole(..)` are checked instead.

use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context, Result};
use grader::generate::bugs;
use grader::grading::cargo_build;
use grader::grading::carried;
use grader::grading::grade::{Programs, long_forms, wanted};
use grader::grading::report::progress::Progress;
use grader::model::course::{Course, Stage};
use grader::model::cut;
use grader::model::guides;
use grader::model::holes::{Holes, Spot};
use grader::model::markers;
use grader::model::suggest::did_you_mean;
use grader::model::suites::{self, Found};
use grader::model::track;
use grader::model::tree;
use grader::model::workspace::{COURSE, Workspace};
use sim_base::harness::former_names;

use super::{quotations, steps, storms, traces};
use crate::anchors::anchors;
use crate::zoo;

use grader::model::holes::Complaint;

/// Runs all checks that need no build.
///
/// # Errors
/// The course cannot be read.
pub fn check(workspace: &Workspace) -> Result<Vec<Complaint>> {
    let mut course = Course::parse(&workspace.read(COURSE)?)?;
    let strays = suites::add(workspace, &mut course)?;
    let unlisted = track::apply(workspace, &mut course)?;
    let text = workspace.read(COURSE)?;
    let mut checker = Checker {
        workspace,
        course: &course,
        text: &text,
        complaints: Vec::new(),
        missed: BTreeSet::new(),
    };
    checker.unique_names();
    for stage in course.stages.iter().filter(|stage| !stage.is_on_request() || !stage.extra) {
        checker.stage(stage);
        checker.guides(stage)?;
    }
    for test in unlisted {
        let what = format!("`{test}` is either in the suite or in this file, but not once in both");
        checker.complain(Spot { file: track::FILE.into(), line: 1 }, what, "add or remove it here");
    }
    checker.packages();
    checker.markers();
    // A starter with only some stages still has the suites of all stages, so tests without a stage
    // are normal there.
    if !Holes::find(workspace, &course)?.is_starter() {
        checker.strays(strays);
        // The track has fewer tests, and other holes.
        if !track::is_on(workspace) {
            checker.complaints.extend(zoo::guesses::check(workspace, &course));
            checker.complaints.extend(steps::check(workspace, &course));
            checker.complaints.extend(quotations::check(workspace, &course)?);
            checker.complaints.extend(zoo::right::load(workspace, &course)?.1);
        }
    }
    let mut complaints = checker.complaints;
    complaints.extend(bugs::check(workspace)?);
    complaints
        .extend(zoo::FirstFailures::read(workspace)?.check(&course, &bugs::load(workspace)?.0));
    Ok(complaints)
}

/// Builds the test programs and compares their tests with the course file. In the reference, also
/// runs the storms and compares their events with their names, and reads the trace of each test.
///
/// # Errors
/// A program does not build.
pub(crate) fn check_programs(
    workspace: &Workspace,
    course: &Course,
    progress: &Progress,
) -> Result<Vec<Complaint>> {
    let text = workspace.read(COURSE)?;
    // Only the programs of project 2 differ between the tracks.
    let is_wanted = |stage: &&Stage| !track::is_on(workspace) || stage.id.starts_with('2');
    let stages: Vec<&Stage> = course.stages.iter().filter(is_wanted).collect();
    let mut complaints = Vec::new();
    if stages.is_empty() {
        return Ok(complaints);
    }
    let built = cargo_build::build(workspace, &wanted(&stages, true), false, progress)?;
    let folders = workspace.student_folders(course)?;
    let is_starter = Holes::find(workspace, course)?.is_starter();
    // One program contains the tests of all stages of its package.
    let mut listed: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
    for stage in &stages {
        let names = stage.tests.iter().map(|t| t.name.as_str());
        listed.entry(&stage.package).or_default().extend(names);
    }
    for (package, tests) in listed {
        let Some(stage) = stages.iter().find(|s| s.package == package) else { continue };
        let folder = workspace.root.join(&folders[package]);
        let programs = Programs::of(stage, &folder, &built, true).map_err(anyhow::Error::msg)?;
        if !is_starter {
            let of_package = stages.iter().filter(|s| s.package == package).flat_map(|s| &s.tests);
            let alone = Programs { judge: None, ..programs.clone() };
            let of_package = Vec::from_iter(of_package);
            complaints.extend(storms::check(course, &of_package, &alone, progress)?);
            complaints.extend(traces::check(workspace, course, &of_package, &alone, progress)?);
        }
        let mut known = BTreeSet::new();
        for program in [Some(&programs.test), programs.judge.as_ref()].into_iter().flatten() {
            known.extend(long_forms(program)?.into_keys());
        }
        for &test in tests.iter().filter(|t| !known.contains(**t)) {
            complaints.push(Complaint {
                spot: spot(&text, "name", test),
                what: format!(
                    "the suite has no test `{test}`{}",
                    did_you_mean(test, known.iter().map(String::as_str))
                ),
                mend: "correct the name, or write the test".into(),
            });
        }
        // The track leaves tests out on purpose, and `check` has compared its list with the suite.
        let is_left_out = track::is_on(workspace) && stage.suite == "raft-suite";
        for test in known.iter().filter(|t| !is_left_out && !tests.contains(t.as_str())) {
            complaints.push(Complaint {
                spot: spot(&text, "package", package),
                what: format!(
                    "the suite has a test `{test}` that is not in the course file, so it is never graded"
                ),
                mend: "add a [[stage.test]] for it, or remove it".into(),
            });
        }
    }
    Ok(complaints)
}

/// The line of `key = "value"` in the course file, or line 1 if there is none in this form.
fn spot(text: &str, key: &str, value: &str) -> Spot {
    let quoted = format!("\"{value}\"");
    let line = text.lines().position(|line| {
        line.trim_start().strip_prefix(key).is_some_and(|rest| {
            rest.trim_start().strip_prefix('=').is_some_and(|rest| rest.trim().starts_with(&quoted))
        })
    });
    Spot { file: COURSE.into(), line: line.map_or(1, |at| at + 1) }
}

struct Checker<'a> {
    workspace: &'a Workspace,
    course: &'a Course,
    text: &'a str,
    complaints: Vec<Complaint>,
    /// Missing chapters that were reported already. Several tests may cite the same one.
    missed: BTreeSet<String>,
}

impl Checker<'_> {
    fn complain(&mut self, spot: Spot, what: impl Into<String>, mend: impl Into<String>) {
        self.complaints.push(Complaint { spot, what: what.into(), mend: mend.into() });
    }

    fn at(&self, key: &str, value: &str) -> Spot {
        spot(self.text, key, value)
    }

    /// The line `"name" = weight`.
    fn weight_of(&self, name: &str) -> Spot {
        let quoted = format!("\"{name}\"");
        let line = self.text.lines().position(|line| line.trim_start().starts_with(&quoted));
        Spot { file: COURSE.into(), line: line.map_or(1, |at| at + 1) }
    }

    fn unique_names(&mut self) {
        let course = self.course;
        let stages = course.stages.iter().map(|s| ("stage", "id", s.id.as_str()));
        let holes = course.holes().map(|(_, h)| ("hole", "id", h.id.as_str()));
        let tests = course.stages.iter().flat_map(|s| &s.tests);
        let tests = tests.map(|t| ("test", "name", t.name.as_str()));
        let mut seen = BTreeSet::new();
        for (kind, key, name) in stages.chain(holes).chain(tests) {
            if !seen.insert((kind, name.to_lowercase())) {
                let spot = self.at(key, name);
                self.complain(spot, format!("two {kind}s have the name `{name}`"), "rename one");
            }
        }
    }

    fn stage(&mut self, stage: &Stage) {
        let at_stage = self.at("id", &stage.id);
        // A starter keeps the stages of earlier hand-outs without their points.
        let is_starter = self.workspace.root.join(grader::model::base::BASE).exists();
        for (empty, what) in [
            (stage.title.is_empty(), "title"),
            (stage.points == 0 && !stage.extra && !is_starter, "points"),
            (stage.holes.is_empty(), "holes"),
            (stage.tests.is_empty(), "tests"),
        ] {
            if empty {
                self.complain(
                    at_stage.clone(),
                    format!("stage {} has no {what}", stage.id),
                    "add it to grader/course.toml",
                );
            }
        }
        self.reading(&at_stage, &stage.chapter);
        for file in &stage.given {
            if !self.workspace.root.join(file).is_file() {
                let what = format!("the given file {file} does not exist");
                self.complain(at_stage.clone(), what, "correct the path");
            }
            if file.ends_with("src/lib.rs") {
                let what = format!("{file} is a given file, so students cannot add a module to it");
                self.complain(at_stage.clone(), what, "remove it from `given`");
            }
        }
        for hole in &stage.holes {
            let spot = self.at("id", &hole.id);
            if hole.hints.len() < 3 {
                let what = format!("hole {} has {} hints", hole.id, hole.hints.len());
                self.complain(
                    spot.clone(),
                    what,
                    "write three hints: a question, where to look, an outline",
                );
            }
            if hole.hints.iter().any(|hint| hint.trim().is_empty()) {
                self.complain(
                    spot.clone(),
                    format!("hole {} has an empty hint", hole.id),
                    "write it",
                );
            }
            if hole.minutes == 0 {
                let what = format!("hole {} has no estimate of its minutes", hole.id);
                self.complain(spot.clone(), what, "set `minutes`");
            }
            if !stage.tests.iter().any(|t| t.after == hole.id) {
                let what = format!("no test of stage {} depends on hole {}", stage.id, hole.id);
                self.complain(
                    spot.clone(),
                    what,
                    "add a test with this `after`, or merge the hole",
                );
            }
            if !self.workspace.root.join(&hole.file).is_file() {
                self.complain(spot, format!("{} does not exist", hole.file), "correct the path");
            }
        }
        for name in stage.weights.keys() {
            if !stage.tests.iter().any(|test| test.name == former_names::current(name)) {
                let known = did_you_mean(name, stage.tests.iter().map(|t| t.name.as_str()));
                let what = format!(
                    "stage {} has a weight for `{name}`, which is not its test{known}",
                    stage.id
                );
                self.complain(self.weight_of(name), what, "correct the name, or remove the line");
            }
        }
        let order: Vec<&str> = self.course.holes().map(|(_, h)| h.id.as_str()).collect();
        let last = stage.holes.last().and_then(|h| order.iter().position(|id| *id == h.id));
        for test in &stage.tests {
            let spot = test.spot.clone().unwrap_or_else(|| self.at("name", &test.name));
            if test.rule.trim().is_empty() {
                let what = format!("test {} has no rule", test.name);
                self.complain(spot.clone(), what, "describe the rule in one sentence");
            }
            if test.weight == 0 || test.seeds == 0 {
                let what = format!("test {} has weight 0 or 0 seeds", test.name);
                self.complain(spot.clone(), what, "set both to 1 or more");
            }
            match order.iter().position(|id| *id == test.after) {
                None => {
                    let known = did_you_mean(&test.after, order.iter().copied());
                    let what =
                        format!("`after` names `{}`, which is not a hole{known}", test.after);
                    self.complain(spot.clone(), what, "name the last hole that the test needs");
                }
                at if at > last => {
                    let what =
                        format!("test {} needs {}, a hole of a later stage", test.name, test.after);
                    self.complain(spot.clone(), what, "move the test to that stage");
                }
                _ => {}
            }
            if let Some(chapter) = &test.chapter {
                self.reading(&spot, chapter);
            }
            if let Some(since) = &test.since
                && carried::compare(since, &self.course.version) == Ordering::Greater
            {
                let version = &self.course.version;
                let what = format!(
                    "test {} has `since` {since}, which is newer than this course ({version})",
                    test.name
                );
                self.complain(
                    spot,
                    what,
                    "correct `since`, or raise `version` at the top of the file",
                );
            }
        }
    }

    /// Checks that each guide has its function. In a starter, a student may have moved that.
    fn guides(&mut self, stage: &Stage) -> Result<()> {
        let is_starter = self.workspace.root.join(grader::model::base::BASE).is_file();
        if is_starter || self.is_replaced(&stage.id) {
            return Ok(());
        }
        for guide in guides::read(self.workspace, stage)? {
            let hole = stage.holes.iter().find(|hole| hole.id == guide.hole);
            let shown = hole.with_context(|| format!("the stage has no hole {}", guide.hole));
            let shown = shown.and_then(|hole| {
                let text = self.workspace.read(&hole.file)?;
                guide.show_in(hole, &mut [(hole.file.clone(), text.into())].into())
            });
            if let Err(error) = shown {
                let spot = Spot { file: guides::file(stage), line: 1 };
                self.complain(spot, error.to_string(), "correct the guide, or remove it");
            }
        }
        Ok(())
    }

    fn strays(&mut self, strays: Vec<Found>) {
        let course = self.course;
        for Found { stage, test } in strays {
            let known = did_you_mean(&stage, course.stages.iter().map(|s| s.id.as_str()));
            let what = format!(
                "test {} names `{stage}`, which is not a stage of its suite{known}",
                test.name
            );
            let spot = test.spot.unwrap_or_else(|| self.at("version", &course.version));
            self.complain(spot, what, "correct the stage");
        }
    }

    fn reading(&mut self, spot: &Spot, chapter: &str) {
        let (file, anchor) = chapter.split_once('#').unwrap_or((chapter, ""));
        let Ok(text) = self.workspace.read(&format!("docs/src/{file}")) else {
            if self.missed.insert(file.to_owned()) {
                let what = format!("there is no chapter docs/src/{file}");
                self.complain(spot.clone(), what, "write it, or correct the path");
            }
            return;
        };
        let anchors = anchors(&text);
        if !anchor.is_empty() && !anchors.contains(anchor) {
            let known = did_you_mean(anchor, anchors.iter().map(String::as_str));
            let what = format!("docs/src/{file} has no heading with the anchor `{anchor}`{known}");
            self.complain(spot.clone(), what, "correct the anchor or the heading");
        }
    }

    fn packages(&mut self) {
        let packages = match self.workspace.packages() {
            Ok(packages) => packages,
            Err(e) => {
                let spot = Spot { file: "Cargo.toml".into(), line: 1 };
                return self.complain(spot, format!("{e:#}"), "fix the manifest");
            }
        };
        for stage in &self.course.stages {
            for (key, package) in [("package", &stage.package), ("suite", &stage.suite)] {
                if !packages.contains_key(package) {
                    let known = did_you_mean(package, packages.keys().map(String::as_str));
                    let what = format!("the workspace has no package `{package}`{known}");
                    self.complain(self.at(key, package), what, "correct the name");
                }
            }
        }
    }

    fn markers(&mut self) {
        let Ok(folders) = self.workspace.student_folders(self.course) else { return };
        let files: Vec<String> = folders
            .values()
            .flat_map(|f| {
                tree::rust_files(&self.workspace.root, &format!("{f}/src")).unwrap_or_default()
            })
            .collect();
        let given: BTreeSet<&String> = self.course.stages.iter().flat_map(|s| &s.given).collect();
        let known: BTreeMap<&str, &str> =
            self.course.holes().map(|(_, h)| (h.id.as_str(), h.file.as_str())).collect();
        let mut marked = BTreeSet::new();
        for file in files {
            let Ok(text) = self.workspace.read(&file) else {
                let spot = Spot { file, line: 1 };
                self.complain(spot, "this file is not valid UTF-8 text", "fix its encoding");
                continue;
            };
            let blocks = match cut::places(&text) {
                Ok(places) => places.into_iter().map(|(block, _)| block).collect(),
                Err(errors) => {
                    for error in errors {
                        let spot = Spot { file: file.clone(), line: error.line };
                        self.complain(
                            spot,
                            error.what,
                            "grader/src/generate/cut.rs describes the blocks that are allowed",
                        );
                    }
                    // The blocks that do parse still count as marked.
                    markers::blocks(&text).unwrap_or_default()
                }
            };
            for block in blocks {
                let spot = Spot { file: file.clone(), line: block.begin };
                match known.get(block.id.as_str()) {
                    None if self.is_replaced(&block.id) => {}
                    None => {
                        let near = did_you_mean(&block.id, known.keys().copied());
                        let what = format!("{COURSE} has no hole `{}`{near}", block.id);
                        self.complain(spot, what, "add it there, or correct the marker");
                    }
                    Some(other) if *other != file => {
                        let what = format!("hole {} belongs in {other}", block.id);
                        self.complain(
                            spot,
                            what,
                            format!("move it, or correct `file` in {COURSE}"),
                        );
                    }
                    Some(_) if given.contains(&file) => {
                        let what = "this is a given file, so students cannot write this hole";
                        self.complain(spot, what, "remove the file from `given`, or move the hole");
                    }
                    Some(_) => {}
                }
                marked.insert(block.id);
            }
        }
        self.unmarked(&marked, &known);
    }

    /// Returns true for a hole that is in the sources, but that the track has replaced.
    fn is_replaced(&self, id: &str) -> bool {
        track::replaces(id) && track::is_on(self.workspace)
    }

    fn unmarked(&mut self, marked: &BTreeSet<String>, known: &BTreeMap<&str, &str>) {
        let Ok(holes) = Holes::find(self.workspace, self.course) else { return };
        for (id, spot) in holes.unwritten() {
            if !known.contains_key(id) && !self.is_replaced(id) {
                let near = did_you_mean(id, known.keys().copied());
                let what = format!("{COURSE} has no hole `{id}`{near}");
                self.complain(spot.clone(), what, "correct the call");
            }
        }
        // In a starter, a hole without a call has been written by the student.
        if !holes.is_starter() {
            for (_, hole) in self.course.holes().filter(|(_, h)| !marked.contains(&h.id)) {
                let what = format!("hole {} has no marker in {}", hole.id, hole.file);
                self.complain(
                    self.at("id", &hole.id),
                    what,
                    format!("put `// BEGIN SOLUTION {}` and `// END SOLUTION` there", hole.id),
                );
            }
        }
    }
}
