//! Explains why a script has stopped, in the layout of the grader's failures.

use std::collections::BTreeMap;

use grader::grading::report::explain::Context;
use sim::play::{Board, Cause};

use crate::engine::{Answer, Engine};

/// Returns the explanation and the code's own output. Both may be empty.
pub fn stop(engine: &Engine, Answer { played, printed, verdict }: &Answer) -> String {
    let (course, holes, paint) = (&engine.course, &engine.holes, engine.paint());
    let layout =
        Context { course, holes, docs: &BTreeMap::new(), paint, suspects: &[], in_full: false };
    let mut rows = Vec::new();
    if !printed.is_empty() {
        rows.extend(["\n".into(), layout.row("output", &printed.join("\n"))]);
    }
    let has_won = verdict.as_ref().is_some_and(|verdict| verdict.won);
    let verdict =
        verdict.iter().map(|verdict| format!("\n{}", layout.row("puzzle", &verdict.text)));
    let Some(stop) = &played.stop else { return rows.into_iter().chain(verdict).collect() };
    let (title, label, detail) = match stop.cause {
        Cause::Wrong => (paint.open("stopped"), "why", "note"),
        Cause::Unwritten => (paint.open("not written yet"), "why", "fact"),
        Cause::Unexpected => (paint.bad("failed"), "why", "fact"),
        _ if has_won => (paint.good("goal reached"), "broke", "fact"),
        _ => (paint.bad("failed"), "broke", "fact"),
    };
    rows.push(match (stop.line, played.steps.last()) {
        (0, _) => format!("\n{title}: before the first move\n\n"),
        (line, None) => format!("\n{title}: line {line}\n\n"),
        (line, Some(step)) => format!("\n{title}: line {line}, {}\n\n", step.text),
    });
    rows.push(layout.row(label, &stop.what));
    rows.extend(stop.facts.iter().map(|fact| layout.row(detail, fact)));
    if stop.cause == Cause::Wrong {
        rows.push(layout.row("moves", &possible(&played.board)));
    }
    rows.into_iter().chain(verdict).collect()
}

/// Lists the possible moves, with one line for each row of the board.
pub fn possible(board: &Board) -> String {
    let rows = board.panels.iter().flat_map(|panel| &panel.rows).map(|row| &row.moves);
    let rows = rows.chain([&board.moves]).filter(|moves| !moves.is_empty());
    rows.map(|moves| moves.join(", ") + "\n").collect()
}
