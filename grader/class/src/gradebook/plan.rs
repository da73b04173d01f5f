//! Decides everything about a class that needs no test results. It reads no files.
//!
//! There are two scales. The *course's points* are those of the graded stages, such as 8. The
//! *column's points* are those of the platform's gradebook, such as 100. Reports have the first,
//! and the written roster has the second. Added points are the column's. An override says which
//! scale it means, as in `7.5 of 10`, unless both are the same.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Result, bail};

use super::history::History;
use super::manual::{Directory, Manual, Word};
use super::{Gradebook, deadline, reported};
use crate::inbox::Entry;
use crate::roster::Roster;
use crate::roster::late::Due;
use crate::roster::target::Target;
use crate::roster::uploads::Platform;
use crate::text::printable;

/// The default percentage of the earned points that a late day costs.
const LATE_PENALTY: u8 = 10;
const DRAFT: &str = "Moodle lists it as a draft that was not submitted; if it counts, change its status in the roster";

/// The decisions about one entry.
#[derive(Debug)]
pub(super) struct Row<'a> {
    pub entry: &'a Entry,
    /// The started late days beyond grace and extension, if anything is known about them.
    pub late_days: Option<f64>,
    /// The roster's words for the upload, if the late days can come from there.
    pub reported: Option<String>,
    /// The cells that the instructor has typed into the roster.
    pub typed_days: Option<f64>,
    pub extension: Option<f64>,
    /// True if the platform's cell says that the student is excused.
    pub is_excused: bool,
    /// True if Moodle's import would skip the cell.
    pub is_locked: bool,
    /// The override, and its value in the course's points.
    pub set: Option<(&'a Manual, f64)>,
    /// The student's row in the table of overrides: the one with a [`Word`], if there are two.
    pub decision: Option<&'a Manual>,
    /// True if one of these rows is for a group of several students.
    pub is_shared: bool,
    /// The mark that the export already has.
    pub mark: Option<String>,
    pub added: Vec<&'a Manual>,
    /// True if one of the added rows is for a group of several students.
    pub shares_added: bool,
    /// The questions for a person. While there is one, the roster gets no number.
    pub doubts: Vec<String>,
}

/// The decisions about a class.
#[derive(Debug)]
pub(crate) struct Plan<'a> {
    pub(super) book: &'a Gradebook,
    pub(super) roster: Option<Roster>,
    pub(super) target: Option<Target>,
    /// The course's points for a full solution.
    pub(super) worth: f64,
    /// The rows, by their ids.
    pub(super) rows: BTreeMap<&'a str, Row<'a>>,
    /// The reasons why the run cannot start.
    pub(super) stops: Vec<String>,
    /// The questions for a person about points by hand that fit no student.
    pub(super) strays: Vec<String>,
    /// The names of the tables that may be two sittings of one exam.
    pub(super) sittings: BTreeSet<&'a String>,
}

impl Gradebook {
    /// Makes the plan for stages that are `worth` these points.
    pub(crate) fn plan(&self, worth: u32) -> Result<Plan<'_>> {
        let (roster, mut stops) = (self.roster()?, Vec::new());
        let target = roster.as_ref().map(|roster| roster.target(self.rules.column.as_deref()));
        let target = target.and_then(|found| found.map_err(|e| stops.push(e.to_string())).ok());
        let (worth, rows) = (f64::from(worth), BTreeMap::new());
        let (strays, sittings) = (Vec::new(), BTreeSet::new());
        let mut plan = Plan { book: self, roster, target, worth, rows, stops, strays, sittings };
        plan.check_columns();
        plan.add_rows()?;
        plan.add_overrides();
        plan.add_points();
        Ok(plan)
    }
}

impl<'a> Plan<'a> {
    /// Checks that the reports can be written, before hours are spent on grading.
    pub(crate) fn check(&self) -> Result<()> {
        if !self.stops.is_empty() {
            let stops: Vec<String> = self.stops.iter().map(|stop| printable(stop)).collect();
            bail!("{}", stops.join("\nerror: "));
        }
        Ok(())
    }

    /// Returns true if a person must decide something, whatever the tests will show.
    pub(crate) fn needs_a_person(&self) -> bool {
        self.has_strays()
            || self.rows.values().any(|row| !row.doubts.is_empty() || row.is_missing())
    }

