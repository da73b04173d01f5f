//! Decides what an upgrade does to each file. Writes nothing.

use std::collections::BTreeSet;
use std::path::Path;
use std::{fmt, fs};

use anyhow::{Context, Result, bail, ensure};

use super::checkpoint::{self, Taken};
use super::inherit;
use crate::model::base::{BASE, Base};
use crate::model::cut::{self, Cut};
use crate::model::plural::count;
use crate::model::tree::{self, Files};
use crate::model::workspace::Workspace;
use crate::model::{given, guides, markers, track};

/// The effects of an upgrade.
#[derive(Debug, Default)]
pub struct Plan {
    /// The current version of the workspace.
    pub from: String,
    /// The newer version.
    pub to: String,
    /// Files to write, with their new content.
    pub write: Files,
    /// Files to remove.
    pub remove: BTreeSet<String>,
    /// Files that both the student and the course changed.
    pub merged: Vec<String>,
    /// Files of the course that the student had changed, and that are replaced.
    pub replaced: Vec<String>,
    /// Files that the course no longer has and that the student had changed.
    pub kept: Vec<String>,
    /// Conflicts that the student must resolve.
    pub conflicts: Vec<Conflict>,
}

/// Two changes that cannot be combined.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Conflict {
    pub file: String,
    /// The lines of the conflicts in the student's file, if they can be found.
    pub lines: Vec<usize>,
    /// The description of the conflict.
    pub what: String,
    /// The file with conflict marks, or `None` if there is nothing to mark.
    pub marked: Option<String>,
}

impl fmt::Display for Conflict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.lines.first() {
            Some(line) => write!(f, "{}:{line}: {}", self.file, self.what),
            None => write!(f, "{}: {}", self.file, self.what),
        }
    }
}

/// The steps of an upgrade that a student must ask for, because they set written code aside.
#[derive(Debug, Clone, Copy, Default)]
pub struct Choices {
    /// Take the solutions of the newer starter.
    pub checkpoint: bool,
    /// Take them only for the crates that do not pass.
    pub keep_passing: bool,
    /// Change from the [track] to Raft's holes.
    pub leave_track: bool,
}

