//! `cargo grade list`: shows the stages, their steps and holes, and the progress. Runs no tests.

use std::collections::BTreeSet;

use crate::grading::report::fit;
use crate::grading::report::paint::Paint;
use crate::grading::results::{Progress, Results};
use crate::model::course::{Course, Hole, Stage};
use crate::model::holes::{Holes, State};
use crate::model::plural::count;
use crate::model::steps::Step;
use crate::model::track;

/// The known state of the holes.
#[derive(Debug)]
pub struct Known<'a> {
    /// The holes in the source tree.
    pub holes: &'a Holes,
    /// The results of the last runs.
    pub results: &'a Results,
    /// Holes whose solution was shown before their tests passed.
    pub given_up: &'a BTreeSet<String>,
}

/// Renders all stages, with one line for each hole.
pub(crate) fn overview(
    course: &Course,
    stages: &[&Stage],
    known: &Known<'_>,
    paint: Paint,
) -> String {
    let suspect = suspect(course, known);
    let mut text = String::new();
    for stage in stages {
        text += &stage_heading(stage, paint);
        for hole in &stage.holes {
            let head = hole_heading(stage, hole, suspect, known, paint);
            text += &side_by_side(&head, &format!("(about {} minutes)", hole.minutes), paint);
            text.push('\n');
        }
        text.push('\n');
    }
    text + &paint.dim(format!(
        "For a stage's steps, files and tests, run `cargo grade list STAGE`. Course {}.\n",
        course.version
    ))
}

/// Renders these stages with their steps, holes and tests.
pub(crate) fn render(
    course: &Course,
    stages: &[&Stage],
    known: &Known<'_>,
    paint: Paint,
) -> String {
    let holes = known.holes;
    let suspect = suspect(course, known);
    let mut text = String::new();
    for stage in stages {
        text += &stage_heading(stage, paint);
        let mut step = None;
        for hole in &stage.holes {
            if holes.step(&hole.id) != step {
                step = holes.step(&hole.id);
                text += &step_heading(stage, step, holes, paint);
            }
            let indent = if step.is_some() { "  " } else { "" };
            let place = holes.spot(&hole.id).map_or_else(|| hole.file.clone(), ToString::to_string);
            let head = format!("{indent}{}", hole_heading(stage, hole, suspect, known, paint));
            let details = format!("(about {} minutes)  {}", hole.minutes, paint.dim(place));
            text += &format!("\n{}\n", side_by_side(&head, &details, paint));
            let written = known.holes.state(&hole.id) == State::Written;
            for test in stage.tests.iter().filter(|t| t.after == hole.id) {
                let red = written && known.results.is_red(&test.name);
                let mark = if red { format!("  {}", paint.bad("red")) } else { String::new() };
                text += &format!("{indent}    {:>2}  {}{mark}\n", test.weight, test.name);
            }
        }
        let loose = stage.tests.iter().filter(|t| !stage.holes.iter().any(|h| h.id == t.after));
        for (at, test) in loose.enumerate() {
            text += if at == 0 { "\n  tests that wait for no hole of this stage\n" } else { "" };
            text += &format!("    {:>2}  {}\n", test.weight, test.name);
        }
        text.push('\n');
    }
    text += &paint.dim(format!(
        "Each hole lists the tests that it turns green, with their weights. `red` marks tests that failed in the last run. Course {}.\n",
        course.version
    ));
    text
}

/// Returns the hole that is likely to have the mistake of the current failure.
fn suspect<'a>(course: &'a Course, known: &Known<'_>) -> Option<&'a Hole> {
    let test = known.results.current_failure(course, known.holes)?;
    known.results.suspects(course, known.holes, test).first().copied()
}

fn stage_heading(stage: &Stage, paint: Paint) -> String {
    format!(
        "{}\n  {}, {} (about {}), {}; docs/src/{}\n",
        paint.strong(format!("stage {}  {}", stage.id, stage.title)),
        stage.worth(),
        count(stage.holes.len(), "hole"),
        duration(stage.holes.iter().map(|hole| hole.minutes).sum()),
        count(stage.tests.len(), "test"),
        stage.chapter
    )
}

fn hole_heading(
    stage: &Stage,
    hole: &Hole,
    suspect: Option<&Hole>,
    known: &Known<'_>,
    paint: Paint,
) -> String {
    let mut state = state(stage, hole, known, paint);
    if suspect.is_some_and(|suspect| suspect.id == hole.id) {
        state += &paint.bad(", has the first failure");
    }
    format!("  hole {}  {state}", hole.id)
}

/// The lines above the holes of a step. Its time counts only the holes of this stage.
fn step_heading(stage: &Stage, step: Option<&Step>, holes: &Holes, paint: Paint) -> String {
    let Some(Step { number, title, link, .. }) = step else {
        return "\n  holes without a step\n".into();
    };
    let own = stage.holes.iter().filter(|hole| holes.step(&hole.id) == step);
    let time = duration(own.map(|hole| hole.minutes).sum());
    let head = paint.strong(format!("step {number}  {title}"));
    let head = side_by_side(&format!("  {head}"), &format!("(about {time})"), paint);
    format!("\n{head}\n    {}\n", paint.dim(link))
}

/// Puts the details after a heading, or below it if the terminal is too narrow.
fn side_by_side(head: &str, details: &str, paint: Paint) -> String {
    let line = format!("{head}  {details}");
    if fit::width(&line) <= paint.room(0) {
        return line;
    }
    format!("{}\n      {details}", fit::hanging(head, paint.room(0)))
}

/// The progress of a hole: written, compiles, and how many of its tests pass.
fn state(stage: &Stage, hole: &Hole, known: &Known<'_>, paint: Paint) -> String {
    let mut text = match (known.holes.state(&hole.id), known.results.of(stage, hole)) {
        (State::Unwritten, _) => paint.open("not written yet"),
        (State::Reference, _) if known.holes.is_starter() => paint.dim("came solved"),
        (State::Reference, _) => paint.dim("reference"),
        (State::Written, Progress::Rules { old: false, .. })
            if known.results.is_not_begun(hole) =>
        {
            paint.open("not written yet")
        }
        // Only its tests show whether a milestone of the track is written.
        (State::Written, Progress::Unknown) if track::is_rule(hole) => paint.open("not tested yet"),
        (State::Written, Progress::Unknown) => paint.good("written"),
        (State::Written, Progress::Broken) => paint.bad("written, does not compile"),
        (State::Written, Progress::Rules { green, of, old }) => {
            let text = format!("written, {green} of {} green", count(of, "rule"));
            let text = if green == of { paint.good(text) } else { paint.open(text) };
            if old { text + &paint.dim(" before your last change") } else { text }
        }
    };
    if known.given_up.contains(&hole.id) {
        text += &paint.dim(", solution shown");
    }
    text
}

fn duration(minutes: u32) -> String {
    match (minutes / 60, minutes % 60) {
        (0, m) => format!("{m} min"),
        (h, 0) => format!("{h} h"),
        (h, m) => format!("{h} h {m} min"),
    }
}
