//! Notices a student who is added to a group after a report has shown that group's work.
//!
//! The new member would get the points for work that others may have done alone. So the student
//! needs review until a new or edited override answers that. Groups that are new as a whole need
//! none, and neither do lab sections, whose members share no files and no points.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::Result;

use super::Gradebook;
use super::manual::Directory;
use super::plan::{Plan, Row};

impl Gradebook {
    /// Compares the groups with those of the `earlier` run in the same report folder.
    pub(super) fn note_new_members(&mut self, earlier: &Gradebook) -> Result<()> {
        if !self.roster()?.is_some_and(|roster| roster.has_groups()) {
            return Ok(());
        }
        // Groups do not depend on the worth of the stages.
        let Ok(before) = earlier.plan(0) else { return Ok(()) };
        let now = self.plan(0)?;
        let directory = Directory::new(&self.entries, now.roster.as_ref());

        let mut members = BTreeSet::new();
        let mut groups_with_work = BTreeSet::new();
        for old in before.rows.values() {
            let Some(group) = before.group(old) else { continue };
            let Some(entry) = self.successor(&directory, earlier, old.entry) else { continue };
            members.insert(&entry.id);
            if !old.entry.upload.is_empty() {
                groups_with_work.insert(group);
            }
        }

        let mut new_members = BTreeMap::new();
        for row in now.rows.values().filter(|row| row.gains_from_group()) {
            let (id, Some(group)) = (&row.entry.id, now.group(row)) else { continue };
            let was_in_it =
                now.history(row).seen().is_some_and(|seen| seen.group.to_lowercase() == group);
            let is_back = was_in_it || earlier.unlisted.contains_key(id);
            let is_new = groups_with_work.contains(&group) && !members.contains(id) && !is_back;
            let overrides = self.new_members.get(id).cloned().or(is_new.then(|| row.overrides()));
            new_members.extend(overrides.map(|overrides| (id.clone(), overrides)));
        }
        self.new_members = new_members;
        Ok(())
    }
}

impl Plan<'_> {
    /// Returns the name of a student's group in the roster, in lower case.
    fn group(&self, row: &Row<'_>) -> Option<String> {
        Some(self.roster.as_ref()?.students.get(&row.entry.row?)?.group.to_lowercase())
            .filter(|name| !name.is_empty())
    }

    /// Returns the reason for a review if the student is a new member without a decision.
    pub(super) fn new_member(&self, row: &Row<'_>) -> Option<String> {
        let is_open = *self.book.new_members.get(&row.entry.id)? == row.overrides();
        (is_open && !row.is_kept()).then(|| {
            "it was added to a group that already had work; correct the roster, or confirm the \
             change with a new or edited row for --override"
                .to_owned()
        })
    }
}

impl Row<'_> {
    fn gains_from_group(&self) -> bool {
        !self.entry.group.is_empty() || self.shares_added
    }
}
