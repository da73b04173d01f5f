//! `cargo grade class ...`: starts the program of the crate `grader/class`.
//!
//! Only instructors need archives, sandboxes and class reports. Their libraries would make a
//! student's first build longer. So they are in a separate program, which is built when it is first
//! used and is not part of a starter.

use std::ffi::OsString;
use std::process::ExitCode;

use anyhow::{Result, bail, ensure};
use clap::Args;

use super::App;
use super::author::Viva;

/// For instructors: grade many submissions in a sandbox
#[derive(Debug, Args)]
#[command(disable_help_flag = true)]
pub struct Class {
    /// The arguments of the class program, such as a folder; see --help
    #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
    arguments: Vec<OsString>,
}

impl Class {
    /// Runs the command.
    ///
    /// # Errors
    /// See [`hand_over`].
    pub(crate) fn run(mut self, app: &App) -> Result<ExitCode> {
        // The flag is among the arguments already if it came after a folder.
        if app.plain && !self.arguments.contains(&"--plain".into()) {
            self.arguments.push("--plain".into());
        }
        hand_over(app, &self.arguments)
    }

    /// Runs `cargo grade exam`, which is in the same program because it reads a roster.
    pub(super) fn write_exam(mut self, app: &App) -> Result<ExitCode> {
        if !is_here(app) {
            bail!(
                "this workspace cannot write an exam, because it is a starter; the live book has questions for practice"
            );
        }
        self.arguments.insert(0, "--exam".into());
        self.run(app)
    }
}

/// Runs `cargo grade viva` in the sandbox of the class program.
pub(super) fn viva(app: &App, viva: Viva, checkpoints: &[String]) -> Result<ExitCode> {
    ensure!(
        cfg!(target_os = "linux") && is_here(app),
        "viva runs the submission's code, and its sandbox needs Linux and a clone of the whole \
         course\nIf the code is your own, or you trust it, add --no-sandbox."
    );
    let mut arguments: Vec<OsString> = vec!["viva".into(), app.here.join(viva.submission).into()];
    arguments.push(format!("--seed={}", viva.seed).into());
    arguments.extend(viva.stages.iter().map(|stage| format!("--stages={stage}").into()));
    arguments.extend(checkpoints.iter().map(|stage| format!("--checkpoint={stage}").into()));
    Class { arguments }.run(app)
}

/// Returns true if the workspace has the class program. A starter does not.
pub fn is_here(app: &App) -> bool {
    app.home.join("grader/class/Cargo.toml").is_file()
}

/// Builds the class program and runs it with these arguments.
///
/// # Errors
/// The workspace is a starter, or cargo cannot be started.
pub fn hand_over(app: &App, arguments: &[OsString]) -> Result<ExitCode> {
    if !is_here(app) {
        bail!(
            "this workspace cannot grade a class, because it is a starter; use a clone of the whole course"
        );
    }
    app.run_package("class", arguments)
}
