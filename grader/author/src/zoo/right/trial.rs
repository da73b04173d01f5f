//! Grades the right solutions, many at a time.
//!
//! A bug needs one failure, but a right solution needs every test of its stage, and of the later
//! stages that are built with its file. That would take minutes for each. So a *round* plants one
//! solution in each function that still has one. If a round fails, the trial finds the fewest
//! solutions that fail the same test, and repeats the round without them.
//!
//! The price is that one solution can hide another's refusal, if it keeps an input away from it.
//! `cargo grade zoo ID` grades one alone.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;

use anyhow::{Context, Result, anyhow};
use grader::grading::grade::Options;
use grader::grading::report::progress::Progress;
use grader::grading::verdict::Status;
use grader::model::course::{Course, Stage, Test};
use grader::model::cut;
use grader::model::plural::count;
use grader::model::tree::{self, Files};
use grader::model::workspace::Workspace;
use serde::Serialize;

use super::Solution;
use crate::zoo::planter::Planter;
use crate::zoo::{Edit, Patch};

/// The results of all rounds.
#[derive(Debug, Default, Serialize)]
pub(crate) struct Trial {
    total: usize,
    /// The ids of the solutions that pass.
    passed: Vec<String>,
    refused: Vec<Refusal>,
    rounds: usize,
    /// The number of rounds that have passed in an earlier run with the same sources.
    remembered: usize,
}

#[derive(Debug, Serialize)]
struct Refusal {
    /// The id of one solution, or those of several that fail only together. Empty if the reference
    /// fails, too.
    solutions: Vec<String>,
    /// The test that does not pass, or `None` if the code does not compile.
    test: Option<String>,
    /// The failure with its facts, or the compiler's error.
    broke: String,
}

/// A failed build of a stage, or a test of it that does not pass.
struct Failure<'a> {
    stage: &'a Stage,
    test: Option<&'a Test>,
    broke: String,
}

/// Grades these solutions. Rounds that have passed before run again only if `fresh` is true.
///
/// # Errors
/// The copy cannot be created, or cargo cannot run.
pub(crate) fn grade(
    workspace: &Workspace,
    course: &Course,
    solutions: &[Solution],
    options: &Options,
    fresh: bool,
    progress: &Progress,
) -> Result<Trial> {
    let mut sources = BTreeMap::new();
    for package in course.packages() {
        sources.insert(package, workspace.sources(package)?);
    }
    let mut planter = Planter::new(workspace, course, options, progress)?;
    let state = workspace.scratch().join("zoo-right.json");
    let saved = fs::read(&state).unwrap_or_default();
    let mut passed: BTreeSet<u64> = serde_json::from_slice(&saved).unwrap_or_default();
    let rounds = rounds(solutions, &planter.files);
    let mut trial = Trial { total: solutions.len(), rounds: rounds.len(), ..Trial::default() };
    for (number, mut round) in (1..).zip(rounds) {
        let what = format!("right solutions, round {number} of {}", trial.rounds);
        while !round.is_empty() {
            let stages = stages(course, &sources, &round);
            let fingerprint = fingerprint(&round, &stages, &sources);
            if !fresh && passed.contains(&fingerprint) {
                trial.remembered += 1;
                break;
            }
            passed.remove(&fingerprint);
            let failure = first_failure(&mut planter, &round, &stages, &what)?;
            passed.extend(failure.is_none().then_some(fingerprint));
            // Ignore errors: a result that cannot be saved is recomputed in the next run.
            let _ = fs::write(&state, serde_json::to_vec(&passed)?);
            let Some(failure) = failure else { break };
            // The search takes a dozen builds, and an author may already know the cause.
            let failed = failure.test.map_or("the build", |test| &test.name);
            eprintln!("\n{what}: {failed} fails. Looking for the solutions that cause it.");
            let refusal = find_refused(&mut planter, round.clone(), failure)?;
            // If the reference fails, the round proves nothing.
            let is_open = |id| !refusal.solutions.is_empty() && !refusal.solutions.contains(id);
            round.retain(|solution| is_open(&solution.id));
            trial.refused.push(refusal);
        }
        trial.passed.extend(round.iter().map(|solution| solution.id.clone()));
    }
    planter.plant(&Files::new())?;
    Ok(trial)
}

/// Puts each solution into the first round in which its functions are free.
fn rounds<'a>(solutions: &'a [Solution], files: &Files) -> Vec<Vec<&'a Solution>> {
    let mut rounds: Vec<(BTreeSet<_>, Vec<&Solution>)> = Vec::new();
    for solution in solutions {
        let functions = solution.edits.iter().map(|edit| function(edit, files)).collect();
        match rounds.iter_mut().find(|(taken, _)| taken.is_disjoint(&functions)) {
            Some((taken, round)) => {
                taken.extend(functions);
                round.push(solution);
            }
            None => rounds.push((functions, vec![solution])),
        }
    }
    rounds.into_iter().map(|(_, round)| round).collect()
}

