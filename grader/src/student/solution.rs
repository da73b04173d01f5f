//! `cargo grade solution HOLE`: shows the reference's code for a hole.
//!
//! The solutions are public, so this command cannot keep them secret. It shows a solution once the
//! hole's own tests pass, as a second opinion. `--give-up` shows it earlier and records that in
//! `target/grade/given-up.json`, a file that only the student sees.
//!
//! A starter contains no solutions. They come from a clone of the course, or from a checkpoint that
//! the instructor released, named with `--reference`. A checkpoint is its own source.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use anyhow::{Context, Result, bail};

use crate::grading::grade::{self, Options};
use crate::grading::report::paint::Paint;
use crate::grading::report::progress::Progress;
use crate::grading::verdict::Status;
use crate::model::checkpoint::Solved;
use crate::model::course::{Course, Hole, Stage};
use crate::model::holes::{Holes, Spot, State};
use crate::model::markers;
use crate::model::plural::count;
use crate::model::tree;
use crate::model::workspace::Workspace;

/// The file in the scratch folder that records solutions shown early.
const GIVEN_UP: &str = "given-up.json";

/// Shows the solution of a hole.
///
/// # Errors
/// There is no such hole, its tests do not pass yet, or no solution can be found.
pub(crate) fn show(
    workspace: &Workspace,
    course: &Course,
    id: &str,
    (reference, give_up): (Option<&Path>, bool),
    paint: Paint,
    progress: Progress,
) -> Result<String> {
    let (stage, hole) = course.hole(id)?;
    let blocks = blocks(workspace, course, hole, reference)?;
    let earned = is_green(workspace, course, (stage, hole), &progress)?;
    drop(progress);
    let mut text = String::new();
    match earned {
        Ok(green) => text += &paint.good(format!("{green}. This is the reference's solution:\n")),
        Err(_) if give_up => {
            remember(workspace, &hole.id);
            text += &format!(
                "Recorded that you looked at the solution of {}. Read it, close it, and write your own from memory.\n",
                hole.id
            );
        }
        Err(why) => bail!(
            "{why}, so the solution is not shown yet\nFor help, run `cargo grade hint {0}`. To see the solution now, run `cargo grade solution {0} --give-up`; this is recorded.",
            hole.id
        ),
    }
    for (spot, lines) in blocks {
        text += &format!("\n{}\n", paint.strong(spot));
        lines.iter().for_each(|line| text += &format!("    {line}\n"));
    }
    Ok(text)
}

/// The holes whose solution was shown before their tests passed.
pub(crate) fn given_up(workspace: &Workspace) -> BTreeSet<String> {
    let text = fs::read(workspace.scratch().join(GIVEN_UP)).ok();
    text.and_then(|text| serde_json::from_slice(&text).ok()).unwrap_or_default()
}

fn remember(workspace: &Workspace, id: &str) {
    let mut known = given_up(workspace);
    known.insert(id.to_owned());
    let folder = workspace.scratch();
    let text = serde_json::to_vec_pretty(&known).unwrap_or_default();
    let _ = fs::create_dir_all(&folder).and_then(|()| fs::write(folder.join(GIVEN_UP), text));
}

/// Runs the tests of a hole. Returns a sentence about the result: `Ok` if all pass, `Err` if not.
fn is_green(
    workspace: &Workspace,
    course: &Course,
    (stage, hole): (&Stage, &Hole),
    progress: &Progress,
) -> Result<std::result::Result<String, String>> {
    if Holes::find(workspace, course)?.state(&hole.id) == State::Unwritten {
        return Ok(Err(format!("{} is not written yet", hole.id)));
    }
    let options = Options {
        stages: vec![stage.id.clone()],
        hole: Some(hole.id.clone()),
        ..Options::default()
    };
    let graded = grade::grade(workspace, course, &options, progress)?;
    let all = graded.report.stages.iter().map(|s| s.tests.len()).sum::<usize>();
    let green = graded.report.stages.iter().map(|s| s.count(Status::Pass)).sum::<usize>();
    let sentence = format!("{green} of {} of {} pass", count(all, "test"), hole.id);
    Ok(if green == all { Ok(sentence) } else { Err(sentence) })
}

/// The marked blocks of a hole in the reference.
fn blocks(
    workspace: &Workspace,
    course: &Course,
    hole: &Hole,
    reference: Option<&Path>,
) -> Result<Vec<(Spot, Vec<String>)>> {
    let source = source(workspace, reference)?;
    let mut found = Vec::new();
    for folder in source.student_folders(course)?.values() {
        for file in tree::rust_files(&source.root, &format!("{folder}/src"))? {
            let text = source.read(&file)?;
            let lines: Vec<&str> = text.lines().collect();
            for block in markers::blocks(&text).unwrap_or_default() {
                if block.id == hole.id {
                    let inside = &lines[block.begin..block.end - 1];
                    let spot = Spot { file: file.clone(), line: block.begin + 1 };
                    found.push((spot, outdent(inside)));
                }
            }
        }
    }
    if found.is_empty() {
        bail!(
            "{} does not contain the solution of {}: that hole is open there, or it is another \
             release; name your clone of the course with --reference, or a later checkpoint",
            source.root.display(),
            hole.id
        );
    }
    Ok(found)
}

/// Finds the course to read solutions from.
///
/// # Errors
/// The named folder is not a course, or no folder was named and this workspace has no solutions.
pub fn source(workspace: &Workspace, reference: Option<&Path>) -> Result<Workspace> {
    let is_starter = workspace.root.join(crate::model::base::BASE).is_file();
    match reference {
        Some(folder) => {
            Workspace::find(folder).context("the folder given with --reference cannot be used")
        }
        None if is_starter && Solved::of(workspace)?.is_empty() => bail!(
            "a starter contains no solutions\nName a clone of the course, or a checkpoint from your instructor, with --reference DIR."
        ),
        None => Ok(workspace.clone()),
    }
}

/// Removes the indentation that all lines share.
fn outdent(lines: &[&str]) -> Vec<String> {
    let indent = |line: &&str| line.len() - line.trim_start().len();
    let shared = lines.iter().filter(|l| !l.trim().is_empty()).map(indent).min().unwrap_or(0);
    lines.iter().map(|line| line.get(shared..).unwrap_or_default().to_owned()).collect()
}
