//! Takes over what a grader before 0.1.27 has left in `target`.
//!
//! An upgrade is carried out by the grader of the *older* release. So the first command of this one
//! may find a journal in `target`, the old files that it still needs, and earlier backups. It
//! finishes the journal where it is, because undoing it brings back a grader that looks only there.
//! Then each folder moves to [`kept`] as a whole, with the marks of the steps that are done.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::Result;

use super::apply::UPGRADE;
use crate::model::base::BASE;
use crate::model::tree;
use crate::model::workspace::Workspace;
use crate::student::kept::{self, KEPT};
use crate::student::reset::BACKUPS;

/// The older graders' folder, relative to the root.
const SCRATCH: &str = "target/grade";

/// Returns the folder in which an older grader keeps this workspace's upgrade. If a link leads out
/// of the workspace, the folder's name says whose it is.
pub(super) fn former_folder(workspace: &Workspace) -> PathBuf {
    let folder = format!("{SCRATCH}/{UPGRADE}");
    match tree::first_link(&workspace.root, &folder) {
        None => workspace.root.join(folder),
        Some(_) => workspace.root.join(format!("{folder}-{}", workspace.id())),
    }
}

/// Brings the older grader's folders out of `target`. Returns the message for the student.
pub(crate) fn adopt(workspace: &Workspace) -> Result<String> {
    // The reference has no upgrades and no backups, but it may share a student's target folder.
    if !workspace.root.join(BASE).exists() {
        return Ok(String::new());
    }
    let last = former_folder(workspace);
    let mut own = Vec::from_iter(earlier_upgrades(&last).map(|folder| (folder, UPGRADE)));
    own.push((last, UPGRADE));
    if tree::first_link(&workspace.root, SCRATCH).is_none() {
        own.push((workspace.root.join(SCRATCH).join(BACKUPS), BACKUPS));
    }
    let mut has_adopted = false;
    for (from, name) in own.iter().filter(|(folder, _)| folder.is_dir()) {
        let to = kept::path(workspace, name);
        kept::set_aside(&to)?;
        kept::move_folder(from, &to)?;
        has_adopted = true;
    }

    // Other workspaces may need these folders, too. So they stay, and are copied once.
    let shared = workspace.scratch();
    let upgrades = [workspace.root.join(SCRATCH).join(UPGRADE), shared.join(UPGRADE)];
    let upgrade = upgrades.into_iter().find(|folder| belongs_to(workspace, folder));
    let backups = Some(shared.join(BACKUPS)).filter(|folder| folder.is_dir());
    for (from, name) in [(upgrade, UPGRADE), (backups, BACKUPS)] {
        let to = kept::path(workspace, name);
        if let Some(from) = from.filter(|_| !to.exists()) {
            kept::copy_folder(&from, &to)?;
            has_adopted = true;
        }
    }
    if !has_adopted {
        return Ok(String::new());
    }
    Ok(format!("The copies of your old files are now in {KEPT}, which cargo clean leaves alone.\n"))
}

/// Returns the folders that were set aside for the `last` one, the oldest first.
fn earlier_upgrades(last: &Path) -> impl Iterator<Item = PathBuf> + use<> {
    let entries = fs::read_dir(last.parent().unwrap_or(last)).into_iter().flatten().flatten();
    let numbered = |path: PathBuf| {
        let number: u32 = path.extension()?.to_str()?.parse().ok()?;
        (path.with_extension("") == last).then_some((number, path))
    };
    let mut found = Vec::from_iter(entries.filter_map(|entry| numbered(entry.path())));
    found.sort();
    found.into_iter().map(|(_, path)| path)
}

/// Returns true if the upgrade in a shared folder has installed this workspace's release. If that
/// also holds for a workspace around the folder, the upgrade is that one's.
fn belongs_to(workspace: &Workspace, folder: &Path) -> bool {
    let Ok(installed) = fs::read(folder.join("new").join(BASE)) else { return false };
    let has_it = |root: &Path| fs::read(root.join(BASE)).is_ok_and(|base| base == installed);
    let is_anothers = Workspace::find(folder)
        .is_ok_and(|around| around.root != workspace.root && has_it(&around.root));
    has_it(&workspace.root) && !is_anothers
}
