//! Commands for the authors of the course: check it, make starters from it, and test its test
//! suites.

use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::{Context, Result};
use clap::Args;

use super::{App, say, success};
use crate::course::Course;
use crate::grade::Options;
use crate::handout::{Assistant, Scope};
use crate::list::count;
use crate::{check, handout, ladder, list, sweep, tree, zoo};

/// For authors: check that course file, markers, tests and book agree
#[derive(Debug, Args)]
pub struct Check {
    /// Also run the tests while the holes are filled one by one, and with each hole alone empty
    #[arg(long)]
    ladder: bool,
    /// Check only what needs no build
    #[arg(long, conflicts_with = "ladder")]
    quick: bool,
    /// Fill and empty only the holes of these stages (needs --ladder)
    #[arg(requires = "ladder")]
    stages: Vec<String>,
}

impl Check {
    pub(super) fn run(self, app: &App) -> Result<ExitCode> {
        let mut complaints = app.during("checking the course", || check::check(&app.workspace))?;
        let course = app.workspace.course()?;
        if !self.quick && complaints.is_empty() {
            complaints = check::check_programs(&app.workspace, &course, &app.progress())?;
        }
        for complaint in &complaints {
            say(&format!("{complaint}\n"));
        }
        if complaints.is_empty() {
            let tests: usize = course.stages.iter().map(|s| s.tests.len()).sum();
            say(&format!(
                "The course is consistent: {}, {}, {}.\n",
                list::count(course.stages.len(), "stage"),
                list::count(course.holes().count(), "hole"),
                list::count(tests, "test")
            ));
        } else {
            say(&format!("\n{} to fix.\n", complaints.len()));
        }
        if !self.ladder {
            return Ok(success(complaints.is_empty()));
        }
        let options =
            Options { stages: self.stages, colours: app.paint().colours(), ..Options::default() };
        let progress = app.progress();
        let climbed = ladder::climb(&app.workspace, &course, &options, &progress)?;
        drop(progress);
        say(&format!("\n{}", ladder::render(&climbed, app.paint())));
        Ok(success(complaints.is_empty() && climbed.complaints.is_empty()))
    }
}

/// For authors: make a starter, the workspace that students get
#[derive(Debug, Args)]
pub struct Handout {
    /// The folder for the starter; it must be new or empty
    dir: PathBuf,
    /// Include only the stages up to this one
    #[arg(long, value_name = "STAGE", conflicts_with = "stages")]
    until: Option<String>,
    /// Include only these stages, separated by commas
    #[arg(long, value_name = "STAGES", value_delimiter = ',')]
    stages: Vec<String>,
    /// Make a checkpoint: the stages before this one are already solved
    #[arg(long, value_name = "STAGE")]
    checkpoint: Option<String>,
    /// The rules for coding assistants in AGENTS.md
    #[arg(long, value_enum, default_value_t)]
    assistant: Assistant,
}

impl Handout {
    pub(super) fn run(self, app: &App) -> Result<ExitCode> {
        let course = app.workspace.course()?;
        let dir = app.here.join(self.dir);
        let scope = Scope {
            until: self.until,
            stages: self.stages,
            checkpoint: self.checkpoint,
            assistant: self.assistant,
        };
        let files = app.during("making the starter", || {
            handout::handout(&app.workspace, &course, &dir, &scope)
        })?;
        let solved: Vec<&str> = scope.solved(&course)?.iter().map(|s| s.id.as_str()).collect();
        let what = if scope.checkpoint.is_some() {
            let solved = if solved.is_empty() { "none".into() } else { solved.join(", ") };
            format!("The checkpoint is in {}: {files} files. Solved: {solved}", dir.display())
        } else {
            format!("The starter is in {}: {files} files, none with a solution", dir.display())
        };
        say(&format!("{what}.\nNext: cd into that folder and run cargo grade.\n"));
        let missing = scope.missing(&course)?;
        if !missing.is_empty() {
            say(&format!(
                "note: {} {} left out and not solved. Tests that need this code fail until you add its source; --checkpoint adds it.\n",
                missing.join(", "),
                if missing.len() == 1 { "is" } else { "are" }
            ));
        }
        Ok(ExitCode::SUCCESS)
    }
}

