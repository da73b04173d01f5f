//! Reuses recorded verdicts after a change of weights, and lists the scores that have changed.
//!
//! The `rules` of a record's conditions have the form `TESTS-WEIGHTS`. The first hash covers
//! everything that can change a verdict. If only the second one differs, no test has to run again.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

use anyhow::{Context, Result};
use serde::{Deserialize, Serialize};

use crate::record::{self, Conditions, Score};
use crate::sum;
use crate::text::{BOM, tame};

/// The name of the file with the scores of the last reports.
const PUBLISHED: &str = "published.json";
/// The name of the table with all changes of scores.
const CHANGES: &str = "changes.csv";
/// The flag of a score whose verdicts do not apply.
pub(crate) const STALE: &str =
    "it was graded under other conditions than the last run; grade the whole class again";
/// The flag of a score whose submission is no longer the one in the download.
pub(crate) const CHANGED: &str =
    "the submission has changed since it was graded, so it needs a regrade";

/// Returns true if a score is not the result of today's files and tests.
pub(crate) fn is_outdated(score: &Score) -> bool {
    score.flags.iter().any(|flag| flag == STALE || flag == CHANGED)
}

/// Returns true if the same code gets the same verdicts under both conditions.
pub(crate) fn same_verdicts(one: &Conditions, other: &Conditions) -> bool {
    let without_weights = |conditions: &Conditions| Conditions {
        rules: conditions.rules.split('-').next().unwrap_or_default().to_owned(),
        ..conditions.clone()
    };
    without_weights(one) == without_weights(other)
}

/// Returns the `old` record with the weights of `blank`, or `None` if its verdicts do not apply.
pub(crate) fn reweigh(old: &Score, blank: Score) -> Option<Score> {
    if !same_verdicts(&old.conditions, &blank.conditions) {
        return None;
    }
    let mut score = Score { conditions: blank.conditions, stages: blank.stages, ..old.clone() };
    for (stage, recorded) in score.stages.iter_mut().zip(&old.stages) {
        for test in &mut stage.tests {
            let old = recorded.tests.iter().find(|old| old.name == test.name)?.clone();
            (test.ours, test.hidden, test.own) = (old.ours, old.hidden, old.own);
        }
    }
    sum::settle(&mut score);
    Some(score)
}

/// Flags a score whose verdicts do not apply. It keeps its total, but gets the stages of `blank`,
/// because all rows of a report need the same columns.
pub(crate) fn mark_stale(score: &mut Score, blank: Score) {
    for old in std::mem::replace(&mut score.stages, blank.stages) {
        if let Some(stage) = score.stages.iter_mut().find(|stage| stage.id == old.id)
            && stage.tests.iter().map(|t| &t.name).eq(old.tests.iter().map(|t| &t.name))
        {
            *stage = old;
        }
    }
    score.flags.push(STALE.into());
}

/// A final score, and everything that it depends on.
#[derive(Serialize, Deserialize)]
struct Published {
    /// The points including extra credit, with two decimals.
    points: String,
    sources: String,
    conditions: Conditions,
    #[serde(flatten)]
    basis: Basis,
}

/// The gradebook's part in a final score.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(crate) struct Basis {
    /// The descriptions of late days and points by hand.
    pub adjustment: Option<String>,
    /// The column's points for a full solution, if they are not the course's.
    pub out_of: Option<f64>,
    /// The score in the column's points. Reports before 0.1.21 did not save it.
    pub total: Option<f64>,
}

impl Published {
    fn of(score: &Score, basis: Basis) -> Self {
        let points = format!("{:.2}", sum::round(score.points + score.extra));
        let (sources, conditions) = (score.sources.clone(), score.conditions.clone());
        Published { points, sources, conditions, basis }
    }

    fn adjustments(&self) -> impl Iterator<Item = &str> {
        self.basis.adjustment.iter().flat_map(|all| all.split("; "))
    }

    /// Returns the score in the column's points, as a review states it. `factor` converts the
    /// course's points if the score has no such number.
    fn in_column(&self, factor: f64) -> f64 {
        self.basis.total.unwrap_or_else(|| self.points.parse().unwrap_or(0.0) * factor)
    }

