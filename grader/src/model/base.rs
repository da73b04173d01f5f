//! `grader/base.json`: a record of the files that were handed out, stored in the starter itself.
//!
//! Two commands need the original state of a file. `grade reset` restores the body of a hole, and
//! `grade upgrade` separates the student's changes from the course's. The record contains the full
//! text of files that students write in, and a checksum of every other file. A checksum is enough
//! to see whether the file was changed.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context, Result};
use serde::{Deserialize, Serialize};

use crate::model::cut;
use crate::model::holes;
use crate::model::tree::{self, Files};
use crate::model::workspace::Workspace;

/// The path of the record, relative to the root.
pub const BASE: &str = "grader/base.json";

/// The files that were handed out.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Base {
    /// The version of the course.
    pub course: String,
    /// The sources of the student packages.
    pub sources: BTreeMap<String, String>,
    /// The checksums (CRC-32) of all other files.
    pub others: BTreeMap<String, u32>,
    /// The sources with more of the course's code than `sources` has, without the student's changes.
    /// That is the code that an upgrade has kept from an earlier starter, and that of `take-raft`. A
    /// search for copies must not take it for the student's.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub inherited: BTreeMap<String, String>,
}

/// A function whose body was cut out.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CutBody {
    /// The file that contains it.
    pub file: String,
    /// `Type::name` or `name`.
    pub path: String,
    /// Its position among the functions with the same path in the file, from 0.
    pub nth: usize,
    /// The text between its braces.
    pub body: String,
}

impl Base {
    /// Creates the record of these files. `folders` are the folders of the student packages.
    pub fn of(course: &str, files: &Files, folders: &BTreeSet<String>) -> Self {
        let mut base = Base { course: course.to_owned(), ..Base::default() };
        for (path, content) in files {
            let source =
                folders.iter().any(|folder| tree::is_source(path, &format!("{folder}/src/")));
            match std::str::from_utf8(content) {
                Ok(text) if source => {
                    base.sources.insert(path.clone(), text.to_owned());
                }
                _ => {
                    base.others.insert(path.clone(), crc32fast::hash(content));
                }
            }
        }
        base
    }

    /// Reads the record of a workspace.
    ///
    /// # Errors
    /// The record does not exist or is damaged.
    pub fn read(workspace: &Workspace) -> Result<Self> {
        let text = workspace.read(BASE).context(
            "this workspace has no record of the original files, because it is the reference or older than this command",
        )?;
        serde_json::from_str(&text).with_context(|| {
            format!("{BASE} is damaged; restore it from git, or from the starter of this release")
        })
    }

    /// Returns the folders of all student packages. A starter with fewer stages has them too,
    /// although its course names only some.
    pub(crate) fn folders(&self) -> BTreeSet<String> {
        let folders = self.sources.keys().filter_map(|path| path.split_once("/src/"));
        folders.map(|(folder, _)| folder.to_owned()).collect()
    }

    /// Returns the checksum of a file that was handed out.
    pub(crate) fn checksum(&self, path: &str) -> Option<u32> {
        let of_source = self.sources.get(path).map(|text| crc32fast::hash(text.as_bytes()));
        of_source.or_else(|| self.others.get(path).copied())
    }

    /// The record as JSON.
    pub fn json(&self) -> String {
        serde_json::to_string_pretty(self).unwrap_or_default() + "\n"
    }

    /// The functions whose body is this hole. Helpers, fields and imports that belonged to the hole
    /// are not recorded.
    pub(crate) fn bodies(&self, id: &str) -> Vec<CutBody> {
        let mut bodies = Vec::new();
        for (file, text) in &self.sources {
            let mut calls = holes::calls(text);
            calls.retain(|(of, _)| of == id);
            if !calls.is_empty() {
                bodies.extend(bodies_at(file, text, calls.iter().map(|(_, line)| *line)));
            }
        }
        bodies
    }
}

/// Returns the functions around these lines of a file.
pub(crate) fn bodies_at(
    file: &str,
    text: &str,
    lines: impl Iterator<Item = usize>,
) -> Vec<CutBody> {
    let functions = cut::functions(text).unwrap_or_default();
    let body = |line| {
        let f = functions.iter().find(|f| f.open < line && line < f.close)?;
        let before = functions.iter().take_while(|other| other.body < f.body);
        Some(CutBody {
            file: file.to_owned(),
            path: f.path.clone(),
            nth: before.filter(|other| other.path == f.path).count(),
            body: text[f.body..f.end].to_owned(),
        })
    };
    lines.filter_map(body).collect()
}
