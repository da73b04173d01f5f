//! Gives each student the files that count: those of the latest attempt with code.
//!
//! Only names decide, because modification times change when files are copied. If the names leave a
//! doubt about a student's files, the student's row gets a flag. Such a row gets no number in the
//! written roster until a person has decided.

use std::collections::{BTreeMap, BTreeSet};
use std::mem::discriminant;
use std::path::Path;

use grader::model::given::abbreviate;

use super::Roster;
use super::matching::{Matcher, Reading};
use super::uploads::{self, Submitters};
use crate::inbox::{Entry, unique_id};
use crate::unpack::archive_stem;

const TRANSLATED_WORKSHEET: &str = "no file from Moodle fits a student; if the roster is Moodle's \
    worksheet in another language, export it in English";

/// An entry of the folder of submissions.
#[derive(Debug)]
pub(crate) struct File {
    /// The row that the file gets if it has no owner.
    pub entry: Entry,
    pub is_folder: bool,
}

impl File {
    /// Returns true for a document such as a report, and for a folder with only documents.
    fn is_document(&self) -> bool {
        let fits = |path: &Path| {
            let name = path.file_name().unwrap_or_default().to_string_lossy().to_lowercase();
            let endings = [".pdf", ".doc", ".docx", ".odt", ".md", ".txt", ".png", ".jpg"];
            !name.contains(".rs.") && endings.iter().any(|ending| name.ends_with(ending))
        };
        let path = &self.entry.parts[0].0;
        match self.is_folder {
            true => {
                path.read_dir().is_ok_and(|mut all| all.all(|e| e.is_ok_and(|e| fits(&e.path()))))
            }
            false => fits(path),
        }
    }
}

/// Returns a row for each student, and for each file without a student, sorted by id.
pub(crate) fn entries(roster: &Roster, files: &[File], submitters: &Submitters) -> Vec<Entry> {
    let names: Vec<&str> = files.iter().map(|file| file.entry.upload.as_str()).collect();
    let matcher = Matcher::new(roster, &names, submitters);
    let mut owned = BTreeMap::<usize, Vec<_>>::new();
    let mut possible = BTreeMap::<usize, BTreeSet<&str>>::new();
    let mut unknown = Vec::new();
    for (file, name) in files.iter().zip(&names) {
        match matcher.owner(name) {
            Ok(reading) => {
                for row in &reading.owner.rows {
                    owned.entry(*row).or_default().push((file, reading.clone()));
                }
            }
            Err(candidates) => {
                for row in candidates.iter().flat_map(|owner| &owner.rows) {
                    possible.entry(*row).or_default().insert(name);
                }
                let candidates: Vec<_> = candidates.iter().map(|o| roster.describe(o)).collect();
                unknown
                    .push(Entry { flags: vec![without_owner(&candidates)], ..file.entry.clone() });
            }
        }
    }
    // Only its English titles show that a table is Moodle's worksheet.
    let is_from_moodle = |entry: &Entry| uploads::moodle(&entry.upload).is_some();
    let has_match = owned.values().flatten().any(|(file, _)| is_from_moodle(&file.entry));
    if roster.platform.is_none() && !has_match {
        for entry in unknown.iter_mut().filter(|entry| is_from_moodle(entry)) {
            entry.flags.insert(0, TRANSLATED_WORKSHEET.into());
        }
    }
    let known = roster.students.iter().map(|(row, student)| {
        let mut entry = latest(&owned.remove(row).unwrap_or_default(), submitters);
        if let Some(names) = possible.remove(row) {
            let names = abbreviate(&Vec::from_iter(names));
            entry.flags.push(format!("{names} may be this student's work; rename or remove it"));
        }
        Entry { id: student.label.clone(), row: Some(*row), ..entry }
    });
    let (mut entries, mut taken) = (known.chain(unknown).collect::<Vec<_>>(), BTreeSet::new());
    for entry in &mut entries {
        entry.id = unique_id(&entry.id, &mut taken);
    }
    entries.sort_by(|a, b| a.id.cmp(&b.id));
    entries
}

fn without_owner(candidates: &[String]) -> String {
    match candidates {
        [] => {
            "it is not in the roster; rename it to the student's id, or correct the roster".into()
        }
        [one] => format!("its name only partly fits {one}; rename it to the student's id"),
        _ => format!(
            "its name fits {:.500}; rename it to a name, id or email address that only one student has, or to `group NAME`",
            candidates.join(" and ")
        ),
    }
}

/// Picks one folder or archive of the latest attempt, and the loose files of that attempt.
fn latest(all: &[(&File, Reading<'_>)], submitters: &Submitters) -> Entry {
    let last = all.iter().filter_map(|(_, reading)| reading.upload.time).max();
    let code = all.iter().filter(|(file, r)| r.upload.time.is_some() && !file.is_document());
    let time = code.filter_map(|(_, reading)| reading.upload.time).max().or(last);
    let mut attempt: Vec<_> = all.iter().filter(|(_, r)| r.upload.time == time).collect();
    attempt.sort_by_key(|(_, reading)| (reading.upload.version, &reading.order));
    let (mut older, loose): (Vec<_>, Vec<_>) = attempt
        .into_iter()
        .partition(|(file, r)| file.is_folder || archive_stem(r.upload.file).is_some());
    let chosen: Vec<_> = loose.into_iter().chain(older.pop()).collect();
    let Some((main, Reading { owner, upload, order })) = chosen.last() else {
        return Entry::default();
    };
    let part = |(file, reading): &&(&File, Reading<'_>)| {
        (file.entry.parts[0].0.clone(), reading.upload.file.to_owned())
    };
    let mut entry = Entry {
        upload: main.entry.upload.clone(),
        parts: chosen.iter().map(part).collect(),
        group: owner.group.clone(),
        time: time
            .map(|time| time.strftime("%F %T").to_string())
            .or_else(|| submitters.time(upload)),
        marked_late: upload.late,
        ..Entry::default()
    };
    let unused = all.iter().map(|(file, _)| &file.entry.upload);
    let unused: Vec<_> =
        unused.filter(|name| chosen.iter().all(|(used, _)| used.entry.upload != **name)).collect();
    let numbers = all.iter().map(|(_, other)| other.upload.number).filter(|n| !n.is_empty());
    // Two archives from a platform may also be two parts of one attempt.
    let unordered = older.iter().any(|(_, other)| {
        other.order == *order || discriminant(&other.order) != discriminant(order)
    });
    let mixed = all.iter().any(|(_, other)| {
        (other.upload.platform, other.upload.time.is_some(), &other.owner.rows)
            != (upload.platform, time.is_some(), &owner.rows)
    });
    if owner.group.is_empty() && numbers.collect::<BTreeSet<_>>().len() > 1 {
        let names: Vec<_> = all.iter().map(|(file, _)| &file.entry.upload).collect();
        let why = "have different ids, so they may come from several people";
        entry
            .flags
            .push(format!("{} {why}; remove those that should not count", abbreviate(&names)));
    } else if !unused.is_empty() && (unordered || mixed) {
        entry.flags.push(format!(
            "the names do not show whether {} is later than {}; remove the entries that should not count",
            entry.upload,
            abbreviate(&unused)
        ));
    } else if !unused.is_empty() {
        let choice = format!("{} was graded, and not {}", entry.upload, abbreviate(&unused));
        let which = if time == last { "" } else { " with code" };
        entry.notes.push(format!("the latest attempt{which} counts: {choice}"));
    }
    let times: BTreeSet<_> = all.iter().map(|(_, reading)| reading.upload.time).collect();
    entry.attempts = times.range(..=time).count() + older.len();
    entry
}
