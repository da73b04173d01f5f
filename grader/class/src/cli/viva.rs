//! `cargo grade viva`: asks about one submission, whose code runs in the sandbox of a class.

use std::path::PathBuf;
use std::process::ExitCode;

use anyhow::{Context, Result, anyhow};
use author::viva::{self, Written};
use clap::Args;
use grader::grading::report::paint::Paint;
use grader::grading::report::progress::Progress;
use grader::model::course::Stage;
use grader::model::tree::Files;

use super::flags::How;
use super::{here, say};
use crate::run::workshop;
use crate::text::printable_lines;
use crate::{inbox, tracks};

/// The arguments that `cargo grade viva` passes on.
#[derive(Debug, Args)]
pub(super) struct Viva {
    submission: PathBuf,
    #[arg(long)]
    seed: u64,
    #[arg(long = "checkpoint")]
    checkpoints: Vec<String>,
    #[command(flatten)]
    how: How,
}

impl Viva {
    pub(crate) fn run(self, plain: bool) -> Result<ExitCode> {
        let (tracks, mut plan) = self.how.plan(&here()?, self.submission, PathBuf::new())?;
        // There is no report, so the self-test tries to write into the scratch folder instead.
        plan.out = plan.place.clone();
        let entry = inbox::single(&plan.folder)?.entry();
        let mut sorted = tracks.sort(vec![&entry])?.into_iter();
        let (reference, _) = sorted.find(|(_, own)| !own.is_empty()).context("it has no track")?;
        let work = tracks::intake(&reference, &plan.stages)?.read(&entry);
        let work =
            work.map_err(|why| anyhow!("{} cannot be used: {why}", plan.folder.display()))?;
        let course = reference.course()?;
        let mut stages = course.select(&plan.stages)?;
        let sources = (&work.sources, &work.solved);
        let written = Written::find(
            (&reference, &course, &stages),
            sources,
            &self.checkpoints,
            &plan.folder,
        )?;
        stages.retain(|stage| written.is_in(stage));

        // Only the sheet goes to standard output, so that it can be saved.
        let note = |text: &str| eprint!("{text}");
        let _lock = workshop::lock(&plan)?;
        let (mut workshop, plan) = workshop::open(reference.clone(), &plan, &[], &note)?;
        let progress = Progress::detect(plain);
        workshop::make_judges(&mut workshop, &plan, &stages, &progress)?;
        let grading = workshop::grading(&workshop, &plan, stages, &progress)?;
        workshop.warm(&grading.packages(), &progress)?;
        let build = |stage: &Stage, files: &Files| grading.build_for_questions(stage, files);
        let (questions, left_out) =
            written.ask(&work.sources, (&build, &grading.runner), self.seed, &progress);
        workshop.clean()?;
        drop(progress);
        say(&printable_lines(&viva::render(&entry.id, &questions, &left_out, Paint::PLAIN)));
        Ok(ExitCode::SUCCESS)
    }
}
