//! Decides the track of a student's work, and brings the work to today's release.
//!
//! `class`, `similar`, `viva` and `--submission` all read work through [`HandedIn`], so they agree.
//! `class` first finds the files in archives and loose uploads; the others read a plain folder.
//!
//! - **The track** comes from the starter's [record](Base), or else from the sources. A student who
//!   has left the blank-file track still has a Raft there, which is left out. For a single
//!   folder, `--own-raft` counts for more than the sources.
//! - **The release** comes from the record, which has the text of each source as it was handed out.
//!   A three-way merge keeps the student's changes, and replaces the older given code. The solutions
//!   of a checkpoint count as such changes.
//! - **Without a record**, no release is guessed, and the sources stay as they are.
//!
//! The sources and the record may be hostile. The record only decides how the sources are merged with
//! a starter, so a forged one cannot bring in a solution.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

use anyhow::{Context, Result};

use crate::model::base::{BASE, Base};
use crate::model::given::{self, abbreviate};
use crate::model::releases::{self, Moves};
use crate::model::tree::{self, Files};
use crate::model::workspace::{COURSE, Workspace};
use crate::model::{included, track};

/// The maximum size of a source file.
pub(crate) const MAX_SOURCE_BYTES: u64 = 1 << 20;

/// The maximum size of a record, which has the text of all sources.
const MAX_RECORD_BYTES: u64 = 16 << 20;

/// A student's work.
#[derive(Debug)]
pub struct HandedIn {
    /// The Rust files in the `src` folders, and the files there that they include.
    pub sources: Files,
    pub record: Option<Base>,
    /// True for "Raft from a blank file", or `None` if the work does not show its track.
    pub is_on_track: Option<bool>,
    /// The paths and sizes of the Rust files that were too large to read.
    pub(crate) oversized: Vec<(String, u64)>,
    /// The paths of the Rust files that are not UTF-8 text.
    pub(crate) not_utf8: Vec<String>,
    /// The version of the course that the record or the course file states.
    version: Option<String>,
}

/// Today's release, on one track.
#[derive(Debug)]
pub struct Release {
    version: String,
    is_on_track: bool,
    /// The sources of its starter.
    starter: Files,
    moves: Moves,
}

/// The remarks about a merge.
#[derive(Debug, Default)]
pub struct Merge {
    /// The note that work of another release was merged.
    pub note: Option<String>,
    /// The reasons why the sources may not fit today's release.
    pub doubts: Vec<String>,
}

impl Release {
    /// Describes the release of a workspace. `starter` has the sources of its starter.
    ///
    /// # Errors
    /// The list of moved files cannot be read.
    pub fn new(workspace: &Workspace, version: &str, starter: Files) -> Result<Self> {
        let moves = Moves::read(workspace)?;
        Ok(Release {
            version: version.into(),
            is_on_track: track::is_on(workspace),
            starter,
            moves,
        })
    }

    /// Merges sources that began with the starter of `record`. Returns the files with conflicts.
    fn merge(&self, sources: &mut Files, record: &Base) -> Vec<String> {
        let mut conflicts = given::upgrade(sources, record, &self.starter);
        let moved = self.moves.follow(sources, record, &self.starter);
        conflicts.extend(moved.into_iter().filter(|file| !file.is_merged).map(|file| file.from));
        releases::keep_given_code(sources, record, &self.starter, &|_| true);
        conflicts
    }

    /// Returns the merged sources of a student who has the starter of `record` and has written
    /// nothing, as far as they have other code than this release's starter.
    pub(crate) fn inherited(&self, record: &Base) -> BTreeMap<String, String> {
        let texts = record.sources.iter().chain(&record.inherited);
        let mut sources = texts.map(|(path, text)| (path.clone(), text.clone().into())).collect();
        self.merge(&mut sources, record);
        let text =
            |(path, content): (String, Vec<u8>)| Some((path, String::from_utf8(content).ok()?));
        sources.into_iter().filter_map(text).filter(|(path, text)| self.lacks(path, text)).collect()
    }

    /// Returns the texts with code that `record` says was handed out, and that this release's starter
    /// lacks. They are there before and after the merge, which may fail or join lines anew.
    pub fn recorded_code(&self, record: &Base) -> BTreeSet<String> {
        let texts = record.sources.iter().chain(&record.inherited);
        let unmerged = texts.filter(|(path, text)| self.lacks(path, text));
        let mut code: BTreeSet<String> = unmerged.map(|(_, text)| text.clone()).collect();
        // Most works have today's starter. A merge would find nothing there, and takes long.
        if !code.is_empty() {
            code.extend(self.inherited(record).into_values());
        }
        code
    }

    /// Returns true unless the starter has this source, apart from its documentation.
    fn lacks(&self, path: &str, text: &str) -> bool {
        !tree::text(&self.starter, path).is_ok_and(|ours| given::code(ours).eq(given::code(text)))
    }
}

impl HandedIn {
    /// Takes unpacked files. Among the `others`, only the record and the course file count.
    pub fn new(sources: Files, others: &Files) -> Self {
        Self::of_files(sources, others, false)
    }

