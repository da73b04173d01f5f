//! Carries out the plan of an upgrade. New files are prepared first, and a journal makes the change
//! atomic.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use serde::{Deserialize, Serialize};

use super::{Plan, adopt};
use crate::model::tree;
use crate::model::workspace::Workspace;
use crate::student::kept;

/// The journal lists the remaining work. It exists until the upgrade is complete.
const JOURNAL: &str = "journal.json";

#[derive(Debug, Serialize, Deserialize)]
struct Journal {
    to: String,
    write: BTreeSet<String>,
    remove: BTreeSet<String>,
}

/// The folder of the last upgrade, among the [`kept`] ones.
pub(super) const UPGRADE: &str = "upgrade";

/// Returns the folder with the files that the last upgrade has replaced. It may not exist.
pub(crate) fn replaced(workspace: &Workspace) -> PathBuf {
    kept::path(workspace, UPGRADE).join("old")
}

/// Carries out a plan. Returns the folder with copies of the old files.
///
/// # Errors
/// A file cannot be read or written. In that case, the workspace is unchanged.
pub fn apply(workspace: &Workspace, plan: &Plan) -> Result<PathBuf> {
    prepare(workspace, plan)?;
    finish(workspace)?;
    Ok(replaced(workspace))
}

/// Writes the new files, copies of the old files, and the journal to `.grade`. The
/// workspace does not change.
///
/// # Errors
/// A file cannot be read or written.
pub fn prepare(workspace: &Workspace, plan: &Plan) -> Result<()> {
    let folder = kept::path(workspace, UPGRADE);
    // The last upgrade may have the only copy of a file that the student had changed.
    kept::set_aside(&folder)?;
    tree::write(&folder.join("new"), &workspace.keep_line_ends(plan.write.clone()))?;
    let touched = plan.write.keys().chain(&plan.remove);
    let mut old = tree::Files::new();
    for path in touched {
        if let Ok(content) = fs::read(workspace.root.join(path)) {
            old.insert(path.clone(), content);
        }
    }
    fs::create_dir_all(folder.join("old")).context("cannot keep the old files")?;
    tree::write(&folder.join("old"), &old)?;
    let journal = Journal {
        to: plan.to.clone(),
        write: plan.write.keys().cloned().collect(),
        remove: plan.remove.clone(),
    };
    let text = serde_json::to_vec_pretty(&journal)?;
    replace(&folder.join(JOURNAL), &text).context("cannot write the journal of the upgrade")
}

/// Completes a prepared upgrade. Returns the new version of the workspace, or `None` if no upgrade
/// was prepared.
///
/// # Errors
/// The journal is damaged. Or a file cannot be written; in that case, all changes are undone.
pub fn finish(workspace: &Workspace) -> Result<Option<String>> {
    let older = adopt::former_folder(workspace);
    let folder = if older.join(JOURNAL).exists() { older } else { kept::path(workspace, UPGRADE) };
    let Ok(text) = fs::read(folder.join(JOURNAL)) else { return Ok(None) };
    let journal: Journal = serde_json::from_slice(&text).with_context(|| {
        format!(
            "{} is damaged, so the last upgrade may be incomplete; remove that file, copy your \
             files back from {}, and upgrade again",
            folder.join(JOURNAL).display(),
            folder.join("old").display()
        )
    })?;
    keep_edits(workspace, &folder, &journal)?;
    let done = forward(workspace, &folder, &journal);
    if let Err(e) = done {
        back(workspace, &folder, &journal).with_context(|| {
            format!(
                "the upgrade failed, and its changes could not be undone; the old files are in {}",
                folder.join("old").display()
            )
        })?;
        fs::remove_file(folder.join(JOURNAL)).context("cannot remove the journal")?;
        return Err(e.context("the upgrade failed, and the workspace is unchanged"));
    }
    fs::remove_file(folder.join(JOURNAL)).context("cannot remove the journal")?;
    Ok(Some(journal.to))
}

/// Updates the copies of the files that the student has edited since an interruption.
fn keep_edits(workspace: &Workspace, folder: &Path, journal: &Journal) -> Result<()> {
    let mut edited = tree::Files::new();
    for path in journal.write.iter().chain(&journal.remove) {
        let Ok(now) = fs::read(workspace.root.join(path)) else { continue };
        let is_edited = match fs::read(folder.join("new").join(path)) {
            Ok(new) => new != now,
            Err(_) => journal.remove.contains(path),
        };
        if is_edited {
            edited.insert(path.clone(), now);
        }
    }
    tree::write(&folder.join("old"), &edited)
}

fn forward(workspace: &Workspace, folder: &Path, journal: &Journal) -> Result<()> {
    // Replace the grader last. Until then, the old grader still compiles and can complete the
    // upgrade.
    let (graders, others): (Vec<_>, Vec<_>) =
        journal.write.iter().partition(|path| path.starts_with("grader/src/"));
    for path in others.into_iter().chain(graders) {
        let content = fs::read(folder.join("new").join(path))
            .with_context(|| format!("cannot read the new {path}"))?;
        replace(&workspace.root.join(path), &content)?;
    }
    for path in &journal.remove {
        let path = workspace.root.join(path);
        if path.exists() {
            fs::remove_file(&path).with_context(|| format!("cannot remove {}", path.display()))?;
        }
    }
    Ok(())
}

fn back(workspace: &Workspace, folder: &Path, journal: &Journal) -> Result<()> {
    for path in journal.write.iter().chain(&journal.remove) {
        let (now, before) = (workspace.root.join(path), folder.join("old").join(path));
        match fs::read(&before) {
            Ok(content) if fs::read(&now).ok().as_ref() != Some(&content) => {
                replace(&now, &content)?
            }
            Ok(_) => {}
            Err(_) if now.exists() => {
                fs::remove_file(&now).with_context(|| format!("cannot remove {}", now.display()))?
            }
            Err(_) => {}
        }
    }
    Ok(())
}

/// Replaces a file with a single rename.
fn replace(path: &Path, content: &[u8]) -> Result<()> {
    let parent = path.parent().context("a file has a folder")?;
    fs::create_dir_all(parent).with_context(|| format!("cannot make {}", parent.display()))?;
    let mut name = path.file_name().unwrap_or_default().to_owned();
    name.push(".upgrade~");
    let beside = path.with_file_name(name);
    fs::write(&beside, content).with_context(|| format!("cannot write {}", path.display()))?;
    fs::rename(&beside, path).with_context(|| format!("cannot write {}", path.display()))
}
