//! Checks that a student can read the trace of every graded test.
//!
//! A trace must have events, and none of them may be Rust's debug output or a list of bytes.

use std::fs;

use anyhow::Result;
use grader::grading::grade::{Options, Programs, runner};
use grader::grading::report::progress::Progress;
use grader::grading::run::Job;
use grader::grading::verdict::Status;
use grader::model::course::{Course, Test};
use grader::model::holes::{Complaint, Spot};
use grader::model::workspace::Workspace;
use sim_base::trace::{Event, Line, parse, render};

/// The number of traces that are on the disk at once.
const MAX_FILES: usize = 32;

/// A list of this many small numbers is taken for bytes.
const MIN_LISTED_BYTES: usize = 5;

/// Runs these tests with a trace, and complains about each trace that cannot be read.
pub(crate) fn check(
    workspace: &Workspace,
    course: &Course,
    tests: &[&Test],
    programs: &Programs,
    progress: &Progress,
) -> Result<Vec<Complaint>> {
    let runner = runner(course, &Options::default())?;
    fs::create_dir_all(workspace.scratch())?;
    let file = |at| workspace.scratch().join(format!("check-{}-{at}.jsonl", std::process::id()));
    // A test that only the course file lists may come from a program without the simulator.
    let tests: Vec<(&Test, &Spot)> =
        tests.iter().filter_map(|test| Some((*test, test.spot.as_ref()?))).collect();
    progress.phase("traces", tests.len());
    let mut complaints = Vec::new();
    for tests in tests.chunks(MAX_FILES) {
        let job = |(at, (test, _)): (usize, &(&Test, &Spot))| Job {
            brief: true,
            trace: Some(file(at)),
            ..programs.job(&test.name, vec![1])
        };
        let outcomes = runner.run(&Vec::from_iter(tests.iter().enumerate().map(job)), progress);
        for (at, ((test, spot), outcome)) in tests.iter().zip(outcomes).enumerate() {
            let json = fs::read_to_string(file(at)).unwrap_or_default();
            let _ = fs::remove_file(file(at));
            // `cargo grade` reports a test that does not pass.
            if let Some(flaw) = flaw(&parse(&json)).filter(|_| outcome.status == Status::Pass) {
                complaints.push(Complaint {
                    spot: (*spot).clone(),
                    what: format!("the trace of {} {flaw}", test.name),
                    mend: "let its bench tell this in the compact notation, with `Run::tell`"
                        .into(),
                });
            }
        }
    }
    Ok(complaints)
}

/// Says why a trace cannot be read, if so.
fn flaw(lines: &[Line]) -> Option<String> {
    if lines.iter().all(|line| matches!(line.event, Event::Start { .. })) {
        return Some("has no event".into());
    }
    let cells = lines.iter().flat_map(|line| &line.rows).flat_map(|row| &row.cells);
    let mut texts = render(lines).into_iter().chain(cells.map(|(_, text)| text.clone()));
    let raw = texts.find(|text| is_debug_output(text) || has_bytes(text))?;
    Some(format!("has debug output or bytes: {raw:.200}"))
}

/// Returns true for `Some(1)`, `Ok(())` and `Peer { id: 1 }`.
fn is_debug_output(text: &str) -> bool {
    let is_name = |c: char| c.is_ascii_alphanumeric() || c == '_';
    let has_fields = text.match_indices(" { ").any(|(at, brace)| {
        text[..at].ends_with(is_name)
            && text[at + brace.len()..].trim_start_matches(is_name).starts_with(": ")
    });
    has_fields || ["Some(", "Ok(", "Err("].iter().any(|variant| text.contains(variant))
}

/// Returns true for `[10, 2, 8, 7, 18`.
fn has_bytes(text: &str) -> bool {
    text.split(['[', ']']).skip(1).any(|list| {
        let bytes = list.split(", ").take_while(|item| item.parse::<u8>().is_ok());
        bytes.count() >= MIN_LISTED_BYTES
    })
}

#[cfg(test)]
mod tests {
    use sim_base::trace::Row;

    use super::*;

    fn trace(input: &str) -> Vec<Line> {
        let event = Event::Exchange { n: 1, input: input.into(), effects: Vec::new() };
        vec![Line::new(0, Event::start(1, None, vec![1], Vec::new())), Line::new(1, event)]
    }

    #[test]
    fn debug_output_bytes_and_silence_are_flaws() {
        for raw in
            ["Open { disk: [] }", "Value(Some(3))", "Done(Ok(()))", "[10, 2, 8, 7, 18, 39, ..."]
        {
            assert!(flaw(&trace(raw)).is_some_and(|flaw| flaw.contains(raw)), "{raw}");
        }
        assert_eq!(flaw(&trace("a tick")[..1]).as_deref(), Some("has no event"));
        let mut with_table = trace("a tick");
        let cells = vec![("leader".into(), "Some(2)".into())];
        with_table[1].rows.push(Row { table: "Regions".into(), key: "r1".into(), cells });
        assert!(flaw(&with_table).is_some());
    }

    #[test]
    fn the_compact_notation_is_no_flaw() {
        for text in
            ["r7 [\"a\", \"b\") {11 on s1, 12 on s2}", "[6@6, 7@6, 8@6, 9@6, 10@6]", "[1, 2, 3]"]
        {
            assert_eq!(flaw(&trace(text)), None, "{text}");
        }
    }
}
