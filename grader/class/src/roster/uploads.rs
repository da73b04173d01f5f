//! Parses the names that learning platforms give to the files in their downloads.
//!
//! ```text
//! Canvas       mullerzoe_LATE_4711_90210_work.zip
//! Moodle       Zoë Müller_4711_assignsubmission_file/work.zip
//! Blackboard   Project 1_zoe_attempt_2026-10-05-23-59-01_work.zip
//! ```
//!
//! The student chooses the end of such a name, and could imitate another student's name there. So
//! the first match from the left counts. But Blackboard's `Project_1_4711_attempt_...` begins like a
//! name from Canvas, so the other names in the [`Download`] decide about that form.

use super::Roster;

/// A learning platform.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Platform {
    Canvas,
    Moodle,
    Blackboard,
}

/// The parts of a name in a download.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Upload<'a> {
    /// The platform, or `None` for a name without a known form.
    pub platform: Option<Platform>,
    /// The student's name. For Blackboard, the assignment and the user name.
    pub owner: &'a str,
    /// The student's number in Canvas or Moodle.
    pub number: &'a str,
    /// The time of Blackboard's attempt. Later times sort last.
    pub time: &'a str,
    /// The platform's number of the file. Later ones are higher.
    pub version: u64,
    /// The text after the student in a name without a known form, such as `-v1.2`.
    pub suffix: &'a str,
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
    pub fn of<'a>(roster: Option<&Roster>, names: impl Iterator<Item = &'a String>) -> Self {
        let (mut all, mut votes) = (0, 0);
        for name in names {
            let Some(first) = parse(name).into_iter().next() else { continue };
            // Blackboard's names begin with the assignment, and all others with the student.
            let is_student = || roster.is_some_and(|roster| !roster.find(first.owner).is_empty());
            all += 1;
            votes += usize::from(blackboard(name).is_some() && !is_student());
        }
        Download { platform: roster.and_then(|r| r.platform), mostly_blackboard: 2 * votes > all }
    }

    /// Returns the parts of a name, or `None` if it is not from the platform.
    pub fn read(self, name: &str) -> Option<Upload<'_>> {
        let mut readings = parse(name).into_iter();
        match self.platform {
            Some(_) => readings.find(|upload| upload.platform == self.platform),
            None => blackboard(name).filter(|_| self.mostly_blackboard).or_else(|| readings.next()),
        }
    }
}

/// Returns the possible readings of a name, the leftmost match first.
pub(crate) fn parse(name: &str) -> Vec<Upload<'_>> {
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
        Some(Upload {
            platform: Some(Platform::Canvas),
            owner,
            number,
            time: "",
            suffix: "",
            version,
            late,
            file,
        })
    })
}

fn moodle(name: &str) -> Option<Upload<'_>> {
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
    time.split('-').all(is_number).then(|| Upload {
        platform,
        owner,
        time,
        file,
        ..Upload::default()
    })
}
