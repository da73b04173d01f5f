//! Keeps the second rule: nothing that the instructor has typed vanishes.
//!
//! A table that a command names replaces the saved one. But a new export has no cell that was typed
//! into the old one, and a second table for `--override` or `--add` has no row of the first. Scores
//! would then change without any decision. So each student's typed cells and rows are compared with
//! those of the earlier plan, and a loss stops the run. A loss is on purpose if the same file is
//! passed again, or if the whole table or column is empty.

use std::collections::BTreeMap;

use grader::model::given::some;

use super::manual::{Directory, Kind, Manual};
use super::plan::{Plan, Row};

/// The place in which something was typed.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Place<'a> {
    Column(&'static str),
    Table(Kind, &'a str),
}

impl<'a> Plan<'a> {
    /// Compares the tables with those of the `earlier` run in the same report folder.
    pub fn stop_at_losses(&mut self, earlier: &Plan<'a>) {
        let directory = Directory::new(&self.book.entries, self.roster.as_ref());
        let mut lost = BTreeMap::<Place<'_>, Vec<String>>::new();
        for (id, before) in &earlier.rows {
            // A new surname or another kind of export gives a student a new id.
            let namesakes = || {
                let teams = [directory.fits(id), directory.fits(&before.entry.upload)].concat();
                let mut ids = teams.concat().into_iter().map(|entry| entry.id.as_str());
                ids.find(|id| !earlier.rows.contains_key(id))
            };
            let Some(now) = self.rows.get(id).or_else(|| self.rows.get(namesakes()?)) else {
                continue;
            };
            // A student who has left the roster gets no number, even if the file has stayed.
            if before.entry.row.is_some() && now.entry.row.is_none() {
                continue;
            }
            for (place, what) in self.vanished(earlier, before, now) {
                lost.entry(place).or_default().push(format!("{what} for {}", now.entry.id));
            }
        }
        self.stops.extend(lost.iter().map(|(place, what)| describe(place, &some(what))));
        self.stops.extend(self.lost_lateness(earlier));
        self.stops.extend(self.book.edited_files());
    }

    /// Returns everything that was typed for a student, and has vanished by accident.
    fn vanished(
        &self,
        earlier: &Plan<'a>,
        before: &Row<'a>,
        now: &Row<'_>,
    ) -> Vec<(Place<'a>, String)> {
        let mut lost = Vec::new();
        if let Some(roster) = self.roster.as_ref().filter(|_| self.penalty() > 0.0) {
            let students = || roster.students.values();
            // A typed 0 matters only if the platform counts days.
            let matters = |days: &f64| *days > 0.0 || now.late_days > Some(0.0);
            let days = before.typed_days.filter(matters).filter(|_| now.typed_days.is_none());
            let has_no_days = roster.has_late_days() && students().all(|s| s.late_days.is_none());
            let extension = before.extension.filter(|days| *days > 0.0 && now.extension.is_none());
            let has_no_extension =
                roster.has_extensions() && students().all(|s| s.extension.is_none());
            for (title, days, is_empty) in
                [("late days", days, has_no_days), ("extension", extension, has_no_extension)]
            {
                let days = days.filter(|_| !is_empty);
                lost.extend(days.map(|days| (Place::Column(title), days.to_string())));
            }
        }

        let overrides = before.decision.filter(|_| now.decision.is_none());
        let is_gone = |old: &&Manual| {
            old.points != 0.0
                && now.added.iter().all(|new| new.reason != old.reason)
                // The review of two sittings asks to leave one out.
                && !earlier.sittings.contains(&old.table)
        };
        let additions = before.added.iter().copied().filter(is_gone);
        let overrides = overrides.into_iter().map(|row| (Kind::Override, row));
        for (kind, row) in overrides.chain(additions.map(|row| (Kind::Addition, row))) {
            let is_empty = self.book.rules.rows(kind).is_empty();
            if !is_empty && !self.book.passes_again(earlier.book, kind, &row.table) {
                lost.push((Place::Table(kind, &row.table), row.text()));
            }
        }
        lost
    }

    /// Finds late days that the platform has reported, and that another kind of export lacks.
    fn lost_lateness(&self, earlier: &Plan<'_>) -> Option<String> {
        let (old, new) = earlier.roster.as_ref().zip(self.roster.as_ref())?;
        // With a deadline, a submission without a time needs review anyway.
        let has_source =
            new.reports_lateness() || new.has_late_days() || self.book.rules.due.is_some();
        let late = earlier.rows.values().filter(|row| row.late_days > Some(0.0));
        let late: Vec<&str> = late.map(|row| row.entry.id.as_str()).collect();
        let is_lost = old.reports_lateness() && !has_source && !late.is_empty();
        (is_lost && self.penalty() > 0.0).then(|| format!(
            "the roster says nothing about lateness, but the earlier one had late days for {}; use the same kind of export, or add a column `late days`",
            some(&late)
        ))
    }
}

fn describe(place: &Place<'_>, lost: &str) -> String {
    match place {
        Place::Column(title) => format!(
            "the roster lacks the `{title}` that the earlier one had: {lost}; copy that column into the new export. To drop days, type 0, or leave the whole column empty"
        ),
        Place::Table(kind, table) => {
            let next = match kind {
                Kind::Override => "copy those rows into the table for --override",
                Kind::Addition => "pass all tables to --add, or copy those rows into one of them",
            };
            format!(
                "rows of {table} would be lost: {lost}; {next}. To drop rows, pass the same file without them, or first pass a table without rows"
            )
        }
    }
}
