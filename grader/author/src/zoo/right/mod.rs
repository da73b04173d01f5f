//! The right solutions in `grader/zoo/right`, which no test may refuse.
//!
//! A stricter test catches more bugs, and nothing in the bugs shows when it has become too strict.
//! So the zoo also keeps solutions that differ from the reference where a contract leaves a choice.
//! This module reads them, and [`trial`] grades them.

mod trial;

use std::collections::BTreeSet;

use anyhow::Result;
use grader::grading::report::fit::wrap;
use grader::model::course::Course;
use grader::model::holes::{Complaint, Spot};
use grader::model::plural::count;
use grader::model::tree::{self, Files};
use grader::model::workspace::Workspace;
use serde::Deserialize;

use super::{Edit, Patch};
pub(crate) use trial::{Trial, grade};

const FOLDER: &str = "grader/zoo/right";

const FORMAT: &str = "grader/zoo/README.md describes the format";

/// The word on the command line that selects all right solutions.
const ALL: &str = "right";

/// Another way to fill a hole.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Solution {
    /// The stage, `-R` and a number.
    id: String,
    /// The difference from the reference, and the reason why it is right.
    why: String,
    /// The origin of the solution, such as another implementation.
    source: String,
    #[serde(rename = "edit")]
    edits: Vec<Edit>,
}

/// The content of a stage's file.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Sheet {
    #[serde(default)]
    solution: Vec<Solution>,
}

impl Solution {
    fn stage(&self) -> &str {
        self.id.rsplit_once("-R").map_or("", |(stage, _)| stage)
    }

    /// Returns true if a word on the command line selects this solution.
    pub(crate) fn is_selected_by(&self, word: &str) -> bool {
        word == ALL
            || self.id.eq_ignore_ascii_case(word)
            || self.stage().to_lowercase().starts_with(&word.to_lowercase())
    }

    /// Returns the mistake in a solution from the file of `stage`, with the next step.
    fn mistake(&self, stage: &str, files: &Files) -> Option<(String, &'static str)> {
        if self.stage() != stage {
            return Some((format!("does not begin with `{stage}-R`"), FORMAT));
        }
        if self.why.trim().is_empty() || self.source.trim().is_empty() || self.edits.is_empty() {
            return Some(("has an empty `why`, `source` or `edit`".into(), FORMAT));
        }
        let wrong = Patch::Edits(self.edits.clone()).apply(files).err()?;
        Some((format!("no longer applies: {}", wrong.what), "fit its edit to today's code"))
    }
}

/// Reads the solutions that fit the reference. Also returns the problems of the others.
pub(crate) fn load(
    workspace: &Workspace,
    course: &Course,
) -> Result<(Vec<Solution>, Vec<Complaint>)> {
    let mut solutions = Vec::new();
    let mut complaints = Vec::new();
    let Ok(entries) = workspace.root.join(FOLDER).read_dir() else {
        return Ok((solutions, complaints));
    };
    let names: BTreeSet<String> =
        entries.flatten().map(|entry| entry.file_name().to_string_lossy().into_owned()).collect();
    let files = tree::read_course(&workspace.root)?;
    for stage in names.iter().filter_map(|name| name.strip_suffix(".toml")) {
        let file = format!("{FOLDER}/{stage}.toml");
        let text = workspace.read(&file)?;
        let mut complain = |at: usize, what: String, mend: &str| {
            let line = text.bytes().take(at).filter(|byte| *byte == b'\n').count() + 1;
            let spot = Spot { file: file.clone(), line };
            complaints.push(Complaint { spot, what, mend: mend.into() });
        };
        // Like a bug, a solution waits while an instructor's course leaves out its stage.
        if course.stages.iter().all(|known| !known.id.eq_ignore_ascii_case(stage)) {
            continue;
        }
        let sheet: Sheet = match toml_edit::de::from_str(&text) {
            Ok(sheet) => sheet,
            Err(e) => {
                complain(e.span().map_or(0, |span| span.start), e.message().trim().into(), FORMAT);
                continue;
            }
        };
        let mut ids = BTreeSet::new();
        for solution in sheet.solution {
            let id = &solution.id;
            let at = text.rfind(&format!("\"{id}\"")).unwrap_or(0);
            if !ids.insert(id.clone()) {
                complain(at, format!("two solutions have the id {id}"), "give one another number");
            } else if let Some((what, mend)) = solution.mistake(stage, &files) {
                complain(at, format!("solution {id} {what}"), mend);
            } else {
                solutions.push(solution);
            }
        }
    }
    Ok((solutions, complaints))
}

/// Lists the solutions.
pub(crate) fn list(solutions: &[Solution]) -> String {
    let width = solutions.iter().map(|solution| solution.id.len()).max().unwrap_or(0);
    let mut text = String::new();
    for Solution { id, why, .. } in solutions {
        let why = wrap(why, 96_usize.saturating_sub(width)).join(&format!("\n{:<width$}  ", ""));
        text += &format!("{id:<width$}  {why}\n");
    }
    text + &format!("\n{}.\n", count(solutions.len(), "right solution"))
}
