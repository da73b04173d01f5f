//! Finds the place in the course of each file of a submission.
//!
//! A path that contains a source folder of the course, in any letter case, gives the place
//! directly. The text before that folder identifies a *copy* of the course.
//!
//! All other Rust files are *strays*: `src` alone, loose files, a renamed project, or Notepad's
//! `point.rs.txt`. Names such as `scan.rs` occur in several crates, so a stray is recognized by the
//! lines that it shares with the starter's file. New modules follow their recognized neighbours.
//!
//! Invariants:
//!
//! - Every source of the result is inside a source folder, with a name that can be created on disk.
//!   It is a Rust file, or a file that one includes.
//! - A choice between two versions of a student's work is always flagged for review.
//! - So is a stray that is not recognized, if it has the name of a file with holes.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use grader::model::given::{self, abbreviate};
use grader::model::handed_in;
use grader::model::tree::{self, Files};
use grader::model::{holes, included, track};

use super::{NESTING, Scan};
use crate::text::decode;

/// The maximum size of all sources together, in bytes.
const SOURCES: usize = 16 << 20;
/// The percentage of a starter file's lines of code that a stray must contain.
const SHARED_PERCENT: usize = 40;
/// The maximum length of the name of a source file or folder, in bytes.
const NAME: usize = 200;
/// The maximum number of other files that the sources may include.
const INCLUDED: usize = 100;

/// The source folders and files of the starter.
#[derive(Debug)]
pub(crate) struct Layout {
    folders: Vec<String>,
    /// The sources of the starter.
    pub starter: Files,
    /// The starter's paths, by their lower-case form.
    paths: BTreeMap<String, String>,
    /// The lines of code in each file of the starter.
    lines: BTreeMap<String, BTreeSet<String>>,
    /// The starter's files with holes, and the blank file of the other track.
    tasks: BTreeSet<String>,
    /// A path that messages name as an example of the expected content.
    example: String,
}

/// The files of a submission, by their paths in the course.
#[derive(Debug, Default)]
pub(crate) struct Unpacked {
    /// The Rust files, in UTF-8 with LF, and the files that they include.
    pub sources: Files,
    /// Tests, manifests and records. They are only used for comparisons.
    pub others: Files,
    /// Notes for the student.
    pub notes: Vec<String>,
    /// Reasons for a review.
    pub flags: Vec<String>,
}

/// A Rust file outside its place.
struct Stray<'a> {
    path: &'a str,
    content: Vec<u8>,
    place: Option<&'a str>,
}

impl Layout {
    pub(crate) fn new(folders: Vec<String>, starter: Files, example: String) -> Self {
        let paths = starter.keys().map(|path| (path.to_ascii_lowercase(), path.clone())).collect();
        let lines = starter.iter().map(|(path, text)| (path.clone(), code(text))).collect();
        let has_holes =
            |path: &&String| tree::text(&starter, path).is_ok_and(|t| !holes::calls(t).is_empty());
        let blank_file = format!("{}node.rs", track::OWN_SOURCES);
        let tasks = starter.keys().filter(has_holes).cloned().chain([blank_file]).collect();
        Layout { folders, starter, paths, lines, tasks, example }
    }

