//! Computes the anchors that a chapter's headings have in the built book, so that
//! `cargo grade check` can find dead links.

use std::collections::BTreeSet;

use grader::model::markdown;

/// Returns the anchors of a chapter. The rules are those of mdBook and GitHub.
pub fn anchors(text: &str) -> BTreeSet<String> {
    let mut anchors = BTreeSet::new();
    for line in markdown::lines(text).filter(|line| !line.is_code) {
        for (at, _) in line.text.match_indices("id=\"") {
            anchors.extend(line.text[at + 4..].split('"').next().map(str::to_owned));
        }
        anchors.extend(line.heading.map(|heading| heading.anchor));
    }
    anchors
}
