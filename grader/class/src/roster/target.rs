//! Finds the column for the points and its scale, and writes the roster back.
//!
//! The written roster is meant for an import. It keeps the columns by which the platform knows its
//! students, and this assignment. The grades of other assignments are left out, because an import
//! would restore them as they were at the time of the export.

use std::collections::BTreeMap;

use anyhow::{Result, bail};

use super::Roster;
use super::columns::{self, END_OF_LINE, FEEDBACK, POINTS, STATUS, assignment, has_grades};
use super::sheet::{Sheet, fold, number};
use super::uploads::Platform;
use crate::text::BOM;

/// The start of the comments that the grader writes.
const COMMENT: &str = "Grader: ";

/// The columns of an import into Canvas. Each other column would become a new assignment.
const CANVAS: &[&str] = &[
    "student",
    "lastname",
    "firstname",
    "id",
    "sisuserid",
    "sisloginid",
    "integrationid",
    "rootaccount",
    "section",
];
/// The columns of an import into Blackboard. Each other column would become a new one there.
const BLACKBOARD: &[&str] = &[
    "lastname",
    "firstname",
    "username",
    "studentid",
    "lastaccess",
    "availability",
    "childcourseid",
    "gradingnotes",
    "notesformat",
    "feedbacktolearner",
    "feedbackformat",
];
/// The columns of an import into Brightspace, which allows no names or addresses.
const BRIGHTSPACE: &[&str] = &["orgdefinedid", "username", END_OF_LINE];

/// The column for the points.
#[derive(Debug)]
pub(crate) struct Target {
    pub title: String,
    /// The index of the column, or `None` if it is new.
    column: Option<usize>,
    /// The maximum that the roster states. It is above 0.
    pub maximum: Option<f64>,
    /// True if the platform has a maximum for this column, whether or not the roster states it.
    pub needs_scale: bool,
    /// True if the platform ignores a grade above the maximum.
    pub is_capped: bool,
}

/// The result of one student.
pub(crate) struct Mark {
    /// The number for the column. Without it, the cell stays as it is.
    pub points: Option<f64>,
    /// The text for the column of comments. Without it, that cell stays as it is.
    pub comment: Option<String>,
}

impl Roster {
    /// Finds the column with this title, or else the only one that could be meant.
    pub(crate) fn target(&self, asked: Option<&str>) -> Result<Target> {
        let header = &self.sheet.header;
        let plain = match self.platform {
            Some(Platform::Gradescope) => self.sheet.column(&["totalscore"]),
            _ => self.sheet.column(POINTS),
        };
        let is_assignment = |at: &usize| {
            assignment(&header[*at]).is_some()
                || self.platform == Some(Platform::Moodle) && plain == Some(*at)
        };
        let assignments: Vec<usize> = (0..header.len()).filter(is_assignment).collect();
        let fitting = match (asked, plain) {
            (Some(asked), _) => {
                let fits = |at: &usize| {
                    let title = header[*at].as_str();
                    let short = title.rsplit_once(['(', '（', '[']).map(|(short, _)| short);
                    let names = [Some(title), short, assignment(title)];
                    names.iter().flatten().any(|name| !name.is_empty() && fold(name) == fold(asked))
                };
                (0..header.len()).filter(fits).collect()
            }
            (None, Some(column)) => vec![column],
            (None, None) => assignments.clone(),
        };
        let is_converted = |title: &String| {
            ["(Percentage)", "(Letter)"].iter().any(|end| title.trim().ends_with(end))
        };
        let (column, title) = match fitting[..] {
            [at] => (Some(at), header[at].clone()),
            [] if assignments.is_empty() && header.iter().any(is_converted) => bail!(
                "the roster has its grades as percentages or letters, but an import needs points; export it from Moodle with the display type \"Real\""
            ),
            [] if assignments.is_empty() => {
                let is_brightspace = self.platform == Some(Platform::Brightspace);
                let ending = if is_brightspace { " Points Grade" } else { "" };
                (None, format!("{}{ending}", asked.unwrap_or("points")))
            }
            _ => bail!(
                "the roster's column for the points is unclear; name one of {:?} with --column",
                assignments.iter().map(|at| &header[*at]).collect::<Vec<_>>()
            ),
        };
        let has_maximum = self.maximum_column().is_some();
        Ok(Target {
            maximum: self.maximum(column).filter(|most| *most > 0.0),
            needs_scale: has_maximum
                || column.is_some() && (self.platform.is_some() || has_grades(&title)),
            is_capped: has_maximum && self.platform != Some(Platform::Gradescope),
            title,
            column,
        })
    }

