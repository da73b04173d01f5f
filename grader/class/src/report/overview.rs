//! Summarizes the class: the points of each submission, the distribution for each stage, and the
//! hardest rules.

use std::collections::BTreeMap;

use grader::grading::verdict::Status;
use serde::Serialize;

use crate::record::{Conditions, FORMAT, GradingResult, Score};
use crate::sum;

/// The summary of the class, written to `class.json`.
#[derive(Debug, Serialize)]
pub struct Overview<'a> {
    /// The version of the format.
    pub format: u32,
    /// The conditions of the scores. Absent if there is no record.
    pub conditions: Option<&'a Conditions>,
    /// All submissions, sorted by name.
    pub submissions: Vec<Line<'a>>,
    /// All stages, in course order.
    pub stages: Vec<Stage<'a>>,
    /// The rules that most submissions break, hardest first. Rules that no submission breaks are
    /// left out.
    pub hardest: Vec<Rule<'a>>,
}

/// The summary of a submission.
#[derive(Debug, Serialize)]
pub struct Line<'a> {
    /// Its name.
    pub id: &'a str,
    #[serde(flatten)]
    pub result: &'a GradingResult,
    /// The points, without extra credit.
    pub points: f64,
    /// The points for extra credit.
    pub extra: f64,
    /// The points that the graded stages are worth.
    pub worth: u32,
    /// True if a person must review the submission.
    pub needs_a_person: bool,
    /// The points of each stage, by its id.
    pub stages: BTreeMap<&'a str, f64>,
}

/// The results of the tested submissions for a stage.
#[derive(Debug, Serialize)]
pub struct Stage<'a> {
    pub id: &'a str,
    pub title: &'a str,
    /// The points that it is worth.
    pub worth: u32,
    /// The number of submissions in each of six groups: no points, up to a quarter, up to a half,
    /// up to three quarters, less than all, and all points.
    pub distribution: [usize; 6],
    /// The mean of the points.
    pub mean: f64,
    /// The median of the points.
    pub median: f64,
}

/// The results of the class for a rule.
#[derive(Debug, Serialize)]
pub struct Rule<'a> {
    /// The name of the test.
    pub test: &'a str,
    pub rule: &'a str,
    pub stage: &'a str,
    /// The number of submissions that break the rule.
    pub broken: usize,
    /// The number of submissions in which the code is written, so that the test passes or fails.
    pub tried: usize,
}

impl<'a> Overview<'a> {
    /// Creates the summary of these records.
    pub fn of(scores: &'a [Score]) -> Self {
        let line = |score: &'a Score| Line {
            id: &score.id,
            result: &score.result,
            points: score.points,
            extra: score.extra,
            worth: score.worth,
            needs_a_person: score.needs_a_person(),
            stages: score.stages.iter().map(|stage| (stage.id.as_str(), stage.points)).collect(),
        };
        Overview {
            format: FORMAT,
            conditions: scores.first().map(|score| &score.conditions),
            submissions: scores.iter().map(line).collect(),
            stages: stages(scores),
            hardest: hardest(scores),
        }
    }
}

/// Returns false for missing, refused and void submissions, even if they have an override. Their
/// zeros say nothing about a stage.
fn was_tested(score: &Score) -> bool {
    let mut tests = score.stages.iter().flat_map(|stage| &stage.tests);
    score.result == GradingResult::Graded && tests.any(|test| test.ours.verdict != Status::NotRun)
}

fn stages(scores: &[Score]) -> Vec<Stage<'_>> {
    let Some(first) = scores.first() else { return Vec::new() };
    let of = |(at, stage): (usize, &'_ crate::record::StageScore)| {
        let mut points: Vec<f64> = scores
            .iter()
            .filter(|score| was_tested(score))
            .filter_map(|score| score.stages.get(at))
            .map(|stage| stage.points)
            .collect();
        points.sort_by(f64::total_cmp);
        let mut distribution = [0; 6];
        for share in points.iter().map(|points| points / f64::from(stage.worth.max(1))) {
            let class = match share {
                s if s <= 0.0 => 0,
                s if s <= 0.25 => 1,
                s if s <= 0.5 => 2,
                s if s <= 0.75 => 3,
                s if s < 1.0 => 4,
                _ => 5,
            };
            distribution[class] += 1;
        }
        let (mean, median) = mean_and_median(&points);
        (distribution, mean, median)
    };
    first
        .stages
        .iter()
        .enumerate()
        .map(|(at, stage)| {
            let (distribution, mean, median) = of((at, stage));
            Stage {
                id: &stage.id,
                title: &stage.title,
                worth: stage.worth,
                distribution,
                mean,
                median,
            }
        })
        .collect()
}

/// Returns the mean and the median of sorted points, or zeros if there are none.
pub(super) fn mean_and_median(points: &[f64]) -> (f64, f64) {
    #[expect(clippy::cast_precision_loss)] // a class has no 2^52 students
    let mean = points.iter().sum::<f64>() / points.len().max(1) as f64;
    let middle = |at: usize| points.get(at).copied().unwrap_or_default();
    let (below, above) = (points.len().saturating_sub(1) / 2, points.len() / 2);
    (mean + 0.0, f64::midpoint(middle(below), middle(above)))
}

fn hardest(scores: &[Score]) -> Vec<Rule<'_>> {
    let mut rules: Vec<Rule<'_>> = Vec::new();
    let mut known = BTreeMap::<&str, usize>::new();
    for score in scores {
        for stage in &score.stages {
            for test in &stage.tests {
                let at = *known.entry(&test.name).or_insert_with(|| {
                    let (test, rule) = (test.name.as_str(), test.rule.as_str());
                    rules.push(Rule { test, rule, stage: &stage.id, broken: 0, tried: 0 });
                    rules.len() - 1
                });
                match test.ours.verdict {
                    Status::Pass if sum::credit(test) >= 1.0 => rules[at].tried += 1,
                    Status::Pass | Status::Fail => {
                        rules[at].tried += 1;
                        rules[at].broken += 1;
                    }
                    Status::NotWritten | Status::Undecided | Status::NotRun => {}
                }
            }
        }
    }
    rules.retain(|rule| rule.broken > 0);
    rules.sort_by_key(|rule| std::cmp::Reverse(rule.broken));
    rules
}
