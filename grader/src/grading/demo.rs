//! `cargo grade demo`: shows a famous bug, so that students see a failure before they write any
//! code. The broken code is the simulator's own example in `grader/sim/examples/figure8`, which is
//! also part of a starter.

use std::process::ExitCode;

use anyhow::{Context, Result, bail};

use crate::grading::cargo_build;
use crate::model::workspace::Workspace;

/// The path of the demo, relative to the root.
const DEMO: &str = "grader/sim/examples/figure8/main.rs";

/// Builds the demo and runs it in the foreground.
///
/// # Errors
/// The demo does not exist, or cargo cannot be started.
pub fn demo(workspace: &Workspace, seed: Option<u64>) -> Result<ExitCode> {
    if !workspace.root.join(DEMO).is_file() {
        bail!("this course has no demo: {DEMO} is missing");
    }
    let mut command = cargo_build::command(&workspace.root);
    command.args(["run", "--package", "sim", "--example", "figure8", "--"]);
    if let Some(seed) = seed {
        command.args(["--seed", &seed.to_string()]);
    }
    let status = command.status().context("cargo cannot be started; is it on the PATH?")?;
    Ok(ExitCode::from(u8::from(!status.success())))
}
