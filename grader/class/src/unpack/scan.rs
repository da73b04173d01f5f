//! Collects the relevant files of a submission from its folders and archives, within limits.
//! The first bytes of an archive decide its format, because students rename files.

use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::{self, BufReader, Read, Seek};
use std::path::Path;

use grader::generate::submission::LARGEST;
use grader::model::base::BASE;
use grader::model::workspace::COURSE;
use zip::CompressionMethod::{Deflate64, Deflated, Stored};
use zip::result::ZipError;

use super::streams::{self, Streams};
use super::{Layout, Part, archive_stem, is_clutter};

/// The maximum number of files outside of skipped folders.
const ENTRIES: usize = 50_000;
/// The maximum number of archives that are opened.
const ARCHIVES: usize = 20;
/// The number of bytes that every submission may unpack to.
const UNPACKED: u64 = 256 << 20;
/// A large archive may unpack to this multiple of its size. A tar file has no index, so its
/// `target` folder must be unpacked to be skipped.
const RATIO: u64 = 10;
/// The number of unpacked bytes that no submission may exceed.
const UNPACKED_AT_MOST: u64 = 8 << 30;
/// The maximum size of all collected files, in bytes. They include tests and copies.
const COLLECTED: usize = 48 << 20;
/// The maximum size of the starter's record of original files, in bytes.
const RECORD: u64 = 8 << 20;
/// The maximum length of a path, in bytes. Longer ones are skipped.
const PATH: usize = 1_000;
/// The maximum size of the headers of one entry in a tar file, in bytes.
const HEADERS: u64 = 1 << 20;
/// The maximum size of the index of a zip file, in bytes. It is loaded as a whole.
const INDEX: u64 = 32 << 20;

/// The files of a submission, by their paths in it.
pub(super) struct Scan<'a> {
    /// Rust files, manifests, records and wanted files. An error refuses the submission only if the
    /// file counts.
    pub files: BTreeMap<String, Result<Vec<u8>, String>>,
    /// The paths of all other files.
    pub others: BTreeSet<String>,
    /// The paths of the archives that were nested too deeply to be opened.
    pub closed: Vec<String>,
    layout: &'a Layout,
    /// The paths of other files to collect.
    wanted: &'a BTreeSet<String>,
    entries: usize,
    archives: usize,
    collected: usize,
    unpacked: u64,
    allowed: u64,
}

/// The treatment of a file.
enum Action {
    Collect,
    Open,
}

impl<'a> Scan<'a> {
    /// Scans the parts of a submission. Opens archives inside them down to `depth`.
    pub(crate) fn of(
        parts: &[Part],
        layout: &'a Layout,
        wanted: &'a BTreeSet<String>,
        depth: usize,
    ) -> Result<Self, String> {
        let mut scan = Scan {
            files: BTreeMap::new(),
            others: BTreeSet::new(),
            closed: Vec::new(),
            layout,
            wanted,
            entries: 0,
            archives: 0,
            collected: 0,
            unpacked: 0,
            allowed: UNPACKED,
        };
        for (path, name) in parts {
            let kind = fs::symlink_metadata(path).map_err(|e| unreadable(name, &e))?.file_type();
            if kind.is_dir() {
                scan.folder(path, "", depth)?;
            } else if !kind.is_file() {
                return Err(link(name));
            } else if archive_stem(name).is_some() || parts.len() == 1 && !name.contains('.') {
                let file = scan.open(path, name)?;
                scan.archive(file, name, "", depth)?;
            } else {
                scan.file(path, name, true, 0)?;
            }
        }
        Ok(scan)
    }

    fn open(&mut self, path: &Path, name: &str) -> Result<File, String> {
        let file = File::open(path).map_err(|e| unreadable(name, &e))?;
        let size = file.metadata().map_err(|e| unreadable(name, &e))?.len();
        self.allowed = size.saturating_mul(RATIO).clamp(self.allowed, UNPACKED_AT_MOST);
        Ok(file)
    }

    /// Returns true for hidden files, build output and vendored crates.
    fn skips(&self, path: &str) -> bool {
        let mut end = 0;
        path.len() > PATH
            || path.split('/').any(|name| {
                end += name.len() + 1;
                // Inside a source folder, these are names of modules.
                let generated = ["target", "vendor"].contains(&name)
                    && self.layout.split(&path[..end - 1]).is_none();
                generated || is_clutter(name)
            })
    }

    fn action(
        &mut self,
        path: &str,
        regular: bool,
        depth: usize,
    ) -> Result<Option<Action>, String> {
        if self.skips(path) {
            return Ok(None);
        }
        self.entries += 1;
        if self.entries > ENTRIES {
            return Err(format!(
                "it has more than {ENTRIES} files; please hand in only the project folders"
            ));
        }
        let lower = path.to_ascii_lowercase();
        let wanted = [".rs", ".rs.txt", "cargo.toml", BASE, COURSE];
        if wanted.iter().any(|ending| lower.ends_with(ending)) || self.wanted.contains(path) {
            if regular {
                return Ok(Some(Action::Collect));
            }
            // Reading a pipe might never end, and a link may lead anywhere.
            self.files.insert(path.to_owned(), Err(link(path)));
            return Ok(None);
        }
        if !regular && self.layout.leads_to_sources(path) {
            return Err(link(path));
        }
        if regular && archive_stem(path).is_some() {
            if depth > 0 {
                return Ok(Some(Action::Open));
            }
            self.closed.push(path.to_owned());
        }
        self.others.insert(path.to_owned());
        Ok(None)
    }

