//! The instructor's decisions about a class: the roster, late days and overrides.
//!
//! A [record](crate::record) contains only the results of the tests. The decisions are applied to
//! copies of the records whenever reports are written. They are saved in the report folder, so
//! they survive regrading, even by a command that does not name their files again.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, bail};
use clap::Args;
use grader::suggest::did_you_mean;
use serde::{Deserialize, Serialize};

use crate::inbox::{self, Entry};
use crate::record::{self, GradingResult, Score};
use crate::roster::sheet::{Sheet, number};
use crate::roster::uploads::{Download, Platform};
use crate::roster::{self, POINTS, Roster, attempts};
use crate::{regrade, report, sum};

/// The name of the saved decisions in a report folder.
const FILE: &str = "gradebook.json";
/// The default percentage of the earned points that a late day costs.
const LATE_PENALTY: u8 = 10;

/// The options for the roster and for overrides.
#[derive(Debug, Default, Args)]
pub(crate) struct Options {
    /// The students: an export of Canvas, Moodle or Blackboard, or a plain list
    #[arg(long, value_name = "FILE")]
    pub roster: Option<PathBuf>,
    /// The roster's column for the points, if it has several assignments
    #[arg(long, value_name = "TITLE")]
    pub column: Option<String>,
    /// The percentage of the earned points that each late day costs (default: 10)
    #[arg(long, value_name = "PERCENT", value_parser = clap::value_parser!(u8).range(..=100))]
    pub late_penalty: Option<u8>,
    /// Scores that you set by hand: a table with the columns student, points and reason
    #[arg(long = "override", value_name = "FILE")]
    pub overrides: Option<PathBuf>,
}

/// The decisions about a class.
#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Gradebook {
    roster: Option<Sheet>,
    column: Option<String>,
    late_penalty: Option<u8>,
    overrides: Vec<Override>,
    /// The names of the roster and override files inside the folder of submissions.
    table_names: BTreeSet<String>,
    /// The roster and override files that this command names.
    #[serde(skip)]
    pub table_paths: Vec<PathBuf>,
    /// The rows of the whole class, sorted by id.
    pub entries: Vec<Entry>,
}

/// A score that the instructor has set.
#[derive(Debug, PartialEq, Serialize, Deserialize)]
struct Override {
    student: String,
    points: f64,
    reason: String,
}

impl Gradebook {
    /// Reads the decisions that are saved in a report folder, if there are any.
    pub fn load(out: &Path) -> Result<Self> {
        let path = out.join(FILE);
        if !path.exists() {
            return Ok(Gradebook::default());
        }
        let failed = || {
            format!(
                "{} cannot be read; remove it, and name the roster and overrides again",
                path.display()
            )
        };
        serde_json::from_slice(&fs::read(&path).with_context(failed)?).with_context(failed)
    }

    /// Saves the decisions in a report folder.
    pub fn save(&self, out: &Path) -> Result<()> {
        record::write(&out.join(FILE), record::json(self))
    }

    /// Applies the options, and lists the folder of submissions. Returns the ignored entries.
    pub fn update(&mut self, folder: &Path, options: &Options) -> Result<Vec<String>> {
        if let Some(path) = &options.roster {
            let failed = || format!("the roster {} cannot be used", path.display());
            self.roster = Some(Sheet::read(path, &roster::titles()).with_context(failed)?);
            self.roster().with_context(failed)?;
        }
        if let Some(path) = &options.overrides {
            self.overrides = read_overrides(path)
                .with_context(|| format!("the overrides in {} cannot be used", path.display()))?;
        }
        self.column = options.column.clone().or(self.column.take());
        self.late_penalty = options.late_penalty.or(self.late_penalty);
        let (mut submissions, ignored) = inbox::list(folder)?;
        let tables = options.roster.iter().chain(&options.overrides);
        self.table_paths = tables.filter_map(|path| path.canonicalize().ok()).collect();
        for submission in &submissions {
            if submission.path.canonicalize().is_ok_and(|path| self.table_paths.contains(&path)) {
                self.table_names.insert(submission.name());
            }
        }
        submissions.retain(|submission| !self.table_names.contains(&submission.name()));
        self.entries = match self.roster()? {
            Some(roster) => attempts::entries(&roster, &submissions),
            None if self.column.is_some() || self.late_penalty.is_some() => {
                bail!("--column and --late-penalty need a roster; add --roster FILE")
            }
            None => inbox::entries(&submissions),
        };
        Ok(ignored)
    }

