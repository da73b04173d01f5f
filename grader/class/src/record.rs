//! The record of a submission: a plain value, with the same bytes for the same code.
//!
//! A record contains no times, no paths and no machine names, so that a score can be reproduced
//! byte for byte. The times are in a separate file ([`Times`]). All reports are made from records,
//! so they can be created again.

use std::fs;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, bail};
use grader::grading::verdict::{Outcome, Status};
use grader::model::private_files;
use serde::{Deserialize, Serialize};

use crate::folders;

/// The version of the format.
pub const FORMAT: u32 = 1;

/// The conditions of a score. Two scores can be compared if their conditions are equal.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Conditions {
    /// The version of the course.
    pub course: String,
    /// A hash of the rules, weights, suites and grader.
    pub rules: String,
    /// The version of the compiler.
    pub rustc: String,
    /// The kind of sandbox.
    pub sandbox: String,
    /// The stages that were graded.
    pub stages: Vec<String>,
    /// The seeds that were used in addition to the public ones. They are the same for all students.
    pub hidden_seeds: Vec<u64>,
}

/// The result for a submission.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "fate", rename_all = "snake_case")]
pub enum GradingResult {
    /// The submission was graded and has a score.
    Graded,
    /// The submission cannot be graded. It gets no points.
    Refused {
        /// The reason, for the student.
        why: String,
    },
    /// The submission passed a test that no correct run can pass, so its results are invalid. It
    /// gets no points, and a person must review it.
    Void {
        /// The test that it passed.
        why: String,
    },
}

/// The score of a submission, with all its parts.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Score {
    /// The version of the format, see [`FORMAT`].
    pub format: u32,
    /// The name of the folder or archive.
    pub id: String,
    #[serde(flatten)]
    pub result: GradingResult,
    /// The points, without extra credit.
    pub points: f64,
    /// The points for extra credit.
    pub extra: f64,
    /// The points that the graded stages are worth.
    pub worth: u32,
    /// Reasons for a person to review the submission, such as undecided tests, compile errors and
    /// changed given files.
    pub flags: Vec<String>,
    /// Notes for the student, such as missing files.
    pub notes: Vec<String>,
    /// A hash of the sources.
    pub sources: String,
    /// The conditions of the score.
    pub conditions: Conditions,
    /// The packages that did not compile.
    pub builds: Vec<BuildNote>,
    /// The stages, in course order.
    pub stages: Vec<StageScore>,
}

impl Score {
    /// Returns true if a person must review the submission before its score counts.
    pub fn needs_a_person(&self) -> bool {
        !self.flags.is_empty() || self.result != GradingResult::Graded
    }

    /// Returns the reasons for a review.
    pub(crate) fn reasons(&self) -> Vec<String> {
        let why = match &self.result {
            GradingResult::Graded => None,
            GradingResult::Refused { why } | GradingResult::Void { why } => Some(why),
        };
        why.into_iter().chain(&self.flags).cloned().collect()
    }
}

/// A package that did not compile as submitted.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct BuildNote {
    pub package: String,
    /// The first error of the compiler.
    pub error: String,
    /// The consequences: files that were replaced by the starter's, other packages that it was
    /// built on, or lost points.
    pub mended: Vec<String>,
}

/// The score of a stage.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct StageScore {
    pub id: String,
    pub title: String,
    /// The points that it is worth.
    pub worth: u32,
    /// True if the stage is extra credit.
    pub extra: bool,
    /// The sum of the weights of its tests.
    pub weight: u32,
    /// The points that it earned.
    pub points: f64,
    /// Its tests, in course order.
    pub tests: Vec<TestScore>,
}

/// The score of a test.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TestScore {
    pub name: String,
    pub rule: String,
    /// The chapter to read.
    pub reading: String,
    pub weight: u32,
    /// The verdict on the reference's earlier projects, with the public seeds.
    pub ours: Verdict,
    /// The same with the hidden seeds, if there are any and the test passed with the public ones.
    /// Absent for a test of every small case, which runs only once.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub hidden: Option<Verdict>,
    /// The verdict on the student's own earlier projects. Absent if the stage depends on none.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub own: Option<Verdict>,
}

/// A verdict without the details that differ from run to run.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Verdict {
    /// The result of the test.
    pub verdict: Status,
    /// The description of the failure.
    #[serde(skip_serializing_if = "String::is_empty", default)]
    pub broke: String,
    /// Two facts that contradict each other.
    #[serde(skip_serializing_if = "Vec::is_empty", default)]
    pub facts: Vec<String>,
    /// The seed of the failure.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub seed: Option<u64>,
    /// The hole that is not written yet.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub hole: Option<String>,
}

