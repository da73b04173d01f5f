//! Finds the solutions that only some students were handed: checkpoints, and the course's Raft.
//!
//! A submission's own record of its starter could be edited, so the code decides. A student has
//! *taken* a checkpoint if the submission has nearly all of its solutions. All other students keep
//! their earlier stages in the comparison, also where those match the reference.
//!
//! `upgrade --keep-passing` takes a checkpoint only for some crates. So if the whole work has too few
//! of the solutions, each crate counts alone.

use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Result, ensure};
use grader::generate::packages::cut_package;
use grader::model::course::{Course, Stage};
use grader::model::cut::Cut;
use grader::model::holes::stage_of;
use grader::model::tree::{self, Files};
use grader::model::workspace::Workspace;
use grader::model::{markers, track};

use super::corpus::{Starter, Work};
use super::winnow::runs;
use crate::handout::Scope;

/// The percentage of a checkpoint's solutions that shows that a student took it. It is below 100,
/// because later stages make students edit that code.
const TAKEN: usize = 80;

/// The hashes of token sequences, by file.
type Runs = BTreeMap<String, BTreeSet<u64>>;

/// Returns the stages that a checkpoint solves.
pub(crate) fn solved<'a>(course: &'a Course, checkpoint: &str) -> Result<&'a [Stage]> {
    Scope { checkpoint: Some(checkpoint.into()), ..Scope::default() }.solved(course)
}

/// A checkpoint that a student took.
pub(super) struct Taken<'a> {
    pub checkpoint: &'a str,
    /// The `src` folders for which it was taken. Empty if the whole work has it.
    pub folders: Vec<&'a str>,
}

/// The solutions that students may have been handed.
pub(super) struct Handed {
    /// The course's Raft, which students on the track take for project 3.
    raft: BTreeSet<u64>,
    /// The checkpoints with their names, in course order.
    checkpoints: Vec<(String, Runs)>,
    /// The paths of the files with holes, by their crate's `src` folder.
    crates: BTreeMap<String, Vec<String>>,
}

impl Handed {
    pub(crate) fn of(
        workspace: &Workspace,
        course: &Course,
        starter: &Starter,
        checkpoints: &[String],
    ) -> Result<Self> {
        let reference = tree::read_course(&workspace.root)?;
        let folders = workspace.student_folders(course)?;
        let crates = folders.values().map(|folder| files_with_holes(&reference, folder)).collect();
        let solving = |is_solved: &dyn Fn(&str) -> bool| -> Result<Runs> {
            let (mut files, mut found) = (reference.clone(), Runs::new());
            for folder in folders.values() {
                cut_package(&mut files, folder, Cut::Starter, &|id| !is_solved(id))?;
                let source = format!("{folder}/src/");
                let sources = files.iter().filter(|(path, _)| tree::is_source(path, &source));
                found.extend(sources.map(|(path, text)| (path.clone(), starter.lacks(text))));
            }
            Ok(found)
        };
        let mut handed = Handed { raft: BTreeSet::new(), checkpoints: Vec::new(), crates };
        if !starter.is_cut {
            ensure!(
                checkpoints.is_empty(),
                "--checkpoint needs the solutions; run the command in a clone of the whole course"
            );
            return Ok(handed);
        }
        if track::is_on(workspace) {
            let mut raft = solving(&track::replaces)?;
            raft.retain(|path, _| path.starts_with(track::CORE_SOURCES));
            handed.raft = raft.into_values().flatten().collect();
        }
        let start = |name: &String| -> Result<usize> {
            let first = &course.select(std::slice::from_ref(name))?[0].id;
            Ok(course.stages.iter().take_while(|stage| stage.id != *first).count())
        };
        for start in checkpoints.iter().map(start).collect::<Result<BTreeSet<usize>>>()? {
            let after = &course.stages[start..];
            let before = solved(course, &after[0].id)?;
            let mut code = solving(&|id| before.iter().any(|s| stage_of(id) == s.id))?;
            // No checkpoint solves only a part of the track's Raft.
            if after.iter().any(|stage| track::replaces(&stage.id)) {
                code.retain(|path, _| !path.starts_with(track::OWN_SOURCES));
            }
            handed.checkpoints.push((after[0].id.clone(), code));
        }
        Ok(handed)
    }

