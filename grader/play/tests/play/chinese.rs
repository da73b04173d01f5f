//! Edits a small course in two languages, and reads its Chinese edition in Chromium.

use std::fs;
use std::path::Path;
use std::process::Command;

use serde_json::json;
use tempfile::TempDir;

use crate::book::SCREENS;
use crate::front::{HIDDEN, text_of, tours};
use crate::page::Page;
use crate::puzzles::{read, root};
use crate::skip;

const ENGLISH: &str = "# Overview\n\nSee [errors](errors.md).\n\n## Terms\n\n\
    A term has a leader.\n\n![An election](img/stills/election.png)\n\n\
    ## Traps\n\n<details><summary>A</summary>B</details>\n";

const CHINESE: &str = "<a id=\"overview\" data-en=\"\"></a>\n\n# 概览\n\n见[错误](../errors.md)。\n\n\
    <a id=\"terms\" data-en=\"\"></a>\n\n## 选举\n\n每个任期都有一位领导。\n\n\
    ![选举](../img/stills/election.png)\n\n\
    <a id=\"traps\" data-en=\"\"></a>\n\n## 陷阱\n\n<details><summary>甲</summary>乙</details>\n";

/// A course with one translated page, both READMEs, and the real layout and English tours.
struct Course(TempDir);

impl Course {
    /// Returns a course whose pages and tours are current.
    fn new() -> Self {
        let course = Course(tempfile::tempdir().unwrap());
        for (path, text) in [
            ("grader/course.toml", ""),
            ("grader/release/make.py", ""),
            (
                "docs/src/SUMMARY.md",
                "# Summary\n\n[Overview](overview.md)\n\n\
                # Chapters\n\n# More\n\n- [Errors](errors.md)\n",
            ),
            ("docs/src/errors.md", "# Errors\n"),
            ("docs/src/overview.md", ENGLISH),
            ("docs/src/zh/SUMMARY.md", "# 目录\n\n[概览](overview.md)\n[英文](../SUMMARY.md)\n"),
            ("docs/src/zh/overview.md", CHINESE),
        ] {
            course.write(path, text);
        }
        for readme in ["README", "grader/author/src/templates/README"] {
            course.write(&format!("{readme}.md"), "# Read\n\nMe.\n");
            course.write(&format!("{readme}.zh.md"), "<a id=\"read\" data-en=\"\"></a>\n\n# 读\n");
        }
        for name in ["book.toml", "layout.css", "layout.js", "figures.css", "front.zh.toml"] {
            course.copy(&format!("docs/{name}"));
        }
        for tour in tours() {
            course.copy(&format!("docs/tours/{}.toml", tour.name));
            let steps = tour.steps.iter().enumerate().map(|(at, step)| {
                format!("[[step]]\nen = {}\nsay = \"第{at}句：任期 3\"\n", json!(step.say))
            });
            let text = format!("title = \"导览\"\n{}", steps.collect::<Vec<_>>().concat());
            course.write(&format!("docs/tours/zh/{}.toml", tour.name), text);
        }
        assert!(course.book(&["--accept", "all"]).1.contains("accepted: 5."));
        course
    }

