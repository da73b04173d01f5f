//! Tells the reader of a Chinese page which parts are out of date, and where the English ones are.
//!
//! A mark stands below the heading of its section. A missing section is announced at its place, and
//! a missing page below the title of the overview.

use grader::model::markdown;

use super::sections::Section;
use super::twins::{Lag, Twins, anchor_before, find};

/// Returns the names and the marked Markdown of the Chinese pages.
pub fn pages(book: &[Twins]) -> Vec<(&str, String)> {
    let untranslated = book.iter().filter(|twins| twins.chinese.is_none());
    let announcements: String = untranslated
        .filter_map(|twins| Some(announce("这一页", twins, twins.originals().first()?)))
        .collect();
    let mut pages = Vec::new();
    for twins in book.iter().filter(|twins| twins.chinese.is_some()) {
        let mut page = mark(twins);
        if twins.name() == "overview.md" {
            page = below_heading(&page, &announcements);
        }
        pages.push((twins.name(), page));
    }
    pages
}

fn mark(twins: &Twins) -> String {
    let (originals, translations) = (twins.originals(), twins.translations());
    let outdated = twins.outdated();
    let missing_after = |anchor: Option<&str>| -> String {
        let missing = originals.iter().filter(|it| find(&translations, &it.anchor).is_none());
        let here =
            missing.filter(|it| anchor_before(&it.anchor, &originals, &translations) == anchor);
        here.map(|original| announce("这一节", twins, original)).collect()
    };

    let mut page = missing_after(None);
    if translations.is_empty() {
        page.push_str(twins.chinese.as_deref().unwrap_or_default());
    }
    for Section { anchor, text, .. } in &translations {
        let lag = outdated.iter().find(|it| it.anchor == *anchor).map(|it| it.lag);
        let note = lag.map(|lag| note(&explain(lag, twins, anchor))).unwrap_or_default();
        page.push_str(&below_heading(text, &note));
        page.push_str(&missing_after(Some(anchor)));
    }
    page
}

fn explain(lag: Lag, twins: &Twins, anchor: &str) -> String {
    let name = twins.name();
    match lag {
        Lag::Removed if twins.english.is_none() => {
            "本节译文已过时：[英文版](../index.html)已经没有这一页。".into()
        }
        Lag::Removed => format!("本节译文已过时：[英文版](../{name})已将这一节删除或改名。"),
        _ => format!("本节译文已过时，请以[英文原文](../{name}#{anchor})为准。"),
    }
}

/// Returns the note for a section or a page that has no translation.
fn announce(what: &str, twins: &Twins, original: &Section) -> String {
    let heading = markdown::lines(original.text).find_map(|line| line.heading);
    let title = heading.map_or("", |heading| heading.title);
    let (name, anchor) = (twins.name(), &original.anchor);
    // A link to the new section may already exist. It then leads to this note.
    let target = format!(r#"<a id="{anchor}"></a>"#);
    note(&format!("{target}英文版的{what}还没有译文：[{title}](../{name}#{anchor})。"))
}

fn note(markdown: &str) -> String {
    format!("\n\n<div class=\"outdated\">\n\n{markdown}\n\n</div>\n\n")
}

fn below_heading(text: &str, note: &str) -> String {
    let mut lines = markdown::lines(text);
    let heading = lines.find(|line| line.heading.is_some());
    let (before, after) = text.split_at(heading.map_or(0, |line| line.start + line.text.len()));
    [before, note, after].concat()
}
