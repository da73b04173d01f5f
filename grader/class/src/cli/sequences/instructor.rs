//! An instructor's steps, and the comparison of each upload with the model.

use std::process::ExitCode;

use grader::model::tree::{self, Files};

use super::model::{Decision, Facts, OUT_OF, Table, Work, with_header};
use super::program::{Program, Ran};

/// A step of a semester. Its number is the position of a student.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Step {
    /// Exports the list again, and types the late days and extensions into it.
    TypedExport,
    /// Exports the list again, and forgets those columns.
    BareExport,
    /// The student hands in a first submission, or another one.
    HandIn(usize),
    Withdraw(usize),
    Grade,
    Only(usize),
    /// Runs `--no-grading`. So do the next four steps, each with its table.
    Upload,
    /// Accepts the number of the student's last graded submission.
    Accept(usize),
    Override(usize),
    /// Writes an override into a file of its own, and passes only that.
    Appeal(usize),
    /// Passes only this table to `--add`.
    Add(Table),
    /// Runs both shards, and joins them in the report folder.
    Merge,
    /// Types the columns, runs both shards, and joins them in a new report folder.
    MergeAnew,
    /// Does the same, but does not repeat the second shard.
    MergeOldShard,
}

impl Step {
    /// Returns true if the step only changes the download or the export.
    pub fn is_edit(self) -> bool {
        matches!(self, Step::TypedExport | Step::BareExport | Step::HandIn(_) | Step::Withdraw(_))
    }
}

/// The facts, and the folders in which the program has recorded them.
#[derive(Clone, PartialEq, Eq, Hash)]
pub struct Instructor {
    facts: Facts,
    report: Files,
    shards: [Files; 2],
    /// True if the last run has stopped, so that the next one must name all tables.
    has_stopped: bool,
    /// True if some export has had days in it.
    has_typed: bool,
    /// True if the last step was a merge that did not stop.
    has_just_merged: bool,
}

/// The description of an upload that differs from the model, or of a stop without a cause.
pub type Fault = String;

impl Instructor {
    /// Types the first export, and grades the class with the step `first`.
    pub fn begin(facts: Facts, first: Step, program: &Program) -> Self {
        let mut instructor = Instructor {
            facts,
            report: Files::new(),
            shards: Default::default(),
            has_stopped: false,
            has_typed: false,
            has_just_merged: false,
        };
        instructor.export(true);
        instructor.take(first, program).unwrap();
        instructor
    }

    /// Takes a step, and checks its result.
    pub fn take(&mut self, step: Step, program: &Program) -> Result<(), Fault> {
        let causes = self.causes_of_stops(step);
        self.change_facts(step);
        self.has_just_merged = false;
        if step.is_edit() {
            return Ok(());
        }
        let is_merge = matches!(step, Step::Merge | Step::MergeAnew | Step::MergeOldShard);
        let ran = if is_merge { self.merge(step, program) } else { self.run(step, program) };
        self.has_stopped = ran.end.is_err();
        match &ran.end {
            Err(why) if causes.iter().any(|cause| why.contains(cause)) => Ok(()),
            Err(why) => Err(format!("the run stops without a cause: {why}")),
            Ok(_) => {
                for (at, student) in self.facts.students.iter_mut().enumerate() {
                    if is_merge || step == Step::Grade || step == Step::Only(at) {
                        student.graded = student.work;
                    }
                }
                (self.report, self.has_just_merged) = (ran.out.clone(), is_merge);
                self.compare(&ran)
            }
        }
    }

    fn export(&mut self, has_columns: bool) {
        self.facts.export(has_columns);
        self.has_typed |= self.facts.students.iter().any(|student| student.is_typed);
    }

    fn change_facts(&mut self, step: Step) {
        let students = &mut self.facts.students;
        match step {
            Step::TypedExport | Step::MergeAnew | Step::MergeOldShard => self.export(true),
            Step::BareExport => self.export(false),
            Step::HandIn(at) => {
                students[at].work = Some(match students[at].work {
                    None | Some(Work::Full) => Work::Partial,
                    Some(Work::Partial) => Work::Broken,
                    Some(Work::Broken) => Work::Full,
                });
            }
            Step::Withdraw(at) => students[at].work = None,
            Step::Accept(at) => {
                let number = students[at].graded.map_or(0, |work| students[at].earns(work));
                students[at].decision = Some(Decision::Accept(number));
            }
            Step::Override(at) => students[at].decision = Some(Decision::Score(6000)),
            Step::Appeal(at) => students[at].decision = Some(Decision::Score(7000)),
            Step::Add(table) => drop(self.facts.tables.insert(table)),
            Step::Grade | Step::Only(_) | Step::Upload | Step::Merge => {}
        }
    }

