//! Confirms the harm of each change in the pool, for `cargo grade play --check-changes`.
//!
//! A script is played like a puzzle: with the change's mistake, and on the unchanged code. For a
//! graded test, this checks only that the zoo expects that test for the mistake, because
//! `cargo grade zoo` plants the mistake and fails unless that test catches it.

use std::env;

use anyhow::{Context, Result, anyhow, bail, ensure};
use grader::cli::say;
use grader::generate::bugs;
use grader::grading::report::progress::Progress;
use grader::model::workspace::Workspace;
use serde_json::json;
use sim::play::{Cause, Played, Request};
use story::Kind;
use story::wire::{Answer, PlayQuestion, Puzzle};

use super::changes::{FOLDER, Pool, Proof, Verdict};
use crate::reference::{self, Reference};

const FIRST_FAILURES: &str = "grader/zoo/first-failures.txt";

/// Prints a line for each harmful change. Returns false if a harm is not confirmed.
pub fn check() -> Result<bool> {
    let reference = Reference::find(&env::current_dir()?)?;
    let pool = Pool::read(&reference.workspace)?;
    let (zoo, _) = bugs::load(&reference.workspace)?;
    let mut puzzles = Vec::new();
    for (name, change) in &pool.0 {
        let Some(Proof { bug, script, .. }) = &change.proof else { continue };
        let is_known = zoo.iter().any(|known| known.id == *bug);
        ensure!(is_known, "{FOLDER}/{name}.toml names the bug {bug}, which is not in grader/zoo");
        if let Some(script) = script {
            puzzles.push(as_puzzle(bug, script)?);
        }
    }
    let reference = reference.with_mistakes("changes", puzzles);

    let mut all_hold = true;
    for (name, change) in &pool.0 {
        let Some(proof) = &change.proof else { continue };
        let outcome = match &proof.script {
            Some(script) => {
                let [changed, unchanged] = play(&reference, &proof.bug, script)?;
                harm(change.key.verdict, &changed, &unchanged)
                    .map_err(|why| anyhow!("{why}\n{changed}"))
            }
            None => failing_test(&reference.workspace, proof),
        };
        all_hold &= outcome.is_ok();
        say(&match outcome {
            Ok(harm) => format!("ok      {name}: {harm}\n"),
            Err(why) => format!("failed  {name}: {why}\n"),
        });
    }
    Ok(all_hold)
}

/// Returns a puzzle without texts, which only makes a game play with this mistake.
fn as_puzzle(bug: &str, script: &str) -> Result<Puzzle> {
    Ok(serde_json::from_value(json!({
        "name": bug, "bug": bug, "kind": Kind::of(script),
        "rule": "", "goal": "", "harm": "", "breaks": "", "explanation": "",
    }))?)
}

/// Plays a script with the mistake, and then without it.
fn play(reference: &Reference, bug: &str, script: &str) -> Result<[Played; 2]> {
    let puzzle = as_puzzle(bug, script)?;
    let program = reference.game(puzzle.kind, &Progress::detect(false))?;
    let play = |with_rule| -> Result<Played> {
        let mut request = Request::new(script);
        request.goes_on = true;
        let question = PlayQuestion::of_puzzle(request, puzzle.clone(), with_rule);
        Ok(reference::ask::<Answer>(&program, &question)?.played)
    };
    Ok([play(false)?, play(true)?])
}

/// Returns the harm that the two runs of a script show, if it is of the verdict's kind.
fn harm(verdict: Verdict, changed: &Played, unchanged: &Played) -> Result<String> {
    ensure!(
        unchanged.harm.is_none() && unchanged.broken.is_empty(),
        "the script also breaks the unchanged code"
    );
    if verdict == Verdict::Safety {
        let harm = changed.harm.as_ref().context("no client gets a wrong answer")?;
        return Ok(harm.what.clone());
    }
    if let Some(harm) = &changed.harm {
        bail!("the script harms safety, and not only progress: {}", harm.what);
    }
    if let Some(stop) = &unchanged.stop {
        bail!("the unchanged code stops at line {}: {}", stop.line, stop.what);
    }
    match &changed.stop {
        Some(stop) if stop.cause != Cause::Wrong => Ok(stop.what.clone()),
        _ => bail!("no `expect` line fails with the change"),
    }
}

/// Returns a sentence about the proof's test, if the zoo expects that test for its mistake.
fn failing_test(workspace: &Workspace, proof: &Proof) -> Result<String> {
    let line = format!("{} {}", proof.bug, proof.test.as_deref().unwrap_or_default());
    let is_listed = workspace.read(FIRST_FAILURES)?.lines().any(|listed| listed == line);
    ensure!(is_listed, "{FIRST_FAILURES} lacks the line `{line}`");
    Ok(format!("`cargo grade zoo {}` shows the failing test", proof.bug))
}

#[cfg(test)]
mod tests {
    use sim::play::Stop;

    use super::*;

    fn stopped(cause: Cause) -> Played {
        Played { stop: Some(Stop::new(cause, "")), ..Played::default() }
    }

    #[test]
    fn a_script_confirms_only_its_own_kind_of_harm() {
        let fine = Played::default();
        let stuck = stopped(Cause::Unexpected);
        let mistyped = stopped(Cause::Wrong);
        let mut wronged = stopped(Cause::Broke);
        wronged.harm = wronged.stop.clone();
        // Each row ends with whether it confirms a harm to safety, and one to progress.
        for (changed, unchanged, expected) in [
            (&wronged, &fine, [true, false]),
            (&stuck, &fine, [false, true]),
            (&fine, &fine, [false, false]),
            (&mistyped, &fine, [false, false]),
            (&wronged, &wronged, [false, false]),
            (&stuck, &stuck, [false, false]),
        ] {
            let confirms = |verdict| harm(verdict, changed, unchanged).is_ok();
            assert_eq!([Verdict::Safety, Verdict::Progress].map(confirms), expected);
        }
    }
}
