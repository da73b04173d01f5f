//! Finds the solutions that only some students were handed: checkpoints, and the course's Raft.
//!
//! A submission's own record of its starter could be edited, so the code decides. A student has
//! *taken* a checkpoint if the submission has nearly all of its solutions. All other students keep
//! their earlier stages in the comparison, also where those match the reference.

use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Result, ensure};
use grader::generate::cut::Cut;
use grader::generate::packages::cut_package;
use grader::model::course::{Course, Stage};
use grader::model::workspace::Workspace;
use grader::model::{track, tree};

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

/// The solutions that students may have been handed.
pub(super) struct Handed {
    /// The course's Raft, which students on the track take for project 3.
    raft: BTreeSet<u64>,
    /// The checkpoints with their names, in course order.
    checkpoints: Vec<(String, Runs)>,
}

impl Handed {
    pub fn of(
        workspace: &Workspace,
        course: &Course,
        starter: &Starter,
        checkpoints: &[String],
    ) -> Result<Self> {
        let solving = |is_solved: &dyn Fn(&str) -> bool| -> Result<Runs> {
            let (mut files, mut found) = (tree::read_course(&workspace.root)?, Runs::new());
            for folder in workspace.student_folders(course)?.values() {
                cut_package(&mut files, folder, Cut::Starter, &|id| !is_solved(id))?;
                let source = format!("{folder}/src/");
                let sources = files.iter().filter(|(path, _)| tree::is_source(path, &source));
                found.extend(sources.map(|(path, text)| (path.clone(), starter.lacks(text))));
            }
            Ok(found)
        };
        let mut handed = Handed { raft: BTreeSet::new(), checkpoints: Vec::new() };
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
            let mut code =
                solving(&|id| before.iter().any(|s| id.split('.').next() == Some(&s.id)))?;
            // No checkpoint solves only a part of the track's Raft.
            if after.iter().any(|stage| track::replaces(&stage.id)) {
                code.retain(|path, _| !path.starts_with(track::OWN_SOURCES));
            }
            handed.checkpoints.push((after[0].id.clone(), code));
        }
        Ok(handed)
    }

    /// Removes the fingerprints of handed code from a work. Returns its last checkpoint, if any.
    pub fn leave_out(&self, work: &mut Work, is_on_track: bool) -> Option<&str> {
        let mut handed = if is_on_track { self.raft.clone() } else { BTreeSet::new() };
        let theirs: LazyCell<BTreeSet<u64>, _> =
            LazyCell::new(|| work.sources.iter().flat_map(|s| runs(&s.tokens)).collect());
        let mut last = None;
        for (name, code) in &self.checkpoints {
            // A submission may lack whole projects, and a student may have kept their own Raft.
            let paths =
                work.sources.iter().map(|s| &s.path).filter(|p| !p.starts_with(track::OWN_SOURCES));
            let all = paths.filter_map(|path| code.get(path)).flatten();
            let new: BTreeSet<u64> = all.copied().filter(|run| !handed.contains(run)).collect();
            if !new.is_empty() && 100 * new.intersection(&theirs).count() >= TAKEN * new.len() {
                handed.extend(code.values().flatten());
                last = Some(name.as_str());
            }
        }
        for source in &mut work.sources {
            source.prints.retain(|print| !handed.contains(&print.hash));
        }
        last
    }
}
