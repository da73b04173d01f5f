//! Reads the list of students, and finds the students that a text names.
//!
//! A roster is the export of a learning platform or a plain list. From there to the gradebook:
//!
//! 1. [`sheet`] handles encodings and delimiters, and [`columns`] knows the titles.
//! 2. [`uploads`] parses the names in a platform's download.
//! 3. [`matching`] finds the student or group of each file, and [`attempts`] the files that count.
//! 4. [`late`] reads deadlines and delays.
//! 5. [`target`] finds the column for the points and its scale, and writes the roster back.
//!
//! Invariants:
//!
//! - A text has every meaning that fits: a key, a name or a group. No meaning wins over another, so
//!   a text that fits several students or groups identifies none of them.
//! - A student without a graded submission gets no number, so a platform never shows a zero that
//!   the instructor has not decided on.

pub(crate) mod attempts;
pub(crate) mod columns;
pub(crate) mod late;
pub(crate) mod matching;
pub(crate) mod sheet;
pub(crate) mod target;
pub(crate) mod uploads;

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Result, bail};

use columns::{CHANGEABLE, DELAY, EXTENSION, GROUP, Identity, LATE, STATUS, SUBMISSION, TIME};
use sheet::{Sheet, fold};
use uploads::Platform;

/// Rows of the roster.
pub(crate) type Rows = BTreeSet<usize>;

/// A student in the roster.
#[derive(Debug)]
pub(crate) struct Student {
    /// The name and the first key, such as `Zoë Müller (zoe)`.
    pub label: String,
    /// The name, or an empty string.
    name: String,
    /// The name of the student's group, or an empty string.
    pub group: String,
    /// The late days that the instructor has entered.
    pub late_days: Option<f64>,
    /// The days that the instructor has granted.
    pub extension: Option<f64>,
    /// The lateness that the platform reports, in minutes.
    pub late_minutes: Option<f64>,
    /// The time of the submission in the platform's words, or an empty string.
    pub time: String,
    /// The student's due date in Moodle's words, or an empty string.
    pub deadline: String,
    /// True if Moodle has granted an extension. The due date does not include it.
    pub is_extended: bool,
    /// True if Moodle lists the work as submitted. It then also says whether the work is late.
    pub is_submitted: bool,
    /// True if the student has uploaded files, but has not submitted them.
    pub is_draft: bool,
    /// Gradescope's id of the submission, or an empty string.
    pub submission: String,
    /// True if the roster describes submissions, but none of this student.
    pub is_absent: bool,
    /// True if the grade is locked or overridden in Moodle's gradebook, so that an import skips it.
    pub is_locked: bool,
}

impl Student {
    /// Returns the first key, or else the name.
    pub(crate) fn key(&self) -> &str {
        let rest = self.label.strip_prefix(&self.name).unwrap_or_default();
        rest.strip_prefix(" (").and_then(|key| key.strip_suffix(')')).unwrap_or(&self.label)
    }
}

/// Splits a [label](Student::label) into the name and the key, if it has both.
pub(crate) fn split_label(label: &str) -> Option<(&str, &str)> {
    label.strip_suffix(')')?.rsplit_once(" (")
}

/// A student or a group.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Owner {
    /// The rows of the students. There is at least one.
    pub rows: Rows,
    /// The name of the group, or an empty string.
    pub group: String,
}

impl Owner {
    fn student(row: usize) -> Self {
        Owner { rows: Rows::from([row]), group: String::new() }
    }
}

/// An index from a column's values to their rows.
#[derive(Debug, Default)]
struct Index(BTreeMap<String, Rows>);

impl Index {
    fn add(&mut self, value: String, row: usize) {
        if !value.is_empty() {
            self.0.entry(value).or_default().insert(row);
        }
    }

    fn rows(&self, value: &str) -> impl Iterator<Item = usize> + use<'_> {
        self.0.get(value).into_iter().flatten().copied()
    }
}

/// The students of a class.
#[derive(Debug)]
pub(crate) struct Roster {
    sheet: Sheet,
    /// The platform that exported the roster.
    pub platform: Option<Platform>,
    /// The students, by their rows.
    pub students: BTreeMap<usize, Student>,
    /// User names, ids and email addresses, in lower case.
    keys: Index,
    /// Folded names, with the last name at the start and at the end.
    names: Index,
    /// The numbers in the file names of Canvas or Moodle.
    numbers: Index,
    /// The ids of Gradescope's submissions. Partners have the same one.
    submissions: Index,
    /// User names on GitHub, in lower case.
    github: Index,
    /// The groups, by their folded names. `C` and `C++` are two groups with one folded name.
    groups: BTreeMap<String, Vec<Owner>>,
    /// The folded names of groups with adjacent numbers, by their spelling in Canvas's file names.
    canvas_spellings: BTreeMap<String, BTreeSet<String>>,
}

