//! The last step of an upgrade: takes the student's work across [moved files and new
//! holes](crate::model::releases).
//!
//! It runs once, at the end of the upgrade. If an older grader has done the upgrade, it runs at the
//! start of the next command.

use std::collections::BTreeSet;
use std::fs;

use anyhow::{Context, Result};

use crate::model::base::{BASE, Base};
use crate::model::course::Course;
use crate::model::holes::calls;
use crate::model::holes::stage_of;
use crate::model::releases::{self, Moves};
use crate::model::tree::{self, Files};
use crate::model::workspace::Workspace;

/// The file that says that this step is done. Each upgrade has its own.
const DONE: &str = "settled";

/// The same for [`add_unknown_files`].
const ADDED: &str = "added";

/// Adds the files of a starter that an older grader's upgrade leaves out, because it does not know
/// their names. It does so once, so that the student may delete them.
fn add_unknown_files(workspace: &Workspace) -> Result<()> {
    let replaced = super::apply::replaced(workspace);
    let added = replaced.with_file_name(ADDED);
    if added.exists() || !replaced.join(BASE).exists() {
        return Ok(());
    }
    let mut files = crate::generate::editor_files();
    files.retain(|path, _| !workspace.root.join(path).exists());
    tree::write(&workspace.root, &workspace.keep_line_ends(files))?;
    fs::write(added, "").context("cannot record the end of the upgrade")
}

/// Completes the last upgrade, if that is still necessary. Returns the message for the student.
pub(crate) fn settle(workspace: &Workspace) -> Result<String> {
    add_unknown_files(workspace)?;
    Ok(follow_release(workspace)? + &super::inherit::complete(workspace)?)
}

/// Returns the record that the last upgrade has replaced, and the present one.
pub(super) fn records(workspace: &Workspace) -> Option<(Base, Base)> {
    let old = fs::read_to_string(super::apply::replaced(workspace).join(BASE)).ok()?;
    Some((serde_json::from_str(&old).ok()?, Base::read(workspace).ok()?))
}

/// Handles the moved files and the new holes, once.
fn follow_release(workspace: &Workspace) -> Result<String> {
    let replaced = super::apply::replaced(workspace);
    let done = replaced.with_file_name(DONE);
    if done.exists() {
        return Ok(String::new());
    }
    let Some((old, new)) = records(workspace) else { return Ok(String::new()) };
    let mut starter: Files =
        new.sources.into_iter().map(|(path, text)| (path, text.into())).collect();
    // No changes may follow a moved file through a link.
    starter.retain(|path, _| tree::first_link(&workspace.root, path).is_none());
    let before = tree::read_course(&workspace.root)?;
    let mut files = before.clone();

    let mut message = String::new();
    let moved = Moves::read(workspace)?.follow(&mut files, &old, &starter);
    for file in &moved {
        let (from, to) = (&file.from, &file.to);
        let aside = name_for_copy(workspace, from);
        let changes = match file.is_merged {
            true => "It has your changes, except for functions that are given now",
            false => "Your changes conflict with the course's, so make them again there",
        };
        message += &format!("{from} is now {to}. {changes}. Your version is in {aside}.\n");
    }

    let course = workspace.course()?;
    let mut begun = BTreeSet::new();
    for (path, original) in &old.sources {
        let mine = fs::read_to_string(replaced.join(path)).or_else(|_| workspace.read(path));
        let open = calls(&mine.unwrap_or_default());
        let all = calls(original);
        let count =
            |calls: &[(String, usize)], id: &str| calls.iter().filter(|c| c.0 == id).count();
        let written = all.iter().filter(|(id, _)| count(&open, id) < count(&all, id));
        begun.extend(written.filter_map(|(id, _)| stage_position(&course, id)));
    }
    let is_needed = |id: &str| {
        let Some(stage) = stage_position(&course, id) else { return false };
        let package = &course.stages[stage].package;
        begun.range(stage..).any(|&later| course.stages[later].package == *package)
    };
    let kept = Vec::from_iter(releases::keep_given_code(&mut files, &old, &starter, &is_needed));
    if !kept.is_empty() {
        message += &format!(
            "This release asks for code that was given before, in {}.\nYour work needs that code, so you keep it. To write such a hole yourself, run `cargo grade reset HOLE`.\n",
            kept.join(", ")
        );
    }

    files.retain(|path, content| before.get(path) != Some(content));
    tree::write(&workspace.root, &workspace.keep_line_ends(files))?;
    for file in &moved {
        let (from, aside) = (&file.from, name_for_copy(workspace, &file.from));
        tree::write(&replaced, &[(from.clone(), before[from].clone())].into())?;
        fs::rename(workspace.root.join(from), workspace.root.join(aside))
            .with_context(|| format!("cannot rename {from}"))?;
    }
    fs::write(done, "").context("cannot record the end of the upgrade")?;
    Ok(message)
}

/// Returns `FILE.old`, or `FILE.2.old` and so on if the student has such a file already.
fn name_for_copy(workspace: &Workspace, file: &str) -> String {
    let numbered = (2..=u32::MAX).map(|number| format!("{file}.{number}.old"));
    let mut names = [format!("{file}.old")].into_iter().chain(numbered);
    names.find(|name| !workspace.root.join(name).exists()).unwrap_or_default()
}

/// Returns the position of a hole's stage. The hole may be a former one.
fn stage_position(course: &Course, hole: &str) -> Option<usize> {
    course.stages.iter().position(|stage| stage_of(hole) == stage.id)
}