    /// Returns the column in which Moodle and Gradescope repeat the maximum for each student.
    fn maximum_column(&self) -> Option<usize> {
        let is_gradescope = self.platform == Some(Platform::Gradescope);
        self.sheet.column(if is_gradescope { &["maxpoints"] } else { &["maximumgrade"] })
    }

    fn maximum(&self, column: Option<usize>) -> Option<f64> {
        if let Some(at) = self.maximum_column() {
            let cells = self.students.keys().map(|row| self.sheet.rows[*row][at].trim());
            let mut all = cells.filter(|cell| !cell.is_empty()).map(amount);
            let first = all.next()?;
            return first.filter(|_| all.all(|other| other == first));
        }
        let title = &self.sheet.header[column?];
        match title.split_once("[Total Pts:").or_else(|| title.split_once("MaxPoints:")) {
            Some((_, rest)) if rest.contains("Percentage]") => Some(100.0),
            Some((_, rest)) => {
                amount(rest.split(|c: char| c.is_alphabetic() || "]>".contains(c)).next()?)
            }
            None => amount(&columns::maximum_row(&self.sheet)?[column?]),
        }
    }

    /// Returns true if the instructor has excused a student on the platform.
    pub(crate) fn is_excused(&self, target: &Target, row: usize) -> bool {
        let cell = target.column.map(|at| fold(&self.sheet.rows[row][at]));
        matches!(cell.as_deref(), Some("ex" | "excused" | "exempt"))
    }

    /// Returns the mark that a student already has. A platform's placeholder is not a mark.
    pub(crate) fn mark(&self, target: &Target, row: usize) -> Option<&str> {
        let cells = &self.sheet.rows[row];
        // Blackboard writes `Needs Grading(80.00)` if a graded attempt came before the new one.
        let cell = cells[target.column?].trim().trim_start_matches("Needs Grading");
        let cell = cell.trim_matches([' ', '(', ')']);
        // Gradescope's total is a sum, so it may be 0 before anything is graded.
        let is_empty_sum = number(cell) == Some(0.0)
            && self.sheet.column(STATUS).is_some_and(|at| fold(&cells[at]) == "ungraded");
        let is_blank = ["", "na", "nan", "null", "needsgrading", "needsmarking", "inprogress"]
            .contains(&&*fold(cell));
        (!is_blank && !is_empty_sum).then_some(cell)
    }

    /// Returns true if the written roster has this column.
    fn keeps(&self, target: &Target, at: usize) -> bool {
        let title = &self.sheet.header[at];
        target.column == Some(at)
            || match self.platform {
                Some(Platform::Canvas) => CANVAS.contains(&&*fold(title)),
                Some(Platform::Blackboard) => BLACKBOARD.contains(&&*fold(title)),
                Some(Platform::Brightspace) => BRIGHTSPACE.contains(&&*fold(title)),
                _ => !has_grades(title),
            }
    }

    /// Returns the title and the use of each column.
    pub(crate) fn uses(&self, target: Option<&Target>) -> Vec<(&str, String)> {
        let describe = |(at, purpose): (usize, Option<&str>)| {
            let purpose = match purpose {
                _ if target.is_some_and(|t| t.column == Some(at)) => "gets the points",
                None if self.maximum_column() == Some(at) => "the scale",
                purpose => purpose.unwrap_or("not used"),
            };
            let left_out = target.is_some_and(|target| !self.keeps(target, at));
            let more = if left_out { "; not written back" } else { "" };
            (self.sheet.header[at].as_str(), format!("{purpose}{more}"))
        };
        columns::uses(&self.sheet).into_iter().enumerate().map(describe).collect()
    }

