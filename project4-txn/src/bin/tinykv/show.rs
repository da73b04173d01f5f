//! Keys and values as printable text.

use std::fmt::Display;
use std::io::{self, Write as _};

/// Prints a line to standard output.
///
/// # Errors
/// The reader has closed the pipe, as `head` does. There is nothing left to do.
pub fn say(line: impl Display) -> io::Result<()> {
    writeln!(io::stdout(), "{line}")
}

/// Returns text unchanged, and other bytes as escapes such as `\xff`. Text with a `\` is also
/// escaped, because it could be read as an escape.
pub fn show(bytes: &[u8]) -> String {
    match std::str::from_utf8(bytes) {
        Ok(text) if !text.chars().any(|c| c.is_control() || c == '\\') => text.to_owned(),
        _ => bytes.escape_ascii().to_string(),
    }
}

/// Converts text to bytes, as the reverse of [`show`]: escapes such as `\xff` and `\n` stand for
/// bytes.
///
/// # Errors
/// The text contains an invalid escape.
pub fn bytes(text: &str) -> Result<Vec<u8>, String> {
    let mut bytes = Vec::new();
    let mut rest = text;
    while let Some((plain, escape)) = rest.split_once('\\') {
        bytes.extend_from_slice(plain.as_bytes());
        let wrong =
            || format!("`\\{escape}` is not a valid escape: write \\xff for a byte, \\\\ for a \\");
        let (byte, length) = match escape.as_bytes().first() {
            Some(b'n') => (b'\n', 1),
            Some(b'r') => (b'\r', 1),
            Some(b't') => (b'\t', 1),
            Some(b'0') => (0, 1),
            Some(quote @ (b'\\' | b'\'' | b'"')) => (*quote, 1),
            Some(b'x') => {
                let digits = escape.get(1..3).ok_or_else(wrong)?;
                (u8::from_str_radix(digits, 16).map_err(|_| wrong())?, 3)
            }
            _ => return Err(wrong()),
        };
        bytes.push(byte);
        rest = &escape[length..];
    }
    bytes.extend_from_slice(rest.as_bytes());
    Ok(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn printed_bytes_can_be_typed_back() {
        for key in [&b"plain"[..], "ä".as_bytes(), b"\xff\x00\n", b"back\\slash", b""] {
            assert_eq!(bytes(&show(key)).as_deref(), Ok(key));
        }
        assert!(bytes("\\q").is_err() && bytes("\\xf").is_err() && bytes("\\").is_err());
    }
}
