//! Checks the line `hole` of a failure against the zoo, which knows where each mistake is.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::Result;
use grader::model::course::Course;
use grader::model::guesses::{FILE, Guesses, MAX};
use grader::model::holes::{Complaint, Holes, Spot};
use grader::model::markers;
use grader::model::tree::{self, Files};
use grader::model::workspace::Workspace;

use super::{Bug, Finding, HuntResult};

/// Finds unknown tests and holes in the list, and holes that a test never reaches.
pub(crate) fn check(workspace: &Workspace, course: &Course) -> Vec<Complaint> {
    let place = |id: &str| course.holes().position(|(_, hole)| hole.id == id);
    let mut complaints = Vec::new();
    for (line, name, holes) in Guesses::read(workspace).lines() {
        let mut complain = |what| {
            let spot = Spot { file: FILE.into(), line };
            complaints.push(Complaint { spot, what, mend: "correct this line".into() });
        };
        let Some(test) = course.stages.iter().flat_map(|s| &s.tests).find(|t| t.name == name)
        else {
            complain(format!("there is no test `{name}`"));
            continue;
        };
        if !(1..=MAX).contains(&holes.len()) {
            complain(format!("a guess has 1 to {MAX} holes, and not {}", holes.len()));
        }
        for id in holes.iter().filter(|id| place(id).is_none() || place(id) > place(&test.after)) {
            complain(format!("`{id}` is not a hole up to {}, which the test needs", test.after));
        }
    }
    complaints
}

/// How often the first failure of a bug names a hole that the bug changes.
#[derive(Debug, Default)]
pub(crate) struct Aim {
    hits: usize,
    /// A line for each other bug in a hole.
    misses: Vec<String>,
}

impl Aim {
    /// Compares the guess for each caught bug with its place. Bugs in given code do not count.
    pub(crate) fn of(
        workspace: &Workspace,
        course: &Course,
        bugs: &[&Bug],
        findings: &[Finding],
    ) -> Result<Self> {
        let (files, holes) = (tree::read_course(&workspace.root)?, Holes::find(workspace, course)?);
        let mut aim = Aim::default();
        for (bug, finding) in bugs.iter().zip(findings) {
            let HuntResult::Caught { test, .. } = &finding.result else { continue };
            let (test, places) = (course.test(test)?.1, changed_holes(bug, &files));
            // A test with several seeds may count as a storm, which gets no default guess.
            let last = Some(test.after.as_str()).filter(|_| test.seeds <= 1);
            if holes.guess(course, &test.name, last).iter().any(|h| places.contains(&h.id)) {
                aim.hits += 1;
            } else if let Some(place) = places.first() {
                aim.misses.push(format!("  {}  {} {place}\n", bug.id, test.name));
            }
        }
        Ok(aim)
    }

    /// Returns true if the guess is right for four fifths of the bugs.
    pub(crate) fn is_good(&self) -> bool {
        self.hits >= 4 * self.misses.len()
    }

    /// Reports the share, and the entries that the list lacks.
    pub(crate) fn render(&self) -> String {
        let all = self.hits + self.misses.len();
        let share = format!("The line `hole` is right for {} of {all} bugs in holes.", self.hits);
        match (all, self.misses.is_empty()) {
            (0, _) => String::new(),
            (_, true) => share + "\n",
            (_, false) => format!("{share} {FILE} lacks:\n{}", self.misses.concat()),
        }
    }
}

/// Returns the ids of the holes whose code a bug changes.
fn changed_holes(bug: &Bug, files: &Files) -> BTreeSet<String> {
    let mut changed = BTreeSet::new();
    let planted = bug.patch.apply(files).unwrap_or_default();
    for path in planted.keys() {
        let [before, after] = [files, &planted].map(|files| solutions(files, path));
        changed.extend(before.into_iter().filter(|(id, code)| after.get(id) != Some(code)));
    }
    changed.into_iter().map(|(id, _)| id).collect()
}

/// Returns the code of each hole in a file.
fn solutions(files: &Files, path: &str) -> BTreeMap<String, String> {
    let text = tree::text(files, path).unwrap_or_default();
    let mut code = BTreeMap::<String, String>::new();
    for block in markers::blocks(text).unwrap_or_default() {
        code.entry(block.id).or_default().extend(text.lines().take(block.end).skip(block.begin));
    }
    code
}
