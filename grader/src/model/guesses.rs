//! The holes that are likely to have the mistake when a test fails.
//!
//! A test's `after` is the last hole that it *needs*. Often that is not the hole that it is about: a
//! test of a restart fails because `destroy` did not sync. So [`FILE`] lists better guesses, which
//! come from the mistakes of the zoo.

use std::collections::BTreeMap;

use crate::model::track;
use crate::model::workspace::Workspace;

/// The path of the list. Each line has a test's name, and its holes with the likeliest first.
pub const FILE: &str = "grader/guesses.txt";

/// The maximum number of holes in a guess. A longer list would not help.
pub const MAX: usize = 3;

/// The lines of [`FILE`], by test.
#[derive(Debug, Default)]
pub struct Guesses(BTreeMap<String, (usize, Vec<String>)>);

impl Guesses {
    /// Reads the list of a workspace. A course without the file has no guesses.
    pub fn read(workspace: &Workspace) -> Self {
        let text = workspace.read(FILE).unwrap_or_default();
        // The guesses come from mistakes in the course's Raft, and say nothing about another one.
        let is_other_raft = track::is_on(workspace);
        let entry = |(number, line): (usize, &str)| {
            let mut words = line.split_whitespace().map(str::to_owned);
            let test = words.next().filter(|word| !word.starts_with('#'))?;
            let holes: Vec<String> = words.collect();
            let is_void = is_other_raft && holes.iter().any(|id| track::replaces(id));
            (!is_void).then_some((test, (number, holes)))
        };
        Guesses((1..).zip(text.lines()).filter_map(entry).collect())
    }

    /// Returns the ids of the holes that are listed for a test.
    pub(crate) fn of(&self, test: &str) -> &[String] {
        self.0.get(test).map_or(&[], |(_, holes)| holes)
    }

    /// Iterates over the line number, the test and the holes of each entry.
    pub fn lines(&self) -> impl Iterator<Item = (usize, &str, &[String])> {
        self.0.iter().map(|(test, (line, holes))| (*line, test.as_str(), holes.as_slice()))
    }
}
