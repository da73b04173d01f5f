//! Compares the form of each current Chinese section with that of its English twin.
//!
//! The tests of the English book then cover its code, its transcripts and the targets of its links.
//! No English edit may fail a check here. So a check reads only what the hash covers, ignores white
//! space as the hash does, and looks for files and anchors only among the Chinese pages.

use std::collections::BTreeSet;
use std::path::Path;

use grader::model::markdown;

use super::sections::{self, Section, without_space};
use super::twins::{self, Twins, find};
use super::{SOURCES, words};
use crate::book::player::read_tours;
use crate::book::{Edition, cover};

/// The lines around sentences that the English page does not have.
const OWN_TEXT: (&str, &str) = ("<!-- only in Chinese -->", "<!-- end -->");

fn root() -> &'static Path {
    Path::new(concat!(env!("CARGO_MANIFEST_DIR"), "/../.."))
}

fn without_own_text(text: &str) -> String {
    let (opening, closing) = OWN_TEXT;
    let mut parts = text.split(opening);
    let first = parts.next().unwrap_or_default();
    let rest = parts.map(|part| part.split_once(closing).map_or(part, |(_, after)| after));
    first.to_owned() + &rest.collect::<String>()
}

/// Returns the lines of all code blocks.
fn code(text: &str) -> String {
    markdown::lines(text).filter(|line| line.is_code).map(|line| line.text).collect()
}

/// Returns the text outside of code blocks. Each piece of inline code is emptied.
fn prose(text: &str) -> String {
    let lines: String = markdown::lines(text).filter(|it| !it.is_code).map(|it| it.text).collect();
    lines.split('`').step_by(2).collect::<Vec<_>>().join("``")
}

/// Returns each text between these two delimiters in the prose.
fn between(text: &str, opening: &str, closing: char) -> BTreeSet<String> {
    let prose = without_space(&prose(text));
    prose.split(opening).skip(1).filter_map(|it| it.split(closing).next()).map(Into::into).collect()
}

/// Returns the targets of links and pictures, apart from the link between two READMEs.
fn links(text: &str) -> BTreeSet<String> {
    let mut links = between(text, "](", ')');
    links.retain(|link| !["README.md", "README.zh.md"].contains(&link.as_str()));
    links
}

/// Returns the anchors, and the names by which the built book finds tours and practice.
fn names(text: &str) -> BTreeSet<String> {
    let openings = ["<aid=\"", "data-tour=\"", "data-practice=\""];
    openings.iter().flat_map(|opening| between(text, opening, '"')).collect()
}

/// Returns the lines in which Markdown would show the stars of bold text. Stars with punctuation
/// inside them need a space or punctuation outside, and Chinese sentences have no spaces.
fn broken_bold(text: &str) -> Vec<String> {
    let is_letter = |c: Option<char>| c.is_some_and(char::is_alphanumeric);
    let binds = |inside: Option<char>, outside: Option<char>| {
        inside.is_some_and(|c| !c.is_whitespace()) && (is_letter(inside) || !is_letter(outside))
    };
    let renders = |line: &str| {
        let parts: Vec<&str> = line.split("**").collect();
        let is_bold = |around: &[&str]| {
            binds(around[1].chars().next(), around[0].chars().next_back())
                && binds(around[1].chars().next_back(), around[2].chars().next())
        };
        parts.len() % 2 == 1 && parts.windows(3).step_by(2).all(is_bold)
    };
    prose(text).lines().filter(|line| !renders(line)).map(Into::into).collect()
}

/// Checks one page, and knows the others as the targets of its links.
struct Checker<'a> {
    all: &'a [Twins],
    page: &'a Twins,
}

