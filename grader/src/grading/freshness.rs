//! Makes sure that a build is about the contents of this folder. The launcher uses this file, too.
//!
//! Cargo calls a crate *fresh* if none of its sources is newer than its last build. That is wrong
//! in two cases. A file may come back with an old time, after `mv`, `cp -p` or unpacking an archive.
//! And workspaces that share a target folder share their crates, so the last build may be another's.
//!
//! So each compiled crate gets a *record* beside it, with the checksums of its sources. If a fresh
//! crate does not fit its record, the sources that differ get a new time, and cargo runs
//! again. An ordinary edit never causes that, so editors do not see their files change.
//!
//! A crate that plain `cargo` has built lacks a record. In the workspace's own target folder, it
//! counts if no source has arrived since. In a shared one, it is built again. The crates in `grader`
//! always count then, because `cargo grade` has just built some of them in that way.

use std::fs::{self, File, Metadata};
use std::io;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use serde_json::Value;

/// The crates of the workspace that one cargo command has reported.
pub(crate) struct Build {
    started: SystemTime,
    crates: Vec<Crate>,
}

struct Crate {
    /// The root module. All files in its folder, and below, count as sources.
    root: PathBuf,
    output: PathBuf,
    is_fresh: bool,
}

struct Source {
    path: PathBuf,
    /// Its line in a record.
    line: String,
    modified: SystemTime,
    arrived: SystemTime,
}

/// Calls `cargo`, which builds and passes its messages to the [`Build`]. Calls it again if a crate
/// was out of date.
///
/// # Errors
/// `cargo` has failed, or the time of a source cannot be changed.
pub(crate) fn repeat<T, E: From<io::Error>>(
    mut cargo: impl FnMut(&mut Build) -> Result<T, E>,
) -> Result<T, E> {
    let mut once = || {
        let mut build = Build { started: SystemTime::now(), crates: Vec::new() };
        let built = cargo(&mut build)?;
        Ok::<_, E>((built, build.touch_stale_sources()?))
    };
    let (built, is_stale) = once()?;
    Ok(if is_stale { once()?.0 } else { built })
}

impl Build {
    /// Reads a line of cargo's JSON messages.
    pub(crate) fn read(&mut self, line: &[u8]) {
        let message: Value = serde_json::from_slice(line).unwrap_or_default();
        let is_ours = message["package_id"].as_str().is_some_and(|id| id.starts_with("path+"));
        if let Some(root) = message["target"]["src_path"].as_str()
            && let Some(output) = message["filenames"][0].as_str()
            && is_ours
            && message["target"]["kind"][0] != "custom-build"
        {
            let is_fresh = message["fresh"] == true;
            self.crates.push(Crate { root: root.into(), output: output.into(), is_fresh });
        }
    }

    /// Writes the records. Returns true if a crate is out of date, so that cargo must run again.
    fn touch_stale_sources(self) -> io::Result<bool> {
        let mut stale = Vec::new();
        for built in &self.crates {
            // Without its files, cargo builds the crate again anyway.
            stale.extend(built.check(self.started).unwrap_or_default());
        }
        for (path, built_at) in &stale {
            // The clock of a network drive may be ahead of ours.
            let time = SystemTime::now().max(*built_at + Duration::from_millis(1));
            // Windows needs the right to write, and Unix does not.
            let file = File::options().write(true).open(path).or_else(|_| File::open(path));
            file.and_then(|file| file.set_modified(time)).map_err(|error| {
                io::Error::other(format!(
                    "the last build of {} is out of date, and the file cannot get a new time: {error}\nRun cargo clean.",
                    path.display()
                ))
            })?;
        }
        Ok(!stale.is_empty())
    }
}

impl Crate {
    /// Returns the sources that the output may not contain, each with the output's time. If there
    /// are none, writes the record.
    fn check(&self, started: SystemTime) -> io::Result<Vec<(PathBuf, SystemTime)>> {
        let built_at = fs::metadata(&self.output)?.modified()?;
        let (head, file) = (format!("{built_at:?}\n"), self.output.with_extension("sources"));
        let record = fs::read_to_string(&file).ok().filter(|record| record.starts_with(&head));
        let folder = self.root.parent().unwrap_or(&self.root);
        let mut sources = Vec::new();
        collect(folder, folder, &mut sources)?;
        // Cargo has ignored a newer file, so the crate does not use it.
        sources.retain(|source| source.modified <= built_at);
        let is_stale = |source: &&Source| match &record {
            Some(record) => !record.contains(&source.line),
            None => source.arrived > built_at,
        };
        let stale = match (self.is_fresh, &record, self.origin()?) {
            (false, ..) | (true, None, Origin::Grader) => Vec::new(),
            (true, None, Origin::AnyWorkspace) => vec![self.root.clone()],
            _ => sources.iter().filter(is_stale).map(|source| source.path.clone()).collect(),
        };
        if stale.is_empty() && record.is_none() {
            // The compiler may have missed a change during the build.
            let lines = sources.iter().filter(|source| source.arrived < started);
            fs::write(file, head + &lines.map(|source| &*source.line).collect::<String>())?;
        }
        Ok(stale.into_iter().map(|path| (path, built_at)).collect())
    }

    fn origin(&self) -> io::Result<Origin> {
        // A scratch copy has links to the crates of its original.
        let (root, output) = (self.root.canonicalize()?, self.output.canonicalize()?);
        let workspace = root.ancestors().find(|folder| folder.join("grader/course.toml").is_file());
        Ok(match workspace {
            Some(workspace) if root.starts_with(workspace.join("grader")) => Origin::Grader,
            Some(workspace) if output.starts_with(workspace) => Origin::ThisWorkspace,
            _ => Origin::AnyWorkspace,
        })
    }
}

/// The sources from which a crate without a record may have been built.
enum Origin {
    /// Those of the folder `grader`, which are equal in all workspaces of one release.
    Grader,
    ThisWorkspace,
    AnyWorkspace,
}

fn collect(top: &Path, folder: &Path, sources: &mut Vec<Source>) -> io::Result<()> {
    // Editors keep copies and locks in hidden files, and any file may vanish meanwhile.
    for entry in fs::read_dir(folder)?.flatten() {
        let path = entry.path();
        if entry.file_name().as_encoded_bytes().starts_with(b".") {
            continue;
        }
        if entry.file_type()?.is_dir() {
            collect(top, &path, sources)?;
        } else if let Ok(about) = fs::metadata(&path)
            && let Some(content) = about.is_file().then(|| fs::read(&path).ok()).flatten()
        {
            let name = path.strip_prefix(top).unwrap_or(&path).display();
            let line = format!("{:08x} {name}\n", crc32fast::hash(&content));
            let (modified, arrived) = (about.modified()?, arrival(&about));
            sources.push(Source { path, line, modified, arrived });
        }
    }
    Ok(())
}

/// Returns the time at which a file got its content or its name. No program can set it back.
#[cfg(unix)]
fn arrival(file: &Metadata) -> SystemTime {
    use std::os::unix::fs::MetadataExt as _;
    let [seconds, nanos] = [file.ctime(), file.ctime_nsec()].map(i64::unsigned_abs);
    SystemTime::UNIX_EPOCH + Duration::from_secs(seconds) + Duration::from_nanos(nanos)
}

/// Returns the nearest equivalent on Windows: a copy is new there, but a moved file is not. So the
/// grader misses an old file that was moved over a source after plain `cargo` had built it.
#[cfg(not(unix))]
fn arrival(file: &Metadata) -> SystemTime {
    file.created().ok().max(file.modified().ok()).unwrap_or(SystemTime::UNIX_EPOCH)
}