    fn why(&self, before: &Published) -> String {
        let (now, then) = (&self.conditions, &before.conditions);
        let rules =
            match same_verdicts(now, &Conditions { rules: then.rules.clone(), ..now.clone() }) {
                true => "the weights changed",
                false => "the course changed",
            };
        let mut parts: Vec<String> = self.adjustments().map(str::to_owned).collect();
        let removed = before.adjustments().filter(|old| self.adjustments().all(|new| new != *old));
        parts.extend(removed.map(|old| format!("no longer applies: {old}")));
        let adjustment = &*parts.join("; ");
        let has_new_scale =
            before.basis.total.is_some() && self.basis.out_of != before.basis.out_of;
        let causes = [
            (self.sources != before.sources, "the graded files changed"),
            (now.rules != then.rules, rules),
            (now.stages != then.stages, "other stages were graded"),
            (now.hidden_seeds != then.hidden_seeds, "the hidden seeds changed"),
            (now.rustc != then.rustc, "the compiler changed"),
            (now.sandbox != then.sandbox, "the sandbox changed"),
            (has_new_scale, "the column's scale changed"),
            (self.basis.adjustment != before.basis.adjustment, adjustment),
        ];
        let causes: Vec<&str> = causes.iter().filter(|(is, _)| *is).map(|(_, why)| *why).collect();
        if causes.is_empty() {
            "the same code got other verdicts".into()
        } else {
            causes.join("; ")
        }
    }
}

/// Checks that the past of the scores can be read, so that a run does not begin it anew.
pub(crate) fn check_readable(out: &Path) -> Result<()> {
    [PUBLISHED, CHANGES].iter().try_for_each(|file| record::read(&out.join(file)).map(drop))
}

fn published(out: &Path) -> BTreeMap<String, Published> {
    let known = fs::read(out.join(PUBLISHED)).ok();
    known.and_then(|text| serde_json::from_slice(&text).ok()).unwrap_or_default()
}

/// Returns the stages of the scores in the last reports. A partial run can leave several lists.
pub(crate) fn published_stages(out: &Path) -> BTreeSet<Vec<String>> {
    published(out).into_values().map(|score| score.conditions.stages).collect()
}

/// Returns the hash of the sources that the last reports scored, by id.
pub(crate) fn published_sources(out: &Path) -> BTreeMap<String, String> {
    published(out).into_iter().map(|(id, score)| (id, score.sources)).collect()
}

/// Remembers the scores in a report of an earlier release, before its records are replaced.
pub(crate) fn adopt(out: &Path) -> Result<()> {
    if out.join(PUBLISHED).exists() || !out.join("class.csv").exists() {
        return Ok(());
    }
    // A damaged record is graded again, so it must not stop the run here.
    let scores = record::load(out, |_| true).unwrap_or_default();
    log_changes(out, &scores, &vec![Basis::default(); scores.len()]).map(drop)
}

/// Compares the scores with those of the last reports, and appends the differences to
/// `changes.csv`. Returns them as lines for the terminal, in the column's points.
pub(crate) fn log_changes(out: &Path, scores: &[Score], bases: &[Basis]) -> Result<String> {
    let mut known = published(out);
    let log = out.join(CHANGES);
    let earlier =
        record::read(&log)?.unwrap_or_else(|| format!("{BOM}student,before,after,why\n").into());
    let (mut table, mut lines) = (csv::Writer::from_writer(earlier), String::new());
    for (score, basis) in scores.iter().zip(bases) {
        let now = Published::of(score, basis.clone());
        if let Some(before) = known.get(&score.id).filter(|before| before.points != now.points) {
            let why = now.why(before);
            table.write_record([&tame(&score.id), &before.points, &now.points, &tame(&why)])?;
            let factor = basis.out_of.map_or(1.0, |most| most / f64::from(score.worth));
            let [before, now] =
                [before, &now].map(|score| format!("{:.2}", score.in_column(factor)));
            // On a new scale, a score by hand changes only in the course's points.
            if before != now {
                lines += &format!("changed: {}: {before} -> {now}: {why}\n", score.id);
            }
        }
        known.insert(score.id.clone(), now);
    }
    record::write(&log, table.into_inner().context("the table of changes")?)?;
    record::write(&out.join(PUBLISHED), record::json(&known))?;
    Ok(lines)
}
