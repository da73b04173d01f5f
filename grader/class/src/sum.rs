//! Computes the points. `docs/src/scoring.md` explains the same rules in words.
//!
//! ```text
//! a test's credit    1 if it passes on the public seeds; with hidden seeds 9/10, and 1/10 more if it passes on those
//! on our base        weight x credit, summed, / weight of all tests     (earlier projects are the reference's)
//! on their own       weight of green tests      / weight of all tests   (earlier projects are the student's)
//! a stage            worth x (9/10 x on our base + 1/10 x on their own)
//! the course         the sum of its stages; extra credit is counted separately
//! ```
//!
//! So nine tenths of the points assess each project by itself. A mistake costs points in its own
//! stage, and few elsewhere. The last tenth is for the student's projects together. Each stage is
//! rounded to a hundredth, and the totals are sums of rounded numbers. So adding up the table by
//! hand gives the same result.

use grader::grading::verdict::Status;

use crate::record::{Score, StageScore, TestScore};
use crate::report::shown;

/// The share of a stage's points for the tests on the student's own earlier projects.
pub(crate) const OWN: f64 = 0.1;
/// The share of a test's credit for the hidden seeds, if there are any.
pub const HIDDEN: f64 = 0.1;

/// Returns the credit of a test on the reference's earlier projects, from 0 to 1.
pub fn credit(test: &TestScore) -> f64 {
    match (&test.ours, &test.hidden) {
        (ours, _) if !ours.passed() => 0.0,
        (_, Some(hidden)) if !hidden.passed() => 1.0 - HIDDEN,
        _ => 1.0,
    }
}

/// Returns the share of a stage that passes on the reference's earlier projects, from 0 to 1.
pub fn on_ours(stage: &StageScore) -> f64 {
    share(stage, credit)
}

/// Returns the share of a stage that passes on the student's own earlier projects, from 0 to 1.
pub fn on_own(stage: &StageScore) -> f64 {
    share(stage, |test| f64::from(u8::from(test.own.as_ref().unwrap_or(&test.ours).passed())))
}

fn share(stage: &StageScore, of: impl Fn(&TestScore) -> f64) -> f64 {
    let sum: f64 = stage.tests.iter().map(|test| f64::from(test.weight) * of(test)).sum();
    if stage.weight == 0 { 0.0 } else { sum / f64::from(stage.weight) }
}

/// Returns the points of a stage.
pub(crate) fn points(stage: &StageScore) -> f64 {
    round(f64::from(stage.worth) * ((1.0 - OWN) * on_ours(stage) + OWN * on_own(stage)))
}

/// Fills in the points of all stages and their sums.
pub fn settle(score: &mut Score) {
    for stage in &mut score.stages {
        stage.points = points(stage);
    }
    let sum =
        |extra| round(score.stages.iter().filter(|s| s.extra == extra).map(|s| s.points).sum());
    (score.points, score.extra) = (sum(false), sum(true));
    score.worth = score.stages.iter().filter(|s| !s.extra).map(|s| s.worth).sum();
}

/// Rounds to a hundredth.
pub(crate) fn round(points: f64) -> f64 {
    // An empty sum is -0.0, and adding zero removes that sign.
    (points * 100.0).round() / 100.0 + 0.0
}

/// Counts the tests of a stage with this verdict on the reference's earlier projects.
pub(crate) fn count(stage: &StageScore, status: Status) -> usize {
    stage.tests.iter().filter(|test| test.ours.verdict == status).count()
}

/// Shows how the points were calculated, so that a reader can check them by hand.
pub fn why(score: &Score) -> String {
    let mut text =
        String::from("a stage = worth x (0.9 x share on our base + 0.1 x share on their own)\n");
    for stage in &score.stages {
        let extra = if stage.extra { " (extra credit)" } else { "" };
        text += &format!(
            "stage {}{extra}: {} x (0.9 x {} + 0.1 x {}) = {:.2}\n",
            stage.id,
            stage.worth,
            shown::share(on_ours(stage)),
            shown::share(on_own(stage)),
            stage.points
        );
        for test in &stage.tests {
            let own = match &test.own {
                Some(own) if own.passed() != test.ours.passed() => match own.passed() {
                    true => ", passes on their own",
                    false => ", not on their own",
                },
                _ => "",
            };
            let hidden = match &test.hidden {
                Some(hidden) if !hidden.passed() => ", not on the hidden seeds",
                _ => "",
            };
            let earned = credit(test) * f64::from(test.weight);
            text += &format!("  {earned:>4.1} of {:>3}  {}{hidden}{own}\n", test.weight, test.name);
        }
    }
    let tested = round(score.stages.iter().filter(|s| !s.extra).map(|s| s.points).sum());
    if (tested - score.points).abs() > 0.001 {
        text += &format!("before late days and points by hand: {tested:.2}\n");
    }
    text += &format!("total: {:.2} of {}", score.points, score.worth);
    if score.extra > 0.0 {
        text += &format!(", and {:.2} of extra credit", score.extra);
    }
    text + "\n"
}
