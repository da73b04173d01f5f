//! The markers of the reference: `// BEGIN SOLUTION 1.raw_get` and `// END SOLUTION`.
//!
//! This module only reads lines. [`cut`](crate::model::cut) finds out which code a block
//! contains. The two are separate on purpose: the handout's last check compares its result with
//! these lines, and must not depend on the code that did the cutting.

use std::collections::BTreeSet;

/// A marked block. Line numbers start at 1.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Block {
    pub id: String,
    /// The line of the opening marker.
    pub begin: usize,
    /// The line of the closing marker.
    pub end: usize,
}

/// A marker that has no partner, or another mistake in a marked file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Unpaired {
    /// The line of the marker.
    pub line: usize,
    pub what: String,
}

/// Returns the hole's id if the line is an opening marker.
pub fn begin(line: &str) -> Option<&str> {
    comment(line)?.strip_prefix("BEGIN SOLUTION").map(str::trim)
}

/// Returns true if the line is a closing marker.
pub fn end(line: &str) -> bool {
    comment(line).is_some_and(|text| text.starts_with("END SOLUTION"))
}

/// Returns the holes that a source has solved, between markers.
pub(crate) fn holes_in(text: &str) -> BTreeSet<&str> {
    // Most sources have no marker, and one search is much faster than a look at each line.
    if !text.contains("BEGIN SOLUTION") {
        return BTreeSet::new();
    }
    text.lines().filter_map(begin).collect()
}

fn comment(line: &str) -> Option<&str> {
    line.trim_start().strip_prefix("//").map(str::trim)
}

/// Returns the blocks of a file, in order.
///
/// # Errors
/// A list of all markers without a partner or without an id.
pub fn blocks(text: &str) -> Result<Vec<Block>, Vec<Unpaired>> {
    let (mut blocks, mut wrong) = (Vec::new(), Vec::new());
    let mut open: Option<(String, usize)> = None;
    for (line, content) in (1..).zip(text.lines()) {
        if let Some(id) = begin(content) {
            if let Some((before, at)) = open.replace((id.to_owned(), line)) {
                wrong
                    .push(Unpaired { line: at, what: format!("the block of {before} has no end") });
            }
            if id.is_empty() || id.contains(char::is_whitespace) {
                wrong.push(Unpaired { line, what: "the marker has no valid hole id".into() });
            }
        } else if end(content) {
            match open.take() {
                Some((id, begin)) => blocks.push(Block { id, begin, end: line }),
                None => wrong
                    .push(Unpaired { line, what: "this end marker has no begin marker".into() }),
            }
        }
    }
    if let Some((id, line)) = open {
        wrong.push(Unpaired { line, what: format!("the block of {id} has no end") });
    }
    if wrong.is_empty() { Ok(blocks) } else { Err(wrong) }
}

/// Returns the trimmed lines inside the blocks of `secret` holes, and then all others. The markers
/// are in neither list. The function never fails: after an opening marker without a partner, all
/// lines up to the end of the file count as inside.
pub fn inside_and_outside<'a>(
    text: &'a str,
    secret: &dyn Fn(&str) -> bool,
) -> (Vec<&'a str>, Vec<&'a str>) {
    let (mut inside, mut outside) = (Vec::new(), Vec::new());
    let mut hidden = false;
    for line in text.lines() {
        if let Some(id) = begin(line) {
            hidden = secret(id);
        } else if end(line) {
            hidden = false;
        } else if hidden {
            inside.push(line.trim());
        } else {
            outside.push(line.trim());
        }
    }
    (inside, outside)
}
