//! Replaces the body of one function, also in a file with syntax errors.
//!
//! If the file parses, the parser finds the body. Otherwise its braces cannot be trusted, so the
//! function is found by its signature, and the end of its body by indentation. A body never extends
//! into the next item at the function's own indentation. Among the possible ends, the first one
//! that makes the file parse is used, because it removes the least text. If there is none, the file
//! has another error, and the body ends at the brace that is aligned with the signature.

use crate::model::base::CutBody;
use crate::model::cut;

/// The number of possible ends to try. Each attempt parses the whole file.
const MAX_ENDS: usize = 64;

/// A file in which one function has its original body again.
#[derive(Debug)]
pub struct Restored {
    /// The new text of the file.
    pub text: String,
    /// The replaced text, from the body's opening brace to its end.
    pub removed: String,
}

/// Restores the body of a function. Returns `None` if its beginning or its end cannot be found.
pub fn restore(text: &str, of: &CutBody) -> Option<Restored> {
    match cut::functions(text) {
        Ok(functions) => find(&functions, of).map(|f| replace(text, f.body, f.end + 1, of)),
        Err(_) => restore_by_indentation(text, of),
    }
}

fn find<'a>(functions: &'a [cut::Function], of: &CutBody) -> Option<&'a cut::Function> {
    let same: Vec<_> = functions.iter().filter(|f| f.path == of.path).collect();
    nth_or_only(&same, of.nth)
}

fn nth_or_only<T: Copy>(all: &[T], nth: usize) -> Option<T> {
    all.get(if all.len() == 1 { 0 } else { nth }).copied()
}

/// Replaces a body. `from` is the position after its opening brace, and `to` after its end.
fn replace(text: &str, from: usize, to: usize, of: &CutBody) -> Restored {
    Restored {
        text: format!("{}{}}}{}", &text[..from], of.body, &text[to..]),
        removed: text[from - 1..to].to_owned(),
    }
}

fn restore_by_indentation(text: &str, of: &CutBody) -> Option<Restored> {
    let lines = lines(text);
    let same: Vec<usize> = (0..lines.len()).filter(|&at| declares(&lines, at, &of.path)).collect();
    let lines = &lines[nth_or_only(&same, of.nth)?..];
    let signature = &lines[0];
    let from = signature.start + text[signature.start..].find('{')? + 1;
    // If the signature is damaged, this brace may belong to other code.
    syn::parse_str::<syn::ImplItemFn>(&format!("{}}}", &text[signature.start..from])).ok()?;

    let ends = possible_ends(lines, from);
    let parses = |restored: &Restored| {
        cut::functions(&restored.text)
            .is_ok_and(|all| find(&all, of).is_some_and(|f| f.body == from))
    };
    let up_to = |last: &&Line<'_>| replace(text, from, last.end(), of);
    ends.iter().take(MAX_ENDS).map(up_to).find(parses).or_else(|| {
        let aligned = ends.iter().find(|l| l.indent == signature.indent && l.code.ends_with('}'));
        // Only the parser can tell a function from its copy in a comment.
        aligned.filter(|_| same.len() == 1).map(up_to)
    })
}

/// Returns the lines that may be the last of the function. Its signature begins in the first line.
fn possible_ends<'a>(lines: &'a [Line<'a>], from: usize) -> Vec<&'a Line<'a>> {
    let indent = lines[0].indent;
    let mut ends = Vec::new();
    for (at, line) in lines.iter().enumerate().filter(|(_, line)| line.end() >= from) {
        let Some(next) = lines.get(at + 1) else {
            ends.push(line);
            break;
        };
        let inside = next.indent > indent || (next.indent == indent && next.code.starts_with('}'));
        if !inside || next.begins_item() {
            ends.push(line);
        }
        if !inside && next.begins_item() {
            break;
        }
    }
    ends
}

/// Returns true if line `at` begins the function `Type::name` or `name`.
fn declares(lines: &[Line<'_>], at: usize, path: &str) -> bool {
    let (owner, name) = path.split_once("::").map_or((None, path), |(o, name)| (Some(o), name));
    let line = &lines[at];
    let declared = line.words().skip_while(|word| *word != "fn").nth(1);
    if declared != Some(name) || !line.begins_with_keyword() {
        return false;
    }
    let outer = lines[..at].iter().rfind(|l| l.indent < line.indent && l.begins_with_keyword());
    match owner {
        Some(owner) => outer.is_some_and(|outer| outer.words().any(|word| word == owner)),
        None => outer.is_none_or(|outer| outer.words().any(|word| word == "mod")),
    }
}

/// A line that is not blank.
struct Line<'a> {
    /// The byte position of `code` in the file.
    start: usize,
    /// The width of the indentation. A tab counts as four spaces.
    indent: usize,
    /// The text without white space around it.
    code: &'a str,
}

fn lines(text: &str) -> Vec<Line<'_>> {
    let (mut lines, mut at) = (Vec::new(), 0);
    for line in text.split_inclusive('\n') {
        let space = &line[..line.len() - line.trim_start().len()];
        if space.len() < line.len() {
            let indent = space.chars().map(|c| if c == '\t' { 4 } else { 1 }).sum();
            lines.push(Line { start: at + space.len(), indent, code: line.trim() });
        }
        at += line.len();
    }
    lines
}

impl Line<'_> {
    fn end(&self) -> usize {
        self.start + self.code.len()
    }

    fn words(&self) -> impl Iterator<Item = &str> {
        self.code.split(|c: char| !c.is_alphanumeric() && c != '_').filter(|word| !word.is_empty())
    }

    fn begins_with_keyword(&self) -> bool {
        const KEYWORDS: &str =
            "pub fn async const static impl trait struct enum type mod use macro_rules";
        let first = self.words().next().filter(|word| self.code.starts_with(word));
        KEYWORDS.split(' ').any(|keyword| first == Some(keyword))
    }

    fn begins_item(&self) -> bool {
        self.code.starts_with("///") || self.code.starts_with("#[") || self.begins_with_keyword()
    }
}