impl Roster {
    /// Finds the students in a table.
    pub(crate) fn new(sheet: Sheet) -> Result<Self> {
        let platform = columns::platform(&sheet);
        let mut roster = Roster {
            sheet: sheet.clone(),
            platform,
            students: BTreeMap::new(),
            keys: Index::default(),
            names: Index::default(),
            numbers: Index::default(),
            submissions: Index::default(),
            github: Index::default(),
            groups: BTreeMap::new(),
            canvas_spellings: BTreeMap::new(),
        };
        let identity = Identity::of(&sheet);
        let id: &[&str] =
            if platform == Some(Platform::Moodle) { &["identifier"] } else { &["id"] };
        let (github, deadline) = (columns::github(&sheet), columns::deadline(&sheet));
        let columns =
            [id, GROUP, LATE, EXTENSION, STATUS, DELAY, TIME, SUBMISSION, github, deadline]
                .map(|titles| sheet.column(titles));
        let facts = sheet.columns(&[TIME, DELAY, SUBMISSION].concat());
        let changeable = sheet.column(CHANGEABLE);
        let role = sheet.column(&["role"]).filter(|_| columns::is_classroom(&sheet));
        for (row, cells) in sheet.rows.iter().enumerate() {
            if role.is_some_and(|at| !["", "student"].contains(&&*fold(&cells[at]))) {
                continue;
            }
            let [id, group, late, extension, status, delay, time, submission, github, deadline] =
                columns.map(|column| column.map_or("", |at| cells[at].trim()));
            let (name, keys) = (identity.name(cells), identity.keys(cells));
            let label = match (name.as_str(), keys.first()) {
                (name, None) if ["", "total", "sum", "average"].contains(&&*fold(name)) => continue,
                // Canvas has rows for the maximum points and for a test student.
                ("Student, Test", _) => continue,
                ("Test Student", _) if platform == Some(Platform::Canvas) => continue,
                _ if platform == Some(Platform::Canvas) && id.is_empty() => continue,
                ("", Some(key)) => (*key).to_owned(),
                (name, Some(key)) => format!("{name} ({key})"),
                (name, None) => name.to_owned(),
            };
            let mailboxes = keys.iter().copied().chain([&*name]).filter_map(|k| k.split_once('@'));
            for key in keys.iter().copied().chain(mailboxes.map(|(user, _)| user)) {
                roster.keys.add(key.to_lowercase(), row);
            }
            for at in name.match_indices([' ', ',']).map(|(at, _)| at).chain([0]) {
                roster.names.add(fold(&[&name[at..], &name[..at]].join(" ")), row);
            }
            roster.numbers.add(id.trim_start_matches(|c: char| !c.is_ascii_digit()).into(), row);
            roster.submissions.add(submission.into(), row);
            roster.github.add(github.to_lowercase(), row);
            roster.join(group, row);
            let student = Student {
                late_days: late::days(late, &label)?,
                extension: late::days(extension, &label)?,
                late_minutes: late::gradescope_minutes(delay, &label)?
                    .or_else(|| late::moodle_minutes(status)),
                time: time.trim_start_matches('-').to_owned(),
                deadline: deadline.trim_start_matches('-').to_owned(),
                is_submitted: status.starts_with("Submitted for grading"),
                is_extended: status.contains("Extension granted"),
                is_draft: status.starts_with("Draft"),
                submission: submission.into(),
                is_absent: status.starts_with("No submission")
                    || !facts.is_empty()
                        && facts.iter().all(|at| matches!(cells[*at].trim(), "" | "-")),
                is_locked: changeable.is_some_and(|at| fold(&cells[at]) == "no"),
                group: group.to_owned(),
                label,
                name,
            };
            roster.students.insert(row, student);
        }
        if roster.students.is_empty() {
            bail!("it lists no students; export it again");
        }
        Ok(roster)
    }

    /// Adds a student to a group, which keeps the first spelling of its name.
    fn join(&mut self, group: &str, row: usize) {
        let folded = fold(group);
        if folded.is_empty() {
            return;
        }
        if folded.contains('-') {
            let spelling = folded.replace('-', "");
            self.canvas_spellings.entry(spelling).or_default().insert(folded.clone());
        }
        let similar = self.groups.entry(folded).or_default();
        let known = similar.iter().position(|o| o.group.to_lowercase() == group.to_lowercase());
        let at = known.unwrap_or_else(|| {
            similar.push(Owner { rows: Rows::new(), group: group.to_owned() });
            similar.len() - 1
        });
        similar[at].rows.insert(row);
    }

