//! Carries the saved decisions over to a new export, in which students have new names or have left.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::Result;

use super::Gradebook;
use super::manual::Directory;
use crate::inbox::Entry;
use crate::roster::split_label;

impl Gradebook {
    /// Compares the students with those of the `earlier` run in the same report folder.
    pub(super) fn follow_students(&mut self, earlier: &Gradebook) -> Result<()> {
        let Some(roster) = self.roster()? else { return Ok(()) };
        let now = Directory::new(&self.entries, Some(&roster));

        let known = self.history.keys().chain(earlier.entries.iter().map(|entry| &entry.id));
        let unlisted: BTreeSet<String> = known.filter(|id| !self.lists(id)).cloned().collect();
        for id in unlisted {
            let Some(entry) = now.renamed(&id) else { continue };
            self.turns.entry(entry.id.clone()).or_insert(earlier.turn(&id));
            rename(&mut self.history, &id, &entry.id);
            rename(&mut self.groups, &id, &entry.id);
            rename(&mut self.new_members, &id, &entry.id);
        }

        // Without a key, a student who has left cannot be told from one with a new name.
        let has_left = |entry: &&Entry| {
            let label = split_label(&entry.id);
            label.is_some_and(|(name, key)| now.fits(name).is_empty() && now.fits(key).is_empty())
        };
        let earlier_roster = earlier.roster().unwrap_or_default();
        let before = Directory::new(&earlier.entries, earlier_roster.as_ref());
        let mut departed = BTreeSet::new();
        for row in &self.rules.overrides {
            if before.of(row).is_ok_and(|team| team.iter().all(has_left)) {
                departed.insert(row.student.clone());
            }
        }
        self.departed.extend(departed);

        // The export may be that of one section, so the other students may come back.
        // What was typed does not depend on the worth of the stages.
        if let Ok(plan) = earlier.plan(0) {
            let students = plan.all_typed().filter(|typed| typed.entry.row.is_some());
            let gone =
                students.filter(|typed| self.successor(&now, earlier, &typed.entry).is_none());
            self.unlisted = gone.map(|typed| (typed.entry.id.clone(), typed)).collect();
        }
        Ok(())
    }

    /// Returns the present entry of the student who had the entry `before`, in the `earlier` run or
    /// before it.
    pub(super) fn successor<'a>(
        &'a self,
        directory: &Directory<'a, '_>,
        earlier: &Gradebook,
        before: &Entry,
    ) -> Option<&'a Entry> {
        // A new surname or another kind of export gives a student a new id.
        let namesake = || {
            let teams = [directory.fits(&before.id), directory.fits(&before.upload)].concat();
            let is_known = |id: &str| earlier.lists(id) || earlier.unlisted.contains_key(id);
            teams.concat().into_iter().find(|entry| !is_known(&entry.id))
        };
        let now = self.entries.iter().find(|entry| entry.id == before.id).or_else(namesake)?;
        // A student who has left the roster gets no number, even if the file has stayed.
        (now.row.is_some() || before.row.is_none()).then_some(now)
    }
}

/// Moves a student's value to the new id, unless that has one.
fn rename<T>(values: &mut BTreeMap<String, T>, old_id: &str, new_id: &str) {
    if let Some(value) = values.remove(old_id) {
        values.entry(new_id.to_owned()).or_insert(value);
    }
}
