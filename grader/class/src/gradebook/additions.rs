//! Gives the rows of the tables for `--add` to their students, and finds what a person must check.
//!
//! A sum is right only if it lacks no part, and has none too many:
//!
//! - An absent number is not a zero, so most tables must list every graded student.
//! - Points that fit nobody must not get lost. They may be those of a student who has left.
//! - Points in the table that the grader has offered are meant to count.
//! - Points from two exams add up, but those from two sittings of one exam do not.

use std::collections::BTreeSet;
use std::path::Path;

use super::manual::{self, Directory, Kind, Manual, Table};
use super::plan::{Plan, Row};

impl<'a> Plan<'a> {
    /// Applies the tables. The overrides must be in the plan already.
    pub(super) fn add_points(&mut self) {
        let strays = self.match_additions();
        self.ask_for_absent_points(&strays);
        self.ask_about_sittings();
        for (stray, why) in strays {
            self.ask_about_stray(stray, &why);
        }
    }

    /// Asks about each student who has points in this offered table, but does not get them.
    pub(crate) fn ask_about_unpassed(&mut self, path: &Path) {
        if !path.is_file() || self.book.has_table_from(path) {
            return;
        }
        // The report keeps the reasons, and must not depend on where its folder is.
        let name = manual::file_name(path);
        let next = "pass it with --add, or rename the file if it should not count";
        let directory = Directory::new(&self.book.entries, self.roster.as_ref());
        let has_roster = self.roster.is_some();
        let Ok(typed) = manual::read(path, Kind::Addition) else {
            for row in self.rows.values_mut().filter(|row| row.is_graded(has_roster)) {
                row.doubts.push(format!("{name} is not a valid table; correct it and {next}"));
            }
            return;
        };
        for typed in typed.iter().filter(|typed| typed.points != 0.0) {
            for entry in directory.candidates(typed).concat() {
                let Some(row) = self.rows.get_mut(entry.id.as_str()) else { continue };
                // The instructor may have copied the rows into another table.
                let is_added = row.added.iter().any(|added| added.text() == typed.text());
                if row.is_graded(has_roster) && !is_added {
                    row.doubts.push(format!("its points in {name} are not added; {next}"));
                }
            }
        }
    }

    /// Returns the rows that fit nobody, each with a message about that.
    fn match_additions(&mut self) -> Vec<(&'a Manual, String)> {
        let book = self.book;
        let directory = Directory::new(&book.entries, self.roster.as_ref());
        let mut strays = Vec::new();
        for addition in &book.rules.additions {
            let team = directory.of(addition).unwrap_or_else(|why| {
                let why = format!("points cannot be added, so correct the file for --add: {why}");
                if directory.candidates(addition).is_empty() {
                    strays.push((addition, why));
                } else {
                    self.stops.push(why);
                }
                Vec::new()
            });
            for entry in &team {
                let Some(row) = self.rows.get_mut(entry.id.as_str()) else { continue };
                let Manual { reason, .. } = addition;
                if let Some(other) = row.added.iter().find(|other| other.reason == *reason) {
                    let id = &entry.id;
                    let next = if other.table == addition.table {
                        "keep only one row"
                    } else {
                        "put the rows into one table, and pass only that"
                    };
                    self.stops.push(format!("{id} gets points for {reason:?} twice; {next}"));
                }
                row.added.push(addition);
                row.shares_added |= team.len() > 1;
            }
        }
        strays
    }

    /// Returns the tables that must list every graded student. The others list exceptions.
    fn complete_tables(&self, strays: &[(&'a Manual, String)]) -> BTreeSet<&'a String> {
        let rules = &self.book.rules;
        // `--out-of` may leave room for other work, which everybody has to do.
        let has_room = rules.out_of.is_some_and(|part| self.maximum().is_none_or(|all| part < all));
        let gives = rules.additions.iter().filter(|row| has_room && row.points > 0.0);
        // An empty cell that fits nobody may be that of any student without a row.
        let blank = strays.iter().map(|(row, _)| *row).filter(|row| row.is_blank);
        let exams = self.exams().into_iter().map(|table| &table.name);
        gives.chain(blank).map(|row| &row.table).chain(exams).collect()
    }

    fn exams(&self) -> Vec<&'a Table> {
        self.book.rules.tables.iter().filter(|table| table.is_exam).collect()
    }

    fn ask_for_absent_points(&mut self, strays: &[(&'a Manual, String)]) {
        let complete = self.complete_tables(strays);
        let has_roster = self.roster.is_some();
        for row in self.rows.values_mut().filter(|row| row.has_cell(has_roster)) {
            let blank = row.added.extract_if(.., |added| added.is_blank).map(|added| &added.table);
            let mut open: BTreeSet<&String> = blank.collect();
            open.extend(complete.iter().filter(|table| !row.is_in(table)));
            if !row.is_graded(has_roster) {
                continue;
            }
            for table in open {
                let table = display(table);
                row.doubts
                    .push(format!("{table} has no points for this student; enter them, or 0"));
            }
        }
    }

    /// A second sitting has no mark, but it usually has the first one's kinds, or few students.
    fn ask_about_sittings(&mut self) {
        let has_roster = self.roster.is_some();
        let exams = self.exams();
        let mut graded: Vec<&mut Row<'_>> =
            self.rows.values_mut().filter(|row| row.is_graded(has_roster)).collect();
        for (at, first) in exams.iter().enumerate() {
            for second in &exams[at + 1..] {
                let is_small = |exam: &Table| {
                    2 * graded.iter().filter(|row| row.gains_from(exam)).count() <= graded.len()
                };
                let sign = if first.kinds.is_some() && first.kinds == second.kinds {
                    "both have the same kinds of questions"
                } else if is_small(first) || is_small(second) {
                    "one gives no points to half of the class or more"
                } else {
                    continue;
                };
                self.sittings.extend([&first.name, &second.name]);
                for row in graded.iter_mut().filter(|r| r.gains_from(first) && r.gains_from(second))
                {
                    row.doubts.push(format!(
                        "{} and {} may be two sittings of one exam, because {sign}; put the rows that count into one table, and pass only that",
                        first.name, second.name
                    ));
                }
            }
        }
    }

    /// Stops the run if the row may be meant for a student who would get a number without it.
    fn ask_about_stray(&mut self, stray: &Manual, why: &str) {
        if stray.is_blank {
            return;
        }
        let has_roster = self.roster.is_some();
        let mut certain =
            self.rows.values().filter(|r| r.is_graded(has_roster) && r.doubts.is_empty());
        if certain.any(|row| !row.is_in(&stray.table)) {
            self.stops.push(why.to_owned());
        } else {
            self.strays.push(format!(
                "{} has {} points for {}, which fits no student; correct the row, or delete it if the student has left",
                display(&stray.table),
                stray.points,
                stray.student
            ));
        }
    }
}

impl Row<'_> {
    /// Returns false for a submission that belongs to nobody in the roster.
    fn has_cell(&self, has_roster: bool) -> bool {
        self.entry.row.is_some() || !has_roster
    }

    /// Returns true if the student gets a number, unless there is a doubt.
    fn is_graded(&self, has_roster: bool) -> bool {
        self.has_cell(has_roster) && !self.is_missing() && !self.is_kept()
    }

    fn is_in(&self, table: &str) -> bool {
        self.added.iter().any(|added| added.table == table)
    }

    fn gains_from(&self, table: &Table) -> bool {
        self.added.iter().any(|added| added.table == table.name && added.points > 0.0)
    }
}

/// Early releases did not save the names of tables.
fn display(table: &str) -> &str {
    if table.is_empty() { "the table for --add" } else { table }
}
