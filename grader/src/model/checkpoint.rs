//! Tells which holes *came solved*: they have the course's code, from a checkpoint.
//!
//! That code earns no points, and no command calls it the student's. All commands ask [`Solved`],
//! so they agree. It has two sources, because each can miss a hole:
//!
//! - The starter's record has the solution between its markers. But an upgrade replaces the record.
//! - The student's sources have the markers. An upgrade keeps those, but an editor can remove them.
//!
//! The reference has markers too. It is not a starter, so nothing in it came solved. Only a class
//! counts every marker, because a checkpoint's solved `src` folder looks just like the reference's.
//!
//! This finds honest cases only. `cargo grade similar` finds solutions that were copied.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use anyhow::Result;

use crate::model::base::{BASE, Base};
use crate::model::course::{Course, Hole, Stage};
use crate::model::tree::{self, Files};
use crate::model::workspace::Workspace;
use crate::model::{cut, given, hole_calls, markers, outline, track};

/// The ids of the holes that came solved.
#[derive(Debug, Clone, Default)]
pub struct Solved(BTreeSet<String>);

impl Solved {
    /// Searches a submission's own sources, and its record if it has one. Both may be hostile.
    pub(crate) fn in_sources(sources: &Files, record: Option<&Base>) -> Self {
        // A student may hand in the `src` folders alone.
        let is_starter = record.is_some() || sources.keys().any(|p| p.ends_with("/src/hole.rs"));
        if is_starter { Solved::in_submission(sources, record) } else { Solved::default() }
    }

    /// Works like [`Solved::in_sources`], but also counts the markers in a copy of the reference.
    pub fn in_submission(sources: &Files, record: Option<&Base>) -> Self {
        let current = sources.keys().filter_map(|path| tree::text(sources, path).ok());
        let original = record.into_iter().flat_map(|record| record.sources.values());
        let texts = current.chain(original.map(String::as_str));
        Solved(texts.flat_map(markers::holes_in).map(str::to_owned).collect())
    }

    /// Searches a workspace.
    ///
    /// # Errors
    /// A folder of the starter cannot be listed.
    pub(crate) fn of(workspace: &Workspace) -> Result<Self> {
        // The reference has no record. If it is damaged, the commands that need it say so.
        let Ok(record) = Base::read(workspace) else { return Ok(Solved::default()) };
        Ok(Solved::in_sources(&read(&workspace.root, &record.folders())?, Some(&record)))
    }

    /// Searches an unpacked submission. `packages` are the folders of the student packages.
    ///
    /// # Errors
    /// One of those folders cannot be listed.
    pub fn in_folder<'a>(
        root: &Path,
        packages: impl IntoIterator<Item = &'a String>,
    ) -> Result<Self> {
        let record = fs::read(root.join(BASE)).unwrap_or_default();
        let record: Option<Base> = serde_json::from_slice(&given::plain(&record)).ok();
        Ok(Solved::in_sources(&read(root, packages)?, record.as_ref()))
    }

    /// Returns true if no hole came solved.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns true if the hole with this id came solved.
    pub fn has(&self, hole: &str) -> bool {
        self.0.contains(hole)
    }

    /// Returns the ids of the holes. A submission may have made them up.
    pub fn holes(&self) -> impl Iterator<Item = &str> {
        self.0.iter().map(String::as_str)
    }

    /// Returns the ids of those `stages` in which at least one hole came solved.
    pub fn among<'a>(&self, stages: impl IntoIterator<Item = &'a Stage>) -> Vec<&'a str> {
        let is_solved = |stage: &&Stage| stage.holes.iter().any(|hole| self.has(&hole.id));
        stages.into_iter().filter(is_solved).map(|stage| stage.id.as_str()).collect()
    }

    /// Takes the points from the stages that came solved, so that they run only on request. A stage
    /// with some holes of the student's still runs, as a warm-up does.
    pub(super) fn remove_points(&self, course: &mut Course) {
        for stage in &mut course.stages {
            if stage.holes.iter().any(|hole| self.has(&hole.id)) {
                // Not every rule of the track has a marker, but its Raft is solved as a whole.
                let is_open = |hole: &Hole| !track::is_rule(hole) && !self.has(&hole.id);
                stage.extra = stage.holes.iter().any(is_open);
                stage.points = 0;
            }
        }
    }

    /// Returns the line that names the solved stages of a course. It is empty if there are none.
    pub(crate) fn summary(&self, course: &Course) -> String {
        match &self.among(&course.stages)[..] {
            [] => String::new(),
            stages => format!(
                "No points for {}, which came solved.\nTo write such a stage yourself: cargo grade reset STAGE\n",
                name_stages(stages)
            ),
        }
    }
}

/// Empties the holes that a checkpoint's file has solved, and that are open in `starter`, a later
/// version of that file. Returns `None` if a marker has no partner, or such a hole is not there.
///
/// `original` may be hostile, so no parser sees it.
pub(super) fn without_solutions(original: &str, starter: &str) -> Option<String> {
    let still_solved = markers::holes_in(starter);
    let is_open = |id: &str| !still_solved.contains(id);
    let empty_functions = outline::functions(starter);
    let (mut text, mut copied_bytes) = (String::new(), 0);
    for solved in outline::functions(original) {
        let Some(id) = markers::holes_in(solved.body).into_iter().find(|id| is_open(id)) else {
            continue;
        };
        let is_call = |(hole, _): &(String, usize)| hole == id;
        let empty = empty_functions
            .iter()
            .find(|f| f.name == solved.name && hole_calls::calls(f.body).iter().any(is_call))?;
        text += &original[copied_bytes..solved.start];
        text += empty.body;
        copied_bytes = solved.start + solved.body.len();
    }
    text += &original[copied_bytes..];
    cut::remove_items(&text, &is_open).ok()
}

/// Reads the sources of the packages in these folders.
fn read<'a>(root: &Path, packages: impl IntoIterator<Item = &'a String>) -> Result<Files> {
    let mut sources = Files::new();
    for folder in packages {
        for file in tree::rust_files(root, &format!("{folder}/src"))? {
            sources.extend(fs::read(root.join(&file)).ok().map(|text| (file, text)));
        }
    }
    Ok(sources)
}

/// Returns `stage 1`, or `stages 1, 2AA and 2AB`.
pub fn name_stages(ids: &[&str]) -> String {
    match ids {
        [] => "no stage".into(),
        [only] => format!("stage {only}"),
        [first @ .., last] => format!("stages {} and {last}", first.join(", ")),
    }
}
