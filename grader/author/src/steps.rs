//! Checks that the steps of a chapter have each hole of its stages once, in the ladder's order.

use std::collections::BTreeSet;

use grader::model::course::Course;
use grader::model::holes::{Complaint, Spot};
use grader::model::steps::{self, Step};
use grader::model::workspace::Workspace;

/// Returns the mistakes of all chapters that have steps.
pub(crate) fn check(workspace: &Workspace, course: &Course) -> Vec<Complaint> {
    let mut complaints = Vec::new();
    for chapter in course.stages.iter().map(|stage| &stage.chapter).collect::<BTreeSet<_>>() {
        let file = format!("docs/src/{chapter}");
        // Another check reports a missing chapter.
        let steps = steps::parse(&file, &workspace.read(&file).unwrap_or_default());
        for (line, what, mend) in mistakes(course, chapter, &steps) {
            let spot = Spot { file: file.clone(), line };
            complaints.push(Complaint { spot, what, mend: mend.into() });
        }
    }
    complaints
}

/// Returns the line, the problem and the repair of each mistake.
fn mistakes(course: &Course, chapter: &str, steps: &[Step]) -> Vec<(usize, String, &'static str)> {
    let Some(first) = steps.first() else { return Vec::new() };
    let own = course.holes().filter(|(stage, _)| stage.chapter == chapter);
    let ladder: Vec<&String> = own.map(|(_, hole)| &hole.id).collect();
    let (mut found, mut seen) = (Vec::new(), Vec::new());
    for (number, step) in (1..).zip(steps) {
        let mut complain = |what, mend| found.push((step.line, what, mend));
        if step.number != number {
            complain(format!("step {number} has the number {}", step.number), "count from 1");
        }
        let is_hole = |id: &&String| course.holes().any(|(_, hole)| hole.id == **id);
        let holes: Vec<&String> = step.rows.iter().filter(is_hole).collect();
        if holes.is_empty() {
            complain(format!("step {number} has no hole"), "add its table, or merge the step");
        }
        for id in holes {
            let Some(at) = ladder.iter().position(|hole| *hole == id) else {
                complain(format!("hole {id} belongs to another chapter"), "remove its row");
                continue;
            };
            if seen.contains(&at) {
                complain(format!("hole {id} is in the steps twice"), "remove one of its rows");
                continue;
            }
            if let Some(&before) = seen.last().filter(|&&before| before > at) {
                let what = format!("hole {id} is listed after {}", ladder[before]);
                complain(what, "use the order of grader/course.toml");
            }
            seen.push(at);
        }
    }
    for (_, id) in ladder.iter().enumerate().filter(|(at, _)| !seen.contains(at)) {
        found.push((first.line, format!("hole {id} is in no step"), "add it to a step's table"));
    }
    found
}
