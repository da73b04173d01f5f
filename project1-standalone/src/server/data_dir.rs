//! The data directory. It is used by one process at a time, has all its files, and is in a known
//! format.
//!
//! A server that finds no database creates one. That is right on the first start. On a later start,
//! it would hide that the data is lost. In a replicated store it would also break Raft: with an
//! empty log, the store has forgotten its votes and the entries that it acknowledged. So the first
//! start writes the file `format` when it is complete, and every later start checks that all files
//! exist.
//!
//! | file | content |
//! |---|---|
//! | `lock` | empty; locked while a server uses the directory |
//! | `format` | one line, such as `store format 1` |
//!
//! # Order of a start
//!
//! 1. [`DataDir::open`] locks the directory, and refuses it if it is not usable.
//! 2. The server creates or opens its databases.
//! 3. [`DataDir::complete`] writes `format`.
//! 4. The server announces itself to others.
//!
//! After a crash before step 3, the directory has no `format`, and the next start completes the
//! first one. If a second server is started by mistake, it fails at step 1 and does not disturb the
//! first server.
//!
//! # Formats
//!
//! One number covers everything in the directory. It increases when an older program would misread
//! the files of a newer one. Directories of the first release have no `format` file, and their
//! content is format 1.

use std::fs::{self, File, TryLockError};
use std::io;
use std::path::{Path, PathBuf};

use crate::engine::{database_exists, replace_file};
use crate::{Error, Result};

/// The file that a complete first start writes.
const FORMAT_FILE: &str = "format";

const LOCK_FILE: &str = "lock";

/// The files and the format that a program expects in its data directory.
#[derive(Debug)]
pub struct Layout {
    /// The kind of data, as one word. It is the first word in `format`.
    pub holds: &'static str,
    /// The newest format that this program can read. [`DataDir::complete`] writes it.
    pub format: u32,
    /// The files and folders that every complete directory has.
    pub files: &'static [&'static str],
}

/// A data directory that only this process uses, until this value is dropped.
#[derive(Debug)]
pub struct DataDir {
    path: PathBuf,
    layout: &'static Layout,
    /// The number in the file `format`, or 0 if there is no such file.
    format: u32,
    // Closing the file releases the lock.
    _lock: Option<File>,
}

impl DataDir {
    /// Locks the directory `path`, and checks that it is new or complete. Creates the directory if
    /// it is missing.
    ///
    /// # Errors
    /// [`Error::NotADirectory`], [`Error::Unusable`], [`Error::InUse`], [`Error::OtherData`],
    /// [`Error::NewerFormat`], or [`Error::Corrupt`] if a file is missing or `format` cannot be
    /// read. The directory is then unchanged, except for an empty `lock` file.
    pub fn open(path: &Path, layout: &'static Layout) -> Result<DataDir> {
        if path.exists() && !path.is_dir() {
            return Err(Error::NotADirectory(path.to_owned()));
        }
        if path.starts_with("~") && !path.exists() {
            let why = io::Error::other("only a shell expands `~`, so write the full path");
            return Err(unusable(path, &why));
        }
        fs::create_dir_all(path).map_err(|e| unusable(path, &e))?;
        let lock = lock(path)?;
        let format = match fs::read(path.join(FORMAT_FILE)) {
            Ok(bytes) => Some(String::from_utf8_lossy(&bytes).into_owned()),
            Err(e) if e.kind() == io::ErrorKind::NotFound => None,
            Err(e) => return Err(unusable(&path.join(FORMAT_FILE), &e)),
        };
        let format = format.map_or(Ok(0), |text| check_format(path, layout, &text))?;
        let dir = DataDir { path: path.to_owned(), layout, format, _lock: lock };
        if dir.is_complete() {
            dir.require(layout.files)?;
        }
        Ok(dir)
    }

    /// Returns the path of the directory.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Returns true if a first start was completed here. A directory of the first release counts as
    /// complete only after [`DataDir::complete`].
    pub fn is_complete(&self) -> bool {
        self.format > 0
    }

    /// Checks that these files exist.
    ///
    /// # Errors
    /// [`Error::Corrupt`] names the first missing file.
    pub fn require(&self, files: &[&str]) -> Result<()> {
        match files.iter().map(|file| self.path.join(file)).find(|file| !database_exists(file)) {
            Some(missing) => Err(lost_file(&missing)),
            None => Ok(()),
        }
    }

    /// Durably records that the directory has all its files, and the layout's format. From then on,
    /// a missing file is an error.
    ///
    /// # Errors
    /// [`Error::Unusable`].
    pub fn complete(&mut self) -> Result<()> {
        self.complete_as(self.layout.format)
    }

    /// Works like [`DataDir::complete`], but raises the directory's format only to `format`. Give the
    /// lowest format that describes the content, so that older releases can still open it.
    ///
    /// # Errors
    /// [`Error::Unusable`].
    pub fn complete_as(&mut self, format: u32) -> Result<()> {
        if self.format >= format {
            return Ok(());
        }
        let line = format!("{} format {format}\n", self.layout.holds);
        let file = self.path.join(FORMAT_FILE);
        replace_file(&file, line.as_bytes()).map_err(|e| unusable(&file, &e))?;
        self.format = format;
        Ok(())
    }
}