    /// Returns the words with which this step may stop. A step without a cause must not stop.
    fn causes_of_stops(&self, step: Step) -> Vec<String> {
        let Facts { students, tables, has_columns } = &self.facts;
        let mut causes = Vec::new();
        if self.has_typed && !has_columns {
            causes.push("`late days`".to_owned());
        }
        match step {
            Step::Appeal(at) => {
                let others = students.iter().filter(|other| other.name != students[at].name);
                let decided = others.filter(|other| other.decision.is_some());
                causes.extend(decided.map(|other| format!("override for {}", other.name)));
            }
            Step::Add(table) => {
                causes.extend(tables.iter().filter(|t| **t != table).map(|other| other.file()));
            }
            Step::Merge if !self.has_just_merged => causes.push("name a new folder".into()),
            Step::MergeOldShard if !self.has_just_merged || self.lacks_days() => {
                causes.push("run all shards".into());
            }
            _ => {}
        }
        causes
    }

    /// Returns true if typing the columns again would change the export.
    fn lacks_days(&self) -> bool {
        let mut typed = self.facts.clone();
        typed.export(true);
        typed != self.facts
    }

    fn all_tables(&self) -> String {
        let added = self.facts.tables.iter().map(|table| format!(" --add ./{}", table.file()));
        format!("--override ./overrides.csv{}", String::from_iter(added))
    }

    /// Runs `class` with the report folder.
    fn run(&self, step: Step, program: &Program) -> Ran {
        let mut files = self.facts.files();
        let how = match step {
            Step::Grade => String::new(),
            Step::Only(at) => format!("--only {}", self.facts.students[at].name),
            _ => "--no-grading".into(),
        };
        let tables = match step {
            _ if self.has_stopped => self.all_tables(),
            Step::Accept(_) | Step::Override(_) => "--override ./overrides.csv".into(),
            Step::Appeal(at) => {
                let student = &self.facts.students[at];
                let file = format!("appeal-{}.csv", student.name);
                files.insert(file.clone(), with_header(student.override_row()));
                format!("--override ./{file}")
            }
            Step::Add(table) => format!("--add ./{}", table.file()),
            _ => String::new(),
        };
        files.extend(inside("out", &self.report));
        program.run(class(&format!("{how} {tables}")), files)
    }

    /// Runs the shards, and joins them. Returns the first stop, or else the result of `merge`.
    fn merge(&mut self, step: Step, program: &Program) -> Ran {
        let has_old_shard = step == Step::MergeOldShard && !self.shards[1].is_empty();
        for at in 0..if has_old_shard { 1 } else { 2 } {
            let mut files = self.facts.files();
            files.extend(inside("out", &self.shards[at]));
            let options = format!("--shard {}/2 {}", at + 1, self.all_tables());
            let ran = program.run(class(&options), files);
            if ran.end.is_err() {
                return ran;
            }
            self.shards[at] = ran.out;
        }
        let mut files = inside("1", &self.shards[0]);
        files.extend(inside("2", &self.shards[1]));
        if step == Step::Merge {
            files.extend(inside("out", &self.report));
        }
        program.run("class merge ./out ./1 ./2".into(), files)
    }

    /// Checks that each cell has the model's number, and that exactly the empty ones need review.
    fn compare(&self, ran: &Ran) -> Result<(), Fault> {
        let upload = tree::text(&ran.out, "roster.csv").unwrap().replace('"', "");
        let mut needs_review = false;
        for (student, row) in self.facts.students.iter().zip(upload.lines().skip(2)) {
            let (name, expected) = (student.name, self.facts.cell(student));
            let cell = row.rsplit(',').next().unwrap();
            if cell != expected {
                return Err(format!("{name} has {cell:?} instead of {expected:?}"));
            }
            let is_listed = ran.said.contains(&format!("review: {name}:"));
            if is_listed != cell.is_empty() {
                return Err(format!("{name} has {cell:?}, but the run says:\n{}", ran.said));
            }
            needs_review |= is_listed;
        }
        assert_eq!(upload.lines().count(), 2 + self.facts.students.len(), "{upload}");
        let code = if needs_review { ExitCode::FAILURE } else { ExitCode::SUCCESS };
        if ran.end == Ok(code) { Ok(()) } else { Err(format!("the run ends with {:?}", ran.end)) }
    }
}

/// Returns the command of "A semester" with more options.
pub fn class(options: &str) -> String {
    // Without --work, each run would ask cargo for its target folder.
    let folders = "./download --out ./out --work ./work";
    format!("class {folders} --roster ./export.csv --out-of {OUT_OF} {options}")
}

/// Returns the files as the content of a folder.
pub fn inside(folder: &str, files: &Files) -> Files {
    files.iter().map(|(path, content)| (format!("{folder}/{path}"), content.clone())).collect()
}
