//! Tests two promises about the shape of the sources.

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
    for (folder, above) in below_cli.into_iter().chain([("model", "generate")]) {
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
