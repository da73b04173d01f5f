//! `cargo grade replay TEST --seed N --debugger`: builds a test for a debugger and prints the
//! commands that start it.
//!
//! A simulated test is one ordinary process with arguments. It has no threads, no child processes
//! and no real clock, so it can stop at a breakpoint for as long as you like. The workspace is
//! normally built with line tables only, because that is faster. Here the student's crate is built
//! with variable names too.

use std::path::{MAIN_SEPARATOR, Path};

use anyhow::Result;

use crate::generate::cut;
use crate::grading::cargo_build;
use crate::grading::grade::{Programs, wanted};
use crate::grading::report::progress::Progress;
use crate::grading::results::Results;
use crate::grading::run::arguments;
use crate::model::base::{Base, CutBody};
use crate::model::course::{Course, Hole};
use crate::model::holes::{Holes, Spot};
use crate::model::track;
use crate::model::workspace::Workspace;

/// Builds the test and returns the commands that run it in a debugger.
///
/// # Errors
/// There is no such test, or it does not build.
pub fn commands(
    workspace: &Workspace,
    course: &Course,
    name: &str,
    seed: u64,
    progress: Progress,
) -> Result<String> {
    let (stage, test) = course.test(name)?;
    let mut wanted = wanted(&[stage], false);
    wanted.debug.insert(stage.package.clone());
    let built = cargo_build::build(workspace, &wanted, false, &progress)?;
    drop(progress);
    let folder = workspace.root.join(&workspace.student_folders(course)?[&stage.package]);
    let programs = Programs::of(stage, &folder, &built, false).map_err(anyhow::Error::msg)?;
    let mut job = programs.job(&test.name, vec![seed]);
    job.brief = true;
    let arguments: Vec<String> =
        arguments(&job).iter().map(|a| a.to_string_lossy().into_owned()).collect();
    let line = format!("{} {}", quoted(&job.program), arguments.join(" "));
    let holes = Holes::find(workspace, course)?;
    let suspects = Results::load(workspace, course)?.suspects(course, &holes, test);
    let spots: Vec<Spot> =
        suspects.iter().flat_map(|hole| spots(workspace, &holes, hole)).collect();
    let mut text = format!("{}, seed {seed}, is one process:\n\n  {line}\n", test.name);
    text += &format!("\nWith gdb:\n\n  rust-gdb --args {line}\n");
    for spot in &spots {
        text += &format!("  (gdb) break {spot}\n");
    }
    text += "  (gdb) break rust_panic\n  (gdb) run\n";
    text += &format!("\nWith lldb:\n\n  rust-lldb -- {line}\n");
    for spot in &spots {
        text += &format!("  (lldb) breakpoint set --file {} --line {}\n", spot.file, spot.line);
    }
    text += "  (lldb) breakpoint set --name rust_panic\n  (lldb) run\n";
    text += &format!(
        "\nIn VS Code with CodeLLDB, in launch.json:\n\n{}\n",
        launch(&workspace.root, &job.program, &arguments)
    );
    Ok(text)
}

/// Returns a path as one word for this system's shells.
pub(crate) fn quoted(path: &Path) -> String {
    let text = path.display().to_string();
    if text.chars().all(|c| c.is_alphanumeric() || "/._-".contains(c) || c == MAIN_SEPARATOR) {
        text
    } else if cfg!(windows) {
        // A path on Windows cannot contain this quotation mark.
        format!("\"{text}\"")
    } else {
        format!("'{}'", text.replace('\'', r"'\''"))
    }
}

fn launch(root: &Path, program: &Path, arguments: &[String]) -> String {
    let configuration = serde_json::json!({
        "type": "lldb",
        "request": "launch",
        "name": "cargo grade replay",
        "program": program.display().to_string(),
        "args": arguments,
        "cwd": root.display().to_string(),
    });
    let text = serde_json::to_string_pretty(&configuration).unwrap_or_default();
    text.lines().map(|line| format!("  {line}")).collect::<Vec<_>>().join("\n")
}

/// The places where the code of a hole begins: the first line after the opening brace of each of
/// its functions.
fn spots(workspace: &Workspace, holes: &Holes, hole: &Hole) -> Vec<Spot> {
    let mut spots = Vec::new();
    let mut bodies = Base::read(workspace).map(|base| base.bodies(&hole.id)).unwrap_or_default();
    // On the track, every message goes through one function.
    let path = "Node::step".to_owned();
    if track::is_rule(hole) && bodies.iter().all(|body| body.path != path) {
        bodies.insert(0, CutBody { file: hole.file.clone(), path, nth: 0, body: String::new() });
    }
    for body in bodies {
        let functions = cut::functions(&workspace.read(&body.file).unwrap_or_default());
        let functions = functions.unwrap_or_default();
        if let Some(f) = functions.iter().filter(|f| f.path == body.path).nth(body.nth) {
            spots.push(Spot { file: body.file, line: f.open + 1 });
        }
    }
    // The reference has no record of cut bodies, so use the marker instead.
    if spots.is_empty() {
        let marker = holes.spot(&hole.id).cloned();
        spots.extend(marker.map(|spot| Spot { line: spot.line + 1, ..spot }));
    }
    spots
}
