//! Reads the list of students, and writes it back with their points.
//!
//! A roster is the export of a learning platform or a plain list. [`sheet`] handles encodings and
//! delimiters. This module finds the columns by their titles, so their order does not matter.
//! [`uploads`] parses the names in a platform's download, and [`attempts`] assigns these files to
//! students.
//!
//! Invariants:
//!
//! - Only the cells for points and feedback are written. Platforms need all others for the import.
//! - A student without a graded submission gets no number, so a platform never shows a zero that
//!   the instructor has not decided on.
//! - A name that fits several students identifies none of them.

pub(crate) mod attempts;
pub(crate) mod sheet;
pub(crate) mod uploads;

use std::collections::BTreeMap;

use anyhow::{Context, Result, bail};

use crate::record::{GradingResult, Score};
use sheet::{Sheet, fold, number};
use uploads::Platform;

/// The titles of columns that identify a student. The first one that exists appears in the id.
const KEYS: &[&str] = &[
    "username",
    "login",
    "sisloginid",
    "netid",
    "identifier",
    "id",
    "studentid",
    "userid",
    "idnumber",
    "studentnumber",
    "sisuserid",
    "email",
    "emailaddress",
];
const NAME: &[&str] = &["student", "fullname", "studentname", "name"];
const FIRST_NAME: &[&str] = &["firstname", "givenname"];
const LAST_NAME: &[&str] = &["lastname", "surname", "familyname"];
const LATE: &[&str] = &["latedays", "dayslate", "late"];
const EXTENSION: &[&str] = &["extension", "extensiondays"];
const FEEDBACK: &[&str] = &["feedbackcomments", "feedbacktolearner", "feedback"];
/// The titles of a column for points.
pub(crate) const POINTS: &[&str] = &["points", "grade", "score"];

/// Returns the titles of all columns that name a student.
pub(crate) fn titles() -> Vec<&'static str> {
    [KEYS, NAME, FIRST_NAME, LAST_NAME].concat()
}

/// A student in the roster.
#[derive(Debug)]
pub(crate) struct Student {
    /// The name and the first key, such as `Zoë Müller (zoe)`.
    pub label: String,
    /// The values that identify the student, in lower case.
    pub keys: Vec<String>,
    /// The folded name, in both orders.
    pub names: Vec<String>,
    /// The number in the file names of Canvas or Moodle.
    pub number: String,
    /// The folded name of the student's group, or an empty string.
    pub group: String,
    /// The started late days beyond an extension, if the roster states them.
    pub late_days: Option<f64>,
}

/// The students of a class.
#[derive(Debug)]
pub(crate) struct Roster {
    sheet: Sheet,
    /// The platform that exported the roster.
    pub platform: Option<Platform>,
    /// The students, by their rows.
    pub students: BTreeMap<usize, Student>,
}

impl Roster {
    /// Finds the students in a table.
    pub fn new(sheet: Sheet) -> Result<Self> {
        let has = |titles: &[&str]| sheet.columns(titles).len() == titles.len();
        let platform = if has(&["id", "sisloginid"]) || has(&["student", "id", "section"]) {
            Some(Platform::Canvas)
        } else if has(&["identifier", "grade"]) {
            Some(Platform::Moodle)
        } else {
            let marked = sheet.header.iter().any(|title| title.contains("[Total Pts:"));
            (marked || has(&["username", "lastaccess"])).then_some(Platform::Blackboard)
        };
        let students = students(&sheet, platform)?;
        if students.is_empty() {
            bail!("it lists no students; export it again");
        }
        Ok(Roster { sheet, platform, students })
    }

    /// Returns the rows of the students for which `fits` returns true.
    pub fn rows(&self, fits: impl Fn(&Student) -> bool) -> Vec<usize> {
        self.students.iter().filter(|(_, student)| fits(student)).map(|(row, _)| *row).collect()
    }

    /// Returns the rows of the students with this key, or else with this name.
    pub fn find(&self, text: &str) -> Vec<usize> {
        let (key, name) = (text.trim().to_lowercase(), fold(text));
        let by_key = self.rows(|student| student.keys.contains(&key));
        if by_key.is_empty() { self.rows(|s| s.names.contains(&name)) } else { by_key }
    }

