//! Bugs written as find-and-replace edits.
//!
//! An [`Edit`] finds code that occurs once in a source file, or once in one function of it, and
//! replaces it. Code is compared token by token, so comments, indentation and line breaks make no
//! difference. An edit stays valid until the code itself changes.

use std::ops::Range;

use proc_macro2::{Delimiter, Span, TokenStream, TokenTree};
use serde::Deserialize;

use super::Wrong;
use crate::model::cut;
use crate::model::suggest::did_you_mean;
use crate::model::tree::Files;

/// Find and replace in one source file.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Edit {
    /// The source file, relative to the root.
    pub file: String,
    /// The function that contains the code, as `Type::name` or `name`. Only needed if `find` also
    /// occurs in other functions.
    #[serde(rename = "in")]
    pub function: Option<String>,
    /// The code to replace.
    pub find: String,
    /// The replacement. Its second and later lines get the indentation of the original code.
    pub replace: String,
    /// The line of `find` in the zoo's file.
    #[serde(skip)]
    pub line: usize,
}

/// Applies edits that belong together. Each edit finds its place in the original files, so the
/// edits do not affect each other.
///
/// # Errors
/// The place of an edit cannot be found or is not unique. The error is about the first such edit.
pub fn apply(edits: &[Edit], to: &Files) -> Result<Files, Wrong> {
    let mut places: Vec<(&Edit, Range<usize>)> = Vec::new();
    for edit in edits {
        let place = edit.place(edit.text(to)?)?;
        let overlaps = |(other, taken): &(&Edit, Range<usize>)| {
            other.file == edit.file && taken.start < place.end && place.start < taken.end
        };
        if places.iter().any(overlaps) {
            return Err(edit.wrong(
                format!("two edits replace the same code of {}", edit.file),
                "make them one edit",
            ));
        }
        places.push((edit, place));
    }
    // Start at the end of the file, so that the earlier places do not move.
    places.sort_by_key(|(_, place)| std::cmp::Reverse(place.start));
    let mut changed = Files::new();
    for (edit, place) in places {
        let text = edit.text(if changed.contains_key(&edit.file) { &changed } else { to })?;
        let new = edit.replaced(text, place);
        changed.insert(edit.file.clone(), new.into());
    }
    match edits.iter().find(|edit| changed.get(&edit.file) == to.get(&edit.file)) {
        Some(edit) => Err(edit.wrong(
            format!("the edit changes nothing in {}", edit.file),
            "write the mistake into `replace`",
        )),
        None => Ok(changed),
    }
}

impl Edit {
    /// Returns the lines that the edit replaces, counted from 1. Returns none if `find` does not
    /// occur.
    pub fn lines_in(&self, text: &str) -> Range<usize> {
        let line = |at: usize| text[..at].matches('\n').count() + 1;
        self.place(text).map_or(0..0, |place| line(place.start)..line(place.end) + 1)
    }

    fn wrong(&self, what: impl Into<String>, mend: &str) -> Wrong {
        Wrong { line: self.line, what: what.into(), mend: mend.into() }
    }

