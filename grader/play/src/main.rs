//! The program behind `cargo grade play`. It links no student code, so it survives any mistake there.
//!
//! [`sim::play`] describes scripts. The [`engine`] has a test program play them, and three front ends
//! ask it: [`files`], the [`prompt`] and the [`web`] page. Each keeps only the text of a script.

mod engine;
mod explain;
mod files;
mod prompt;
mod web;

use std::path::PathBuf;
use std::process::ExitCode;

use anyhow::{Result, ensure};
use clap::Parser;
use grader::cli::success;
use grader::grading::limits;
use grader::model::track;
use grader::model::workspace::Workspace;

use engine::Engine;

/// Drives your Raft or your transactions by hand. docs/src/play.md lists the moves.
#[derive(Debug, Parser)]
#[command(bin_name = "cargo grade play", args_override_self = true)]
#[expect(clippy::struct_excessive_bools)]
struct Options {
    /// Scripts to run, or folders with files named *.play (default: a prompt)
    files: Vec<PathBuf>,
    /// Give a prompt after the script
    #[arg(long, group = "mode")]
    prompt: bool,
    /// Play on a page in the browser
    #[arg(long, group = "mode")]
    web: bool,
    /// Print the address of the page, but do not open it
    #[arg(long, requires = "web")]
    no_open: bool,
    /// Try random moves on your Raft, after those of the script, and save a short run that fails
    #[arg(long, group = "mode")]
    explore: bool,
    /// The number of random runs
    #[arg(long, value_name = "N", default_value_t = 5_000, requires = "explore")]
    walks: u64,
    /// The seed of the random moves
    #[arg(long, value_name = "N", default_value_t = 1, requires = "explore")]
    seed: u64,
    /// Print without colours and without a progress line
    #[arg(long)]
    plain: bool,
    /// In a clone of the course: play the small Raft of the track "Raft from a blank file"
    #[arg(long)]
    own_raft: bool,
}

fn main() -> ExitCode {
    if std::env::args_os().nth(1).is_some_and(|first| first == limits::COMMAND) {
        return grader::cli::main();
    }
    run(&Options::parse()).map_or_else(
        |e| {
            eprintln!("error: {e:#}");
            ExitCode::from(2)
        },
        success,
    )
}

fn run(options: &Options) -> Result<bool> {
    let mut workspace = Workspace::find(&std::env::current_dir()?)?;
    if options.own_raft {
        workspace = track::reference(&workspace)?;
    }
    let mut engine = Engine::new(workspace, options.plain)?;
    if !(options.prompt || options.web || options.explore || options.files.is_empty()) {
        return files::run(&mut engine, &options.files);
    }
    ensure!(options.files.len() <= 1, "a game begins with one script; name only one file");
    let script = options.files.first().map_or(Ok(String::new()), |file| files::read(file))?;
    if options.web {
        web::serve(engine, &script, !options.no_open).map(|()| true)
    } else if options.explore {
        files::explore(&mut engine, &script, options.walks, options.seed)
    } else {
        prompt::run(&mut engine, &script)
    }
}
