//! The facts of an assignment: the students' work, the platform's marks, and the instructor's
//! files. All numbers are hundredths of a point.

use std::collections::BTreeMap;
use std::fmt::Write;

use grader::model::tree::Files;

use super::program::Edition;

/// The column's points for a full solution.
pub(crate) const OUT_OF: u32 = 80;

pub const NAMES: [&str; 7] = ["ada", "al", "bo", "cy", "di", "ed", "flo"];
/// Ada is in the team "red", and Al in "blue". The others work alone.
pub const ADA: usize = 0;
pub const AL: usize = 1;
/// Bo and Cy are late, and each further attempt is a day later.
pub const BO: usize = 2;
pub const CY: usize = 3;
pub(crate) const DI: usize = 4;
pub(crate) const ED: usize = 5;
pub(crate) const FLO: usize = 6;
const TEAMS: [&str; 2] = ["red", "blue"];

/// The attempts that everybody hands in, one after the other.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Work {
    Partial,
    /// It does not compile, so it needs review.
    Broken,
    /// It has the same points, but another error.
    BrokenAgain,
    Full,
}

/// A file in the download.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Submission {
    /// The position of the student or the team.
    pub author: usize,
    pub work: Work,
}

impl Submission {
    pub(crate) fn days_late(self) -> u32 {
        if [BO, CY].contains(&self.author) { 2 + self.work as u32 } else { 0 }
    }

    fn folder(self) -> String {
        let attempt = 1 + self.work as u32;
        if let Some(team) = TEAMS.get(self.author) {
            return format!("download/{team}-{attempt}");
        }
        let late = if self.days_late() > 0 { "_LATE" } else { "" };
        format!("download/{}{late}_1{}_90{attempt}_work", NAMES[self.author], self.author)
    }
}

/// A number on the platform.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mark {
    Imported(u32),
    Staff(u32),
}

impl Mark {
    pub(crate) fn number(self) -> u32 {
        let (Mark::Imported(number) | Mark::Staff(number)) = self;
        number
    }
}

/// The cell `points` of a row by hand.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Points {
    Score(u32),
    Accept(u32),
    Keep,
    /// Negative points for `--add`. Such a table need not list everybody.
    Penalty(u32),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Row {
    pub points: Points,
    /// The number of times that the reason was reworded.
    pub wording: u32,
}

/// The rows of a table, by the position of their student.
pub type Rows = BTreeMap<usize, Row>;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Table {
    Overrides,
    Penalties,
}

impl Table {
    pub const ALL: [Table; 2] = [Table::Overrides, Table::Penalties];

    pub(crate) fn option(self) -> &'static str {
        match self {
            Table::Overrides => "--override",
            Table::Penalties => "--add",
        }
    }
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Student {
    /// The position of the student or team whose work counts.
    pub author: usize,
    pub typed_days: Option<u32>,
    pub extension: Option<u32>,
    pub mark: Option<Mark>,
}

/// The typed cells that the instructor has not copied into the present export.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Omission {
    Columns,
    BosDays,
    BosExtension,
    Groups,
}

/// Everything outside the instructor's tables.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Class {
    pub students: [Student; 7],
    /// The newest work of each student or team.
    pub works: [Option<Work>; 7],
    pub omission: Option<Omission>,
    pub edition: Edition,
    /// The column's maximum, in whole points.
    pub maximum: u32,
    /// The student whom the export and the download lack, because they are those of another section.
    pub unlisted: Option<usize>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Facts {
    pub class: Class,
    /// All tables on the instructor's disk, by path.
    pub disk: BTreeMap<String, Rows>,
    /// The path of the file that the instructor edits, for each [`Table`].
    pub paths: [String; 2],
    /// True for each [`Table`] that the next command names.
    pub passes: [bool; 2],
}

