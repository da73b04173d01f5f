//! Prints a plan: the summary with which every run begins, and the table of `--plan`.

use std::collections::BTreeSet;

use grader::model::course::Stage;
use grader::model::given::abbreviate;
use grader::model::plural::count;

use super::manual::Word;
use super::plan::{Plan, Row};
use crate::text::printable;

/// The width at which a column of the table stops growing. Longer cells are not cut.
const WIDEST: usize = 80;

impl Plan<'_> {
    /// Describes the rules of the run, and everything that is unusual about a student.
    pub(crate) fn summary(&self, stages: &[&Stage], ignored: &[String]) -> String {
        let rows = || self.rows.values();
        let ids = |fits: fn(&Row<'_>) -> bool| -> Vec<&str> {
            rows().filter(|row| fits(row)).map(|row| row.entry.id.as_str()).collect()
        };
        let stages: Vec<&str> = stages.iter().map(|stage| stage.id.as_str()).collect();
        let mut lines = vec![format!("stages: {}, worth {} points", stages.join(", "), self.worth)];
        let uploads: BTreeSet<&str> = rows().map(|row| row.entry.upload.as_str()).collect();
        let uploads = count(uploads.iter().filter(|name| !name.is_empty()).count(), "submission");
        if let Some(roster) = &self.roster {
            let platform = roster.platform.map(|p| format!(" from {p:?}")).unwrap_or_default();
            let students = count(roster.students.len(), "student");
            lines.push(format!("roster: {students}{platform}, and {uploads}"));
            let uses = roster.uses(self.target.as_ref());
            let mut purposes: Vec<&String> = uses.iter().map(|(_, purpose)| purpose).collect();
            let mut seen = BTreeSet::new();
            purposes.retain(|purpose| seen.insert(*purpose));
            for purpose in purposes {
                let titles = uses.iter().filter(|(_, other)| other == purpose);
                let titles: Vec<String> = titles.map(|(title, _)| format!("\"{title}\"")).collect();
                lines.push(format!("  {}: {purpose}", titles.join(", ")));
            }
            lines.extend(self.scale());
            lines.push(self.deadline());
        } else {
            lines.push(format!("roster: none, so each of {uploads} is graded under its own name"));
        }
        lines.extend(ignored.iter().map(|why| format!("ignored: {why}")));
        let marked = rows().filter(|row| self.history(row).foreign_mark(row).is_some());
        for (what, ids) in [
            ("missing", ids(|row| row.is_missing() && row.doubts.is_empty())),
            ("excused, so the cell stays", ids(|row| row.is_excused && row.set.is_none())),
            ("late", ids(|row| row.late_days > Some(0.0) && row.set.is_none())),
            ("marked as late by Canvas, nothing deducted", ids(|row| row.is_only_marked_late())),
            ("locked in Moodle", ids(|row| row.is_locked)),
            ("with an override", ids(|row| row.decision.is_some())),
            (
                "already marked, so another score needs review",
                marked.map(|row| &*row.entry.id).collect(),
            ),
            ("with added points", ids(|row| !row.added.is_empty())),
            ("in doubt", ids(|row| !row.doubts.is_empty())),
        ] {
            lines.extend((!ids.is_empty()).then(|| format!("{what}: {}", abbreviate(&ids))));
        }
        let tables: Vec<&str> = self.book.rules.tables.iter().map(|table| &*table.name).collect();
        if tables.len() > 1 {
            lines.push(format!("tables whose points are added up: {}", tables.join(" + ")));
        }
        lines.iter().map(|line| printable(line) + "\n").collect()
    }

    /// Lists the points by hand that fit no student.
    pub(super) fn stray_reviews(&self) -> String {
        self.strays.iter().map(|stray| format!("review: {}\n", printable(stray))).collect()
    }

    fn scale(&self) -> Option<String> {
        let (target, worth) = (self.target.as_ref()?, self.worth);
        let mut scale = match self.out_of() {
            Some(most) => format!("{worth} points of the course become {most}"),
            None if target.needs_scale && worth > 0.0 => "its scale is unknown".to_owned(),
            None => format!("they stay the course's points, out of {worth}"),
        };
        if let Some(most) = target.maximum {
            scale += &format!("; its maximum is {most}");
            scale += if target.is_capped { ", which no grade exceeds" } else { "" };
        }
        Some(format!("points: go to the column \"{}\"; {scale}", target.title))
    }

    fn deadline(&self) -> String {
        let rules = &self.book.rules;
        let due =
            rules.due.as_ref().map_or("as the roster says".into(), |due| format!("due {due}"));
        let grace = count(rules.grace.unwrap_or(0) as usize, "minute");
        format!("late days: {due}, with {grace} of grace; each costs {}%", self.penalty())
    }

    /// Lists each student with the file that counts, and then each doubt.
    pub(crate) fn table(&self) -> String {
        let mut table =
            vec![["student", "file", "group", "attempt", "late", "by hand"].map(Into::into)];
        table.extend(self.rows.values().map(|row| self.cells(row).map(|cell| printable(&cell))));
        let width = |at: usize| table.iter().map(|row| row[at].chars().count()).max();
        let widths: Vec<usize> =
            (0..table[0].len()).map(|at| width(at).unwrap_or(0).min(WIDEST)).collect();
        let mut text = String::from("\n");
        for row in &table {
            let cells = row.iter().zip(&widths).map(|(cell, width)| format!("{cell:<width$}  "));
            text += cells.collect::<String>().trim_end();
            text.push('\n');
        }
        text.push('\n');
        for row in self.rows.values() {
            for doubt in &row.doubts {
                text += &(printable(&format!("review: {}: {doubt}", row.entry.id)) + "\n");
            }
        }
        text + &self.stray_reviews() + "This is only the plan. Nothing was built or written.\n"
    }

    fn cells(&self, row: &Row<'_>) -> [String; 6] {
        let entry = row.entry;
        let student = match (&self.roster, entry.row) {
            (Some(_), None) => "(nobody)".to_owned(),
            _ => entry.id.clone(),
        };
        let file = match entry.parts.len() {
            0 => "(missing)".to_owned(),
            1 => entry.upload.clone(),
            parts => format!("{} and {} more", entry.upload, parts - 1),
        };
        let mut attempt = match entry.attempts {
            0 => String::new(),
            1 => "only".to_owned(),
            all if entry.flags.is_empty() => format!("last of {all}"),
            all => format!("one of {all}"),
        };
        let listed = || Some(&self.roster.as_ref()?.students.get(&entry.row?)?.time);
        if let Some(time) = entry.time.as_ref().or_else(listed).filter(|time| !time.is_empty()) {
            attempt += &format!(", {time}");
        }
        let late = match row.late_days {
            None if entry.marked_late => "marked by Canvas".to_owned(),
            Some(days) if days > 0.0 => format!("{days} d, -{}%", self.deduction(days)),
            Some(_) => "no".to_owned(),
            None => String::new(),
        };
        let set = row.set.map(|(set, points)| match self.out_of() {
            _ if !row.doubts.is_empty() => format!("set to {}, scale unclear", set.points),
            Some(_) => format!(
                "set to {points:.2} of {}, written as {:.2}",
                self.worth,
                points * self.factor()
            ),
            None => format!("set to {points:.2} of {}", self.worth),
        });
        let word = row.decision.and_then(|decision| match decision.word? {
            Word::Accept => Some(format!("accept {:.2}", decision.points)),
            Word::Keep => Some("keep".to_owned()),
        });
        let mark = row.mark.iter().filter(|_| !row.is_excused).map(|mark| format!("has {mark}"));
        let excused = (row.is_excused && set.is_none()).then(|| "excused".to_owned());
        let added = row.added.iter().map(|added| format!("{:+} ({})", added.points, added.reason));
        let by_hand: Vec<String> =
            mark.chain(set).chain(word).chain(excused).chain(added).collect();
        [student, file, entry.group.clone(), attempt, late, by_hand.join("; ")]
    }
}
