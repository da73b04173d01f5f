//! Tests the check of a chapter's steps.

use grader::model::workspace::Workspace;

use crate::support::Course;
use crate::support::steps::{CHAPTER, TEXT, with_steps};

#[test]
fn the_check_wants_each_hole_in_one_step_in_order() {
    let course = with_steps(Course::toy("steps-check"));
    course.grade(&["check", "--quick"]).ends(0);
    let (put, get) = ("| `1.put` | stores |", "| `1.get` | reads |");
    let swapped = TEXT.replace(put, "PUT").replace(get, put).replace("PUT", get);
    let cases: [(String, &[&str]); 5] = [
        (TEXT.replace(get, ""), &["11: step 2 has no hole", "3: hole 1.get is in no step"]),
        (TEXT.replace("self.pairs", "1.put"), &["11: hole 1.put is in the steps twice"]),
        (TEXT.replace("self.pairs", "2.scan"), &["11: hole 2.scan belongs to another chapter"]),
        (TEXT.replace("Step 2", "Step 3"), &["11: step 2 has the number 3"]),
        (swapped, &["11: hole 1.put is listed after 1.get"]),
    ];
    for (text, expected) in cases {
        course.write(CHAPTER, &text);
        let complaints = author::check::check(&Workspace::find(&course.root).unwrap()).unwrap();
        let found: Vec<_> =
            complaints.iter().map(|c| format!("{}: {}", c.spot.line, c.what)).collect();
        assert_eq!(found, expected);
    }
    course.grade(&["check", "--quick"]).ends(1);
}

#[test]
fn a_student_may_change_the_steps() {
    let course = with_steps(Course::toy_starter("steps-changed"));
    course.replace(CHAPTER, "| `1.get` | reads |", "done!");
    course.grade(&["check", "--quick"]).ends(0);
}