impl Checker<'_> {
    fn is_in_book(&self) -> bool {
        self.page.path.starts_with(SOURCES)
    }

    /// Returns the text of a Chinese page of the book.
    fn chinese_page(&self, name: &str) -> Option<&str> {
        let path = format!("{SOURCES}/{name}");
        self.all.iter().find(|twins| twins.path == path)?.chinese.as_deref()
    }

    /// Returns the form that an English link has on the Chinese page.
    fn translate_link(&self, link: &str) -> String {
        let file = link.split('#').next().unwrap_or_default();
        let has_twin = |name| self.chinese_page(name).is_some();
        if link.ends_with(cover::file_name(Edition::English)) {
            return link
                .replace(cover::file_name(Edition::English), cover::file_name(Edition::Chinese));
        }
        if !self.is_in_book() && file.strip_prefix("docs/src/").is_some_and(has_twin) {
            return link.replacen("docs/src", SOURCES, 1);
        }
        let stays = !self.is_in_book() || file.is_empty() || link.contains("://") || has_twin(file);
        if stays { link.into() } else { format!("../{link}") }
    }

    /// Returns true if a link names an anchor that a Chinese page lacks.
    fn is_dead(&self, link: &str) -> bool {
        let Some((file, anchor)) = link.split_once('#') else { return false };
        let name = file.strip_prefix(&format!("{SOURCES}/")).unwrap_or(file);
        let page =
            if file.is_empty() { self.page.chinese.as_deref() } else { self.chinese_page(name) };
        page.is_some_and(|page| !page.contains(&format!("<a id=\"{anchor}\"")))
    }

    fn compare(&self, original: &Section, translation: &Section) -> Vec<String> {
        let mut faults = Vec::new();
        let marker = sections::marker(&translation.anchor, translation.recorded);
        let (english, chinese) = (original.text, without_own_text(translation.text));
        let chinese = chinese.replacen(&marker, "", 1);

        if without_space(&code(english)) != without_space(&code(&chinese)) {
            faults.push("the code blocks differ; copy the English ones".into());
        }
        if sections::english(&chinese).len() != 1 {
            faults.push("a section has one heading; give each heading its marker".into());
        }
        let wanted = links(english).iter().map(|link| self.translate_link(link)).collect();
        faults.extend(differences("link", &wanted, &links(&chinese)));
        faults.extend(differences("anchor", &names(english), &names(&chinese)));
        for link in links(translation.text).iter().filter(|link| self.is_dead(link)) {
            faults.push(format!("the link {link} is dead; translate its target, too"));
        }
        for line in broken_bold(translation.text) {
            faults.push(format!("bold text shows its stars; keep punctuation outside: {line}"));
        }
        faults
    }

    fn faults(&self) -> Vec<String> {
        let (originals, translations) = (self.page.originals(), self.page.translations());
        let mut faults = Vec::new();
        let mut seen = BTreeSet::new();
        for translation in &translations {
            let anchor = &translation.anchor;
            let mut found = match find(&originals, anchor) {
                Some(original) if original.hash() == translation.recorded => {
                    self.compare(original, translation)
                }
                _ => Vec::new(),
            };
            if !seen.insert(anchor) {
                found.push("two markers have this anchor; remove one".into());
            }
            faults.extend(found.iter().map(|it| format!("{}#{anchor}: {it}", self.page.path)));
        }
        faults
    }
}

fn differences(kind: &str, wanted: &BTreeSet<String>, found: &BTreeSet<String>) -> Vec<String> {
    let missing = wanted.difference(found).map(|it| format!("the {kind} {it} is missing"));
    let extra = found.difference(wanted).map(|it| format!("the {kind} {it} is only in Chinese"));
    missing.chain(extra).collect()
}

fn faults(all: &[Twins]) -> Vec<String> {
    all.iter().flat_map(|page| Checker { all, page }.faults()).collect()
}

#[test]
fn each_current_section_has_the_form_of_its_twin() {
    let faults = faults(&twins::all(root()).unwrap());
    assert!(faults.is_empty(), "{} mistakes to fix:\n{}", faults.len(), faults.join("\n"));
}

