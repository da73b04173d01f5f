//! Tells which holes *came solved*: they have the course's code, from a checkpoint.
//!
//! That code earns no points, and no command calls it the student's. All commands ask [`Solved`],
//! so they agree. It has two sources, because each can miss a hole:
//!
//! - The starter's record has the solution between its markers. But an upgrade replaces the record.
//! - The student's sources have the markers. An upgrade keeps those, but an editor can remove them.
//!
//! The reference has markers too. It is not a starter, so nothing in it came solved.
//!
//! This finds honest cases only. `cargo grade similar` finds solutions that were copied.

use std::collections::BTreeSet;

use anyhow::Result;

use crate::model::base::Base;
use crate::model::course::Stage;
use crate::model::markers;
use crate::model::tree::{self, Files};
use crate::model::workspace::Workspace;

/// The ids of the holes that came solved.
#[derive(Debug, Clone, Default)]
#[non_exhaustive]
pub struct Solved(BTreeSet<String>);

impl Solved {
    /// Searches a submission's own sources, and its record if it has one. Both may be hostile.
    pub fn in_sources(sources: &Files, record: Option<&Base>) -> Self {
        // A student may hand in the `src` folders alone.
        let is_starter = record.is_some() || sources.keys().any(|p| p.ends_with("/src/hole.rs"));
        if !is_starter {
            return Solved::default();
        }
        let current = sources.keys().filter_map(|path| tree::text(sources, path).ok());
        let original = record.into_iter().flat_map(|record| record.sources.values());
        let texts = current.chain(original.map(String::as_str));
        Solved(texts.flat_map(markers::holes_in).map(str::to_owned).collect())
    }

    /// Searches a workspace.
    ///
    /// # Errors
    /// A folder of the starter cannot be listed.
    pub fn of(workspace: &Workspace) -> Result<Self> {
        // The reference has no record. If it is damaged, the commands that need it say so.
        let Ok(record) = Base::read(workspace) else { return Ok(Solved::default()) };
        let mut sources = Files::new();
        for folder in record.folders() {
            for file in tree::rust_files(&workspace.root, &format!("{folder}/src"))? {
                sources.extend(workspace.read(&file).ok().map(|text| (file, text.into())));
            }
        }
        Ok(Solved::in_sources(&sources, Some(&record)))
    }

    /// Returns true if the hole with this id came solved.
    pub fn has(&self, hole: &str) -> bool {
        self.0.contains(hole)
    }

    /// Returns the ids of those `stages` in which at least one hole came solved.
    pub fn among<'a>(&self, stages: impl IntoIterator<Item = &'a Stage>) -> Vec<&'a str> {
        let is_solved = |stage: &&Stage| stage.holes.iter().any(|hole| self.has(&hole.id));
        stages.into_iter().filter(is_solved).map(|stage| stage.id.as_str()).collect()
    }
}

/// Returns `stage 1`, or `stages 1, 2AA and 2AB`.
pub fn name_stages(ids: &[&str]) -> String {
    match ids {
        [] => "no stage".into(),
        [only] => format!("stage {only}"),
        [first @ .., last] => format!("stages {} and {last}", first.join(", ")),
    }
}
