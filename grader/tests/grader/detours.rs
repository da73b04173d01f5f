//! Tests the reports about code that reaches a later hole, or fails before a test's own hole.

use crate::support::{Course, write_put};

const LIB: &str = "kv/src/lib.rs";

#[test]
fn a_test_that_should_pass_by_now_is_not_the_next_task() {
    let course = Course::toy_starter("detour");
    write_put(&course);
    course.grade(&[]).ends(1).says("and none fails").says("next hole 1.get");
    course.grade(&["hint"]).says("hole 1.get").omits("later hole");

    course.inject(LIB, "Store::put", "self.scan();");
    let ran = course.grade(&["--json", "report.json"]);
    ran.ends(1).says("blocked: stage1::put::a_put_is_counted").says("0/3 0.0/6 _._ s unfinished");
    ran.says("reached 2.scan").says("The reference passes this test without it");
    ran.says("a guess: 1.put").says("write hole 2.scan").omits("Start here");
    assert!(course.read("report.json").contains("not_written"));
    course.grade(&["hint"]).says("hole 1.put in").says("cargo grade hint 2.scan");

    // The call may be right, and then the other way leads on.
    course.replace(LIB, "crate::hole(\"2.scan\", (self,))", "Vec::new()");
    course.grade(&["hint"]).says("hole 1.get").omits("later hole");
    course.grade(&["1"]).ends(1).says("next hole 1.get");
}

#[test]
fn an_earlier_hole_stays_a_task() {
    let course = Course::toy_starter("earlier");
    course.replace(LIB, "crate::hole(\"2.scan\", (self,))", "Vec::new()");
    course.grade(&["2"]).ends(1).says("first hole 1.put").omits("blocked");
}

#[test]
fn an_unwritten_hole_is_never_the_guess() {
    let course = Course::toy_starter("unwritten");
    write_put(&course);
    course.inject(LIB, "Store::put", "assert!(!self.pairs.contains_key(key));");
    course.grade(&["1"]).says("failed: stage1::get::the_last_put_wins").says("a guess: 1.put");
    course.grade(&["hint"]).says("hole 1.put in");
}