/// Returns the error for a missing file that existed before.
pub fn lost_file(file: &Path) -> Error {
    let what = "it is missing, and its directory was in use before".into();
    Error::Corrupt { file: file.display().to_string(), what }
}

fn unusable(path: &Path, error: &io::Error) -> Error {
    Error::Unusable { path: path.to_owned(), what: error.to_string() }
}

fn lock(path: &Path) -> Result<Option<File>> {
    let name = path.join(LOCK_FILE);
    let file = File::options().write(true).create(true).truncate(false).open(&name);
    let file = file.map_err(|e| unusable(&name, &e))?;
    match file.try_lock() {
        Ok(()) => Ok(Some(file)),
        Err(TryLockError::WouldBlock) => Err(Error::InUse(path.to_owned())),
        // Some network file systems have no locks. The databases have locks of their own, which are
        // checked when they are opened.
        Err(TryLockError::Error(e)) if e.kind() == io::ErrorKind::Unsupported => Ok(None),
        Err(TryLockError::Error(e)) => Err(unusable(&name, &e)),
    }
}

/// Checks the line in `format` against the format that this program reads, and returns its number.
fn check_format(path: &Path, layout: &Layout, text: &str) -> Result<u32> {
    let line = text.trim_end().split_once(" format ");
    let Some((holds, Ok(found @ 1..))) = line.map(|(holds, n)| (holds, n.parse::<u32>())) else {
        let file = path.join(FORMAT_FILE).display().to_string();
        let what = format!("it has no line such as \"{} format 1\"", layout.holds);
        return Err(Error::Corrupt { file, what });
    };
    let path = path.to_owned();
    if holds != layout.holds {
        return Err(Error::OtherData { path, holds: holds.to_owned(), wanted: layout.holds });
    }
    if found > layout.format {
        return Err(Error::NewerFormat { path, found, newest: layout.format });
    }
    Ok(found)
}

#[cfg(test)]
mod tests {
    use super::*;

    const TOYS: Layout = Layout { holds: "toys", format: 2, files: &["bear", "ball"] };

    fn fill(path: &Path) {
        for file in TOYS.files {
            fs::write(path.join(file), "").expect("the file can be written");
        }
    }

    /// Creates a complete directory that no process uses.
    fn complete() -> tempfile::TempDir {
        let dir = tempfile::tempdir().expect("a directory can be created");
        let mut data = DataDir::open(dir.path(), &TOYS).expect("the directory is new");
        fill(dir.path());
        data.complete().expect("the file can be written");
        dir
    }

    fn refusal(path: &Path) -> String {
        DataDir::open(path, &TOYS).expect_err("the directory must be refused").to_string()
    }

    #[test]
    fn a_complete_directory_that_lacks_a_file_is_refused() {
        for file in TOYS.files {
            let dir = complete();
            DataDir::open(dir.path(), &TOYS).expect("no file is missing");
            let path = dir.path().join(file);
            fs::remove_file(&path).expect("the file exists");
            let said = refusal(dir.path());
            let expected = format!("{} is corrupt (it is missing", path.display());
            assert!(said.contains(&expected), "{said}");
            assert!(!path.exists(), "nothing is created in its place");
        }
    }

    #[test]
    fn an_interrupted_first_start_resumes() {
        let dir = tempfile::tempdir().expect("a directory can be created");
        drop(DataDir::open(dir.path(), &TOYS).expect("the directory is new"));
        fs::write(dir.path().join("bear"), "").expect("the file can be written");
        fs::write(dir.path().join("format.new"), "to").expect("the file can be written");
        let mut data = DataDir::open(dir.path(), &TOYS).expect("its first start was not complete");
        assert!(!data.is_complete());
        fill(dir.path());
        data.complete().expect("the file can be written");
        drop(data);
        assert!(DataDir::open(dir.path(), &TOYS).expect("no file is missing").is_complete());
    }

    #[test]
    fn a_directory_has_one_user() {
        let dir = complete();
        let first = DataDir::open(dir.path(), &TOYS).expect("no process uses the directory");
        let said = refusal(dir.path());
        assert!(said.contains("in use by another process"), "{said}");
        drop(first);
        DataDir::open(dir.path(), &TOYS).expect("no process uses the directory");
    }

    #[test]
    fn formats_that_this_program_does_not_read_are_refused_by_name() {
        let dir = complete();
        let path = dir.path().join(FORMAT_FILE);
        assert_eq!(fs::read_to_string(&path).expect("it is text"), "toys format 2\n");
        for (line, expected) in [
            (
                "toys format 3",
                "was written by format 3, this program reads formats up to 2: use a newer",
            ),
            ("tools format 1", "holds the data of a tools"),
            ("toys format 0", "has no line such as"),
            ("toys", "has no line such as"),
            ("", "has no line such as"),
        ] {
            fs::write(&path, line).expect("the file can be written");
            let said = refusal(dir.path());
            assert!(said.contains(expected), "{line:?}: {said}");
        }
        fs::write(&path, "toys format 1\n").expect("the file can be written");
        DataDir::open(dir.path(), &TOYS).expect("format 1 is read");
    }
}
