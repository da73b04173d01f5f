//! Tests a student who takes a checkpoint, and the upgrade after that.

use author::handout::Scope;

use crate::support::{Course, write_holes};

#[test]
fn the_work_passes_after_a_checkpoint_and_after_the_next_upgrade() {
    let (reference, course) = (Course::toy("catch-up-course"), Course::toy_starter("catch-up"));
    write_holes(&course, "kv/src/lib.rs", "1", "broken()");
    write_holes(&course, "kv/src/lib.rs", "2", "Vec::from_iter(self.pairs.keys().cloned())");
    let checkpoint = reference.checkpoint("catch-up-checkpoint");
    let next = reference.handed_out("catch-up-handout", &Scope::default());
    for upgrade in [&["upgrade", checkpoint.path(), "--checkpoint"][..], &["upgrade", next.path()]]
    {
        course.grade(upgrade).ends(0);
        course.grade(&[]).ends(0).says("total 1/1 4.0/4").says("No points for stage 1,");
    }
}

#[test]
fn a_checkpoint_can_leave_the_code_that_passes() {
    const LIB: &str = "kv/src/lib.rs";
    let reference = Course::toy("keep-course");
    let checkpoint = reference.checkpoint("keep-handout");
    let dir = checkpoint.path();
    let (course, keep) =
        (Course::toy_starter("keep"), ["upgrade", dir, "--checkpoint", "--keep-passing"]);
    let own = |get: &str| {
        let text = reference.read(LIB).replace("stored_under_this_key.cloned()", get);
        text.lines()
            .filter(|line| !line.contains(" SOLUTION"))
            .flat_map(|line| [line, "\n"])
            .collect::<String>()
    };
    let right = own("stored_under_this_key.map(ToOwned::to_owned)");
    course.write(LIB, &right);
    // Without the options, a merge must not put the course's markers around the student's code.
    course.grade(&["upgrade", dir]).ends(1).says("add --checkpoint");
    assert_eq!(course.read(LIB), right);
    // The second upgrade must not take the first one's record for solutions of the course.
    for _ in 0..2 {
        course.grade(&keep).ends(0).says("kv/src/ passes, and stays").omits("old-code");
        assert_eq!(course.read(LIB), right);
        assert!(!course.read("grader/base.json").contains("stored_under_this_key"));
    }
    course.write(LIB, &own("stored_under_this_key.and(None)"));
    course.grade(&keep).ends(0).says("old-code").omits("and stays");
    course.grade(&[]).ends(0).says("total 1/1 4.0/4").says("No points for stage 1,");
}
