//! Finds the records for new reports, when nothing may be built or tested.
//!
//! A run grades again whatever was recorded under other conditions. But the shards of a joined
//! report often had another sandbox or compiler than the machine that adds the points. So here the
//! records only have to agree with each other, and with the options.
//!
//! The download is still read, because a record counts only for the sources that were graded.

use anyhow::{Result, bail, ensure};

use super::{Backend, Plan};
use crate::gradebook::Gradebook;
use crate::record::{self, GradingResult, Score, score_file};
use crate::tracks::{self, Tracks};

/// The flag of a score whose submission is no longer the one in the download.
const CHANGED: &str = "the submission has changed since it was graded, so it needs a regrade";

/// Returns the records of the entries in `book`, sorted by id. A new student's work has none.
/// `earlier` is the gradebook of the last run.
pub(crate) fn recorded(
    tracks: Tracks,
    plan: &Plan,
    book: &Gradebook,
    earlier: &Gradebook,
    backend: &dyn Backend,
) -> Result<Vec<Score>> {
    let known = record::load(&plan.out, |id| earlier.lists(id))?;
    check_conditions(&known, &tracks, plan)?;
    let mut scores = Vec::new();
    for (reference, entries) in tracks.sort(book.entries.iter().collect())? {
        if entries.is_empty() {
            continue;
        }
        let intake = backend.intake(&reference, &plan.stages)?;
        for entry in entries {
            let files = intake.read(entry).map(|accepted| accepted.hashes().1);
            let is_current = |score: &Score| match &files {
                Ok(sources) => score.sources == *sources,
                Err(why) => score.result == GradingResult::Refused { why: why.clone() },
            };
            if let Some(mut score) = known.iter().find(|score| score.id == entry.id).cloned() {
                if !is_current(&score) {
                    score.flags.push(CHANGED.into());
                }
                scores.push(score);
            } else if let Some(same) = known.iter().find(|score| is_current(score)) {
                // A new surname gives a student a new id, but the same files get the same result.
                let score = Score { id: entry.id.clone(), ..same.clone() };
                record::write(&score_file(&plan.out, &score.id), record::json(&score))?;
                scores.push(score);
            }
        }
    }
    scores.sort_by(|a, b| a.id.cmp(&b.id));
    Ok(scores)
}

/// Checks that the records can stand in one report, and fit the options and the scale.
fn check_conditions(records: &[Score], tracks: &Tracks, plan: &Plan) -> Result<()> {
    let out = plan.out.display();
    let Some(first) = records.first() else {
        bail!("{out} has no records; run the command without --no-grading");
    };
    let course = tracks.first().course()?;
    let stages = course.select(&plan.stages)?;
    let points: u32 = stages.iter().filter(|stage| !stage.extra).map(|stage| stage.points).sum();
    let stages: Vec<String> = stages.iter().map(|stage| stage.id.clone()).collect();
    for Score { id, conditions, worth, .. } in records {
        ensure!(
            tracks::are_comparable(conditions, &first.conditions),
            "{id} and {} were graded under different conditions; run the command without --no-grading",
            first.id
        );
        ensure!(
            conditions.stages == stages && conditions.hidden_seeds == plan.hidden,
            "the records in {out} have other stages or hidden seeds; repeat the options with which they were graded"
        );
        ensure!(
            *worth == points,
            "the stages were worth {worth} points, and are now worth {points}; run the command without --no-grading"
        );
    }
    Ok(())
}