    /// Returns the title of the column for the points. The column may be new.
    pub fn points_title(&self, asked: Option<&str>) -> Result<String> {
        let header = &self.sheet.header;
        let assignments: Vec<&String> = header.iter().filter(|t| is_assignment(t)).collect();
        let fitting = match (asked, self.sheet.column(POINTS)) {
            (Some(asked), _) => {
                let fits = |title: &&String| {
                    let short = title.rsplit_once(['(', '[']).map_or("", |(short, _)| short);
                    let short = short.trim_start_matches("Assignment:");
                    [title, short].iter().any(|t| !t.is_empty() && fold(t) == fold(asked))
                };
                header.iter().filter(fits).collect()
            }
            (None, Some(column)) => vec![&header[column]],
            (None, None) => assignments.clone(),
        };
        match fitting[..] {
            [title] => Ok(title.clone()),
            [] if assignments.is_empty() => Ok(asked.unwrap_or("points").to_owned()),
            _ => bail!(
                "the roster's column for the points is unclear; name one of {assignments:?} with --column"
            ),
        }
    }

    /// Returns the roster with the `scores` of its rows in the column `title`.
    pub fn filled(&self, title: &str, scores: &[(usize, &Score)]) -> Sheet {
        let mut sheet = self.sheet.clone();
        let column = sheet.header.iter().position(|cell| cell == title).unwrap_or_else(|| {
            sheet.header.push(title.to_owned());
            sheet.rows.iter_mut().for_each(|row| row.push(String::new()));
            sheet.header.len() - 1
        });
        let (feedback, own_maximum) = (sheet.column(FEEDBACK), sheet.column(&["maximumgrade"]));
        let maximum = maximum(&sheet, column);
        for (row, score) in scores {
            let cells = &mut sheet.rows[*row];
            if score.result == GradingResult::Graded {
                let limit = own_maximum.and_then(|at| number(&cells[at]));
                let scale = limit.or(maximum).filter(|most| *most > 0.0 && score.worth > 0);
                let scale = scale.map_or(1.0, |most| most / f64::from(score.worth));
                // Moodle ignores a grade above the maximum.
                let points = ((score.points + score.extra) * scale).min(limit.unwrap_or(f64::MAX));
                let comma =
                    own_maximum.map_or(sheet.delimiter == b';', |at| cells[at].contains(','));
                cells[column] = format!("{points:.2}").replace('.', if comma { "," } else { "." });
            }
            // Keep a comment that a person wrote.
            let ours = |cell: &str| cell.trim().is_empty() || cell.starts_with(COMMENT);
            if let Some(at) = feedback.filter(|at| ours(&cells[*at])) {
                cells[at] = comment(score);
            }
        }
        sheet
    }
}

/// The start of the comments that the grader writes.
const COMMENT: &str = "Grader: ";

fn comment(score: &Score) -> String {
    let points = match score.result {
        GradingResult::Graded => format!("{:.2} of {} points", score.points, score.worth),
        _ => "not graded".to_owned(),
    };
    let parts = [vec![points], score.reasons(), score.notes.clone()].concat();
    // Platforms show comments as HTML, and the text contains names from the submission.
    format!("{COMMENT}{}.", parts.join("; ")).replace('<', "&lt;")
}

/// Returns true for `Lab (17)` of Canvas, `Lab (Real)` of Moodle, and Blackboard's
/// `Lab [Total Pts: 8 Score] |17`. Columns with totals do not count.
fn is_assignment(title: &str) -> bool {
    let id = title.trim().strip_suffix(')').and_then(|rest| rest.rsplit_once('('));
    id.is_some_and(|(name, id)| id.parse::<u64>().is_ok() || id == "Real" && name.contains(':'))
        || title.contains("[Total Pts:") && !title.contains("[Total Pts: up to")
}

