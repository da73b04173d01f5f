//! Tells a student that a stage is done, and what comes next.
//!
//! A stage that turns green is *news*: its points, a sentence on what the code can do now, and a
//! command that shows it. [`TEXTS`] has the sentences and the commands. The run tells the news at
//! once, because the next stage may take a minute to build.
//!
//! News is told once, so `target/grade/finishes.json` records each stage as open or done. A done
//! stage stays so when a later edit breaks it for a while. Only an empty hole opens it again.
//!
//! The record is missing after `cargo clean`, and after an upgrade from a release without it. All
//! passing stages would then be news. So a stage that was never seen open is passed over if the run
//! goes on to a stage that is written, too, unless an earlier stage was news in this run.
//!
//! Only the student's own work is news. The reference, a bug hunt and the solved stages of a
//! checkpoint have none.

use std::collections::BTreeMap;
use std::fs;
use std::path::PathBuf;

use anyhow::{Context, Result};
use serde::{Deserialize, Serialize};

use crate::grading::report::fit::wrap;
use crate::grading::report::paint::Paint;
use crate::grading::report::{Report, StageReport, Standing};
use crate::grading::results::Results;
use crate::model::base::BASE;
use crate::model::checkpoint::Solved;
use crate::model::course::{Course, Stage};
use crate::model::holes::Holes;
use crate::model::workspace::Workspace;

/// The path of the texts, relative to the root.
const TEXTS: &str = "grader/finishes.toml";

/// The width of a sentence, in characters.
const WIDTH: usize = 94;

/// The content of [`TEXTS`]. A stage without an entry is told with its points alone.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Texts {
    end: Option<End>,
    #[serde(default)]
    stage: BTreeMap<String, Finish>,
}

/// The end of the whole course. A starter with fewer stages never reaches it.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct End {
    /// The last required stage.
    stage: String,
    /// The chapter after it, relative to `docs/src`.
    chapter: String,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Finish {
    /// A sentence on what the student's code can do after the stage.
    now: String,
    /// A command that shows it.
    see: String,
}

/// The state of a stage in the record.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Seen {
    Open,
    Done,
}

/// The stages that a student has finished.
pub(crate) struct Finishes<'a> {
    course: &'a Course,
    holes: &'a Holes,
    solved: Solved,
    texts: Texts,
    /// The file of the record, or `None` if the workspace is not a student's.
    file: Option<PathBuf>,
    record: BTreeMap<String, Seen>,
    /// True once this run has told news.
    has_told: bool,
}

impl<'a> Finishes<'a> {
    /// Reads the texts and the record.
    ///
    /// # Errors
    /// The texts have the wrong format.
    pub(crate) fn load(
        workspace: &Workspace,
        course: &'a Course,
        holes: &'a Holes,
    ) -> Result<Self> {
        let texts = toml_edit::de::from_str(&workspace.read(TEXTS).unwrap_or_default())
            .with_context(|| format!("{TEXTS} cannot be read"))?;
        let is_students = workspace.shared_target.is_none() && workspace.root.join(BASE).is_file();
        let file = is_students.then(|| workspace.scratch().join("finishes.json"));
        let saved = file.as_ref().and_then(|file| fs::read(file).ok()).unwrap_or_default();
        let record = serde_json::from_slice(&saved).unwrap_or_default();
        let solved = Solved::of(workspace)?;
        Ok(Finishes { course, holes, solved, texts, file, record, has_told: false })
    }

    /// Records the result of all tests of a stage, and returns its news, if it has any. `later` are
    /// the stages that the run has selected after it.
    pub(crate) fn note(
        &mut self,
        stage: &Stage,
        found: &StageReport,
        later: &[&Stage],
        paint: Paint,
    ) -> Option<String> {
        if self.file.is_none() || !self.solved.among([stage]).is_empty() {
            return None;
        }
        let before = self.record.get(&stage.id).copied();
        if found.standing() != Standing::Passed {
            if before.is_none() || !self.is_written(stage) {
                self.save(stage, Seen::Open);
            }
            return None;
        }
        let is_news = match before {
            Some(seen) => seen == Seen::Open,
            None if self.has_told => true,
            None => !later.iter().find(|s| s.is_required()).is_some_and(|s| self.is_written(s)),
        };
        self.save(stage, Seen::Done);
        self.has_told |= is_news;
        is_news.then(|| self.news(stage, paint))
    }

