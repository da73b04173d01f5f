//! Has `grader/play` draw the two pages of an exam. `grader/play/src/exam.rs` is the other side.

use std::fs::Permissions;
use std::io::{Seek, Write};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use anyhow::{Context, Result};
use grader::grading::cargo_build;
use serde::Serialize;

use super::printed::{KEYS, Options, Page, Pages, SHEETS};

/// The exam that is to be drawn.
#[derive(Serialize)]
pub(super) struct Order<'a> {
    /// The heading of each sheet.
    pub name: &'a str,
    #[serde(flatten)]
    pub options: &'a Options,
    /// Chooses what all sheets have in common.
    pub exam_seed: u64,
    /// One for each sheet.
    pub students: Vec<Student>,
    /// True if the sheets are versions, on which the students write their names.
    pub has_versions: bool,
    /// True if no progress line is wanted.
    pub plain: bool,
}

#[derive(Serialize)]
pub(super) struct Student {
    /// The name on the sheet, such as `Zoë Müller (zoe)` or `Version A`.
    pub label: String,
    pub seed: u64,
}

/// The standard input of `grader/play`. Arguments would show the seeds to other users.
#[derive(Serialize)]
struct Input<'a> {
    #[serde(flatten)]
    order: &'a Order<'a>,
    /// The folder for the two pages.
    folder: &'a Path,
}

impl Order<'_> {
    /// Runs `grader/play` in the clone at `here`. Returns `None` if it has printed an error.
    pub(crate) fn draw(&self, here: &Path) -> Result<Option<Pages>> {
        // The keys must not be readable by other users of this machine.
        let private = tempfile::Builder::new().permissions(Permissions::from_mode(0o700)).tempdir();
        let private = private.context("cannot create a temporary folder")?;

        let mut input = tempfile::tempfile().context("cannot create a temporary file")?;
        input.write_all(&serde_json::to_vec(&Input { order: self, folder: private.path() })?)?;
        input.rewind()?;

        let mut play = cargo_build::command(here);
        play.args(["run", "--package", "play", "--", "--exam"]).stdin(input);
        let status = play.status().context("cargo cannot be started; is it on the PATH?")?;
        if !status.success() {
            return Ok(None);
        }

        let read = |file: &str| {
            Page::read(&private.path().join(file))?.with_context(|| format!("{file} was not drawn"))
        };
        Ok(Some(Pages { sheets: read(SHEETS)?, keys: read(KEYS)? }))
    }
}
