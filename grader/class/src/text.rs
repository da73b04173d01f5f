//! Makes text from students safe for terminals and spreadsheets.

/// The byte-order mark. Without it, Excel does not read a table as UTF-8.
pub(crate) const BOM: &str = "\u{feff}";

/// Puts an apostrophe before text that a spreadsheet would treat as a formula. Spreadsheets do the
/// same.
pub(crate) fn tame(text: &str) -> String {
    if text.starts_with(['=', '+', '-', '@', '\t', '\r']) {
        format!("'{text}")
    } else {
        text.to_owned()
    }
}

/// Replaces control characters, so that a name cannot send commands to a terminal.
pub(crate) fn printable(text: &str) -> String {
    text.replace(char::is_control, "\u{fffd}")
}

/// Works like [`printable`], but keeps the lines and their indentation.
pub(crate) fn printable_lines(text: &str) -> String {
    text.lines().map(|line| printable(&line.replace('\t', "    ")) + "\n").collect()
}