    /// Returns the lines that name the next task after a run in which all stages have passed.
    pub(crate) fn next_task(&self, report: &Report, results: &Results) -> String {
        if !report.passed() || report.partial {
            return String::new();
        }
        let is_graded = |stage: &&Stage| report.stages.iter().any(|found| found.id == stage.id);
        let mut others = self.course.stages.iter().filter(|s| s.is_required() && !is_graded(s));
        if let Some(Stage { id, title, .. }) = others.find(|s| results.has_failed(s, self.holes)) {
            let typed = id.to_lowercase();
            return format!(
                "Next: stage {id}, {title}, failed in its last run. Run cargo grade {typed}.\n"
            );
        }
        let ending = self.ending();
        let mut text = match ending {
            Some(chapter) => format!("Next: the last chapter, docs/src/{chapter}.\n"),
            None => String::new(),
        };
        let last = report.last_passed().map(|stage| stage.id.as_str());
        if let Some((stage, _)) = self.holes.next_from(self.course, last) {
            text += &format!(
                "{}: stage {}, {}. Read docs/src/{}, then run cargo grade {}.\n",
                if ending.is_some() { "Optional" } else { "Next" },
                stage.id,
                stage.title,
                stage.chapter,
                stage.id.to_lowercase()
            );
        }
        if let Some(Stage { id, title, .. }) = self.solved_after_own() {
            let typed = id.to_lowercase();
            text += &format!(
                "Stage {id}, {title}, came solved. To write it, too: cargo grade reset {typed}\n"
            );
        }
        text
    }

    /// Returns the first stage that came solved and follows one that the student has written. Only a
    /// student who has gone back has such a stage.
    fn solved_after_own(&self) -> Option<&Stage> {
        let stages = &self.course.stages;
        let is_own = |stage: &Stage| stage.points > 0 && self.is_written(stage);
        // A solved stage is `extra` if the student has begun it. `reset` would remove that work.
        let is_solved = |stage: &Stage| !stage.extra && !self.solved.among([stage]).is_empty();
        let mut neighbours = stages.iter().zip(stages.iter().skip(1));
        neighbours
            .find(|(before, stage)| is_own(before) && is_solved(stage))
            .map(|(_, stage)| stage)
    }

    fn news(&self, stage: &Stage, paint: Paint) -> String {
        let mut text = paint.good(match stage.points {
            0 => format!("Stage {} is done.\n", stage.id),
            _ => format!("Stage {} is done: {}.\n", stage.id, stage.worth()),
        });
        if let Some(Finish { now, see }) = self.texts.stage.get(&stage.id) {
            text.extend(
                wrap(now, paint.room(2).min(WIDTH)).iter().map(|line| format!("  {line}\n")),
            );
            text += &format!("  To see it: {}\n", paint.strong(see));
        }
        if let Some(chapter) = self.ending().filter(|_| stage.is_required()) {
            text += &paint.good(match self.solved.among(&self.course.stages)[..] {
                [] => "\nThe course is done.\n",
                _ => "\nAll stages that did not come solved are done.\n",
            });
            text += &format!("  The last chapter puts your database to work: docs/src/{chapter}\n");
        }
        text + "\n"
    }

    /// Returns the last chapter if the course is done. Projects can be written in any order, so the
    /// last stage alone does not show that.
    fn ending(&self) -> Option<&str> {
        let end = self.texts.end.as_ref()?;
        let is_open = |stage: &Stage| {
            !self.is_written(stage) || self.record.get(&stage.id) == Some(&Seen::Open)
        };
        let mut required = self.course.stages.iter().filter(|stage| stage.is_required());
        let is_done = self.record.get(&end.stage) == Some(&Seen::Done) && !required.any(is_open);
        is_done.then_some(&end.chapter)
    }

    fn is_written(&self, stage: &Stage) -> bool {
        self.holes.first_unwritten(stage).is_none()
    }

    /// Saves at once, because the student may stop the run during the next build.
    fn save(&mut self, stage: &Stage, seen: Seen) {
        self.record.insert(stage.id.clone(), seen);
        if let (Some(file), Ok(json)) = (&self.file, serde_json::to_vec_pretty(&self.record)) {
            // Without the record, the news is only told again.
            let _ =
                fs::create_dir_all(file.with_file_name("")).and_then(|()| fs::write(file, json));
        }
    }
}