/// Compares the old starter, this workspace, and the newer starter in `folder`.
/// Also returns notes for the student.
///
/// # Errors
/// One of them cannot be read, or the newer one is not a starter.
pub fn plan(workspace: &Workspace, folder: &Path, choices: Choices) -> Result<(Plan, String)> {
    let newer = Workspace::find(folder).context("the newer release cannot be used")?;
    let old = Base::read(workspace)?;
    let mut new = Base::read(&newer)
        .context("the folder of the newer release is not a starter; `cargo grade handout DIR` makes one from a clone")?;
    let leaves_track = track::is_on(workspace) && !track::is_on(&newer);
    ensure!(
        leaves_track || !choices.leave_track,
        "--leave-track needs a workspace on the track \"Raft from a blank file\", and a starter that was made without --own-raft"
    );
    if leaves_track && !choices.leave_track {
        bail!(
            "this workspace is on the track \"Raft from a blank file\", but {} is a starter with Raft's holes; get the one from `cargo grade handout --own-raft`, or add --leave-track to change to the holes",
            newer.root.display()
        );
    }
    let mut theirs = tree::read_course(&newer.root)?;
    let mine = read_mine(workspace, &theirs)?;
    // A starter with a student's changes is not a release. `start` has only formatted its sources.
    for (path, text) in &new.sources {
        let file = theirs.insert(path.clone(), text.clone().into());
        ensure!(
            file.is_some_and(|file| !given::differ(&file, text.as_bytes())),
            "{path} was changed in {}, so it is not the original starter; unpack the newer starter again",
            newer.root.display()
        );
    }
    let additions = inherit::add_guides(&old, &guides::optional(&workspace.root), &newer, &mut new);
    if !additions.is_empty() {
        theirs.extend(additions.into_iter().map(|guide| (guide.path, guide.after.into())));
        theirs.insert(BASE.into(), new.json().into());
    }
    let mut plan = Plan { from: old.course.clone(), to: new.course.clone(), ..Plan::default() };
    let mut taken =
        if choices.checkpoint { checkpoint::choose(&new, &mine)? } else { Taken::new() };
    let mut notes = String::new();
    if choices.keep_passing {
        notes += &checkpoint::keep_passing(workspace, (&old, &mut new), &mut theirs, &mut taken)?;
    }
    let paths: BTreeSet<&String> =
        old.sources.keys().chain(old.others.keys()).chain(theirs.keys()).collect();
    taken.retain(|path, _| tree::first_link(&workspace.root, path).is_none());
    for path in paths.into_iter().filter(|path| !taken.contains_key(*path)) {
        let (mine, theirs) =
            (mine.get(path).map(Vec::as_slice), theirs.get(path).map(Vec::as_slice));
        if let Some(link) = tree::first_link(&workspace.root, path) {
            plan.linked(link, old.checksum(path), theirs);
        } else if old.sources.contains_key(path) || new.sources.contains_key(path) {
            let original = ancestor(path, &old, &new, mine.is_some());
            plan.source(path, original.as_ref().map(String::as_bytes), mine, theirs);
        } else {
            plan.other(path, old.others.get(path).copied(), mine, theirs);
        }
    }
    notes += &checkpoint::take(workspace, &old, &mine, &taken, &mut plan);
    let is_solved = |path| new.sources.get(path).is_some_and(|t| !markers::holes_in(t).is_empty());
    if plan.conflicts.iter().any(|conflict| is_solved(&conflict.file)) {
        notes += "This starter is a checkpoint, and solves holes that you have written. To take its solutions, add --checkpoint; a copy of your code is kept. To keep your solutions, use a starter without a checkpoint.\n";
    }
    if leaves_track {
        notes += &format!(
            "Your own Raft stays in {}, but is no longer built or graded. Go on with cargo grade 2aa.\n",
            track::FOLDER
        );
    }
    Ok((plan, notes))
}

/// Reads the student's files. One of `theirs` may also exist in a folder that is new to the course.
fn read_mine(workspace: &Workspace, theirs: &Files) -> Result<Files> {
    let mut mine = tree::read_course(&workspace.root)?;
    for path in theirs.keys() {
        let file = workspace.root.join(path);
        if !mine.contains_key(path) && file.is_file() {
            let content = fs::read(file).with_context(|| format!("cannot read {path}"))?;
            mine.insert(path.clone(), given::plain(&content));
        }
    }
    Ok(mine)
}

/// Returns the version of a source that both the student's and the newer one derive from.
fn ancestor(path: &str, old: &Base, new: &Base, is_present: bool) -> Option<String> {
    let newer = new.sources.get(path);
    let Some(original) = old.sources.get(path) else {
        // A student who returns to the track still has their Raft.
        return newer.filter(|_| is_present && path.starts_with(track::FOLDER)).cloned();
    };
    // With the solutions of an earlier checkpoint in this version, a merge would cut them out.
    let still_solved = markers::holes_in(newer.unwrap_or(original));
    let cut = cut::cut_some(original, Cut::Starter, &|id| !still_solved.contains(id));
    Some(cut.unwrap_or_else(|_| original.clone()))
}

impl Plan {
    /// Plans a file that students write in.
    fn source(
        &mut self,
        path: &str,
        old: Option<&[u8]>,
        mine: Option<&[u8]>,
        theirs: Option<&[u8]>,
    ) {
        let conflict = |what: &str| Conflict {
            file: path.to_owned(),
            lines: Vec::new(),
            what: what.to_owned(),
            marked: None,
        };
        match (old, mine, theirs) {
            // Nothing is new, or both sides made the same change.
            (_, mine, theirs) if mine == theirs => {}
            (old, _, theirs) if old == theirs => {}
            // The student has not changed the file.
            (old, mine, Some(theirs)) if old == mine => {
                self.write.insert(path.to_owned(), theirs.to_owned());
            }
            (old, mine, None) if old == mine => {
                self.remove.insert(path.to_owned());
            }
            (_, Some(_), None) => self.kept.push(path.to_owned()),
            (Some(_), None, Some(_)) => self
                .conflicts
                .push(conflict("you removed or moved this file, and the newer release changes it")),
            (None, Some(_), Some(_)) => self.conflicts.push(conflict(
                "you created this file, and the newer release adds a file with the same name",
            )),
            (Some(old), Some(mine), Some(theirs)) => self.merge(path, old, mine, theirs),
            (None, None, _) | (_, None, None) => {}
        }
    }

