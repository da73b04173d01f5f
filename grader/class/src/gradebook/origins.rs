//! Remembers the files from which the saved roster and tables of points were read.
//!
//! The saved rows are the truth, and a file counts only when a command names it: by now it may hold
//! the rows of the next assignment. But it may also hold a correction, so a file that differs from
//! its saved rows stops the run. A file that is gone does not.
//!
//! The paths are absolute in memory, and relative to the report folder on disk. So an assignment's
//! folder can move, and `merge` can write its report anywhere.

use std::path::{Component, Path, PathBuf};

use grader::model::given::abbreviate;
use serde::{Deserialize, Serialize};

use super::manual::{self, Kind, Manual};
use super::typed::TypedRow;
use super::{Gradebook, Options};
use crate::roster::columns;
use crate::roster::sheet::Sheet;

/// The file of a saved table.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct Origin {
    kind: Kind,
    /// The name that the table's rows have in [`Manual::table`].
    table: String,
    #[serde(flatten)]
    file: InputFile,
}

/// A file that a command has named.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct InputFile {
    path: PathBuf,
    /// True if this command names the file.
    #[serde(skip)]
    is_passed: bool,
}

impl InputFile {
    fn passed(path: &Path) -> Self {
        // A pipe has no real path.
        InputFile { path: path.canonicalize().unwrap_or(path.to_owned()), is_passed: true }
    }

    /// Returns true if the file still exists, but this command does not name it.
    fn is_left_out(&self) -> bool {
        !self.is_passed && self.path.is_file()
    }

    /// Makes the path relative to `folder`, which is a real path.
    pub(crate) fn leave(&mut self, folder: &Path) {
        for (steps, ancestor) in folder.ancestors().enumerate() {
            if let Ok(rest) = self.path.strip_prefix(ancestor) {
                // JSON has no place for other bytes than UTF-8.
                self.path = ("../".repeat(steps) + &rest.to_string_lossy()).into();
                return;
            }
        }
    }

    /// Undoes [`InputFile::leave`].
    pub(crate) fn enter(&mut self, folder: &Path) {
        let mut path = folder.to_owned();
        for part in self.path.components() {
            match part {
                Component::ParentDir => drop(path.pop()),
                part => path.push(part),
            }
        }
        self.path = path;
    }
}

impl Gradebook {
    /// Notes the files that a command names. Their rows must be in the rules already.
    pub(super) fn note_origins(&mut self, options: &Options) {
        if let Some(path) = &options.roster {
            self.roster_origin = Some(InputFile::passed(path));
        }
        let origin =
            |kind, table, path: &Path| Origin { kind, table, file: InputFile::passed(path) };
        let overrides = options.overrides.iter();
        let overrides = overrides.map(|path| origin(Kind::Override, manual::file_name(path), path));
        let tables = self.rules.tables.iter().zip(&options.additions);
        let tables = tables.map(|(table, path)| origin(Kind::Addition, table.name.clone(), path));
        let passed: Vec<Origin> = overrides.chain(tables).collect();
        self.origins.retain(|old| passed.iter().all(|new| new.kind != old.kind));
        self.origins.extend(passed);
        self.origins.sort_by_key(|origin| origin.kind);
    }

    /// Returns the file of a saved table.
    pub(super) fn origin(&self, kind: Kind, table: &str) -> Option<&Origin> {
        self.origins.iter().find(|origin| origin.kind == kind && origin.table == table)
    }

    /// Returns true if a saved table was read from this file.
    pub(super) fn has_table_from(&self, path: &Path) -> bool {
        let path = InputFile::passed(path).path;
        self.origins.iter().any(|origin| origin.file.path == path)
    }

    /// Returns the files of the roster and the saved tables, and those with rows of unlisted students.
    pub(super) fn input_files(&mut self) -> impl Iterator<Item = &mut InputFile> {
        let rows = self.unlisted.values_mut().flat_map(|typed| &mut typed.rows);
        let tables = rows.filter_map(|row| row.origin.as_mut()).chain(&mut self.origins);
        tables.map(|origin| &mut origin.file).chain(&mut self.roster_origin)
    }

    /// Returns true if this command may drop a row: it names the row's file, or only empty tables.
    pub(super) fn may_drop(&self, old: &TypedRow) -> bool {
        let is_its_file = |new: &Origin| match &old.origin {
            Some(origin) => new.file.path == origin.file.path,
            // Earlier releases saved only the name. The tables of all exams have the same one.
            None => !old.is_exam && new.file.path.ends_with(&old.row.table),
        };
        let mut passed =
            self.origins.iter().filter(|new| new.file.is_passed && new.kind == old.kind);
        passed.any(|new| self.rules.rows(old.kind).is_empty() || is_its_file(new))
    }

    /// Returns a reason to stop for each file that this command does not name, and that has other
    /// rows than the saved ones.
    pub(super) fn edited_files(&self) -> Vec<String> {
        let unnamed = self.origins.iter().filter(|old| old.file.is_left_out());
        let stop = |origin: &Origin| {
            let how = match origin.kind {
                Kind::Override => "--override",
                Kind::Addition => "--add, beside your other tables",
            };
            Some(format!(
                "{} has changed since it was passed: {}. If it is still about this assignment, pass it again with {how}. To go on with the saved rows instead, rename the file",
                origin.file.path.display(),
                self.edits(origin)?
            ))
        };
        unnamed.filter_map(stop).chain(self.edited_roster()).collect()
    }

    fn edited_roster(&self) -> Option<String> {
        let file = self.roster_origin.as_ref().filter(|file| file.is_left_out())?;
        let saved = self.rules.roster.as_ref()?;
        let present = Sheet::read(&file.path, &columns::titles());
        let is_same = present.is_ok_and(|now| now.header == saved.header && now.rows == saved.rows);
        (!is_same).then(|| format!(
            "{} has changed since it was passed. If it is still about this assignment, pass it again with --roster. To go on with the saved roster instead, rename the file",
            file.path.display()
        ))
    }

    /// Describes how a file differs from its saved rows, if it does.
    fn edits(&self, origin: &Origin) -> Option<String> {
        let Ok(present) = manual::read(&origin.file.path, origin.kind) else {
            return Some("it is no longer a valid table".into());
        };
        let line = |row: &Manual| format!("{} for {}", row.text(), row.name());
        let saved = self.rules.rows(origin.kind).iter().filter(|row| row.table == origin.table);
        let saved: Vec<String> = saved.map(line).collect();
        let present: Vec<String> = present.iter().map(line).collect();
        let mut edits = Vec::new();
        for (verb, these, those) in [("now has", &present, &saved), ("lacks", &saved, &present)] {
            let rows: Vec<&String> = these.iter().filter(|row| !those.contains(row)).collect();
            edits.extend((!rows.is_empty()).then(|| format!("it {verb} {}", abbreviate(&rows))));
        }
        (!edits.is_empty()).then(|| edits.join(", and "))
    }
}
