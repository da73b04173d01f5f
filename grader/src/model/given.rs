//! Decides which of a student's files count, and describes changes to the course's own files.
//!
//! `cargo grade` at home and the class grader both use this module, so they say the same. There
//! are four kinds of files:
//!
//! - *Ordinary sources* in the `src` folder of a student package. The student's version counts.
//! - *Given files*, listed in `course.toml`. The student's version counts, and a change is reported.
//! - *Fixed files*: the given files through which tests control or observe the code. [`FIXED`]
//!   lists them. The course's version counts, and a change is reported.
//! - *Tests and manifests*. The course's version counts, and a change is reported.
//!
//! A comment in a given or fixed file is not a change.
//!
//! Fixed files prevent accidents, not attacks: a student's `lib.rs` can load any module in their
//! place. Verdicts are protected by the judge, which links none of these sources.

use std::collections::BTreeSet;
use std::fs;

use crate::model::base::Base;
use crate::model::checkpoint;
use crate::model::comments;
use crate::model::course::Course;
use crate::model::markers;
use crate::model::tree::{self, Files};
use crate::model::workspace::{COURSE, Workspace};

/// The path of the list of fixed files. In a course without this list, all given files are fixed.
pub(crate) const FIXED: &str = "grader/fixed-files.txt";

/// The maximum number of file names in one sentence.
const NAMED: usize = 3;

/// The maximum number of lines in a file that is merged. A merge takes quadratic time.
const MERGED_LINES: usize = 3_000;

/// The maximum sum of the squares of the merged files' lengths, in lines. Without it, a record could
/// ask for the longest merge in each of the course's files. It is enough for 200 files of 500 lines.
const MAX_SQUARED_LINES: usize = 50_000_000;

/// The given files of a course.
#[derive(Debug, Clone)]
pub struct Given {
    all: BTreeSet<String>,
    fixed: BTreeSet<String>,
}

impl Given {
    /// Reads the lists of a workspace.
    pub fn of(workspace: &Workspace, course: &Course) -> Self {
        let all: BTreeSet<String> = course.stages.iter().flat_map(|s| s.given.clone()).collect();
        let Ok(list) = workspace.read(FIXED) else { return Given { fixed: all.clone(), all } };
        let paths = tree::entries(&list);
        Given { all, fixed: paths.map(str::to_owned).collect() }
    }

    /// Returns the paths of the fixed files.
    pub fn fixed(&self) -> &BTreeSet<String> {
        &self.fixed
    }

    /// Describes the changed given files, in one sentence for each kind.
    pub fn changes(&self, is_changed: impl Fn(&str) -> bool) -> Vec<String> {
        let changed = self.all.union(&self.fixed).map(String::as_str).filter(|p| is_changed(p));
        let (fixed, free): (Vec<&str>, Vec<&str>) = changed.partition(|p| self.fixed.contains(*p));
        let ours = "The tests depend on it, so a class is graded with the course's version; move the change to another file";
        let theirs = "A class is graded with the changed version";
        let kinds = [("a given file", fixed, ours), ("a given file", free, theirs)];
        kinds.into_iter().filter_map(sentence).collect()
    }

    /// Completes a student's sources with the starter's, and restores the fixed files.
    pub fn complete(&self, sources: &mut Files, starter: &Files) {
        for (path, content) in starter {
            // The compiler refuses a module that has both `name.rs` and `name/mod.rs`.
            let twin = match path.strip_suffix("/mod.rs") {
                Some(module) => format!("{module}.rs"),
                None => format!("{}/mod.rs", path.trim_end_matches(".rs")),
            };
            let present = sources.contains_key(path) || sources.contains_key(&twin);
            if !present || self.fixed.contains(path) {
                sources.insert(path.clone(), content.clone());
            }
        }
    }
}

/// Describes the changed tests and manifests. `read` returns the student's version of a file.
pub fn ignored_changes(base: &Base, read: impl Fn(&str) -> Option<Vec<u8>>) -> Vec<String> {
    let changed = |wanted: &dyn Fn(&str) -> bool| -> Vec<&str> {
        let differs = |path: &str, sum: u32| {
            read(path)
                .is_some_and(|c| crc32fast::hash(&c) != sum && crc32fast::hash(&plain(&c)) != sum)
        };
        let found = base.others.iter().filter(|(path, sum)| wanted(path) && differs(path, **sum));
        found.map(|(path, _)| path.as_str()).collect()
    };
    let is_tool = |path: &str| tree::TOOLS.iter().any(|folder| path.starts_with(folder));
    let tests = changed(&|p| p == COURSE || p.ends_with(".rs") && !is_tool(p));
    let manifests = changed(&|path| path.ends_with("Cargo.toml"));
    let kinds = [
        ("a test file", tests, "A class is graded with the course's tests"),
        ("a manifest", manifests, "A class is graded without added dependencies"),
    ];
    kinds.into_iter().filter_map(sentence).collect()
}

