//! The table of results: a row for each stage, and the total.

use std::collections::BTreeSet;

use super::fit::wrap;
use super::paint::Paint;
use super::{Report, StageReport, Standing, fit};
use crate::grading::verdict::Status;

/// Renders the table as text.
pub fn render(report: &Report, paint: Paint) -> String {
    for_student(report, &Marks::default(), paint)
}

/// The ids of the stages whose rows are special.
#[derive(Default)]
pub(crate) struct Marks {
    /// They have passed in an earlier run.
    pub unchanged: BTreeSet<String>,
    /// They get no row, but count in the total.
    pub hidden: BTreeSet<String>,
    /// They have a written hole, even if no test passes yet.
    pub begun: BTreeSet<String>,
}

/// The position of the titles among the columns.
const TITLE: usize = 1;

/// Renders the table. On a terminal, the titles are shortened until each row fits.
pub(crate) fn for_student(report: &Report, marks: &Marks, paint: Paint) -> String {
    let is_unchanged = |stage: &StageReport| marks.unchanged.contains(&stage.id);
    let rows = Vec::from_iter(report.stages.iter().map(|s| row(report, s, is_unchanged(s))));
    let head = ["stage", "title", "passed", "points", "time"].map(str::to_owned);
    let sum = total(report);
    let all = || rows.iter().chain([&head, &sum]);
    let mut widths: [usize; 5] = std::array::from_fn(|column| {
        all().map(|row| row[column].chars().count()).max().unwrap_or(0)
    });
    let shown = report.stages.iter().zip(&rows).filter(|(s, _)| !marks.hidden.contains(&s.id));
    let shown = Vec::from_iter(shown.map(|(stage, row)| (row, state(stage, marks, paint))));
    let longest = shown.iter().map(|(row, state)| fit::width(&line(row, &widths, state))).max();
    let excess = longest.unwrap_or(0).saturating_sub(paint.room(0));
    widths[TITLE] = widths[TITLE].saturating_sub(excess).max(head[TITLE].len());

    let mut text = paint.dim(line(&head, &widths, "")) + "\n";
    for (row, state) in shown {
        text += &line(row, &widths, &state);
        text.push('\n');
    }
    text + &paint.strong(line(&sum, &widths, "")) + "\n"
}

/// Returns the words at the end of a stage's row.
fn state(stage: &StageReport, marks: &Marks, paint: Paint) -> String {
    let standing = match stage.standing() {
        Standing::NotStarted if marks.begun.contains(&stage.id) => Standing::Unfinished,
        standing => standing,
    };
    let mark = if marks.unchanged.contains(&stage.id) { ", unchanged" } else { "" };
    word(standing, paint) + &paint.dim(mark)
}

/// Cuts a title that is too long, if possible after a word.
fn shorten(title: &str, width: usize) -> String {
    const DOTS: &str = "...";
    if title.chars().count() <= width {
        return title.to_owned();
    }
    let room = width.saturating_sub(DOTS.len());
    format!("{:.room$}{DOTS}", wrap(title, room)[0].trim_end_matches(','))
}

fn row(report: &Report, stage: &StageReport, is_unchanged: bool) -> [String; 5] {
    let ran = stage.standing() != Standing::NotRun;
    [
        stage.id.clone(),
        stage.title.clone(),
        format!(
            "{}/{}",
            if ran { stage.count(Status::Pass).to_string() } else { "-".into() },
            stage.tests.len()
        ),
        if report.partial || stage.is_unscored() { "-".into() } else { points(stage) },
        if ran && !is_unchanged { seconds(stage.seconds) } else { "-".into() },
    ]
}

// Extra credit has a plus sign, because it is added to the total.
fn points(stage: &StageReport) -> String {
    let sign = if stage.extra { "+" } else { "" };
    format!("{sign}{:.1}/{}", shown_points(stage), stage.worth)
}

/// Returns the points to print with one decimal. A stage that lacks any weight stays a tenth below
/// its worth. Otherwise, rounding would make the stage look complete, and the total too.
fn shown_points(stage: &StageReport) -> f64 {
    if stage.earned_weight() >= stage.weight {
        return stage.points();
    }
    stage.points().min(f64::from(stage.worth) - 0.1).max(0.0)
}

