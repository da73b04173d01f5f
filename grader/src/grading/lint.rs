//! Searches the student's sources for lines that may make the code non-deterministic. The search is
//! a guess by keywords. It only adds to a warning and has no effect on points.
//!
//! A hash table is harmless until its order is used, so it is named only after two runs have
//! differed. A clock is named with every failure: the simulator is so fast that a real timeout
//! never passes, and such a failure repeats exactly.

use std::collections::BTreeSet;

use crate::grading::report::Report;
use crate::model::base::Base;
use crate::model::course::{Course, Stage};
use crate::model::tree;
use crate::model::workspace::Workspace;

const CLOCK: &str = "a wall clock; use the time from the arguments, or count ticks";
const RANDOM: &str = "randomness without a seed; use the generator that you were given";
const THREAD: &str = "threads run in a different order each time";
const ORDER: &str = "its order differs in each run; use BTreeMap or BTreeSet";

/// The keywords, by their explanation.
const WORDS: [(&str, &[&str]); 3] = [
    (CLOCK, &["Instant::now", "SystemTime"]),
    (RANDOM, &["thread_rng", "rand::rng", "rand::random", "OsRng", "RandomState", "fastrand::"]),
    (THREAD, &["thread::spawn", "thread::scope"]),
];

const TABLES: [&str; 2] = ["HashMap", "HashSet"];

/// The texts that show that a line goes through a table.
const ITERATIONS: [&str; 6] = [" in ", ".iter", ".into_", ".keys(", ".values", ".drain("];

/// The number of places of each kind that a warning shows.
const SHOWN: usize = 3;

/// Returns true for the graded tests that compare two runs. No single hole is to blame for them.
pub(crate) fn is_about_determinism(test: &str) -> bool {
    test.contains("::the_same_seed_")
}

/// Returns the lines that may have caused the explained failure.
pub(crate) fn of_report(workspace: &Workspace, course: &Course, report: &Report) -> Vec<String> {
    let failure = report.first_open().and_then(|stage| stage.failures().first().copied());
    let Some(test) = failure else { return Vec::new() };
    let Ok((stage, _)) = course.test(&test.name) else { return Vec::new() };
    let differs =
        test.outcome.world.deterministic == Some(false) || is_about_determinism(&test.name);
    let mut found = suspects(workspace, course, stage);
    found.retain(|line| differs || !line.ends_with(ORDER));
    found
}

/// Returns the most likely places in the package of this stage and in the student's packages below
/// it, in the form `file:line: word: why`.
pub(crate) fn suspects(workspace: &Workspace, course: &Course, stage: &Stage) -> Vec<String> {
    let lines = written_lines(workspace, course, stage);
    let mut found = Vec::new();
    let mut search = |why: &str, word_of: &dyn Fn(&str) -> Option<String>| {
        let describe =
            |(place, code): &(String, String)| Some(format!("{place}: {}: {why}", word_of(code)?));
        found.extend(lines.iter().filter_map(describe).take(SHOWN));
    };
    let first =
        |all: &[&str], code: &str| all.iter().find(|w| code.contains(**w)).map(|w| (*w).into());
    for (why, words) in WORDS {
        search(why, &|code| first(words, code));
    }
    let tables: BTreeSet<&str> = lines.iter().filter_map(|(_, code)| table_name(code)).collect();
    search(ORDER, &|code| {
        let iterates = first(&ITERATIONS, code).is_some() && first(&TABLES, code).is_none();
        let table = words(code).find(|word| iterates && tables.contains(word))?;
        Some(format!("goes through `{table}`"))
    });
    search(ORDER, &|code| first(&TABLES, code));
    found
}

fn words(code: &str) -> impl Iterator<Item = &str> {
    code.split(|c: char| !c.is_alphanumeric() && c != '_').filter(|word| !word.is_empty())
}

/// Returns the field or variable that a line declares as a hash table.
fn table_name(code: &str) -> Option<&str> {
    let before = &code[..TABLES.iter().find_map(|table| code.find(table))?];
    words(&before[..before.rfind(": ").or_else(|| before.find(" = "))?]).last()
}

/// Returns the place and the code of each line that the student may have written.
fn written_lines(workspace: &Workspace, course: &Course, stage: &Stage) -> Vec<(String, String)> {
    let base = Base::read(workspace).ok();
    let with_holes = |path: &String| course.holes().any(|(_, hole)| hole.file == *path);
    let folders = base.as_ref().map(Base::folders);
    let is_theirs = |path: &String| match &folders {
        Some(all) => all.iter().any(|folder| tree::is_source(path, &format!("{folder}/src/"))),
        None => with_holes(path),
    };
    let mut lines = Vec::new();
    for (path, content) in workspace.sources(&stage.package).unwrap_or_default() {
        // Servers and programs may use clocks and threads.
        if !is_theirs(&path) || ["/server", "/bin/", "/main.rs"].iter().any(|p| path.contains(p)) {
            continue;
        }
        let original = base.iter().filter_map(|base| base.sources.get(&path));
        let given: BTreeSet<&str> = original.flat_map(|text| text.lines()).collect();
        for (number, line) in (1..).zip(String::from_utf8_lossy(&content).lines()) {
            let code = line.split("//").next().unwrap_or_default();
            if !given.contains(line) && !code.trim_start().starts_with("use ") {
                lines.push((format!("{path}:{number}"), code.to_owned()));
            }
        }
    }
    lines
}
