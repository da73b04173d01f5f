//! The program behind `cargo grade play`. It links no student code, so it survives any mistake
//! there.
//!
//! [`sim::play`] describes scripts. The [`engine`] has the program of a game play them, and three
//! front ends ask it: [`files`], the [`prompt`] and the [`web`] page. Each keeps only the text of a
//! script.
//!
//! Puzzles run on the [`reference`](mod@reference) instead, with [`switches`] for their mistakes.
//! `cargo grade book` is here, too, because the [`book`] has the same page, and so are the sheets
//! of an [`exam`].
//!
//! # From a click to the real code, and back
//!
//! A reader selects node 1, and clicks on "time out". The page's files are in `grader/viewer/play`.
//!
//! ```text
//!                        board.js -> player.js
//!        with --web       |                 |       in the book
//!                     served.js         reference.js
//!                         | HTTP            | a buffer
//!                   web.rs, engine.rs   grader/live, as WebAssembly
//!                         | files           |
//!                      story::replay -> the game's scene
//!                         |                 |
//!                  the student's Raft   the reference's Raft
//! ```
//!
//! 1. The button carries a line of a script, `timeout n1`. The game has offered it in the last
//!    picture. `board.js` passes it to `player.js`, which appends it to the moves that are made.
//! 2. The page does not read scripts. It asks for an [`Outline`](story::script::Outline), which has
//!    the turns to step through, and says which game the script needs.
//! 3. The page sends the whole script, because no game is kept between two clicks.
//!    - With `--web`, `served.js` posts it to [`web`]. The [`engine`] builds the game's program
//!      with the student's code, and starts it. [`sim::play::process`] reads the request there.
//!    - In the book, `reference.js` writes it into the memory of a WebAssembly module, and calls
//!      `grader/live/src/exports.rs`. That module has the same games, with the reference's code.
//! 4. [`story::replay`] starts a new world, and gives each move to the game's [`story::Scene`]. The
//!    scene of Raft is in `project2-raftkv/raft/game`. It ticks node 1 in the world of the graded
//!    tests until its timer runs out, so the real code runs under the same monitors as in a test.
//! 5. The scene compares the states before and after the move, and says in a [`story::Turn`] what
//!    has happened. After the last move, it makes the picture, which offers the next moves.
//! 6. An [`Answer`](story::wire::Answer) goes back the same way, as JSON. In a puzzle,
//!    `grader/live/src/puzzle.rs` adds a verdict to it.
//! 7. `player.js` shows the caption, and `board.js` draws the picture. If the game has refused the
//!    move, the page goes back to the old script, and shows the reason.

mod book;
#[expect(dead_code, reason = "only the tests press keys and wait")]
mod browser;
mod engine;
mod exam;
mod explain;
mod explore;
mod files;
mod page;
mod prompt;
mod reference;
mod run;
mod switches;
#[cfg(test)]
mod typescript;
mod web;

use std::env;
use std::path::PathBuf;
use std::process::ExitCode;

use anyhow::{Result, bail};
use clap::Parser;
use grader::cli::{say, success};
use grader::grading::limits;
use grader::grading::report::progress::Progress;
use grader::model::track;
use grader::model::workspace::Workspace;
use story::wire::Puzzle;

use engine::Engine;
use reference::Reference;

/// Drives your Raft or your transactions by hand. docs/src/play.md lists the moves.
#[derive(Debug, Parser)]
#[command(bin_name = "cargo grade play", args_override_self = true)]
#[expect(clippy::struct_excessive_bools)]
struct Options {
    /// Scripts to run, or folders with files named *.play (default: a prompt, with the game of your
    /// stage)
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
    /// In a clone of the course: confirm the harm of each change that an exam can ask about
    #[arg(long, group = "mode", conflicts_with_all = ["files", "puzzle", "own_raft"])]
    check_changes: bool,
    /// Print without colours and without a progress line
    #[arg(long)]
    plain: bool,
    /// In a clone of the course: play the small Raft of the track "Raft from a blank file"
    #[arg(long)]
    own_raft: bool,
}

impl Options {
    /// Returns true if the command only runs scripts, and takes no further moves.
    fn only_runs_files(&self) -> bool {
        let has_mode = self.prompt || self.web || self.explore;
        !has_mode && !self.files.is_empty()
    }
}

fn main() -> ExitCode {
    // `cargo grade` selects its other commands in this program with the first argument.
    let first_argument = env::args_os().nth(1).unwrap_or_default();
    let done = match first_argument.to_str() {
        Some(limits::COMMAND) => return grader::cli::main(),
        Some("--book") => book::build(&Parser::parse_from(env::args_os().skip(1))),
        Some("--exam") => exam::write(),
        _ => run(&grader::cli::parse()),
    };
    match done {
        Ok(passed) => success(passed),
        Err(e) => {
            eprintln!("error: {e:#}");
            ExitCode::from(2)
        }
    }
}

/// Starts the front end that the options choose. Returns false if a script fails.
fn run(options: &Options) -> Result<bool> {
    if options.check_changes {
        return exam::proofs::check();
    }
    let mut engine = start_engine(options)?;
    if options.only_runs_files() {
        return files::run(&mut engine, &options.files);
    }
    let script = match &options.files[..] {
        [] if options.explore || options.puzzle.is_some() => engine.opening().to_owned(),
        [] => engine.own_game().to_owned(),
        [file] => files::read(file)?,
        _ => bail!("a game begins with one script; name only one file"),
    };
    if options.web {
        web::serve(engine, &script, !options.no_open).map(|()| true)
    } else if options.explore {
        explore::run(&mut engine, &script, options.walks, options.seed)
    } else {
        prompt::run(&mut engine, &script)
    }
}

/// Returns the engine for the student's code, or for a puzzle, whose task it prints.
fn start_engine(options: &Options) -> Result<Engine> {
    let mut workspace = Workspace::find(&env::current_dir()?)?;
    if options.own_raft {
        workspace = track::reference(&workspace)?;
    }
    let clone = options.reference.clone().unwrap_or_else(|| workspace.root.clone());
    let mut engine = Engine::new(workspace, options.plain)?;
    if let Some(name) = &options.puzzle {
        let judge = Reference::find(&clone)?.judge(name, &Progress::detect(options.plain))?;
        let Puzzle { rule, goal, harm, .. } = &judge.puzzle;
        say(&format!("Missing rule: {rule}\nGoal: {goal}\nSecond star: {harm}\n\n"));
        engine.judge = Some(judge);
    }
    Ok(engine)
}
