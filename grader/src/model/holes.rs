//! Finds the holes in the source, with their state and their line.
//!
//! In a starter, an unwritten hole is the call `hole("1.write", ...)`. In the reference, it is the
//! marker `BEGIN SOLUTION 1.write`. If neither exists, the student has written the hole. A student
//! may move a function, so all files of all student packages are searched. The search works on
//! plain text, so a file may have syntax errors.

use std::collections::BTreeMap;
use std::fmt;

use anyhow::Result;

use crate::model::course::{Course, Hole, Stage, Test};
use crate::model::guesses::{self, Guesses};
use crate::model::markers;
use crate::model::steps::{self, Step};
use crate::model::workspace::Workspace;
use crate::model::{track, tree};

pub use super::hole_calls::calls;

/// Returns the stage in a hole's id: `2AB` for `2AB.append`.
pub fn stage_of(hole: &str) -> &str {
    hole.split_once('.').map_or(hole, |(stage, _)| stage)
}

/// A place in a source file.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Spot {
    /// The file, relative to the root.
    pub file: String,
    /// The line, from 1.
    pub line: usize,
}

impl fmt::Display for Spot {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.file, self.line)
    }
}

/// A mistake in the course.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Complaint {
    /// The file and line.
    pub spot: Spot,
    pub what: String,
    /// The way to fix it.
    pub mend: String,
}

impl fmt::Display for Complaint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}; {}", self.spot, self.what, self.mend)
    }
}

/// The state of a hole.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum State {
    /// The call `hole(..)` is still there.
    Unwritten,
    /// The call is gone.
    Written,
    /// The course's solution is between its markers: this is the reference, or the hole came solved.
    Reference,
}

/// The holes of a source tree.
#[derive(Debug, Default)]
pub struct Holes {
    unwritten: BTreeMap<String, Vec<Spot>>,
    reference: BTreeMap<String, Vec<Spot>>,
    starter: bool,
    guesses: Guesses,
    steps: BTreeMap<String, Step>,
}

impl Holes {
    /// Searches the student packages.
    ///
    /// # Errors
    /// A folder cannot be listed.
    pub fn find(workspace: &Workspace, course: &Course) -> Result<Self> {
        let mut holes = Self::in_folders(workspace, workspace.student_folders(course)?.values())?;
        holes.guesses = Guesses::read(workspace);
        holes.steps = steps::by_hole(workspace, course);
        // Some rules of the track have no function of their own. They wait for those before them.
        let mut earlier = None;
        for (_, rule) in course.holes().filter(|(_, hole)| track::is_rule(hole)) {
            earlier = holes.unwritten.get(&rule.id).cloned().or(earlier);
            holes.unwritten.extend(earlier.clone().map(|spots| (rule.id.clone(), spots)));
        }
        Ok(holes)
    }

