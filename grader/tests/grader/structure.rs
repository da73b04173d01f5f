//! Tests promises about the shape of the sources, and the pages that describe it.

use std::path::Path;

use grader::model::tree;
use grader::model::workspace::Workspace;

fn course() -> Workspace {
    Workspace::find(Path::new(env!("CARGO_MANIFEST_DIR"))).unwrap()
}

#[test]
fn the_imports_of_the_grader_point_one_way() {
    let course = course();
    let below_cli = ["generate", "grading", "model", "student"].map(|folder| (folder, "cli"));
    let below_student = ["grading", "model"].map(|folder| (folder, "student"));
    for (folder, above) in below_cli
        .into_iter()
        .chain(below_student)
        .chain([("model", "generate"), ("model", "grading")])
    {
        for path in tree::rust_files(&course.root, &format!("grader/src/{folder}")).unwrap() {
            let text = course.read(&path).unwrap();
            assert!(!text.contains(&format!("crate::{above}")), "{path} uses `{above}`");
        }
    }
}

#[test]
fn the_reading_of_chapter_1_stays_short() {
    let course = course();
    let chapter = course.read("docs/src/chapter-1.md").unwrap();
    let mut lines = 0;
    for row in chapter.lines().filter(|row| row.starts_with("| `project1")) {
        let (folder, names) = row[3..].rsplit_once('/').unwrap();
        for name in names.split('`').step_by(2) {
            lines += course.read(&format!("{folder}/{name}")).unwrap().lines().count();
        }
    }
    assert!((1_000..1_500).contains(&lines), "the files have {lines} lines");
}

/// Returns the names of the workspace's crates.
fn crates(course: &Workspace) -> Vec<String> {
    let manifest =
        |path: &str| course.read(path).unwrap().parse::<toml_edit::DocumentMut>().unwrap();
    let workspace = manifest("Cargo.toml");
    let mut names = Vec::new();
    for folder in workspace["workspace"]["members"].as_array().unwrap() {
        let member = manifest(&format!("{}/Cargo.toml", folder.as_str().unwrap()));
        names.push(member["package"]["name"].as_str().unwrap().to_owned());
    }
    names
}

#[test]
fn the_architecture_lists_and_draws_every_crate() {
    let course = course();
    let page = course.read("docs/src/architecture.md").unwrap();
    let picture = course.read("docs/src/img/crates.svg").unwrap();
    let first_cells: Vec<&str> = page.lines().filter_map(|row| row.split('|').nth(1)).collect();
    for name in crates(&course) {
        let is_listed = first_cells.iter().any(|cell| cell.contains(&format!("`{name}`")));
        assert!(is_listed, "the table in architecture.md lacks the crate {name}");
        assert!(picture.contains(&format!(">{name}<")), "crates.svg lacks the crate {name}");
    }
}

/// Returns the numbers of rules, such as "R4", in a text.
fn rules(text: &str) -> impl Iterator<Item = &str> {
    let is_rule = |word: &&str| word.strip_prefix('R').is_some_and(|n| n.parse::<u8>().is_ok());
    text.split(|c: char| !c.is_alphanumeric() && c != '_').filter(is_rule)
}

#[test]
fn the_book_states_each_rule_that_a_comment_cites() {
    let course = course();
    let pages = ["docs/src/architecture.md", "docs/src/chapter-2b.md"]
        .map(|page| course.read(page).unwrap());
    let stated: Vec<&str> = pages.iter().flat_map(|page| rules(page)).collect();
    let folders =
        ["project1-standalone", "project2-raftkv", "project3-multiraft", "project4-txn", "grader"];
    for path in folders.iter().flat_map(|folder| tree::rust_files(&course.root, folder).unwrap()) {
        let text = course.read(&path).unwrap();
        let comments = text.lines().filter_map(|line| Some(line.split_once("//")?.1));
        for rule in comments.flat_map(rules) {
            assert!(stated.contains(&rule), "{path} cites {rule}: state it in architecture.md");
        }
    }
}

/// `.ci/run promise` checks only the releases in that table.
#[test]
fn the_changelog_has_one_heading_for_each_release() {
    let course = course();
    let mut releases = Vec::new();
    for row in course.read("grader/interop/tests/released/README.md").unwrap().lines() {
        let cells: Vec<&str> = row.split('|').map(str::trim).collect();
        if let ["", version, date, ..] = cells[..]
            && version.starts_with(|first: char| first.is_ascii_digit())
        {
            releases.push(format!("## {version} ({date})"));
        }
    }
    releases.reverse();
    let changelog = course.read("CHANGELOG.md").unwrap();
    let is_release = |line: &&str| line.starts_with("## ") && line.contains(" (20");
    assert_eq!(changelog.lines().filter(is_release).collect::<Vec<_>>(), releases);
}
