//! The command line of `cargo grade class`.
//!
//! Exit codes:
//!
//! - 0: every submission has a record, and none needs review.
//! - 1: a person must review at least one submission, or points that fit no student.
//! - 2: the class could not be graded.

mod flags;
mod grade;
mod merge;
#[cfg(test)]
mod sequences;
mod unpack;
mod viva;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::{Context as _, Result};
use clap::Parser as _;
use grader::model::plural::count;
use grader::model::workspace::Workspace;
use grader::model::{private_tests, tree};

use crate::exam::Exam;
use crate::gradebook::Gradebook;
use crate::record::Score;
use crate::run::Sandboxed;
use crate::sum;
use flags::{Cli, Command};
use grade::{Context, grade, one};
use merge::merge;

/// Runs the command line and returns the exit code.
pub fn main() -> ExitCode {
    let done = if std::env::args_os().nth(1).is_some_and(|first| first == "--exam") {
        here().and_then(|here| Exam::parse_from(std::env::args_os().skip(1)).run(&here))
    } else {
        dispatch(Cli::parse())
    };
    match done {
        Ok(code) => code,
        Err(e) => {
            eprintln!("error: {e:#}");
            ExitCode::from(2)
        }
    }
}

fn dispatch(cli: Cli) -> Result<ExitCode> {
    match cli.command {
        Some(Command::Inside(inside)) => Ok(inside.exec()),
        Some(Command::Probe(probe)) => Ok(probe.run()),
        Some(Command::Limited(limited)) => Ok(limited.exec()),
        Some(Command::Viva(viva)) => viva.run(cli.plain),
        Some(Command::RemovePrivateTests { copy }) => remove_private_tests(&copy),
        Some(Command::Merge { out, shards }) => merge(&out, &shards, &say),
        Some(Command::Unpack { folder, out, roster, stages, own_raft }) => {
            unpack::run(&folder, &out, roster, &stages, own_raft)
        }
        Some(Command::One { submission, why_points, how }) => {
            one(submission, why_points, how, cli.plain)
        }
        Some(Command::Why { report, id }) => {
            let book = Gradebook::load(&report)?;
            let id = book.find(&id).map_or(id, |entry| entry.id.clone());
            let record = crate::record::load(&report, |name| name == id)?
                .pop()
                .with_context(|| format!("{} has no record of {id}", report.display()))?;
            let result = book.plan(record.worth)?.apply(&record);
            // The total is that of the student's page.
            say(&sum::why(&Score { points: result.public.points, ..result.score }));
            result.adjustments.iter().for_each(|note| say(&format!("note: {note}\n")));
            Ok(ExitCode::SUCCESS)
        }
        None => {
            let context = Context { here: here()?, backend: &Sandboxed, say: &say };
            grade(cli.class, cli.plain, &context)
        }
    }
}

/// Removes the private tests from a copy of the course, as `handout` does from a starter.
fn remove_private_tests(copy: &Path) -> Result<ExitCode> {
    let workspace = Workspace::find(copy)?;
    let course = workspace.course()?;
    let before = tree::read_course(&workspace.root)?;
    let mut after = before.clone();
    private_tests::leave_out(&mut after, &course)?;
    for path in before.keys().filter(|path| !after.contains_key(*path)) {
        fs::remove_file(workspace.root.join(path))
            .with_context(|| format!("cannot remove {path}"))?;
    }
    after.retain(|path, content| before[path] != *content);
    tree::write(&workspace.root, &after)?;
    let tests = course.stages.iter().flat_map(|stage| &stage.tests);
    let removed =
        count(tests.filter(|test| private_tests::is_private(&test.name)).count(), "private test");
    say(&format!(
        "Removed {removed} from {}. Points here come from the public tests only.\n",
        copy.display()
    ));
    Ok(ExitCode::SUCCESS)
}

fn here() -> Result<PathBuf> {
    std::env::current_dir().context("the current folder no longer exists")
}

/// Prints text. Ignores write errors, such as a closed pipe.
fn say(text: &str) {
    use std::io::Write;
    let mut out = std::io::stdout().lock();
    let _ = out.write_all(text.as_bytes()).and_then(|()| out.flush());
}
