//! Tests the news that a stage or the course is done, and the table of a course that is not.

use std::fs::{self, File};
use std::io::Write;

use author::handout::Scope;

use crate::support::{Course, ran, split_off_stage_2, write_stage_1, write_stage_2};
use crate::watching::{wait_for, watch};

const LIB: &str = "kv/src/lib.rs";
const COURSE: &str = "grader/course.toml";
const FORGETS: &str = "if key == key { return; }";

const STAGE_1: &str = "Stage 1 is done: 6 points.
  Your map returns the last value that was put.
  To see it: cargo grade replay the_last_put_wins
";

/// Runs `grade`, and returns both streams in the order in which a terminal shows them.
fn screen(course: &Course) -> String {
    let path = course.root.with_extension("screen");
    let file = File::create(&path).unwrap();
    course.command(&[]).stdout(file.try_clone().unwrap()).stderr(file).status().unwrap();
    fs::read_to_string(path).unwrap()
}

#[track_caller]
fn assert_order(text: &str, parts: &[&str]) {
    let places: Vec<_> = parts.iter().map(|part| text.find(part)).collect();
    assert!(places[0].is_some() && places.is_sorted(), "{parts:?} are at {places:?} in:\n{text}");
}

#[test]
fn a_stage_is_done_before_the_next_one_is_built() {
    let course = Course::toy_starter("done-first");
    split_off_stage_2(&course);
    // The build of stage 2 copies the screen as it is at that time.
    let copies = r#"fn main() { std::fs::copy("../../done-first.screen", "../seen").unwrap(); }"#;
    course.write("scans/build.rs", copies);
    course.grade(&[]).ends(1).omits("is done");
    write_stage_1(&course);
    assert_order(&screen(&course), &[STAGE_1, "first   hole 2.scan", "\ntotal "]);
    assert!(course.read("seen").contains(STAGE_1));
}

#[test]
fn a_warm_up_is_done_before_the_first_task_is_named() {
    let course = Course::toy_starter("done-warm-up");
    split_off_stage_2(&course);
    course.replace(COURSE, "points = 6", "points = 0\nextra = true");
    write_stage_1(&course);
    assert_order(&screen(&course), &["Stage 1 is done.\n", "first   hole 2.scan"]);
}

#[test]
fn a_stage_is_done_once_until_a_hole_is_emptied() {
    let course = Course::toy_starter("done-once");
    let empty = course.read(LIB);
    write_stage_1(&course);
    let named = course.grade(&["1"]);
    assert_order(&named.ends(0).out, &[STAGE_1, "\ntotal ", "Next: stage 2, Scans."]);
    course.grade(&["1"]).ends(0).omits("is done").says("Next: stage 2");
    course.grade(&[]).ends(1).omits("is done");

    course.inject(LIB, "Store::put", FORGETS);
    course.grade(&[]).says("failed: stage1");
    course.replace(LIB, FORGETS, "");
    course.grade(&[]).says("6.0/6").omits("is done");

    course.write(LIB, &empty);
    course.grade(&[]).says("Start here");
    write_stage_1(&course);
    course.grade(&[]).says(STAGE_1);
}

#[test]
fn only_a_run_of_all_tests_on_the_public_seeds_has_news() {
    let course = Course::toy_starter("done-usual");
    write_stage_1(&course);
    for arguments in [&["--test", "stage1"][..], &["1", "--seed", "1"], &["1", "--judge"]] {
        course.grade(arguments).ends(0).omits("is done");
    }
    course.grade(&["1"]).says(STAGE_1);
    Course::toy("done-reference").grade(&[]).ends(0).omits("is done").omits("Next:");
}

