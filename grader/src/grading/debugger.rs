//! `cargo grade replay TEST --seed N --debugger`: builds a test for a debugger and prints the
//! commands that start it.
//!
//! A simulated test is one ordinary process with arguments. It has no threads, no child processes
//! and no real clock, so it can stop at a breakpoint for as long as you like. The workspace is
//! normally built with line tables only, because that is faster. Here the student's crate is built
//! with variable names too.
//!
//! A test of small cases calls a hole thousands of times. So it runs once here, which counts the
//! cases before the failing one. The commands skip that many, and only then set their breakpoints.

use std::path::{MAIN_SEPARATOR, Path};

use anyhow::Result;

use crate::grading::cargo_build;
use crate::grading::grade::{Options, Programs, runner, wanted};
use crate::grading::report::progress::Progress;
use crate::grading::results::Results;
use crate::grading::run::arguments;
use crate::grading::verdict::tries_every_case;
use crate::model::base::{Base, CutBody};
use crate::model::course::{Course, Hole};
use crate::model::cut;
use crate::model::holes::{Holes, Spot};
use crate::model::track;
use crate::model::workspace::Workspace;

/// The name of [`sim_base::harness::output::begin_small_case`]. The debuggers get it as a pattern,
/// because a build without line tables has only a longer symbol.
const CASE_BEGINS: &str = "begin_small_case";

/// Builds the test and returns the commands that run it in a debugger.
///
/// # Errors
/// There is no such test, or it does not build.
pub(crate) fn commands(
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
    let folder = workspace.root.join(&workspace.student_folders(course)?[&stage.package]);
    let programs = Programs::of(stage, &folder, &built, false).map_err(anyhow::Error::msg)?;
    let mut job = programs.job(&test.name, vec![seed]);
    job.brief = true;
    let holes = Holes::find(workspace, course)?;
    let mut suspects = Results::load(workspace, course)?.suspects(course, &holes, test);
    let mut earlier_cases = None;
    if tries_every_case(&test.name) {
        progress.phase("looking for the failing case", 0);
        let runner = runner(course, &Options::default())?;
        let (outcome, count) = runner.counting_cases(&job, &mut |_| false);
        earlier_cases = count.filter(|_| outcome.is_about_the_last_case());
        suspects = holes.suspects(course, test, outcome.broken_contract());
    }
    drop(progress);
    let arguments: Vec<String> =
        arguments(&job).iter().map(|a| a.to_string_lossy().into_owned()).collect();
    let line = format!("{} {}", quoted(&job.program), arguments.join(" "));
    let spots: Vec<Spot> =
        suspects.iter().flat_map(|hole| spots(workspace, &holes, hole)).collect();
    let mut text = format!("{}, seed {seed}, is one process:\n\n  {line}\n", test.name);
    if let Some(count) = earlier_cases {
        text += &format!(
            "\nIt fails in small case number {}. The commands below first stop where that case begins.\n\
             Set your own breakpoints only then, or they stop in the earlier cases, too.\n",
            count + 1
        );
    }
    text += &format!("\nWith gdb:\n\n  rust-gdb --args {line}\n");
    for command in gdb(&spots, earlier_cases) {
        text += &format!("  (gdb) {command}\n");
    }
    text += &format!("\nWith lldb:\n\n  rust-lldb -- {line}\n");
    for command in lldb(&spots, earlier_cases) {
        text += &format!("  (lldb) {command}\n");
    }
    text += &format!(
        "\nIn VS Code with CodeLLDB, in launch.json:\n\n{}\n",
        launch(&workspace.root, &job.program, &arguments, earlier_cases)
    );
    Ok(text)
}

fn gdb(spots: &[Spot], earlier_cases: Option<u64>) -> Vec<String> {
    let mut commands = Vec::new();
    if let Some(count) = earlier_cases {
        commands.push(format!("rbreak {CASE_BEGINS}"));
        commands.push(format!("ignore $bpnum {count}"));
        commands.push("run".into());
    }
    commands.extend(spots.iter().map(|spot| format!("break {spot}")));
    commands.push("break rust_panic".into());
    commands.push(if earlier_cases.is_some() { "continue" } else { "run" }.into());
    commands
}

fn lldb(spots: &[Spot], earlier_cases: Option<u64>) -> Vec<String> {
    let mut commands = Vec::new();
    if let Some(count) = earlier_cases {
        commands.extend([lldb_skips(count), "run".into()]);
    }
    for spot in spots {
        commands.push(format!("breakpoint set --file {} --line {}", spot.file, spot.line));
    }
    commands.push("breakpoint set --name rust_panic".into());
    commands.push(if earlier_cases.is_some() { "continue" } else { "run" }.into());
    commands
}

/// Returns the command with which lldb stops after this many small cases.
fn lldb_skips(cases: u64) -> String {
    format!("breakpoint set --func-regex {CASE_BEGINS} --ignore-count {cases}")
}

/// Returns a path or an argument as one word for this system's shells.
pub fn quoted(word: impl AsRef<Path>) -> String {
    let text = word.as_ref().display().to_string();
    let is_plain = |c: char| c.is_alphanumeric() || "/._-".contains(c) || c == MAIN_SEPARATOR;
    if !text.is_empty() && text.chars().all(is_plain) {
        text
    } else if cfg!(windows) {
        // A path on Windows cannot contain this quotation mark.
        format!("\"{text}\"")
    } else {
        format!("'{}'", text.replace('\'', r"'\''"))
    }
}

fn launch(root: &Path, program: &Path, arguments: &[String], earlier_cases: Option<u64>) -> String {
    let mut configuration = serde_json::json!({
        "type": "lldb",
        "request": "launch",
        "name": "cargo grade replay",
        "program": program.display().to_string(),
        "args": arguments,
        "cwd": root.display().to_string(),
    });
    if let Some(count) = earlier_cases {
        configuration["preRunCommands"] = [lldb_skips(count)].into();
    }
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
