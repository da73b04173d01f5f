//! Reads the steps of a chapter, so that tasks and failures can link to them.
//!
//! A step begins at a heading `## Step 2: Write a batch`, and ends at the next heading of that
//! level or above. Its holes are the table rows that begin with a hole's id in backticks.
//!
//! The chapter is the only source: older graders read the course file, and refuse a new key there.
//! A student may edit or delete a chapter, so nothing here fails. A hole without a step links to
//! its chapter. `cargo grade check` finds the mistakes of an author.

use std::collections::BTreeMap;

use crate::model::course::Course;
use crate::model::markdown::{self, Heading};
use crate::model::workspace::Workspace;

/// One step of a chapter.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Step {
    /// The number in the heading.
    pub number: usize,
    /// The heading after the colon.
    pub title: String,
    /// The line of the heading, from 1.
    pub line: usize,
    /// The chapter with the heading's anchor: `docs/src/chapter-1.md#step-2-write-a-batch`.
    pub link: String,
    /// The names in backticks that begin its table rows, in order. Some may not be holes.
    pub rows: Vec<String>,
}

/// Returns the steps in the `text` of a chapter. Their links lead to `file`.
pub fn parse(file: &str, text: &str) -> Vec<Step> {
    let mut steps: Vec<Step> = Vec::new();
    let mut in_step = false;
    for (number, line) in (1..).zip(markdown::lines(text)).filter(|(_, line)| !line.is_code) {
        if let Some(heading) = line.heading.filter(|heading| heading.level <= 2) {
            let step = begin(file, &heading, number);
            in_step = step.is_some();
            steps.extend(step);
        } else if in_step && let Some(step) = steps.last_mut() {
            step.rows.extend(first_cell(line.text).map(str::to_owned));
        }
    }
    steps
}

fn begin(file: &str, heading: &Heading<'_>, line: usize) -> Option<Step> {
    let (number, title) = heading.title.strip_prefix("Step ")?.split_once(": ")?;
    let title = title.split("{#").next()?.trim().to_owned();
    let link = format!("{file}#{}", heading.anchor);
    Some(Step { number: number.parse().ok()?, title, line, link, rows: Vec::new() })
}

fn first_cell(row: &str) -> Option<&str> {
    let (cell, _) = row.strip_prefix('|')?.split_once('|')?;
    cell.trim().strip_prefix('`')?.strip_suffix('`')
}

/// Returns the step of each hole, by its id. Only the chapter of the hole's own stage counts.
pub(crate) fn by_hole(workspace: &Workspace, course: &Course) -> BTreeMap<String, Step> {
    let mut found = BTreeMap::new();
    for stage in &course.stages {
        let file = format!("docs/src/{}", stage.chapter);
        let steps = parse(&file, &workspace.read(&file).unwrap_or_default());
        for hole in &stage.holes {
            if let Some(step) = steps.iter().find(|step| step.rows.contains(&hole.id)) {
                found.insert(hole.id.clone(), step.clone());
            }
        }
    }
    found
}
