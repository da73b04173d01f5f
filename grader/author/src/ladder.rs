//! `cargo grade check --ladder`: checks that the holes can be filled in order, and that each one is
//! needed.
//!
//! It checks two claims for each stage:
//!
//! 1. **The tests pass in order.** Fill the holes up to one of them in course order, and cut the
//!    rest. Then every test whose `after` names this hole or an earlier one must pass. So a student
//!    who works in order never sees a test fail because of a later hole. With no hole of the stage
//!    filled, no test may pass, so that the given code earns no points.
//! 2. **Each hole is needed.** Cut a single hole from the reference. Then some test of its stage
//!    must fail.
//!
//! A build for every combination would take hours. Instead, one copy of the reference is built in
//! which each body starts with a *gate*. The gate panics like a hole if an environment variable
//! names the hole. The first claim is checked only with tests of the hole's own stage, because
//! earlier stages were already checked with all later holes cut.
//!
//! The gates also record which holes a test reaches. Tests are deterministic, so cutting other
//! holes cannot change its result. A test that has passed once runs again only if one of the holes
//! that it reached is cut.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::{fs, io};

use anyhow::{Context, Result};
use grader::generate::packages::cut_package;
use grader::grading::cargo_build;
use grader::grading::grade::{Options, Programs, runner, seeds, wanted};
use grader::grading::report::paint::Paint;
use grader::grading::report::progress::Progress;
use grader::grading::run::{Job, Runner};
use grader::grading::verdict::{Outcome, Status};
use grader::model::course::{Course, Hole, Stage, Test};
use grader::model::cut::Cut;
use grader::model::tree;
use grader::model::tree::leave_out_authors_parts;
use grader::model::workspace::Workspace;

/// The number of seeds that each test runs with. The holes that a test needs hardly depend on the
/// seed. `sweep` checks whether a test always passes.
const SEEDS: usize = 2;

/// The result for one hole.
#[derive(Debug)]
pub struct Rung {
    pub hole: String,
    /// The number of tests that must pass with the holes filled up to this one.
    pub due: usize,
    /// The number of these tests that do pass.
    pub green: usize,
    /// The number of tests of the stage that fail if only this hole is cut.
    pub missed_by: usize,
}

/// The result for all selected stages.
#[derive(Debug, Default)]
pub struct Climbed {
    /// The result for each hole of the selected stages.
    pub rungs: Vec<Rung>,
    /// Descriptions of the problems.
    pub complaints: Vec<String>,
}

/// Checks the ladder of the selected stages.
///
/// # Errors
/// The copy cannot be created or built, or the records of the gates cannot be read.
pub(crate) fn climb(
    workspace: &Workspace,
    course: &Course,
    options: &Options,
    progress: &Progress,
) -> Result<Climbed> {
    let mut stages = course.select(&options.stages)?;
    // A rule of the track is not a function, so no gate can close it.
    stages.retain(|stage| {
        !(grader::model::track::is_on(workspace) && grader::model::track::replaces(&stage.id))
    });
    let folders = workspace.student_folders(course)?;
    let copy = gated_copy(workspace, course)?;
    let built = cargo_build::build(&copy, &wanted(&stages, false), options.colours, progress)?;
    let mut runner = runner(course, options)?;
    runner.give_up = false;

    let order: Vec<&str> = course.holes().map(|(_, h)| h.id.as_str()).collect();
    let mut climbed = Climbed::default();
    for stage in stages {
        let folder = copy.root.join(&folders[&stage.package]);
        let programs = Programs::of(stage, &folder, &built, false).map_err(anyhow::Error::msg)?;
        let mut climber = Climber {
            stage,
            programs: &programs,
            order: &order,
            runner: &runner,
            options,
            records: workspace.scratch().join("ladder-reached"),
            passed: BTreeMap::new(),
        };
        climber.ground(&mut climbed, progress)?;
        for hole in &stage.holes {
            climber.rung(hole, &mut climbed, progress)?;
        }
    }
    Ok(climbed)
}

/// The environment variable with the holes whose gates are closed, separated by commas.
pub(crate) const CUT: &str = "TINYKV_CUT";

/// Makes the copy of the reference in which each hole has a gate.
pub(crate) fn gated_copy(workspace: &Workspace, course: &Course) -> Result<Workspace> {
    let mut files = tree::read_course(&workspace.root)?;
    let folders = workspace.student_folders(course)?;
    for folder in folders.values() {
        cut_package(&mut files, folder, Cut::Gate, &|_| true)?;
    }
    leave_out_authors_parts(&mut files)?;
    let gated: Vec<&str> = folders.values().map(String::as_str).collect();
    workspace.linked_copy("ladder", files, &gated)
}

struct Climber<'a> {
    stage: &'a Stage,
    programs: &'a Programs,
    /// The ids of all holes of the course.
    order: &'a [&'a str],
    runner: &'a Runner,
    options: &'a Options,
    /// The folder for the records of the gates. The lock of the copy protects it, too.
    records: PathBuf,
    /// The tests that have passed without reaching a cut hole, and the holes that they reached.
    passed: BTreeMap<&'a str, BTreeSet<String>>,
}

impl<'a> Climber<'a> {
    fn position(&self, id: &str) -> Option<usize> {
        self.order.iter().position(|hole| *hole == id)
    }

