//! Parses the names that learning platforms give to the files in their downloads.
//!
//! ```text
//! Canvas       mullerzoe_LATE_4711_90210_work.zip
//! Moodle       Zoë Müller_4711_assignsubmission_file/work.zip
//! Blackboard   Project 1_zoe_attempt_2026-10-05-23-59-01_work.zip
//! Brightspace  4711-90210 - Zoë Müller - Oct 5, 2026 1159 PM/work.zip
//! Gradescope   submission_90210/work.zip
//! ```
//!
//! The student chooses the end of such a name, and could imitate another student's name there. So
//! the first match from the left counts. But Blackboard's `Project_1_4711_attempt_...` begins like a
//! name from Canvas, so the other names in the [`Download`] decide about that form.

use std::collections::BTreeMap;
use std::io::{BufRead, BufReader, Read};

use anyhow::{Result, ensure};
use jiff::civil::DateTime;

use super::Roster;
use super::late::local_time;

/// The file in Gradescope's export that names the students of each submission.
pub(crate) const METADATA: &str = "submission_metadata.yml";
/// The maximum size of that file, in bytes.
pub(crate) const LARGEST_METADATA: u64 = 1 << 30;

/// A learning platform.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Platform {
    Canvas,
    Moodle,
    Blackboard,
    Brightspace,
    Gradescope,
}

/// The parts of a name in a download.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Upload<'a> {
    /// The platform, or `None` for a name without a known form.
    pub platform: Option<Platform>,
    /// The name of the student or group. For Blackboard, the assignment comes before it.
    pub owner: &'a str,
    /// The platform's number of the student, the group or the submission.
    pub number: &'a str,
    /// The time of the attempt, on the platform's clock.
    pub time: Option<DateTime>,
    /// The platform's number of the file. Later ones are higher.
    pub version: u64,
    /// True if Canvas marked the file as late.
    pub late: bool,
    /// The name that the student gave the file.
    pub file: &'a str,
}

/// The form of the names in a folder of submissions.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Download {
    /// The platform that exported the roster.
    platform: Option<Platform>,
    mostly_blackboard: bool,
}

impl Download {
    /// Finds the form from the roster and from all names.
    pub(crate) fn of<'a>(roster: Option<&Roster>, names: impl Iterator<Item = &'a str>) -> Self {
        let (mut all, mut votes) = (0, 0);
        for name in names {
            let Some(first) = parse(name).into_iter().next() else { continue };
            // Blackboard's names begin with the assignment, and all others with the student.
            let is_student = || roster.is_some_and(|roster| !roster.fits(first.owner).is_empty());
            all += 1;
            votes += usize::from(blackboard(name).is_some() && !is_student());
        }
        Download { platform: roster.and_then(|r| r.platform), mostly_blackboard: 2 * votes > all }
    }

    /// Returns the parts of a name, or `None` if it is not from the platform.
    pub(crate) fn read(self, name: &str) -> Option<Upload<'_>> {
        let mut readings = parse(name).into_iter();
        match self.platform {
            // Courses collect work in Gradescope, and keep their grades on another platform.
            Some(_) => gradescope(name).or_else(|| readings.find(|u| u.platform == self.platform)),
            None => blackboard(name).filter(|_| self.mostly_blackboard).or_else(|| readings.next()),
        }
    }
}

/// Returns the possible readings of a name, the leftmost match first.
fn parse(name: &str) -> Vec<Upload<'_>> {
    if let Some(upload) = brightspace(name).or_else(|| gradescope(name)) {
        return vec![upload];
    }
    let mut found: Vec<_> =
        [moodle(name), blackboard(name), canvas(name)].into_iter().flatten().collect();
    found.sort_by_key(|upload| upload.owner.len());
    found
}

fn is_number(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())
}

fn canvas(name: &str) -> Option<Upload<'_>> {
    name.match_indices('_').find_map(|(at, _)| {
        let (number, rest) = name[at + 1..].split_once('_').filter(|(n, _)| is_number(n))?;
        // A link or a text has no file number.
        let (version, file) = match rest {
            "link.html" | "text.html" => ("0", rest),
            _ => rest.split_once('_')?,
        };
        let owner = name[..at].trim_end_matches("_LATE").trim_end_matches("_late");
        let (version, late) = (version.parse().ok()?, owner.len() < at);
        let platform = Some(Platform::Canvas);
        Some(Upload { platform, owner, number, time: None, version, late, file })
    })
}

