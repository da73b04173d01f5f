//! Reads the files of the zoo: `STAGE.toml`, which contains the bugs that a stage must catch, and
//! `*.patch`, which contains a header and a diff.
//!
//! `grader/zoo/README.md` describes both formats for authors.

use std::collections::BTreeMap;

use serde::Deserialize;
use toml_edit::{Document, Item};

use super::diff::Diff;
use super::{Bug, Edit, Patch, Wrong};
use crate::model::suggest::did_you_mean;

/// The content of a toml file.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Sheet {
    #[serde(default)]
    bug: Vec<Entry>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Entry {
    id: String,
    mistake: String,
    users: String,
    source: String,
    edit: Vec<Edit>,
}

fn wrong(line: usize, what: impl Into<String>) -> Wrong {
    Wrong { line, what: what.into(), mend: "grader/zoo/README.md describes the format".into() }
}

/// Parses the bugs of a stage. Returns each with its line.
///
/// # Errors
/// The first mistake in the file, with its line.
pub fn parse_stage(file: &str, stage: &str, text: &str) -> Result<Vec<(usize, Bug)>, Wrong> {
    let line = |at: usize| text[..at.min(text.len())].matches('\n').count() + 1;
    let sheet: Sheet = toml_edit::de::from_str(text).map_err(|e| {
        wrong(e.span().map_or(1, |span| line(span.start)), e.message().trim().to_owned())
    })?;
    let document = Document::parse(text).map_err(|e| {
        wrong(e.span().map_or(1, |span| line(span.start)), e.message().trim().to_owned())
    })?;
    let line_of =
        |item: Option<&Item>| item.and_then(Item::span).map_or(1, |span| line(span.start));
    let tables = document.get("bug").and_then(Item::as_array_of_tables);
    let mut bugs = Vec::new();
    for (table, entry) in tables.into_iter().flatten().zip(sheet.bug) {
        let at = line_of(table.get("id"));
        let Entry { id, mistake, users, source, mut edit } = entry;
        if !id.starts_with(&format!("{stage}-")) {
            return Err(wrong(
                at,
                format!(
                    "the id {id} does not begin with `{stage}-`, as the name of this file requires"
                ),
            ));
        }
        for (key, value) in [("mistake", &mistake), ("users", &users), ("source", &source)] {
            if value.trim().is_empty() {
                return Err(wrong(
                    line_of(table.get(key)),
                    format!("bug {id} has an empty `{key}`"),
                ));
            }
        }
        if edit.is_empty() {
            return Err(wrong(
                at,
                format!("bug {id} has no `[[bug.edit]]`, so it changes nothing"),
            ));
        }
        let edits = table.get("edit").and_then(Item::as_array_of_tables).into_iter().flatten();
        for (edit, table) in edit.iter_mut().zip(edits) {
            edit.line = line_of(table.get("find"));
        }
        let (stage, file) = (stage.to_owned(), file.to_owned());
        let patch = Patch::Edits(edit);
        bugs.push((at, Bug { id, stage, is_mutant: false, mistake, users, source, file, patch }));
    }
    Ok(bugs)
}

const KEYS: &[&str] = &["id", "stage", "mistake", "users", "source"];

/// Parses a `*.patch` file.
///
/// # Errors
/// The first mistake in the file, with its line.
pub(crate) fn parse_patch(file: &str, text: &str) -> Result<Bug, Wrong> {
    let mut header: BTreeMap<&str, String> = BTreeMap::new();
    let (mut last, mut bytes, mut diff_line) = (None, 0, 1);
    for (number, line) in (1..).zip(text.split_inclusive('\n')) {
        bytes += line.len();
        diff_line = number + 1;
        let line = line.trim_end();
        if line.is_empty() {
            break;
        }
        match (line.split_once(": "), last) {
            _ if line.starts_with("--- ") || line.starts_with("diff ") => {
                return Err(wrong(number, "there is no empty line before the diff"));
            }
            (_, Some(key)) if line.starts_with("  ") => {
                let value = header.entry(key).or_default();
                *value = format!("{value} {}", line.trim());
            }
            (Some((key, value)), _) if KEYS.contains(&key) => {
                header.insert(key, value.trim().to_owned());
                last = Some(key);
            }
            (Some((key, _)), _) => {
                let near = did_you_mean(key, KEYS.iter().copied());
                return Err(wrong(number, format!("`{key}` is not a key of the header{near}")));
            }
            _ => return Err(wrong(number, "this line of the header is not `key: value`")),
        }
    }
    let mut value = |key: &str| match header.remove(key) {
        Some(value) if !value.is_empty() => Ok(value),
        _ => Err(wrong(1, format!("the header has no `{key}`"))),
    };
    let bug = Bug {
        id: value("id")?,
        stage: value("stage")?,
        is_mutant: false,
        mistake: value("mistake")?,
        users: value("users")?,
        source: value("source")?,
        file: file.to_owned(),
        patch: Patch::Diff(Diff::parse(&text[bytes..], diff_line)?),
    };
    let name = file.rsplit('/').next().unwrap_or(file);
    if !name.starts_with(&format!("{}-", bug.id)) || !bug.id.starts_with(&format!("{}-", bug.stage))
    {
        let what =
            format!("id {}, stage {} and the file name {name} do not match", bug.id, bug.stage);
        return Err(wrong(1, what));
    }
    Ok(bug)
}