    /// Checks that no test passes before the stage's first hole is filled.
    fn ground(&mut self, climbed: &mut Climbed, progress: &Progress) -> Result<()> {
        let Some(first) = self.stage.holes.first() else { return Ok(()) };
        let all: Vec<&Test> = self.stage.tests.iter().collect();
        let from = self.position(&first.id).unwrap_or_default();
        let red = self.red(&format!("before {}", first.id), &all, &self.order[from..], progress)?;
        for test in all.iter().filter(|test| red.iter().all(|(red, _)| red.name != test.name)) {
            climbed.complaints.push(format!(
                "test {}: passes although no hole of stage {} is filled, so it gives points for no work; change it so that it needs a hole",
                test.name, self.stage.id
            ));
        }
        Ok(())
    }

    /// Checks both claims for one hole.
    fn rung(&mut self, hole: &Hole, climbed: &mut Climbed, progress: &Progress) -> Result<()> {
        let id = &hole.id;
        let here = self.position(id).unwrap_or_default();
        let all: Vec<&Test> = self.stage.tests.iter().collect();
        let mut due = all.clone();
        due.retain(|test| self.position(&test.after).is_some_and(|at| at <= here));
        let later = &self.order[here + 1..];
        let red = self.red(&format!("filled up to {id}"), &due, later, progress)?;
        climbed.complaints.extend(red.iter().map(|(test, outcome)| self.broken(test, id, outcome)));
        let green = due.len() - red.len();

        let missed_by = self.red(&format!("without {id}"), &all, &[id], progress)?.len();
        if missed_by == 0 {
            climbed.complaints.push(format!(
                "hole {id}: if only this hole is cut, all {} tests of stage {} are still green; add a test that needs it",
                all.len(),
                self.stage.id
            ));
        }
        climbed.rungs.push(Rung { hole: id.clone(), due: due.len(), green, missed_by });
        Ok(())
    }

    /// Returns the tests that do not pass if these holes are cut.
    fn red(
        &mut self,
        phase: &str,
        tests: &[&'a Test],
        cut: &[&str],
        progress: &Progress,
    ) -> Result<Vec<(&'a Test, Outcome)>> {
        let avoids_cut = |reached: &BTreeSet<String>| cut.iter().all(|id| !reached.contains(*id));
        let mut open = tests.to_vec();
        open.retain(|test| !self.passed.get(test.name.as_str()).is_some_and(avoids_cut));
        progress.phase(phase, open.len());

        empty_folder(&self.records)
            .with_context(|| format!("cannot make {}", self.records.display()))?;
        let records: Vec<PathBuf> =
            (0..open.len()).map(|number| self.records.join(number.to_string())).collect();
        let jobs: Vec<Job> =
            open.iter().zip(&records).map(|(test, record)| self.job(test, cut, record)).collect();
        let outcomes = self.runner.run(&jobs, progress);

        let mut red = Vec::new();
        for ((test, record), outcome) in open.into_iter().zip(&records).zip(outcomes) {
            if outcome.status != Status::Pass {
                red.push((test, outcome));
                continue;
            }
            let reached = reached(record)?;
            if avoids_cut(&reached) {
                self.passed.insert(&test.name, reached);
            }
        }
        Ok(red)
    }

    fn job(&self, test: &Test, cut: &[&str], record: &Path) -> Job {
        let mut some = seeds(test, self.options.seed);
        some.truncate(SEEDS);
        let mut job = self.programs.job(&test.name, some);
        job.brief = true;
        job.env.push((CUT.into(), cut.join(",")));
        job.env.push(("TINYKV_REACHED".into(), record.display().to_string()));
        job
    }

    fn broken(&self, test: &Test, filled: &str, outcome: &Outcome) -> String {
        let first = self.order.first().copied().unwrap_or_default();
        let filled = if first == filled { filled.to_owned() } else { format!("{first}..{filled}") };
        let head = format!(
            "test {}: course.toml says after = {:?}, but with {filled} filled it is",
            test.name, test.after
        );
        match &outcome.hole {
            Some(hole) => format!("{head} red: it also needs {hole}"),
            None if outcome.status == Status::Undecided => {
                format!("{head} undecided: {}", outcome.broke)
            }
            None => format!("{head} red, and no hole was reached: {}", outcome.broke),
        }
    }
}

/// Makes a folder, or removes its contents.
fn empty_folder(folder: &Path) -> io::Result<()> {
    if folder.exists() {
        fs::remove_dir_all(folder)?;
    }
    fs::create_dir_all(folder)
}

/// Returns the holes that the gates have written to this file. A test that reaches no hole leaves
/// no file.
fn reached(record: &Path) -> Result<BTreeSet<String>> {
    match fs::read_to_string(record) {
        Ok(text) => Ok(text.lines().map(str::to_owned).collect()),
        Err(e) if e.kind() == io::ErrorKind::NotFound => Ok(BTreeSet::new()),
        Err(e) => Err(e).with_context(|| format!("cannot read {}", record.display())),
    }
}

/// Renders a table of the holes, followed by the problems.
pub(crate) fn render(climbed: &Climbed, paint: Paint) -> String {
    let width = climbed.rungs.iter().map(|r| r.hole.len()).max().unwrap_or(0).max(4);
    let mut text = paint.dim(format!("{:<width$}  filled up to here  cut alone", "hole")) + "\n";
    for rung in &climbed.rungs {
        let green = format!("{} of {} green", rung.green, rung.due);
        let good = rung.green == rung.due && rung.missed_by > 0;
        let word = if good { paint.good("ok") } else { paint.bad("broken") };
        text += &format!("{:<width$}  {green:<17}  {:>3} red  {word}\n", rung.hole, rung.missed_by);
    }
    for complaint in &climbed.complaints {
        text += &format!("\n{complaint}\n");
    }
    text
}