    fn folder(&mut self, folder: &Path, prefix: &str, depth: usize) -> Result<(), String> {
        let failed = |e: io::Error| unreadable(&format!("the folder ./{prefix}"), &e);
        let mut entries: Vec<_> =
            fs::read_dir(folder).map_err(failed)?.collect::<Result<_, _>>().map_err(failed)?;
        entries.sort_by_key(fs::DirEntry::file_name);
        for entry in entries {
            let kind = entry.file_type().map_err(failed)?;
            let path = join(prefix, &entry.file_name().to_string_lossy())?;
            if !kind.is_dir() {
                self.file(&entry.path(), &path, kind.is_file(), depth)?;
            } else if !self.skips(&path) {
                self.folder(&entry.path(), &format!("{path}/"), depth)?;
            }
        }
        Ok(())
    }

    fn file(&mut self, at: &Path, path: &str, regular: bool, depth: usize) -> Result<(), String> {
        let Some(action) = self.action(path, regular, depth)? else { return Ok(()) };
        let mut file = self.open(at, path)?;
        match action {
            Action::Collect => self.collect(path, &mut file),
            Action::Open => self.archive(file, path, &format!("{path}/"), depth - 1),
        }
    }

    fn collect(&mut self, path: &str, content: &mut dyn Read) -> Result<(), String> {
        let limit = if path.ends_with(BASE) { RECORD } else { LARGEST };
        let mut bytes = Vec::new();
        content.take(limit + 1).read_to_end(&mut bytes).map_err(|_| damaged(path))?;
        self.collected += bytes.len();
        if self.collected > COLLECTED {
            return Err(format!(
                "it has more than {} MiB of Rust files; please hand in one copy of the project folders",
                COLLECTED >> 20
            ));
        }
        let content = (bytes.len() as u64 <= limit).then_some(bytes).ok_or_else(|| {
            format!("{path} has more than {limit} bytes, which is the limit for a source file; please shorten it")
        });
        self.files.insert(path.to_owned(), content);
        Ok(())
    }

    /// Handles an entry of an archive. The caller has counted its size.
    fn entry(
        &mut self,
        action: Action,
        path: &str,
        content: &mut dyn Read,
        depth: usize,
    ) -> Result<(), String> {
        if let Action::Collect = action {
            return self.collect(path, content);
        }
        // The copy has no name, and disappears when it is closed.
        let mut copy = tempfile::tempfile().map_err(|e| unreadable(path, &e))?;
        io::copy(content, &mut copy).and_then(|_| copy.rewind()).map_err(|e| match e.kind() {
            io::ErrorKind::StorageFull => unreadable(path, &e),
            _ => damaged(path),
        })?;
        self.archive(copy, path, &format!("{path}/"), depth - 1)
    }

    fn count(&mut self, bytes: u64) -> Result<(), String> {
        self.unpacked = self.unpacked.saturating_add(bytes);
        if self.unpacked > self.allowed {
            return Err(format!(
                "it unpacks to more than {} MiB; please hand in a zip without `target`",
                self.allowed >> 20
            ));
        }
        Ok(())
    }

    fn archive(
        &mut self,
        mut file: File,
        name: &str,
        prefix: &str,
        depth: usize,
    ) -> Result<(), String> {
        self.archives += 1;
        if self.archives > ARCHIVES {
            return Err(format!("it has more than {ARCHIVES} archives; please hand in one zip"));
        }
        let mut start = Vec::new();
        let read = (&mut file).take(512).read_to_end(&mut start);
        read.and_then(|_| file.rewind()).map_err(|e| unreadable(name, &e))?;
        let file = BufReader::new(file);
        let unsupported = |kind| Err(format!("{name} is a {kind} file: please hand in a zip"));
        let stream: Box<dyn Read> = match start[..] {
            [] => return Err(format!("{name} is empty; please upload it again")),
            _ if start.get(257..262) == Some(b"ustar") => Box::new(file),
            [b'P', b'K', ..] => return self.zip(file, name, prefix, depth),
            [b'7', b'z', 0xbc, ..] => return unsupported(".7z"),
            [b'R', b'a', b'r', b'!', ..] => return unsupported(".rar"),
            _ => match streams::signature(&start) {
                Some(signature) => {
                    Box::new(Streams::new(file, signature).map_err(|_| damaged(name))?)
                }
                // The oldest tar format has no signature.
                None if name.ends_with(".tar") => Box::new(file),
                None => {
                    return Err(format!("{name} is not a zip or tar file: please hand in a zip"));
                }
            },
        };
        self.tar(stream, name, prefix, depth)
    }

