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

use anyhow::Result;
use grader::cargo_build;
use grader::course::{Course, Hole, Stage, Test};
use grader::cut::Cut;
use grader::grade::{Options, Programs, runner, seeds, wanted};
use grader::packages::cut_package;
use grader::report::paint::Paint;
use grader::report::progress::Progress;
use grader::run::{Job, Runner};
use grader::tree;
use grader::tree::leave_out_authors_parts;
use grader::verdict::{Outcome, Status};
use grader::workspace::Workspace;

/// The number of seeds that each test runs with. The holes that a test needs hardly depend on the
/// seed. `sweep` checks whether a test always passes.
const SEEDS: usize = 2;

/// The result for one hole.
#[derive(Debug)]
pub struct Rung {
    /// The hole.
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
/// The copy cannot be created or built.
pub fn climb(
    workspace: &Workspace,
    course: &Course,
    options: &Options,
    progress: &Progress,
) -> Result<Climbed> {
    let stages = course.select(&options.stages)?;
    let mut files = tree::read_course(&workspace.root)?;
    let folders = workspace.student_folders(course)?;
    for folder in folders.values() {
        cut_package(&mut files, folder, Cut::Gate, &|_| true)?;
    }
    leave_out_authors_parts(&mut files)?;
    let copy = workspace.copy("ladder", files)?;
    let built = cargo_build::build(&copy, &wanted(&stages, false), options.colours, progress)?;
    let mut runner = runner(course, options)?;
    runner.give_up = false;

    let order: Vec<&str> = course.holes().map(|(_, h)| h.id.as_str()).collect();
    let mut climbed = Climbed::default();
    for stage in stages {
        let folder = copy.root.join(&folders[&stage.package]);
        let programs = Programs::of(stage, &folder, &built, false).map_err(anyhow::Error::msg)?;
        let climber =
            Climber { stage, programs: &programs, order: &order, runner: &runner, options };
        climber.ground(&mut climbed, progress);
        for hole in &stage.holes {
            climber.rung(hole, &mut climbed, progress);
        }
    }
    Ok(climbed)
}

struct Climber<'a> {
    stage: &'a Stage,
    programs: &'a Programs,
    /// The ids of all holes of the course.
    order: &'a [&'a str],
    runner: &'a Runner,
    options: &'a Options,
}

impl Climber<'_> {
    fn position(&self, id: &str) -> Option<usize> {
        self.order.iter().position(|hole| *hole == id)
    }

    /// Checks that no test passes before the stage's first hole is filled.
    fn ground(&self, climbed: &mut Climbed, progress: &Progress) {
        let Some(first) = self.stage.holes.first() else { return };
        let all: Vec<&Test> = self.stage.tests.iter().collect();
        progress.phase(&format!("before {}", first.id), all.len());
        let from = self.position(&first.id).unwrap_or_default();
        let outcomes = self.run(&all, &self.order[from..], progress);
        for (test, _) in all.iter().zip(outcomes).filter(|(_, o)| o.status == Status::Pass) {
            climbed.complaints.push(format!(
                "test {}: passes although no hole of stage {} is filled, so it gives points for no work; change it so that it needs a hole",
                test.name, self.stage.id
            ));
        }
    }

    fn rung(&self, hole: &Hole, climbed: &mut Climbed, progress: &Progress) {
        let id = &hole.id;
        let here = self.position(id).unwrap_or_default();
        let due: Vec<&Test> = self
            .stage
            .tests
            .iter()
            .filter(|t| self.position(&t.after).is_some_and(|at| at <= here))
            .collect();
        progress.phase(&format!("filled up to {id}"), due.len());
        let outcomes = self.run(&due, &self.order[here + 1..], progress);
        let mut green = 0;
        for (test, outcome) in due.iter().zip(&outcomes) {
            if outcome.status == Status::Pass {
                green += 1;
            } else {
                climbed.complaints.push(self.broken(test, id, outcome));
            }
        }

        let all: Vec<&Test> = self.stage.tests.iter().collect();
        progress.phase(&format!("without {id}"), all.len());
        let outcomes = self.run(&all, &[id], progress);
        let missed_by = outcomes.iter().filter(|o| o.status != Status::Pass).count();
        if missed_by == 0 {
            climbed.complaints.push(format!(
                "hole {id}: if only this hole is cut, all {} tests of stage {} are still green; add a test that needs it",
                all.len(),
                self.stage.id
            ));
        }
        climbed.rungs.push(Rung { hole: id.clone(), due: due.len(), green, missed_by });
    }

    fn run(&self, tests: &[&Test], cut: &[&str], progress: &Progress) -> Vec<Outcome> {
        let jobs: Vec<Job> = tests
            .iter()
            .map(|test| {
                let mut some = seeds(test, self.options.seed);
                some.truncate(SEEDS);
                let mut job = self.programs.job(&test.name, some);
                job.brief = true;
                job.env.push(("TINYKV_CUT".into(), cut.join(",")));
                job
            })
            .collect();
        self.runner.run(&jobs, progress)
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

/// Renders a table of the holes, followed by the problems.
pub fn render(climbed: &Climbed, paint: Paint) -> String {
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
