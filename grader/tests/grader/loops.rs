//! Tests that a test which does not end holds back no explanation.
//!
//! The toy's loops end when the file `gate` appears. So an explanation that arrives before a test
//! writes that file has not waited for the loop.

use std::fs::{self, File};
use std::io::Write;
use std::process::{Child, Stdio};
use std::sync::mpsc::Receiver;

use crate::support::{Course, Ran, eventually, ran};
use crate::watching::{lines_of, wait_for};

const LIB: &str = "kv/src/lib.rs";
const TESTS: &str = "kv/tests/main.rs";
const FIRST_STORY: &str = "stage1::put::a_put_is_counted";
const SECOND_STORY: &str = "stage1::get::an_absent_key_has_no_value";
const END_OF_TEXT: &str = "Ctrl-C stops";

/// A time limit that no test reaches.
const NO_LIMIT: [&str; 2] = ["--backstop", "1200"];

const ONE_CALL: &str = "stuck(0);";
const MANY_CALLS: &str = "stuck(1);";
const WRONG_GET: &str = "if key == key { return Some(String::new()); }";

/// A loop whose call's number grows by `step`. The toy has no simulator, which would write that
/// call. Each process in the loop holds a lock on the file `loop`, and a search one on `search`.
const STUCK: &str = r#"
pub fn stuck(step: u64) {
    let call_file = std::env::var("TINYKV_OPEN_CALL");
    let held = std::fs::File::create(if call_file.is_ok() { "search" } else { "loop" }).unwrap();
    held.lock_shared().unwrap();
    if let Ok(file) = &call_file {
        std::fs::write(file, "1 0 the call").unwrap();
        std::fs::write("searched", "").unwrap();
    }
    let mut number = 0;
    while !std::fs::exists("gate").unwrap() {
        number += step;
        if let (Ok(file), 1..) = (&call_file, step) {
            std::fs::write(file, format!("1 {number} the call")).unwrap();
        }
        std::thread::sleep(std::time::Duration::from_millis(20));
    }
}
"#;

/// Returns a toy with this code at the start of these methods.
fn toy(name: &str, mistakes: &[(&str, &str)]) -> Course {
    let course = Course::toy(name);
    course.append(LIB, STUCK);
    for (method, code) in mistakes {
        course.inject(LIB, &format!("Store::{method}"), code);
    }
    course
}

/// A grader that still runs. Dropping it kills it, as Ctrl-C would.
struct Grading<'a> {
    course: &'a Course,
    child: Child,
    errors: Receiver<String>,
}

impl<'a> Grading<'a> {
    fn start(course: &'a Course, arguments: &[&str], limit: [&str; 2]) -> Self {
        for file in ["gate", "searched"] {
            let _ = fs::remove_file(course.root.join(file));
        }
        let mut command = course.command(arguments);
        command.arg("--plain").args(limit);
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut child = command.spawn().unwrap();
        let errors = lines_of(child.stderr.take().unwrap());
        Grading { course, child, errors }
    }

    /// Waits for the early text.
    fn early(&self) -> Ran {
        Ran { code: 0, out: wait_for(&self.errors, END_OF_TEXT), err: String::new() }
    }

    /// Ends the loops, and returns the rest of the run, which must have no early text.
    fn finish(mut self) -> Ran {
        self.course.write("gate", "");
        let stdout = std::io::read_to_string(self.child.stdout.take().unwrap()).unwrap().into();
        let stderr = Vec::from_iter(&self.errors).join("\n").into();
        let end = ran(&std::process::Output { status: self.child.wait().unwrap(), stdout, stderr });
        assert!(!end.err.contains(END_OF_TEXT), "{}", end.err);
        end
    }
}

impl Drop for Grading<'_> {
    fn drop(&mut self) {
        let _ = self.child.kill().and_then(|()| self.child.wait());
    }
}

fn has_searched(course: &Course) -> bool {
    course.root.join("searched").exists()
}

/// Waits until no process holds the lock on this file.
#[track_caller]
fn wait_for_the_end_of(course: &Course, holder: &str) {
    let file = File::open(course.root.join(holder)).unwrap();
    eventually(&format!("the end of the {holder}"), || file.try_lock().is_ok());
}

