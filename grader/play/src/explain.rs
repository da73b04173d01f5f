//! Explains why a script has stopped, in the layout of the grader's failures.

use std::collections::BTreeMap;

use grader::grading::report::explain::Context;
use sim::play::{Board, Cause, Played, Stop};

use crate::engine::{Answer, Engine, Fork};

/// The number of moves that are shown with and without a puzzle's rule.
const COMPARED: usize = 12;

/// Returns the explanation and the code's own output. Both may be empty.
pub fn stop(engine: &Engine, Answer { played, printed, verdict }: &Answer) -> String {
    let (course, holes, paint) = (&engine.course, &engine.holes, engine.paint());
    let layout =
        Context { course, holes, docs: &BTreeMap::new(), paint, suspects: &[], in_full: false };
    let mut rows = Vec::new();
    if !printed.is_empty() {
        rows.extend(["\n".into(), layout.row("output", &printed.join("\n"))]);
    }
    let mut explain = |title: String, stop: &Stop, label: &str, detail: &str| {
        rows.push(match (stop.line, played.steps.iter().find(|step| step.line == stop.line)) {
            (0, _) => format!("\n{title}: before the first move\n\n"),
            (line, None) => format!("\n{title}: line {line}\n\n"),
            (line, Some(step)) => format!("\n{title}: line {line}, {}\n\n", step.text),
        });
        rows.push(layout.row(label, &stop.what));
        rows.extend(stop.facts.iter().map(|fact| layout.row(detail, fact)));
    };
    let stars = verdict.as_ref().map_or(0, |verdict| verdict.stars);
    if let Some(first) = played.broken.first() {
        let title = if stars > 0 { paint.good("goal reached") } else { paint.bad("failed") };
        explain(title, first, "broke", "fact");
    }
    if let Some(harm) = &played.harm {
        explain(paint.good("a client is wronged"), harm, "harm", "fact");
    }
    if let Some(stop) = &played.stop {
        match stop.cause {
            Cause::Wrong => explain(paint.open("stopped"), stop, "why", "note"),
            Cause::Unwritten => explain(paint.open("not written yet"), stop, "why", "fact"),
            Cause::Unexpected => explain(paint.bad("failed"), stop, "why", "fact"),
            _ => explain(paint.bad("failed"), stop, "broke", "fact"),
        }
        if stop.cause == Cause::Wrong {
            rows.push(layout.row("moves", &possible(&played.board)));
        }
    }
    if let (Some(verdict), Some(judge)) = (verdict, &engine.judge) {
        if let Some(fork) = &verdict.fork {
            rows.push(format!("\nWith the rule, the run differs from line {} on:\n", fork.line));
            for (text, without, with) in compare(played, fork) {
                rows.extend([
                    format!("\n> {text}\n"),
                    layout.row("without", without),
                    layout.row("with", with),
                ]);
            }
        }
        rows.push(format!("\n{}", layout.row("puzzle", &verdict.text)));
        match stars {
            1 => rows.push(
                layout.row("stars", &format!("1 of 2. For the second: {}", judge.puzzle.harm)),
            ),
            2 => rows.push(layout.row("stars", "2 of 2")),
            _ => {}
        }
    }
    rows.concat()
}

/// Returns the first move of a fork, and the later ones whose effects differ.
fn compare<'a>(played: &'a Played, fork: &'a Fork) -> Vec<(&'a str, &'a str, &'a str)> {
    let pairs = played.steps.iter().filter(|step| step.line >= fork.line).zip(&fork.with_rule);
    let pairs = pairs.filter(|(step, with)| step.line == fork.line || step.said != **with);
    let row = |(step, with): (&'a sim::play::Step, &'a String)| {
        let with = if step.said == *with {
            "The same, but it leaves other messages or rows."
        } else {
            with
        };
        (&*step.text, &*step.said, with)
    };
    pairs.take(COMPARED).map(row).collect()
}

/// Lists the possible moves, with one line for each row of the board.
pub fn possible(board: &Board) -> String {
    let rows = board.panels.iter().flat_map(|panel| &panel.rows).map(|row| &row.moves);
    let rows = rows.chain([&board.moves]).filter(|moves| !moves.is_empty());
    rows.map(|moves| moves.join(", ") + "\n").collect()
}
