//! Finds the records for new reports, when nothing may be built or tested.
//!
//! A run grades again whatever was recorded under other conditions. But the shards of a joined
//! report often had another sandbox or compiler than the machine that adds the points. So here the
//! records only have to agree with each other, and with the options.
//!
//! The download is still read, because a record counts only for the sources that were graded. That
//! also holds for the records that a partial run leaves as they are.

use anyhow::{Result, bail, ensure};

use super::{Backend, Plan, way_to_old_seeds};
use crate::gradebook::Gradebook;
use crate::inbox::Entry;
use crate::intake::Intake;
use crate::record::{self, GradingResult, Score, score_file};
use crate::regrade::{self, CHANGED};
use crate::tracks::{self, Tracks};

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
    let version = tracks.first().course()?.version;
    let mut scores = Vec::new();
    for (reference, entries) in tracks.sort(book.entries.iter().collect())? {
        if entries.is_empty() {
            continue;
        }
        let intake = backend.intake(&reference, &plan.stages)?;
        for entry in entries {
            let is_current = fits_files(&intake, entry);
            if let Some(mut score) = known.iter().find(|score| score.id == entry.id).cloned() {
                if !is_current(&score) {
                    // Another version of the course reads the same files as other sources.
                    let graded_with = tracks::version(&score.conditions);
                    ensure!(
                        graded_with == version,
                        "{} was graded with version {graded_with} of the course, and version {version} cannot tell whether the submission is still the same; run the command without --no-grading, or with version {graded_with}",
                        score.id
                    );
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

/// Flags the `scores` of the `entries` whose files have changed, unless they are outdated already.
pub(super) fn flag_changed(scores: &mut [Score], entries: &[&Entry], intake: &Intake) {
    for score in scores.iter_mut().filter(|score| !regrade::is_outdated(score)) {
        let entry = entries.iter().find(|entry| entry.id == score.id);
        if entry.is_some_and(|entry| !fits_files(intake, entry)(score)) {
            score.flags.push(CHANGED.into());
        }
    }
}

/// Reads an entry, and returns a function that tells whether a record is one of its files.
fn fits_files(intake: &Intake, entry: &Entry) -> impl Fn(&Score) -> bool + use<> {
    let files = intake.read(entry).map(|accepted| accepted.hashes().1);
    move |score| match &files {
        Ok(sources) => score.sources == *sources,
        Err(why) => score.result == GradingResult::Refused { why: why.clone() },
    }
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
    let tests = stages.iter().flat_map(|stage| &stage.tests);
    let dropped: Vec<&String> = tests.filter(|t| t.weight == 0).map(|test| &test.name).collect();
    let stages: Vec<String> = stages.iter().map(|stage| stage.id.clone()).collect();
    for Score { id, conditions, worth, stages: recorded, .. } in records {
        let mut tests = recorded.iter().flat_map(|stage| &stage.tests);
        if let Some(test) = tests.find(|test| test.weight > 0 && dropped.contains(&&test.name)) {
            bail!(
                "{} now has the weight 0, but the records still count it; run the command without --no-grading",
                test.name
            );
        }
        if let Some(difference) = tracks::difference(conditions, &first.conditions) {
            bail!(
                "{id} was graded under different conditions than {}: {difference}\n\
                 Run the command without --no-grading.",
                first.id
            );
        }
        let other_options = format!(
            "the records in {out} have other stages or hidden seeds; repeat the options with which they were graded"
        );
        let lacks_seeds = conditions.hidden_seeds.iter().any(|seed| !plan.hidden.contains(seed));
        ensure!(!lacks_seeds, "{other_options}\n{}", way_to_old_seeds(&plan.out, id));
        ensure!(
            conditions.stages == stages && conditions.hidden_seeds == plan.hidden,
            other_options
        );
        ensure!(
            *worth == points,
            "the stages were worth {worth} points, and are now worth {points}; run the command without --no-grading"
        );
    }
    Ok(())
}