/// For authors: run every test with many seeds; an interrupted sweep continues
#[derive(Debug, Args)]
pub struct Sweep {
    /// Sweep only these stages
    stages: Vec<String>,
    /// Run the seeds from 1 to N
    #[arg(long, value_name = "N", default_value_t = 1000)]
    seeds: u64,
    /// Start over and ignore saved progress
    #[arg(long)]
    fresh: bool,
    /// Run the tests under the judge
    #[arg(long)]
    judge: bool,
    /// The number of tests to run at once (default: 2)
    #[arg(long, value_name = "N")]
    jobs: Option<usize>,
}

impl Sweep {
    pub(super) fn run(self, app: &App) -> Result<ExitCode> {
        let course = app.workspace.course()?;
        let options = Options {
            stages: self.stages,
            judge: self.judge,
            jobs: self.jobs,
            ..Options::default()
        };
        let progress = app.progress();
        let how = (self.seeds, self.fresh);
        let swept = sweep::sweep(&app.workspace, &course, &options, how, &progress)?;
        drop(progress);
        let stages = course.select(&options.stages)?;
        let (text, good) = sweep::render(&swept, &stages, self.seeds, app.paint());
        say(&text);
        Ok(success(good))
    }
}

/// For authors: plant each known mistake and check that a test catches it
#[derive(Debug, Args)]
pub struct Zoo {
    /// Stages or bugs to try (default: all)
    #[arg(value_name = "STAGE|BUG")]
    what: Vec<String>,
    /// List the bugs and run nothing
    #[arg(long)]
    list: bool,
    /// Try every bug again, including those caught before
    #[arg(long)]
    fresh: bool,
    /// The number of tests to run at once (default: one per core)
    #[arg(long, value_name = "N")]
    jobs: Option<usize>,
    /// Write the findings to FILE as JSON
    #[arg(long, value_name = "FILE")]
    json: Option<PathBuf>,
    /// Write a Markdown table of the bugs and the tests that caught them to FILE
    #[arg(long, value_name = "FILE")]
    matrix: Option<PathBuf>,
    /// Plant the mutants in FILE, the output of `cargo mutants --list --json --diff`, instead of
    /// the zoo
    #[arg(long, value_name = "FILE")]
    mutants: Option<PathBuf>,
}

impl Zoo {
    pub(super) fn run(self, app: &App) -> Result<ExitCode> {
        let course = app.workspace.course()?;
        let (all, broken) = match &self.mutants {
            None => zoo::load(&app.workspace)?,
            Some(list) => (mutants_in(&app.here.join(list), app, &course)?, Vec::new()),
        };
        for complaint in &broken {
            say(&format!("{complaint}\n"));
        }
        let bugs = zoo::select(&all, &self.what)?;
        if self.list {
            say(&zoo::list(&bugs, app.paint()));
            return Ok(success(broken.is_empty()));
        }
        let options = Options { jobs: self.jobs, ..Options::default() };
        let progress = app.progress();
        let findings = zoo::hunt(&app.workspace, &course, &bugs, &options, self.fresh, &progress)?;
        drop(progress);
        say(&zoo::render(&findings, &bugs, app.paint()));
        if let Some(file) = self.json {
            zoo::json(&findings, &file)?;
        }
        let is_good = match &self.mutants {
            None => broken.is_empty() && findings.iter().all(zoo::Finding::is_good),
            Some(_) => zoo::mutants::open(&app.workspace, &findings, &bugs)? == 0,
        };
        if let Some(file) = self.matrix {
            let page = match &self.mutants {
                None => zoo::matrix(&findings, &bugs, &course.version),
                Some(_) => zoo::mutants::page(&app.workspace, &findings, &bugs, &course)?,
            };
            let file = app.here.join(file);
            std::fs::write(&file, page)
                .with_context(|| format!("cannot write {}", file.display()))?;
        }
        Ok(success(is_good))
    }
}

/// Reads a list of mutants and keeps those in the bodies of holes.
fn mutants_in(list: &Path, app: &App, course: &Course) -> Result<Vec<zoo::Bug>> {
    let json =
        std::fs::read_to_string(list).with_context(|| format!("cannot read {}", list.display()))?;
    let files = tree::read_course(&app.workspace.root)?;
    let (bugs, others) =
        app.during("reading the mutants", || zoo::mutants::read(&json, &files, course))?;
    let others = count(others, "other");
    say(&format!("{} in the bodies of holes; {others} skipped.\n", count(bugs.len(), "mutant")));
    Ok(bugs)
}
