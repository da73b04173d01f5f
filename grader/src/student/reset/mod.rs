//! `cargo grade reset HOLE`: restores the original body of a hole, or of all holes of a stage.
//!
//! The original bodies are in `grader/base.json`. A function is found by its path, even if the
//! student moved it to another file. Only bodies are restored. Helpers, fields and imports stay,
//! because other code may use them by now. The student's text is kept in `.grade/reset`, in a new
//! file each time. The file may have syntax errors: see [`body`].
//!
//! A hole that came solved is emptied too, once the record has its empty body: see [`going_back`].

pub mod body;
mod going_back;

use std::collections::BTreeSet;
use std::fs;

use anyhow::{Context, Result, bail};

use crate::model::base::{Base, CutBody};
use crate::model::checkpoint::{Solved, name_stages};
use crate::model::course::{Course, Hole, Stage};
use crate::model::cut;
use crate::model::plural::count;
use crate::model::track;
use crate::model::tree::{self, Files};
use crate::model::workspace::Workspace;

/// Restores the original bodies of a hole. Returns the message for the student.
///
/// # Errors
/// There is no such hole, a function cannot be found, or a file cannot be written. In all these
/// cases, no source has changed.
pub(crate) fn reset(workspace: &Workspace, course: &Course, id: &str) -> Result<String> {
    let (stage, hole) = course.hole(id)?;
    let (base, solved) = (Base::read(workspace)?, Solved::of(workspace)?);
    if solved.has(&hole.id) && track::is_rule(hole) {
        return stages(workspace, course, &[stage]);
    }
    going_back::check_record(workspace, &base, &[hole], &hole.id)?;
    let bodies = base.bodies(&hole.id);
    if bodies.is_empty() && track::is_rule(hole) {
        bail!(
            "{} is a rule without a function of its own, so there is no body to restore",
            hole.id
        );
    }
    if bodies.is_empty() {
        bail!("the starter had no empty body for hole {}, so there is none to restore", hole.id);
    }
    let mut found = restored(workspace, course, &bodies)?;
    going_back::remove_solutions(workspace, &base, &[hole], &mut found);
    let Restored { changed, kept, places } = found;
    let errors = || -> String {
        let errors = places.iter().filter_map(|file| syntax_error(workspace, file));
        errors
            .map(|error| error + " The error is outside this hole; cargo grade shows it.\n")
            .collect()
    };
    if changed.is_empty() {
        return Ok(format!(
            "hole {} was not reset: it still has its original body.\n{}",
            hole.id,
            errors()
        ));
    }
    let backup = backup(workspace, &hole.id, &kept)?;
    let changed = workspace.keep_line_ends(changed);
    tree::write(&workspace.root, &changed)?;
    let files: Vec<&str> = changed.keys().map(String::as_str).collect();
    if solved.has(&hole.id) {
        return going_back::next_steps(workspace, &format!("hole {}", hole.id), &[stage], &backup);
    }
    Ok(format!(
        "hole {} has its original body again, in {}.\nYour code is kept in {backup}. Your own helpers, fields and imports are unchanged.\n{}",
        hole.id,
        files.join(", "),
        errors()
    ))
}

/// Restores all holes of these stages at once. Returns the message for the student.
pub(crate) fn stages(workspace: &Workspace, course: &Course, stages: &[&Stage]) -> Result<String> {
    let (base, solved) = (Base::read(workspace)?, Solved::of(workspace)?);
    let stages = &going_back::with_whole_raft(course, &solved, stages)[..];
    let ids: Vec<&str> = stages.iter().map(|stage| stage.id.as_str()).collect();
    let holes: Vec<&Hole> = stages.iter().flat_map(|stage| &stage.holes).collect();
    let given = solved.among(stages.iter().copied());
    if let Some(first) = given.first() {
        going_back::check_record(workspace, &base, &holes, &first.to_lowercase())?;
    }
    let bodies: Vec<CutBody> = holes.iter().flat_map(|hole| base.bodies(&hole.id)).collect();
    let mut found = restored(workspace, course, &bodies)?;
    going_back::remove_solutions(workspace, &base, &holes, &mut found);
    let Restored { changed, kept, .. } = found;
    if changed.is_empty() {
        return Ok(format!("Nothing was reset: you have written no hole of {}.\n", ids.join(", ")));
    }
    let backup = backup(workspace, &ids.join("-"), &kept)?;
    let files = count(changed.len(), "file");
    tree::write(&workspace.root, &workspace.keep_line_ends(changed))?;
    if !given.is_empty() {
        return going_back::next_steps(workspace, &name_stages(&ids), stages, &backup);
    }
    Ok(format!(
        "The holes of {} have their original bodies again, in {files}.\nYour code is kept in {backup}. Your own helpers, fields and imports are unchanged.\n",
        ids.join(", ")
    ))
}