impl Facts {
    /// Cy has handed in nothing, and the work of Ed and Flo does not compile.
    pub(crate) fn new() -> Self {
        use Work::{Broken, Full, Partial};
        let mut students = std::array::from_fn(|author| Student { author, ..Student::default() });
        // Ada's cells keep the columns from being empty, which would drop them on purpose.
        (students[ADA].typed_days, students[ADA].extension) = (Some(0), Some(1));
        (students[BO].typed_days, students[BO].extension) = (Some(2), Some(1));
        let mut works = [Full, Partial, Partial, Partial, Partial, Broken, Broken].map(Some);
        works[CY] = None;
        let class = Class {
            students,
            works,
            omission: None,
            edition: Edition::default(),
            maximum: 100,
            unlisted: None,
        };
        let paths = ["overrides.csv", "penalties.csv"].map(String::from);
        let disk = paths.iter().map(|path| (path.clone(), Rows::new())).collect();
        Facts { class, disk, paths, passes: [false; 2] }
    }

    pub(crate) fn rows(&mut self, table: Table) -> &mut Rows {
        self.disk.entry(self.paths[table as usize].clone()).or_default()
    }

    /// Returns Canvas's download and export, and the instructor's tables. `record` is the file in
    /// which a submission names its starter.
    pub(crate) fn files(&self, record: &Files) -> Files {
        let mut files = Files::from([("export.csv".into(), self.class.export().into())]);
        for submission in self.class.listed().filter_map(|at| self.class.submission(at)) {
            let (Submission { author, work }, folder) = (submission, submission.folder());
            let source = format!("// {work:?}\n// By {author}.\n");
            files.insert(format!("{folder}/kv/src/lib.rs"), source.into());
            files.extend(inside(&folder, record));
        }
        for (path, rows) in &self.disk {
            files.insert(path.clone(), with_header(rows.iter().map(line).collect()));
        }
        files
    }
}

impl Class {
    /// Returns the positions of the students in the export.
    pub(crate) fn listed(&self) -> impl Iterator<Item = usize> + use<> {
        let unlisted = self.unlisted;
        (0..NAMES.len()).filter(move |at| Some(*at) != unlisted)
    }

    pub(crate) fn submission(&self, student: usize) -> Option<Submission> {
        let author = self.students[student].author;
        self.works[author].map(|work| Submission { author, work })
    }

    fn export(&self) -> String {
        let has_columns = self.omission != Some(Omission::Columns);
        let typed = if has_columns { ",late days,extension" } else { "" };
        let group = if self.omission == Some(Omission::Groups) { "Section" } else { "group" };
        let mut export = format!("Student,ID,SIS Login ID,{group},P (7){typed}\n");
        writeln!(export, "Points Possible,,,,{}", self.maximum).unwrap();
        for at in self.listed() {
            let student = &self.students[at];
            let team = TEAMS.get(student.author).unwrap_or(&"");
            let mark = student.mark.map(|mark| decimal(mark.number())).unwrap_or_default();
            write!(export, ",1{at},{},{team},{mark}", NAMES[at]).unwrap();
            let cell = |days: Option<u32>, omission| match days {
                Some(days) if at != BO || self.omission != Some(omission) => days.to_string(),
                _ => String::new(),
            };
            if has_columns {
                let days = cell(student.typed_days, Omission::BosDays);
                let extension = cell(student.extension, Omission::BosExtension);
                write!(export, ",{days},{extension}").unwrap();
            }
            export.push('\n');
        }
        export
    }
}

fn line((student, row): (&usize, &Row)) -> String {
    let points = match row.points {
        Points::Score(number) => format!("{} of {OUT_OF}", decimal(number)),
        Points::Accept(number) => format!("accept {}", decimal(number)),
        Points::Keep => "keep".into(),
        Points::Penalty(number) => format!("-{}", decimal(number)),
    };
    format!("{},{points},Reason {}\n", NAMES[*student], row.wording)
}

/// Returns a table of points by hand.
pub(crate) fn with_header(rows: String) -> Vec<u8> {
    format!("student,points,reason\n{rows}").into()
}

/// Returns the files as the content of a folder.
pub(crate) fn inside(folder: &str, files: &Files) -> Files {
    files.iter().map(|(path, content)| (format!("{folder}/{path}"), content.clone())).collect()
}

pub(crate) fn decimal(hundredths: u32) -> String {
    format!("{}.{:02}", hundredths / 100, hundredths % 100)
}
