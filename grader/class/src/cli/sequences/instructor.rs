//! An instructor's steps, and the comparison of each upload with the model.

use std::process::ExitCode;

use grader::model::tree::{self, Files};

use super::facts::{
    ADA, AL, Class, Facts, Mark, NAMES, OUT_OF, Omission, Points, Row, Rows, Table, Work, decimal,
    inside,
};
use super::model::{Expected, Model, Run};
use super::program::{Program, Ran};

/// A step of a semester. A `usize` is the position of a student.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Step {
    /// The student hands in the next attempt. The typed days stay.
    HandIn(usize),
    /// She puts a full solution, which the student has mailed, into the download.
    Mail(usize),
    /// A new download has the student's first attempt again.
    Download(usize),
    Withdraw(usize),
    SwapTeams,
    /// Types the days of the student's newest work.
    TypeDays(usize),
    /// Exports the list again, and copies all typed cells but these.
    Export(Option<Omission>),
    /// Imports the numbers of the last upload into the platform.
    Import,
    /// Staff enter a mark on the platform.
    EnterMark(usize),
    ClearMark(usize),
    DropTest,
    RaiseVersion,
    RaiseMaximum,
    LowerMaximum,
    /// Changes the points of all penalties.
    Convert,
    /// An assistant takes over, whose export and tables lack this student.
    BeginSection(usize),
    /// The export has the whole class again. The assistant's tables stay.
    EndSection,
    /// Edits the student's row in a table. Only [`Step::Pass`] names the file in a command.
    Write(usize, Points),
    /// Writes `accept` with the number of the last report.
    Accept(usize),
    Reword(usize),
    Delete(Table, usize),
    Rename(Table),
    /// Passes an assistant's table with the same file name, which has only this student's row.
    PassAnother(Table, usize),
    /// Copies the rows that were last passed into the table, if it lacks them.
    CopyRows(Table),
    Pass(Table),
    Run(Run),
}

/// The description of an upload that differs from the model, or of a stop without a cause.
pub type Fault = String;

/// The facts, and the folders in which the program has recorded them.
#[derive(Clone)]
pub struct Instructor<'a> {
    program: &'a Program,
    pub facts: Facts,
    model: Model,
    report: Files,
    /// The folders of two shards, if she grades on a cluster.
    shards: Option<Shards>,
    /// The numbers that the last upload has written.
    pub written: [Option<u32>; NAMES.len()],
    /// The output of the last command, or the message with which it stopped.
    pub said: Result<String, String>,
    /// The number of steps so far, which makes marks and file names unique.
    steps: u32,
    /// The steps that a fault shows.
    pub log: Vec<Step>,
}

#[derive(Clone, Default)]
struct Shards {
    folders: [Files; 2],
    /// The class as the shards last saw it.
    class: Option<Class>,
    /// True if the joined report has been run since then.
    are_behind: bool,
}

impl<'a> Instructor<'a> {
    pub(crate) fn new(program: &'a Program, has_cluster: bool) -> Self {
        Instructor {
            program,
            facts: Facts::new(),
            model: Model::default(),
            report: Files::new(),
            shards: has_cluster.then(Shards::default),
            written: Default::default(),
            said: Ok(String::new()),
            steps: 0,
            log: Vec::new(),
        }
    }

    pub(crate) fn take_all(&mut self, steps: &[Step]) -> Result<(), Fault> {
        steps.iter().try_for_each(|step| self.take(*step))
    }

