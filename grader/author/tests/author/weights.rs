//! Tests what the check says about the weights of single tests.

use crate::support::Course;

#[test]
fn a_weight_must_name_a_test_by_its_current_or_former_name() {
    const COURSE: &str = "grader/course.toml";
    let course = Course::toy("weights");
    course.write(
        "kv-suite/src/stage1/storage.rs",
        "// graded: 1 after 1.get\n/// A rule.\nfn a_reader_does_not_see_later_writes() {}\n",
    );
    let weights = "points = 6\nweights = { \"stage1::storage::a_reader_keeps_its_moment\" = 7 }";
    course.replace(COURSE, "points = 6", weights);
    course.grade(&["check", "--quick"]).ends(0);
    course.replace(COURSE, "a_reader_keeps_its_moment", "a_reader");
    let checked = course.grade(&["check", "--quick"]);
    checked.ends(1).says("has a weight for `stage1::storage::a_reader`, which is not its test");
}
