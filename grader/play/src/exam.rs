//! Draws the questions of `cargo grade exam`, and writes the sheets and their keys.
//!
//! That command is in `grader/class`, which reads the roster and keeps the secret. It passes an
//! [`Order`] on the standard input.

use std::path::PathBuf;
use std::{env, io, thread};

use anyhow::{Context, Result, ensure};
use grader::grading::report::progress::Progress;
use grader::grading::view;
use serde::Deserialize;
use serde_json::{Value, json};

use crate::page;
use crate::reference::{self, Reference};

const PAGE: &str = include_str!("../../viewer/play/exam.html");
const CODE: &str = include_str!("../../viewer/play/exam.js");

#[derive(Deserialize)]
struct Order {
    name: String,
    folder: PathBuf,
    stages: Vec<String>,
    /// The number of questions of each kind.
    each: usize,
    /// Each student's name and seed.
    students: Vec<(String, u64)>,
    plain: bool,
}

/// Returns a student's sheet and key. Their code is a checksum of the sheet.
fn papers(student: &str, mut questions: Vec<Value>) -> (Value, Value) {
    let mut key = json!({ "student": student, "questions": questions });
    for question in key["questions"].as_array_mut().into_iter().flatten() {
        question["figure"].take();
    }
    for part in questions.iter_mut().filter_map(|one| one["parts"].as_array_mut()).flatten() {
        (part["answer"], part["reasons"]) = (json!([]), json!([]));
    }
    let (mut sheet, mut sum) =
        (json!({ "student": student, "questions": questions }), flate2::Crc::new());
    sum.update(sheet["questions"].to_string().as_bytes());
    let code = json!(format!("{:03X}-{:03X}", sum.sum() >> 20, sum.sum() & 0xfff));
    (sheet["code"], key["code"]) = (code.clone(), code);
    (sheet, key)
}

pub fn write() -> Result<bool> {
    let order: Order = serde_json::from_reader(io::stdin().lock()).context("the exam's order")?;
    let progress = Progress::detect(order.plain);
    let program = Reference::find(&env::current_dir()?)?.questions(&progress)?;
    progress.phase("drawing sheets", order.students.len());
    let draw = |(student, seed): &(String, u64)| {
        let wanted = json!({ "stages": order.stages, "seed": seed, "each": order.each });
        let questions: Vec<Value> = reference::ask(&program, &wanted)?;
        ensure!(
            !questions.is_empty(),
            "there are no questions about {}; docs/src/exams.md lists the stages that have some",
            order.stages.join(", ")
        );
        progress.step(student);
        Ok(papers(student, questions))
    };
    let share = order.students.len().div_ceil(thread::available_parallelism()?.get());
    let shares = thread::scope(|scope| {
        let start = |part| scope.spawn(move || <[_]>::iter(part).map(draw).collect());
        let threads: Vec<_> = order.students.chunks(share.max(1)).map(start).collect();
        let ends = threads.into_iter().map(|thread| thread.join().expect("a thread has panicked"));
        ends.collect::<Result<Vec<Vec<_>>>>()
    })?;
    let (sheets, keys): (Vec<Value>, Vec<Value>) = shares.into_iter().flatten().unzip();
    for (file, papers) in [("sheets.html", sheets), ("keys.html", keys)] {
        let data = json!({ "name": order.name, "isKey": file == "keys.html", "papers": papers });
        view::write(&order.folder.join(file), &page::bundle(PAGE, CODE, &data))?;
    }
    Ok(true)
}