/// Returns an edit's file, and the last line of the function in or above which it begins.
fn function<'a>(edit: &'a Edit, files: &Files) -> (&'a str, Option<usize>) {
    let text = tree::text(files, &edit.file).unwrap_or_default();
    let line = edit.lines_in(text).start;
    let functions = cut::functions(text).unwrap_or_default();
    (&edit.file, functions.iter().map(|function| function.close).find(|close| line <= *close))
}

/// Returns the stages of a round's solutions, and the later ones that are built with their files.
fn stages<'a>(
    course: &'a Course,
    sources: &BTreeMap<&str, Files>,
    round: &[&Solution],
) -> Vec<&'a Stage> {
    let mut edits: Vec<&Edit> = Vec::new();
    let mut stages = Vec::new();
    for stage in &course.stages {
        let own = round.iter().filter(|solution| solution.stage().eq_ignore_ascii_case(&stage.id));
        edits.extend(own.flat_map(|solution| &solution.edits));
        if edits.iter().any(|edit| sources[&*stage.package].contains_key(&edit.file)) {
            stages.push(stage);
        }
    }
    stages
}

fn fingerprint(round: &[&Solution], stages: &[&Stage], sources: &BTreeMap<&str, Files>) -> u64 {
    let mut text = patch(round).identity();
    for stage in stages {
        let tests: Vec<_> = stage.tests.iter().map(|test| (&test.name, test.seeds)).collect();
        text += &format!("{tests:?}{}", tree::fingerprint(&sources[&*stage.package]));
    }
    tree::fingerprint(&[(String::new(), text.into_bytes())].into())
}

fn patch(solutions: &[&Solution]) -> Patch {
    Patch::Edits(solutions.iter().flat_map(|solution| solution.edits.clone()).collect())
}

fn plant(planter: &mut Planter, solutions: &[&Solution]) -> Result<()> {
    let changed = patch(solutions).apply(&planter.files).map_err(|wrong| anyhow!(wrong.what));
    planter.plant(&changed.context("cannot plant the right solutions")?)
}

fn first_failure<'a>(
    planter: &mut Planter,
    round: &[&Solution],
    stages: &[&'a Stage],
    what: &str,
) -> Result<Option<Failure<'a>>> {
    plant(planter, round)?;
    for stage in stages {
        let what = format!("{what}, stage {}", stage.id);
        if let Some(failure) = run(planter, stage, &Vec::from_iter(&stage.tests), &what)? {
            return Ok(Some(failure));
        }
    }
    Ok(None)
}

/// Builds a stage as it is planted, and runs these tests until one fails.
fn run<'a>(
    planter: &Planter,
    stage: &'a Stage,
    tests: &[&'a Test],
    what: &str,
) -> Result<Option<Failure<'a>>> {
    let programs = match planter.build(stage, what)? {
        Ok(programs) => programs,
        Err(error) => return Ok(Some(Failure { stage, test: None, broke: error })),
    };
    let mut outcomes = tests.iter().zip(planter.run(tests, &programs, what));
    let red = outcomes.find(|(_, outcome)| outcome.status != Status::Pass);
    Ok(red.map(|(test, outcome)| {
        let lines = [vec![outcome.broke], outcome.facts].concat();
        Failure { stage, test: Some(test), broke: lines.join("\n") }
    }))
}

/// Leaves out ever smaller parts of a failed round, as long as the rest still fails.
fn find_refused(
    planter: &mut Planter,
    mut suspects: Vec<&Solution>,
    mut failure: Failure,
) -> Result<Refusal> {
    let mut size = suspects.len().next_power_of_two();
    while size > 0 {
        let mut at = 0;
        while at < suspects.len() {
            let mut rest = suspects.clone();
            rest.drain(at..rest.len().min(at + size));
            plant(planter, &rest)?;
            let tests = failure.test.as_slice();
            match run(planter, failure.stage, tests, "looking for the refused solution")? {
                Some(again) => (suspects, failure) = (rest, again),
                None => at += size,
            }
        }
        size /= 2;
    }
    let test = failure.test.map(|test| test.name.clone());
    let solutions = suspects.iter().map(|solution| solution.id.clone()).collect();
    Ok(Refusal { solutions, test, broke: failure.broke })
}

impl Trial {
    pub(crate) fn is_good(&self) -> bool {
        self.refused.is_empty()
    }

    /// Renders the refusals, followed by the totals.
    pub(crate) fn render(&self) -> String {
        let mut text = String::new();
        for Refusal { solutions, test, broke } in &self.refused {
            let ids = solutions.join(" together with ");
            text += &match test {
                _ if solutions.is_empty() => {
                    let failed = test.as_deref().unwrap_or("the build");
                    format!("A round was not tried: {failed} fails without its solutions, too.\n")
                }
                None => format!("{ids} does not compile:\n{broke}\n"),
                Some(test) => format!(
                    "{ids} is refused by {test}:\n  {}\n  Let the test accept it. If it does harm, \
                     say so in the contract, and make it a bug.\n\n",
                    broke.replace('\n', "\n  ")
                ),
            };
        }
        let total = count(self.total, "right solution");
        let rounds = count(self.rounds, "round");
        text += &format!("{} of {total} passed, in {rounds}", self.passed.len());
        if self.remembered > 0 {
            text += &format!(" ({} known from before)", self.remembered);
        }
        text + ".\n"
    }
}
