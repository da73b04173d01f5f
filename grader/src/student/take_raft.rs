//! `cargo grade take-raft`: fills the holes that the [track] has replaced, with the course's Raft.
//!
//! Project 3 adds membership changes to that Raft, and stage 2X extends it. The student's own Raft
//! stays, keeps its points, and still drives the store of project 2. Each file is merged like in an
//! upgrade, so the student's other changes stay too. A file in which the student has written one of
//! these holes is [replaced](solved).

use anyhow::{Context, Result, ensure};

use crate::model::base::{BASE, Base};
use crate::model::course::Course;
use crate::model::cut::{self, Cut};
use crate::model::markers;
use crate::model::plural::count;
use crate::model::tree::{self, Files};
use crate::model::workspace::{COURSE, Workspace};
use crate::model::{given, holes, track};
use crate::student::solved;

/// Takes the solutions from `source`. Returns the message for the student.
///
/// # Errors
/// The workspace is not on the track, or `source` is another release or lacks a solution. No file
/// has changed then.
pub(crate) fn take(workspace: &Workspace, source: &Workspace) -> Result<String> {
    ensure!(
        track::is_on(workspace),
        "this workspace is not on the track \"Raft from a blank file\", so project 3 builds on the holes that you write"
    );
    let (base, from) = (Base::read(workspace)?, source.root.display());
    let theirs = Course::parse(&source.read(COURSE)?)?.version;
    ensure!(
        theirs == base.course,
        "{from} is course {theirs}, but this workspace is course {}; name the same release, or upgrade first",
        base.course
    );
    let has_hole = |text: &str| holes::calls(text).iter().any(|(id, _)| track::replaces(id));
    let mut record = base.clone();
    let (mut changed, mut replaced) = (Files::new(), Files::new());
    for (path, old) in &base.sources {
        if !path.starts_with(track::CORE_SOURCES) || !has_hole(old) {
            continue;
        }
        let mine = workspace.read(path)?;
        let solved = cut::cut_some(&source.read(path)?, Cut::Starter, &|id| !track::replaces(id));
        let solved = solved.ok().filter(|text| !has_hole(text)).with_context(|| {
            format!("{from} lacks the solution in {path}; name a clone of the course, or a checkpoint for stage 3A or later")
        })?;
        let is_code = |line: &&str| markers::begin(line).is_none() && !markers::end(line);
        let solved: String = solved.split_inclusive('\n').filter(is_code).collect();
        let merged = diffy::merge(old, &mine, &solved).unwrap_or_else(|_| {
            replaced.insert(path.clone(), mine.clone().into());
            solved::with_later_work(&solved, &mine)
        });
        record.inherited.insert(path.clone(), solved);
        if merged != mine {
            changed.insert(path.clone(), merged.into());
        }
    }
    if changed.is_empty() {
        return Ok("The course's Raft is already here. Nothing was changed.\n".into());
    }
    let files = count(changed.len(), "file");
    let mut copies = String::new();
    if !replaced.is_empty() {
        let files = given::abbreviate(&Vec::from_iter(replaced.keys()));
        let folder = solved::keep_copies(workspace, replaced, &mut changed);
        copies = format!("You had changed holes in {files}. Your versions are in {folder}.\n");
    }
    changed.insert(BASE.into(), record.json().into());
    tree::write(&workspace.root, &workspace.keep_line_ends(changed))?;
    Ok(format!(
        "The course's Raft is now in {} ({files}). Your own Raft keeps its points, and still drives the store of project 2.\n{copies}Next: read \"From the small Raft to the full core\" in docs/src/own-raft.md, then run cargo grade 3a.\n",
        track::CORE_SOURCES
    ))
}
