//! Turns bytes into text, and makes text from students safe for terminals and spreadsheets.

use std::borrow::Cow;

/// The byte-order mark. Without it, Excel does not read a table as UTF-8.
pub(crate) const BOM: &str = "\u{feff}";

/// Decodes UTF-8, or UTF-16 with its byte-order mark. Also returns false if the bytes are neither;
/// the text may then have replacement characters.
pub(crate) fn decode(bytes: &[u8]) -> (Cow<'_, str>, bool) {
    let (text, _, has_errors) = encoding_rs::UTF_8.decode(bytes);
    // UTF-16 without its mark can be valid UTF-8, with a zero beside each letter.
    let is_exact = !has_errors && !text.contains('\0');
    (text, is_exact)
}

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
