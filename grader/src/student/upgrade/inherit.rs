//! Gives the record of a newer starter what the workspace keeps of the older one.
//!
//! - *The guides.* A student who began with `--guided` keeps them, whichever starter the upgrade
//!   takes. They become part of the record, so the next upgrade does not take them for the student's
//!   changes.
//! - *Code that was handed out*, such as the solutions of a checkpoint: see [`Base::inherited`].
//!
//! The plan of an upgrade has the guides already. But a grader before 0.1.28 removes them, so
//! [`complete`] brings them back at the start of the next command.

use std::fs;

use anyhow::{Context, Result};

use crate::model::base::{BASE, Base};
use crate::model::guides::{self, Guide};
use crate::model::handed_in::Release;
use crate::model::holes::calls;
use crate::model::track;
use crate::model::tree::{self, Files};
use crate::model::workspace::Workspace;

/// The file that says that [`complete`] is done. Each upgrade has its own.
const DONE: &str = "inherited";

/// One guide that was added to a source of the record.
pub(super) struct Addition {
    pub path: String,
    before: String,
    pub after: String,
}

/// Adds the guides of the `newer` starter to its record `new`, if the `old` record has guides.
/// `old_guides` are those of the older release, whose texts may differ.
pub(super) fn add_guides(
    old: &Base,
    old_guides: &[Guide],
    newer: &Workspace,
    new: &mut Base,
) -> Vec<Addition> {
    let mut guides = guides::optional(&newer.root);
    let was_shown = |guide: &Guide| {
        old.sources.values().any(|text| text.contains(&guide.hole) && guide.is_in(text))
    };
    if !old_guides.iter().chain(&guides).any(was_shown) {
        return Vec::new();
    }
    // On the track, the course's Raft is not the student's task.
    guides.retain(|guide| !(track::is_on(newer) && track::replaces(&guide.hole)));
    let mut additions = Vec::new();
    for (path, text) in &mut new.sources {
        let open_holes = calls(text);
        for guide in
            guides.iter().filter(|guide| open_holes.iter().any(|(id, _)| *id == guide.hole))
        {
            if let Some(after) = guide.added_to(text).filter(|after| after != text) {
                let before = std::mem::replace(text, after.clone());
                additions.push(Addition { path: path.clone(), before, after });
            }
        }
    }
    additions
}

/// Completes the record and the sources after an upgrade, once. Returns the message for the student.
pub(super) fn complete(workspace: &Workspace) -> Result<String> {
    let replaced = super::apply::replaced(workspace);
    let done = replaced.with_file_name(DONE);
    if done.exists() {
        return Ok(String::new());
    }
    let Some((old, mut new)) = super::settle::records(workspace) else { return Ok(String::new()) };
    let installed = new.clone();
    let additions = add_guides(&old, &guides::optional(&replaced), workspace, &mut new);
    let starter = new.sources.iter().map(|(path, text)| (path.clone(), text.clone().into()));
    new.inherited = Release::new(workspace, &new.course, starter.collect())?.inherited(&old);

    let mut sources = Files::new();
    for Addition { path, before, after } in &additions {
        let changed = tree::text(&sources, path).map(str::to_owned);
        let Ok(mine) = changed.or_else(|_| workspace.read(path)) else { continue };
        // Where the student has changed the lines beside a guide, their lines stay as they are.
        if tree::first_link(&workspace.root, path).is_none()
            && let Ok(merged) = diffy::merge(before, &mine, after)
        {
            sources.insert(path.clone(), merged.into());
        }
    }
    let is_restored = !sources.is_empty();
    // The record comes last, so that an interrupted command finds the same guides again.
    tree::write(&workspace.root, &workspace.keep_line_ends(sources))?;
    if new != installed {
        let record = Files::from([(BASE.into(), new.json().into())]);
        tree::write(&workspace.root, &workspace.keep_line_ends(record))?;
    }
    fs::write(done, "").context("cannot record the end of the upgrade")?;
    let message = "The upgrade had removed the guides above your holes. They are back.\n";
    Ok(if is_restored { message.into() } else { String::new() })
}