    fn zip(
        &mut self,
        file: BufReader<File>,
        name: &str,
        prefix: &str,
        depth: usize,
    ) -> Result<(), String> {
        let bad = |e: ZipError| match e {
            ZipError::UnsupportedArchive(ZipError::PASSWORD_REQUIRED) => {
                format!("{name} has a password; please hand in a zip without one")
            }
            _ => damaged(name),
        };
        let left = Cell::new(INDEX);
        let archive = zip::ZipArchive::new(Counted { stream: file, left: &left });
        if left.replace(u64::MAX) == 0 {
            return Err(format!(
                "the list of files in {name} has more than {} MiB; please hand in only the project folders",
                INDEX >> 20
            ));
        }
        let mut archive = archive.map_err(bad)?;
        for at in 0..archive.len() {
            let listed = archive.by_index_data(at).map_err(bad)?;
            if listed.is_dir() {
                continue;
            }
            let path = join(prefix, &listed.name().map_err(bad)?)?;
            let regular = listed.unix_mode().is_none_or(|m| matches!(m & 0o170_000, 0 | 0o100_000));
            let Some(action) = self.action(&path, regular, depth)? else { continue };
            let method = listed.compression();
            if !listed.encrypted() && ![Stored, Deflated, Deflate64].contains(&method) {
                return Err(format!(
                    "{name} uses a rare compression; please pack it with the default settings"
                ));
            }
            let entry = archive.by_index(at).map_err(bad)?;
            let size = entry.size();
            self.count(size)?;
            // Asking for one more byte makes the reader check the size and the checksum.
            self.entry(action, &path, &mut entry.take(size + 1), depth)?;
        }
        Ok(())
    }

    fn tar(
        &mut self,
        stream: Box<dyn Read>,
        name: &str,
        prefix: &str,
        depth: usize,
    ) -> Result<(), String> {
        let left = Cell::new(HEADERS);
        let mut archive = tar::Archive::new(Counted { stream, left: &left });
        for entry in archive.entries().map_err(|_| damaged(name))? {
            let mut entry = entry.map_err(|_| damaged(name))?;
            // Count the headers that were just read, and the content before it is read.
            self.count(HEADERS.saturating_sub(left.get()).max(512))?;
            let size = stored_size(&mut entry).ok_or_else(|| damaged(name))?;
            self.count(size)?;
            left.set(size + HEADERS);
            let kind = entry.header().entry_type();
            if kind.is_dir() || kind.is_pax_global_extensions() {
                continue;
            }
            let path = join(prefix, &String::from_utf8_lossy(&entry.path_bytes()))?;
            if let Some(action) = self.action(&path, kind.is_file(), depth)? {
                self.entry(action, &path, &mut entry, depth)?;
            }
        }
        // The checksum of a compressed stream comes after the last entry.
        let room = self.allowed.saturating_sub(self.unpacked);
        let mut rest = archive.into_inner().stream.take(room + 1);
        self.count(io::copy(&mut rest, &mut io::sink()).map_err(|_| damaged(name))?)
    }
}

/// Returns the number of bytes that an entry's content takes in a tar file.
fn stored_size(entry: &mut tar::Entry<'_, impl Read>) -> Option<u64> {
    if !entry.header().entry_type().is_gnu_sparse() {
        return Some(entry.size());
    }
    // A pax header could replace the size. GNU tar never combines the two formats.
    let plain = entry.pax_extensions().ok()?.is_none();
    entry.header().entry_size().ok().filter(|_| plain)
}

/// Appends a name from an archive to a prefix, with single forward slashes.
fn join(prefix: &str, name: &str) -> Result<String, String> {
    let parts: Vec<&str> = name.split(['/', '\\']).filter(|p| !matches!(*p, "" | ".")).collect();
    let drive = parts.first().is_some_and(|first| first.len() == 2 && first.ends_with(':'));
    if name.starts_with(['/', '\\']) || parts.contains(&"..") || drive {
        return Err(format!(
            "the name \"{name:.200}\" leads out of the submission; please pack it from inside the course's folder"
        ));
    }
    Ok(format!("{prefix}{}", parts.join("/")))
}

fn link(name: &str) -> String {
    format!("{name} is a link or another special file; please hand in ordinary files")
}

fn damaged(name: &str) -> String {
    format!("{name} is damaged or incomplete; please pack the work and upload it again")
}

fn unreadable(name: &str, error: &io::Error) -> String {
    format!("{name} cannot be read on the grading machine ({error}); please tell the instructor")
}

/// A stream that returns an error after a certain number of bytes. `left` is then 0.
struct Counted<'a, R> {
    stream: R,
    left: &'a Cell<u64>,
}

impl<R: Read> Read for Counted<'_, R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let n = self.stream.read(buffer)?;
        self.left.set(self.left.take().checked_sub(n as u64).ok_or(io::ErrorKind::FileTooLarge)?);
        Ok(n)
    }
}

impl<R: Seek> Seek for Counted<'_, R> {
    fn seek(&mut self, to: io::SeekFrom) -> io::Result<u64> {
        self.stream.seek(to)
    }

    // The default would discard the stream's buffer.
    fn stream_position(&mut self) -> io::Result<u64> {
        self.stream.stream_position()
    }
}