    /// Returns the unused columns that seem to be about lateness, and that have entries.
    pub(crate) fn near_misses(&self, target: Option<&Target>) -> Vec<&str> {
        let (uses, is_by_hand) =
            (columns::uses(&self.sheet), columns::is_kept_for_lateness(&self.sheet));
        let is_miss = |(at, title): &(usize, &String)| {
            let cells = || self.students.keys().map(|row| self.sheet.rows[*row][*at].trim());
            // Canvas and Brightspace name their totals after the instructor's categories.
            let is_total =
                [" Score", " Points", " Grade", "ator"].iter().any(|e| title.ends_with(e));
            uses[*at].is_none()
                && target.is_none_or(|target| target.column != Some(*at))
                && !has_grades(title)
                && !columns::is_section(title)
                && !(is_total && self.platform.is_some())
                && self.maximum_column() != Some(*at)
                && (columns::is_near_miss(title) && cells().any(|cell| !matches!(cell, "" | "-"))
                    || is_by_hand && cells().any(columns::is_number_or_date))
        };
        self.sheet.header.iter().enumerate().filter(is_miss).map(|(_, t)| t.as_str()).collect()
    }

    /// Returns the name of the written roster.
    pub(crate) fn file_name(&self) -> &'static str {
        // Blackboard expects this extension for a file with tabs.
        let tabs = self.platform == Some(Platform::Blackboard) && self.sheet.delimiter == b'\t';
        if tabs { "roster.xls" } else { "roster.csv" }
    }

    /// Renders the roster with the `marks` of its rows.
    pub(crate) fn filled(&self, target: &Target, marks: &BTreeMap<usize, Mark>) -> Result<Vec<u8>> {
        let Sheet { delimiter, header, rows } = &self.sheet;
        let mut kept: Vec<Option<usize>> =
            (0..header.len()).filter(|at| self.keeps(target, *at)).map(Some).collect();
        let column = kept.iter().position(|at| *at == target.column).unwrap_or_else(|| {
            let end = self.sheet.column(&[END_OF_LINE]);
            let at = kept.iter().position(|at| *at == end).unwrap_or(kept.len());
            kept.insert(at, None);
            at
        });
        let pick = |cells: &Vec<String>| -> Vec<String> {
            kept.iter().map(|at| at.map(|at| cells[at].clone()).unwrap_or_default()).collect()
        };
        let mut sheet = Sheet {
            delimiter: *delimiter,
            header: pick(header),
            rows: rows.iter().map(pick).collect(),
        };
        sheet.header[column].clone_from(&target.title);
        let (feedback, maximum) = (sheet.column(FEEDBACK), self.maximum_column());
        for (row, Mark { points, comment }) in marks {
            let cells = &mut sheet.rows[*row];
            if let Some(points) = points {
                let comma = maximum.map_or(*delimiter == b';', |at| rows[*row][at].contains(','));
                cells[column] = format!("{points:.2}").replace('.', if comma { "," } else { "." });
            }
            // Keep a comment that a person wrote.
            let ours = |cell: &str| cell.trim().is_empty() || cell.starts_with(COMMENT);
            if let Some((at, comment)) =
                feedback.filter(|at| ours(&cells[*at])).zip(comment.as_ref())
            {
                // Platforms show comments as HTML, and the text contains names from the submission.
                cells[at] = format!("{COMMENT}{comment}.").replace('<', "&lt;");
            }
        }
        sheet.rows.retain(|row| row.iter().any(|cell| !cell.is_empty()));
        let mut bytes = sheet.render(&sheet.columns(&[FEEDBACK, &["gradingnotes"]].concat()))?;
        // Canvas takes the byte-order mark for the start of the first title, and refuses a quote there.
        let (title, is_canvas) = (&sheet.header[0], self.platform == Some(Platform::Canvas));
        let quoted = format!("{BOM}\"{title}\"");
        if is_canvas
            && CANVAS.contains(&&*fold(title))
            && !title.contains([',', ';'])
            && bytes.starts_with(quoted.as_bytes())
        {
            bytes.splice(..quoted.len(), format!("{BOM}{title}").into_bytes());
        }
        Ok(bytes)
    }
}

/// Parses a maximum such as `10,5`, `1,000` or `1.000,00`. `1.000` has two meanings, so it fails.
fn amount(text: &str) -> Option<f64> {
    let text = text.replace(|c: char| c.is_whitespace() || "'’".contains(c), "");
    let Some(at) = text.rfind([',', '.']) else { return number(&text) };
    let (whole, end) = (text[..at].replace([',', '.'], ""), &text[at + 1..]);
    match (&text[at..=at], end.len()) {
        (",", 3) => number(&format!("{whole}{end}")),
        (_, 3) => None,
        _ => number(&format!("{whole}.{end}")),
    }
}
