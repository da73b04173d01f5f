//! The facts about a class of three, and the cells that follow from them. The model knows nothing
//! of report folders. All numbers are hundredths of a point.

use std::collections::BTreeSet;
use std::fmt::Write;

use grader::model::tree::Files;

/// The column's points for a full solution. The tables for `--add` fill the rest of 100.
pub const OUT_OF: u32 = 80;

/// The versions of a submission.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Work {
    /// It does not compile, so it needs review.
    Broken,
    Partial,
    Full,
}

impl Work {
    /// Returns the points of the toy course, which has 10.
    fn points(self) -> u32 {
        match self {
            Work::Broken => 150,
            Work::Partial => 600,
            Work::Full => 1000,
        }
    }
}

/// A student's row in the table of overrides.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Decision {
    Accept(u32),
    Score(u32),
}

/// A table for `--add`, which gives everybody the same points.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Table {
    Report,
    Bonus,
}

impl Table {
    fn points(self) -> u32 {
        match self {
            Table::Report => 1000,
            Table::Bonus => 500,
        }
    }

    pub fn file(self) -> String {
        format!("{self:?}.csv")
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Student {
    pub name: &'static str,
    /// The days by which each of the student's submissions is late.
    days: u32,
    extension: u32,
    /// The newest submission.
    pub work: Option<Work>,
    /// The submission that was graded last.
    pub graded: Option<Work>,
    /// True if the days are typed into the present export.
    pub is_typed: bool,
    pub decision: Option<Decision>,
}

impl Student {
    /// Returns the column's points for this work, less the late days.
    pub fn earns(&self, work: Work) -> u32 {
        let percent = 100 - 10 * (self.days - self.extension);
        work.points() * OUT_OF / 10 * percent / 100
    }

    /// Returns the student's row for `--override`, or an empty string.
    pub fn override_row(&self) -> String {
        let points = match self.decision {
            None => return String::new(),
            Some(Decision::Accept(number)) => format!("accept {}", decimal(number)),
            Some(Decision::Score(number)) => format!("{} of 100", decimal(number)),
        };
        format!("{},{points},Decided\n", self.name)
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Facts {
    pub students: [Student; 3],
    pub tables: BTreeSet<Table>,
    /// True if the present export has the columns that the instructor types.
    pub has_columns: bool,
}

impl Facts {
    /// Ada is on time, and solves everything. Bo is late, and has handed in `bo`. Cy has an
    /// extension that is too short, and has handed in nothing yet.
    pub fn new(bo: Option<Work>) -> Self {
        let student = |name, days, extension, work| Student {
            name,
            days,
            extension,
            work,
            graded: None,
            is_typed: false,
            decision: None,
        };
        let students = [
            student("ada", 0, 0, Some(Work::Full)),
            student("bo", 3, 0, bo),
            student("cy", 2, 1, None),
        ];
        Facts { students, tables: BTreeSet::new(), has_columns: false }
    }

    /// Exports the list again, and perhaps types the days of the late submissions into it.
    pub fn export(&mut self, has_columns: bool) {
        self.has_columns = has_columns;
        for student in &mut self.students {
            student.is_typed = has_columns && student.work.is_some() && student.days > 0;
        }
    }

    /// Returns the text of a student's cell, which is empty while a person must decide.
    pub fn cell(&self, student: &Student) -> String {
        self.number(student).map(decimal).unwrap_or_default()
    }

    fn number(&self, student: &Student) -> Option<u32> {
        let added: u32 = self.tables.iter().map(|table| table.points()).sum();
        if let Some(Decision::Score(number)) = student.decision {
            return Some(number + added);
        }
        let work = student.work.filter(|_| student.graded == student.work)?;
        let number = student.earns(work);
        let is_settled = match student.decision {
            Some(Decision::Accept(accepted)) => accepted == number,
            _ => work != Work::Broken,
        };
        let are_days_known = student.days == 0 || student.is_typed;
        (is_settled && are_days_known).then_some(number + added)
    }

    /// Returns Canvas's download and export, and the instructor's tables.
    pub fn files(&self) -> Files {
        let mut files = Files::new();
        let typed = if self.has_columns { ",late days,extension" } else { "" };
        let mut export = format!("Student,ID,SIS Login ID,P (7){typed}\nPoints Possible,,,100\n");
        for (id, student) in (11..).zip(&self.students) {
            let Student { name, days, extension, .. } = student;
            let cells =
                if student.is_typed { format!(",{days},{extension}") } else { String::new() };
            writeln!(export, ",{id},{name},{cells}").unwrap();
            if let Some(work) = student.work {
                let late = if *days > 0 { "_LATE" } else { "" };
                let upload = 900 + work as u32;
                let path = format!("download/{name}{late}_{id}_{upload}_work/kv/src/lib.rs");
                files.insert(path, format!("// {work:?}\n// By {name}.\n").into());
            }
        }
        files.insert("export.csv".into(), export.into());
        let overrides = self.students.iter().map(Student::override_row).collect();
        files.insert("overrides.csv".into(), with_header(overrides));
        for table in &self.tables {
            let row = |s: &Student| format!("{},{},{table:?}\n", s.name, decimal(table.points()));
            files.insert(table.file(), with_header(self.students.iter().map(row).collect()));
        }
        files
    }
}

/// Returns a table of points by hand.
pub fn with_header(rows: String) -> Vec<u8> {
    format!("student,points,reason\n{rows}").into()
}

fn decimal(hundredths: u32) -> String {
    format!("{}.{:02}", hundredths / 100, hundredths % 100)
}
