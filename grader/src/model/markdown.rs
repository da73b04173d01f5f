//! Reads a page of the book line by line, and tells its code and its headings from its prose.

use std::collections::BTreeMap;

/// A line of Markdown.
pub struct Line<'a> {
    /// The offset in bytes.
    pub start: usize,
    /// The text, with its line break.
    pub text: &'a str,
    /// True in a block of code, and for its two fences.
    pub is_code: bool,
    pub heading: Option<Heading<'a>>,
}

/// A line of prose that begins with `#` signs.
pub struct Heading<'a> {
    /// The number of those signs.
    pub level: usize,
    /// The text after them.
    pub title: &'a str,
    /// The anchor in the built book.
    pub anchor: String,
}

/// Returns the lines of a page.
pub fn lines(page: &str) -> impl Iterator<Item = Line<'_>> {
    let mut start = 0;
    let mut is_in_block = false;
    let mut uses: BTreeMap<String, usize> = BTreeMap::new();
    page.split_inclusive('\n').map(move |text| {
        let is_fence = text.trim_start().starts_with("```");
        is_in_block ^= is_fence;
        let is_code = is_in_block || is_fence;
        let mut heading = heading(text).filter(|_| !is_code);
        if let Some(Heading { anchor, .. }) = &mut heading {
            // mdBook and GitHub number the headings that repeat an earlier one.
            let earlier = uses.entry(anchor.clone()).or_default();
            if *earlier > 0 {
                *anchor = format!("{anchor}-{earlier}");
            }
            *earlier += 1;
        }
        let line = Line { start, text, is_code, heading };
        start += text.len();
        line
    })
}

fn heading(line: &str) -> Option<Heading<'_>> {
    let after_signs = line.strip_prefix('#')?.trim_start_matches('#');
    let title = after_signs.strip_prefix(' ')?.trim();
    Some(Heading { level: line.len() - after_signs.len(), title, anchor: anchor(title) })
}

/// Returns the anchor of a heading, given without its `#` signs. The rules are those of mdBook and
/// GitHub, for a heading that a page has only once.
fn anchor(heading: &str) -> String {
    if let Some((_, id)) = heading.rsplit_once("{#") {
        return id.trim_end().trim_end_matches('}').to_owned();
    }
    let mut slug = String::new();
    let mut in_target = false;
    let mut before = ' ';
    for c in heading.trim().chars() {
        // Only the text of a link becomes part of the anchor.
        match (before, c) {
            (']', '(') => in_target = true,
            (_, ')') if in_target => in_target = false,
            _ if in_target => {}
            _ if c.is_alphanumeric() || c == '_' || c == '-' => slug.extend(c.to_lowercase()),
            _ if c.is_whitespace() => slug.push('-'),
            _ => {}
        }
        before = c;
    }
    slug
}
