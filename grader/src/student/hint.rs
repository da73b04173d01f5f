//! `cargo grade hint HOLE`: shows one more hint each time, from a question to an outline.
//!
//! The first hint is a question, which is often enough. The second brings the hole's [guides].
//! The number of hints shown is kept in
//! `target/grade/hints.json`. If that file is lost, the hints start over.
//!
//! Without a name, the hint is about the hole that the student is working on. That is the
//! likeliest hole of the current failure, or the last written one if its crate does not compile.

use std::collections::BTreeMap;
use std::fs;

use anyhow::{Context, Result, bail};

use crate::grading::lint;
use crate::grading::report::fit;
use crate::grading::report::fit::wrap;
use crate::grading::report::paint::Paint;
use crate::grading::results::{Progress, Results};
use crate::model::course::{Course, Hole, Stage};
use crate::model::guides;
use crate::model::holes::{Holes, State};
use crate::model::workspace::Workspace;

/// The names of the three levels of hints.
const TIERS: [&str; 3] = ["a question", "where to look", "an outline"];

/// The text of the next hint for a hole. Without an id, takes the current hole.
///
/// # Errors
/// There is no such hole, it has no hints, or no id was given and no work is left.
pub(crate) fn next(
    workspace: &Workspace,
    course: &Course,
    holes: &Holes,
    id: Option<&str>,
    paint: Paint,
) -> Result<String> {
    if id.is_none()
        && let Some(test) = Results::load(workspace, course)?.current_failure(course, holes)
        && lint::is_about_determinism(&test.name)
        && let lines @ [_, ..] = &lint::suspects(workspace, course, course.test(&test.name)?.0)[..]
    {
        return Ok(format!("{} did not pass. Look at:\n  {}\n", test.name, lines.join("\n  ")));
    }
    let ((stage, hole), reason) = match id {
        Some(id) => (course.hole(id)?, String::new()),
        None => current(workspace, course, holes)?,
    };
    if hole.hints.is_empty() {
        bail!("there is no hint for {} yet; read {}", hole.id, holes.reading(stage, hole));
    }
    let file = workspace.scratch().join("hints.json");
    let mut shown: BTreeMap<String, usize> = fs::read(&file)
        .ok()
        .and_then(|bytes| serde_json::from_slice(&bytes).ok())
        .unwrap_or_default();
    let count = shown.entry(hole.id.clone()).or_default();
    *count = (*count + 1).min(hole.hints.len());
    let now = *count;

    let mut text = reason + &paint.strong(holes.describe(hole)) + "\n";
    for (at, hint) in hole.hints.iter().take(now).enumerate() {
        let tier = TIERS.get(at).copied().unwrap_or("more");
        text += &format!("\n  hint {} of {}, {tier}:\n", at + 1, hole.hints.len());
        for line in hint.trim().lines().flat_map(|line| wrap(line, paint.room(4).min(90))) {
            text += &format!("    {line}\n");
        }
        if at == 1 {
            for guide in guides::read(workspace, stage)?.iter().filter(|g| g.hole == hole.id) {
                text += &format!("\n  for `{}`:\n", guide.function);
                let guide = fit::paragraphs(guide.text.trim(), paint.room(4));
                guide.lines().for_each(|line| text += &format!("    {line}\n"));
            }
        }
    }
    text += &if now < hole.hints.len() {
        format!("\n  Next hint: cargo grade hint {}\n", hole.id)
    } else {
        format!("\n  That was the last hint. Read {} next.\n", holes.reading(stage, hole))
    };

    if let (Some(folder), Ok(json)) = (file.parent(), serde_json::to_vec(&shown)) {
        // The hint is useful even if the count cannot be saved.
        let _ = fs::create_dir_all(folder).and_then(|()| fs::write(&file, json));
    }
    Ok(text)
}

/// Returns the hole that the student is working on. For a written hole, also returns the reason.
fn current<'a>(
    workspace: &Workspace,
    course: &'a Course,
    holes: &Holes,
) -> Result<((&'a Stage, &'a Hole), String)> {
    let results = Results::load(workspace, course)?;
    if let Some(test) = results.current_failure(course, holes) {
        let guess = results.suspects(course, holes, test);
        let mut reason = format!(
            "{} did not pass.\nThe hint is for the hole that most likely has the mistake. That is a guess.\n",
            test.name
        );
        for other in guess.iter().skip(1) {
            reason += &format!("If that hole is right: cargo grade hint {}\n", other.id);
        }
        let id = guess.first().map_or(&test.after, |hole| &hole.id);
        return Ok((course.hole(id)?, reason + "\n"));
    }
    let broken = course.holes().filter(|(stage, hole)| {
        holes.state(&hole.id) == State::Written && results.of(stage, hole) == Progress::Broken
    });
    if let Some(last) = broken.last() {
        let reason = "Your code does not compile. The hint is for the last written hole.\n\n";
        return Ok((last, reason.into()));
    }
    if let Some((test, reached)) = results.detour(course, holes) {
        let reason = format!(
            "{} has reached {1}, a later hole that is not written yet. The reference passes this test without it.\n\
             The hint is for the hole that most likely leads there. That is a guess.\n\
             If you mean that call, write the later hole now: cargo grade hint {1}\n\n",
            test.name, reached.id
        );
        let guess = results.suspects(course, holes, test);
        return Ok((course.hole(guess.first().map_or(&test.after, |hole| &hole.id))?, reason));
    }
    let next = results.next_task(course, holes).context(
        "every hole is written, and no test is known to fail; name a hole: cargo grade hint HOLE",
    )?;
    Ok((next, String::new()))
}
