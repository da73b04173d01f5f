//! Lists and copies the files of the course, always in the same order.
//!
//! Paths are relative to the root and contain slashes on every system, because they appear in
//! `course.toml`, in messages and in snapshot files.

use std::collections::BTreeMap;
use std::fs;
use std::hash::{DefaultHasher, Hash, Hasher};
#[cfg(unix)]
use std::os::unix::fs::symlink;
use std::path::Path;

use anyhow::{Context, Result, bail};

use crate::model::{given, language, manifest, track};

/// The files and folders at the top of a workspace, in addition to its packages and licences.
/// Others, such as an editor's files, are ignored.
const TOP: &[&str] = &[
    ".cargo",
    ".editorconfig",
    ".gitattributes",
    ".gitignore",
    "AGENTS.md",
    "CHANGELOG.md",
    "Cargo.lock",
    "Cargo.toml",
    "README.md",
    language::CHINESE_README,
    "clippy.toml",
    "docs",
    "grader",
    "rust-toolchain.toml",
    "rustfmt.toml",
];

/// Files for authors and instructors: their chapters of the book, and the tools that test or use
/// the solutions. A starter does not contain them.
const AUTHORS_ONLY: &[&str] = &[
    "docs/book",
    "docs/src/exams.md",
    "docs/src/extending.md",
    "docs/src/instructors.md",
    "docs/src/performance.md",
    "docs/src/rosters.md",
    "docs/src/sandbox.md",
    "docs/src/semester.md",
    "docs/src/similarity.md",
    "docs/src/weeks.md",
    "docs/src/what-breaks.md",
    "grader/author/tests",
    "grader/class",
    "grader/interop",
    "grader/live",
    "grader/operations",
    "grader/oracle",
    "grader/play/tests",
    "grader/release",
    "grader/tests",
    ZOO,
];

pub(crate) const ZOO: &str = "grader/zoo";

/// The folders with the sources of `cargo grade`. No test program depends on them.
pub const TOOLS: [&str; 2] = ["grader/src/", "grader/author/src/"];

/// A tree of files in memory, from path to content.
pub type Files = BTreeMap<String, Vec<u8>>;

/// Returns true if a path, or a folder above it, is left out of starters and scratch copies.
/// The Chinese twin of a page is left out with that page.
pub fn authors_only(path: &str) -> bool {
    let english = language::english_twin(path);
    let path = english.as_deref().unwrap_or(path);
    AUTHORS_ONLY.iter().any(|out| path == *out || path.starts_with(&format!("{out}/")))
}

/// Reads the files of a workspace that students get. Texts have LF line ends and no byte-order mark,
/// however an editor has saved them.
///
/// # Errors
/// A file cannot be read.
pub fn read_course(root: &Path) -> Result<Files> {
    let manifest = fs::read_to_string(root.join("Cargo.toml")).context("cannot read Cargo.toml")?;
    let members = manifest::members(&manifest)?;
    let mut files = Files::new();
    walk(root, "", &mut |path| {
        let top = top_of(path);
        let ours = TOP.contains(&top)
            || top.starts_with("LICENSE")
            || members.iter().any(|member| top_of(member) == top);
        let hidden = path.rsplit('/').next().is_some_and(|name| name.starts_with('.'));
        let wanted = ours
            && !authors_only(path)
            && (!hidden || TOP.contains(&path))
            && path.rsplit('/').next() != Some("target");
        if wanted && root.join(path).is_file() {
            files.insert(path.to_owned(), Vec::new());
        }
        wanted
    })?;
    for (path, content) in &mut files {
        let saved = fs::read(root.join(path)).with_context(|| format!("cannot read {path}"))?;
        *content = given::plain(&saved);
        // The track's reference is a scratch copy, whose mark must not reach a starter.
        if path.ends_with("Cargo.toml") || path == "Cargo.lock" {
            let mark = format!("+{}\"", track::COPY);
            *content = String::from_utf8_lossy(content).replace(&mark, "\"").into();
        }
    }
    Ok(files)
}

/// Removes the authors' packages from the workspace's manifest, and the crate of the
/// [track] from a tree that is not on it.
///
/// # Errors
/// The manifest cannot be read.
pub fn leave_out_authors_parts(files: &mut Files) -> Result<()> {
    let manifest = manifest::without_members(text(files, "Cargo.toml")?, authors_only)?;
    files.insert("Cargo.toml".into(), manifest.into());
    track::leave_out(files)
}

/// Returns the lines of a list file, without its blank lines and comments.
pub(crate) fn entries(list: &str) -> impl Iterator<Item = &str> {
    list.lines().map(str::trim).filter(|line| !line.is_empty() && !line.starts_with('#'))
}

/// Checks that a folder is empty or does not exist yet.
///
/// # Errors
/// The folder contains files or cannot be read, or its path has `..` after a missing folder.
pub fn refuse_occupied(folder: &Path) -> Result<()> {
    // `missing/../work` does not exist now. It becomes `work` as soon as `missing` is made.
    if let Some(back) = folder.ancestors().find(|path| path.ends_with("..") && !path.exists()) {
        bail!(
            "{} cannot be used, because {} does not exist\nName the folder without `..`.",
            folder.display(),
            back.parent().unwrap_or(back).display()
        );
    }
    match fs::read_dir(folder) {
        Ok(mut entries) => {
            if entries.next().is_some() {
                bail!(
                    "{} is not empty, and existing files are never overwritten\nName a new folder, or empty this one yourself.",
                    folder.display()
                );
            }
            Ok(())
        }
        Err(e) if e.kind() == std::io::ErrorKind::NotFound => Ok(()),
        Err(e) => Err(e).with_context(|| format!("{} cannot be used", folder.display())),
    }
}

