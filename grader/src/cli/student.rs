//! Commands that help a student between two runs of the grader.

use std::ffi::OsString;
use std::hash::{BuildHasher, Hasher, RandomState};
use std::path::PathBuf;
use std::process::ExitCode;

use anyhow::Result;
use clap::{Args, Subcommand};

use super::{App, say, success};
use crate::grading::results::Results;
use crate::model::checkpoint::Solved;
use crate::model::course::Course;
use crate::model::former_holes;
use crate::model::holes::Holes;
use crate::student::{bughunt, hint, list, reset, solution, tidy, upgrade};
use crate::student::{take_raft, tryout};

/// List the stages with their holes, tests and progress
#[derive(Debug, Args)]
pub struct List {
    /// List only these stages
    stages: Vec<String>,
}

impl List {
    pub(super) fn run(self, app: &App) -> Result<ExitCode> {
        let course = app.workspace.course()?;
        let known = list::Known {
            holes: &Holes::find(&app.workspace, &course)?,
            results: &Results::load(&app.workspace, &course)?,
            given_up: &solution::given_up(&app.workspace),
        };
        let render = if self.stages.is_empty() { list::overview } else { list::render };
        say(&render(&course, &course.select(&self.stages)?, &known, app.paint()));
        say(&Solved::of(&app.workspace)?.summary(&course));
        Ok(ExitCode::SUCCESS)
    }
}

/// If `id` names a hole that has become given code, says so and returns true.
fn report_if_given(app: &App, course: &Course, id: &str) -> Result<bool> {
    let all = former_holes::read(&app.workspace)?;
    let former = all.iter().find(|former| former.id.eq_ignore_ascii_case(id));
    let Some(former) = former.filter(|_| course.hole(id).is_err()) else { return Ok(false) };
    say(&format!(
        "{} is given code now, so there is nothing to write. Read `{}` in {}.\n",
        former.id, former.function, former.file
    ));
    Ok(true)
}

/// Show the next hint for a hole
#[derive(Debug, Args)]
pub struct Hint {
    /// The hole (default: the hole of the failing test, or else the next unwritten one)
    hole: Option<String>,
}

impl Hint {
    pub(super) fn run(self, app: &App) -> Result<ExitCode> {
        let course = app.workspace.course()?;
        if let Some(id) = &self.hole
            && report_if_given(app, &course, id)?
        {
            return Ok(ExitCode::SUCCESS);
        }
        let holes = Holes::find(&app.workspace, &course)?;
        say(&hint::next(&app.workspace, &course, &holes, self.hole.as_deref(), app.paint())?);
        Ok(ExitCode::SUCCESS)
    }
}

/// Drive your Raft or your transactions by hand, one message at a time
#[derive(Debug, Args)]
#[command(disable_help_flag = true)]
pub struct Play {
    /// The arguments of the program in `grader/play`; see --help
    #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
    arguments: Vec<OsString>,
}

impl Play {
    pub(super) fn build_book(mut self, app: &App) -> Result<ExitCode> {
        self.arguments.insert(0, "--book".into());
        self.run(app)
    }

    pub(super) fn run(mut self, app: &App) -> Result<ExitCode> {
        self.arguments.extend(app.plain.then(|| "--plain".into()));
        app.run_package("play", &self.arguments)
    }
}

/// Run your code as real servers: write, kill a process, and read the value back
#[derive(Debug, Args)]
pub struct Try {
    /// The system after stage 1, 2B, 2C, 3C or 4C (default: the largest that you have written)
    stage: Option<String>,
    /// Keep the servers running, and print commands for clients
    #[arg(long)]
    stay: bool,
}

impl Try {
    pub(super) fn run(self, app: &App) -> Result<ExitCode> {
        tryout::run(&app.workspace, app.plain, self.stage.as_deref(), self.stay).map(success)
    }
}

