//! Searches the student's sources for lines that may make the code non-deterministic. The search is
//! a guess by keywords. It only adds to a warning and has no effect on points.

use crate::grading::report::Report;
use crate::model::course::{Course, Stage};
use crate::model::tree;
use crate::model::workspace::Workspace;

/// The keywords, each with an explanation.
const WORDS: &[(&str, &str)] = &[
    ("HashMap", "its order differs in each process; use BTreeMap"),
    ("HashSet", "its order differs in each process; use BTreeSet"),
    ("Instant::now", "a wall clock; use the time from the arguments, or count ticks"),
    ("SystemTime", "a wall clock; use the time from the arguments, or count ticks"),
    ("thread::", "threads run in a different order each time"),
    ("thread_rng", "randomness without a seed; use the generator that you were given"),
    ("rand::rng", "randomness without a seed; use the generator that you were given"),
    ("rand::random", "randomness without a seed; use the generator that you were given"),
];

/// The number of places that the warning shows.
const SHOWN: usize = 3;

/// Returns the most likely causes if the explained failure behaved differently in its second run.
/// Otherwise returns nothing.
pub fn of_report(workspace: &Workspace, course: &Course, report: &Report) -> Vec<String> {
    let open = report.first_open();
    let differs = open
        .and_then(|stage| stage.first_failure())
        .is_some_and(|test| test.outcome.world.deterministic == Some(false));
    let stage = open.and_then(|open| course.stages.iter().find(|s| s.id == open.id));
    match stage {
        Some(stage) if differs => suspects(workspace, course, stage),
        _ => Vec::new(),
    }
}

/// Returns the most likely places in the package of this stage, in the form `file:line: word: why`.
pub fn suspects(workspace: &Workspace, course: &Course, stage: &Stage) -> Vec<String> {
    let folders = workspace.student_folders(course).unwrap_or_default();
    let Some(folder) = folders.get(&stage.package) else { return Vec::new() };
    let mut found = Vec::new();
    for path in tree::rust_files(&workspace.root, &format!("{folder}/src")).unwrap_or_default() {
        // Skip servers and programs. They may use clocks and threads.
        let edge = ["/server", "/bin/", "/main.rs"].iter().any(|part| path.contains(part));
        let given = course.stages.iter().any(|s| s.given.contains(&path));
        if edge || given {
            continue;
        }
        let text = workspace.read(&path).unwrap_or_default();
        for (number, line) in (1..).zip(text.lines()) {
            let code = line.split("//").next().unwrap_or_default();
            let import = code.trim_start().starts_with("use ");
            if let Some((word, why)) = WORDS.iter().find(|(word, _)| !import && code.contains(word))
            {
                found.push(format!("{path}:{number}: {word}: {why}"));
            }
        }
    }
    found.truncate(SHOWN);
    found
}
