//! Unified diffs of several files, applied in memory with `diffy`.
//!
//! Authors edit their patches by hand, so the numbers in a hunk's header may be wrong. This module
//! only splits a diff into hunks and counts their lines again. A hunk applies where all its old
//! lines follow each other. If there are several such places, the one nearest to its line number is
//! used.

use super::Wrong;
use crate::model::tree::{self, Files};

/// Changes to some files.
#[derive(Debug, Clone)]
pub struct Diff {
    hunks: Vec<Hunk>,
}

#[derive(Debug, Clone)]
struct Hunk {
    path: String,
    /// The line of the hunk in the patch file.
    line: usize,
    /// The line number that the hunk states for the old file.
    at: usize,
    /// Each begins with a space, `-` or `+`.
    lines: Vec<String>,
}

fn wrong(line: usize, what: impl Into<String>) -> Wrong {
    Wrong { line, what: what.into(), mend: "create the patch again".into() }
}

impl Diff {
    /// Parses a diff. `first` is the line number of its first line in its file.
    ///
    /// # Errors
    /// A line cannot be parsed. The error contains its number.
    pub(crate) fn parse(text: &str, first: usize) -> Result<Self, Wrong> {
        let (mut hunks, mut path, mut in_hunk) = (Vec::<Hunk>::new(), None, false);
        let mut lines = (first..).zip(text.lines()).peekable();
        while let Some((number, line)) = lines.next() {
            let is_header =
                |(_, new): &(_, &str)| line.starts_with("--- ") && new.starts_with("+++ ");
            if let Some((_, new)) = lines.next_if(is_header) {
                if line.contains("/dev/null") || new.contains("/dev/null") {
                    return Err(wrong(
                        number,
                        "a patch can only change files, not add or remove them",
                    ));
                }
                let name = new.trim_start_matches("+++ ").split('\t').next().unwrap_or_default();
                (path, in_hunk) = (Some(name.strip_prefix("b/").unwrap_or(name)), false);
            } else if let Some(place) = line.strip_prefix("@@") {
                let what = "this change has no file; a line `--- a/..` must come first";
                let path = path.ok_or_else(|| wrong(number, what))?.to_owned();
                hunks.push(Hunk { path, line: number, at: old_line(place), lines: Vec::new() });
                in_hunk = true;
            } else if line.starts_with("diff ") {
                in_hunk = false;
            } else if let Some(hunk) =
                hunks.last_mut().filter(|_| in_hunk && !line.starts_with('\\'))
            {
                if !line.is_empty() && !line.starts_with([' ', '-', '+']) {
                    return Err(wrong(number, "this line does not begin with a space, `-` or `+`"));
                }
                hunk.lines.push(format!("{line:1}"));
            }
        }
        for hunk in &mut hunks {
            // Empty lines at the end belong to the file that contains the diff.
            while hunk.lines.pop_if(|line| line == " ").is_some() {}
        }
        match hunks.is_empty() {
            true => Err(wrong(first, "there is no diff after the header")),
            false => Ok(Diff { hunks }),
        }
    }

    /// Returns the files that the diff changes.
    pub(crate) fn paths(&self) -> impl Iterator<Item = &str> {
        self.hunks.chunk_by(|a, b| a.path == b.path).map(|hunks| hunks[0].path.as_str())
    }

    /// Returns the lines of a file that the diff changes, counted from 1 before the change. Returns
    /// none where the diff no longer applies.
    pub(crate) fn lines_in(&self, path: &str, text: &str) -> Vec<usize> {
        let changed = |new: String| {
            let same = |(old, new): &(&str, &str)| old == new;
            let before = text.lines().zip(new.lines()).take_while(same).count();
            let behind = text.lines().rev().zip(new.lines().rev()).take_while(same).count();
            before + 1..=(text.lines().count() - behind).max(before + 1)
        };
        let hunks = self.hunks.iter().filter(|hunk| hunk.path == path);
        hunks.filter_map(|hunk| hunk.apply(text).ok()).flat_map(changed).collect()
    }

    /// Applies the diff. Returns the changed files with their new content.
    ///
    /// # Errors
    /// The diff no longer applies. The error contains the place and the reason.
    pub(crate) fn apply(&self, to: &Files) -> Result<Files, Wrong> {
        let mut changed = Files::new();
        // From the end, so that no hunk moves the place of another.
        for hunk @ Hunk { path, line, .. } in self.hunks.iter().rev() {
            let text = tree::text(&changed, path).or_else(|_| tree::text(to, path));
            let text = text.map_err(|_| wrong(*line, format!("there is no file {path}")))?;
            changed.insert(path.clone(), hunk.apply(text)?.into());
        }
        match self.hunks.iter().find(|hunk| changed.get(&hunk.path) == to.get(&hunk.path)) {
            Some(hunk) => {
                Err(wrong(hunk.line, format!("the patch changes nothing in {}", hunk.path)))
            }
            None => Ok(changed),
        }
    }
}

impl Hunk {
    fn apply(&self, text: &str) -> Result<String, Wrong> {
        let Hunk { path, line, at, lines } = self;
        let without = |sign| lines.iter().filter(move |line| !line.starts_with(sign));
        let (old, new) = (without('+').count(), without('-').count());
        let hunk = format!("@@ -{at},{old} +{at},{new} @@\n{}\n", lines.join("\n"));
        let patch = diffy::Patch::from_str(&hunk).map_err(|e| wrong(*line, e.to_string()))?;
        diffy::apply(text, &patch).map_err(|_| {
            let gone = without('+').find(|old| !text.lines().any(|line| line == &old[1..]));
            let what = match gone {
                Some(gone) => format!("{path} no longer has the line `{}`", gone[1..].trim()),
                None => format!("{path} has these lines, but other lines are now between them"),
            };
            wrong(*line, what)
        })
    }
}

/// Parses `@@ -12,3 +12,4 @@` and returns 12. Returns 1 if there is no number.
fn old_line(place: &str) -> usize {
    let digits = place.trim_start().trim_start_matches('-');
    digits.split(|c: char| !c.is_ascii_digit()).next().and_then(|n| n.parse().ok()).unwrap_or(1)
}
