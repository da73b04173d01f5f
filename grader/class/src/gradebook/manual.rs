//! Points by hand: overrides, which replace the points of the tests, and additions.
//!
//! Both are tables with a student, points and a reason. They name students as rosters do. A row
//! counts only if it fits exactly one student or group.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, bail, ensure};
use grader::model::suggest::did_you_mean;
use serde::{Deserialize, Serialize};

use crate::exam;
use crate::inbox::Entry;
use crate::roster::columns::{self, GROUP, Identity, POINTS};
use crate::roster::sheet::{Sheet, fold, number};
use crate::roster::{Owner, Roster, agree};
use crate::text::tame;

const REASON: &[&str] = &["reason", "comment"];

/// The kinds of tables.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Kind {
    Override,
    Addition,
}

/// A word in the table of overrides that ends a review without setting the points.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Word {
    /// The grader's number counts, as long as it equals the row's points.
    Accept,
    /// The cell stays as the platform has it.
    Keep,
}

/// A row of such a table.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(super) struct Manual {
    /// The name of the student or group, or else the first key.
    pub student: String,
    /// True if `student` comes from columns for first and last names, so that it is not a key.
    #[serde(default)]
    is_name: bool,
    /// The other cells that identify the student.
    #[serde(default)]
    keys: Vec<String>,
    pub points: f64,
    /// The 10 in `7.5 of 10`.
    #[serde(default)]
    pub out_of: Option<f64>,
    #[serde(default)]
    pub word: Option<Word>,
    pub reason: String,
    /// True if the points of an addition are not entered yet.
    #[serde(default)]
    pub is_blank: bool,
    /// The name of the row's [`Table`], or of the file with the overrides.
    #[serde(default)]
    pub table: String,
}

impl Manual {
    /// Returns all cells that identify the student.
    pub(crate) fn name(&self) -> String {
        [std::slice::from_ref(&self.student), &self.keys].concat().join(", ")
    }

    /// Returns the points and the reason, such as `` `7.5 of 10,Appeal` ``.
    pub(crate) fn text(&self) -> String {
        let points = match (self.word, self.out_of) {
            _ if self.is_blank => String::new(),
            (Some(Word::Keep), _) => "keep".to_owned(),
            (Some(Word::Accept), _) => format!("accept {:.2}", self.points),
            (None, Some(most)) => format!("{} of {most}", self.points),
            (None, None) => self.points.to_string(),
        };
        format!("`{points},{}`", self.reason)
    }
}

/// A table for `--add`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(super) struct Table {
    /// The file's name, with as many of its folders as it takes to tell it from the other tables.
    pub name: String,
    /// True if the file is in the folder of an exam.
    pub is_exam: bool,
    /// The exam's kinds of questions, if they are known.
    pub kinds: Option<Vec<String>>,
}

/// Reads the tables for `--add`. Returns them, and all their rows.
pub(super) fn read_additions(paths: &[PathBuf]) -> Result<(Vec<Table>, Vec<Manual>)> {
    // A pipe has no real path.
    let real: Vec<PathBuf> =
        paths.iter().map(|path| path.canonicalize().unwrap_or(path.clone())).collect();
    let (mut tables, mut additions) = (Vec::new(), Vec::new());
    for (path, real_path) in paths.iter().zip(&real) {
        let name = shortest_name(real_path, &real);
        let rows = read(path, Kind::Addition)?;
        additions.extend(rows.into_iter().map(|row| Manual { table: name.clone(), ..row }));
        let kinds = [path, real_path].iter().find_map(|path| exam::kinds(path.parent()?));
        tables.push(Table { name, is_exam: kinds.is_some(), kinds });
    }
    Ok((tables, additions))
}

/// Returns the shortest end of `path` that no other path has.
fn shortest_name(path: &Path, all: &[PathBuf]) -> String {
    let mut ends = path.ancestors().skip(1).filter_map(|folder| path.strip_prefix(folder).ok());
    let unique = ends.find(|end| all.iter().all(|other| other == path || !other.ends_with(end)));
    unique.unwrap_or(path).to_string_lossy().into_owned()
}