fn total(report: &Report) -> [String; 5] {
    let sum = |f: &dyn Fn(&StageReport) -> f64| report.stages.iter().map(f).sum::<f64>();
    let passed: usize = report.stages.iter().map(|s| s.count(Status::Pass)).sum();
    let tests: usize = report.stages.iter().map(|s| s.tests.len()).sum();
    let worth: u32 = report.stages.iter().filter(|s| !s.extra).map(|s| s.worth).sum();
    // The `sum` of an empty list of floats is -0.0, which would be printed with its sign.
    let earned = |extra: bool| {
        report.stages.iter().filter(|s| s.extra == extra).map(shown_points).fold(0.0, |a, b| a + b)
    };
    let extra = match earned(true) {
        0.0 => String::new(),
        points => format!(" +{points:.1}"),
    };
    [
        "total".into(),
        String::new(),
        format!("{passed}/{tests}"),
        match report.partial || report.stages.iter().all(StageReport::is_unscored) {
            true => "-".into(),
            false => format!("{:.1}/{worth}{extra}", earned(false)),
        },
        seconds(sum(&|s| s.seconds)),
    ]
}

/// One row of the table: text aligned left, numbers aligned right.
fn line(cells: &[String; 5], widths: &[usize; 5], word: &str) -> String {
    let [id, title, passed, points, time] = cells;
    let [a, b, c, d, e] = widths;
    let title = shorten(title, *b);
    let line = format!("{id:<a$}  {title:<b$}  {passed:>c$}  {points:>d$}  {time:>e$}  {word}");
    line.trim_end().to_owned()
}

fn word(standing: Standing, paint: Paint) -> String {
    match standing {
        Standing::Passed => paint.good("ok"),
        Standing::Failed => paint.bad("failed"),
        Standing::BuildError => paint.bad("does not compile"),
        Standing::Undecided => paint.open("undecided"),
        Standing::Unfinished => paint.open("unfinished"),
        Standing::NotStarted => paint.open("not started"),
        Standing::NotRun => paint.dim("not run"),
    }
}

/// Formats a duration: `0.8 s`, `12 s`, `3 min 20 s`.
pub fn seconds(seconds: f64) -> String {
    #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss)]
    // a run takes less than 2^64 s
    let whole = seconds.max(0.0).round() as u64;
    match whole {
        0..10 => format!("{seconds:.1} s"),
        10..60 => format!("{whole} s"),
        _ => format!("{} min {:02} s", whole / 60, whole % 60),
    }
}

/// The calculation of the points, so that a reader can check it by hand.
pub fn why_points(report: &Report) -> String {
    if report.partial {
        return "No points: only some of the tests were selected.\n".into();
    }
    let mut text =
        String::from("points = worth x weight of the passed tests / weight of all tests\n");
    for stage in report.stages.iter().filter(|stage| !stage.is_unscored()) {
        text += &format!(
            "stage {}{}: {} x {} / {} = {:.1}\n",
            stage.id,
            if stage.extra { " (extra credit)" } else { "" },
            stage.worth,
            stage.earned_weight(),
            stage.weight,
            shown_points(stage)
        );
        for test in &stage.tests {
            let (earned, weight) = (test.earned_weight(), test.weight);
            let look = if test.needs_another_look() { "  (needs another look)" } else { "" };
            text += &format!("  {earned:>3} of {weight:>3}  {}{look}\n", test.name);
        }
    }
    text
}

/// Lists holes that were written for an earlier release and fail a newer test. Empty if there are
/// none.
pub(crate) fn another_look(report: &Report) -> String {
    let tests = || report.stages.iter().flat_map(|stage| &stage.tests);
    let mut text = String::new();
    for test in tests().filter(|test| test.needs_another_look()) {
        if text.is_empty() {
            text += "\nThese holes were written for an earlier release and fail tests that are new. They keep their points here,\n\
                     but these tests count when your instructor grades with this release.\n";
        }
        text += &format!("  hole {} needs another look: {}\n", test.after, test.rule);
        text += &format!("    cargo grade replay {}\n", test.name);
    }
    text
}

/// Lists what each simulated test exercised.
pub fn coverage(report: &Report) -> String {
    let mut text = String::new();
    for test in report.stages.iter().flat_map(|stage| &stage.tests) {
        let outcome = &test.outcome;
        if outcome.world.coverage.is_empty() {
            continue;
        }
        let counted = outcome.world.coverage.iter().filter(|(_, count)| **count > 0);
        let counted: Vec<String> = counted.map(|(what, n)| format!("{what} {n}")).collect();
        text += &format!(
            "{}: {} ms of virtual time, {} inputs\n",
            test.name, outcome.virtual_ms, outcome.inputs
        );
        for line in wrap(&counted.join(", "), 90) {
            text += &format!("  {line}\n");
        }
    }
    if text.is_empty() {
        text += "No coverage to show: none of these tests ran in the simulator.\n";
    }
    text
}
