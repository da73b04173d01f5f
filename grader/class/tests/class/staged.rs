//! Follows hand-outs of the real course through `pack` to the sources that a class would grade.

use std::path::Path;
use std::process::Command;

use author::handout::{Scope, starter};
use grader::model::workspace::Workspace;
use grader::model::{holes, track, tree};

/// Packs a hand-out with a solved project 3. A second student hands in only the crates of its stages.
fn walk(scope: Scope, options: &[&str], missed: &str) {
    let mut reference = Workspace::find(Path::new(env!("CARGO_MANIFEST_DIR"))).unwrap();
    if options.contains(&"--own-raft") {
        reference = track::reference(&reference).unwrap();
    }
    let scope = Scope { checkpoint: Some("4a".into()), ..scope };
    let whole = reference.course().unwrap();
    let mut files = starter(&reference, &whole, &scope).unwrap();
    let home = tempfile::tempdir().unwrap();
    let [work, inbox, out] = ["work", "in", "out"].map(|name| home.path().join(name));
    tree::write(&work, &files).unwrap();
    let work = Workspace::find(&work).unwrap();
    let course = work.course().unwrap();
    grader::student::pack::pack(&work, &course, &inbox.join("whole.zip")).unwrap();
    let (mut folders, graded) =
        (work.student_folders(&course).unwrap(), scope.graded(&whole).unwrap());
    folders.retain(|package, _| graded.iter().any(|stage| stage.package == *package));
    let is_staged = |path: &str| folders.values().any(|f| path.starts_with(&format!("{f}/src/")));
    files.retain(|path, _| path == "grader/base.json" || is_staged(path));
    tree::write(&inbox.join("partial"), &files).unwrap();

    // The class finds the track by itself.
    let mut unpack = Command::new(env!("CARGO_BIN_EXE_grade-class"));
    unpack.arg("unpack").args([&inbox, &out]).args(["--stages", "3a,3b,3c"]);
    let done = unpack.output().unwrap();
    let said = String::from_utf8([done.stdout, done.stderr].concat()).unwrap();
    assert!(said.starts_with("review: partial: it lacks earlier work"), "{said}");
    assert!(said.contains(missed) && said.lines().count() == 1, "{said}");

    let sources = tree::rust_files(&out, "whole").unwrap();
    assert!(sources.len() > 100, "{sources:?}");
    for path in sources {
        let calls = holes::calls(&std::fs::read_to_string(out.join(&path)).unwrap());
        assert!(
            calls.iter().all(|(id, _)| id.starts_with(['0', '4']) || id.contains('X')),
            "{path}"
        );
    }
}

#[test]
fn a_staged_handout_reaches_the_class_with_its_earlier_projects() {
    walk(Scope { stages: vec!["3".into()], ..Scope::default() }, &[], "project1-standalone/src");
}

#[test]
fn a_handout_of_the_track_reaches_the_class_with_the_courses_raft() {
    let scope = Scope { until: Some("3c".into()), ..Scope::default() };
    walk(scope, &["--own-raft"], track::CORE_SOURCES);
}