/// Separates the exams in rows that version 0.1.16 has saved. It called each of their tables
/// `points.csv`, but a row's reason is the name of its exam's folder. Returns the tables.
pub(super) fn separate_exams(additions: &mut [Manual]) -> Vec<Table> {
    let rows: Vec<&mut Manual> = additions.iter_mut().filter(|r| r.table == exam::POINTS).collect();
    let students: BTreeSet<&String> = rows.iter().map(|row| &row.student).collect();
    // One exam has one row for each student.
    if students.len() == rows.len() {
        return Vec::new();
    }
    let mut names = BTreeSet::new();
    for row in rows {
        row.table = format!("{}/{}", row.reason, exam::POINTS);
        names.insert(row.table.clone());
    }
    names.into_iter().map(|name| Table { name, is_exam: true, kinds: None }).collect()
}

pub(super) fn read(path: &Path, kind: Kind) -> Result<Vec<Manual>> {
    let what = if kind == Kind::Override { "overrides" } else { "added points" };
    let rows = Sheet::read(path, &titles()).and_then(|sheet| parse(&sheet, kind));
    let rows = rows.with_context(|| format!("the {what} in {} cannot be used", path.display()))?;
    Ok(rows.into_iter().map(|row| Manual { table: file_name(path), ..row }).collect())
}

pub(super) fn file_name(path: &Path) -> String {
    path.file_name().unwrap_or_default().to_string_lossy().into_owned()
}

pub(super) fn titles() -> Vec<&'static str> {
    [&columns::titles()[..], GROUP, POINTS, REASON].concat()
}

pub(super) fn parse(sheet: &Sheet, kind: Kind) -> Result<Vec<Manual>> {
    let who = [&columns::titles()[..], GROUP].concat();
    let [Some(_), Some(points), Some(reason)] = [&who, POINTS, REASON].map(|t| sheet.column(t))
    else {
        bail!("the table needs the columns `student`, `points` and `reason`");
    };
    let (identity, group) = (Identity::of(sheet), sheet.column(GROUP));
    let parse = |row: &Vec<String>| {
        let mut texts = vec![identity.name(row)];
        texts.extend(identity.keys(row).into_iter().map(str::to_owned));
        texts.retain(|text| !text.is_empty());
        let student = match group.map(|at| row[at].trim()) {
            _ if !texts.is_empty() => texts.remove(0),
            Some(group) if !group.is_empty() => format!("group {group}"),
            _ => bail!("the row {:?} has no student; add one", row.join(",")),
        };
        let (cell, reason) = (row[points].trim(), row[reason].trim().to_owned());
        let accepted = cell.to_lowercase().strip_prefix("accept").and_then(number);
        let word = accepted.map(|_| Word::Accept).or((fold(cell) == "keep").then_some(Word::Keep));
        let (points, out_of) = match kind {
            Kind::Override if word.is_some() => (accepted.unwrap_or(0.0), None),
            Kind::Override => total(cell).with_context(|| {
                format!("{cell:?} in the row of {student} is not a score; write the total, such as 7.5 of 10, or `accept` with the number in the review, or `keep`, or add points with --add")
            })?,
            Kind::Addition if cell.is_empty() => (0.0, None),
            Kind::Addition => number(cell).map(|points| (points, None)).with_context(|| {
                format!("{cell:?} in the row of {student} is not a number of points; write a number such as 2 or -1")
            })?,
        };
        ensure!(!reason.is_empty(), "the row of {student} has no reason; add one");
        Ok(Manual {
            student,
            is_name: identity.is_joined(row),
            keys: texts,
            points,
            out_of,
            word,
            reason,
            is_blank: cell.is_empty(),
            table: String::new(),
        })
    };
    sheet.rows.iter().map(parse).collect()
}

