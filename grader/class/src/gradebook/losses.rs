//! Keeps the second rule: nothing that the instructor has typed vanishes.
//!
//! A table that a command names replaces the saved one. But a new export has no cell that was typed
//! into the old one, and a second table for `--override` or `--add` has no row of the first. Scores
//! would then change without any decision. So each student's typed cells and rows are compared with
//! those of the last run that had the student, and a loss stops the run. A loss is on purpose if the
//! same file is passed again, or if the whole table or column is empty.
//!
//! Added points and a remembered `--out-of` also lose their meaning when the column gets another
//! maximum. But if it rises while the tests keep their points, and the added ones did not fit, it
//! only makes room for them.

use std::collections::BTreeMap;

use grader::model::given::abbreviate;

use super::Options;
use super::manual::{Directory, Kind};
use super::plan::{Plan, Row};
use super::publish::added;
use super::typed::{Typed, TypedRow};

/// The place in which something was typed.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Place {
    Column(&'static str),
    Groups,
    Table(Kind, String),
    /// A table for `--add` whose rows were written for the first maximum, and now meet the second.
    Scale(String, [String; 2]),
}

impl<'a> Plan<'a> {
    /// Compares the tables with those of the `earlier` run in the same report folder.
    pub(crate) fn stop_at_losses(&mut self, earlier: &Plan<'a>, options: &Options) {
        let directory = Directory::new(&self.book.entries, self.roster.as_ref());
        let mut lost = BTreeMap::<Place, Vec<String>>::new();
        for before in earlier.all_typed() {
            let entry = self.book.successor(&directory, earlier.book, &before.entry);
            let Some(now) = entry.and_then(|entry| self.rows.get(&*entry.id)) else { continue };
            let rows = before.rows.iter().filter_map(|row| self.lost_row(row, &before, now));
            for (place, what) in self.lost_cells(&before, now).into_iter().chain(rows) {
                lost.entry(place).or_default().push(format!("{what} for {}", now.entry.id));
            }
        }
        let out_of = self.book.rules.out_of;
        self.stops
            .extend(lost.iter().map(|(place, what)| describe(place, &abbreviate(what), out_of)));
        self.stops.extend(self.lost_lateness(earlier));
        if options.out_of.is_none() {
            self.stops.extend(self.outdated_scale(earlier));
        }
        self.stops.extend(self.book.edited_files());
    }

    /// Returns the student's cells in the roster that have vanished by accident.
    fn lost_cells(&self, before: &Typed, now: &Row<'_>) -> Vec<(Place, String)> {
        let mut lost = Vec::new();
        if let Some(roster) = self.roster.as_ref().filter(|_| self.penalty() > 0.0) {
            let students = || roster.students.values();
            // A typed 0 matters only if the platform counts days.
            let matters = |days: &f64| *days > 0.0 || now.late_days > Some(0.0);
            let days = before.late_days.filter(matters).filter(|_| now.typed_days.is_none());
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
        let lacks_groups = self.roster.as_ref().is_some_and(|roster| !roster.has_groups());
        if lacks_groups && !before.entry.group.is_empty() && now.entry.upload != before.entry.upload
        {
            lost.push((Place::Groups, before.entry.group.clone()));
        }
        lost
    }

    /// Returns a row if it has vanished by accident, or was written for another maximum.
    fn lost_row(&self, old: &TypedRow, before: &Typed, now: &Row<'_>) -> Option<(Place, String)> {
        let new = match old.kind {
            Kind::Override => now.decision,
            Kind::Addition => now.added.iter().copied().find(|new| new.reason == old.row.reason),
        };
        let place = match new {
            None if !self.book.may_drop(old) => Place::Table(old.kind, old.row.table.clone()),
            // An override states its own scale.
            Some(new) if old.kind == Kind::Addition && new.points == old.row.points => {
                let (then, now) =
                    before.maximum.zip(self.maximum()).filter(|(then, now)| then != now)?;
                let only_makes_room = now > then
                    && before.out_of == self.out_of()
                    && self.highest_total() > then + 1e-9;
                if only_makes_room {
                    return None;
                }
                Place::Scale(new.table.clone(), [then.to_string(), now.to_string()])
            }
            _ => return None,
        };
        Some((place, old.row.text()))
    }

    /// Returns the tests' full points plus the highest sum of a student's added points.
    fn highest_total(&self) -> f64 {
        self.worth * self.factor() + self.rows.values().map(added).fold(f64::MIN, f64::max)
    }

    /// Finds a saved `--out-of` that was chosen for another maximum.
    fn outdated_scale(&self, earlier: &Plan<'_>) -> Option<String> {
        let (out_of, now) = self.book.rules.out_of.zip(self.maximum())?;
        // Without a maximum in the roster, the option stated it.
        let then = earlier.maximum().unwrap_or(out_of);
        let only_makes_room = now > then && self.highest_total() > then.max(out_of) + 1e-9;
        (now != then && !only_makes_room).then(|| format!(
            "the column's maximum is now {now}, but the saved --out-of {out_of} was chosen for {then}; pass --out-of again, with the points that a full solution gets now"
        ))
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
            abbreviate(&late)
        ))
    }
}

/// Returns the message of a stop. `out_of` is the value of the option `--out-of`.
fn describe(place: &Place, lost: &str, out_of: Option<f64>) -> String {
    match place {
        Place::Column(title) => format!(
            "the roster lacks the `{title}` that the earlier one had: {lost}; copy that column into the new export. To drop days, type 0, or leave the whole column empty"
        ),
        Place::Groups => format!(
            "the roster lacks the column `group` that the earlier one had: {lost}; copy that \
             column into the new export. To drop the groups, leave the column empty"
        ),
        Place::Scale(table, [then, now]) => {
            let option = out_of.map_or_else(String::new, |points| {
                format!(
                    ". Also convert --out-of, which is {points}, unless it fits the new maximum"
                )
            });
            format!(
                "the column's maximum is now {now}, but rows of {table} were written for {then}: \
                 {lost}; convert their points, or edit their reason if the points still hold. Then \
                 pass the table to --add{option}"
            )
        }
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