    fn text<'a>(&self, files: &'a Files) -> Result<&'a str, Wrong> {
        let text = files.get(&self.file).and_then(|content| std::str::from_utf8(content).ok());
        text.ok_or_else(|| {
            self.wrong(format!("there is no file {}", self.file), "write its new path into `file`")
        })
    }

    /// Returns the range of bytes to replace.
    fn place(&self, text: &str) -> Result<Range<usize>, Wrong> {
        let wanted = tokens(&self.find).filter(|wanted| !wanted.is_empty()).ok_or_else(|| {
            self.wrong("`find` is not complete code", "close each bracket and each quote in it")
        })?;
        let Some(all) = tokens(text) else {
            return Err(
                self.wrong(format!("{} is not valid Rust", self.file), "fix that file first")
            );
        };
        let allowed = self.allowed(text)?;
        let bytes = |tokens: &[Token]| {
            tokens[0].span.byte_range().start..tokens[tokens.len() - 1].span.byte_range().end
        };
        let found: Vec<Range<usize>> = all
            .windows(wanted.len())
            .filter(|window| window.iter().zip(&wanted).all(|(a, b)| a.text == b.text))
            .map(bytes)
            .filter(|place| allowed.iter().any(|r| r.start <= place.start && place.end <= r.end))
            .collect();
        let whole = match &self.function {
            Some(function) => format!("`{function}` in {}", self.file),
            None => self.file.clone(),
        };
        match &found[..] {
            [place] => Ok(place.clone()),
            [] => Err(self.wrong(
                format!("{whole} no longer has the code `{}`{}", brief(&self.find), near(&all, &wanted)),
                "copy the code as it is now into `find`, or delete the bug if this mistake is no longer possible",
            )),
            several => {
                let lines: Vec<String> = several
                    .iter()
                    .map(|place| (text[..place.start].matches('\n').count() + 1).to_string())
                    .collect();
                Err(self.wrong(
                    format!("{whole} has the code `{}` in lines {}", brief(&self.find), lines.join(", ")),
                    "add neighbouring code to `find`, or name its function: `in = \"Type::name\"`",
                ))
            }
        }
    }

    /// Returns the ranges in which `find` must occur once.
    fn allowed(&self, text: &str) -> Result<Vec<Range<usize>>, Wrong> {
        let Some(path) = &self.function else {
            return Ok(std::iter::once(0..text.len()).collect());
        };
        let functions = cut::functions(text).unwrap_or_default();
        let bodies: Vec<Range<usize>> =
            functions.iter().filter(|f| f.path == *path).map(|f| f.body..f.end).collect();
        if bodies.is_empty() {
            let near = did_you_mean(path, functions.iter().map(|f| f.path.as_str()));
            let what = format!("{} has no function `{path}`{near}", self.file);
            return Err(self.wrong(what, "write its new name into `in`"));
        }
        Ok(bodies)
    }

    fn replaced(&self, text: &str, place: Range<usize>) -> String {
        let (mut before, behind) = (&text[..place.start], &text[place.end..]);
        let line = &before[before.rfind('\n').map_or(0, |at| at + 1)..];
        let indent = &line[..line.len() - line.trim_start().len()];
        let mut new = String::new();
        for (number, line) in self.replace.trim().lines().enumerate() {
            if number > 0 {
                new.push('\n');
            }
            if number > 0 && !line.is_empty() {
                new += indent;
            }
            new += line;
        }
        if new.is_empty() {
            // Remove the white space before the code too. Remove the line break only if nothing
            // else is on the line.
            before = before.trim_end_matches([' ', '\t']);
            if behind.split('\n').next().is_some_and(|rest| rest.trim().is_empty()) {
                before = before.trim_end();
            }
        }
        format!("{before}{new}{behind}")
    }
}

/// A token with its place.
struct Token {
    text: String,
    span: Span,
}

/// Returns the tokens of some code, without comments and documentation. Returns `None` if a bracket
/// or a quote is not closed.
fn tokens(text: &str) -> Option<Vec<Token>> {
    let mut found = Vec::new();
    flatten(text.parse().ok()?, &mut found);
    Some(found)
}

fn flatten(stream: TokenStream, found: &mut Vec<Token>) {
    let is =
        |tree: &TokenTree, sign: char| matches!(tree, TokenTree::Punct(p) if p.as_char() == sign);
    let mut trees = stream.into_iter().peekable();
    while let Some(tree) = trees.next() {
        if is(&tree, '#') {
            // `/// text` arrives as `#[doc = " text"]`.
            let inner = trees.next_if(|next| is(next, '!'));
            if trees.next_if(is_documentation).is_none() {
                for sign in std::iter::once(tree).chain(inner) {
                    found.push(Token { text: sign.to_string(), span: sign.span() });
                }
            }
            continue;
        }
        let TokenTree::Group(group) = tree else {
            found.push(Token { text: tree.to_string(), span: tree.span() });
            continue;
        };
        let (open, close) = match group.delimiter() {
            Delimiter::Parenthesis => ("(", ")"),
            Delimiter::Brace => ("{", "}"),
            Delimiter::Bracket => ("[", "]"),
            Delimiter::None => ("", ""),
        };
        found.push(Token { text: open.into(), span: group.span_open() });
        flatten(group.stream(), found);
        found.push(Token { text: close.into(), span: group.span_close() });
    }
}

fn is_documentation(tree: &TokenTree) -> bool {
    let TokenTree::Group(group) = tree else { return false };
    let mut inside = group.stream().into_iter();
    matches!(inside.next(), Some(TokenTree::Ident(name)) if name == "doc")
        && matches!(inside.next(), Some(TokenTree::Punct(sign)) if sign.as_char() == '=')
}

/// Describes the place that is most similar to `wanted`, if one is similar enough.
fn near(all: &[Token], wanted: &[Token]) -> String {
    let same = |at: usize| {
        all[at..].iter().zip(wanted).take_while(|(there, here)| there.text == here.text).count()
    };
    let Some(at) = (0..all.len()).rev().max_by_key(|at| same(*at)) else { return String::new() };
    let length = same(at);
    match (all.get(at + length), wanted.get(length)) {
        (Some(there), Some(here)) if 2 * length >= wanted.len() => format!(
            " (line {} is similar, but has `{}` instead of `{}`)",
            there.span.start().line,
            there.text,
            here.text
        ),
        _ => String::new(),
    }
}

/// Returns the first line of some code, shortened if it is long.
fn brief(code: &str) -> String {
    const LONGEST: usize = 60;
    let code = code.trim();
    let line = code.lines().next().unwrap_or_default();
    let short: String = line.chars().take(LONGEST).collect();
    if short == code { short } else { short + " .." }
}