/// Parses `7.5`, `7.5 of 10` or `7.5/10`.
fn total(cell: &str) -> Option<(f64, Option<f64>)> {
    // "+1" looks like a bonus, but would set the total to 1.
    if !cell.starts_with(|c: char| c.is_numeric() || ".,".contains(c)) {
        return None;
    }
    match ["out of", "of", "/"].iter().find_map(|word| cell.split_once(word)) {
        Some((points, most)) => Some((number(points)?, Some(number(most)?))),
        None => Some((number(cell)?, None)),
    }
}

/// The entries of one student, or of the members of a group.
type Team<'a> = Vec<&'a Entry>;

/// Finds the entries that a text names.
pub(super) struct Directory<'a, 'r> {
    entries: &'a [Entry],
    roster: Option<&'r Roster>,
    by_row: BTreeMap<usize, &'a Entry>,
}

impl<'a, 'r> Directory<'a, 'r> {
    pub(crate) fn new(entries: &'a [Entry], roster: Option<&'r Roster>) -> Self {
        let by_row = entries.iter().filter_map(|entry| Some((entry.row?, entry))).collect();
        Directory { entries, roster, by_row }
    }

    /// Returns everybody with this id in the reports, this file, or this key, name or group.
    pub(crate) fn fits(&self, text: &str) -> Vec<Team<'a>> {
        let owners = self.roster.map(|roster| roster.fits(text)).unwrap_or_default();
        let with = |field: fn(&Entry) -> &str| -> Team<'a> {
            self.entries.iter().filter(|entry| !text.is_empty() && field(entry) == text).collect()
        };
        // The grader's own tables put an apostrophe before an id that looks like a formula.
        let tamed =
            self.entries.iter().filter(|e| text.starts_with('\'') && tame(&e.id) == text).collect();
        let mut teams =
            [self.teams(&owners), vec![with(|e| &e.id), with(|e| &e.upload), tamed]].concat();
        teams.retain(|team| !team.is_empty());
        if teams.is_empty() {
            teams.extend(self.renamed(text).map(|entry| vec![entry]));
        }
        teams
    }

    /// Returns the entry of the student who had this id in the reports, before a change of name.
    pub(crate) fn renamed(&self, id: &str) -> Option<&'a Entry> {
        self.by_row.get(&self.roster?.renamed(id)?).copied()
    }

    fn teams(&self, owners: &[Owner]) -> Vec<Team<'a>> {
        let team = |owner: &Owner| {
            let mut team: Team<'a> =
                owner.rows.iter().filter_map(|row| self.by_row.get(row).copied()).collect();
            team.sort_by_key(|entry| &entry.id);
            team
        };
        owners.iter().map(team).collect()
    }

    /// Returns the entries that a row of a table is meant for.
    pub(crate) fn of(&self, row: &Manual) -> Result<Team<'a>> {
        self.only(&row.name(), self.candidates(row))
    }

    /// Returns all students and groups that a row of a table could be meant for.
    pub(crate) fn candidates(&self, row: &Manual) -> Vec<Team<'a>> {
        let mut fitting = vec![match self.roster {
            Some(roster) if row.is_name => self.teams(&roster.named(&row.student)),
            _ => self.fits(&row.student),
        }];
        fitting.extend(row.keys.iter().map(|key| self.fits(key)));
        agree(&fitting)
    }

    /// Returns the only candidate. The error names all of them.
    pub(crate) fn only(&self, name: &str, mut candidates: Vec<Team<'a>>) -> Result<Team<'a>> {
        let ids =
            |team: &Team<'a>| Vec::from_iter(team.iter().map(|e| e.id.as_str())).join(" with ");
        match candidates.len() {
            1 => Ok(candidates.remove(0)),
            0 => bail!(
                "there is no submission {name}{}",
                did_you_mean(name, self.entries.iter().map(|entry| entry.id.as_str()))
            ),
            _ => bail!(
                "{name} fits {:.500}; use the id in the reports",
                Vec::from_iter(candidates.iter().map(ids)).join(" and ")
            ),
        }
    }
}
