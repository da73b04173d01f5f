//! Sorts a class by track: Raft's holes, or "Raft from a blank file".
//!
//! Each track has its own reference, tests and builds, so a run grades one after the other. Both have
//! the same stages and points. A student may choose either, so there is nothing to gain by posing as
//! the other.

use anyhow::Result;
use author::handout;
use grader::generate::packages::cut_package;
use grader::model::base::{BASE, Base};
use grader::model::cut::Cut;
use grader::model::workspace::Workspace;
use grader::model::{track, tree};

use crate::inbox::Entry;
use crate::intake::Intake;
use crate::record::Conditions;

/// Follows the course's version in the conditions of a record of the blank-file track.
pub(crate) const MARK: &str = "+own-raft";

/// The references of a class.
pub(crate) struct Tracks {
    /// One or two. The first is for submissions that do not show their track.
    references: Vec<Workspace>,
}

impl Tracks {
    /// Finds the tracks that a course offers. `own_raft` makes the blank file the first.
    pub(crate) fn of(course: Workspace, own_raft: bool) -> Result<Self> {
        let has_two = track::is_offered(&course) || own_raft && !track::is_on(&course);
        let blank_file = has_two.then(|| track::reference(&course)).transpose()?;
        let mut references: Vec<Workspace> = [course].into_iter().chain(blank_file).collect();
        if own_raft {
            references.reverse();
        }
        Ok(Tracks { references })
    }

    pub(crate) fn first(&self) -> &Workspace {
        &self.references[0]
    }

    /// Returns each reference with its entries.
    pub(crate) fn sort(self, entries: Vec<&Entry>) -> Result<Vec<(Workspace, Vec<&Entry>)>> {
        let mut parts = (entries, Vec::new());
        if let [first, second] = &self.references[..] {
            // The blank-file track has the source folders of both.
            let is_second = track::is_on(second);
            let reader = recognizer(if is_second { second } else { first })?;
            parts =
                parts.0.into_iter().partition(|entry| reader.is_on_track(entry) != Some(is_second));
        }
        Ok(self.references.into_iter().zip([parts.0, parts.1]).collect())
    }
}

/// Returns the reader of submissions for one reference.
pub(crate) fn intake(reference: &Workspace, stages: &[String]) -> Result<Intake> {
    let course = reference.course()?;
    let starter = handout::starter(reference, &course, &handout::Scope::default())?;
    Intake::new(reference, &course, &course.select(stages)?, &starter)
}

/// Returns a reader that can only tell a submission's track. It needs no whole starter, which takes
/// seconds.
fn recognizer(reference: &Workspace) -> Result<Intake> {
    let (course, mut files) = (reference.course()?, tree::read_course(&reference.root)?);
    // A loose file of the student's own Raft shares only the blank file's lines with ours.
    cut_package(&mut files, track::OWN_SOURCES.trim_end_matches("/src/"), Cut::Starter, &|_| true)?;
    let folders = reference.student_folders(&course)?.into_values().collect();
    files.insert(BASE.into(), Base::of(&course.version, &files, &folders).json().into());
    Intake::new(reference, &course, &[], &files)
}

/// Returns true for a record of the blank-file track.
pub(crate) fn is_marked(conditions: &Conditions) -> bool {
    conditions.course.ends_with(MARK)
}

/// Returns the version of the course, without the track.
pub(crate) fn version(conditions: &Conditions) -> &str {
    conditions.course.trim_end_matches(MARK)
}

/// Returns true if scores with these conditions may stand in one report.
pub(crate) fn are_comparable(one: &Conditions, other: &Conditions) -> bool {
    difference(one, other).is_none()
}

/// Names the first condition that keeps these scores out of one report, with both of its values.
pub(crate) fn difference(one: &Conditions, other: &Conditions) -> Option<String> {
    let same_track = is_marked(one) == is_marked(other);
    let described = |conditions: &Conditions| {
        // There is no `..`, so that a new condition cannot be forgotten here.
        let Conditions { course: _, rules, rustc, sandbox, stages, hidden_seeds } = conditions;
        let shared_rules = rules.rsplit('-').next().unwrap_or_default();
        [
            ("the course's version", version(conditions).to_owned()),
            ("the hash of the rules", if same_track { rules } else { shared_rules }.to_owned()),
            ("the compiler", rustc.clone()),
            ("the sandbox", sandbox.clone()),
            ("the list of stages", stages.join(" ")),
            ("the list of hidden seeds", format!("{hidden_seeds:?}")),
        ]
    };
    let mut pairs = described(one).into_iter().zip(described(other));
    let ((name, ours), (_, theirs)) = pairs.find(|(ours, theirs)| ours != theirs)?;
    Some(format!("{name} is `{ours}` instead of `{theirs}`"))
}
