//! Draws the questions of `cargo grade exam`, and writes the sheets and their keys.
//!
//! That command is in `grader/class`, which reads the roster and keeps the secret. It passes an
//! [`Order`] on the standard input. For each version or student, the program of
//! `grader/live/questions` draws the questions of one seed, with their answers. [`Papers::new`]
//! splits them into a sheet without answers and a key without figures. All sheets go into one page,
//! and all keys into another.
//!
//! After these questions, each sheet has some [`changes`], whose answers are written in words.
//!
//! Each question has its own [`Worth`]. The page adds up the points and the minutes of a sheet.
//!
//! Invariant: the page of the sheets has no answer and no reason, not even in its source.

mod changes;
pub mod proofs;

use std::path::{Path, PathBuf};
use std::{env, io, thread};

use anyhow::{Context, Result, ensure};
use grader::grading::report::progress::Progress;
use grader::grading::view;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use crate::page;
use crate::reference::{self, Reference};
use changes::{Pool, Printed};

const PAGE: &str = include_str!("../../viewer/play/exam.html");
const CODE: &str =
    concat!(include_str!("../../viewer/play/change.js"), include_str!("../../viewer/play/exam.js"));

/// The exam that `grader/class` asks for.
#[derive(Deserialize)]
struct Order {
    /// The heading of each sheet.
    name: String,
    /// The folder for the two pages.
    folder: PathBuf,
    stages: Vec<String>,
    /// The number of questions of each kind.
    each: usize,
    /// Chooses what all sheets have in common, such as the case of each question.
    exam_seed: u64,
    /// The titles of the changes that other exams have asked about.
    #[serde(default)]
    avoided: Vec<String>,
    /// One for each sheet.
    students: Vec<Student>,
    /// True if the sheets are versions, on which the students write their names.
    has_versions: bool,
    /// True if no progress line is wanted.
    plain: bool,
}

#[derive(Deserialize)]
struct Student {
    /// The name on the sheet, or `Version A`.
    label: String,
    seed: u64,
}

/// The input of the program that draws the questions of one sheet.
#[derive(Serialize)]
struct Wanted<'a> {
    stages: &'a [String],
    exam_seed: u64,
    seed: u64,
    each: usize,
}

/// A question of that program. Its crate contains the reference, so this one cannot depend on it.
/// Only the fields that a sheet or a key leaves out have names here.
#[derive(Clone, Serialize, Deserialize)]
struct Question {
    figure: Value,
    parts: Vec<Part>,
    #[serde(default = "Worth::of_situation")]
    worth: Worth,
    /// The title and the text.
    #[serde(flatten)]
    wording: Map<String, Value>,
}

/// What a question counts, and how long it takes.
#[derive(Clone, Serialize, Deserialize)]
struct Worth {
    points: u32,
    minutes: u32,
    /// How the points are given. It follows their number: "3 points, all or nothing".
    rule: String,
}

#[derive(Clone, Serialize, Deserialize)]
struct Part {
    answer: Vec<String>,
    reasons: Vec<String>,
    /// The answers of the wrong solvers.
    #[serde(default)]
    guesses: Vec<Value>,
    /// What is asked, and the choices.
    #[serde(flatten)]
    task: Map<String, Value>,
}

/// The sheet or the key of a version or a student.
#[derive(Serialize)]
struct Paper {
    student: String,
    /// The checksum of the sheet. Both papers show it, so that a marker sees that they match.
    code: String,
    questions: Vec<Question>,
    changes: Vec<Printed>,
}

struct Papers {
    sheet: Paper,
    key: Paper,
}

/// The data of a page, which `exam.js` draws.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Page<'a> {
    name: &'a str,
    is_key: bool,
    has_versions: bool,
    papers: Vec<&'a Paper>,
}