    /// Searches the packages in these folders.
    pub(crate) fn in_folders<'a>(
        workspace: &Workspace,
        folders: impl Iterator<Item = &'a String>,
    ) -> Result<Self> {
        let mut holes = Holes::default();
        for folder in folders {
            holes.starter |= workspace.root.join(folder).join("src/hole.rs").is_file();
            for file in tree::rust_files(&workspace.root, &format!("{folder}/src"))? {
                // Skip files that are not text. The compiler reports them.
                if let Ok(text) = workspace.read(&file) {
                    holes.search(&file, &text);
                }
            }
        }
        Ok(holes)
    }

    fn search(&mut self, file: &str, text: &str) {
        for (id, line) in calls(text) {
            self.unwritten.entry(id).or_default().push(Spot { file: file.into(), line });
        }
        for (at, line) in text.lines().enumerate() {
            if let Some(id) = markers::begin(line) {
                let spot = Spot { file: file.into(), line: at + 1 };
                self.reference.entry(id.into()).or_default().push(spot);
            }
        }
    }

    /// Returns the state of a hole.
    pub fn state(&self, id: &str) -> State {
        if self.unwritten.contains_key(id) {
            State::Unwritten
        } else if self.reference.contains_key(id) {
            State::Reference
        } else {
            State::Written
        }
    }

    /// Returns the first hole of a stage that is not written.
    pub(crate) fn first_unwritten<'a>(&self, stage: &'a Stage) -> Option<&'a Hole> {
        stage.holes.iter().find(|hole| self.state(&hole.id) == State::Unwritten)
    }

    /// Returns true if a stage has holes, and none of them is written.
    pub(crate) fn is_untouched(&self, stage: &Stage) -> bool {
        let is_open = |hole: &Hole| self.state(&hole.id) == State::Unwritten;
        !stage.holes.is_empty() && stage.holes.iter().all(is_open)
    }

    /// Returns the place of a hole, if its call or marker is still there.
    pub(crate) fn spot(&self, id: &str) -> Option<&Spot> {
        self.unwritten.get(id).or_else(|| self.reference.get(id)).and_then(|spots| spots.first())
    }

    /// Returns the step that has a hole, if its chapter has one.
    pub(crate) fn step(&self, id: &str) -> Option<&Step> {
        self.steps.get(id)
    }

    /// Returns the link to a hole's step, or else to its chapter.
    pub(crate) fn reading(&self, stage: &Stage, hole: &Hole) -> String {
        let chapter = || format!("docs/src/{}", stage.chapter);
        self.step(&hole.id).map_or_else(chapter, |step| step.link.clone())
    }

    /// Iterates over the calls of unwritten holes.
    pub fn unwritten(&self) -> impl Iterator<Item = (&str, &Spot)> {
        self.unwritten.iter().flat_map(|(id, spots)| spots.iter().map(move |s| (id.as_str(), s)))
    }

    /// Returns the next unwritten hole in course order. A warm-up counts only after the student has
    /// started it.
    pub(crate) fn next<'a>(&self, course: &'a Course) -> Option<(&'a Stage, &'a Hole)> {
        let open = |hole: &Hole| self.state(&hole.id) == State::Unwritten;
        let left_out =
            |stage: &Stage| stage.is_earlier() || stage.points == 0 && stage.holes.iter().all(open);
        course.holes().find(|(stage, hole)| open(hole) && !left_out(stage))
    }

    /// Works like [`next`](Self::next) for a student who is at `stage`. That stage and the next ones
    /// of its crate come first, because Raft can be written before project 1.
    pub(crate) fn next_from<'a>(
        &self,
        course: &'a Course,
        stage: Option<&str>,
    ) -> Option<(&'a Stage, &'a Hole)> {
        let rest = || course.holes().skip_while(|(of, _)| Some(of.id.as_str()) != stage);
        let package = rest().next().map(|(first, _)| &first.package);
        let mut near = rest().take_while(|(of, _)| Some(&of.package) == package);
        near.find(|(_, hole)| self.state(&hole.id) == State::Unwritten)
            .or_else(|| self.next(course))
    }

    /// Returns the unwritten hole that a test has `reached`, if that is a *detour*: the stage's holes
    /// up to the test's last one, `after`, are written, and the reached one comes later in the course.
    /// The reference passes such a test without that hole.
    pub(crate) fn detour<'a>(
        &self,
        course: &'a Course,
        after: &str,
        reached: &str,
    ) -> Option<&'a Hole> {
        let (stage, last) = course.hole(after).ok()?;
        let mut needed = stage.holes.iter().take_while(|hole| hole.id != after).chain([last]);
        let is_due = needed.all(|hole| self.state(&hole.id) != State::Unwritten);
        // On the track, the student's own design decides which function calls which.
        if !is_due || track::is_rule(last) || self.state(reached) != State::Unwritten {
            return None;
        }
        let mut later = course.holes().map(|(_, hole)| hole).skip_while(|hole| hole.id != after);
        later.find(|hole| hole.id == reached)
    }

    /// Guesses which holes have the mistake that fails a test, the likeliest first. If the course
    /// lists no written hole for the test, the guess is `otherwise`, or the last written hole before it.
    /// The hole whose contract the failure has `quoted` comes first.
    pub(crate) fn guess<'a>(
        &self,
        course: &'a Course,
        test: &str,
        quoted: Option<&str>,
        otherwise: Option<&str>,
    ) -> Vec<&'a Hole> {
        let find = |id: &str| course.hole(id).ok().map(|(_, hole)| hole);
        let is_suspect = |id: &&str| match self.state(id) {
            State::Unwritten => false,
            State::Written => true,
            // In a starter, the hole came solved.
            State::Reference => !self.starter,
        };
        let others =
            self.guesses.of(test).iter().map(String::as_str).filter(|id| Some(*id) != quoted);
        let written = quoted.into_iter().chain(others).filter(is_suspect);
        let listed: Vec<&Hole> = written.filter_map(find).take(guesses::MAX).collect();
        if !listed.is_empty() {
            return listed;
        }
        let Some((stage, last)) = otherwise.and_then(|id| course.hole(id).ok()) else {
            return listed;
        };
        if self.state(&last.id) != State::Unwritten {
            return vec![last];
        }
        let earlier = course.holes().take_while(|(_, hole)| hole.id != last.id);
        let written =
            earlier.filter(|(of, hole)| of.package == stage.package && is_suspect(&&*hole.id));
        Vec::from_iter(written.last().map(|(_, hole)| hole))
    }

    /// Works like [`guess`](Self::guess) for commands that need a hole. Without a better guess,
    /// that is the last one that the test needs.
    pub(crate) fn suspects<'a>(
        &self,
        course: &'a Course,
        test: &Test,
        quoted: Option<&str>,
    ) -> Vec<&'a Hole> {
        let mut holes = self.guess(course, &test.name, quoted, Some(&test.after));
        if holes.is_empty() {
            holes.extend(course.hole(&test.after).ok().map(|(_, hole)| hole));
        }
        holes
    }

    /// Describes a hole: `hole 1.write in file:line (about 15 minutes)`.
    pub(crate) fn describe(&self, hole: &Hole) -> String {
        let place = self.spot(&hole.id).map_or_else(|| hole.file.clone(), Spot::to_string);
        format!("hole {} in {place} (about {} minutes)", hole.id, hole.minutes)
    }

    /// Returns true if this tree is a starter. A starter contains the file `hole.rs`, which the
    /// handout adds.
    pub fn is_starter(&self) -> bool {
        self.starter
    }
}