    fn write(&self, path: &str, text: impl AsRef<[u8]>) {
        let path = self.0.path().join(path);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text).unwrap();
    }

    fn copy(&self, path: &str) {
        self.write(path, fs::read(root().join(path)).unwrap());
    }

    fn edit(&self, path: &str, old: &str, new: &str) {
        let text = fs::read_to_string(self.0.path().join(path)).unwrap();
        assert!(text.contains(old), "{path} lacks {old}");
        self.write(path, text.replacen(old, new, 1));
    }

    /// Runs `cargo grade book`, and returns its exit code and all of its output.
    fn book(&self, arguments: &[&str]) -> (Option<i32>, String) {
        let mut book = Command::new(env!("CARGO_BIN_EXE_grade-play"));
        book.args(["--book", "--no-open"]).args(arguments).current_dir(self.0.path());
        let output = book.output().unwrap();
        (output.status.code(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
    }

    /// Returns the lines of the list, and checks the exit code. The real front page, which the
    /// program contains, may be out of date, so its lines are left out.
    fn outdated(&self) -> Vec<String> {
        let (code, text) = self.book(&["--translation"]);
        let lines = text.lines().filter(|line| line.contains(".md#") || line.contains(".toml: "));
        let lines: Vec<&str> = lines.collect();
        assert_eq!(code, Some(i32::from(!lines.is_empty())), "{text}");
        lines.into_iter().filter(|it| !it.starts_with("docs/front")).map(Into::into).collect()
    }
}

#[test]
fn each_english_edit_is_listed_with_exactly_its_sections() {
    let page = "docs/src/overview.md";
    let first_step = tours()[0].steps[0].say.clone();
    let edits: [(&str, &str, &str, &[&str]); 9] = [
        (page, "A term has", "A  term\nhas", &[]),
        (page, "a leader", "no leader", &["zh/overview.md#terms: the English text has changed"]),
        (page, "## Traps", "## New\n\n## Traps", &["#new: no translation"]),
        (
            page,
            "## Traps",
            "## Pits",
            &["#pits: no translation", "#traps: the English section was"],
        ),
        ("docs/src/SUMMARY.md", "# More", "", &["zh/errors.md#errors: no translation"]),
        ("README.md", "Me", "You", &["README.zh.md#read: the English text"]),
        ("grader/author/src/templates/README.md", "Me", "You", &["templates/README.zh.md#read"]),
        (
            "docs/tours/raft.toml",
            "\n[[step]]",
            "\n[[step]]\nsay = \"So new.\"\n[[step]]",
            &["raft.toml: no translation of \"So "],
        ),
        ("docs/tours/zh/raft.toml", "\nen = ", "\n# ", &[&format!("{first_step:?}")]),
    ];
    for (path, old, new, expected) in edits {
        let course = Course::new();
        course.edit(path, old, new);
        let lines = course.outdated();
        assert_eq!(lines.len(), expected.len(), "{new}: {lines:?}");
        for (line, part) in lines.iter().zip(expected) {
            assert!(line.contains(part), "{new}: {line}");
        }
    }
}

#[test]
fn a_moved_section_a_removed_page_and_a_text_of_the_front_page_are_listed() {
    let course = Course::new();
    let parts: Vec<&str> = ENGLISH.split("## ").collect();
    course.write("docs/src/overview.md", [parts[0], parts[2], parts[1]].join("## "));
    let count = |part| course.outdated().iter().filter(|line| line.contains(part)).count();
    assert_eq!(count("another place"), 2);
    fs::remove_file(course.0.path().join("docs/src/overview.md")).unwrap();
    assert_eq!(count("removed or renamed"), 3);

    course.write("docs/front.zh.toml", "");
    assert!(course.book(&["--translation"]).1.contains("docs/front.zh.toml: no translation of"));
}

#[test]
fn only_the_named_section_is_accepted() {
    let course = Course::new();
    course.edit("docs/src/overview.md", "a leader", "no leader");
    course.edit("docs/src/overview.md", "See", "Read");
    let (code, text) = course.book(&["--accept=overview.md#terms", "--accept=overview.md#turms"]);
    assert!(code == Some(2) && text.contains("cannot accept overview.md#turms"), "{text}");
    assert_eq!(course.outdated().len(), 2);

    course.book(&["--translation", "--accept", "overview.md#terms"]);
    let left = "docs/src/zh/overview.md#overview";
    assert_eq!(course.outdated(), [format!("{left}: the English text has changed")]);
    course.book(&["--accept", left]);
    assert_eq!(course.outdated(), [""; 0]);
}

/// Builds a course in which two sections, a page and the second step of a tour are out of date.
fn build_outdated_course() -> Option<Course> {
    if Command::new("mdbook").arg("--version").output().is_err() {
        skip::skip("there is no mdbook on the PATH");
        return None;
    }
    let course = Course::new();
    course.edit("docs/src/overview.md", "B</details>\n", "C</details>\n\n## New\n");
    course.write("docs/src/faq.md", "# Questions\n");
    course.edit("docs/tours/zh/raft.toml", "\"\nsay = \"第1句", "!\"\nsay = \"第1句");
    for name in ["scripts/election.play", "stills/election.json", "src/img/stills/election.png"] {
        course.copy(&format!("docs/{name}"));
    }
    // Like a starter, the course keeps the games that its book has.
    for name in ["games.js", "regions.js", "questions.js", "games.json"] {
        course.copy(&format!("docs/book/{name}"));
    }
    let (code, text) = course.book(&[]);
    assert_eq!(code, Some(1), "{text}");
    Some(course)
}

fn open(page: &mut Page, book: &Path, address: &str) {
    page.0.open("about:blank");
    page.0.open(&format!("file://{}/{address}", book.display()));
    page.wait();
}

/// Returns the texts of the links in a part of the page that say that they lead to an English one.
fn marked_as_english(page: &mut Page, part: &str) -> serde_json::Value {
    page.0.eval(&format!(
        "[...document.querySelectorAll('{part} a')]
           .filter((it) => getComputedStyle(it, '::after').content.includes('EN'))
           .map((it) => it.textContent)"
    ))
}

/// Opens the address of a link, and checks the language of the page there.
#[track_caller]
fn follow(page: &mut Page, link: &str, language: &str) {
    let address = page.0.eval(&format!("document.querySelector({link:?}).href"));
    page.0.open(address.as_str().unwrap());
    page.wait();
    assert_eq!(page.0.eval("document.documentElement.lang"), language, "{address}");
}

#[test]
#[ignore = "needs the built book"]
fn a_chinese_page_has_its_twin_its_anchors_its_stills_its_search_and_its_marks() {
    let Some(course) = build_outdated_course() else { return };
    let (book, mut page) = (course.0.path().join("docs/book"), Page::of_book());
    assert!(!book.join("zh/overview.md").exists());
    assert!(!fs::read_to_string(book.join("print.html")).unwrap().contains("每个任期"));

    open(&mut page, &book, "errors.html");
    assert_eq!(page.0.eval("document.querySelector('.twin')"), json!(null));
    open(&mut page, &book, "overview.html");
    follow(&mut page, ".twin", "zh-CN");
    follow(&mut page, ".twin", "en");

    open(&mut page, &book, "zh/overview.html#traps");
    page.0.until("document.querySelector('main details').open");
    let marks =
        "[...document.querySelectorAll('.outdated [href]')].map((it) => it.getAttribute('href'))";
    let english = ["../faq.html#questions", "../overview.html#traps", "../overview.html#new"];
    assert_eq!(page.0.eval(marks), json!(english));
    assert_eq!(page.text("h2:has(+ .outdated)"), "陷阱");
    assert_eq!(marked_as_english(&mut page, "main"), json!(["错误"]));

    page.scroll_to_still("election");
    assert_eq!(page.eval_in_still("election", "!!document.querySelector('.board .thing')"), true);

    page.0.eval("scrollTo(0, 0)");
    page.click("#mdbook-search-toggle");
    page.0.call("Input.insertText", json!({ "text": "任期" }));
    page.0.press("End");
    page.0.until("document.querySelector('#mdbook-searchresults em')?.textContent === '任期'");
    assert_eq!(page.0.eval("document.querySelectorAll('#mdbook-searchresults li').length"), 1);

    follow(&mut page, ".sidebar .chapter > li:last-child > a", "en");
}

#[test]
#[ignore = "needs the built book"]
fn a_chinese_tour_plays_and_shows_english_where_it_is_out_of_date() {
    let Some(course) = build_outdated_course() else { return };
    let (book, mut page) = (course.0.path().join("docs/book"), Page::of_book());
    let tour = &tours()[0];
    open(&mut page, &book, "index.html");
    follow(&mut page, ".twin", "zh-CN");
    assert_eq!(page.text(".guide"), "第0句：任期 3");
    assert_eq!(page.text(".guide .filled"), "任期 3");
    assert_eq!(page.text(".turns .next"), "下一步");
    let label = format!("第 1 步，共 {} 步", tour.steps.len());
    assert_eq!(page.0.eval("document.querySelector('.dots').ariaLabel"), label);

    page.click(".turns .next");
    assert_eq!(page.text(".guide"), text_of(tour, 1));
    tour.steps.iter().skip(2).for_each(|_| page.click(".turns .next"));
    assert_eq!(page.text(".guide"), format!("第{}句：任期 3", tour.steps.len() - 1));
    follow(&mut page, ".exits .first", "en");
    page.0.until("document.querySelector('.goal p') !== null");

    open(&mut page, &book, "zh/index.html");
    follow(&mut page, ".pitch .start", "zh-CN");
    follow(&mut page, ".sidebar .home", "zh-CN");
    follow(&mut page, ".twin", "en");
}

#[test]
#[ignore = "needs the built book"]
fn the_real_chinese_front_page_has_all_links_and_its_tours_fit_the_first_screen() {
    let mut page = Page::of_book();
    let written = read("grader/viewer/play/front.html").matches("<a ").count();
    for (width, height) in SCREENS {
        page.0.resize(width, height);
        for tour in tours() {
            page.visit(&format!("zh/index.html#tour={}", tour.name));
            let links = "document.querySelectorAll('a:not(.guided a, .twin)').length";
            assert_eq!(page.0.eval(links), written);
            assert_eq!(marked_as_english(&mut page, "header"), json!(["代码", "教学"]));
            for step in 1..=tour.steps.len() {
                if step > 1 {
                    page.click(".turns .next");
                }
                page.0.eval("document.getAnimations().forEach((motion) => motion.finish())");
                assert_eq!(
                    page.0.eval(HIDDEN),
                    json!([]),
                    "{}, step {step}, at {width}",
                    tour.name
                );
            }
        }
    }
}
