//! Fits text into a terminal, which would otherwise break lines inside their words.
//!
//! All output for a terminal passes [`lines`], which wraps prose between words. A reader copies or
//! compares some lines, so those stay whole, and may overflow:
//!
//! - a line with an indent of four or more, as code and traces have;
//! - a row of a table, a message in Raft's notation, or the code in a compiler's error;
//! - a command, also inside a sentence.
//!
//! Prose that already has line breaks, or a deep indent, goes through [`paragraphs`] first.

use std::io::IsTerminal;

/// The width of a terminal that does not tell its own.
const DEFAULT_COLUMNS: usize = 80;

/// Lines with at least this indent stay whole.
const MIN_VERBATIM_INDENT: usize = 4;

/// The widest label, such as an option in the help, beside which a text stays aligned.
const MAX_LABEL_COLUMNS: usize = 40;

/// The first words of lines that are commands. A path is one, too.
const PROGRAMS: [&str; 8] =
    ["cargo", "git", "rustup", "uv", "rust-gdb", "rust-lldb", "(gdb)", "(lldb)"];

/// Returns the width of the terminal, or `None` if the stream is not a terminal.
pub(crate) fn columns(stream: &impl IsTerminal) -> Option<usize> {
    stream.is_terminal().then(|| reported_columns().unwrap_or(DEFAULT_COLUMNS))
}

#[cfg(unix)]
fn reported_columns() -> Option<usize> {
    use rustix::termios::tcgetwinsize;
    let size = tcgetwinsize(std::io::stdout()).or_else(|_| tcgetwinsize(std::io::stderr())).ok()?;
    (size.ws_col > 0).then(|| usize::from(size.ws_col).max(20))
}

#[cfg(not(unix))]
fn reported_columns() -> Option<usize> {
    None
}

/// Wraps each line of prose that is too long.
pub(crate) fn lines(text: &str, columns: usize) -> String {
    let fit = |line: &str| if is_prose(line) { hanging(line, columns) } else { line.to_owned() };
    Vec::from_iter(text.split('\n').map(fit)).join("\n")
}

fn is_prose(line: &str) -> bool {
    let line = without_colours(line);
    let first = line.split_whitespace().next().unwrap_or_default();
    let is_command =
        indent(&line) > 0 && (PROGRAMS.contains(&first) || first.contains(['/', '\\']));
    let is_table = line.trim().split("  ").filter(|cell| !cell.is_empty()).count() > 2;
    let after_number = line.trim_start().trim_start_matches(|c: char| c.is_ascii_digit());
    let is_code = ["|", " |", " +", " -", " ~", "-->"].iter().any(|s| after_number.starts_with(s));
    let is_message = line.contains(" -> n");
    indent(&line) < MIN_VERBATIM_INDENT && !(is_command || is_table || is_code || is_message)
}

/// Wraps one line. The further lines begin below its text, which may follow an indent and a label.
pub(crate) fn hanging(line: &str, columns: usize) -> String {
    let plain = without_colours(line);
    let after_label = plain.trim().split_once("  ").map(|(_, text)| text.trim_start());
    let margin = after_label.map(|text| width(plain.trim_end()) - width(text));
    let margin = margin.filter(|margin| *margin <= MAX_LABEL_COLUMNS).unwrap_or(indent(&plain));
    fill(words(line).iter().map(String::as_str), columns, margin)
}

/// Wraps a line of a trace. The further lines have a deep indent, so that each event stands out.
pub(crate) fn event(line: &str, columns: usize) -> String {
    const MARGIN: usize = 22;
    fill(line.split_inclusive(' '), columns, MARGIN.min(columns / 3))
}

/// Breaks a line at any space. A word that is longer than a line stays whole, so that it can be copied.
pub fn wrap(line: &str, columns: usize) -> Vec<String> {
    let wrapped = fill(line.split_inclusive(' '), columns, 0);
    wrapped.trim_end().split('\n').map(str::to_owned).collect()
}

/// Joins words, each with the space after it, into lines. All but the first begin after `margin`.
fn fill<'a>(words: impl Iterator<Item = &'a str>, columns: usize, margin: usize) -> String {
    let mut wrapped = String::new();
    let mut used = 0;
    for word in words {
        if used > margin && !word.trim().is_empty() && used + width(word.trim_end()) > columns {
            wrapped.truncate(wrapped.trim_end().len());
            wrapped += &format!("\n{:margin$}", "");
            used = margin;
        }
        used += width(word);
        wrapped += word;
    }
    wrapped
}

/// Splits a line after its spaces, except inside backticks and in a command of cargo. Such a command
/// ends with a punctuation mark.
fn words(line: &str) -> Vec<String> {
    let mut words: Vec<String> = Vec::new();
    let mut is_in_code = false;
    let mut is_in_command = false;
    let mut pieces = line.split_inclusive(' ').peekable();
    while let Some(piece) = pieces.next() {
        match words.last_mut() {
            Some(last) if is_in_code || is_in_command => *last += piece,
            _ => words.push(piece.to_owned()),
        }
        let plain = without_colours(piece);
        is_in_code ^= plain.matches('`').count() % 2 == 1;
        is_in_command |= plain == "cargo " && pieces.peek().is_some_and(|p| is_subcommand(p));
        is_in_command &= !plain.trim_end().ends_with(['.', ',', ';', ')', '`']);
    }
    words
}

fn is_subcommand(word: &str) -> bool {
    ["grade", "test", "playground", "tinykv", "check", "clean"].iter().any(|s| word.starts_with(s))
}

/// Wraps Markdown again if one of its lines is too long. Code and tables stay as they are.
pub(crate) fn paragraphs(text: &str, columns: usize) -> String {
    if text.lines().all(|line| width(line) <= columns) {
        return text.to_owned();
    }
    // Each block has its text, and whether that is prose.
    let mut blocks: Vec<(String, bool)> = Vec::new();
    let mut is_in_fence = false;
    for line in text.split('\n') {
        let is_fence = line.starts_with("```");
        is_in_fence ^= is_fence;
        let is_verbatim = indent(line) >= MIN_VERBATIM_INDENT || line.starts_with('|');
        let is_text = !(is_fence || is_in_fence || is_verbatim || line.is_empty());
        match blocks.last_mut() {
            Some((paragraph, true)) if is_text && !begins_item(line) => {
                *paragraph += &format!(" {}", line.trim_start());
            }
            _ => blocks.push((line.to_owned(), is_text)),
        }
    }
    let fit =
        |(block, is_text): (String, bool)| if is_text { hanging(&block, columns) } else { block };
    Vec::from_iter(blocks.into_iter().map(fit)).join("\n")
}

fn begins_item(line: &str) -> bool {
    let after_number = line.trim_start().trim_start_matches(|c: char| c.is_ascii_digit());
    ["- ", ". ", "Hint:"].iter().any(|start| after_number.starts_with(start))
}

/// Returns the number of columns that a line takes.
pub(crate) fn width(line: &str) -> usize {
    // The Chinese headings of the book have the only wide characters.
    without_colours(line).chars().map(|c| if c >= '\u{2e80}' { 2 } else { 1 }).sum()
}

fn indent(line: &str) -> usize {
    line.len() - line.trim_start_matches(' ').len()
}

fn without_colours(line: &str) -> String {
    let mut parts = line.split("\x1b[");
    let first = parts.next();
    let texts = parts.map(|part| part.split_once(char::is_alphabetic).map_or("", |(_, text)| text));
    first.into_iter().chain(texts).collect()
}
