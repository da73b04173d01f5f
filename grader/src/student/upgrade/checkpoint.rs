//! `cargo grade upgrade DIR --checkpoint`: takes the solutions of a checkpoint instead of the
//! student's, and keeps the student's later work.
//!
//! A crate without later work becomes the checkpoint's as a whole, because a mistake may also be in
//! a given file or an added one. In a crate with later work, only the files with
//! [solved](crate::student::solved) holes are replaced. The ordinary merge handles all other files.
//!
//! With `--keep-passing`, a crate that passes the solved stages is left out of the checkpoint.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Result, ensure};

use super::Plan;
use crate::grading::grade::{self, Options};
use crate::grading::report::Standing;
use crate::grading::report::progress::Progress;
use crate::model::base::{BASE, Base};
use crate::model::holes::stage_of;
use crate::model::plural::count;
use crate::model::tree::{self, Files};
use crate::model::workspace::Workspace;
use crate::model::{holes, markers, outline};
use crate::student::solved;

/// The sources that a checkpoint decides. `None` removes a file.
pub(super) type Taken = BTreeMap<String, Option<String>>;

/// Grades the stages that the checkpoint `new` solves. Each crate that passes them is put back into
/// `new`, `theirs` and `taken` as the `old` starter has it. Returns the note for the student.
///
/// # Errors
/// The checkpoint is another release, whose given code such a crate would lack.
pub(super) fn keep_passing(
    workspace: &Workspace,
    (old, new): (&Base, &mut Base),
    theirs: &mut Files,
    taken: &mut Taken,
) -> Result<String> {
    ensure!(
        old.course == new.course,
        "this workspace has version {}, and the checkpoint {}; --keep-passing needs the same, so first upgrade with a starter that has no checkpoint",
        old.course,
        new.course
    );
    let course = workspace.course()?;
    let mut crates = Vec::new();
    for (package, folder) in workspace.student_folders(&course)? {
        let source = format!("{folder}/src/");
        let texts = new.sources.iter().filter(|(path, _)| path.starts_with(&source));
        let holes = texts.flat_map(|(_, text)| markers::holes_in(text));
        let stages: BTreeSet<String> = holes.map(|id| stage_of(id).to_owned()).collect();
        // On the track, no stage tests the course's Raft.
        let is_tested =
            |id: &String| course.stages.iter().any(|s| s.id == *id && s.package == package);
        if !stages.is_empty() && stages.iter().all(is_tested) {
            crates.push((source, stages));
        }
    }
    let stages: Vec<String> = crates.iter().flat_map(|(_, stages)| stages.clone()).collect();
    if stages.is_empty() {
        return Ok(String::new());
    }
    let options = Options { stages, no_fail_fast: true, ..Options::default() };
    let report = grade::grade(workspace, &course, &options, &Progress::silent())?.report;
    let passes =
        |id: &String| report.stages.iter().any(|s| s.id == *id && s.standing() == Standing::Passed);
    let mut note = String::new();
    for (source, _) in crates.iter().filter(|(_, stages)| stages.iter().all(passes)) {
        let is_other = |path: &String| !tree::is_source(path, source);
        taken.retain(|path, _| is_other(path));
        theirs.retain(|path, _| is_other(path));
        new.sources.retain(|path, _| is_other(path));
        for (path, text) in old.sources.iter().filter(|(path, _)| !is_other(path)) {
            theirs.insert(path.clone(), text.clone().into());
            new.sources.insert(path.clone(), text.clone());
        }
        note += &format!("Your code in {source} passes, and stays.\n");
    }
    theirs.insert(BASE.into(), new.json().into());
    Ok(note)
}

