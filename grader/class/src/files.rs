//! Manages folders and files on disk: writes sources, copies warm target folders, and cleans up.
//!
//! Cargo uses modification times to decide what to build again. Here, one path contains the sources
//! of one student after another, and the compiled dependencies stay. So the times are set by rules.
//! A file gets an old time if the base has the same file, byte for byte. Any other file gets a new
//! time. A folder gets an old time if it contains the same names as in the base, because some build
//! scripts check that. So cargo uses the base's compiled code exactly where it is still valid.

use std::collections::BTreeSet;
use std::fs::{self, File, FileTimes};
use std::os::unix::fs::{MetadataExt, chown};
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use anyhow::{Context, Result};
use grader::model::tree::{self, Files};
use walkdir::WalkDir;

/// A time before any file was compiled, in seconds after 1970.
const OLD: Duration = Duration::from_secs(1_000_000_000);

/// The folders that every user can write.
const SHARED: [&str; 3] = ["/tmp", "/var/tmp", "/dev/shm"];

/// Makes `folder` contain exactly these files. Files that are identical in `base` get an old time.
///
/// # Errors
/// A file cannot be written.
pub fn lay(folder: &Path, files: &Files, base: &Files) -> Result<()> {
    tree::sync(folder, files)?;
    let (old, new) = (SystemTime::UNIX_EPOCH + OLD, SystemTime::now());
    let set = |path: &str, is_old: bool| {
        let (at, time) = (folder.join(path), if is_old { old } else { new });
        File::open(&at)
            .and_then(|file| file.set_times(FileTimes::new().set_modified(time)))
            .with_context(|| format!("the time of {} cannot be set", at.display()))
    };
    for (path, content) in files {
        set(path, base.get(path) == Some(content))?;
    }
    let came = files.keys().filter(|path| !base.contains_key(*path));
    let went = base.keys().filter(|path| !files.contains_key(*path));
    let changed: BTreeSet<&str> = came.chain(went).flat_map(|path| folders_of(path)).collect();
    let all: BTreeSet<&str> = files.keys().flat_map(|path| folders_of(path)).collect();
    all.into_iter().try_for_each(|path| set(path, !changed.contains(path)))
}

/// Returns all folders that contain a file, from the top down.
fn folders_of(path: &str) -> impl Iterator<Item = &str> {
    path.match_indices('/').map(|(at, _)| &path[..at])
}

/// Copies a folder with its times. `owner` becomes the owner of the copy.
///
/// # Errors
/// A file cannot be read or written.
pub(crate) fn copy(from: &Path, to: &Path, owner: Option<u32>) -> Result<()> {
    copy_below(from, to, owner)
        .with_context(|| format!("{} cannot be copied to {}", from.display(), to.display()))
}

fn copy_below(from: &Path, to: &Path, owner: Option<u32>) -> Result<()> {
    for entry in WalkDir::new(from) {
        let entry = entry?;
        let target = to.join(entry.path().strip_prefix(from)?);
        if entry.depth() == 0 || entry.file_type().is_dir() {
            fs::create_dir_all(&target)?;
        } else if entry.file_type().is_file() {
            fs::copy(entry.path(), &target)?;
            let time = entry.metadata()?.modified()?;
            File::open(&target)?.set_times(FileTimes::new().set_modified(time))?;
        } else {
            continue;
        }
        // Change the owner last, because afterwards the grader may no longer change a file.
        chown(&target, owner, owner)?;
    }
    Ok(())
}

/// Removes a folder with its content. A folder that does not exist is not an error.
///
/// # Errors
/// The folder cannot be removed.
pub fn remove(folder: &Path) -> Result<()> {
    match fs::remove_dir_all(folder) {
        Err(e) if e.kind() != std::io::ErrorKind::NotFound => {
            Err(e).with_context(|| format!("{} cannot be removed", folder.display()))
        }
        _ => Ok(()),
    }
}

/// Returns the entries of a folder that belong to a user.
fn owned_by(uid: u32, folder: &str) -> impl Iterator<Item = PathBuf> {
    let paths = fs::read_dir(folder).into_iter().flatten().flatten().map(|entry| entry.path());
    paths.filter(move |path| fs::symlink_metadata(path).is_ok_and(|found| found.uid() == uid))
}

/// Returns a process or file that [`sweep_user`] would remove.
pub(crate) fn property_of(uid: u32) -> Option<PathBuf> {
    ["/proc"].iter().chain(&SHARED).find_map(|folder| owned_by(uid, folder).next())
}

/// Ends all processes of the sandbox user, and removes its files from the folders that every user
/// can write. Needed for sandboxes without their own process ids and file systems.
pub fn sweep_user(uid: u32) {
    use rustix::process::{Pid, Signal, kill_process};
    // A process may start another one before it ends, so repeat this until none is left.
    for _ in 0..100 {
        let mut found = false;
        for process in owned_by(uid, "/proc") {
            let number = process.file_name().and_then(|name| name.to_str()?.parse().ok());
            if let Some(pid) = number.and_then(Pid::from_raw) {
                found |= kill_process(pid, Signal::KILL).is_ok();
            }
        }
        if !found {
            break;
        }
    }
    for path in SHARED.iter().flat_map(|folder| owned_by(uid, folder)) {
        let _ = if path.is_dir() { fs::remove_dir_all(&path) } else { fs::remove_file(&path) };
    }
}