pub(super) fn moodle(name: &str) -> Option<Upload<'_>> {
    let (student, rest) = name.split_once("_assignsubmission_")?;
    let (owner, number) = student.rsplit_once('_').filter(|(_, number)| is_number(number))?;
    let (plugin, file) = rest.split_once('_').unwrap_or((rest, ""));
    // The folder with the files wins over the folder with the online text.
    let (platform, version) = (Some(Platform::Moodle), u64::from(plugin == "file"));
    Some(Upload { platform, owner, number, version, file, ..Upload::default() })
}

fn blackboard(name: &str) -> Option<Upload<'_>> {
    let (owner, rest) = name.split_once("_attempt_")?;
    let (time, file) = rest.split_at_checked("2026-10-05-23-59-01".len())?;
    let (platform, file) = (Some(Platform::Blackboard), file.strip_prefix('_').unwrap_or(file));
    let time = DateTime::strptime("%Y-%m-%d-%H-%M-%S", time).ok()?;
    Some(Upload { platform, owner, time: Some(time), file, ..Upload::default() })
}

fn brightspace(name: &str) -> Option<Upload<'_>> {
    const DASH: &str = " - ";
    let (ids, rest) = name.split_once(DASH)?;
    let (number, _) = ids.split_once('-').filter(|(a, b)| is_number(a) && is_number(b))?;
    let upload = Upload { platform: Some(Platform::Brightspace), number, ..Upload::default() };
    // The time is the first part with a year and a clock. Its language may be unknown.
    rest.match_indices(DASH).find_map(|(at, _)| {
        let after = &rest[at + DASH.len()..];
        let (time, file) = after.split_once(DASH).unwrap_or((after, ""));
        let is_time = time.contains("20") && time.matches(char::is_numeric).count() >= 8;
        is_time.then(|| Upload { owner: &rest[..at], time: local_time(time), file, ..upload })
    })
}

pub(crate) fn gradescope(name: &str) -> Option<Upload<'_>> {
    let number = name.strip_prefix("submission_").filter(|number| is_number(number))?;
    Some(Upload { platform: Some(Platform::Gradescope), number, ..Upload::default() })
}

/// Returns true for the files in which Brightspace, Gradescope and Classroom 50 describe their downloads.
pub(crate) fn is_index(name: &str, all: &[String]) -> bool {
    [METADATA, "scores.csv"].contains(&name)
        || name == "index.html" && all.iter().any(|name| brightspace(name).is_some())
}

/// The students and the time of each submission in Gradescope's export, by the submission's id.
#[derive(Debug, Default)]
pub(crate) struct Submitters(BTreeMap<String, Submitted>);

#[derive(Debug, Default)]
struct Submitted {
    /// The name, id and email address of each student.
    students: Vec<Vec<String>>,
    time: Option<String>,
}

impl Submitters {
    /// Reads [`METADATA`]. It also contains the output of all tests of all attempts. So it is read
    /// line by line, in the layout that Gradescope writes, instead of as a whole YAML document.
    pub(crate) fn read(file: impl Read) -> Result<Self> {
        let (mut found, mut id, mut inside) = (Submitters::default(), String::new(), false);
        for line in BufReader::new(file).lines() {
            let line = line?;
            if let Some(rest) = line.strip_prefix("submission_") {
                (id, inside) = (rest.trim_end().trim_end_matches(':').to_owned(), false);
            } else if let Some(field) = line.strip_prefix("  :") {
                inside = field.starts_with("submitters:");
                if let Some(time) = field.strip_prefix("created_at: ") {
                    found.0.entry(id.clone()).or_default().time = Some(time.trim().to_owned());
                }
            } else if inside {
                let students = &mut found.0.entry(id.clone()).or_default().students;
                if line.starts_with("  - ") {
                    students.push(Vec::new());
                }
                let field = line.get(4..).and_then(|field| field.split_once(": "));
                if let (Some((":name" | ":sid" | ":email", value)), Some(student)) =
                    (field, students.last_mut())
                {
                    student.push(value.trim().trim_matches(['\'', '"']).to_owned());
                }
            }
        }
        let names_students = found.0.values().any(|submitted| !submitted.students.is_empty());
        ensure!(names_students, "it names no students; export the submissions again, or remove it");
        Ok(found)
    }

    /// Returns the texts that identify each student of a submission.
    pub(super) fn of(&self, id: &str) -> &[Vec<String>] {
        self.0.get(id).map_or(&[], |submitted| &submitted.students)
    }

    pub(super) fn time(&self, upload: &Upload<'_>) -> Option<String> {
        let known = self.0.get(upload.number);
        known.filter(|_| upload.platform == Some(Platform::Gradescope))?.time.clone()
    }
}
