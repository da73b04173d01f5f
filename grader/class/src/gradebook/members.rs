//! Notices a student who is added to a group after a report has shown that group's work.
//!
//! The new member would get the points for work that others may have done alone. So the student
//! needs review until a new or edited override answers that, or the roster has the former group
//! again. Groups that are new as a whole need none, and neither do lab sections, whose members share
//! no files and no points. For a student who has had another group's files, [`history`] asks instead.
//!
//! [`history`]: super::history

use std::collections::{BTreeMap, BTreeSet};

use anyhow::Result;

use super::Gradebook;
use super::manual::Directory;
use super::plan::{Plan, Row};

/// The groups of the last run, by their names in lower case.
#[derive(Default)]
struct LastGroups {
    /// The group of each student, by the present id.
    of_student: BTreeMap<String, String>,
    with_work: BTreeSet<String>,
}

impl Gradebook {
    /// Compares the groups with those of the `earlier` run in the same report folder.
    pub(super) fn note_new_members(&mut self, earlier: &Gradebook) -> Result<()> {
        if !self.roster()?.is_some_and(|roster| roster.has_groups()) {
            return Ok(());
        }
        // Groups do not depend on the worth of the stages.
        let now = self.plan(0)?;
        let last = earlier.plan(0).map(|before| now.last_groups(&before)).unwrap_or_default();

        let (mut groups, mut new_members) = (self.groups.clone(), self.new_members.clone());
        for row in now.rows.values() {
            let id = &row.entry.id;
            let Some(group) = now.group(row) else {
                new_members.remove(id);
                groups.entry(id.clone()).or_default();
                continue;
            };
            let last_group = last.of_student.get(id);
            // Releases before 0.1.28 saved no groups. The last roster has them, or else this one.
            let of_older_release = last_group.or(earlier.unlisted.get(id).map(|_| &group));
            let usual =
                groups.get(id).or(of_older_release.filter(|_| !new_members.contains_key(id)));
            let is_usual = usual == Some(&group);
            if is_usual || last_group.is_some_and(|last| *last != group) {
                new_members.remove(id);
            }
            let is_asked_elsewhere = !row.entry.group.is_empty() && now.history(row).has_group();
            let joins_work = row.gains_from_group() && last.with_work.contains(&group);
            if joins_work && !is_usual && !is_asked_elsewhere {
                groups.extend(usual.cloned().map(|usual| (id.clone(), usual)));
                new_members.entry(id.clone()).or_insert_with(|| row.overrides());
            } else if !new_members.contains_key(id) {
                groups.insert(id.clone(), group);
            }
        }
        (self.groups, self.new_members) = (groups, new_members);
        Ok(())
    }
}

impl Plan<'_> {
    /// Returns the name of a student's group in the roster, in lower case.
    fn group(&self, row: &Row<'_>) -> Option<String> {
        Some(self.roster.as_ref()?.students.get(&row.entry.row?)?.group.to_lowercase())
            .filter(|name| !name.is_empty())
    }

    fn last_groups(&self, before: &Plan<'_>) -> LastGroups {
        let directory = Directory::new(&self.book.entries, self.roster.as_ref());
        // The last export may have been that of another section.
        let unlisted = before.book.unlisted.values().map(|typed| typed.entry.group.to_lowercase());
        let mut last = LastGroups { with_work: unlisted.collect(), ..LastGroups::default() };
        for old in before.rows.values() {
            let Some(group) = before.group(old) else { continue };
            let entry = self.book.successor(&directory, before.book, old.entry);
            let Some(entry) = entry else { continue };
            if !old.entry.upload.is_empty() {
                last.with_work.insert(group.clone());
            }
            last.of_student.insert(entry.id.clone(), group);
        }
        last
    }

    /// Returns the reason for a review if the student is a new member without a decision.
    pub(super) fn new_member(&self, row: &Row<'_>) -> Option<String> {
        let is_open = *self.book.new_members.get(&row.entry.id)? == row.overrides();
        (is_open && row.gains_from_group() && !row.is_kept()).then(|| {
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