/// Returns the points that a column of Blackboard or Canvas is worth.
fn maximum(sheet: &Sheet, column: usize) -> Option<f64> {
    let text = match sheet.header[column].split_once("[Total Pts:") {
        Some((_, rest)) if rest.contains("Percentage") => "100",
        Some((_, rest)) => rest.split_whitespace().next()?,
        None => {
            let is_maximum = |row: &&Vec<String>| row.iter().any(|c| fold(c) == "pointspossible");
            &sheet.rows.iter().find(is_maximum)?[column]
        }
    };
    // In "1,000" and "1,000.00", the comma separates thousands.
    let grouped = text.split_once(',').is_some_and(|(_, rest)| rest.trim().len() > 2);
    number(&text.replace(',', if grouped { "" } else { "." }))
}

fn students(sheet: &Sheet, platform: Option<Platform>) -> Result<BTreeMap<usize, Student>> {
    let key_columns = sheet.columns(KEYS);
    let id: &[&str] = if platform == Some(Platform::Moodle) { &["identifier"] } else { &["id"] };
    let titles =
        [NAME, FIRST_NAME, LAST_NAME, id, &["group", "team"], LATE, EXTENSION, &["status"]];
    let columns = titles.map(|titles| sheet.column(titles));
    let mut students = BTreeMap::new();
    for (row, cells) in sheet.rows.iter().enumerate() {
        let [name, first, last, id, group, late, extension, status] =
            columns.map(|column| column.map_or("", |at| cells[at].trim()));
        let name = match (first, last) {
            ("", _) if !name.is_empty() => name.to_owned(),
            (_, "") => format!("{first} {name}"),
            _ => format!("{first} {last}"),
        };
        let name = name.split_whitespace().collect::<Vec<_>>().join(" ");
        let keys: Vec<&str> =
            key_columns.iter().map(|at| cells[*at].trim()).filter(|key| !key.is_empty()).collect();
        let label = match (name.as_str(), keys.first()) {
            (name, None) if ["", "total", "sum", "average"].contains(&&*fold(name)) => continue,
            // Canvas has rows for the maximum points and for a test student.
            ("Student, Test", _) => continue,
            _ if platform == Some(Platform::Canvas) && id.is_empty() => continue,
            ("", Some(key)) => (*key).to_owned(),
            (name, Some(key)) => format!("{name} ({key})"),
            (name, None) => name.to_owned(),
        };
        let mailboxes = keys.iter().copied().chain([&*name]).filter_map(|key| key.split_once('@'));
        let keys = keys.iter().copied().chain(mailboxes.map(|(user, _)| user));
        let turned =
            name.match_indices([' ', ',']).map(|(at, _)| [&name[at..], &name[..at]].join(" "));
        let names = turned.chain([name.clone()]).map(|name| fold(&name));
        let extension = days(extension, &label)?.unwrap_or(0.0);
        let late = days(late, &label)?.or_else(|| moodle_days(status));
        let student = Student {
            keys: keys.map(str::to_lowercase).collect(),
            names: names.filter(|name| !name.is_empty()).collect(),
            number: id.trim_start_matches(|c: char| !c.is_ascii_digit()).to_owned(),
            group: fold(group),
            late_days: late.map(|late| (late - extension).ceil().max(0.0)),
            label,
        };
        students.insert(row, student);
    }
    Ok(students)
}

fn days(cell: &str, student: &str) -> Result<Option<f64>> {
    if matches!(cell, "" | "-") {
        return Ok(None);
    }
    let days = number(cell.trim_end_matches("days").trim_end_matches("day"));
    days.filter(|days| *days >= 0.0).map(Some).with_context(|| {
        format!(
            "{cell:?} in the row of {student} is not a number of days; write a number such as 2"
        )
    })
}

/// Parses a status such as `Submitted for grading - 1 day 3 hours late`.
fn moodle_days(status: &str) -> Option<f64> {
    let delay = status.split('-').find_map(|part| part.trim().strip_suffix("late"))?;
    let words: Vec<&str> = delay.split_whitespace().collect();
    let days = |pair: &[&str]| {
        let per_day = match pair.get(1)?.trim_end_matches('s') {
            "year" => 1.0 / 365.0,
            "day" => 1.0,
            "hour" => 24.0,
            "min" => 1_440.0,
            "sec" => 86_400.0,
            _ => return None,
        };
        Some(number(pair[0])? / per_day)
    };
    words.chunks(2).map(days).sum()
}