#[test]
fn a_stuck_story_is_explained_and_gets_its_points_if_it_ends() {
    let course = toy("stuck-story", &[("get", ONE_CALL)]);
    for jobs in ["1", "2"] {
        let grading = Grading::start(&course, &["1", "--jobs", jobs], NO_LIMIT);
        grading
            .early()
            .says(&format!("still running: {SECOND_STORY}"))
            .says("this call into your code has not returned for 2 s: the call")
            .says("the test still runs")
            .says("in a debugger, press Ctrl-C, and type bt")
            .omits("--backstop")
            .says("a guess: 1.get in")
            .says(&format!("debug cargo grade replay {SECOND_STORY} --seed 1 --debugger"))
            .omits("undecided")
            .omits("again alone");
        course.grade(&["hint"]).says("hole 1.get in");
        let end = grading.finish();
        end.ends(0).says("total 3/3 6.0/6");
        end.complains(&format!("{SECOND_STORY} has passed after all."));
        course.grade(&["list"]).omits("first failure");
    }
}

#[test]
fn an_unwritten_hole_does_not_hide_a_stuck_story() {
    let unwritten = r#"if key == key { panic!("hole 1.get is not written"); }"#;
    let course = toy("stuck-beside-hole", &[("put", ONE_CALL), ("get", unwritten)]);
    let grading = Grading::start(&course, &["1", "--jobs", "2"], NO_LIMIT);
    grading.early().says(&format!("still running: {FIRST_STORY}"));
}

#[test]
fn a_known_failure_does_not_wait_for_a_stuck_story() {
    let course = toy("stuck-before-failure", &[("put", ONE_CALL), ("get", WRONG_GET)]);
    let grading = Grading::start(&course, &["1", "--jobs", "2"], NO_LIMIT);
    grading.early().says(&format!("failed: {SECOND_STORY}")).omits("still running:");
    let end = grading.finish();
    assert!(!end.ends(1).says("total 1/3").err.contains("after all"), "{}", end.err);
}

#[test]
fn a_failure_ends_the_search() {
    let wait = "while !std::fs::exists(\"searched\").unwrap() { std::thread::yield_now(); }";
    let late = format!("{wait} {WRONG_GET}");
    let course = toy("failure-in-search", &[("put", MANY_CALLS), ("get", &late)]);
    let grading = Grading::start(&course, &["1", "--jobs", "2"], NO_LIMIT);
    grading.early().says(&format!("failed: {SECOND_STORY}"));
    wait_for_the_end_of(&course, "search");
}

#[test]
fn a_loop_over_many_calls_is_explained_at_its_first_time_limit() {
    let only_the_story = format!("if self.is_empty() {{ {MANY_CALLS} }}");
    let course = toy("many-calls", &[("get", &only_the_story)]);
    let grading = Grading::start(&course, &["1"], ["--backstop", "8"]);
    let early = grading.early();
    early.says(&format!("out of time: {SECOND_STORY}")).says("It will run again alone");
    early.omits("this call");
    grading.finish().ends(0).says("total 3/3").complains("has passed after all");
}

#[test]
fn a_random_test_is_explained_only_at_its_time_limit() {
    let only_the_random_test = format!("if !self.is_empty() {{ {ONE_CALL} }}");
    let course = toy("stuck-storm", &[("get", &only_the_random_test)]);
    // With one seed, its job looks like that of a story.
    let grading = Grading::start(&course, &["1", "--seed", "1"], ["--backstop", "8"]);
    let early = grading.early();
    early.says("out of time: stage1::get::the_last_put_wins").says("It will run again alone");
    early.says("endless or slow: the call").says("a guess: 1.get in");
}