    /// Splits a path inside a source folder into the copy and the path in the course.
    pub(super) fn split<'a>(&self, path: &'a str) -> Option<(&'a str, String)> {
        let lower = format!("/{}", path.to_ascii_lowercase());
        self.folders.iter().find_map(|folder| {
            let at = lower.find(&format!("/{}/", folder.to_ascii_lowercase()))?;
            let known = self.paths.get(&lower[at + 1..]).cloned();
            let new = || format!("{folder}{}", &path[at + folder.len()..]);
            Some((&path[..at], known.unwrap_or_else(new)))
        })
    }

    /// Returns true if a path is inside a source folder, or on the way to one.
    pub(super) fn leads_to_sources(&self, path: &str) -> bool {
        [format!("{path}/"), format!("{path}/src/")].iter().any(|path| self.split(path).is_some())
    }

    /// Returns true if a scan has found a file in a source folder of the course.
    pub(super) fn has_folders(&self, scan: &Scan<'_>) -> bool {
        scan.files.keys().any(|path| self.split(path).is_some())
    }

    /// Puts the scanned files in their places. The error is the reason for a refusal.
    pub(super) fn arrange(&self, scan: &Scan<'_>) -> Result<Unpacked, String> {
        let mut found = Unpacked::default();
        let mut copies = BTreeMap::<&str, Files>::new();
        let (mut strays, mut not_utf8) = (Vec::new(), Vec::new());
        for (path, content) in &scan.files {
            let lower = path.to_ascii_lowercase();
            let inside = self.split(path);
            let is_rust = lower.trim_end_matches(".txt").ends_with(".rs");
            if !is_rust || inside.is_none() && (content.is_err() || is_infrastructure(&lower)) {
                continue;
            }
            // The student has left the blank-file track, or this layout would have that folder.
            if inside.is_none() && lower.contains(track::OWN_SOURCES) {
                continue;
            }
            let content = content.as_ref().map_err(String::clone)?;
            let (text, is_exact) = decode(content);
            not_utf8.extend((!is_exact).then_some(path));
            let content = given::plain(text.as_bytes());
            let in_place = inside.as_ref().is_some_and(|(_, place)| {
                self.starter.contains_key(place) || original_name(path) == parts(path).1
            });
            let alone = scan.files.len() == 1;
            let place = if in_place { None } else { self.recognize(path, &content, alone) };
            match (inside, place) {
                (Some((copy, place)), None) => {
                    let place = place.trim_end_matches(".txt").to_owned();
                    copies.entry(copy).or_default().entry(place).or_insert(content);
                }
                _ => strays.push(Stray { path, content, place }),
            }
        }
        let top = self.choose(copies, &mut found)?;
        self.adopt(&strays, &mut found)?;
        found.sources.retain(|path, _| can_be_created(path));
        if found.sources.is_empty() {
            return Err(self.nothing_found(scan));
        }
        check_size(found.sources.values().map(Vec::len).sum())?;
        found.notes.extend(handed_in::encoding_note(&not_utf8));
        for (path, content) in &scan.files {
            if let (Some(path), Ok(content)) = (path.strip_prefix(top), content)
                && !found.sources.contains_key(path)
            {
                found.others.insert(path.to_owned(), content.clone());
            }
        }
        Ok(found)
    }

    /// Finds the other files that the student's sources include. Returns their paths in the
    /// submission, by their places in the course.
    pub(super) fn included(&self, scan: &Scan<'_>, found: &Unpacked) -> BTreeMap<String, String> {
        let mut places = BTreeSet::new();
        for (path, content) in &found.sources {
            let ours =
                self.starter.get(path).map(|text| included::by(path, text)).unwrap_or_default();
            let theirs = included::by(path, content).into_iter();
            places.extend(theirs.filter(|place| !ours.contains(place)));
        }
        let mut by_name = BTreeMap::<&str, Vec<&String>>::new();
        scan.others.iter().for_each(|path| by_name.entry(parts(path).1).or_default().push(path));
        let counts = |place: &String| {
            self.folders.iter().any(|folder| included::counts(place, folder)) && is_harmless(place)
        };
        let origin = |place: String| {
            // Strays have lost some of their folders, so the longest common end of the path wins.
            let shared = |path: &str| {
                path.rsplit('/')
                    .zip(place.rsplit('/'))
                    .take_while(|(one, other)| one == other)
                    .count()
            };
            let named = by_name.get(parts(&place).1)?.iter();
            let path = named.max_by_key(|path| (shared(path), Reverse(path.len())))?;
            Some((place, (*path).clone()))
        };
        places.into_iter().filter(counts).take(INCLUDED).filter_map(origin).collect()
    }

    fn is_work(&self, place: &str, content: &[u8]) -> bool {
        self.starter.get(place).is_none_or(|original| given::differ(original, content))
    }

    /// Takes the sources from the copies of the course. Returns the prefix of the main copy.
    fn choose<'a>(
        &self,
        mut copies: BTreeMap<&'a str, Files>,
        found: &mut Unpacked,
    ) -> Result<&'a str, String> {
        let has_work = |files: &Files| files.iter().any(|(path, text)| self.is_work(path, text));
        if copies.values().any(has_work) {
            copies.retain(|_, files| has_work(files));
        }
        let Some((&top, outer)) = copies.first_key_value() else { return Ok("") };
        let agree = copies.values().flatten().all(|(path, content)| {
            found.sources.entry(path.clone()).or_insert_with(|| content.clone()) == content
        });
        if !agree {
            let tops: Vec<String> = copies.keys().map(|top| format!("./{top}")).collect();
            let why =
                format!("it contains more than one copy of the course, in {}", abbreviate(&tops));
            if !copies.keys().all(|other| other.starts_with(top)) {
                return Err(format!("{why}; please hand in only one"));
            }
            found.flags.push(format!("{why}; the outer one was graded"));
            found.sources.clone_from(outer);
        }
        Ok(top)
    }

    /// Returns the starter's file that a stray was made from. A file that is handed in `alone` may
    /// have any name.
    fn recognize(&self, path: &str, content: &[u8], alone: bool) -> Option<&str> {
        let (name, theirs) = (original_name(path), code(content));
        let named = self.lines.iter().filter(|(place, _)| alone || parts(place).1 == name);
        let mut candidates: Vec<(usize, &str)> = named
            .filter_map(|(place, ours)| {
                let shared = ours.intersection(&theirs).count();
                let enough = shared > 0 && 100 * shared >= SHARED_PERCENT * ours.len();
                enough.then_some((shared, place.as_str()))
            })
            .collect();
        candidates.sort_unstable();
        let (most, best) = candidates.pop()?;
        candidates.last().is_none_or(|(next, _)| *next < most).then_some(best)
    }

    /// Adds the strays to the sources. A stray never replaces the student's work.
    fn adopt(&self, strays: &[Stray<'_>], found: &mut Unpacked) -> Result<(), String> {
        let (mut moved, mut doubts) = (Vec::new(), Vec::new());
        // For each folder of the submission, the folders of the course that its files went to.
        let mut targets = BTreeMap::<&str, BTreeSet<&str>>::new();
        // Thousands of strays may be compared with one large file.
        let mut has_work = BTreeMap::new();
        for Stray { path, content, place } in strays {
            let Some(place) = *place else { continue };
            let is_work = self.is_work(place, content);
            match found.sources.get(place) {
                Some(there) if !is_work || there == content => continue,
                Some(there)
                    if *has_work.entry(place).or_insert_with(|| self.is_work(place, there)) =>
                {
                    doubts.push(format!("{path} was not used"));
                    continue;
                }
                Some(_) => doubts.push(format!("{path} was used instead of the unchanged file")),
                None if is_work => moved.push(format!("{path} as {place}")),
                None => {}
            }
            found.sources.insert(place.to_owned(), content.clone());
            has_work.insert(place, is_work);
            targets.entry(parts(path).0).or_default().insert(parts(place).0);
        }
        let (mut unknown, mut added) = (Vec::new(), 0);
        let mut possible_tasks = Vec::new();
        for Stray { path, content, .. } in strays.iter().filter(|stray| stray.place.is_none()) {
            let mut above = path.rmatch_indices('/').map(|(at, _)| at + 1).chain([0]);
            let neighbours = above.find_map(|at| Some((at, targets.get(&path[..at])?)));
            // A short given file, such as a `mod.rs`, has too few lines to be recognized.
            let is_given = neighbours.is_some_and(|(at, folders)| {
                let mut places = folders.iter().map(|folder| format!("{folder}{}", &path[at..]));
                places
                    .all(|place| self.starter.contains_key(&place) && !self.tasks.contains(&place))
            });
            let name = original_name(path);
            if !is_given && self.tasks.iter().any(|task| parts(task).1 == name) {
                possible_tasks.push(path);
            }
            let Some((at, folders)) = neighbours else {
                unknown.push(path);
                continue;
            };
            // Loose files come from several folders. The compiler reads a new module only in the
            // folder that declares it.
            for folder in folders {
                let place = format!("{folder}{}", &path[at..]);
                if folders.len() > 1 && self.starter.contains_key(&place) {
                    unknown.push(path);
                    continue;
                }
                added += content.len();
                check_size(added)?;
                found.sources.entry(place).or_insert_with(|| content.clone());
            }
        }
        if !moved.is_empty() {
            found
                .notes
                .push(format!("files were recognized by their content: {}", abbreviate(&moved)));
        }
        if !unknown.is_empty() {
            unknown.dedup();
            found.notes.push(format!("not part of a project crate: {}", abbreviate(&unknown)));
        }
        if !possible_tasks.is_empty() {
            found.flags.push(format!(
                "a file has the name of a file with holes, but its content does not show its \
                 place: {}. It may not have been graded; please hand in the zip of `cargo grade \
                 pack`",
                abbreviate(&possible_tasks)
            ));
        }
        if !doubts.is_empty() {
            found.flags.push(format!("it has two versions of a file: {}", abbreviate(&doubts)));
        }
        Ok(())
    }

    fn nothing_found(&self, scan: &Scan<'_>) -> String {
        let names: Vec<&String> = scan.files.keys().chain(&scan.others).collect();
        let content = match names[..] {
            [] => "and no other files outside of `target` and hidden folders".into(),
            _ if !scan.closed.is_empty() => format!("in its first {NESTING} levels of archives"),
            _ => format!("only {}", abbreviate(&names)),
        };
        format!(
            "it has no source of any project crate, {content}; please hand in a zip that contains {}",
            self.example
        )
    }
}

