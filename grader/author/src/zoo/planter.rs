//! The scratch copy in which the zoo plants changes, builds them and runs their tests.

use std::collections::BTreeMap;

use anyhow::Result;
use grader::grading::cargo_build;
use grader::grading::grade::{Options, Programs, runner, seeds, wanted};
use grader::grading::report::progress::Progress;
use grader::grading::run::{Job, Runner};
use grader::grading::verdict::Outcome;
use grader::model::course::{Course, Stage, Test};
use grader::model::tree::{self, Files, leave_out_authors_parts};
use grader::model::workspace::Workspace;

pub(super) struct Planter<'a> {
    /// The files of the reference. They stay the same, even if the author edits the workspace
    /// meanwhile. The manifests of the copy also have a mark in their version.
    pub files: Files,
    pub copy: Workspace,
    folders: BTreeMap<String, String>,
    runner: Runner,
    colours: bool,
    /// The files that are currently changed in the copy.
    planted: Vec<String>,
    progress: &'a Progress,
}

impl<'a> Planter<'a> {
    pub(crate) fn new(
        workspace: &Workspace,
        course: &Course,
        options: &Options,
        progress: &'a Progress,
    ) -> Result<Self> {
        let mut files = tree::read_course(&workspace.root)?;
        leave_out_authors_parts(&mut files)?;
        Ok(Planter {
            copy: workspace.copy("zoo", files.clone())?,
            files,
            folders: workspace.student_folders(course)?,
            runner: Runner { give_up: true, stop_at_red: true, ..runner(course, options)? },
            colours: options.colours,
            planted: Vec::new(),
            progress,
        })
    }

    /// Writes these files into the copy and restores the files that were changed before.
    pub(crate) fn plant(&mut self, changed: &Files) -> Result<()> {
        let mut write = changed.clone();
        for path in std::mem::take(&mut self.planted) {
            if let (false, Some(old)) = (write.contains_key(&path), self.files.get(&path)) {
                write.insert(path, old.clone());
            }
        }
        self.planted = changed.keys().cloned().collect();
        tree::write(&self.copy.root, &write)
    }

    /// Returns the programs of a stage, or else the compiler's error.
    pub(crate) fn build(
        &self,
        stage: &Stage,
        what: &str,
    ) -> Result<std::result::Result<Programs, String>> {
        let built =
            cargo_build::build(&self.copy, &wanted(&[stage], false), self.colours, self.progress)?;
        self.progress.step(what);
        let folder = self.copy.root.join(&self.folders[&stage.package]);
        Ok(Programs::of(stage, &folder, &built, false))
    }

    /// Runs these tests on their public seeds, until one fails.
    pub(crate) fn run(&self, tests: &[&Test], programs: &Programs, what: &str) -> Vec<Outcome> {
        self.progress.phase(what, tests.len());
        let job = |test: &&Test| Job { brief: true, ..programs.job(&test.name, seeds(test, None)) };
        let jobs: Vec<Job> = tests.iter().map(job).collect();
        self.runner.run(&jobs, self.progress)
    }
}