/// Returns the first lines of `cargo grade`: a note for each kind of changed course file. The text
/// is empty in the reference, which has no record of original files.
pub(crate) fn notes(workspace: &Workspace, course: &Course) -> String {
    let Ok(base) = Base::read(workspace) else { return String::new() };
    let read = |path: &str| fs::read(workspace.root.join(path)).ok();
    let mut changes = Given::of(workspace, course).changes(|path| {
        let versions = read(path).zip(base.sources.get(path));
        versions.is_some_and(|(now, original)| differ_in_code(&now, original.as_bytes()))
    });
    changes.extend(ignored_changes(&base, read));
    changes.iter().map(|change| format!("note: {change}.\n")).collect()
}

/// Returns true if two texts differ in more than white space and a byte-order mark.
pub fn differ(one: &[u8], other: &[u8]) -> bool {
    let visible = |text| plain(text).into_iter().filter(|byte| !byte.is_ascii_whitespace());
    one != other && !visible(one).eq(visible(other))
}

/// Works like [`differ`] for two Rust sources, but also ignores their comments.
pub fn differ_in_code(one: &[u8], other: &[u8]) -> bool {
    let bare = |source| comments::remove(&String::from_utf8_lossy(source));
    differ(one, other) && differ(bare(one).as_bytes(), bare(other).as_bytes())
}

/// Removes a byte-order mark and turns CRLF into LF, as the compiler does.
pub fn plain(content: &[u8]) -> Vec<u8> {
    let content = content.strip_prefix(b"\xef\xbb\xbf").unwrap_or(content);
    match std::str::from_utf8(content) {
        Ok(text) if text.contains('\r') => text.replace("\r\n", "\n").into(),
        _ => content.to_vec(),
    }
}

/// Brings sources from the release `old` to the release of `starter`, with the three-way merge of
/// `cargo grade upgrade`. Returns the files that cannot be merged; they stay as they are.
///
/// `sources` and `old` may be hostile. They are never parsed as Rust here, because deeply nested
/// code overflows the parser's stack.
pub fn upgrade(sources: &mut Files, old: &Base, starter: &Files) -> Vec<String> {
    let mut conflicts = Vec::new();
    let mut merges = Merges::default();
    for (path, original) in &old.sources {
        let Some(mine) = sources.get(path) else { continue };
        let Some(new) = starter.get(path) else {
            // A checkpoint may have a whole file of solutions, which no starter has.
            if mine == original.as_bytes() && markers::holes_in(original).is_empty() {
                sources.remove(path);
            }
            continue;
        };
        let new = String::from_utf8_lossy(new);
        // With a checkpoint's solutions in the common ancestor, the merge would cut them out.
        let merged = match checkpoint::without_solutions(original, &new) {
            Some(old) if mine == old.as_bytes() => Some(new.into_owned()),
            // Starters with and without guides differ only in documentation, which needs no merge.
            Some(old) if code(&new).eq(code(&old)) => continue,
            Some(old) => merges.merge(&old, &String::from_utf8_lossy(mine), &new),
            None => None,
        };
        match merged {
            Some(merged) => drop(sources.insert(path.clone(), merged.into())),
            None => conflicts.push(path.clone()),
        }
    }
    conflicts
}

/// The merges of one student's files, whose total cost is limited.
#[derive(Default)]
pub(super) struct Merges {
    squared_lines: usize,
}

impl Merges {
    /// Merges the changes from `old` to `mine` and to `new`, unless they conflict or a limit is
    /// reached.
    pub(super) fn merge(&mut self, old: &str, mine: &str, new: &str) -> Option<String> {
        let lines = [old, mine, new].map(|text| text.lines().count()).into_iter().max()?;
        if lines > MERGED_LINES || self.squared_lines + lines * lines > MAX_SQUARED_LINES {
            return None;
        }
        self.squared_lines += lines * lines;
        diffy::merge(old, mine, new).ok()
    }
}

/// Returns the lines that are not documentation.
pub(super) fn code(text: &str) -> impl Iterator<Item = &str> {
    text.lines().filter(|line| !line.trim_start().starts_with("///"))
}

/// Lists the first few names, and counts the others.
pub fn abbreviate(names: &[impl AsRef<str>]) -> String {
    let first: Vec<&str> = names.iter().take(NAMED).map(AsRef::as_ref).collect();
    match names.len() - first.len() {
        0 => first.join(", "),
        more => format!("{} and {more} more", first.join(", ")),
    }
}

fn sentence((kind, paths, effect): (&str, Vec<&str>, &str)) -> Option<String> {
    (!paths.is_empty()).then(|| format!("{kind} was changed: {}. {effect}", abbreviate(&paths)))
}