    fn of_files(mut sources: Files, others: &Files, expects_own_raft: bool) -> Self {
        let has_own_raft = sources.keys().any(|path| path.starts_with(track::OWN_SOURCES));
        let record = others.get(BASE).map(|text| given::plain(text));
        let record: Option<Base> = record.and_then(|text| serde_json::from_slice(&text).ok());
        let (is_on_track, version) = match &record {
            Some(record) => {
                (Some(record.others.contains_key(track::FILE)), Some(record.course.clone()))
            }
            None if expects_own_raft && has_own_raft => (Some(true), declared_version(others)),
            None => (track::is_in(&sources), declared_version(others)),
        };
        if is_on_track == Some(false) {
            sources.retain(|path, _| !path.starts_with(track::OWN_SOURCES));
        }
        HandedIn {
            sources,
            record,
            is_on_track,
            oversized: Vec::new(),
            not_utf8: Vec::new(),
            version,
        }
    }

    /// Reads a folder that is laid out like the course. `packages` are the folders of the student
    /// packages of either track. Files that are links are left out.
    ///
    /// # Errors
    /// A folder cannot be listed, or a source cannot be read.
    pub fn read<'a>(root: &Path, packages: impl IntoIterator<Item = &'a String>) -> Result<Self> {
        Self::read_expecting(root, packages, false)
    }

    /// Works like [`HandedIn::read`]. With `expects_own_raft`, such a Raft is left out only if the
    /// record says that the student has left its track.
    pub(crate) fn read_expecting<'a>(
        root: &Path,
        packages: impl IntoIterator<Item = &'a String>,
        expects_own_raft: bool,
    ) -> Result<Self> {
        let mut sources = Files::new();
        let mut oversized = Vec::new();
        let mut not_utf8 = Vec::new();
        let packages = packages.into_iter().map(String::as_str);
        for package in packages.filter(|folder| *folder != track::FOLDER).chain([track::FOLDER]) {
            let folder = format!("{package}/src");
            for path in tree::rust_files(root, &folder)? {
                let failed = || format!("cannot read {path}");
                let bytes = fs::metadata(root.join(&path)).with_context(failed)?.len();
                if bytes > MAX_SOURCE_BYTES {
                    oversized.push((path, bytes));
                    continue;
                }
                let mut content = fs::read(root.join(&path)).with_context(failed)?;
                // A zero byte is a sign of UTF-16, of which replacement characters would save nothing.
                if content.contains(&0) {
                    not_utf8.push(path.clone());
                } else if str::from_utf8(&content).is_err() {
                    not_utf8.push(path.clone());
                    content = String::from_utf8_lossy(&content).into_owned().into();
                }
                let content = given::plain(&content);
                for other in included::by(&path, &content) {
                    if included::counts(&other, &folder) && !sources.contains_key(&other) {
                        sources.extend(small_file(root, &other, MAX_SOURCE_BYTES));
                    }
                }
                sources.insert(path, content);
            }
        }
        let others = [BASE, COURSE].map(|path| small_file(root, path, MAX_RECORD_BYTES));
        let others = others.into_iter().flatten().collect();
        Ok(HandedIn {
            oversized,
            not_utf8,
            ..HandedIn::of_files(sources, &others, expects_own_raft)
        })
    }

    /// Merges the sources with today's starter. A file that cannot be merged stays as it is.
    pub fn upgrade(&mut self, today: &Release) -> Merge {
        let mut merge = Merge::default();
        if self.is_on_track.is_some_and(|theirs| theirs != today.is_on_track) {
            merge.doubts.push(
                "this course lacks the track that it was written on, so its Raft was not graded"
                    .into(),
            );
        }
        let Some(theirs) = &self.version else { return merge };
        let ours = &today.version;
        let shown = theirs.replace(char::is_control, "?");
        let origin = format!("it was written for course {shown:.20}");
        let next = "please run `cargo grade upgrade` and hand it in again";
        let Some(record) = &self.record else {
            merge.doubts.extend((theirs != ours).then(|| {
                format!("{origin}, and cannot be merged with course {ours} without {BASE}; {next}")
            }));
            return merge;
        };

        // An instructor may also correct the starter without changing its version.
        let conflicts = today.merge(&mut self.sources, record);
        if !conflicts.is_empty() {
            let files = abbreviate(&conflicts);
            let doubt =
                format!("{origin}, and {files} cannot be merged with course {ours}; {next}");
            merge.doubts.push(doubt);
        } else if theirs != ours {
            merge.note = Some(format!("{origin}, and was merged with course {ours}"));
        }
        merge
    }
}

/// Returns the note about the sources that are not UTF-8 text, if there are any.
pub fn encoding_note(paths: &[impl AsRef<str>]) -> Option<String> {
    (!paths.is_empty()).then(|| {
        format!(
            "not UTF-8 text, so some characters could not be read: {}; please save sources as UTF-8",
            abbreviate(paths)
        )
    })
}

fn declared_version(others: &Files) -> Option<String> {
    let mut lines = tree::text(others, COURSE).ok()?.lines();
    Some(lines.find_map(|line| line.strip_prefix("version = "))?.trim_matches('"').into())
}

/// Returns a file's path and content, unless it is missing, a link or too large.
fn small_file(root: &Path, path: &str, max_bytes: u64) -> Option<(String, Vec<u8>)> {
    let file = root.join(path);
    fs::symlink_metadata(&file).ok().filter(|file| file.is_file() && file.len() <= max_bytes)?;
    Some((path.into(), fs::read(file).ok()?))
}
