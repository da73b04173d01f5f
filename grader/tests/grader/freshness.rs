//! Tests that a verdict is about the contents of its folder, whatever cargo has built before.

use std::fs::{self, File};
use std::process::Command;
use std::time::{Duration, SystemTime};

use grader::grading::cargo_build;

use crate::support::{Course, Ran, ran};

const LIB: &str = "kv/src/lib.rs";

/// Writes a file with the time of yesterday, as `cp -p` or an archive does.
fn restore(course: &Course, text: &str) {
    course.write(LIB, text);
    let file = File::options().write(true).open(course.root.join(LIB)).unwrap();
    file.set_modified(SystemTime::now() - Duration::from_secs(86_400)).unwrap();
}

/// Returns the command with which a student builds the same program as the grader.
fn plain_cargo(course: &Course) -> Command {
    let mut cargo = cargo_build::command(&course.root);
    cargo.args(["build", "--no-default-features", "--package", "kv", "--test", "main"]);
    course.build_folders().set(&mut cargo);
    cargo
}

#[test]
fn a_file_with_an_old_time_is_graded_as_it_is() {
    let course = Course::toy("old-times");
    let right = course.read(LIB);
    course.inject(LIB, "Store::get", "if true { return None; }");
    let wrong = course.read(LIB);
    course.grade(&[]).ends(1);
    restore(&course, &right);
    course.grade(&[]).ends(0);
    restore(&course, &wrong);
    course.grade(&[]).ends(1);

    // The grader has not seen this build.
    course.write(LIB, &right);
    ran(&plain_cargo(&course).output().unwrap()).ends(0);
    restore(&course, &wrong);
    if cfg!(unix) {
        course.grade(&[]).ends(1);
    }
}

#[test]
fn an_ordinary_edit_changes_the_time_of_no_file() {
    let course = Course::toy("same-times");
    let time = |file: &str| fs::metadata(course.root.join(file)).unwrap().modified().unwrap();
    for by_cargo in [false, true, false] {
        course.append(LIB, "// more\n");
        course.write("kv/src/unused.rs", &course.read(LIB));
        let before = [LIB, "kv/src/unused.rs"].map(time);
        if by_cargo {
            ran(&plain_cargo(&course).output().unwrap()).ends(0);
        }
        course.grade(&[]).ends(0);
        assert_eq!([LIB, "kv/src/unused.rs"].map(time), before);
    }
}

#[test]
fn workspaces_that_share_a_target_folder_get_their_own_verdicts() {
    let (starter, solved) = (Course::toy_starter("shared-starter"), Course::toy("shared-solved"));
    let shared = Course::toy("shared-target").build_folders();
    let run = |mut command: Command| -> Ran {
        shared.set(&mut command);
        ran(&command.output().unwrap())
    };
    for _ in 0..2 {
        run(solved.command(&[])).ends(0);
        run(starter.command(&[])).ends(1).says("0 of 3 tests pass");
    }
    solved.append(LIB, "// more\n");
    run(plain_cargo(&solved)).ends(0);
    run(starter.command(&[])).ends(1).says("0 of 3 tests pass");

    // The program that a workspace has got stays its own, also during another's build.
    let program = &run(starter.command(&["replay", "a_put_is", "--debugger"])).debugged_program();
    let before = fs::read(starter.root.join(program)).unwrap();
    run(solved.command(&["replay", "a_put_is", "--debugger"])).ends(0);
    assert!(fs::read(starter.root.join(program)).unwrap() == before, "{program} was replaced");
}
