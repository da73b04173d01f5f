//! Checks the numbers before "holes", "graded tests", "known mistakes" and "known bugs".
//!
//! In a stage's chapter, they count that chapter's stages. Elsewhere, they count the whole course,
//! and only digits are checked. After "about" or "over", a number may be off by up to a fifth.

use std::fs;

use grader::model::course::{Course, Stage};

use super::{course, pages, read, root};

/// Two pages report measurements of named releases, and one counts the tests of PingCAP's TinyKV.
const EXEMPT: [&str; 3] = ["docs/src/performance.md", "docs/src/testing.md", "docs/src/parity.md"];

const NUMERALS: &str =
    "two three four five six seven eight nine ten eleven twelve thirteen fourteen";

fn bugs(stage: &Stage) -> usize {
    let file = root().join(format!("grader/zoo/{}.toml", stage.id));
    fs::read_to_string(file).unwrap_or_default().lines().filter(|line| *line == "[[bug]]").count()
}

fn complaints(course: &Course, page: &str, text: &str) -> Vec<String> {
    let is_here = |stage: &Stage| page.ends_with(&stage.chapter);
    let is_chapter = course.stages.iter().any(is_here);
    let stages = || course.stages.iter().filter(|stage| !is_chapter || is_here(stage));
    let text = text.to_lowercase().replace(',', "");
    let words: Vec<&str> = text
        .split_whitespace()
        .map(|word| word.trim_matches(['*', '.', ':', ';', '(', ')']))
        .collect();
    let mut complaints = Vec::new();
    for (at, word) in words.iter().enumerate() {
        let spelled = (2..).zip(NUMERALS.split(' ')).find(|(_, name)| is_chapter && name == word);
        let Some(stated) = spelled.map(|(n, _)| n).or(word.parse::<usize>().ok()) else { continue };
        let (what, actual): (&str, usize) = match words[at + 1..] {
            ["holes", ..] => ("holes", stages().map(|stage| stage.holes.len()).sum()),
            ["graded", "tests", ..] => ("tests", stages().map(|stage| stage.tests.len()).sum()),
            ["known", "mistakes" | "bugs", ..] => ("mistakes", stages().map(bugs).sum()),
            _ => continue,
        };
        let is_near = stated.abs_diff(actual) <= actual / 5;
        let is_right = match words[..at] {
            [.., "about"] => is_near,
            [.., "over"] => is_near && actual > stated,
            _ => stated == actual,
        };
        if !is_right {
            complaints.push(format!("{page}: there are {actual} {what}, not {word}; correct it"));
        }
    }
    complaints
}

#[test]
fn the_stated_counts_are_right() {
    let (course, mut all) = (course(), pages());
    all.extend(["README.md", "CONTRIBUTING.md"].map(str::to_owned));
    all.retain(|page| !EXEMPT.contains(&page.as_str()));
    let wrong: Vec<String> =
        all.iter().flat_map(|page| complaints(&course, page, &read(page))).collect();
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
fn a_wrong_count_is_refused() {
    let course = course();
    for (page, text) in [
        ("README.md", "They catch all 471 known\nmistakes."),
        ("README.md", "They catch each of 471 known bugs."),
        ("README.md", "**1,100 graded tests** run."),
        ("README.md", "Over 9,000 graded tests run."),
        ("README.md", "You fill about 60 *holes*."),
        ("docs/src/chapter-1.md", "There are seven holes, in three files."),
    ] {
        assert_eq!(complaints(&course, page, text).len(), 1, "{text}");
    }
}

#[test]
fn the_readme_agrees_with_the_measured_time_of_grading() {
    let page = read("docs/src/performance.md");
    let row = page.lines().find(|line| line.starts_with("| `cargo grade` | all ")).unwrap();
    let time = row.split('|').nth(3).unwrap().trim();
    let seconds: f64 = time.strip_suffix(" s").unwrap().parse().unwrap();
    let claims_under_a_minute = read("README.md").contains("graded tests run in under a minute");
    assert_eq!(claims_under_a_minute, seconds < 60.0, "README.md must agree with {time}");
}