    /// Takes a step, and checks its result.
    pub(crate) fn take(&mut self, step: Step) -> Result<(), Fault> {
        self.steps += 1;
        self.log.push(step);
        let (facts, steps) = (&mut self.facts, self.steps);
        let class = &mut facts.class;
        match step {
            // One file stays, because a download with only new files is another assignment's.
            Step::HandIn(at) if class.students[at].author == AL => {}
            Step::HandIn(at) => {
                let work = &mut class.works[class.students[at].author];
                *work = Some(match work {
                    None | Some(Work::Full) => Work::Partial,
                    Some(Work::Partial) => Work::Broken,
                    Some(Work::Broken) => Work::BrokenAgain,
                    Some(Work::BrokenAgain) => Work::Full,
                });
            }
            Step::Withdraw(ADA | AL) | Step::Mail(ADA | AL) | Step::Download(ADA | AL) => {}
            Step::Mail(at) => class.works[at] = Some(Work::Full),
            Step::Download(at) => class.works[at] = Facts::new().class.works[at],
            Step::Withdraw(at) => class.works[at] = None,
            Step::SwapTeams => {
                [ADA, AL].into_iter().for_each(|at| class.students[at].author ^= 1);
            }
            Step::TypeDays(at) => {
                let days = class.submission(at).map(|submission| submission.days_late());
                class.students[at].typed_days = days.or(class.students[at].typed_days);
            }
            Step::Export(omission) => class.omission = omission,
            Step::Import => {
                for (student, number) in class.students.iter_mut().zip(self.written) {
                    student.mark = number.map(Mark::Imported).or(student.mark);
                }
            }
            // The grader never writes these hundredths.
            Step::EnterMark(at) => class.students[at].mark = Some(Mark::Staff(steps * 10 + 1)),
            Step::ClearMark(at) => class.students[at].mark = None,
            Step::DropTest => class.edition.has_dropped_test = true,
            Step::RaiseVersion => class.edition.is_raised = true,
            Step::RaiseMaximum => class.maximum += 100,
            Step::LowerMaximum => class.maximum -= 1,
            Step::Convert => {
                for row in facts.rows(Table::Penalties).values_mut() {
                    row.points = Points::Penalty(600 + steps);
                }
            }
            Step::BeginSection(at) => {
                class.unlisted = Some(at);
                for table in Table::ALL {
                    let mut rows = facts.rows(table).clone();
                    rows.remove(&at);
                    facts.paths[table as usize].insert_str(0, &format!("section-{steps}/"));
                    *facts.rows(table) = rows;
                }
                facts.passes = [true; 2];
            }
            Step::EndSection => class.unlisted = None,
            Step::Write(at, points) => write(facts, at, points),
            Step::Accept(at) => write(facts, at, Points::Accept(self.model.shown_number(at))),
            Step::Reword(at) => {
                facts.rows(Table::Overrides).entry(at).and_modify(|row| row.wording = steps);
            }
            Step::Delete(table, at) => drop(facts.rows(table).remove(&at)),
            Step::Rename(table) => {
                let rows = facts.disk.remove(&facts.paths[table as usize]).unwrap();
                facts.paths[table as usize] = format!("{table:?}-{steps}.csv");
                *facts.rows(table) = rows;
            }
            Step::PassAnother(table, at) => {
                let rows = Rows::from_iter(facts.rows(table).get(&at).map(|row| (at, *row)));
                facts.paths[table as usize].insert_str(0, &format!("assistant-{steps}/"));
                (*facts.rows(table), facts.passes[table as usize]) = (rows, true);
            }
            Step::CopyRows(table) => {
                for (at, row) in self.model.typed_rows(table) {
                    facts.rows(table).entry(at).or_insert(row);
                }
            }
            Step::Pass(table) => facts.passes[table as usize] = true,
            Step::Run(run) => return self.run(run).map_err(|what| self.fault(&what)),
        }
        Ok(())
    }

    pub(crate) fn fault(&self, what: &str) -> Fault {
        let place = if self.shards.is_some() { " on a cluster" } else { "" };
        format!("{:?}{place}:\n  {what}", self.log)
    }

    /// Runs a command, or the one that the manual prescribes in its place.
    fn run(&mut self, mut run: Run) -> Result<(), Fault> {
        if matches!(run, Run::Only(_)) && self.model.is_of_older_version(&self.facts.class) {
            run = Run::Grade;
        }
        // `--no-grading` knows only the students of the last report, and asks to grade the others.
        let last_upload = tree::text(&self.report, "roster.csv").unwrap_or_default();
        if last_upload.lines().skip(2).count() < self.facts.class.listed().count() {
            run = Run::Grade;
        }
        // On a cluster, the joined report only gets points by hand. The shards get everything.
        if let Some(shards) = &self.shards
            && (run != Run::Upload || shards.class.as_ref() != Some(&self.facts.class))
        {
            (run, self.facts.passes) = (Run::Grade, [true; 2]);
        }
        let causes = self.model.stops(&self.facts, run);
        let excuse = self.model.excuse(&self.facts.class, run);
        let ran = match run {
            Run::Grade if self.shards.is_some() => self.run_shards(),
            Run::Grade => self.run_in(&self.report, ""),
            Run::Only(at) => self.run_in(&self.report, &format!("--only {}", NAMES[at])),
            Run::Upload => self.run_in(&self.report, "--no-grading"),
        };
        self.said = ran.end.clone().map(|_| ran.said.clone());
        match &ran.end {
            Err(why) if causes.iter().any(|cause| why.contains(cause)) => Ok(()),
            Err(why) if excuse.is_some_and(|word| why.contains(word)) => Ok(()),
            Err(why) => Err(format!("the run stops without a cause: {why}")),
            Ok(_) if !causes.is_empty() => Err(format!("the run does not stop at {causes:?}")),
            Ok(_) => {
                let expected = self.model.expect(&self.facts, run);
                (self.report, self.facts.passes) = (ran.out.clone(), [false; 2]);
                self.shards.iter_mut().for_each(|shards| shards.are_behind = run == Run::Upload);
                self.compare(&ran, expected)
            }
        }
    }

