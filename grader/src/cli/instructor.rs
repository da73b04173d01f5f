//! Commands for instructors: compare the submissions of a class, and prepare an oral exam.

use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::{Context, Result, bail};
use clap::Args;

use super::{App, say};
use crate::grade::Options;
use crate::{class, similar, viva};

/// For instructors: find submissions that share code
#[derive(Debug, Args)]
pub struct Similar {
    /// The folder with the submissions, one folder or archive each
    class: PathBuf,
    /// Also compare with this folder, such as an older release or last year's class
    #[arg(long, value_name = "DIR")]
    against: Vec<PathBuf>,
    /// Write a page to FILE that shows the shared lines side by side
    #[arg(long, value_name = "FILE")]
    out: Option<PathBuf>,
    /// Write the pairs to FILE as JSON
    #[arg(long, value_name = "FILE")]
    json: Option<PathBuf>,
}

impl Similar {
    pub(super) fn run(self, app: &App) -> Result<ExitCode> {
        let course = app.workspace.course()?;
        let scratch = app.workspace.scratch().join(format!("similar-{}", std::process::id()));
        let folders = [&self.class].into_iter().chain(&self.against).enumerate();
        let found = folders
            .map(|(at, dir)| unpacked(app, &app.here.join(dir), &scratch.join(at.to_string())))
            .collect::<Result<Vec<_>>>()
            .and_then(|all| {
                app.during("comparing", || {
                    similar::similar(&app.workspace, &course, &all[0], &all[1..])
                })
            });
        let _ = std::fs::remove_dir_all(&scratch);
        let found = found?;
        say(&similar::report::text(&found, app.paint()));
        if let Some(file) = self.out {
            let file = app.here.join(file);
            std::fs::write(&file, similar::report::page(&found))
                .with_context(|| format!("cannot write {}", file.display()))?;
        }
        if let Some(file) = self.json {
            similar::report::json(&found, &app.here.join(file))?;
        }
        Ok(ExitCode::SUCCESS)
    }
}

/// Returns a folder with one plain folder for each submission. If `folder` has other entries, the
/// class program unpacks it below `scratch`. A starter lacks that program.
fn unpacked(app: &App, folder: &Path, scratch: &Path) -> Result<PathBuf> {
    let packages = app.workspace.student_folders(&app.workspace.course()?)?;
    let (_, others) = similar::corpus::members(folder, &Vec::from_iter(packages.into_values()))?;
    if others.is_empty() || !app.workspace.root.join("grader/class").is_dir() {
        return Ok(folder.to_owned());
    }
    let out = scratch.join(folder.file_name().unwrap_or_default());
    let code = class::hand_over(app, &["unpack".into(), folder.into(), out.clone().into()])?;
    if ![ExitCode::SUCCESS, ExitCode::FAILURE].contains(&code) {
        bail!("the submissions in {} cannot be unpacked; see the error above", folder.display());
    }
    Ok(out)
}

/// For instructors: draw three questions about a submission, with answers
#[derive(Debug, Args)]
pub struct Viva {
    /// The folder of the submission
    submission: PathBuf,
    /// Ask only about these stages
    #[arg(value_name = "STAGE")]
    stages: Vec<String>,
    /// The seed for drawing the questions; the same seed gives the same sheet
    #[arg(long, value_name = "N", default_value_t = 1)]
    seed: u64,
}

impl Viva {
    pub(super) fn run(self, app: &App) -> Result<ExitCode> {
        let course = app.workspace.course()?;
        let folder = app.here.join(&self.submission);
        let options = Options { stages: self.stages, ..Options::default() };
        let progress = app.progress();
        let (questions, left_out) =
            viva::viva(&app.workspace, &course, &folder, &options, self.seed, &progress)?;
        drop(progress);
        let name =
            folder.file_name().map_or_else(String::new, |n| n.to_string_lossy().into_owned());
        say(&viva::render(&name, &questions, &left_out, app.paint()));
        Ok(ExitCode::SUCCESS)
    }
}
