//! Cuts the solutions out of a whole package, and adds the module that the cut code calls.

use anyhow::{Result, bail};

use crate::model::base::Base;
use crate::model::course::Course;
use crate::model::cut::{self, Cut};
use crate::model::markers;
use crate::model::tree::{self, Files};
use crate::model::workspace::Workspace;
use crate::model::{guides, track};

/// Attributes for cut code, whose imports and helpers may be unused. `grade tidy` removes them.
pub const ALLOW: &str = "#![allow(dead_code, unused_imports)] // until the holes are written";

/// The lines that make `hole` available in the crate's root. They stay when no call is left,
/// because `grade reset` may restore one.
const HOLE_MODULE: &str = "mod hole;\n#[allow(unused_imports)]\npub(crate) use hole::hole;\n";

const HOLE: &str = include_str!("templates/hole.rs");

/// Cuts the `wanted` holes out of the sources of one package. Returns the number of their blocks.
/// If it is 0, the package stays unchanged.
///
/// # Errors
/// Some markers are wrong. The error lists all of them.
pub fn cut_package(
    files: &mut Files,
    folder: &str,
    how: Cut,
    wanted: &dyn Fn(&str) -> bool,
) -> Result<usize> {
    let source = format!("{folder}/src/");
    // The small Raft is one design, so no part of it compiles alone.
    let wanted = &|id: &str| wanted(if folder == track::FOLDER { "2AA.terms" } else { id });
    let paths: Vec<String> =
        files.keys().filter(|p| tree::is_source(p, &source)).cloned().collect();
    let (mut blocks, mut wrong) = (0, Vec::new());
    for path in paths {
        let text = tree::text(files, &path)?;
        if !text.lines().any(|line| markers::begin(line).is_some() || markers::end(line)) {
            continue;
        }
        blocks += text.lines().filter_map(markers::begin).filter(|id| wanted(id)).count();
        match cut::cut_some(text, how, wanted) {
            Ok(text) => {
                files.insert(path, text.into());
            }
            Err(errors) => {
                wrong.extend(errors.iter().map(|e| format!("{path}:{}: {}", e.line, e.what)));
            }
        }
    }
    if !wrong.is_empty() {
        bail!("these markers are wrong:\n{}\n`cargo grade check` lists more.", wrong.join("\n"));
    }
    if blocks > 0 {
        let root = format!("{source}lib.rs");
        let (prelude, module) = match how {
            Cut::Starter => (format!("{ALLOW}\n\n{HOLE_MODULE}"), HOLE),
            Cut::Gate => ("mod hole;\n".to_owned(), include_str!("templates/gate.rs")),
        };
        let text = with_prelude(tree::text(files, &root)?, &prelude);
        files.insert(root, text.into());
        files.insert(format!("{source}hole.rs"), module.into());
    }
    Ok(blocks)
}

/// Adds the guides of the holes that are cut. Unless `is_guided`, only the first stages get theirs.
///
/// # Errors
/// A guide cannot be read, or does not fit its hole.
pub fn show_guides(
    workspace: &Workspace,
    course: &Course,
    files: &mut Files,
    is_guided: bool,
    is_cut: &dyn Fn(&str) -> bool,
) -> Result<()> {
    for stage in course.stages.iter().filter(|s| is_guided || guides::are_in_every_starter(&s.id)) {
        for guide in guides::read(workspace, stage)? {
            if let Some(hole) = stage.holes.iter().find(|h| h.id == guide.hole && is_cut(&h.id)) {
                guide.show_in(hole, files)?;
            }
        }
    }
    Ok(())
}

/// Returns the sources of the student packages as a starter has them. A workspace that is a starter
/// has them in its record.
///
/// # Errors
/// A file cannot be read, or some markers are wrong.
pub fn starter_sources(workspace: &Workspace, course: &Course) -> Result<Files> {
    let record = Base::read(workspace).or_else(|_| {
        let mut files = tree::read_course(&workspace.root)?;
        let folders = workspace.student_folders(course)?;
        let mut blocks = 0;
        for folder in folders.values() {
            blocks += cut_package(&mut files, folder, Cut::Starter, &|_| true)?;
        }
        show_guides(workspace, course, &mut files, false, &|_| blocks > 0)?;
        anyhow::Ok(Base::of(&course.version, &files, &folders.into_values().collect()))
    })?;
    Ok(record.sources.into_iter().map(|(path, text)| (path, text.into())).collect())
}

/// Inserts lines after the crate's inner documentation and attributes, where its items begin.
fn with_prelude(text: &str, prelude: &str) -> String {
    let (mut at, mut end, mut in_attribute) = (0, 0, false);
    for line in text.split_inclusive('\n') {
        at += line.len();
        let trimmed = line.trim();
        if in_attribute || trimmed.starts_with("#![") {
            in_attribute = !trimmed.contains(']');
            end = at;
        } else if trimmed.starts_with("//!") {
            end = at;
        } else if !trimmed.is_empty() && !trimmed.starts_with("//") {
            break;
        }
    }
    let (head, tail) = text.split_at(end);
    let gap = if head.is_empty() { "" } else { "\n" };
    format!("{head}{gap}{prelude}{tail}")
}
