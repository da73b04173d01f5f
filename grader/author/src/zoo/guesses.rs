//! Checks the list of guesses, from which a failure's line `hole` comes.

use grader::model::course::Course;
use grader::model::guesses::{FILE, Guesses, MAX};
use grader::model::holes::{Complaint, Spot};
use grader::model::workspace::Workspace;

/// Finds unknown tests and holes in the list, holes that a test never reaches, and a hole's first
/// test that blames another hole.
pub(crate) fn check(workspace: &Workspace, course: &Course) -> Vec<Complaint> {
    let place = |id: &str| course.holes().position(|(_, hole)| hole.id == id);
    let mut complaints = Vec::new();
    for (line, name, holes) in Guesses::read(workspace).lines() {
        let mut complain = |what| {
            let spot = Spot { file: FILE.into(), line };
            complaints.push(Complaint { spot, what, mend: "correct this line".into() });
        };
        let Some(test) = course.stages.iter().flat_map(|s| &s.tests).find(|t| t.name == name)
        else {
            complain(format!("there is no test `{name}`"));
            continue;
        };
        if !(1..=MAX).contains(&holes.len()) {
            complain(format!("a guess has 1 to {MAX} holes, and not {}", holes.len()));
        }
        for id in holes.iter().filter(|id| place(id).is_none() || place(id) > place(&test.after)) {
            complain(format!("`{id}` is not a hole up to {}, which the test needs", test.after));
        }
        // Any gross mistake in a hole fails its first test, and the earlier holes have passed theirs.
        let first = course.stages.iter().flat_map(|s| &s.tests).find(|t| t.after == test.after);
        if first.is_some_and(|first| first.name == name) && holes.first() != Some(&test.after) {
            complain(format!(
                "this is the first test of `{}`, so that hole comes first",
                test.after
            ));
        }
    }
    complaints
}
