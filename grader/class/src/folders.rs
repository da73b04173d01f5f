//! Keeps a run from changing the instructor's own files, in the folders that options name.
//!
//! A report folder may hold other files, such as the secret or notes. But the reports have common
//! names, so a file with such a name is replaced only in a folder that already is a report. Scratch
//! files are removed all the time, so they get a folder of their own inside the one for `--work`.
//!
//! A new folder for grades, sources or keys is closed to other users, and git ignores it. An existing
//! one keeps its mode, because its owner may share it on purpose. New files in it are still private.

use std::fs::{self, DirBuilder};
use std::os::unix::fs::{DirBuilderExt, PermissionsExt};
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, bail};

use crate::gradebook::Gradebook;
use crate::{record, regrade};

/// The folder for scratch files, inside the folder that `--work` names.
const SCRATCH: &str = "tinykv-class";

/// The entries that every run writes in a report folder.
const REPORTS: [&str; 11] = [
    "submissions",
    "changes.csv",
    "class.csv",
    "class.json",
    "feedback.zip",
    "gradebook.json",
    "index.html",
    "junit.xml",
    "published.json",
    "rules.csv",
    "times.csv",
];
/// The entries that only some runs write.
const OPTIONAL_REPORTS: [&str; 3] = ["oral.csv", "roster.csv", "roster.xls"];

const GITIGNORE: &str = ".gitignore";

/// Returns true if the name is taken, even by a link that leads nowhere.
pub(crate) fn is_taken(path: &Path) -> bool {
    path.symlink_metadata().is_ok()
}

/// Checks that the reports for `book` would replace only earlier reports.
pub(crate) fn check_report(out: &Path, book: &Gradebook) -> Result<()> {
    regrade::check_readable(out)?;
    let mut names = Vec::new();
    // A folder can have records without saved decisions, if the instructor has removed those.
    let has_records = || record::load(out, |_| true).is_ok_and(|records| !records.is_empty());
    if !Gradebook::is_saved_in(out) && !has_records() {
        names.extend(REPORTS);
    }
    if book.roster_file() != Gradebook::load(out)?.roster_file() {
        names.extend(book.roster_file());
    }
    match names.iter().map(|name| out.join(name)).find(|path| is_taken(path)) {
        Some(path) => bail!(
            "{} is not part of a report, but the report needs that name; move it away, or name a new folder for the report",
            path.display()
        ),
        None => Ok(()),
    }
}

/// Returns a builder of folders that only their owner can enter.
pub(crate) fn private() -> DirBuilder {
    let mut builder = DirBuilder::new();
    builder.mode(0o700);
    builder
}

/// Creates a private folder unless it exists, and keeps its content out of git. If the folder
/// already has files, only the entries with these `names` are ignored.
pub(crate) fn make_private(folder: &Path, names: &[&str]) -> Result<()> {
    let failed = || format!("{} cannot be made", folder.display());
    // The folders above it reveal nothing, and the sandbox's user may have to pass through them.
    fs::create_dir_all(folder.parent().unwrap_or(folder)).with_context(failed)?;
    private().recursive(true).create(folder).with_context(failed)?;
    let list = folder.join(GITIGNORE);
    if is_taken(&list) {
        return Ok(());
    }
    if fs::read_dir(folder).with_context(failed)?.next().is_none() {
        return record::write(&list, "*\n");
    }
    let lines = names.iter().chain([&GITIGNORE]).map(|name| format!("/{name}\n"));
    record::write(&list, String::from_iter(lines))
}

/// Prepares a folder for the reports.
pub(crate) fn make_report(out: &Path) -> Result<()> {
    make_private(out, &[&REPORTS[..], &OPTIONAL_REPORTS].concat())
}

/// Closes an existing report folder to other users, unless they may need another file in it.
pub(crate) fn close_report(out: &Path) -> Result<()> {
    let failed = || format!("{} cannot be made private", out.display());
    if !out.exists() || out.metadata().with_context(failed)?.permissions().mode() & 0o077 == 0 {
        return Ok(());
    }
    for entry in fs::read_dir(out).with_context(failed)? {
        let name = entry.with_context(failed)?.file_name();
        if !REPORTS
            .iter()
            .chain(&OPTIONAL_REPORTS)
            .chain([&GITIGNORE])
            .any(|report| name == *report)
        {
            bail!(
                "submissions could read the report in {}, and that folder also has {name:?}, which others may need; set the folder to mode 700 yourself, or name a new one with --out",
                out.display()
            );
        }
    }
    fs::set_permissions(out, fs::Permissions::from_mode(0o700)).with_context(failed)
}

/// Returns the folder for scratch files inside `work`.
pub(crate) fn scratch_in(work: &Path) -> PathBuf {
    work.join(SCRATCH)
}

/// Creates a folder, whose path is absolute, and its missing parents. The sandbox's user may pass
/// through the new ones, whatever the umask is.
pub(crate) fn make_passable(folder: &Path) -> std::io::Result<()> {
    let missing = Vec::from_iter(folder.ancestors().take_while(|above| !is_taken(above)));
    fs::create_dir_all(folder)?;
    for new in missing {
        let mode = new.metadata()?.permissions().mode();
        fs::set_permissions(new, fs::Permissions::from_mode(mode | 0o011))?;
    }
    Ok(())
}

/// Creates a folder for scratch files. Other users may pass through it, but not list it.
pub(crate) fn make_scratch(place: &Path) -> Result<()> {
    let make = || -> std::io::Result<()> {
        make_passable(place)?;
        fs::set_permissions(place, fs::Permissions::from_mode(0o711))?;
        // The sandbox's user must also pass through the folder for `--work`, which `mktemp` makes
        // private. That reveals nothing if the folder has no other entry.
        if let Some(work) = place.parent().filter(|_| place.ends_with(SCRATCH)) {
            let mode = work.metadata()?.permissions().mode();
            if mode & 0o001 == 0 && fs::read_dir(work)?.count() == 1 {
                fs::set_permissions(work, fs::Permissions::from_mode(mode | 0o011))?;
            }
        }
        Ok(())
    };
    make().with_context(|| format!("{} cannot be made", place.display()))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn folder_with(file: &str, mode: u32) -> tempfile::TempDir {
        let folder = tempfile::tempdir().unwrap();
        fs::create_dir(folder.path().join(file)).unwrap();
        fs::set_permissions(&folder, fs::Permissions::from_mode(mode)).unwrap();
        folder
    }

    fn mode(folder: &tempfile::TempDir) -> u32 {
        folder.path().metadata().unwrap().permissions().mode() & 0o777
    }

    #[test]
    fn a_folder_with_other_files_keeps_its_mode() {
        for (file, is_closed, after) in [("submissions", true, 0o700), ("notes", false, 0o775)] {
            let out = folder_with(file, 0o775);
            assert_eq!(close_report(out.path()).is_ok(), is_closed);
            assert_eq!(mode(&out), after);
        }
        for (file, after) in [(SCRATCH, 0o711), ("notes", 0o700)] {
            let work = folder_with(file, 0o700);
            make_scratch(&scratch_in(work.path())).unwrap();
            assert_eq!(mode(&work), after);
        }
    }
}