    fn merge(&mut self, path: &str, old: &[u8], mine: &[u8], theirs: &[u8]) {
        let texts = [old, mine, theirs].map(|bytes| String::from_utf8_lossy(bytes).into_owned());
        let [old, mine, theirs] = &texts;
        let is_rust = |text: &str| syn::parse_file(text).is_ok();
        match diffy::merge(old, mine, theirs) {
            Ok(merged) if is_rust(&merged) || !is_rust(mine) => {
                self.merged.push(path.to_owned());
                self.write.insert(path.to_owned(), merged.into());
            }
            Ok(merged) => self.conflicts.push(Conflict {
                file: path.to_owned(),
                lines: Vec::new(),
                what: "the merged file is not valid Rust".into(),
                marked: Some(merged),
            }),
            Err(marked) => {
                let lines = places(&marked, mine);
                self.conflicts.push(Conflict {
                    file: path.to_owned(),
                    what: format!(
                        "you and the newer release changed the same lines ({})",
                        count(marked.matches("<<<<<<<").count(), "place")
                    ),
                    lines,
                    marked: Some(marked),
                });
            }
        }
    }

    /// Plans a file that belongs to the course.
    fn other(&mut self, path: &str, old: Option<u32>, mine: Option<&[u8]>, theirs: Option<&[u8]>) {
        let untouched = mine.is_none_or(|mine| old == Some(crc32fast::hash(mine)));
        match theirs {
            Some(theirs) if mine != Some(theirs) => {
                // Cargo changes the lock file, so the change is not the student's.
                if !untouched && path != "Cargo.lock" && path != BASE {
                    self.replaced.push(path.to_owned());
                }
                self.write.insert(path.to_owned(), theirs.to_owned());
            }
            None if mine.is_some() && untouched => {
                self.remove.insert(path.to_owned());
            }
            None if mine.is_some() => self.kept.push(path.to_owned()),
            _ => {}
        }
    }

    /// Plans a file that is reached through `link`. It may be outside the workspace, so it stays.
    fn linked(&mut self, link: &str, old: Option<u32>, theirs: Option<&[u8]>) {
        let is_changed = theirs.is_some_and(|theirs| old != Some(crc32fast::hash(theirs)));
        if is_changed && self.conflicts.iter().all(|conflict| conflict.file != link) {
            self.conflicts.push(Conflict {
                file: link.to_owned(),
                lines: Vec::new(),
                what: "this is a link, and the newer release changes files there; replace the link with a copy".into(),
                marked: None,
            });
        }
    }

    /// Writes conflict marks into the files with conflicts, so that the upgrade can continue.
    pub(crate) fn mark_conflicts(&mut self) {
        for conflict in &self.conflicts {
            if let Some(marked) = &conflict.marked {
                self.write.insert(conflict.file.clone(), marked.clone().into());
            }
        }
    }
}

/// Returns the lines of the conflicts in the student's file.
fn places(marked: &str, mine: &str) -> Vec<usize> {
    let mut lines = Vec::new();
    let mut rest = marked;
    while let Some((_, after)) = rest.split_once("\n<<<<<<<") {
        let block = after.split_once('\n').map_or("", |(_, block)| block);
        let ours = block.split("\n|||||||").next().unwrap_or_default();
        if let Some(at) = mine.find(ours).filter(|_| !ours.is_empty()) {
            lines.push(mine[..at].matches('\n').count() + 1);
        }
        rest = after;
    }
    lines
}