    /// Returns true if a person must look at points by hand that fit no student.
    pub(crate) fn has_strays(&self) -> bool {
        !self.strays.is_empty()
    }

    /// Returns the column's points for a full solution, if they are not simply the course's.
    pub(super) fn out_of(&self) -> Option<f64> {
        self.book.rules.out_of.or(self.target.as_ref()?.maximum).filter(|_| self.worth > 0.0)
    }

    /// Returns the column's maximum, if the roster states it.
    pub(super) fn maximum(&self) -> Option<f64> {
        self.target.as_ref()?.maximum
    }

    /// Returns the column's points for one point of the course.
    pub(super) fn factor(&self) -> f64 {
        self.out_of().map_or(1.0, |most| most / self.worth)
    }

    /// Returns the percentage of the earned points that a late day costs.
    pub(super) fn penalty(&self) -> f64 {
        f64::from(self.book.rules.late_penalty.unwrap_or(LATE_PENALTY))
    }

    /// Returns the past of a student's cell.
    pub(super) fn history(&self, row: &Row<'_>) -> History {
        self.book.history.get(&row.entry.id).cloned().unwrap_or_default()
    }

    fn check_columns(&mut self) {
        for title in self.roster.iter().flat_map(|r| r.near_misses(self.target.as_ref())) {
            self.stops.push(format!(
                "the roster's column {title:?} seems to be about lateness, but would be ignored; enter days in the columns `late days` and `extension`, and remove this one"
            ));
        }
        let is_gradescope =
            self.roster.as_ref().is_some_and(|r| r.platform == Some(Platform::Gradescope));
        if let Some((most, out_of)) = self.maximum().zip(self.book.rules.out_of)
            && is_gradescope
            && out_of > most
        {
            self.stops.push(format!(
                "--out-of {out_of} exceeds the {most} points of Gradescope's column; use the export of the platform that keeps your grades as the roster"
            ));
        }
        if let Some(Target { title, maximum: None, needs_scale: true, .. }) = &self.target
            && self.book.rules.out_of.is_none()
        {
            self.stops.push(format!(
                "the scale of the column {title:?} is unknown, because the roster states no readable maximum; add --out-of POINTS"
            ));
        }
    }

    fn add_rows(&mut self) -> Result<()> {
        let rules = &self.book.rules;
        let due = rules.due.as_deref().map(Due::parse).transpose()?;
        let (grace, mut any_time) = (f64::from(rules.grace.unwrap_or(0)), false);
        let entries = &self.book.entries;
        let has_penalty = self.penalty() > 0.0;
        let decide = |roster| deadline::decide(roster, entries, due.as_ref(), grace, has_penalty);
        let late = self.roster.as_ref().map(decide);
        for entry in entries {
            let doubts = entry.flags.clone();
            let mut row = Row {
                entry,
                late_days: None,
                reported: None,
                typed_days: None,
                extension: None,
                is_excused: false,
                is_locked: false,
                set: None,
                decision: None,
                is_shared: false,
                mark: None,
                added: vec![],
                shares_added: false,
                doubts,
            };
            if let Some((roster, at)) = self.roster.as_ref().zip(entry.row)
                && let Some(student) = roster.students.get(&at)
            {
                (row.typed_days, row.extension) = (student.late_days, student.extension);
                row.reported = reported::words(roster, student, entry);
                row.is_locked = student.is_locked;
                row.is_excused = self.target.as_ref().is_some_and(|t| roster.is_excused(t, at));
                row.mark = self.target.as_ref().and_then(|t| roster.mark(t, at)).map(Into::into);
                if let Some(late) = late.as_ref().and_then(|all| all.get(&*entry.id)) {
                    any_time |= entry.time.is_some() || !student.time.is_empty();
                    row.late_days = late.charged(student);
                    // An excused student's cell stays, whatever the answer is.
                    if !row.is_excused {
                        row.doubts.extend(student.is_draft.then(|| DRAFT.into()));
                        row.doubts.extend(late.doubt.clone());
                    }
                }
            }
            self.rows.insert(&entry.id, row);
        }
        if due.is_some() && !any_time {
            self.stops.push(
                "--due cannot be applied, because neither the file names nor the roster have times; add a column `late days` to the roster instead".into(),
            );
        }
        Ok(())
    }