    /// Removes the fingerprints of handed code from a work. Returns the last checkpoint of the whole
    /// work, if any, and the later ones of single crates.
    pub(crate) fn leave_out(&self, work: &mut Work, is_on_track: bool) -> Vec<Taken<'_>> {
        let mut handed = if is_on_track { self.raft.clone() } else { BTreeSet::new() };
        let theirs: LazyCell<BTreeSet<u64>, _> =
            LazyCell::new(|| work.sources.iter().flat_map(|s| runs(&s.tokens)).collect());
        let mut taken = Vec::new();
        for (checkpoint, code) in &self.checkpoints {
            // A submission may lack whole projects, and a student may have kept their own Raft.
            let paths =
                work.sources.iter().map(|s| &s.path).filter(|p| !p.starts_with(track::OWN_SOURCES));
            if has_nearly_all(&theirs, paths.filter_map(|path| code.get(path)), &handed) {
                handed.extend(code.values().flatten());
                taken = vec![Taken { checkpoint, folders: Vec::new() }];
                continue;
            }
            let files = |folder: &str| {
                Vec::from_iter(self.crates[folder].iter().filter_map(|path| code.get(path)))
            };
            let mut folders = Vec::from_iter(self.crates.keys().map(String::as_str));
            folders.retain(|folder| has_crate(&theirs, &files(folder), &handed));
            if !folders.is_empty() {
                handed.extend(folders.iter().flat_map(|folder| files(folder)).flatten());
                taken.push(Taken { checkpoint, folders });
            }
        }
        for source in &mut work.sources {
            source.prints.retain(|print| !handed.contains(&print.hash));
        }
        taken
    }
}

impl Taken<'_> {
    /// Returns a student's name as the reports list it.
    pub(crate) fn describe(&self, student: &str) -> String {
        if self.folders.is_empty() {
            return student.into();
        }
        format!("{student} (only in {})", self.folders.join(", "))
    }
}

/// Returns the `src` folder of the crate in `folder`, and its files that have solutions.
fn files_with_holes(reference: &Files, folder: &str) -> (String, Vec<String>) {
    let source = format!("{folder}/src/");
    let has_holes = |path: &&String| {
        let text = tree::text(reference, path).unwrap_or_default();
        text.lines().any(|line| markers::begin(line).is_some())
    };
    let paths = reference.keys().filter(|path| tree::is_source(path, &source));
    (format!("{folder}/src"), paths.filter(has_holes).cloned().collect())
}

/// Returns true if these files have solutions that are not `handed` already, and `theirs` has
/// [`TAKEN`] percent of those.
fn has_nearly_all<'a>(
    theirs: &BTreeSet<u64>,
    files: impl IntoIterator<Item = &'a BTreeSet<u64>>,
    handed: &BTreeSet<u64>,
) -> bool {
    let new: BTreeSet<u64> = files.into_iter().flat_map(|runs| runs - handed).collect();
    !new.is_empty() && 100 * new.intersection(theirs).count() >= TAKEN * new.len()
}

/// Works like [`has_nearly_all`], for a crate's files with holes. One copied file of several is not
/// enough, however large it is.
fn has_crate(theirs: &BTreeSet<u64>, files: &[&BTreeSet<u64>], handed: &BTreeSet<u64>) -> bool {
    let solved = files.iter().filter(|runs| !runs.is_subset(handed)).count();
    let matching = files.iter().filter(|&&runs| has_nearly_all(theirs, [runs], handed)).count();
    matching >= solved.min(2) && has_nearly_all(theirs, files.iter().copied(), handed)
}