pub(super) fn check_size(bytes: usize) -> Result<(), String> {
    if bytes > SOURCES {
        return Err(format!(
            "its sources have more than {SOURCES} bytes in total; please remove generated files"
        ));
    }
    Ok(())
}

/// Splits a path into its folder, with the last slash, and its name.
fn parts(path: &str) -> (&str, &str) {
    path.split_at(path.rfind('/').map_or(0, |at| at + 1))
}

/// Returns `point.rs` for names such as `Point.rs.txt`, `point (1).rs` and `point-2.rs`.
fn original_name(path: &str) -> String {
    let stem = parts(path).1.split(|c: char| !c.is_alphanumeric() && c != '_').next();
    format!("{}.rs", stem.unwrap_or_default().to_ascii_lowercase())
}

/// Returns true for files of the course's tests and tools.
fn is_infrastructure(path: &str) -> bool {
    let tools = ["tests", "grader", "proto", "examples", "benches"];
    path.split('/').any(|name| tools.contains(&name) || name.ends_with("suite"))
        || path.starts_with("game/src/")
        || path.contains("/game/src/")
}

/// Returns true if writing this Rust file cannot fail because of its name. Folders have no dots,
/// so they never collide with files.
fn can_be_created(path: &str) -> bool {
    let below = path.split_once("/src/").map_or(path, |(_, below)| below);
    path.ends_with(".rs") && !parts(below).0.contains('.') && is_harmless(path)
}

fn is_harmless(path: &str) -> bool {
    !path.contains(char::is_control) && path.split('/').all(|name| name.len() <= NAME)
}

/// Returns the lines that identify a file: no comments, no holes, and no short lines.
fn code(content: &[u8]) -> BTreeSet<String> {
    let telling =
        |line: &&str| line.len() > 8 && !line.starts_with("//") && !line.contains("hole(");
    let text = String::from_utf8_lossy(content);
    text.lines().map(str::trim).filter(telling).map(str::to_owned).collect()
}
