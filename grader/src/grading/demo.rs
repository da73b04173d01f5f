//! `cargo grade demo`: shows a famous bug, so that students see a failure before they write any
//! code. The broken code is the simulator's own example in `grader/sim/examples/figure8`, which is
//! also part of a starter. The example writes the trace of its failure, and this module turns the
//! trace into a page of the viewer.

use std::fs;
use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{ExitCode, Stdio};

use anyhow::{Context, Result, bail};

use crate::grading::report::paint::{Paint, say};
use crate::grading::viewer::{Shown, page};
use crate::grading::{cargo_build, view};
use crate::model::workspace::Workspace;

/// The path of the demo, relative to the root.
const DEMO: &str = "grader/sim/examples/figure8/main.rs";

/// Builds the demo, runs it in the foreground, and offers its failure in the viewer.
///
/// # Errors
/// The demo does not exist, cargo cannot be started, or the page cannot be written.
pub(crate) fn demo(workspace: &Workspace, seed: Option<u64>) -> Result<ExitCode> {
    if !workspace.root.join(DEMO).is_file() {
        bail!("this course has no demo: {DEMO} is missing");
    }
    let folder = workspace.scratch().join("view");
    fs::create_dir_all(&folder).with_context(|| format!("cannot make {}", folder.display()))?;
    // Use a unique name, because two calls may run at the same time.
    let trace = folder.join(format!("demo.{}.jsonl", std::process::id()));
    let mut command = cargo_build::command(&workspace.root);
    command.args(["run", "--package", "sim", "--example", "figure8", "--"]);
    if let Some(seed) = seed {
        command.args(["--seed", &seed.to_string()]);
    }
    command.arg("--trace").arg(&trace).stdout(Stdio::piped());
    let mut example = command.spawn().context("cargo cannot be started; is it on the PATH?")?;
    // The example names a chapter, and `say` knows the student's language.
    if let Some(output) = example.stdout.take() {
        for line in BufReader::new(output).lines().map_while(Result::ok) {
            say(&format!("{line}\n"));
        }
    }
    if !example.wait().context("cannot wait for the demo")?.success() {
        return Ok(ExitCode::FAILURE);
    }
    let file = folder.join("demo.html");
    write_page(&trace, &file, seed)?;
    let page = Paint::detect(true).line_with_path("  page    ", &file, "");
    // Without a test's name, `view` opens the newest page.
    say(&format!(
        "\nStep through this failure in the viewer, with every message and every log:\n\n\
         {page}  see     cargo grade view\n"
    ));
    Ok(ExitCode::SUCCESS)
}

/// Writes the page of the demo's trace, and removes the trace.
fn write_page(trace: &Path, file: &Path, seed: Option<u64>) -> Result<()> {
    let json = fs::read_to_string(trace)
        .with_context(|| format!("the demo left no trace in {}", trace.display()))?;
    let _ = fs::remove_file(trace);
    let seed = seed.map(|seed| format!(" --seed {seed}")).unwrap_or_default();
    let shown = Shown {
        command: format!("cargo grade demo{seed}"),
        ..Shown::read("the demo: figure 8", &json).map_err(anyhow::Error::msg)?
    };
    view::write(file, &page(&shown))
}
