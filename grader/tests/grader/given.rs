//! Tests the notes about changed course files, and the list of fixed files.

use grader::model::given::Given;
use grader::model::workspace::Workspace;

use crate::support::{Course, manifest_dir};

#[test]
fn changed_course_files_are_named_in_the_first_lines() {
    let course = Course::toy_starter("given");
    course.write("grader/fixed-files.txt", "kv/src/hole.rs\n");
    let files = ["kv/src/hole.rs", "kv/tests/main.rs", "kv/Cargo.toml"];
    for file in files {
        course.write(file, &course.read(file).replace('\n', "\r\n"));
    }
    course.append("kv/src/lib.rs", "// Mine.\n");
    let out = course.grade(&["1"]).out;
    assert!(!out.contains("was changed"), "{out}");

    for (file, comment) in files.into_iter().zip(["//", "//", "#"]) {
        course.append(file, &format!("{comment} Mine.\n"));
    }
    let out = course.grade(&["1"]).out;
    let lines: Vec<&str> = out.lines().collect();
    for (at, kind) in ["given file", "test file", "manifest"].into_iter().enumerate() {
        let note = format!("note: a {kind} was changed: {}.", files[at]);
        assert!(lines[at].starts_with(&note), "{out}");
    }
}

#[test]
fn a_missing_file_comes_from_the_starter_and_not_from_the_reference() {
    let course = Course::toy("given-missing");
    course.write("theirs/kv/src/mine.rs", "");
    course.grade(&["1", "--judge", "--submission", "theirs"]).ends(1).says("1.put");
}

#[test]
fn every_fixed_file_is_a_given_file() {
    let workspace = Workspace::find(manifest_dir()).unwrap();
    let course = workspace.course().unwrap();
    for file in Given::of(&workspace, &course).fixed() {
        let of_track = file.contains("/own-raft/src/given/") && workspace.read(file).is_ok();
        assert!(of_track || course.stages.iter().any(|stage| stage.given.contains(file)), "{file}");
    }
}
