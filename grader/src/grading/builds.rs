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
use crate::model::course::{Course, Stage};
use crate::model::holes::Holes;
use crate::model::workspace::Workspace;

/// The builds of one run.
pub(crate) struct Builds<'a> {
    workspace: &'a Workspace,
    course: &'a Course,
    holes: &'a Holes,
    options: &'a Options,
    progress: &'a Progress,
    /// The build that has the programs of each stage, by its id.
    done: BTreeMap<&'a str, Rc<Built>>,
    /// The compiler's warnings, one line each.
    pub warnings: Vec<String>,
    /// The id of the stage whose first task this run has named last.
    announced: Option<&'a str>,
}

impl<'a> Builds<'a> {
    pub(crate) fn new(
        workspace: &'a Workspace,
        course: &'a Course,
        holes: &'a Holes,
        options: &'a Options,
        progress: &'a Progress,
    ) -> Self {
        let (done, warnings) = (BTreeMap::new(), Vec::new());
        Builds { workspace, course, holes, options, progress, done, warnings, announced: None }
    }

    /// Returns the build with the programs of the first of the stages that are `left`.
    ///
    /// # Errors
    /// See [`cargo_build::build`].
    pub(crate) fn reach(&mut self, left: &[&'a Stage]) -> Result<Rc<Built>> {
        if let Some(built) = self.done.get(&*left[0].id) {
            return Ok(Rc::clone(built));
        }
        let is_written = |stage: &Stage| self.holes.first_unwritten(stage).is_none();
        let required = left.iter().copied().filter(|stage| stage.is_required());
        // The run passes over a warm-up, and over extra credit that is not begun. But the student
        // should learn that a warm-up is done before the first long build.
        let next = match required.clone().next() {
            Some(next) if !is_written(left[0]) || self.has_built(next)? => next,
            _ => left[0],
        };
        let is_finished = required.clone().all(is_written);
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

    fn has_built(&self, stage: &Stage) -> Result<bool> {
        Ok(Results::load(self.workspace, self.course)?.has_built(self.course, &stage.package))
    }

    /// Before the first build of a stage's package, gives the student something to read.
    fn announce(&mut self, stage: &'a Stage) -> Result<()> {
        let Some(hole) = self.holes.first_unwritten(stage) else { return Ok(()) };
        if self.progress.is_silent()
            || self.announced == Some(&stage.id)
            || self.has_built(stage)?
        {
            return Ok(());
        }
        self.announced = Some(&stage.id);
        self.progress.interject(&format!(
            "Stage {}: {}\n  first   {}\n  read    {}\nYou can begin to read now. Its tests are being built, which is slow only once.\n\n",
            stage.id,
            stage.title,
            self.holes.describe(hole),
            self.holes.reading(stage, hole)
        ));
        Ok(())
    }
}
