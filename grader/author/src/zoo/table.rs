//! Reports the results of the zoo.

use anyhow::{Context, Result};
use grader::grading::report::fit::wrap;
use grader::grading::report::paint::Paint;
use grader::grading::report::table::seconds;
use grader::model::plural::count;
use serde::Serialize;
use std::path::Path;

use super::right::Trial;
use super::{Bug, Finding, HuntResult};

/// Lists the bugs.
pub(crate) fn list(bugs: &[&Bug], paint: Paint) -> String {
    let width = bugs.iter().map(|bug| bug.id.len()).max().unwrap_or(0);
    let mut text = String::new();
    for bug in bugs {
        let lines = wrap(&bug.mistake, 96 - width);
        text += &format!("{:<width$}  {}\n", bug.id, lines.join(&format!("\n{:<width$}  ", "")));
        let users = wrap(&bug.users, 96 - width).join(&format!("\n{:<width$}  ", ""));
        text += &paint.dim(format!("{:<width$}  {users}\n", ""));
    }
    text + &format!("\n{}.\n", count(bugs.len(), "bug"))
}

/// Renders the table of results, followed by the problems.
pub(crate) fn render(findings: &[Finding], bugs: &[&Bug], paint: Paint) -> String {
    let widest = |of: &dyn Fn(&Finding) -> usize| findings.iter().map(of).max().unwrap_or(0).max(5);
    let (id, stage) = (widest(&|f| f.bug.len()), widest(&|f| f.stage.len()));
    let head = format!("{:<id$}  {:<stage$}  {:>7}  {}", "bug", "stage", "time", "caught by");
    let mut text = paint.dim(head) + "\n";
    for finding in findings {
        let time = if finding.remembered { "known".into() } else { seconds(finding.seconds) };
        text += &format!(
            "{:<id$}  {:<stage$}  {time:>7}  {}\n",
            finding.bug,
            finding.stage,
            word(&finding.result, paint)
        );
    }
    for finding in findings.iter().filter(|f| !f.is_good()) {
        text += &format!("\n{}\n", trouble(finding, bugs));
    }
    let caught = findings.iter().filter(|f| matches!(f.result, HuntResult::Caught { .. })).count();
    let waiting = findings.iter().filter(|f| f.result == HuntResult::Waits).count();
    text += &format!("\n{caught} of {} caught", count(findings.len() - waiting, "bug"));
    text += &match waiting {
        0 => ".\n".to_owned(),
        n => format!("; {n} more for stages that are not in the course yet.\n"),
    };
    text
}

fn word(result: &HuntResult, paint: Paint) -> String {
    match result {
        HuntResult::Caught { test, .. } => paint.good(test),
        HuntResult::Survived { .. } => paint.bad("no test (survives)"),
        HuntResult::DoesNotApply { .. } => paint.bad("does not apply"),
        HuntResult::DoesNotCompile { .. } => paint.bad("does not compile"),
        HuntResult::ReferenceIsRed { .. } => paint.open("fails without the bug"),
        HuntResult::Waits => paint.dim("its stage is not in the course"),
    }
}

fn trouble(finding: &Finding, bugs: &[&Bug]) -> String {
    let bug = bugs.iter().find(|bug| bug.id == finding.bug);
    let (file, mistake) = bug.map_or(("", ""), |bug| (&bug.file, &bug.mistake));
    let id = &finding.bug;
    match &finding.result {
        HuntResult::Survived { tests, undecided: 0 } => format!(
            "{id} survives: {} of stage {} and earlier stages are green with it. {mistake}\n  {file}; add a test that catches it",
            count(*tests, "test"),
            finding.stage
        ),
        HuntResult::Survived { undecided, .. } => format!(
            "{id} survives: no test failed, and {undecided} gave no verdict. {mistake}\n  {file}"
        ),
        HuntResult::DoesNotApply { why } => format!("{id} does not apply: {why}"),
        HuntResult::DoesNotCompile { error } => format!("{id} does not compile ({file}):\n{error}"),
        HuntResult::ReferenceIsRed { test } => {
            format!("{id} was not tried: {test} does not pass without the bug either")
        }
        HuntResult::Caught { .. } | HuntResult::Waits => String::new(),
    }
}

/// Renders the page for the book: each bug with the test that caught it.
pub(crate) fn matrix(findings: &[Finding], bugs: &[&Bug], version: &str) -> String {
    let caught = findings.iter().filter(|f| matches!(f.result, HuntResult::Caught { .. })).count();
    let mut text = format!(
        "# Bugs caught by the test suites\n\nEach row is a bug that was planted in the reference of course {version}, with the first test that failed, on the\npublic seeds. The time includes the rebuild and the tests up to the failure. {caught} of {} are caught. This page was made by\n`cargo grade zoo --matrix`; see [the bug zoo](extending.md#the-zoo).\n\n| bug | the mistake | caught by | seed | time |\n|---|---|---|---|---|\n",
        count(findings.len(), "bug")
    );
    for finding in findings {
        let mistake = bugs.iter().find(|b| b.id == finding.bug).map_or("", |b| b.mistake.as_str());
        let (test, seed) = match &finding.result {
            HuntResult::Caught { test, seed, .. } => (format!("`{test}`"), seed.to_string()),
            _ => ("**no test**".to_owned(), String::new()),
        };
        text += &format!(
            "| {} | {} | {test} | {seed} | {} |\n",
            finding.bug,
            mistake.replace('|', "\\|"),
            seconds(finding.seconds)
        );
    }
    text
}

#[derive(Serialize)]
struct Whole<'a> {
    /// The version of this format.
    format: u32,
    caught: usize,
    findings: &'a [Finding],
    right_solutions: &'a Trial,
}

/// Writes the findings, and the results of the right solutions, to a file as JSON.
///
/// # Errors
/// The file cannot be written.
pub(crate) fn json(findings: &[Finding], trial: &Trial, file: &Path) -> Result<()> {
    let caught = findings.iter().filter(|f| matches!(f.result, HuntResult::Caught { .. })).count();
    let whole = Whole { format: 1, caught, findings, right_solutions: trial };
    let text = serde_json::to_string_pretty(&whole).unwrap_or_default() + "\n";
    std::fs::write(file, text).with_context(|| format!("cannot write {}", file.display()))
}
