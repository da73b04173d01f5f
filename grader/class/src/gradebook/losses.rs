//! Stops a run whose tables lack something that the saved ones have.
//!
//! A table that a command names replaces the saved one. But a new export has no column that was typed
//! into the old one, and a second table for `--override` or `--add` has no row of the first. Scores
//! would then change without any decision. Each message says how to drop the input on
//! purpose.

use std::collections::BTreeSet;
use std::path::Path;

use grader::model::given::some;

use super::manual::{Directory, Manual, Table};
use super::plan::Plan;

impl Plan<'_> {
    /// Compares the tables with those of the `earlier` run in the same report folder.
    pub fn stop_at_losses(&mut self, earlier: &Plan<'_>) {
        let mut losses = self.lost_days(earlier);
        losses.extend(self.lost_overrides(earlier));
        losses.extend(self.lost_additions(earlier));
        self.stops.extend(losses);
    }

    fn lost_days(&self, earlier: &Plan<'_>) -> Vec<String> {
        let rosters = earlier.roster.as_ref().zip(self.roster.as_ref());
        let Some((old, new)) = rosters.filter(|_| self.penalty() > 0.0) else { return Vec::new() };
        let had_days = old.students.values().any(|student| student.late_days.is_some());
        let had_extensions = old.students.values().any(|student| student.extension > 0.0);
        let mut losses = Vec::new();
        for (title, is_lost) in [
            ("late days", had_days && !new.has_late_days()),
            ("extension", had_extensions && !new.has_extensions()),
        ] {
            losses.extend(is_lost.then(|| format!(
                "the roster lacks the column `{title}`, in which the earlier one had entries; copy that column into the new export, or add it empty to drop its days"
            )));
        }
        // With a deadline, a submission without a time needs review anyway.
        let has_source =
            new.reports_lateness() || new.has_late_days() || self.book.rules.due.is_some();
        let late = earlier.rows.values().filter(|row| row.late_days > Some(0.0));
        let late: Vec<&str> = late.map(|row| row.entry.id.as_str()).collect();
        if old.reports_lateness() && !has_source && !late.is_empty() {
            losses.push(format!(
                "the roster says nothing about lateness, but the earlier one had late days for {}; use the same kind of export, or add a column `late days`",
                some(&late)
            ));
        }
        losses
    }

    /// To delete a row from the same file is a decision, and so is a table without rows.
    fn lost_overrides(&self, earlier: &Plan<'_>) -> Option<String> {
        let saved = &earlier.book.rules.overrides;
        let (old, new) = (&saved.first()?.table, &self.book.rules.overrides.first()?.table);
        // Early releases did not save the names of tables.
        if old == new || old.is_empty() {
            return None;
        }
        let directory = Directory::new(&self.book.entries, self.roster.as_ref());
        let students = saved.iter().flat_map(|row| directory.of(row).unwrap_or_default());
        let lost: BTreeSet<&str> = students
            .map(|entry| entry.id.as_str())
            .filter(|id| self.rows.get(id).is_some_and(|row| row.decision.is_none()))
            .collect();
        (!lost.is_empty()).then(|| format!(
            "{old} has an override for {}, but {new} would replace that table; keep all overrides in {old}, and delete a row there to drop it",
            some(&Vec::from_iter(lost))
        ))
    }

    /// One of two sittings may be left out, and so may all tables if the command has no rows at all.
    fn lost_additions(&self, earlier: &Plan<'_>) -> Option<String> {
        let (old, new) = (&earlier.book.rules, &self.book.rules);
        let kept: BTreeSet<_> = new.additions.iter().map(|r| (&r.student, &r.reason)).collect();
        let is_lost = |table: &&Table| {
            let rows: Vec<&Manual> =
                old.additions.iter().filter(|row| row.table == table.name).collect();
            // A table keeps its rows if it is only renamed, or copied into another one.
            rows.iter().any(|row| row.points != 0.0)
                && !rows.iter().any(|row| kept.contains(&(&row.student, &row.reason)))
                && !new.tables.iter().any(|other| has_same_name(table, other))
                && !earlier.sittings.contains(&table.name)
        };
        let lost: Vec<&String> = old.tables.iter().filter(is_lost).map(|t| &t.name).collect();
        (!lost.is_empty() && !new.additions.is_empty()).then(|| format!(
            "the points in {} would be lost, because --add replaces all earlier tables; pass all tables together, or first pass a table without rows to drop the earlier ones",
            some(&lost)
        ))
    }
}

/// A name has more or fewer folders, depending on the other tables of its command. The tables of
/// all exams have one file name, so it says nothing about them.
fn has_same_name(old: &Table, new: &Table) -> bool {
    let (one, other) = (Path::new(&old.name), Path::new(&new.name));
    !old.is_exam && (one.ends_with(other) || other.ends_with(one))
}
