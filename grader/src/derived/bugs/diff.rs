//! Parses unified diffs and applies them in memory, without external tools.
//!
//! A hunk applies where all its old lines follow each other. If there are several such places, the
//! one nearest to the hunk's line number is used. A hunk that matches only partly is an error.

use super::Wrong;
use crate::tree::Files;

/// Changes to some files.
#[derive(Debug, Clone)]
pub struct Diff {
    files: Vec<Change>,
}

#[derive(Debug, Clone)]
struct Change {
    path: String,
    hunks: Vec<Hunk>,
}

#[derive(Debug, Clone)]
struct Hunk {
    /// The line of the hunk in the patch file.
    line: usize,
    /// The line number that the hunk states for the old file.
    at: usize,
    old: Vec<String>,
    new: Vec<String>,
}

fn wrong(line: usize, what: impl Into<String>) -> Wrong {
    Wrong { line, what: what.into(), mend: "create the patch again".into() }
}

impl Diff {
    /// Parses a diff. `first` is the line number of its first line in its file.
    ///
    /// # Errors
    /// A line cannot be parsed. The error contains its number.
    pub fn parse(text: &str, first: usize) -> Result<Self, Wrong> {
        let mut files: Vec<Change> = Vec::new();
        let mut in_hunk = false;
        let mut lines = (first..).zip(text.lines()).peekable();
        while let Some((number, line)) = lines.next() {
            let header = line.starts_with("--- ")
                && lines.peek().is_some_and(|(_, next)| next.starts_with("+++ "));
            if header {
                let (_, new) = lines.next().unwrap_or_default();
                if line.contains("/dev/null") || new.contains("/dev/null") {
                    return Err(wrong(
                        number,
                        "a patch can only change files, not add or remove them",
                    ));
                }
                let path = new.trim_start_matches("+++ ").split('\t').next().unwrap_or_default();
                let path = path.strip_prefix("b/").unwrap_or(path).to_owned();
                files.push(Change { path, hunks: Vec::new() });
                in_hunk = false;
            } else if let Some(place) = line.strip_prefix("@@") {
                let Some(file) = files.last_mut() else {
                    return Err(wrong(
                        number,
                        "this change has no file; a line `--- a/..` must come first",
                    ));
                };
                file.hunks.push(Hunk {
                    line: number,
                    at: old_line(place),
                    old: Vec::new(),
                    new: Vec::new(),
                });
                in_hunk = true;
            } else if line.starts_with("diff ") {
                in_hunk = false;
            } else if in_hunk && let Some(hunk) = files.last_mut().and_then(|f| f.hunks.last_mut())
            {
                hunk.take(number, line)?;
            }
        }
        for hunk in files.iter_mut().flat_map(|file| &mut file.hunks) {
            hunk.drop_blank_end();
        }
        match files.iter().any(|file| !file.hunks.is_empty()) {
            true => Ok(Diff { files }),
            false => Err(wrong(first, "there is no diff after the header")),
        }
    }

    /// Returns the files that the diff changes.
    pub fn paths(&self) -> impl Iterator<Item = &str> {
        self.files.iter().map(|file| file.path.as_str())
    }

    /// Returns the lines of a file that the diff changes, counted from 1 before the change. Returns
    /// none where the diff no longer applies.
    pub fn lines_in(&self, path: &str, text: &str) -> Vec<usize> {
        let lines: Vec<&str> = text.split('\n').collect();
        let hunks = self.files.iter().filter(|file| file.path == path).flat_map(|file| &file.hunks);
        hunks.flat_map(|hunk| hunk.find(&lines, 0).map(|at| hunk.changed(at))).flatten().collect()
    }

    /// Applies the diff. Returns the changed files with their new content.
    ///
    /// # Errors
    /// The diff no longer applies. The error contains the place and the reason.
    pub fn apply(&self, to: &Files) -> Result<Files, Wrong> {
        let mut changed = Files::new();
        for file in &self.files {
            let first = file.hunks.first().map_or(1, |hunk| hunk.line);
            let text = to.get(&file.path).and_then(|content| std::str::from_utf8(content).ok());
            let Some(text) = text else {
                return Err(wrong(first, format!("there is no file {}", file.path)));
            };
            let mut lines: Vec<&str> = text.split('\n').collect();
            // Earlier hunks add or remove lines, so later ones must be shifted.
            let mut drift = 0isize;
            for hunk in &file.hunks {
                let Some(at) = hunk.find(&lines, drift) else {
                    return Err(wrong(hunk.line, hunk.misfit(&lines, &file.path)));
                };
                drift += hunk.new.len().cast_signed() - hunk.old.len().cast_signed();
                lines.splice(at..at + hunk.old.len(), hunk.new.iter().map(String::as_str));
            }
            let new = lines.join("\n");
            if new == text {
                return Err(wrong(first, format!("the patch changes nothing in {}", file.path)));
            }
            changed.insert(file.path.clone(), new.into());
        }
        Ok(changed)
    }
}

impl Hunk {
    fn take(&mut self, number: usize, line: &str) -> Result<(), Wrong> {
        let (sign, rest) = line.split_at_checked(1).unwrap_or((" ", ""));
        match sign {
            " " => {
                self.old.push(rest.to_owned());
                self.new.push(rest.to_owned());
            }
            "-" => self.old.push(rest.to_owned()),
            "+" => self.new.push(rest.to_owned()),
            "\\" => {}
            _ => return Err(wrong(number, "this line does not begin with a space, `-` or `+`")),
        }
        Ok(())
    }

    /// Removes empty lines at the end. They belong to the file that contains the diff, not to the
    /// hunk.
    fn drop_blank_end(&mut self) {
        while self.old.last().is_some_and(String::is_empty)
            && self.new.last().is_some_and(String::is_empty)
        {
            self.old.pop();
            self.new.pop();
        }
    }

    /// Returns the lines that differ if the hunk is at `at` (from 0), without the common lines at
    /// the start and at the end.
    fn changed(&self, at: usize) -> std::ops::Range<usize> {
        let same = |(old, new): &(&String, &String)| old == new;
        let before = self.old.iter().zip(&self.new).take_while(same).count();
        let behind = self.old.iter().rev().zip(self.new.iter().rev()).take_while(same).count();
        let end = self.old.len().saturating_sub(behind).max(before + 1);
        at + 1 + before..at + 1 + end
    }

    fn find(&self, lines: &[&str], drift: isize) -> Option<usize> {
        let wanted = self.at.saturating_sub(1).saturating_add_signed(drift);
        let fits = |at: &usize| lines[*at..*at + self.old.len()].iter().eq(self.old.iter());
        let last = lines.len().checked_sub(self.old.len())?;
        (0..=last).filter(fits).min_by_key(|at| at.abs_diff(wanted))
    }

    fn misfit(&self, lines: &[&str], path: &str) -> String {
        let gone = self.old.iter().find(|old| !lines.contains(&old.as_str()));
        match gone {
            Some(line) => format!("{path} no longer has the line `{}`", line.trim()),
            None => format!("{path} has these lines, but other lines are now between them"),
        }
    }
}

/// Parses `@@ -12,3 +12,4 @@` and returns 12. Returns 1 if there is no number.
fn old_line(place: &str) -> usize {
    let digits = place.trim_start().trim_start_matches('-');
    digits.split(|c: char| !c.is_ascii_digit()).next().and_then(|n| n.parse().ok()).unwrap_or(1)
}
