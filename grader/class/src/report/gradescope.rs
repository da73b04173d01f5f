//! Gradescope's `results.json`: <https://gradescope-autograders.readthedocs.io/en/latest/specs/>.
//!
//! Each row is a stage, because 700 rows would be too many to read. The text of a stage only
//! describes failures of public tests with public seeds, because students read it before the deadline.

use grader::grading::verdict::Status;
use serde::Serialize;

use crate::record::{GradingResult, Score, StageScore, TestScore};
use crate::sum;

/// The content of `results.json`.
#[derive(Debug, Serialize)]
pub struct Results {
    /// The total points, including extra credit. Gradescope allows scores above the maximum.
    pub score: f64,
    /// The text for the whole submission.
    pub output: String,
    pub output_format: &'static str,
    /// `visible` if students see the output of the grader, otherwise `hidden`.
    pub stdout_visibility: &'static str,
    /// A row for each stage.
    pub tests: Vec<Row>,
    /// Data that Gradescope keeps and passes to later runs.
    pub extra_data: serde_json::Value,
}

/// A stage in Gradescope's list.
#[derive(Debug, Serialize)]
pub struct Row {
    /// The points that the stage earned.
    pub score: f64,
    /// The points that it is worth.
    pub max_score: f64,
    /// The status of the row: `passed` or `failed`.
    pub status: &'static str,
    /// The id and the title of the stage.
    pub name: String,
    /// The number that rows are sorted by.
    pub number: String,
    /// The description of the failures.
    pub output: String,
    /// `visible` if students see the row, otherwise `hidden`.
    pub visibility: &'static str,
}

/// Creates the results of a submission for Gradescope.
pub fn results(score: &Score) -> Results {
    // This covers `extra_data`, which Gradescope puts into the container of the next submission.
    let score = &super::withheld::of(score);
    let mut output = match &score.result {
        GradingResult::Graded => format!("{:.2} of {} points", score.points, score.worth),
        GradingResult::Refused { why } => format!("This submission could not be graded: {why}."),
        GradingResult::Void { why } => {
            format!("This submission is void: {why}. Talk to your instructor.")
        }
    };
    for note in &score.notes {
        output += &format!("\nnote: {note}");
    }
    for build in &score.builds {
        output += &format!("\n\n{} does not compile:\n{}", build.package, build.error);
        for mended in &build.mended {
            output += &format!("\n-> {mended}");
        }
    }
    for flag in &score.flags {
        output += &format!("\nYour instructor will review this: {flag}");
    }
    let row = |(at, stage): (usize, &StageScore)| Row {
        score: stage.points,
        max_score: f64::from(if stage.extra { 0 } else { stage.worth }),
        status: if sum::on_ours(stage) >= 1.0 { "passed" } else { "failed" },
        name: format!("stage {}: {}", stage.id, stage.title),
        number: (at + 1).to_string(),
        output: told(stage),
        visibility: "visible",
    };
    Results {
        score: score.points + score.extra,
        output,
        output_format: "text",
        stdout_visibility: "hidden",
        tests: score.stages.iter().enumerate().map(row).collect(),
        extra_data: serde_json::json!({ "conditions": score.conditions, "sources": score.sources }),
    }
}

/// Describes a stage for the student: the first failures, each with the command that replays it.
fn told(stage: &StageScore) -> String {
    const FAILURES: usize = 5;
    let green = sum::count(stage, Status::Pass);
    let mut text = format!("{green} of {} tests pass.", stage.tests.len());
    let is_undecided = |test: &&TestScore| {
        [&test.ours]
            .into_iter()
            .chain(&test.hidden)
            .chain(&test.own)
            .any(|one| one.verdict == Status::Undecided)
    };
    match stage.tests.iter().filter(is_undecided).count() {
        0 => {}
        count => text += &format!(" Undecided: {count}. These points are not final."),
    }
    let broken =
        stage.tests.iter().filter(|t| matches!(t.ours.verdict, Status::Fail | Status::Undecided));
    let described = broken.clone().filter(|test| !test.ours.broke.is_empty()).take(FAILURES);
    for test in described.clone() {
        text += &format!("\n\n{}\n  rule   {}\n  broke  {}", test.name, test.rule, test.ours.broke);
        for fact in &test.ours.facts {
            text += &format!("\n  fact   {fact}");
        }
        let seed = test.ours.seed.unwrap_or(1);
        text += &format!("\n  again  cargo grade replay {} --seed {seed}", test.name);
        if test.ours.seed.is_some() {
            text += &format!("\n  see    cargo grade view {} --seed {seed}", test.name);
        }
        text += &format!("\n  read   {}", test.reading);
    }
    let more = broken.count() - described.count();
    if more > 0 {
        text += &format!("\n\n{more} more tests did not pass.");
    }
    if let Some(hole) = stage.tests.iter().find_map(|test| test.ours.hole.as_ref()) {
        text += &format!("\n\nNot written yet: hole {hole}.");
    }
    text
}
