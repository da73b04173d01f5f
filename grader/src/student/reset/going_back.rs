//! Empties a stage that [came solved](crate::model::checkpoint), for a student who goes back to it.
//!
//! A checkpoint's record has the solutions in place of the empty bodies, and its course may have no
//! points for the stage. An upgrade with an ordinary starter brings both, and keeps all code. So the
//! student upgrades once, and can then reset each solved stage when they want to write it.

use anyhow::{Result, bail};

use super::Restored;
use crate::model::base::Base;
use crate::model::checkpoint::{Solved, name_stages};
use crate::model::course::{Course, Hole, Stage};
use crate::model::cut::{self, Cut};
use crate::model::tree;
use crate::model::workspace::Workspace;
use crate::model::{markers, track};

/// Adds the other stages of the track's Raft to one that came solved. That Raft is one design, so
/// no part of it compiles alone.
pub(super) fn with_whole_raft<'a>(
    course: &'a Course,
    solved: &Solved,
    stages: &[&'a Stage],
) -> Vec<&'a Stage> {
    let is_solved_raft =
        |stage: &Stage| stage.holes.iter().any(|h| track::is_rule(h) && solved.has(&h.id));
    let has_raft = stages.iter().any(|stage| is_solved_raft(stage));
    let is_named = |stage: &Stage| stages.iter().any(|named| named.id == stage.id);
    course
        .stages
        .iter()
        .filter(|stage| is_named(stage) || has_raft && is_solved_raft(stage))
        .collect()
}

/// Checks that the record has the empty bodies of these holes. `typed` names them for `reset`.
///
/// # Errors
/// It has a solution instead. The error has the commands that lead back.
pub(super) fn check_record(
    workspace: &Workspace,
    base: &Base,
    holes: &[&Hole],
    typed: &str,
) -> Result<()> {
    let recorded = Solved::in_sources(&tree::Files::new(), Some(base));
    if !holes.iter().any(|hole| recorded.has(&hole.id)) {
        return Ok(());
    }
    let option = if track::is_on(workspace) { " --own-raft" } else { "" };
    bail!(
        "`{typed}` came solved, and this workspace lacks its empty holes, so nothing was reset
To write it yourself, get an ordinary starter from your instructor, or make one in your clone of the course:
  cargo grade handout ../all-holes{option}
Then run these here. Your own work stays, and so do the other solved stages:
  cargo grade upgrade ../all-holes
  cargo grade reset {typed}"
    );
}

/// Removes what is left of the course's solutions of these holes: their fields, imports and helpers.
pub(super) fn remove_solutions(
    workspace: &Workspace,
    base: &Base,
    holes: &[&Hole],
    found: &mut Restored,
) {
    let is_reset = |id: &str| holes.iter().any(|hole| hole.id == id);
    for file in base.sources.keys() {
        let changed = tree::text(&found.changed, file).map(str::to_owned);
        let Ok(text) = changed.or_else(|_| workspace.read(file)) else { continue };
        // A file with a syntax error keeps its markers, so the next reset tries again.
        if markers::holes_in(&text).into_iter().any(is_reset)
            && let Ok(cut) = cut::cut_some(&text, Cut::Starter, &is_reset)
        {
            found.kept += &format!("// {file}\n{text}\n");
            found.changed.insert(file.clone(), cut.into());
        }
    }
}

/// Returns the message after the solutions of `what`, in these stages, were removed.
pub(super) fn next_steps(
    workspace: &Workspace,
    what: &str,
    stages: &[&Stage],
    backup: &str,
) -> Result<String> {
    let mut text = format!(
        "The course's code is removed from {what}. It is kept in {backup}.\n\
         Your work on later stages stays. Their tests and the servers may need this code, and work again when you have written it.\n"
    );
    if let left @ [_, ..] = &Solved::of(workspace)?.among(stages.iter().copied())[..] {
        text +=
            &format!("No points for {} while other holes there are solved.\n", name_stages(left));
    }
    Ok(text + &format!("Next: cargo grade {}\n", stages[0].id.to_lowercase()))
}