#[test]
fn the_chinese_summary_lists_every_chinese_page() {
    let summary = twins::read(root(), &format!("{SOURCES}/SUMMARY.md")).unwrap().unwrap();
    for page in twins::of_book(root()).unwrap().iter().filter(|page| page.chinese.is_some()) {
        let is_listed = summary.lines().any(|line| twins::linked_page(line) == Some(page.name()));
        assert!(is_listed, "{SOURCES}/SUMMARY.md lacks {}: add a line for it", page.name());
    }
}

#[test]
fn the_texts_of_the_front_page_and_the_tours_can_be_read() {
    words::front_page(root()).unwrap();
    for english in read_tours(root()).unwrap() {
        for step in words::tour(root(), &english).unwrap().translated.steps {
            assert!(step.say.matches('*').count() % 2 == 0, "a star is missing: {}", step.say);
        }
    }
}

const ENGLISH: &str = "# A\n\n<a id=\"x\"></a>\nSee **this**, [B](a.md#b), \
    [errors](errors.md#e) and\n![a picture](img/p.svg).\n\n```sh\ncargo grade\n```\n\n## B\n\nText.\n";

const CHINESE: &str = "<a id=\"a\" data-en=\"\"></a>\n\n# 甲\n\n<a id=\"x\"></a>\n\
    见**这里**、[乙](a.md#b)、[错误](../errors.md#e)和![图](../img/p.svg)。\n\n```sh\ncargo grade\n```\n\n\
    <!-- only in Chinese -->\n### [镜像](../faq.md)\n```sh\nls\n```\n<!-- end -->\n\n\
    <a id=\"b\" data-en=\"\"></a>\n\n## 乙\n\n正文。\n";

/// Returns the faults of a page that was accepted for [`ENGLISH`].
fn faults_of(english: Option<&str>, chinese: &str) -> Vec<String> {
    let originals = sections::english(ENGLISH);
    let accept = |section: &Section| {
        section.with_recorded(
            &find(&originals, &section.anchor).map(Section::hash).unwrap_or_default(),
        )
    };
    let chinese = Some(sections::chinese(chinese).iter().map(accept).collect());
    faults(&[Twins { path: format!("{SOURCES}/a.md"), english: english.map(Into::into), chinese }])
}

#[test]
fn a_translation_with_mistakes_is_refused() {
    for (right, wrong, expected) in [
        ("cargo grade", "cargo 评分", "the code blocks differ"),
        ("(../errors.md#e)", "(errors.md#e)", "the link ../errors.md#e is missing"),
        ("(a.md#b)", "(../a.md#b)", "the link ../a.md#b is only in Chinese"),
        ("![图](../img/p.svg)", "", "the link ../img/p.svg is missing"),
        ("<a id=\"x\"></a>", "", "the anchor x is missing"),
        ("<a id=\"b\"", "<a id=\"c\"", "the link a.md#b is dead"),
        ("<a id=\"b\"", "<a id=\"a\"", "two markers"),
        ("正文。", "### 丙", "a section has one heading"),
        ("正文。", "**正文。**其余", "shows its stars"),
        ("正文。", "见**`put`**。", "shows its stars"),
        ("正文。", "**正文", "shows its stars"),
    ] {
        let faults = faults_of(Some(ENGLISH), &CHINESE.replace(right, wrong));
        assert!(faults.iter().any(|fault| fault.contains(expected)), "{wrong}: {faults:?}");
    }
}

#[test]
fn no_english_edit_fails_a_check() {
    for (old, new) in [
        ("Text.", "Text."),
        ("cargo grade", "cargo grade 1"),
        ("cargo grade", "cargo   grade\n"),
        (" and\n", "\nand "),
        ("![a picture](img/p.svg)", ""),
        ("<a id=\"x\"></a>", ""),
        ("## B", "## C"),
        ("## B", "## New\n\n[New](new.md)\n\n## B"),
        ("## B\n\nText.\n", ""),
    ] {
        assert_eq!(faults_of(Some(&ENGLISH.replace(old, new)), CHINESE), [""; 0], "{new}");
    }
    assert_eq!(faults_of(None, CHINESE), [""; 0]);
}
