//! Finds the functions of a formatted source by their indentation, in one pass over its lines.
//!
//! The text may be hostile or have syntax errors, so no parser sees it: deeply nested code
//! overflows a parser's stack. A function that is not formatted as rustfmt does may be missed.

use super::hole_calls::SKIPPED;

/// A function whose body has lines of its own.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Function<'t> {
    pub name: &'t str,
    /// The whole lines between the braces.
    pub body: &'t str,
    /// Whether this is the copy of a former hole, as starters up to 0.1.10 have them.
    pub is_skipped: bool,
    /// The byte position of `body`.
    pub start: usize,
}

impl Function<'_> {
    /// Returns the text that contains this function, with another body.
    pub(crate) fn replace_body(&self, text: &str, body: &str) -> String {
        [&text[..self.start], body, &text[self.start + self.body.len()..]].concat()
    }

    /// Finds this function of `ours` in another version of the file. Functions with the same name
    /// are told apart by their order, so both versions must have equally many.
    pub(crate) fn counterpart<'f, 't>(
        &self,
        ours: &[Function<'_>],
        others: &'f [Function<'t>],
    ) -> Option<&'f Function<'t>> {
        let is_namesake = |f: &&Function<'_>| f.name == self.name && !f.is_skipped;
        let ours: Vec<_> = ours.iter().filter(is_namesake).collect();
        let others: Vec<_> = others.iter().filter(|f| is_namesake(f)).collect();
        let nth = ours.iter().position(|f| f.start == self.start)?;
        (ours.len() == others.len()).then(|| others[nth])
    }
}

/// Returns the functions that are not inside of another one.
pub(super) fn functions(text: &str) -> Vec<Function<'_>> {
    let mut lines = text.split_inclusive('\n').scan(0, |at, line| {
        *at += line.len();
        Some((line, *at))
    });
    let (mut found, mut previous) = (Vec::new(), "");
    while let Some((line, end)) = lines.next() {
        let is_skipped = std::mem::replace(&mut previous, line).trim() == SKIPPED;
        let Some(name) = declared(line) else { continue };
        let mut signature = std::iter::once((line, end)).chain(&mut lines);
        let last = signature.find(|(line, _)| code(line).ends_with(['{', '}', ';']));
        let Some((_, start)) = last.filter(|(line, _)| code(line).ends_with('{')) else { continue };
        let indent = &line[..line.len() - line.trim_start().len()];
        let closing = lines.find(|(line, _)| line.trim_end().strip_prefix(indent) == Some("}"));
        if let Some((brace, end)) = closing {
            found.push(Function { name, body: &text[start..end - brace.len()], is_skipped, start });
        }
    }
    found
}

/// Returns the name of the function whose signature begins in this line.
pub(crate) fn declared(line: &str) -> Option<&str> {
    let is_qualifier = |word: &&str| word.starts_with("pub") || *word == "async";
    let mut words = line.split_whitespace().skip_while(is_qualifier);
    words.next().filter(|word| *word == "fn")?;
    words.next()?.split(['(', '<']).next()
}

/// Removes the comment from a line of a signature.
fn code(line: &str) -> &str {
    line.split("//").next().unwrap_or(line).trim_end()
}