    /// Returns true if there is a roster or an override.
    pub fn is_confidential(&self) -> bool {
        self.roster.is_some() || !self.overrides.is_empty()
    }

    /// Returns true if an entry has this id.
    pub fn lists(&self, id: &str) -> bool {
        self.entries.iter().any(|entry| entry.id == id)
    }

    /// Returns the ids of the entries without a score.
    pub fn absent(&self, scores: &[Score]) -> Vec<&str> {
        let ids = self.entries.iter().map(|entry| entry.id.as_str());
        ids.filter(|id| scores.iter().all(|score| score.id != *id)).collect()
    }

    /// Adds the entries of another shard. Returns false if that shard has other decisions.
    pub fn absorb(&mut self, other: Gradebook) -> bool {
        self.table_names.extend(other.table_names);
        self.entries.extend(other.entries);
        self.entries.sort_by(|a, b| a.id.cmp(&b.id));
        self.entries.dedup_by(|a, b| a.id == b.id);
        (&self.roster, &self.column, self.late_penalty, &self.overrides)
            == (&other.roster, &other.column, other.late_penalty, &other.overrides)
    }

    /// Checks that the reports can be written, before hours are spent on grading.
    pub fn check(&self) -> Result<()> {
        if let Some(roster) = self.roster()? {
            roster.points_title(self.column.as_deref())?;
        }
        self.overrides_by_id().map(drop)
    }

    fn roster(&self) -> Result<Option<Roster>> {
        self.roster.clone().map(Roster::new).transpose()
    }

    /// Finds an entry by its id, its file name, or a name or key in the roster.
    pub fn find(&self, name: &str) -> Result<&Entry> {
        self.find_in(self.roster()?.as_ref(), name)
    }

    fn find_in(&self, roster: Option<&Roster>, name: &str) -> Result<&Entry> {
        if let Some(entry) = self.entries.iter().find(|entry| entry.id == name) {
            return Ok(entry);
        }
        let rows = roster.map(|roster| roster.find(name)).unwrap_or_default();
        let fits = |e: &&Entry| {
            !name.is_empty() && e.upload == name || e.row.is_some_and(|row| rows.contains(&row))
        };
        match self.entries.iter().filter(fits).collect::<Vec<_>>()[..] {
            [entry] => Ok(entry),
            [] => bail!(
                "there is no submission {name}{}",
                did_you_mean(name, self.entries.iter().map(|entry| entry.id.as_str()))
            ),
            [one, other, ..] => bail!("{name} fits {} and {}; use the id", one.id, other.id),
        }
    }

    fn overrides_by_id(&self) -> Result<BTreeMap<&str, &Override>> {
        let (roster, mut found) = (self.roster()?, BTreeMap::new());
        for set in &self.overrides {
            let entry = self
                .find_in(roster.as_ref(), &set.student)
                .context("an override cannot be applied, so correct the file for --override")?;
            if found.insert(entry.id.as_str(), set).is_some() {
                bail!("{} has two overrides; keep only one", entry.id);
            }
        }
        Ok(found)
    }

    /// Returns the final score for each record, and a description of its adjustment, if any.
    pub fn adjust(&self, records: &[Score]) -> Result<(Vec<Score>, Vec<Option<String>>)> {
        let (roster, overrides) = (self.roster()?, self.overrides_by_id()?);
        let adjust = |record: &Score| {
            let mut score = record.clone();
            if score.points + score.extra <= 0.0 && score.worth > 0 && !score.needs_a_person() {
                score
                    .flags
                    .push("no test passes; check that the right files were handed in".into());
            }
            let entry = self.entries.iter().find(|entry| entry.id == score.id);
            score.notes.extend(entry.iter().flat_map(|entry| entry.notes.clone()));
            score.flags.extend(entry.iter().flat_map(|entry| entry.flags.clone()));
            let late = entry.and_then(|e| roster.as_ref()?.students.get(&e.row?)?.late_days);
            let adjustment = match overrides.get(record.id.as_str()) {
                Some(set) => Some(set.apply(&mut score)),
                None => late.and_then(|days| self.deduct(days, &mut score)),
            };
            score.notes.splice(..0, adjustment.clone());
            (score, adjustment)
        };
        Ok(records.iter().map(adjust).unzip())
    }

