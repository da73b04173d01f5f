//! Writes tables for spreadsheets, and one student's table for the terminal.

use std::collections::BTreeMap;

use anyhow::{Context, Result};

use crate::record::{GradingResult, Score, Times};
use crate::report::shown;
use crate::sum;
use crate::text::tame;

fn result(result: &GradingResult) -> (&str, &str) {
    match result {
        GradingResult::Graded => ("graded", ""),
        GradingResult::Refused { why } => ("refused", why),
        GradingResult::Void { why } => ("void", why),
    }
}

/// `class.csv`: a row for each student.
///
/// # Errors
/// Writing to memory does not fail in practice.
pub fn class(scores: &[Score]) -> Result<Vec<u8>> {
    let stages: Vec<&str> = scores
        .first()
        .map(|score| score.stages.iter().map(|s| s.id.as_str()).collect())
        .unwrap_or_default();
    let mut table = csv::Writer::from_writer(Vec::new());
    let head = ["student", "points", "worth", "extra", "fate", "flags", "why"].map(str::to_owned);
    let columns = stages.iter().flat_map(|id| {
        [id.to_string(), format!("{id} share on our base"), format!("{id} share on their own")]
    });
    table.write_record(head.into_iter().chain(columns).chain(["notes".to_owned()]))?;
    for score in scores {
        let (word, _) = result(&score.result);
        let mut row = vec![
            tame(&score.id),
            format!("{:.2}", score.points),
            score.worth.to_string(),
            format!("{:.2}", score.extra),
            word.to_owned(),
            score.flags.len().to_string(),
            tame(&score.reasons().join("; ")),
        ];
        for stage in &score.stages {
            row.push(format!("{:.2}", stage.points));
            row.push(format!("{:.4}", sum::on_ours(stage)));
            row.push(format!("{:.4}", sum::on_own(stage)));
        }
        row.push(tame(&score.notes.join("; ")));
        table.write_record(row)?;
    }
    table.into_inner().context("the table of the class")
}

/// `rules.csv`: a row for each test, with the number of submissions for each verdict.
///
/// # Errors
/// Writing to memory does not fail in practice.
pub fn rules(scores: &[Score]) -> Result<Vec<u8>> {
    // The two tracks have different tests, so a name identifies the row.
    let mut counted = BTreeMap::new();
    for score in scores {
        for (at, stage) in score.stages.iter().enumerate() {
            for test in &stage.tests {
                let new = ((at, counted.len()), stage, test, [0_usize; 5]);
                counted.entry((at, &test.name)).or_insert(new).3[test.ours.verdict as usize] += 1;
            }
        }
    }
    let mut counted: Vec<_> = counted.into_values().collect();
    counted.sort_by_key(|(place, ..)| *place);
    let mut table = csv::Writer::from_writer(Vec::new());
    table.write_record([
        "stage",
        "test",
        "rule",
        "pass",
        "fail",
        "not written",
        "undecided",
        "not run",
    ])?;
    for (_, stage, test, counts) in counted {
        let row = [stage.id.clone(), test.name.clone(), test.rule.clone()];
        table.write_record(row.into_iter().chain(counts.map(|n| n.to_string())))?;
    }
    table.into_inner().context("the table of rules")
}

/// `times.csv`: the time that each submission took, in seconds.
///
/// # Errors
/// Writing to memory does not fail in practice.
pub(crate) fn times(times: &[Times]) -> Result<Vec<u8>> {
    let mut table = csv::Writer::from_writer(Vec::new());
    table.write_record(["student", "total", "build", "tests"])?;
    for time in times {
        let tests = sum::round(time.stages.iter().map(|(_, seconds)| seconds).sum());
        let row = [time.total, time.build, tests].map(|seconds| format!("{seconds:.1}"));
        table.write_record(std::iter::once(tame(&time.id)).chain(row))?;
    }
    table.into_inner().context("the table of times")
}

/// Renders a student's stages for the terminal, such as "3B: 95% on our base, 40% on their own".
pub(crate) fn terminal(score: &Score) -> String {
    let (word, why) = result(&score.result);
    let mut text = String::new();
    if score.result != GradingResult::Graded {
        return format!("{}: {word}: {why}\n", score.id);
    }
    for stage in &score.stages {
        text += &format!(
            "{:<4} {:>3}% on our base, {:>3}% on their own  {:>6.2} of {}{}\n",
            stage.id,
            shown::percent(sum::on_ours(stage)),
            shown::percent(sum::on_own(stage)),
            stage.points,
            stage.worth,
            if stage.extra { " extra" } else { "" }
        );
    }
    text += &format!("total {:.2} of {}\n", score.points, score.worth);
    for build in &score.builds {
        text += &format!("\n{} does not compile as submitted:\n{}", build.package, build.error);
        for mended in &build.mended {
            text += &format!("-> {mended}\n");
        }
    }
    for note in score.notes.iter().chain(&score.flags) {
        text += &format!("note: {note}\n");
    }
    text
}
