//! Replaces files atomically. The new file gets the permissions of the old one.
//!
//! Windows may refuse to rename over an open file, depending on its version and the file system. It
//! can rename the open file itself. So the old file is first moved aside. If a crash comes before
//! the new file has taken its name, [`recover`] moves the old file back.

use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::{fs, io};

/// Creates or replaces a small file, atomically and durably.
///
/// # Errors
/// Any error of the operating system. The file then has its old content or the new one.
pub fn replace_file(path: &Path, content: &[u8]) -> io::Result<()> {
    let new = path.with_extension("new");
    let mut file = create_like(&new, path)?;
    file.write_all(content)?;
    file.sync_all()?;
    fs::rename(&new, path)?;
    crate::engine::sync_dir(path.parent().unwrap_or(path))
}

/// Creates an empty file with the permissions and the owner of `old`, if that file exists.
pub(super) fn create_like(new: &Path, old: &Path) -> io::Result<fs::File> {
    let file = fs::File::create(new)?;
    let Ok(old) = old.metadata() else { return Ok(file) };
    #[cfg(unix)]
    {
        use std::os::unix::fs::{MetadataExt as _, fchown};
        // Only root may give a file away.
        let _ = fchown(&file, Some(old.uid()), Some(old.gid()));
    }
    // Some file systems have the same permissions for all files, and refuse to change them.
    if file.metadata()?.permissions() != old.permissions() {
        file.set_permissions(old.permissions())?;
    }
    Ok(file)
}

fn aside(path: &Path) -> PathBuf {
    path.with_extension("replaced")
}

/// Returns true if a database is at this path, or will be once
/// [`Engine::open`](crate::engine::Engine::open) has undone an interrupted shrink.
pub fn database_exists(path: &Path) -> bool {
    path.exists() || aside(path).exists()
}

/// Gives the file `new` the name `path`. After an error, the old file is still the database.
pub(super) fn rename_over(new: &Path, path: &Path) -> io::Result<()> {
    match fs::rename(new, path) {
        Err(_) if cfg!(windows) => rename_in_two_steps(new, path),
        renamed => renamed,
    }
}

fn rename_in_two_steps(new: &Path, path: &Path) -> io::Result<()> {
    fs::rename(path, aside(path))?;
    let renamed = fs::rename(new, path);
    // If this fails, the next start repeats it.
    let _ = recover(path);
    renamed
}

/// Removes the old file if the new one has its name, and moves it back otherwise.
pub(in crate::engine) fn recover(path: &Path) -> io::Result<()> {
    match (aside(path).exists(), path.exists()) {
        (false, _) => Ok(()),
        (true, true) => fs::remove_file(aside(path)),
        (true, false) => fs::rename(aside(path), path),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::engine::{Engine, Options};

    #[test]
    fn two_steps_leave_either_the_old_file_or_the_new_one() {
        let dir = tempfile::tempdir().unwrap();
        let (path, new) = (dir.path().join("kv.redb"), dir.path().join("kv.copy"));
        let left = || (fs::read_to_string(&path).unwrap(), fs::read_dir(&dir).unwrap().count());
        fs::write(&path, "old").unwrap();
        assert!(rename_in_two_steps(&new, &path).is_err());
        assert_eq!(left(), ("old".into(), 1));
        fs::write(&new, "new").unwrap();
        rename_in_two_steps(&new, &path).unwrap();
        assert_eq!(left(), ("new".into(), 1));
    }

    #[test]
    fn a_crash_between_the_steps_does_not_give_an_empty_database() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("kv.redb");
        assert!(!database_exists(&path));
        fs::write(aside(&path), "the old file").unwrap();
        assert!(database_exists(&path));
        assert!(Engine::open(dir.path(), "kv.redb", &Options::default()).is_err());
        assert_eq!(fs::read_to_string(&path).unwrap(), "the old file");
    }
}
