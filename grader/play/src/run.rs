//! Runs a game's program once, and ends it if a move never returns.
//!
//! The request and the answer are files in a temporary folder; [`sim::play::process`] is the other
//! side. Before each move, the program adds that move to a third file. So while that file changes,
//! the code is alive, and if the process dies, the file's last move is the cause.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result};
use grader::grading::limits::{self, Limits};
use grader::grading::process::{self, Finished};
use grader::model::course::Course;
use sim::harness::output::{MARK_RUNS, NEXT_RUN};
use sim::play::process::{ANSWER, MOVES, REQUEST};
use sim::play::{Cause, Played, Request, Stop};

/// A move that takes this long counts as endless. The reference needs less than a millisecond.
const ENDLESS: Duration = Duration::from_secs(5);

/// The time limit before the first move. A virus scanner may delay the start of a new program.
const SLOW_START: Duration = Duration::from_secs(60);

/// The time limit of a whole search.
const DAY: Duration = Duration::from_hours(24);

/// The number of lines that are kept of each output stream.
const PRINTED_LINES: usize = 20;

/// The number of characters that are kept of each of those lines.
const PRINTED_WIDTH: usize = 300;

/// What a process has left.
pub struct Run {
    pub end: End,
    /// The end of the text that the code has printed during the last move.
    pub printed: Vec<String>,
}

pub enum End {
    Answered(Box<Played>),
    /// The process has hung or died in the last of these moves.
    Crashed {
        moves: Vec<String>,
        stop: Stop,
    },
}

/// Starts a game's program under the course's limits, and waits for its end.
pub fn start(program: &Path, request: &Request, course: &Course) -> Result<Run> {
    let temporary = tempfile::tempdir().context("cannot create a temporary folder")?;
    let folder = temporary.path();
    fs::write(folder.join(REQUEST), serde_json::to_vec(request)?)?;

    let limits = Limits { memory_mib: course.limits.memory_mib, cpu_seconds: DAY.as_secs() };
    let mut command = limits.command(&limits::helper()?, program);
    command.arg("--play").arg(folder);
    // A search prints in thousands of runs, and its output is left out.
    let keeps_output = request.walks == 0;
    if keeps_output {
        command.env(MARK_RUNS, "1");
    }
    let finished = run_while_moving(command, &folder.join(MOVES))?;

    let mut printed = Vec::new();
    if keeps_output {
        printed.extend(last_lines(&finished.stdout));
        printed.extend(last_lines(&finished.stderr));
    }
    Ok(Run { end: read_end(folder, &finished)?, printed })
}

/// Runs a command until it ends, or until the file of its moves stops changing.
fn run_while_moving(command: Command, moves_file: &Path) -> Result<Finished> {
    let mut last_moves = None;
    let mut last_change = Duration::ZERO;
    let mut is_stuck = |now| {
        let moves = fs::read(moves_file).ok();
        if moves != last_moves {
            last_moves = moves;
            last_change = now;
        }
        let limit = if last_moves.is_some() { ENDLESS } else { SLOW_START };
        now > last_change + limit
    };
    Ok(process::run_until(command, DAY, &mut is_stuck)?)
}

fn read_end(folder: &Path, finished: &Finished) -> Result<End> {
    if let Ok(answer) = fs::read(folder.join(ANSWER)) {
        return Ok(End::Answered(serde_json::from_slice(&answer)?));
    }
    let cannot_play = || format!("the game's program cannot play: {}", finished.stderr);
    let bytes = fs::read(folder.join(MOVES)).ok().with_context(cannot_play)?;
    let text = String::from_utf8_lossy(&bytes);
    // After the empty line, the file may have the moves of an earlier, longer walk.
    let moves = text.lines().take_while(|line| !line.is_empty()).map(String::from).collect();
    Ok(End::Crashed { moves, stop: Stop::new(Cause::Crashed, describe_crash(finished)) })
}

fn describe_crash(finished: &Finished) -> String {
    if finished.timed_out {
        let seconds = ENDLESS.as_secs();
        return format!("your code did not return within {seconds} s; look for an endless loop");
    }
    format!(
        "your code ended its process ({}); look for an endless recursion, or a loop that fills \
         the memory",
        finished.status
    )
}

/// Returns the end of what was printed during the last move.
fn last_lines(output: &str) -> Vec<String> {
    let of_last_move = output.rsplit(NEXT_RUN).next().unwrap_or_default();
    let lines: Vec<&str> = of_last_move.lines().collect();
    let first_kept = lines.len().saturating_sub(PRINTED_LINES);
    lines[first_kept..].iter().map(|line| format!("{line:.PRINTED_WIDTH$}")).collect()
}
