//! The book's front page, and the look that the chapters share with it.
//!
//! mdBook writes a copy of the overview as `index.html`. [`write()`] replaces it with
//! `grader/viewer/play/front.html`, which shows the first tour and leads to everything else. A
//! starter's book lacks the pages for teachers, so the front page keeps only the links that work.
//!
//! The games' `palette.css` is the only source of colours, and mdBook cannot use a file from
//! outside of `docs`. So [`write()`] also copies it into the book, and [`dress`] links each chapter
//! to it. A book from a plain `mdbook build` has mdBook's own colours, and no front page.

use std::collections::BTreeMap;
use std::path::Path;

use anyhow::Result;
use grader::grading::view;
use serde::Serialize;
use story::tour::{TOURS, Tour};

use super::motif::still_of;
use super::player::BookData;
use super::stills::Still;
use super::{Edition, preview};
use crate::page;

pub const PAGE: &str = include_str!("../../../viewer/play/front.html");
const STYLE: &str = include_str!("../../../viewer/play/front.css");
const CODE: &str = concat!(
    include_str!("../../../viewer/play/theme.js"),
    include_str!("../../../viewer/play/tour.js"),
    include_str!("../../../viewer/play/front.js")
);

/// The name and the text of the style sheet that each chapter gets.
const COLOURS_FILE: &str = "colours.css";
const COLOURS: &str = concat!(
    include_str!("../../../viewer/palette.css"),
    include_str!("../../../viewer/play/book.css")
);

/// The part of the [`BookData`] that the front page contains.
#[derive(Serialize)]
struct FrontData<'a> {
    tours: &'a [Tour],
    /// Only those of the tours.
    stills: BTreeMap<&'a String, &'a Still>,
}

/// Writes the front page and the chapters' colours. All other pages must be in the book already.
pub fn write(book: &Path, data: &BookData) -> Result<()> {
    view::write(&book.join(COLOURS_FILE), COLOURS)?;
    let page = page(data, |name| book.join(name).exists());
    view::write(&book.join("index.html"), &preview::add(&page, Edition::English))
}

/// Returns the English front page. `exists` says whether the book has a page.
pub fn page(data: &BookData, exists: impl Fn(&str) -> bool) -> String {
    let page = link_twin(PAGE, &Edition::English.link_to_twin("index.html"));
    fill(&page, &data.tours, data, exists)
}

/// Puts the link to the other language into the front page's header.
pub fn link_twin(page: &str, link: &str) -> String {
    page.replacen("<!-- twin -->", link, 1)
}

/// Puts the styles, the code and the tours into the front page of one edition.
pub fn fill(page: &str, tours: &[Tour], data: &BookData, exists: impl Fn(&str) -> bool) -> String {
    let page = without_dead_links(page, exists).replace("/* front.css */", STYLE);
    let stills = tours.iter().filter_map(|tour| data.stills.get_key_value(&still_of(tour)));
    page::bundle(&page, CODE, &FrontData { tours, stills: stills.collect() })
}

/// Gives a chapter the colours of the front page, and turns its names of tours into links.
pub fn dress(chapter: &str, edition: Edition) -> String {
    let root = edition.way_to_root();
    let colours = format!("<link rel=\"stylesheet\" href=\"{root}{COLOURS_FILE}\"></head>");
    let mut dressed = chapter.replacen("</head>", &colours, 1);
    for tour in TOURS {
        let name = format!("<a data-tour=\"{tour}\"");
        dressed = dressed.replace(&name, &format!("{name} href=\"index.html#tour={tour}\""));
    }
    dressed
}

/// Removes each link, with its text, whose page does not exist.
fn without_dead_links(html: &str, exists: impl Fn(&str) -> bool) -> String {
    let mut kept = String::new();
    for part in html.split_inclusive("</a>") {
        let (before, link) = part.split_at(part.rfind("<a ").unwrap_or(part.len()));
        kept.push_str(before);
        if linked_page(link).is_none_or(&exists) {
            kept.push_str(link);
        }
    }
    kept
}

/// Returns the file that a link opens, or `None` if the link stays on its page.
pub fn linked_page(link: &str) -> Option<&str> {
    let (_, address) = link.split_once("href=\"")?;
    address.split(['"', '#']).next().filter(|page| !page.is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_starter_has_no_links_to_the_pages_for_teachers() {
        let page = without_dead_links(PAGE, |page| page != "semester.html");
        assert!(!page.contains("semester") && !page.contains(">Teach</a>"));
        let links = |html: &str| html.matches("<a ").count();
        assert_eq!(links(&page), links(PAGE) - 2);
        assert_eq!(without_dead_links(PAGE, |_| true), PAGE);
    }
}
