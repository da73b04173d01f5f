//! The options of `cargo grade pack`.

use std::path::PathBuf;
use std::process::ExitCode;

use anyhow::Result;
use clap::Args;

use super::{App, say};

/// Make the zip file that you hand in
#[derive(Debug, Args)]
pub(super) struct Pack {
    /// The file to write (default: submission.zip in the target folder)
    file: Option<PathBuf>,
}

impl Pack {
    pub(super) fn run(self, app: &App) -> Result<ExitCode> {
        let default = || app.workspace.target().join("submission.zip");
        let out = self.file.map_or_else(default, |file| app.here.join(file));
        say(&crate::student::pack::pack(&app.workspace, &app.workspace.course()?, &out)?);
        Ok(ExitCode::SUCCESS)
    }
}
