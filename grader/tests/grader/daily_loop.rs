//! Tests the loop of editing and grading: what is built, when hints appear, and progress.

use std::io::{BufRead, BufReader};
use std::process::Stdio;

use crate::support::{Course, write_stage_1};

const LIB: &str = "kv/src/lib.rs";
const KEEPS_FIRST: &str = "if self.pairs.contains_key(key) { return; }";
const HINT: &str = "Hint: what does `insert` return?";

#[test]
fn a_named_test_builds_only_its_package() {
    let course = Course::toy("named-test");
    crate::support::split_off_stage_2(&course);
    course.grade(&["--test", "last_put"]).ends(0).omits("scans_was_built");
    course.grade(&["--test", "keys_come"]).says("scans_was_built");
}

#[test]
fn a_hint_appears_when_a_failure_is_shown_again() {
    let course = Course::toy("second-failure");
    let invents = "if self.pairs.is_empty() { return Some(String::new()); }";
    course.inject(LIB, "Store::put", KEEPS_FIRST);
    course.inject(LIB, "Store::get", invents);
    // The test with the hint fails here too, but the student reads about another one.
    course.grade(&["1"]).says("failed: stage1::get::an_absent").omits("A hint appears");
    course.replace(LIB, invents, "");
    course.grade(&["1"]).omits(HINT).says("cargo grade explain stage1::get::the_last_put_wins");
    course.grade(&["1"]).says(HINT).omits("A hint appears");
    course.grade(&["replay", "last_put"]).says(HINT);
    // After a pass, the next failure is a first failure again.
    course.replace(LIB, KEEPS_FIRST, "if value == \"9\" { return; }");
    course.grade(&["1"]).ends(0);
    let nine = ["replay", "last_put", "--seed", "9"];
    course.grade(&nine).ends(1).omits(HINT);
    course.grade(&["replay", "last_put", "--seed", "8"]).ends(0);
    course.grade(&nine).says(HINT);
    course.write("target/grade/failures.json", "{]");
    course.grade(&nine).ends(1).omits(HINT);
}

#[test]
fn hint_stays_with_a_hole_until_its_tests_pass() {
    let course = Course::toy_starter("failing-hole");
    write_stage_1(&course);
    course.inject(LIB, "Store::get", "return 7;");
    course.grade(&[]).says("does not compile");
    course.grade(&["hint"]).ends(0).says("does not compile").says("hole 1.get in");
    course.replace(LIB, "return 7;", "return None;");
    course.grade(&[]).ends(1);
    course.grade(&["--test", "absent"]).ends(0);
    course.grade(&["2"]).says("Start here");
    course.grade(&["hint"]).says("the_last_put_wins did not pass").says("hole 1.get in");
    course.grade(&["hint", "2.scan"]).says("hole 2.scan in").omits("did not pass");
    course.replace(LIB, "return None;", "");
    course.grade(&[]).ends(1);
    course.grade(&["hint"]).says("hole 2.scan in");
}

#[test]
fn a_test_that_hangs_is_named_without_a_terminal() {
    let course = Course::toy("hanging");
    // The toy's test waits until its name was printed. It gives up after a minute.
    let gate = course.root.join("gate");
    course.write("gate", "");
    course.inject(
        LIB,
        "Store::scan",
        "for _ in 0..3000 { if std::path::Path::new(\"gate\").exists() { std::thread::sleep(std::time::Duration::from_millis(20)); } }",
    );
    let start = |arguments: &[&str]| {
        course.command(arguments).stdout(Stdio::null()).stderr(Stdio::piped()).spawn().unwrap()
    };
    let mut children = [start(&["2"]), start(&["replay", "keys_come"])];
    let named = children.each_mut().map(|child| {
        let lines = BufReader::new(child.stderr.as_mut().unwrap()).lines();
        lines.map_while(Result::ok).any(|line| line.contains("keys_come_in_order"))
    });
    std::fs::remove_file(gate).unwrap();
    let passed = children.map(|mut child| child.wait().unwrap().success());
    assert_eq!((named, passed), ([true; 2], [true; 2]));
}

#[test]
fn a_hint_is_about_the_stage_that_was_graded_last() {
    let course = Course::toy_starter("hint-of-stage");
    course.grade(&["2"]).ends(1).says("first hole 2.scan");
    course.grade(&["hint"]).says("hole 2.scan");
    course.grade(&[]).ends(1);
    course.grade(&["hint"]).says("hole 1.put");
}