/// Show the reference solution of a hole, once its tests pass
#[derive(Debug, Args)]
pub struct Solution {
    /// The hole
    hole: String,
    /// The folder to read the solution from: a clone of the course, or a checkpoint
    #[arg(long, value_name = "DIR")]
    reference: Option<PathBuf>,
    /// Show the solution before the tests pass, and record that
    #[arg(long)]
    give_up: bool,
}

impl Solution {
    pub(super) fn run(self, app: &App) -> Result<ExitCode> {
        let course = app.workspace.course()?;
        if report_if_given(app, &course, &self.hole)? {
            return Ok(ExitCode::SUCCESS);
        }
        let reference = self.reference.map(|folder| app.here.join(folder));
        let how = (reference.as_deref(), self.give_up);
        let text =
            solution::show(&app.workspace, &course, &self.hole, how, app.paint(), app.progress())?;
        say(&text);
        Ok(ExitCode::SUCCESS)
    }
}

/// Restore holes to their original state and keep a copy of your code
#[derive(Debug, Args)]
pub struct Reset {
    /// A hole, or a stage; `2` means all stages that begin with 2
    #[arg(value_name = "HOLE|STAGE", required_unless_present = "all")]
    hole: Option<String>,
    /// Restore every hole of the course
    #[arg(long, conflicts_with = "hole")]
    all: bool,
}

impl Reset {
    pub(super) fn run(self, app: &App) -> Result<ExitCode> {
        let course = app.workspace.course()?;
        let workspace = &app.workspace;
        match self.hole {
            Some(id) if report_if_given(app, &course, &id)? => {}
            Some(id) if id.contains('.') || course.hole(&id).is_ok() => {
                say(&app.during("resetting", || reset::reset(workspace, &course, &id))?);
            }
            stage => {
                let stages = course.select(stage.as_slice())?;
                say(&app.during("resetting", || reset::stages(workspace, &course, &stages))?);
            }
        }
        Ok(ExitCode::SUCCESS)
    }
}

/// On the track "Raft from a blank file": add the course's Raft, which project 3 builds on
#[derive(Debug, Args)]
pub struct TakeRaft {
    /// The folder to take it from: a clone of the course, or a checkpoint for 3A or later
    #[arg(long, value_name = "DIR")]
    reference: Option<PathBuf>,
}

impl TakeRaft {
    pub(super) fn run(self, app: &App) -> Result<ExitCode> {
        let reference = self.reference.map(|folder| app.here.join(folder));
        let source = solution::source(&app.workspace, reference.as_deref())?;
        say(&take_raft::take(&app.workspace, &source)?);
        Ok(ExitCode::SUCCESS)
    }
}

/// Turn compiler lints back on in crates that are finished
#[derive(Debug, Args)]
pub struct Tidy {
    /// Clean up only the crates of these stages
    stages: Vec<String>,
}

impl Tidy {
    pub(super) fn run(self, app: &App) -> Result<ExitCode> {
        let course = app.workspace.course()?;
        let stages = course.select(&self.stages)?;
        say(&tidy::tidy(&app.workspace, &course, &stages)?);
        Ok(ExitCode::SUCCESS)
    }
}

/// Practise debugging: find a mistake planted in working code
#[derive(Debug, Args)]
#[command(args_conflicts_with_subcommands = true)]
pub struct Bughunt {
    #[command(subcommand)]
    check: Option<BughuntCheck>,
    /// The stage to plant the bug in, or the id of a bug (default: any)
    stage: Option<String>,
    /// The seed that selects the bug (default: random)
    #[arg(long, value_name = "N")]
    seed: Option<u64>,
    /// The folder for the new workspace (default: next to this one)
    #[arg(long, value_name = "DIR")]
    to: Option<PathBuf>,
    /// The folder with working code and bugs: a clone of the course, or a checkpoint
    #[arg(long, value_name = "DIR")]
    reference: Option<PathBuf>,
}

