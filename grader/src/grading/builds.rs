//! Builds each package when the run reaches its first stage.
//!
//! Most runs stop at an early stage, and the later projects take minutes to compile. A run that is
//! expected to reach its end builds everything in one call instead, which keeps all cores busy.

use std::collections::BTreeMap;
use std::rc::Rc;

use anyhow::Result;

use crate::grading::cargo_build::{self, Built};
use crate::grading::grade::{Options, wanted};
use crate::grading::report::progress::Progress;
use crate::grading::results::Results;
use crate::model::course::{Course, Hole, Stage};
use crate::model::holes::{Holes, State};
use crate::model::workspace::Workspace;

/// The builds of one run.
pub(crate) struct Builds<'a> {
    pub workspace: &'a Workspace,
    pub course: &'a Course,
    pub holes: &'a Holes,
    pub options: &'a Options,
    pub progress: &'a Progress,
    /// The build that has the programs of each stage, by its id.
    pub done: BTreeMap<&'a str, Rc<Built>>,
    /// The compiler's warnings, one line each.
    pub warnings: Vec<String>,
}

impl<'a> Builds<'a> {
    /// Returns the build with the programs of the first of the stages that are `left`.
    ///
    /// # Errors
    /// See [`cargo_build::build`].
    pub(crate) fn reach(&mut self, left: &[&'a Stage]) -> Result<Rc<Built>> {
        if let Some(built) = self.done.get(&*left[0].id) {
            return Ok(Rc::clone(built));
        }
        // The run passes over a warm-up, and over extra credit that is not begun.
        let is_required = |stage: &&&Stage| stage.points > 0 && !stage.extra;
        let next = *left.iter().find(is_required).unwrap_or(&left[0]);
        let is_finished = left.iter().filter(is_required).all(|stage| self.open(stage).is_none());
        let is_near = |stage: &Stage| [left[0], next].iter().any(|s| s.package == stage.package);
        let mut stages = left.to_vec();
        stages.retain(|stage| is_finished || self.options.no_fail_fast || is_near(stage));

        self.announce(next)?;
        let (wanted, colours) = (wanted(&stages, self.options.judge), self.options.colours);
        let built = Rc::new(cargo_build::build(self.workspace, &wanted, colours, self.progress)?);
        // Each call repeats the warnings of the earlier projects.
        for warning in &built.warnings {
            if !self.warnings.contains(&warning.brief) {
                self.warnings.push(warning.brief.clone());
            }
        }
        self.done.extend(stages.iter().map(|stage| (&*stage.id, Rc::clone(&built))));
        Ok(built)
    }

    fn open(&self, stage: &'a Stage) -> Option<&'a Hole> {
        stage.holes.iter().find(|hole| self.holes.state(&hole.id) == State::Unwritten)
    }

    /// Before the first build of a stage's package, gives the student something to read.
    fn announce(&self, stage: &'a Stage) -> Result<()> {
        if let Some(hole) = self.open(stage)
            && !self.progress.is_silent()
            && !Results::load(self.workspace, self.course)?.has_built(self.course, &stage.package)
        {
            self.progress.interject(&format!(
                "Stage {}: {}\n  first   {}\n  read    {}\n\
                 You can begin to read now. Its tests are being built, which is slow only once.\n\n",
                stage.id,
                stage.title,
                self.holes.describe(hole),
                self.holes.reading(stage, hole)
            ));
        }
        Ok(())
    }
}