    /// Runs `class` with this report folder.
    fn run_in(&self, folder: &Files, options: &str) -> Ran {
        let mut command = class(options);
        for table in Table::ALL.into_iter().filter(|table| self.facts.passes[*table as usize]) {
            command += &format!(" {} ./{}", table.option(), self.facts.paths[table as usize]);
        }
        let mut files = self.facts.files(&self.program.record());
        files.extend(inside("out", folder));
        self.program.run_on(self.facts.class.edition, command, files)
    }

    /// Runs the shards, and joins them in a new folder. Returns the first stop, or else the result
    /// of `merge`.
    fn run_shards(&mut self) -> Ran {
        let mut shards = self.shards.clone().unwrap();
        let mut files = Files::new();
        for (number, folder) in (1..).zip(&mut shards.folders) {
            let ran = self.run_in(folder, &format!("--shard {number}/2"));
            if ran.end.is_err() {
                return ran;
            }
            files.extend(inside(&number.to_string(), &ran.out));
            *folder = ran.out;
        }
        if shards.are_behind {
            self.model.allow_reviews();
        }
        self.shards = Some(Shards { class: Some(self.facts.class.clone()), ..shards });
        self.program.run("class merge ./out ./1 ./2".into(), files)
    }

    /// Checks each cell, the list of reviews and the exit code.
    fn compare(&mut self, ran: &Ran, expected: [Expected; NAMES.len()]) -> Result<(), Fault> {
        let upload = tree::text(&ran.out, "roster.csv").unwrap().replace('"', "");
        assert_eq!(upload.lines().count(), 2 + self.facts.class.listed().count(), "{upload}");
        let mut faults = Vec::new();
        for (at, row) in self.facts.class.listed().zip(upload.lines().skip(2)) {
            let (name, cell) = (NAMES[at], row.rsplit(',').next().unwrap());
            let review = ran.said.lines().find(|l| l.starts_with(&format!("review: {name}:")));
            let is_listed = review.is_some();
            let is_right = match expected[at] {
                Expected::Review(_) => is_listed,
                _ => !is_listed || self.model.may_ask(at),
            };
            self.written[at] = match expected[at] {
                Expected::Number(number) if !is_listed => Some(number),
                _ => None,
            };
            let number = self.written[at].or(self.facts.class.students[at].mark.map(Mark::number));
            if !is_right || cell != number.map(decimal).unwrap_or_default() {
                let review = review.unwrap_or("no review");
                faults.push(format!("{name} has {cell:?} and {review}; right: {:?}", expected[at]));
            } else if !is_listed {
                self.model.settle(at, expected[at]);
            }
        }
        // `--only` also asks for a look if its record differs from the earlier one.
        let asks = ran.said.contains("review: ") || ran.said.contains("DIFFERS");
        let code = if asks { ExitCode::FAILURE } else { ExitCode::SUCCESS };
        faults.extend((ran.end != Ok(code)).then(|| format!("the run ends with {:?}", ran.end)));
        if faults.is_empty() { Ok(()) } else { Err(faults.join("\n  ")) }
    }
}

fn write(facts: &mut Facts, student: usize, points: Points) {
    let is_added = matches!(points, Points::Penalty(_));
    let rows = facts.rows(if is_added { Table::Penalties } else { Table::Overrides });
    rows.entry(student).or_insert(Row { points, wording: 0 }).points = points;
}

/// Returns a command that names only the folders and these options.
pub(crate) fn bare_class(options: &str) -> String {
    // Without --work, each run would ask cargo for its target folder.
    format!("class ./download --out ./out --work ./work {options}")
}

/// Returns the command of "A semester" with more options.
pub(crate) fn class(options: &str) -> String {
    let command = bare_class(&format!("--roster ./export.csv {options}"));
    if options.contains("--out-of") { command } else { format!("{command} --out-of {OUT_OF}") }
}
