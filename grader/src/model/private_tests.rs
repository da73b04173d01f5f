//! Private tests: graded tests that an instructor adds, and that students do not get.
//!
//! They are ordinary tests in a suite's module named `private`. A class runs them, because its judges
//! are built in the instructor's clone. In a starter, that module has no tests.

use anyhow::{Result, bail};
use toml_edit::{DocumentMut, Item};

use crate::model::course::Course;
use crate::model::track;
use crate::model::tree::{self, Files};
use crate::model::workspace::COURSE;

const EMPTY: &str = "//! Your instructor grades with private tests, which a starter does not have.

pub(crate) fn tests<T>() -> Vec<T> {
    Vec::new()
}
";

/// Returns true for the name of a private test.
pub fn is_private(test: &str) -> bool {
    test.contains("::private::")
}

/// Returns true for a file that belongs to private tests.
pub fn is_source(path: &str) -> bool {
    let inner = path.split_once("suite/src/").map_or("", |(_, inner)| inner);
    inner.split('/').any(|name| name == "private" || name.starts_with("private."))
}

/// Removes the private tests, their weights, and their names in the track's lists.
///
/// # Errors
/// Another file names one of them.
pub fn leave_out(files: &mut Files, course: &Course) -> Result<()> {
    files.retain(|path, content| {
        let is_root = path.ends_with("/private.rs") || path.ends_with("/private/mod.rs");
        if is_source(path) {
            *content = EMPTY.into();
        }
        is_root || !is_source(path)
    });
    for path in [COURSE, track::FILE] {
        if let Some(text) = tree::text(files, path).ok().filter(|text| is_private(text)) {
            let mut document: DocumentMut = text.parse()?;
            remove_names(document.as_item_mut());
            files.insert(path.into(), document.to_string().into());
        }
    }
    let tests = course.stages.iter().flat_map(|stage| &stage.tests);
    for test in tests.filter(|test| is_private(&test.name)) {
        let names_it =
            |path: &&String| tree::text(files, path).is_ok_and(|t| t.contains(&test.name));
        if let Some(path) = files.keys().find(names_it) {
            bail!("{path} names the private test {}; remove the name there", test.name);
        }
    }
    Ok(())
}

fn remove_names(item: &mut Item) {
    if let Some(names) = item.as_array_mut() {
        names.retain(|name| !name.as_str().is_some_and(is_private));
    } else if let Some(tables) = item.as_array_of_tables_mut() {
        tables.retain(|test| !test.get("name").and_then(Item::as_str).is_some_and(is_private));
        tables
            .iter_mut()
            .flat_map(|table| table.iter_mut())
            .for_each(|(_, item)| remove_names(item));
    } else if let Some(table) = item.as_table_mut() {
        table.retain(|name, _| !is_private(name));
        table.iter_mut().for_each(|(_, item)| remove_names(item));
    }
}