/// Reads an order from the standard input, and writes its two pages.
pub fn write() -> Result<bool> {
    let order: Order = serde_json::from_reader(io::stdin().lock()).context("the exam's order")?;
    let progress = Progress::detect(order.plain);
    let reference = Reference::find(&env::current_dir()?)?;
    let pool = Pool::read(&reference.workspace)?;
    let program = reference.questions(&progress)?;

    progress.phase("drawing sheets", order.students.len());
    let all = in_parallel(&order.students, |student| {
        let papers = order.draw(&program, &pool, student)?;
        progress.step(&student.label);
        Ok(papers)
    })?;

    let Order { name, has_versions, .. } = &order;
    let page = |is_key, papers| Page { name, is_key, has_versions: *has_versions, papers };
    let sheets = all.iter().map(|papers| &papers.sheet).collect();
    page(false, sheets).write(&order.folder.join("sheets.html"))?;

    let keys = all.iter().map(|papers| &papers.key).collect();
    page(true, keys).write(&order.folder.join("keys.html"))?;
    Ok(true)
}

/// Gives each core a share of the students. Returns their papers in the students' order.
fn in_parallel(
    students: &[Student],
    draw: impl Fn(&Student) -> Result<Papers> + Sync,
) -> Result<Vec<Papers>> {
    let cores = thread::available_parallelism()?.get();
    let share_size = students.len().div_ceil(cores).max(1);
    let draw_share = |share: &[Student]| share.iter().map(&draw).collect::<Result<Vec<_>>>();
    thread::scope(|scope| {
        let mut threads = Vec::new();
        for share in students.chunks(share_size) {
            threads.push(scope.spawn(move || draw_share(share)));
        }
        let mut papers = Vec::new();
        for thread in threads {
            papers.extend(thread.join().expect("a thread has panicked")?);
        }
        Ok(papers)
    })
}

impl Order {
    /// Has `program` draw the questions of one student.
    fn draw(&self, program: &Path, pool: &Pool, student: &Student) -> Result<Papers> {
        let wanted = Wanted {
            stages: &self.stages,
            exam_seed: self.exam_seed,
            seed: student.seed,
            each: self.each,
        };
        let questions: Vec<Question> = reference::ask(program, &serde_json::to_value(wanted)?)?;
        let points = questions.iter().map(|question| question.worth.points).sum();
        let count = changes::count(points, self.each);
        let changes = pool.choose(&self.stages, self.exam_seed, count, &self.avoided);
        ensure!(
            !questions.is_empty() || !changes.is_empty(),
            "there are no questions about {}; docs/src/exams.md lists the stages that have some",
            self.stages.join(", ")
        );
        Papers::new(&student.label, questions, changes)
    }
}

impl Papers {
    fn new(student: &str, questions: Vec<Question>, changes: Vec<Printed>) -> Result<Self> {
        let asked: Vec<_> = questions.iter().cloned().map(Question::without_answers).collect();
        let answered = questions.into_iter().map(Question::without_figure).collect();
        let stated: Vec<_> = changes.iter().cloned().map(Printed::without_key).collect();
        let code = check_code(&asked, &stated)?;
        Ok(Papers {
            sheet: Paper {
                student: student.into(),
                code: code.clone(),
                questions: asked,
                changes: stated,
            },
            key: Paper { student: student.into(), code, questions: answered, changes },
        })
    }
}

impl Worth {
    /// Returns the worth of a drawn situation. One part alone is too easy to guess to earn points.
    fn of_situation() -> Self {
        Worth { points: 3, minutes: 5, rule: "all or nothing".into() }
    }
}

impl Question {
    fn without_answers(mut self) -> Self {
        for part in &mut self.parts {
            part.answer.clear();
            part.reasons.clear();
            part.guesses.clear();
        }
        self
    }

    fn without_figure(self) -> Self {
        Question { figure: Value::Null, ..self }
    }
}

/// Returns the first and the last three hexadecimal digits of a sheet's checksum: `3FA-09C`.
fn check_code(questions: &[Question], changes: &[Printed]) -> Result<String> {
    // A `Value` sorts its fields. So the codes of printed sheets do not depend on a struct's order.
    let text = serde_json::to_value((questions, changes))?.to_string();
    let mut checksum = flate2::Crc::new();
    checksum.update(text.as_bytes());
    let sum = checksum.sum();
    Ok(format!("{:03X}-{:03X}", sum >> 20, sum & 0xfff))
}

impl Page<'_> {
    fn write(&self, path: &Path) -> Result<()> {
        let data = serde_json::to_value(self)?;
        view::write(path, &page::bundle(PAGE, CODE, &data))?;
        Ok(())
    }
}
