//! Finds the calls that stand for unwritten holes. The macro in `grader/holes` compiles this file,
//! too, so it uses only the standard library.

const CALL: &str = "hole(";

/// The line above the copy of a former hole, in starters up to 0.1.10. The compiler skips the copy.
pub const SKIPPED: &str = "#[cfg(false)] // Nothing to write. An upgrade keeps your earlier version of this function here.";

/// Finds the calls `hole("id"` and their lines. A formatter may have inserted a line break.
///
/// The text may be hostile, so each part of it is searched only a few times.
pub fn calls(text: &str) -> Vec<(String, usize)> {
    let mut found = Vec::new();
    let mut line_start = 0;
    // Only a signature stands between the attribute of a former hole and its call.
    let mut is_skipped = false;
    for (number, line) in (1..).zip(text.split_inclusive('\n')) {
        let is_comment = line.trim_start().starts_with("//");
        let mut end = line_start;
        for piece in line.split_inclusive(CALL) {
            end += piece.len();
            let since_brace = piece.rsplit_once('}').map(|(_, after)| after);
            is_skipped &= since_brace.is_none();
            is_skipped |= since_brace.unwrap_or(piece).contains(SKIPPED);
            let Some(before) = piece.strip_suffix(CALL) else { continue };
            let is_part_of_a_word = before.ends_with(|c: char| c.is_alphanumeric() || c == '_');
            if !is_comment && !is_skipped && !is_part_of_a_word {
                found.extend(first_argument(&text[end..]).map(|id| (id.to_owned(), number)));
            }
        }
        line_start += line.len();
    }
    found
}

/// Returns the content of the string with which these arguments begin.
fn first_argument(arguments: &str) -> Option<&str> {
    Some(arguments.trim_start().strip_prefix('"')?.split_once('"')?.0)
}
