//! Decides in which language a student reads the book, and finds the Chinese twin of a link.
//!
//! The course, the reports and the saved state know only English pages. A link changes at the last
//! moment, when a text is printed, so nothing else can depend on the language.

use std::env;

use anyhow::{Result, bail};

/// The variable that overrides the system's locale.
pub(crate) const VARIABLE: &str = "TINYKV_LANG";

/// The Chinese twin of `README.md`.
pub const CHINESE_README: &str = "README.zh.md";

const ENGLISH_PAGES: &str = "docs/src/";
const CHINESE_PAGES: &str = "docs/src/zh/";

/// Returns true if the student reads Chinese, according to [`VARIABLE`] or else the locale.
///
/// # Errors
/// The variable names no language of the book.
pub(crate) fn reads_chinese() -> Result<bool> {
    let is_chinese = |locale: String| locale.split('-').next() == Some("zh");
    match &*env::var_os(VARIABLE).unwrap_or_default().to_string_lossy() {
        "" => Ok(sys_locale::get_locale().is_some_and(is_chinese)),
        "zh" => Ok(true),
        "en" => Ok(false),
        other => bail!(
            "{VARIABLE} is `{other}`, but the book has only `zh` (Chinese) and `en` (English)\n\
             Set it to one of these, or remove it to follow your system's language."
        ),
    }
}

/// Returns the English twin of a Chinese page, or `None` for any other path.
pub(crate) fn english_twin(path: &str) -> Option<String> {
    path.strip_prefix(CHINESE_PAGES).map(|page| format!("{ENGLISH_PAGES}{page}"))
}

/// Makes each link in `text` lead to the Chinese page, if that page exists and has the link's
/// anchor. `read` returns the text of a file, given its path from the root.
pub fn with_chinese_links(text: &str, read: impl Fn(&str) -> Option<String>) -> String {
    let mut parts = text.split(ENGLISH_PAGES);
    let mut result = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let is_in_longer_path = result.ends_with('/');
        let follows = !is_in_longer_path && has_twin(part, &read);
        result += if follows { CHINESE_PAGES } else { ENGLISH_PAGES };
        result += part;
    }
    result
}

/// Returns true if `text` begins with `PAGE.md` or `PAGE.md#ANCHOR`, and the Chinese book has that.
fn has_twin(text: &str, read: &impl Fn(&str) -> Option<String>) -> bool {
    let name = first_word(text);
    let Some(rest) = text[name.len()..].strip_prefix(".md") else { return false };
    let Some(page) = read(&format!("{CHINESE_PAGES}{name}.md")) else { return false };
    let anchor = rest.strip_prefix('#').map(first_word);
    anchor.is_none_or(|anchor| page.contains(&format!(" id=\"{anchor}\"")))
}

/// Returns the page's name or the anchor with which `text` begins.
fn first_word(text: &str) -> &str {
    let is_end = |c: char| !c.is_alphanumeric() && c != '-' && c != '_';
    text.split(is_end).next().unwrap_or_default()
}