#[derive(Debug, Subcommand)]
enum BughuntCheck {
    /// Check a bug hunt: is the bug fixed, and which rule did it break?
    Check {
        /// The broken rule, given as the name of a test that checks it, or a part of that name
        #[arg(long, value_name = "TEST")]
        rule: Option<String>,
    },
}

impl Bughunt {
    pub(super) fn run(self, app: &App) -> Result<ExitCode> {
        if let Some(BughuntCheck::Check { rule }) = self.check {
            let course = app.workspace.course()?;
            let checked = bughunt::check(&app.workspace, &course, rule.as_deref(), app.progress())?;
            say(&checked.text);
            return Ok(success(checked.done));
        }
        let reference = self.reference.map(|folder| app.here.join(folder));
        let source = solution::source(&app.workspace, reference.as_deref())?;
        // The system seeds each std hasher at random, so this needs no extra dependency.
        let drawn = || RandomState::new().build_hasher().finish() % 1_000_000;
        let hunt = bughunt::Hunt {
            stage: self.stage,
            seed: self.seed.unwrap_or_else(drawn),
            folder: self.to.map(|folder| app.here.join(folder)),
        };
        let progress = app.progress();
        let (folder, stage) = bughunt::plant(&source, &hunt, &progress)?;
        drop(progress);
        let bug =
            format!(" contains one bug, in stage {stage} or an earlier one (seed {}).", hunt.seed);
        say(&app.paint().line_with_path("", &folder, &bug));
        say("Next: cd into that folder and read README.md. The first build takes as long as your \
             first build here.\n");
        Ok(ExitCode::SUCCESS)
    }
}

/// Upgrade to a newer release of the course and keep your code
#[derive(Debug, Args)]
pub struct Upgrade {
    /// The folder with the newer starter
    dir: PathBuf,
    /// Show the changes and write nothing
    #[arg(long)]
    dry_run: bool,
    /// Where you and the release changed the same lines, write both versions with conflict marks
    #[arg(long)]
    with_conflicts: bool,
    /// DIR is a checkpoint: take its solutions instead of yours, and keep yours in old-code
    #[arg(long)]
    checkpoint: bool,
    /// Grade first, and keep your own code in each crate that passes the checkpoint's stages
    #[arg(long, requires = "checkpoint")]
    keep_passing: bool,
    /// Change from "Raft from a blank file" to Raft's holes; your own Raft stays in its folder
    #[arg(long)]
    leave_track: bool,
}

impl Upgrade {
    pub(super) fn run(self, app: &App) -> Result<ExitCode> {
        let Upgrade { checkpoint, keep_passing, leave_track, .. } = self;
        let choices = upgrade::Choices { checkpoint, keep_passing, leave_track };
        let work = if keep_passing { "grading and merging" } else { "merging" };
        let dir = app.here.join(&self.dir);
        let (mut plan, notes) =
            app.during(work, || upgrade::plan(&app.workspace, &dir, choices))?;
        say(&(upgrade::render(&plan) + &notes));
        if self.dry_run {
            say("Nothing was changed: this was a dry run.\n");
            return Ok(success(plan.conflicts.is_empty()));
        }
        if !plan.conflicts.is_empty() && !self.with_conflicts {
            say(
                "Nothing was changed because of these conflicts. To resolve them by hand, use --with-conflicts, which writes both versions with conflict marks.\n",
            );
            return Ok(ExitCode::FAILURE);
        }
        plan.mark_conflicts();
        let old = app.during("writing the files", || upgrade::apply(&app.workspace, &plan))?;
        say(&upgrade::settle(&app.workspace)?);
        let copies = "The upgrade is complete. Copies of the old files are in ";
        say(&app.paint().line_with_path(copies, &old, "."));
        // A newer release may have a course that this grader cannot read.
        if let Ok(course) = app.workspace.course() {
            say(&Solved::of(&app.workspace)?.summary(&course));
        }
        Ok(success(plan.conflicts.is_empty()))
    }
}