#[test]
fn a_large_cluster_is_explained_only_at_its_time_limit() {
    let only_the_story = format!("if self.is_empty() {{ {ONE_CALL} }}");
    let course = toy("stuck-cluster", &[("get", &only_the_story)]);
    let large = "stage1::get::a_large_cluster_becomes_balanced_and_stable";
    for file in ["grader/course.toml", "kv-suite/src/lib.rs", TESTS] {
        course.replace(file, SECOND_STORY, large);
    }
    let grading = Grading::start(&course, &["1"], ["--backstop", "8"]);
    let early = grading.early();
    early.says(&format!("out of time: {large}")).omits("still running:");
    early.says("in a debugger, press Ctrl-C, and type bt");
}

/// Returns a toy whose stage 2 has a failure and a loop. A story of stage 1 has the loop, too.
fn with_a_loop_in_both_stages(name: &str) -> Course {
    let wrong_scan = "if !self.is_empty() { return Vec::new(); }";
    let course = toy(name, &[("get", ONE_CALL), ("scan", wrong_scan)]);
    let test = "name = \"stage2::scan::gets\"\nafter = \"2.scan\"\nweight = 1\nrule = \"It ends.\"";
    course.append("grader/course.toml", &format!("\n[[stage.test]]\n{test}\n"));
    let listed = r#"&[ Test { name: "stage2::scan::gets", doc: "" },"#;
    course.replace("kv-suite/src/lib.rs", "= &[", &format!("= {listed}"));
    let name = format!("{SECOND_STORY:?}");
    course.replace(TESTS, &name, &format!("{name} | \"stage2::scan::gets\""));
    course
}

#[test]
fn a_loop_in_an_earlier_stage_does_not_hold_back_the_early_text() {
    let course = with_a_loop_in_both_stages("stuck-probe");
    let grading = Grading::start(&course, &["2"], NO_LIMIT);
    grading.early().says("failed: stage2::scan::keys_come_in_order");
    grading.finish().ends(1).says("total 1/2");
}

#[test]
fn a_loop_in_an_earlier_stage_does_not_hold_back_the_report() {
    let wrong_scan = "if !self.is_empty() { return Vec::new(); }";
    let course = toy("stuck-last-probe", &[("get", ONE_CALL), ("scan", wrong_scan)]);
    let mut grading = Grading::start(&course, &["2"], NO_LIMIT);
    let report = lines_of(grading.child.stdout.take().unwrap());
    wait_for(&report, "failed: stage2::scan::keys_come_in_order");
    assert_eq!(grading.child.wait().unwrap().code(), Some(1));
}

#[test]
fn watching_explains_a_stuck_story_and_a_change_ends_a_search() {
    let course = toy("stuck-watch", &[("get", MANY_CALLS)]);
    let mut grading = Grading::start(&course, &["1", "--watch"], NO_LIMIT);
    let results = lines_of(grading.child.stdout.take().unwrap());
    eventually("the search", || has_searched(&course));
    course.replace(LIB, MANY_CALLS, ONE_CALL);
    grading.early().says(&format!("still running: {SECOND_STORY}"));
    course.replace(LIB, ONE_CALL, "");
    wait_for(&results, "All tests pass.");
    writeln!(grading.child.stdin.as_ref().unwrap(), "q").unwrap();
    assert!(grading.child.wait().unwrap().success());
    // The old code has not passed.
    assert!(grading.errors.iter().all(|line| !line.contains("after all")));
}

#[test]
fn a_killed_grader_leaves_neither_the_loop_nor_the_search() {
    let course = toy("stuck-killed", &[("get", MANY_CALLS)]);
    let grading = Grading::start(&course, &["1"], NO_LIMIT);
    eventually("the search", || has_searched(&course));
    drop(grading);
    wait_for_the_end_of(&course, "loop");
    wait_for_the_end_of(&course, "search");
}

#[test]
fn under_the_judge_no_test_is_stuck() {
    let course = toy("stuck-judged", &[("get", ONE_CALL)]);
    let grading = Grading::start(&course, &["1", "--judge"], NO_LIMIT);
    // The progress lines come every five seconds, so the third one is long after the patience.
    for _ in 0..3 {
        let before = wait_for(&grading.errors, SECOND_STORY);
        assert!(!before.contains(END_OF_TEXT), "{before}");
    }
    grading.finish().ends(0).says("total 3/3");
    assert!(!has_searched(&course));
}