    /// Returns true if the instructor keeps a column for late days.
    pub(crate) fn has_late_days(&self) -> bool {
        self.sheet.column(LATE).is_some()
    }

    /// Returns true if the roster has a column for groups, even an empty one.
    pub(crate) fn has_groups(&self) -> bool {
        self.sheet.column(GROUP).is_some()
    }

    /// Returns true if the instructor keeps a column for extensions.
    pub(crate) fn has_extensions(&self) -> bool {
        self.sheet.column(EXTENSION).is_some()
    }

    /// Returns true if the roster has the column in which Moodle or Gradescope reports lateness.
    pub(crate) fn reports_lateness(&self) -> bool {
        self.sheet.column(&[STATUS, DELAY].concat()).is_some()
    }

    /// Returns the students with this name.
    pub(crate) fn named(&self, text: &str) -> Vec<Owner> {
        self.names.rows(&fold(text)).map(Owner::student).collect()
    }

    /// Returns the row of the student who had this label in an earlier export.
    ///
    /// The key is not enough, because a list may be numbered anew, and Moodle's numbers differ
    /// between assignments. So a word of the name must agree, and no other student may have
    /// that name.
    pub(crate) fn renamed(&self, label: &str) -> Option<usize> {
        let (name, key) = split_label(label)?;
        let [row] = self.keys.rows(&key.to_lowercase()).collect::<Vec<_>>()[..] else {
            return None;
        };
        let words = |name: &str| -> BTreeSet<String> {
            name.split([' ', ',', '-']).map(fold).filter(|word| !word.is_empty()).collect()
        };
        let is_similar = !words(name).is_disjoint(&words(&self.students[&row].name));
        let named = self.named(name);
        let is_anothers = !named.is_empty() && !named.contains(&Owner::student(row));
        (is_similar && !is_anothers).then_some(row)
    }

    /// Returns the groups with this name. `group 1` also names the group `1`.
    fn groups(&self, text: &str) -> Vec<Owner> {
        let name = fold(text);
        let names = [Some(&*name), name.strip_prefix("group")];
        names.iter().filter_map(|name| self.groups.get((*name)?)).flatten().cloned().collect()
    }

    /// Returns the group whose numbers Canvas has joined in this text, such as `Project 1 7` for
    /// `project17`. The error has all groups that Canvas spells in this way, if there are several.
    fn joined_by_canvas(&self, text: &str) -> Result<Option<Owner>, Vec<Owner>> {
        let Some(names) = self.canvas_spellings.get(&fold(text)) else { return Ok(None) };
        let mut alike = self.groups(text);
        alike.extend(names.iter().flat_map(|name| &self.groups[name]).cloned());
        if alike.len() > 1 { Err(alike) } else { Ok(alike.pop()) }
    }

    /// Returns all students and groups that a text could name.
    pub(crate) fn fits(&self, text: &str) -> Vec<Owner> {
        let key = text.trim().to_lowercase();
        let keyed = self.keys.rows(key.trim_start_matches('#')).map(Owner::student);
        distinct(keyed.chain(self.named(text)).chain(self.groups(text)))
    }

    /// Returns `Zoë Müller (zoe)` or `the group Team A`.
    pub(crate) fn describe(&self, owner: &Owner) -> String {
        let labels = owner.rows.iter().map(|row| self.students[row].label.as_str());
        match owner.group.as_str() {
            "" => labels.collect::<Vec<_>>().join(" with "),
            group => format!("the group {group}"),
        }
    }
}

/// Removes the owners that have the same students as an earlier one.
fn distinct(owners: impl IntoIterator<Item = Owner>) -> Vec<Owner> {
    let mut seen = BTreeSet::new();
    owners.into_iter().filter(|owner| seen.insert(owner.rows.clone())).collect()
}

/// Combines what several texts about one person fit, such as a name and an id. Returns the
/// candidates that fit all of them, or every candidate if the texts contradict each other. A text
/// that fits no student says nothing, because the roster may lack its column.
pub(crate) fn agree<T: PartialEq + Clone>(fitting: &[Vec<T>]) -> Vec<T> {
    let mut all = Vec::new();
    for candidate in fitting.iter().flatten() {
        if !all.contains(candidate) {
            all.push(candidate.clone());
        }
    }
    let fits_all = |one: &T| fitting.iter().all(|list| list.is_empty() || list.contains(one));
    if all.iter().any(fits_all) {
        all.retain(fits_all);
    }
    all
}