/// The result of restoring bodies in memory.
struct Restored {
    changed: Files,
    /// The student's code that was removed.
    kept: String,
    /// The files with the functions, changed or not.
    places: BTreeSet<String>,
}

fn restored(workspace: &Workspace, course: &Course, bodies: &[CutBody]) -> Result<Restored> {
    let (mut changed, mut kept) = (Files::new(), String::new());
    let mut places = BTreeSet::new();
    for cut_body in bodies {
        let file = place(workspace, course, cut_body)?;
        let text = match changed.get(&file) {
            Some(content) => String::from_utf8_lossy(content).into_owned(),
            None => workspace.read(&file)?,
        };
        let Some(restored) = body::restore(&text, cut_body) else {
            bail!(
                "{file} no longer has the function `{}`; write its signature again, then repeat the reset",
                cut_body.path
            );
        };
        if restored.text != text {
            kept += &format!("// {file}: {}\n{}\n\n", cut_body.path, restored.removed);
            changed.insert(file.clone(), restored.text.into());
        }
        places.insert(file);
    }
    Ok(Restored { changed, kept, places })
}

/// Finds the file that contains the function now.
fn place(workspace: &Workspace, course: &Course, of: &CutBody) -> Result<String> {
    let holds =
        |file: &str| workspace.read(file).is_ok_and(|text| body::restore(&text, of).is_some());
    if holds(&of.file) {
        return Ok(of.file.clone());
    }
    let mut found = Vec::new();
    for folder in workspace.student_folders(course)?.values() {
        let sources = format!("{folder}/src");
        if of.file.starts_with(&format!("{sources}/")) {
            found = tree::rust_files(&workspace.root, &sources)?;
            found.retain(|file| holds(file));
        }
    }
    if found.is_empty()
        && let Some(error) = syntax_error(workspace, &of.file)
    {
        bail!(
            "the body of `{}` was not found, so nothing was changed. {error}\nRepair the function's signature, and align its closing brace with the signature. Then repeat the reset.",
            of.path
        );
    }
    match &found[..] {
        [only] => Ok(only.clone()),
        [] => bail!(
            "the function `{}` was not found in its crate, so its body cannot be restored\nIt was in {}. Write its signature there again, then repeat the reset.",
            of.path,
            of.file
        ),
        several => bail!(
            "the function `{}` is in several files: {}; rename the extra ones, then repeat the reset",
            of.path,
            several.join(", ")
        ),
    }
}

/// Returns a sentence for the student if the file does not parse.
fn syntax_error(workspace: &Workspace, file: &str) -> Option<String> {
    let text = workspace.read(file).ok()?;
    cut::functions(&text).is_err().then(|| format!("{file} has a syntax error."))
}

/// The folder of the backups, among the [kept](super::kept) ones.
pub(super) const BACKUPS: &str = "reset";

fn backup(workspace: &Workspace, id: &str, text: &str) -> Result<String> {
    let folder = super::kept::path(workspace, BACKUPS);
    fs::create_dir_all(&folder).with_context(|| format!("cannot make {}", folder.display()))?;
    let names = (1..).map(|number| folder.join(format!("{id}-{number}.rs")));
    let file = names
        .take(9999)
        .find(|file| !file.exists())
        .context("there are 9999 backups of this hole already; delete some in .grade/reset")?;
    fs::write(&file, text).with_context(|| format!("cannot write {}", file.display()))?;
    Ok(file.strip_prefix(&workspace.root).unwrap_or(&file).display().to_string())
}
