//! The folder `.grade`, in which `reset` and `upgrade` keep what may be a student's only copy.
//!
//! It is outside `target`, because `cargo clean` deletes that. It is hidden, so neither `pack` nor a
//! class takes its files for a second submission.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};

use crate::model::workspace::Workspace;

/// The name of the folder, at the root of a workspace.
pub(crate) const KEPT: &str = ".grade";

/// Returns the path of an entry in that folder.
pub(crate) fn path(workspace: &Workspace, name: &str) -> PathBuf {
    workspace.root.join(KEPT).join(name)
}

/// Renames a folder to `FOLDER.1`, `FOLDER.2` and so on, if it exists.
pub(crate) fn set_aside(folder: &Path) -> Result<()> {
    if !folder.exists() {
        return Ok(());
    }
    let mut names = (1..=u32::MAX).map(|number| folder.with_extension(number.to_string()));
    let aside = names.find(|name| !name.exists()).unwrap_or_default();
    fs::rename(folder, aside).with_context(|| format!("cannot rename {}", folder.display()))
}

/// Moves a folder to a free name. After an interruption, at least one complete copy exists.
pub(crate) fn move_folder(from: &Path, to: &Path) -> Result<()> {
    let failed = || format!("cannot move {} to {}", from.display(), to.display());
    fs::create_dir_all(to.parent().unwrap_or(to)).with_context(failed)?;
    if fs::rename(from, to).is_ok() {
        return Ok(());
    }
    // `target` may be a link to another disk.
    copy_folder(from, to)?;
    // Half a folder must not keep the name, or the next command would take it for a whole one.
    let removed = from.with_file_name("moved~");
    let _ = fs::remove_dir_all(&removed);
    fs::rename(from, &removed).and_then(|()| fs::remove_dir_all(removed)).with_context(failed)
}

/// Copies a folder to a free name, which it gets only when it is complete.
pub(crate) fn copy_folder(from: &Path, to: &Path) -> Result<()> {
    let partial = to.with_file_name("copy~");
    let _ = fs::remove_dir_all(&partial);
    copy_below(from, &partial)
        .and_then(|()| fs::rename(&partial, to))
        .with_context(|| format!("cannot copy {} to {}", from.display(), to.display()))
}

fn copy_below(from: &Path, to: &Path) -> io::Result<()> {
    fs::create_dir_all(to)?;
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        let copy = to.join(entry.file_name());
        if entry.file_type()?.is_dir() {
            copy_below(&entry.path(), &copy)?;
        } else {
            fs::copy(entry.path(), copy)?;
        }
    }
    Ok(())
}
