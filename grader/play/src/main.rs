//! The program behind `cargo grade play`. It links no student code, so it survives any mistake there.
//!
//! [`sim::play`] describes scripts. The [`engine`] has the program of a game play them, and three front ends
//! ask it: [`files`], the [`prompt`] and the [`web`] page. Each keeps only the text of a script.
//!
//! Puzzles run on the [`reference`](mod@reference) instead, with [`switches`] for their mistakes. `cargo grade book`
//! is here, too, because the [`book`] has the same page, and so are the sheets of an [`exam`].

mod book;
mod engine;
mod exam;
mod explain;
mod files;
mod page;
mod prompt;
mod reference;
mod switches;
mod web;

use std::path::PathBuf;
use std::process::ExitCode;

use anyhow::{Result, ensure};
use clap::Parser;
use grader::cli::{say, success};
use grader::grading::limits;
use grader::grading::report::progress::Progress;
use grader::model::track;
use grader::model::workspace::Workspace;

use engine::Engine;
use reference::Reference;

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
    /// Play a puzzle of docs/src/break-it.md: the finished code without one of its rules
    #[arg(long, value_name = "NAME", conflicts_with_all = ["explore", "own_raft"])]
    puzzle: Option<String>,
    /// In a starter: a clone of the course, whose code plays the puzzle
    #[arg(long, value_name = "DIR", requires = "puzzle")]
    reference: Option<PathBuf>,
    /// Print without colours and without a progress line
    #[arg(long)]
    plain: bool,
    /// In a clone of the course: play the small Raft of the track "Raft from a blank file"
    #[arg(long)]
    own_raft: bool,
}

fn main() -> ExitCode {
    let done = match std::env::args_os().nth(1).unwrap_or_default().to_str() {
        Some(limits::COMMAND) => return grader::cli::main(),
        Some("--book") => book::build(&Parser::parse_from(std::env::args_os().skip(1))),
        Some("--exam") => exam::write(),
        _ => run(&Options::parse()),
    };
    done.map_or_else(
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
    let clone = options.reference.clone().unwrap_or_else(|| workspace.root.clone());
    let (mut engine, mut opening) = (Engine::new(workspace, options.plain)?, String::new());
    if let Some(name) = &options.puzzle {
        let judge = Reference::find(&clone)?.judge(name, &Progress::detect(options.plain))?;
        let reference::Puzzle { rule, goal, harm, .. } = &judge.puzzle;
        say(&format!("Missing rule: {rule}\nGoal: {goal}\nSecond star: {harm}\n\n"));
        opening.clone_from(&judge.puzzle.opening);
        engine.judge = Some(judge);
    }
    if !(options.prompt || options.web || options.explore || options.files.is_empty()) {
        return files::run(&mut engine, &options.files);
    }
    ensure!(options.files.len() <= 1, "a game begins with one script; name only one file");
    let script = options.files.first().map_or(Ok(opening), |file| files::read(file))?;
    if options.web {
        web::serve(engine, &script, !options.no_open).map(|()| true)
    } else if options.explore {
        files::explore(&mut engine, &script, options.walks, options.seed)
    } else {
        prompt::run(&mut engine, &script)
    }
}
