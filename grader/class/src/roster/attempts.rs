//! Assigns the entries of the folder to the students of a roster, and picks the latest attempts.
//! Only names decide. Modification times change when files are copied.

use std::collections::{BTreeMap, BTreeSet};

use grader::given::some;

use super::sheet::fold;
use super::uploads::{self, Download, Platform, Upload};
use super::{Roster, Student};
use crate::inbox::{Entry, Submission, unique_id};
use crate::unpack::archive_stem;

/// Returns a row for each student, and for each submission without a student, sorted by id.
pub(crate) fn entries(roster: &Roster, submissions: &[Submission]) -> Vec<Entry> {
    let names: Vec<String> = submissions.iter().map(Submission::name).collect();
    let mut owned = BTreeMap::<usize, Vec<_>>::new();
    let assignment = assignment(roster, &names);
    let download = Download::of(Some(roster), names.iter());
    let mut unknown = Vec::new();
    for (submission, name) in submissions.iter().zip(&names) {
        match owners(roster, name, download, assignment) {
            Ok((rows, upload)) => {
                rows.iter()
                    .for_each(|row| owned.entry(*row).or_default().push((submission, upload)));
            }
            Err(why) => {
                let flag = format!("{why}; rename it to the student's id, or correct the roster");
                unknown.push(Entry { flags: vec![flag], ..submission.entry() });
            }
        }
    }
    let known = roster.students.iter().map(|(row, student)| Entry {
        id: student.label.clone(),
        row: Some(*row),
        ..latest(student, &owned.remove(row).unwrap_or_default())
    });
    let (mut entries, mut taken) = (known.chain(unknown).collect::<Vec<_>>(), BTreeSet::new());
    for entry in &mut entries {
        entry.id = unique_id(&entry.id, &mut taken);
    }
    entries.sort_by(|a, b| a.id.cmp(&b.id));
    entries
}

/// Returns the text before the user name in Blackboard's file names. Both may contain underscores,
/// so this is the shortest prefix that identifies the most students.
fn assignment<'a>(roster: &Roster, names: &'a [String]) -> &'a str {
    let mut students = BTreeMap::<&str, BTreeSet<usize>>::new();
    let uploads = names.iter().flat_map(|name| uploads::parse(name));
    for Upload { owner, .. } in uploads.filter(|u| u.platform == Some(Platform::Blackboard)) {
        for (prefix, user) in owner.match_indices('_').map(|(at, _)| owner.split_at(at + 1)) {
            students.entry(prefix).or_default().extend(roster.find(user));
        }
    }
    students.into_iter().rev().max_by_key(|(_, rows)| rows.len()).map_or("", |(prefix, _)| prefix)
}

/// Returns the rows of the student or group that handed in a file.
fn owners<'a>(
    roster: &Roster,
    name: &'a str,
    download: Download,
    assignment: &str,
) -> Result<(Vec<usize>, Upload<'a>), &'static str> {
    const UNKNOWN: &str = "it is not in the roster";
    let one = |rows: Vec<usize>, upload| match rows.len() {
        0 => Err(UNKNOWN),
        1 => Ok((rows, upload)),
        _ => Err("its name fits several students of the roster"),
    };
    if let Some(upload) = download.read(name) {
        let Upload { owner, number, .. } = upload;
        let rows = if upload.platform == Some(Platform::Blackboard) {
            owner.strip_prefix(assignment).map(|user| roster.find(user)).unwrap_or_default()
        } else if roster.platform.is_some() {
            roster.rows(|student| student.number == number)
        } else {
            roster.find(owner)
        };
        return one(rows, upload);
    }
    // Try `alice-2`, then `alice`. Only a number may follow, because `alice-wu` is another person.
    let stem = archive_stem(name).or_else(|| Some(name.rsplit_once('.')?.0)).unwrap_or(name);
    let stem = if is_document(name) || archive_stem(name).is_some() { stem } else { name };
    let ends = stem.rmatch_indices([' ', '-', '_', '(']).map(|(at, _)| at);
    for (owner, suffix) in [stem.len()].into_iter().chain(ends).map(|at| stem.split_at(at)) {
        if numbers(suffix).is_none() {
            continue;
        }
        let group = fold(owner);
        let upload = Upload { suffix, file: name, ..Upload::default() };
        let rows = roster.find(owner);
        if !rows.is_empty() {
            return one(rows, upload);
        }
        let members = roster.rows(|student| !group.is_empty() && student.group == group);
        if !members.is_empty() {
            return Ok((members, upload));
        }
    }
    Err(UNKNOWN)
}

/// Returns the numbers in a suffix such as `-v1.2`, or `None` if it has other text.
fn numbers(suffix: &str) -> Option<Vec<u64>> {
    let suffix = fold(suffix);
    if suffix.is_empty() {
        return Some(vec![0]);
    }
    let digits = suffix.trim_start_matches("attempt").trim_start_matches('v');
    digits.split('-').map(|run| run.parse().ok()).collect()
}

fn is_document(name: &str) -> bool {
    [".rs", ".pdf", ".docx", ".txt", ".md"].iter().any(|ending| name.ends_with(ending))
}

/// Picks one folder or archive of the latest attempt, and the loose files of that attempt.
fn latest(student: &Student, all: &[(&Submission, Upload<'_>)]) -> Entry {
    let mut entry = Entry::default();
    let time = all.iter().map(|(_, upload)| upload.time).max();
    let mut attempt: Vec<_> = all.iter().filter(|(_, upload)| Some(upload.time) == time).collect();
    let order = |upload: &Upload<'_>| (upload.version, numbers(upload.suffix));
    attempt.sort_by_key(|(_, upload)| order(upload));
    let (mut packed, loose): (Vec<_>, Vec<_>) = attempt
        .into_iter()
        .partition(|(file, upload)| file.path.is_dir() || archive_stem(upload.file).is_some());
    let chosen: Vec<_> = loose.into_iter().chain(packed.pop()).collect();
    let Some((main, upload)) = chosen.last() else { return entry };
    entry.upload = main.name();
    entry.parts = chosen.iter().map(|(file, u)| (file.path.clone(), u.file.to_owned())).collect();
    let unused = all.iter().filter(|(file, _)| chosen.iter().all(|(used, _)| used != file));
    let unused: Vec<String> = unused.map(|(file, _)| file.name()).collect();
    if !unused.is_empty() {
        let choice = format!("{} was graded, and not {}", entry.upload, some(&unused));
        // Two archives from Canvas may also be two parts of one attempt.
        let tie = packed.last().is_some_and(|(_, other)| order(other) == order(upload));
        let mixed = all.iter().any(|(_, other)| other.platform != upload.platform);
        if tie || mixed || upload.platform == Some(Platform::Canvas) {
            entry.flags.push(format!("{choice}; remove the entries that should not count"));
        } else {
            entry.notes.push(format!("the latest attempt counts: {choice}"));
        }
    }
    if upload.late && student.late_days.is_none() {
        entry.notes.push("Canvas marks it as late; the grader deducted nothing".into());
    }
    entry
}