impl Verdict {
    /// Creates the verdict from an outcome.
    pub fn of(outcome: &Outcome) -> Self {
        let seed = outcome.seed.filter(|_| outcome.status != Status::Pass);
        Verdict {
            verdict: outcome.status,
            broke: outcome.broke.clone(),
            facts: outcome.facts.clone(),
            seed,
            hole: outcome.hole.clone(),
        }
    }

    /// Returns true if the test passed.
    pub(crate) fn passed(&self) -> bool {
        self.verdict == Status::Pass
    }
}

/// The time that a submission took, in seconds.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Times {
    /// The name of the folder or archive.
    pub id: String,
    /// The time for building.
    pub build: f64,
    /// The time for running the tests of each stage.
    pub stages: Vec<(String, f64)>,
    /// The total time.
    pub total: f64,
}

/// Renders a value as JSON, in the form of the saved files.
pub fn json(value: &impl Serialize) -> String {
    serde_json::to_string_pretty(value).unwrap_or_default() + "\n"
}

/// Reads a file that an earlier run may have written. Returns `None` if there is none.
///
/// # Errors
/// The file cannot be read. It may well be sound, so nothing must replace it.
pub(crate) fn read(path: &Path) -> Result<Option<Vec<u8>>> {
    unless_missing(fs::read(path), path)
}

fn unless_missing<T>(read: io::Result<T>, path: &Path) -> Result<Option<T>> {
    let path = path.display();
    match read {
        Ok(content) => Ok(Some(content)),
        Err(e) if matches!(e.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) => Ok(None),
        Err(e) if e.kind() == ErrorKind::PermissionDenied => bail!(
            "{path} cannot be read: {e}\n\
             Such files are private to the user who wrote them. Run the command as that user, or \
             ask them to share the whole folder with your group: chmod -R g+rwX FOLDER"
        ),
        Err(e) => bail!("{path} cannot be read: {e}"),
    }
}

/// Writes a file atomically: it exists completely or not at all. It keeps its permissions. A new
/// file or folder is private.
///
/// # Errors
/// The file cannot be written. The error contains its path.
pub fn write(path: &Path, content: impl AsRef<[u8]>) -> Result<()> {
    let failed = || format!("{} cannot be written", path.display());
    if let Some(parent) = path.parent() {
        folders::private().recursive(true).create(parent).with_context(failed)?;
    }
    // No user has a file with this name. The next run reuses it, if this one is interrupted.
    let mut name = std::ffi::OsString::from(".tinykv-");
    name.push(path.file_name().unwrap_or_default());
    let new = path.with_file_name(name);
    let _ = fs::remove_file(&new);
    let mut file = private_files::options().create_new(true).open(&new).with_context(failed)?;
    if let Ok(old) = path.metadata() {
        // Some file systems have no permissions.
        let _ = file.set_permissions(old.permissions());
    }
    io::Write::write_all(&mut file, content.as_ref()).with_context(failed)?;
    std::fs::rename(&new, path).with_context(failed)
}

/// Returns the path of a submission's record.
pub fn score_file(out: &Path, id: &str) -> PathBuf {
    out.join("submissions").join(id).join("score.json")
}

/// Returns the names of the students' folders in a report folder.
pub(crate) fn ids(out: &Path) -> Result<Vec<String>> {
    let folder = out.join("submissions");
    let entries = unless_missing(fs::read_dir(&folder), &folder)?.into_iter().flatten().flatten();
    Ok(entries.filter_map(|entry| entry.file_name().into_string().ok()).collect())
}

/// Reads the records in a report folder.
///
/// # Errors
/// A record cannot be read.
pub fn load(out: &Path, wanted: impl Fn(&str) -> bool) -> Result<Vec<Score>> {
    let mut scores = Vec::new();
    for id in ids(out)?.iter().filter(|id| wanted(id)) {
        let path = score_file(out, id);
        let Some(text) = read(&path)? else { continue };
        let score: Score = serde_json::from_slice(&text)
            .with_context(|| format!("{} is not a record of this version", path.display()))?;
        scores.push(score);
    }
    scores.sort_by(|a, b| a.id.cmp(&b.id));
    Ok(scores)
}

/// Reads the times of the submissions in a report folder.
pub(crate) fn load_times(out: &Path, scores: &[Score]) -> Vec<Times> {
    let of = |score: &Score| {
        let text = fs::read(score_file(out, &score.id).with_file_name("times.json")).ok()?;
        serde_json::from_slice(&text).ok()
    };
    scores.iter().filter_map(of).collect()
}