#[test]
fn the_last_stage_leads_to_the_last_chapter() {
    let course = Course::toy_starter("done-course");
    write_stage_1(&course);
    course.grade(&[]).says(STAGE_1).omits("course is done").omits("ending.md");
    write_stage_2(&course);
    let at_home = || ran(&course.command(&[]).env_remove("CI").output().unwrap());
    insta::assert_snapshot!(at_home().ends(0).out);
    at_home().ends(0).omits("is done").says("Next: the last chapter, docs/src/ending.md.");

    // Without its record, the grader repeats only the latest news.
    fs::remove_file(course.root.join("target/grade/finishes.json")).unwrap();
    at_home().says("unchanged").omits("Stage 1 is done").says("Stage 2 is done");
}

#[test]
fn the_next_task_is_a_stage_that_has_failed() {
    let course = Course::toy_starter("next-failed");
    write_stage_1(&course);
    write_stage_2(&course);
    let forgets = "if key == key { return None; }";
    course.inject(LIB, "Store::get", forgets);
    course.grade(&["1"]).ends(1);
    course.grade(&["2"]).ends(0).says("Next: stage 1, ").says("failed in its last run");
    course.replace(LIB, forgets, "");
    course.grade(&["1"]).ends(0);
    course.grade(&["2"]).ends(0).omits("failed in its last run").says("Next: the last chapter");
}

#[test]
fn the_course_is_done_only_when_no_required_stage_is_open() {
    let course = Course::toy_starter("done-out-of-order");
    write_stage_1(&course);
    write_stage_2(&course);
    let forgets = "if key == key { return None; }";
    course.inject(LIB, "Store::get", forgets);
    course.grade(&[]).says("failed: stage1");
    course.grade(&["2"]).ends(0).says("Stage 2 is done").omits("ending.md");
    course.replace(LIB, forgets, "");
    course.grade(&[]).ends(0).says(STAGE_1).says("The course is done.").omits("Stage 2 is done");
}

#[test]
fn a_hand_out_with_fewer_stages_is_not_the_whole_course() {
    let scope = Scope { until: Some("1".into()), ..Scope::default() };
    let course = Course::toy("done-part-reference").handed_out("done-part", &scope);
    write_stage_1(&course);
    course.grade(&[]).ends(0).says(STAGE_1).omits("ending.md");
}

#[test]
fn extra_credit_comes_after_the_last_chapter() {
    let course = Course::toy_starter("done-extra");
    course.replace(COURSE, "points = 4", "points = 4\nextra = true");
    course.replace("grader/finishes.toml", "stage = \"2\"", "stage = \"1\"");
    write_stage_1(&course);
    let parts = [STAGE_1, "The course is done.", "Next: the last chapter", "Optional: stage 2"];
    assert_order(&course.grade(&[]).ends(0).out, &parts);
    write_stage_2(&course);
    course.grade(&[]).says("Stage 2 is done: 4 points of extra credit.").omits("course is done");
}

#[test]
fn a_watch_tells_the_news_once_and_then_the_next_task() {
    let course = Course::toy_starter("done-watch");
    let (mut child, mut keys, lines) = watch(&course, &["1", "--watch"]);
    wait_for(&lines, "Waiting for a change");
    write_stage_1(&course);
    assert_order(&wait_for(&lines, "Next: stage 2"), &[STAGE_1, "\ntotal "]);
    writeln!(keys).unwrap();
    let again = wait_for(&lines, "Next: stage 2");
    writeln!(keys, "q").unwrap();
    assert!(child.wait().unwrap().success());
    assert!(!again.contains("is done"), "{again}");
}

#[test]
fn a_stage_that_did_not_run_has_a_row_only_if_it_is_begun() {
    let course = Course::toy_starter("folded-rows");
    course.grade(&[]).omits("Scans").says("total 0/4 0.0/10").says("Not run: 2.");
    let (mut child, mut keys, lines) = watch(&course, &["--watch"]);
    let watched = wait_for(&lines, "Waiting for a change");
    writeln!(keys, "q").unwrap();
    assert!(child.wait().unwrap().success());
    assert!(watched.contains("Not run: 2.") && !watched.contains("Scans"), "{watched}");

    course.replace(LIB, "crate::hole(\"2.scan\", (self,))", "Vec::new()");
    course.grade(&[]).says("2 Scans -/1 0.0/4 - not run");
}