    fn add_overrides(&mut self) {
        let book = self.book;
        let directory = Directory::new(&book.entries, self.roster.as_ref());
        let mut overrides = Vec::new();
        for set in &book.rules.overrides {
            let Manual { student, table, .. } = set;
            match directory.of(set) {
                Ok(team) => {
                    let is_shared = team.len() > 1;
                    overrides.extend(team.iter().map(|entry| (entry.id.as_str(), set, is_shared)));
                }
                Err(_)
                    if book.departed.contains(student) && directory.candidates(set).is_empty() =>
                {
                    self.strays.push(format!(
                        "{table} has an override for {student}, who is no longer in the roster; delete the row if the student has left"
                    ));
                }
                Err(why) => self.stops.push(format!(
                    "an override cannot be applied, so correct the file for --override: {why}"
                )),
            }
        }
        for (id, set, is_shared) in overrides {
            let (points, doubt) = self.course_points(set);
            let Some(row) = self.rows.get_mut(id) else { continue };
            row.is_shared |= is_shared;
            // Points and a word may come together, so that an unusual override can be accepted.
            let has_word = row.decision.is_some_and(|known| known.word.is_some());
            let is_second = if set.word.is_some() { has_word } else { row.set.is_some() };
            if !has_word {
                row.decision = Some(set);
            }
            match set.word {
                // A person has decided, so the doubts about the files no longer matter.
                None => (row.set, row.doubts) = (Some((set, points)), Vec::from_iter(doubt)),
                Some(Word::Keep) if row.entry.flags.is_empty() => row.doubts.clear(),
                Some(_) => {}
            }
            if is_second {
                self.stops.push(format!("{id} has two overrides; keep only one"));
            }
        }
    }

    /// Returns an override in the course's points, and a doubt if its scale is not certain.
    fn course_points(&self, set: &Manual) -> (f64, Option<String>) {
        let (points, worth) = (set.points, self.worth);
        let column =
            self.target.as_ref().and_then(|t| t.maximum).or(self.out_of()).unwrap_or(worth);
        let same = |one: f64, other: f64| (one - other).abs() < 1e-9;
        // With --out-of, a column can have the course's maximum and still another scale.
        let is_columns = |most| same(most, column) || self.out_of().is_some_and(|o| same(most, o));
        match set.out_of {
            Some(most) if is_columns(most) => (points / self.factor(), None),
            Some(most) if same(most, worth) => (points, None),
            None if same(self.factor(), 1.0) || points == 0.0 => (points, None),
            _ => {
                let mut forms = vec![format!("`{points} of {column}` for the column's")];
                forms.extend(
                    (!same(column, worth))
                        .then(|| format!("`{points} of {worth}` for the course's")),
                );
                let forms = forms.join(", or ");
                (
                    points,
                    Some(format!("it is unclear which points the override means; write {forms}")),
                )
            }
        }
    }
}

impl Row<'_> {
    /// Returns true if the student has neither files, nor a score by hand, nor a cell that stays.
    pub(crate) fn is_missing(&self) -> bool {
        self.entry.upload.is_empty() && self.set.is_none() && !self.is_kept()
    }

    /// Returns the points and reasons of the student's rows for `--override`. They leave out the
    /// file and the student's name, because a change of those is not a new decision.
    pub(crate) fn overrides(&self) -> Vec<String> {
        let word = self.decision.filter(|row| row.word.is_some());
        self.set.map(|(row, _)| row).into_iter().chain(word).map(Manual::text).collect()
    }

    pub(crate) fn has_word(&self, word: Word) -> bool {
        self.decision.is_some_and(|row| row.word == Some(word))
    }

    /// Returns true if Canvas calls the work late, but no late days are known or asked for.
    pub(crate) fn is_only_marked_late(&self) -> bool {
        self.entry.marked_late && self.late_days.is_none() && self.doubts.is_empty()
    }

    /// Returns true if a person has decided that the cell stays as it is.
    pub(crate) fn is_kept(&self) -> bool {
        self.is_excused && self.set.is_none() || self.has_word(Word::Keep)
    }
}
