//! Finds the exams in the folders beside a new one, so that it asks other questions.
//!
//! Only the questions "What breaks?" come from a pool. The others are drawn anew from each secret.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use grader::model::given::abbreviate;

use super::printed::{RECORD, Record};
use crate::text::printable;

/// The exams beside a new one.
#[derive(Default)]
pub(super) struct Neighbours {
    /// The names of the folders whose exams have such questions.
    names: BTreeSet<String>,
    /// The names of the folders whose records cannot be read.
    unread: BTreeSet<String>,
    /// The titles of their questions.
    pub titles: BTreeSet<String>,
}

impl Neighbours {
    /// Reads the records beside `folder`, which exists and has no record yet.
    pub(crate) fn of(folder: &Path) -> Self {
        let mut found = Neighbours::default();
        for entry in fs::read_dir(folder.join("..")).into_iter().flatten().flatten() {
            if !entry.path().join(RECORD).is_file() {
                continue;
            }
            let name = printable(&entry.file_name().to_string_lossy());
            let Ok(Some(record)) = Record::read(&entry.path()) else {
                found.unread.insert(name);
                continue;
            };
            found.names.extend(record.change_titles().next().map(|_| name));
            found.titles.extend(record.change_titles().cloned());
        }
        found
    }

    /// Returns the lines that say how the `new` exam relates to these.
    pub(crate) fn describe(&self, new: &Record) -> String {
        let mut text = String::new();
        let repeated = new.change_titles().filter(|title| self.titles.contains(*title));
        let repeated = Vec::from_iter(repeated.map(|title| format!("{title:?}")));
        let names = abbreviate(&Vec::from_iter(&self.names));
        if !repeated.is_empty() {
            let repeated = repeated.join(", ");
            text += &format!(
                "Too few questions are left beside those of {names}, so this exam repeats: {repeated}\n"
            );
        } else if !self.names.is_empty() {
            text += &format!("This exam repeats no question of the exams beside it: {names}\n");
        }
        for name in &self.unread {
            text += &format!("{name}/{RECORD} cannot be read, so its questions may be repeated.\n");
        }
        text
    }
}