    fn deduct(&self, days: f64, score: &mut Score) -> Option<String> {
        let percent = (days * f64::from(self.late_penalty.unwrap_or(LATE_PENALTY))).min(100.0);
        if percent <= 0.0 || score.result != GradingResult::Graded {
            return None;
        }
        for points in [&mut score.points, &mut score.extra] {
            *points = sum::round(*points * (100.0 - percent) / 100.0);
        }
        let unit = if days > 1.0 { "days" } else { "day" };
        let note = format!("{days} {unit} late, which costs {percent}% of the points");
        if percent >= 100.0 {
            score.flags.push("no points are left after the late days; check the roster".into());
        }
        Some(note)
    }

    /// Writes all reports for these records. Returns the final scores.
    pub fn publish(&self, out: &Path, records: &[Score], say: &dyn Fn(&str)) -> Result<Vec<Score>> {
        let (scores, adjustments) = self.adjust(records)?;
        self.save(out)?;
        report::write(out, &scores)?;
        let scored = |entry: &Entry| scores.iter().find(|score| score.id == entry.id);
        let rows: Vec<_> = self.entries.iter().filter_map(|e| Some((e, scored(e)?))).collect();
        let roster = self.roster()?;
        let platform = roster.as_ref().and_then(|roster| roster.platform);
        let download = Download::of(roster.as_ref(), self.entries.iter().map(|e| &e.upload));
        record::write(&out.join("feedback.zip"), report::feedback::archive(&rows, download)?)?;
        if let Some(roster) = roster {
            let title = roster.points_title(self.column.as_deref())?;
            let rows: Vec<_> =
                rows.iter().filter_map(|(e, score)| Some((e.row?, *score))).collect();
            let sheet = roster.filled(&title, &rows);
            // Blackboard expects this extension for a file with tabs.
            let tabs = platform == Some(Platform::Blackboard) && sheet.delimiter == b'\t';
            let name = if tabs { "roster.xls" } else { "roster.csv" };
            record::write(&out.join(name), sheet.render()?)?;
            say(&format!("{name} has the points in the column {title:?}.\n"));
        }
        say(&regrade::log_changes(out, &scores, &adjustments)?);
        for score in scores.iter().filter(|score| score.needs_a_person()) {
            say(&format!("review: {}: {}\n", score.id, score.reasons().join("; ")));
        }
        Ok(scores)
    }
}

impl Override {
    /// Sets the points. A person has decided, so the reasons for a review become notes.
    fn apply(&self, score: &mut Score) -> String {
        score.notes.extend(score.reasons());
        score.flags.clear();
        if self.points > f64::from(score.worth) {
            score.flags.push(format!("the override exceeds {} points; check it", score.worth));
        } else if score.points > self.points {
            score.notes.push(format!("the tests gave {:.2} points", score.points));
        }
        (score.points, score.extra) = (sum::round(self.points), 0.0);
        score.result = GradingResult::Graded;
        format!("the instructor set the points to {:.2}: {}", self.points, self.reason)
    }
}

fn read_overrides(path: &Path) -> Result<Vec<Override>> {
    let titles = [&roster::titles()[..], POINTS, &["reason", "comment"]];
    let sheet = Sheet::read(path, &titles.concat())?;
    let [Some(student), Some(points), Some(reason)] = titles.map(|t| sheet.column(t)) else {
        bail!("the table needs the columns `student`, `points` and `reason`");
    };
    let parse = |row: &Vec<String>| {
        let [student, points, reason] = [student, points, reason].map(|at| row[at].trim());
        if student.is_empty() {
            bail!("the row {:?} has no student; add one", row.join(","));
        }
        // "+1" looks like a bonus, but would set the total to 1.
        let Some(points) = number(points).filter(|_| !points.starts_with(['+', '-'])) else {
            bail!(
                "{points:?} in the row of {student} is not a score; write the total, such as 7.5"
            );
        };
        if reason.is_empty() {
            bail!("the row of {student} has no reason; add one");
        }
        Ok(Override { student: student.into(), points, reason: reason.into() })
    };
    sheet.rows.iter().map(parse).collect()
}