/// Returns true if a path is a Rust source below `folder`, which must end with a slash.
pub fn is_source(path: &str, folder: &str) -> bool {
    path.starts_with(folder) && Path::new(path).extension().is_some_and(|e| e == "rs")
}

/// Returns the first part of a path.
pub fn top_of(path: &str) -> &str {
    path.split('/').next().unwrap_or(path)
}

/// Returns the Rust files below a folder, sorted. Returns none if the folder does not exist.
///
/// # Errors
/// A folder cannot be listed.
pub fn rust_files(root: &Path, folder: &str) -> Result<Vec<String>> {
    let mut files = Vec::new();
    if root.join(folder).is_dir() {
        walk(root, folder, &mut |path| {
            if Path::new(path).extension().is_some_and(|e| e == "rs") && root.join(path).is_file() {
                files.push(path.to_owned());
            }
            true
        })?;
    }
    Ok(files)
}

/// Calls `visit` for everything below `folder`, in sorted order. Enters a folder only if `visit`
/// returns true. Links are not followed, because they may lead outside the course.
fn walk(root: &Path, folder: &str, visit: &mut dyn FnMut(&str) -> bool) -> Result<()> {
    let here = root.join(folder);
    let listed = fs::read_dir(&here).with_context(|| format!("cannot list {}", here.display()))?;
    let mut entries = Vec::new();
    for entry in listed {
        let entry = entry.with_context(|| format!("cannot list {}", here.display()))?;
        let kind = entry.file_type().with_context(|| format!("cannot list {}", here.display()))?;
        // A name that is not valid text cannot be in a manifest either.
        if let (Ok(name), false) = (entry.file_name().into_string(), kind.is_symlink()) {
            entries.push((name, kind.is_dir()));
        }
    }
    entries.sort();
    for (name, is_folder) in entries {
        let path = if folder.is_empty() { name } else { format!("{folder}/{name}") };
        if visit(&path) && is_folder {
            walk(root, &path, visit)?;
        }
    }
    Ok(())
}

/// Makes a folder contain exactly these files. Files with the right content are not touched, so
/// that cargo rebuilds only what changed. Other files are removed, except for `target`. If a file
/// or one of its folders is a link, the link is removed first, so that no file outside is
/// overwritten.
///
/// # Errors
/// A file cannot be written or removed.
pub fn sync(folder: &Path, files: &Files) -> Result<()> {
    fs::create_dir_all(folder).with_context(|| format!("cannot make {}", folder.display()))?;
    let mut surplus = Vec::new();
    walk(folder, "", &mut |path| {
        let is_folder = folder.join(path).is_dir();
        if !is_folder && !files.contains_key(path) {
            surplus.push(path.to_owned());
        }
        path != "target"
    })?;
    for path in surplus {
        fs::remove_file(folder.join(&path)).with_context(|| format!("cannot remove {path}"))?;
    }
    for path in files.keys() {
        remove_links(folder, path)?;
    }
    write(folder, files)
}

/// Writes files below a folder. Files with the right content are not touched.
///
/// # Errors
/// A file cannot be written.
pub fn write(folder: &Path, files: &Files) -> Result<()> {
    for (path, content) in files {
        let to = folder.join(path);
        if fs::read(&to).is_ok_and(|old| old == *content) {
            continue;
        }
        let parent = to.parent().unwrap_or(folder);
        fs::create_dir_all(parent).with_context(|| format!("cannot make {}", parent.display()))?;
        fs::write(&to, content).with_context(|| format!("cannot write {}", to.display()))?;
    }
    Ok(())
}

/// Replaces the folder `path` below `root` with a link to the same folder below `original`.
///
/// # Errors
/// The folder cannot be removed, or the system cannot make links.
pub(super) fn link(root: &Path, path: &str, original: &Path) -> Result<()> {
    // After this, no part of the path leads into the original, so nothing there can be removed.
    remove_links(root, path)?;
    let link = root.join(path);
    if link.exists() {
        fs::remove_dir_all(&link)?;
    }
    fs::create_dir_all(link.parent().unwrap_or(root))?;
    Ok(symlink(original.join(path), link)?)
}

#[cfg(not(unix))]
fn symlink(_: impl AsRef<Path>, _: impl AsRef<Path>) -> std::io::Result<()> {
    Err(std::io::ErrorKind::Unsupported.into())
}

fn remove_links(folder: &Path, path: &str) -> Result<()> {
    let Some(link) = first_link(folder, path).map(|link| folder.join(link)) else { return Ok(()) };
    fs::remove_file(&link).with_context(|| format!("cannot remove {}", link.display()))
}

/// Returns the shortest beginning of `path` that is a link below `root`. It may be the whole path.
pub(crate) fn first_link<'a>(root: &Path, path: &'a str) -> Option<&'a str> {
    let folders = path.match_indices('/').map(|(end, _)| &path[..end]);
    folders.chain([path]).find(|part| root.join(part).is_symlink())
}

/// Returns the text of a file in a tree.
///
/// # Errors
/// The file does not exist, or is not valid text.
pub fn text<'a>(files: &'a Files, path: &str) -> Result<&'a str> {
    let Some(content) = files.get(path) else { bail!("there is no {path}") };
    std::str::from_utf8(content).with_context(|| format!("{path} is not valid UTF-8 text"))
}

/// Computes a hash of these files. Different files almost certainly have different hashes.
pub fn fingerprint(files: &Files) -> u64 {
    let mut hasher = DefaultHasher::new();
    files.hash(&mut hasher);
    hasher.finish()
}
