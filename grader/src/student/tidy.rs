//! `cargo grade tidy [STAGE]`: turns the compiler's lints back on in finished crates.
//!
//! Removing the solutions leaves unused helpers and imports, so the crates of a starter allow them.
//! The attribute for this is at the root of the crate and applies to all its stages. It can be
//! removed when the required holes of the crate are written. The modules of the extra credit have
//! such an attribute of their own, which stays.

use anyhow::Result;

use crate::generate::packages::ALLOW;
use crate::model::course::{Course, Stage};
use crate::model::holes::{Holes, State};
use crate::model::tree::{self, Files};
use crate::model::workspace::Workspace;

/// Removes the attribute where possible. Returns a message for each crate.
///
/// # Errors
/// A stage is unknown, or a file cannot be read or written.
pub(crate) fn tidy(workspace: &Workspace, course: &Course, stages: &[&Stage]) -> Result<String> {
    let holes = Holes::find(workspace, course)?;
    let folders = workspace.student_folders(course)?;
    let (mut changed, mut text) = (Files::new(), String::new());
    for package in course.packages() {
        if !stages.iter().any(|stage| stage.package == package) {
            continue;
        }
        let of_crate = || course.stages.iter().filter(|stage| stage.package == package);
        // The warm-up has a crate of its own, and is not required.
        let is_optional = of_crate().all(|stage| stage.extra);
        let open: Vec<&str> = of_crate()
            .filter(|stage| is_optional || !stage.extra)
            .flat_map(|stage| &stage.holes)
            .filter(|hole| holes.state(&hole.id) == State::Unwritten)
            .map(|hole| hole.id.as_str())
            .collect();
        let root = format!("{}/src/lib.rs", folders[package]);
        let source = workspace.read(&root)?;
        let line = [format!("{ALLOW}\n\n"), format!("{ALLOW}\n")];
        let Some(line) = line.iter().find(|line| source.contains(*line)) else {
            text += &format!("{package}: its lints are on already.\n");
            continue;
        };
        if let [first, ..] = open[..] {
            text += &format!(
                "{package}: its lints stay off until its required holes are written. Unwritten: {}, next: {first}.\n",
                open.len()
            );
        } else {
            changed.insert(root.clone(), source.replacen(line, "", 1).into());
            text += &format!(
                "{package}: its lints are on again ({root}). To see their warnings, run cargo check -p {package}.\n"
            );
        }
    }
    tree::write(&workspace.root, &workspace.keep_line_ends(changed))?;
    Ok(text)
}
