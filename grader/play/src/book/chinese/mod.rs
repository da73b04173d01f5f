//! The Chinese edition of the book, which follows the English one and never holds it up.
//!
//! Each page in `docs/src/zh` is the *twin* of the English page with the same name, and each README
//! has a twin beside it. Both are cut into [`sections`]. A Chinese section records the hash of the
//! English text that it follows, so the [`twins`] know which sections are out of date. The front
//! page and its tours record the English [`words`] themselves.
//!
//! An English edit therefore needs no translator. It has three effects:
//!
//! - The built page [`marks`] the section, and links to the English one. The front page shows the
//!   new English words.
//! - `cargo grade book --translation` lists it in its [`report`], and a release waits for it.
//! - The tests in `checks.rs`, which compare code blocks, links and anchors, skip it.
//!
//! A hash cannot tell whether a translation is right. It only says that somebody has accepted it
//! for this English text.
//!
//! The edition is a second run of mdBook, into `docs/book/zh`. Its pictures, its games and the
//! pages without a twin are those of the English book, one folder up.

#[cfg(test)]
mod checks;
mod marks;
pub mod report;
mod sections;
mod twins;
mod words;

use std::fs;
use std::path::Path;

use anyhow::{Context, Result, ensure};
use grader::grading::view;

use super::player::BookData;
use super::{Edition, front, mdbook, preview};

/// The folder of the Chinese pages.
const SOURCES: &str = "docs/src/zh";

/// The description of each page, in place of the English one in `docs/book.toml`.
const DESCRIPTION: &str = "构建一个支持事务的分布式键值存储，TiKV 的官方客户端可以直接使用它";

const SEARCH: &str = include_str!("../../../../viewer/play/search.js");

/// Returns true if the course has Chinese pages.
pub fn exists(root: &Path) -> bool {
    root.join(SOURCES).join("SUMMARY.md").exists()
}

/// Returns true if the whole book will have a page at this path from the Chinese folder.
pub fn may_link(root: &Path, path: &str) -> bool {
    path.starts_with("../") || root.join(SOURCES).join(path).with_extension("md").exists()
}

/// Runs mdBook on a copy of the Chinese pages, which has the marks.
pub fn build_pages(root: &Path, folder: &Path) -> Result<()> {
    let copy = tempfile::tempdir()?;
    for (name, text) in marks::pages(&twins::of_book(root)?) {
        view::write(&copy.path().join(name), &text)?;
    }
    let summary = twins::read(root, &format!("{SOURCES}/SUMMARY.md"))?.unwrap_or_default();
    // mdBook would try to build the English pages that the summary names for readers of Markdown.
    let is_built = |page: &str| !page.starts_with("../") && copy.path().join(page).exists();
    let lines = summary.lines().filter(|line| twins::linked_page(line).is_none_or(is_built));
    fs::write(copy.path().join("SUMMARY.md"), lines.collect::<Vec<_>>().join("\n"))?;

    let mut command = mdbook(root, folder);
    command.env("MDBOOK_BOOK__SRC", copy.path());
    command.env("MDBOOK_BOOK__LANGUAGE", "zh-CN");
    command.env("MDBOOK_BOOK__DESCRIPTION", DESCRIPTION);
    // The old addresses and the page for a wrong address belong to the English book.
    command.env("MDBOOK_OUTPUT__HTML__REDIRECT", "{}");
    command.env("MDBOOK_OUTPUT__HTML__INPUT_404", "");
    let done = command.output().context("mdbook cannot be started")?;
    let errors = String::from_utf8_lossy(&done.stderr);
    ensure!(done.status.success(), "mdbook failed on the pages of {SOURCES}:\n{errors}");
    Ok(())
}

/// Tells a page's scripts where the games are, and gives it a search that finds Chinese words.
pub fn dress(page: &str) -> String {
    let searcher = r#"<script src="searcher"#;
    let page = page.replacen(searcher, &format!("<script>{SEARCH}</script>{searcher}"), 1);
    page.replacen("<html ", r#"<html data-root="../" "#, 1)
}

/// Writes the Chinese front page. All other pages must be in the book already.
pub fn write_front(root: &Path, folder: &Path, data: &BookData) -> Result<()> {
    let page = front_page(root, data, |name| folder.join(name).exists())?;
    view::write(&folder.join("index.html"), &preview::add(&page, Edition::Chinese))
}

/// Returns the Chinese front page. `exists` says whether a path from its folder leads to a page.
pub fn front_page(root: &Path, data: &BookData, exists: impl Fn(&str) -> bool) -> Result<String> {
    let page = words::front_page(root)?.translated;
    let page = page.replacen(r#"<html lang="en""#, r#"<html data-root="../" lang="zh-CN""#, 1);
    let page = page.replace(r#"src="img/"#, r#"src="../img/"#);
    let page = with_english_links(&page, &exists);
    let page = front::link_twin(&page, &Edition::Chinese.link_to_twin("index.html"));

    let translate = |tour| words::tour(root, tour).map(|tour| tour.translated);
    let tours: Vec<_> = data.tours.iter().map(translate).collect::<Result<_>>()?;
    Ok(front::fill(&page, &tours, data, exists))
}

/// Sends each link to the English book, unless its page has a twin.
fn with_english_links(html: &str, has_twin: impl Fn(&str) -> bool) -> String {
    let redirect = |part: &str| {
        let (before, link) = part.split_at(part.rfind("<a ").unwrap_or(part.len()));
        if front::linked_page(link).is_none_or(&has_twin) {
            return part.to_owned();
        }
        before.to_owned() + &link.replacen("href=\"", "href=\"../", 1)
    };
    html.split_inclusive("</a>").map(redirect).collect()
}
