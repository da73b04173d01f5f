//! Tests that a failure whose repetition passes says so. CI's walk through the track tests the
//! comparison of Raft's traces.

use std::fs;

use crate::support::Course;

const LIB: &str = "kv/src/lib.rs";

/// Creates a course whose `get` is wrong if `condition` holds. A file stands for chance.
fn unlucky(name: &str, condition: &str) -> Course {
    let course = Course::toy(name);
    course.write("unlucky", "");
    let unused = "let _ = std::collections::HashSet::<u8>::new();";
    course.inject(LIB, "Store::get", &format!("{unused}\nif {condition} {{ return None; }}"));
    course
}

#[test]
fn a_failure_that_passes_at_once_says_so() {
    let course = unlucky("passes-at-once", "std::fs::remove_file(\"unlucky\").is_ok()");
    let ran = course.grade(&["--test", "last_put"]);
    ran.ends(1).says("not deterministic").says("passed when it ran again").says(": HashSet: ");
}

#[test]
fn a_failure_that_passes_later_says_so_until_the_code_changes() {
    let course = unlucky("passes-later", "std::fs::exists(\"unlucky\").unwrap()");
    course.grade(&["1"]).ends(1).omits("WARNING");
    fs::remove_file(course.root.join("unlucky")).unwrap();
    course.grade(&["replay", "last_put", "--seed", "9"]).ends(0).omits("WARNING");
    course.grade(&["replay", "last_put"]).ends(0).says("the same code failed with it before");
    course.grade(&["1"]).ends(0).says("6.0/6").says("the same code failed with it before");
    course.append(LIB, "// Repaired.\n");
    course.grade(&["1"]).ends(0).omits("WARNING");
}

#[test]
fn a_clock_is_named_even_if_the_failure_repeats() {
    let course = unlucky("clock", "std::time::Instant::now().elapsed().as_secs() < 999");
    course.grade(&["1"]).ends(1).says("Instant::now: a wall clock").omits("HashSet");
}
