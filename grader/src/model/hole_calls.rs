//! Finds the calls that stand for unwritten holes. The macro in `grader/holes` compiles this file,
//! too, so it uses only the standard library.

/// The line above the copy of a former hole, in starters up to 0.1.10. The compiler skips the copy.
pub const SKIPPED: &str = "#[cfg(false)] // Nothing to write. An upgrade keeps your earlier version of this function here.";

/// Finds the calls `hole("id"` and their lines. A formatter may have inserted a line break.
pub fn calls(text: &str) -> Vec<(String, usize)> {
    let mut found = Vec::new();
    for (at, _) in text.match_indices("hole(") {
        let line_start = text[..at].rfind('\n').map_or(0, |n| n + 1);
        let part_of_a_word =
            text[..at].chars().next_back().is_some_and(|c| c.is_alphanumeric() || c == '_');
        if part_of_a_word || text[line_start..at].trim_start().starts_with("//") {
            continue;
        }
        // Only a signature stands between the attribute of a former hole and its call.
        if text[..at].rsplit('}').next().is_some_and(|before| before.contains(SKIPPED)) {
            continue;
        }
        let id = text[at + "hole(".len()..].trim_start().strip_prefix('"');
        if let Some((id, _)) = id.and_then(|rest| rest.split_once('"')) {
            found.push((id.to_owned(), text[..at].matches('\n').count() + 1));
        }
    }
    found
}
