//! Finds the heading to which a link leads, and names it in the lines `read` of a terminal.
//!
//! An editor opens a word of its terminal only if that word is a file, and `PAGE.md#ANCHOR` is not.
//! Its preview shows no anchors either. So a terminal gets the page and the heading to look for.
//! Reports, saved state and pipes keep the anchor.

use std::collections::BTreeMap;

use crate::model::steps::anchor;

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
    let mut uses: BTreeMap<String, usize> = BTreeMap::new();
    let mut heading = None;
    let mut is_after_tag = false;
    let mut is_in_code = false;
    for line in page.trim_start_matches('\u{feff}').lines().map(str::trim_end) {
        is_in_code ^= line.trim_start().starts_with("```");
        is_after_tag |= !is_in_code && line.contains(&tag);
        if let Some(title) = title_of(line).filter(|_| !is_in_code) {
            heading = Some(title);
            // mdBook and GitHub number the headings that repeat an earlier one.
            let name = anchor(title);
            let earlier = uses.entry(name.clone()).or_default();
            let name = if *earlier == 0 { name } else { format!("{name}-{earlier}") };
            *earlier += 1;
            if is_after_tag || name == wanted {
                return Some(as_shown(title));
            }
        } else if is_after_tag && !line.is_empty() && !line.starts_with("<a id=") {
            break;
        }
    }
    heading.filter(|_| is_after_tag).map(as_shown)
}

fn title_of(line: &str) -> Option<&str> {
    line.strip_prefix('#')?.trim_start_matches('#').strip_prefix(' ')
}

/// Removes the markup of a heading, and any character that would control the terminal.
fn as_shown(title: &str) -> String {
    let words = title.split("{#").next().unwrap_or_default();
    words.trim().replace(|c: char| "`*".contains(c) || c.is_control(), "")
}