/// Chooses the files to take from the checkpoint `new`.
///
/// # Errors
/// It solves no hole.
pub(super) fn choose(new: &Base, mine: &Files) -> Result<Taken> {
    let mut taken = Taken::new();
    for folder in new.folders() {
        let source = format!("{folder}/src/");
        let theirs = || new.sources.iter().filter(|(path, _)| path.starts_with(&source));
        let with_solutions = || theirs().filter(|(_, text)| !markers::holes_in(text).is_empty());
        if with_solutions().next().is_none() {
            continue;
        }
        let has_later_work = theirs().any(|(path, text)| {
            let my_calls = holes::calls(tree::text(mine, path).unwrap_or_default());
            let calls = holes::calls(text);
            let of = |calls: &[(String, usize)], id| calls.iter().filter(|c| c.0 == id).count();
            calls.iter().any(|(id, _)| of(&my_calls, id.as_str()) < of(&calls, id.as_str()))
        });
        if has_later_work {
            for (path, text) in with_solutions() {
                let written = tree::text(mine, path).unwrap_or_default();
                taken.insert(path.clone(), Some(solved::with_later_work(text, written)));
            }
        } else {
            let sources = mine.keys().filter(|path| tree::is_source(path, &source));
            taken.extend(sources.map(|path| (path.clone(), None)));
            taken.extend(theirs().map(|(path, text)| (path.clone(), Some(text.clone()))));
        }
    }
    ensure!(
        !taken.is_empty(),
        "this starter solves no hole, so it is not a checkpoint; `cargo grade handout DIR \
         --checkpoint STAGE` makes one"
    );
    Ok(taken)
}

/// Adds the taken files to a plan, with copies of the student's. Returns the note for the student.
pub(super) fn take(
    workspace: &Workspace,
    old: &Base,
    mine: &Files,
    taken: &Taken,
    plan: &mut Plan,
) -> String {
    let mut replaced = Files::new();
    for (path, new) in taken {
        let my_file = mine.get(path).map(Vec::as_slice);
        match new {
            Some(new) if my_file == Some(new.as_bytes()) => continue,
            Some(new) => drop(plan.write.insert(path.clone(), new.clone().into())),
            None => drop(plan.remove.insert(path.clone())),
        }
        if my_file != old.sources.get(path).map(String::as_bytes) {
            replaced.extend(my_file.map(|content| (path.clone(), content.to_vec())));
        }
    }
    if replaced.is_empty() {
        return String::new();
    }
    let mut after = mine.clone();
    after.extend(plan.write.clone());
    after.retain(|path, _| !plan.remove.contains(path));
    let (files, lost) = (count(replaced.len(), "file"), lost_functions(old, &replaced, &after));
    let folder = solved::keep_copies(workspace, replaced, &mut plan.write);
    format!(
        "The checkpoint replaces your code in {files}. Your versions go to {folder}, and your work on later stages stays.\n{lost}"
    )
}

/// Names the student's functions in the `replaced` files that the sources still call `after` that.
fn lost_functions(old: &Base, replaced: &Files, after: &Files) -> String {
    let folders = old.folders();
    let is_source =
        |path: &&String| folders.iter().any(|f| tree::is_source(path, &format!("{f}/src/")));
    let sources: Vec<(&String, &str)> = after
        .keys()
        .filter(is_source)
        .filter_map(|p| Some((p, tree::text(after, p).ok()?)))
        .collect();
    let declared = |text| str::lines(text).filter_map(outline::declared);
    let remaining: BTreeSet<&str> = sources.iter().flat_map(|(_, text)| declared(text)).collect();
    let mut note = String::new();
    for path in replaced.keys() {
        for name in declared(tree::text(replaced, path).unwrap_or_default()) {
            let calls = |text: &str| {
                let mut before = text.split(&format!("{name}(")).collect::<Vec<_>>();
                before.pop();
                before.iter().any(|text| !text.ends_with(|c: char| c.is_alphanumeric() || c == '_'))
            };
            // If the starter calls it too, the name also belongs to a library.
            if !remaining.contains(name)
                && !old.sources.values().any(|text| calls(text))
                && let Some((caller, _)) = sources.iter().find(|(_, text)| calls(text))
            {
                note += &format!(
                    "{caller} calls `{name}`, which you had added to {path}. Copy that function back from your version.\n"
                );
            }
        }
    }
    note
}
