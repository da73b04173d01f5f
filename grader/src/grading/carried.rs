//! Records the holes that were written for an earlier release, so that an upgrade costs no points.
//!
//! A newer release can add tests that did not exist when a solution was written. The description of
//! such a test in its suite contains `since VERSION`. If its hole was written before that version,
//! a failure costs no points. The report then asks the student to look at the hole again.
//!
//! The record is `grader/carried.json` in the student's workspace. The first command after an
//! upgrade writes it, from the files that the upgrade replaced. So it does not matter which
//! release's `cargo grade upgrade` did the work.
//!
//! The record counts on the student's own machine only. A class is graded with the instructor's
//! tests, and all of them count there.

use std::cmp::Ordering;
use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use anyhow::{Context, Result};
use serde::{Deserialize, Serialize};
use sim_base::harness::former_names;

use crate::model::base::{BASE, Base};
use crate::model::course::{Course, Test};
use crate::model::former_holes;
use crate::model::holes::{self, Holes, State};
use crate::model::workspace::Workspace;

/// The path of the record, relative to the root of the workspace.
pub const CARRIED: &str = "grader/carried.json";

/// The holes that were written for earlier releases.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Carried {
    /// The release that the workspace had when the record was written.
    pub course: String,
    /// The id of each such hole, with the release that it was written for. If a written hole has
    /// become given code, and its tests now need a later one, their names are keys, too.
    pub holes: BTreeMap<String, String>,
}

impl Carried {
    /// Reads the record of a workspace. Returns an empty one if the file does not exist.
    ///
    /// # Errors
    /// The file is damaged.
    pub(crate) fn read(workspace: &Workspace) -> Result<Self> {
        match workspace.read(CARRIED) {
            Ok(text) => serde_json::from_str(&text).with_context(|| {
                format!(
                    "{CARRIED} is damaged; restore it from git, or remove it to let all tests count"
                )
            }),
            Err(_) => Ok(Carried::default()),
        }
    }

    /// Removes the entries that no longer describe the code: holes that were reset, and moved tests
    /// whose new hole was written after the upgrade.
    pub(crate) fn still_valid(mut self, course: &Course, holes: &Holes) -> Self {
        self.holes.retain(|id, _| holes.state(id) != State::Unwritten);
        for test in course.stages.iter().flat_map(|stage| &stage.tests) {
            if holes.state(&test.after) == State::Written && !self.holes.contains_key(&test.after) {
                self.holes.retain(|name, _| former_names::current(name) != test.name);
            }
        }
        self
    }

    /// The release for which the test's hole was written, if the test is newer than that.
    pub(crate) fn older_than(&self, test: &Test) -> Option<&str> {
        if let Some(written) = former_names::all(&test.name).find_map(|name| self.holes.get(name)) {
            return Some(written);
        }
        let (since, written) = (test.since.as_deref()?, self.holes.get(&test.after)?);
        (compare(written, since) == Ordering::Less).then_some(written)
    }
}

/// Writes the record if an upgrade has just changed the release. Does nothing otherwise. `replaced`
/// is the folder with the files that the upgrade has replaced.
///
/// # Errors
/// The workspace cannot be read, or the record cannot be written.
pub fn record(workspace: &Workspace, replaced: &Path) -> Result<()> {
    let Ok(text) = fs::read_to_string(replaced.join(BASE)) else { return Ok(()) };
    let Ok(before) = serde_json::from_str::<Base>(&text) else { return Ok(()) };
    let course = workspace.course()?;
    let mut carried = Carried::read(workspace)?;
    if before.course == course.version || carried.course == course.version {
        return Ok(());
    }
    let holes = Holes::find(workspace, &course)?;
    let written = course.holes().filter(|(_, hole)| holes.state(&hole.id) == State::Written);
    for (_, hole) in written {
        carried.holes.entry(hole.id.clone()).or_insert_with(|| before.course.clone());
    }
    for former in former_holes::read(workspace)? {
        let is_open = |text: &String| holes::calls(text).iter().any(|(id, _)| *id == former.id);
        // The file had another path then.
        let was_written =
            before.sources.iter().filter(|(_, text)| is_open(text)).any(|(path, _)| {
                fs::read_to_string(replaced.join(path)).is_ok_and(|text| !is_open(&text))
            });
        for test in course.stages.iter().flat_map(|stage| &stage.tests) {
            let moved = former.moved_tests.iter().any(|prefix| test.name.starts_with(prefix));
            if was_written && moved {
                carried.holes.insert(test.name.clone(), before.course.clone());
            }
        }
    }
    carried.course = course.version;
    let text = serde_json::to_string_pretty(&carried)? + "\n";
    fs::write(workspace.root.join(CARRIED), text).with_context(|| format!("cannot write {CARRIED}"))
}

/// Compares two versions such as `0.1.0` and `0.1.1`, number by number.
pub fn compare(one: &str, other: &str) -> Ordering {
    let numbers = |version: &str| -> Vec<u64> {
        version.split('.').map(|part| part.parse().unwrap_or(0)).collect()
    };
    numbers(one).cmp(&numbers(other))
}
