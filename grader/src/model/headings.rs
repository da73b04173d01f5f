//! Finds the heading to which a link leads, and names it in the lines `read` of a terminal.
//!
//! An editor opens a word of its terminal only if that word is a file, and `PAGE.md#ANCHOR` is not.
//! Its preview shows no anchors either. So a terminal gets the page and the heading to look for.
//! Reports, saved state and pipes keep the anchor.

use crate::model::markdown::{self, Heading};

/// Rewrites the link in each line `read` as `PAGE.md, "HEADING"`. A link whose heading cannot be
/// found stays as it is. `read` returns the text of a file, given its path from the root.
pub fn in_read_lines(text: &str, read: impl Fn(&str) -> Option<String>) -> String {
    let rewrite = |line: &str| {
        let link = read_link(line)?;
        let (page, anchor) = link.split_once('#')?;
        let heading = find(&read(page)?, anchor)?;
        Some(line.replacen(link, &format!("{page}, \"{heading}\""), 1))
    };
    text.split_inclusive('\n').map(|line| rewrite(line).unwrap_or_else(|| line.into())).collect()
}

/// Returns the link of a line that has only the label `read` and that link. The label may be dim.
fn read_link(line: &str) -> Option<&str> {
    let (label, link) = line.trim_end().rsplit_once(' ')?;
    let label = label.trim().trim_start_matches("\x1b[2m").trim_end_matches("\x1b[0m");
    (label.trim_end() == "read").then_some(link)
}

/// Returns the heading of the section that has this anchor, as a preview shows it.
///
/// An `<a id>` belongs to the next heading if no text stands between them, and otherwise to the
/// heading above it.
fn find(page: &str, wanted: &str) -> Option<String> {
    let tag = format!("<a id=\"{wanted}\"");
    let mut heading = None;
    let mut is_after_tag = false;
    for line in markdown::lines(page.trim_start_matches('\u{feff}')) {
        let text = line.text.trim_end();
        is_after_tag |= !line.is_code && text.contains(&tag);
        if let Some(Heading { title, anchor, .. }) = line.heading {
            heading = Some(title);
            if is_after_tag || anchor == wanted {
                return Some(as_shown(title));
            }
        } else if is_after_tag && !text.is_empty() && !text.starts_with("<a id=") {
            break;
        }
    }
    heading.filter(|_| is_after_tag).map(as_shown)
}

/// Removes the markup of a heading, and any character that would control the terminal.
fn as_shown(title: &str) -> String {
    let words = title.split("{#").next().unwrap_or_default();
    words.trim().replace(|c: char| "`*".contains(c) || c.is_control(), "")
}
