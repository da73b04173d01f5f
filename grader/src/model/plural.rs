//! Numbers with their nouns, for messages.

/// Formats a number with its noun: `1 hole`, `2 holes`.
pub fn count(number: usize, of: &str) -> String {
    format!("{number} {of}{}", if number == 1 { "" } else { "s" })
}
