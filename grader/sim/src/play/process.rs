//! The command `--play DIR` of a game's program, through which a front end reaches a student's code.
//!
//! The request and the answer are files, because that code may print anything.

use std::fmt::Display;
use std::fs::{self, File};
use std::io::{self, Seek, Write};
use std::path::Path;
use std::process::ExitCode;

use super::{Played, Request, Watch};
use crate::harness::output;

/// The name of the file with the [`Request`], as JSON.
pub const REQUEST: &str = "request.json";

/// The name of the file with the [`Played`], as JSON.
pub const ANSWER: &str = "answer.json";

/// The name of the file with the moves of the current run, one on each line, up to an empty line.
/// If the process hangs or dies, the last of them is the cause.
pub const MOVES: &str = "moves.txt";

/// Answers a request with `play`, if the arguments are `--play DIR`.
pub fn answer_if_asked(play: &dyn Fn(&Request, &mut dyn Watch) -> Played) -> Option<ExitCode> {
    let mut arguments = std::env::args_os().skip(1);
    let folder = arguments.next().filter(|first| first == "--play").and(arguments.next())?;
    let folder = Path::new(&folder);
    let answer = || -> io::Result<()> {
        let request = serde_json::from_slice(&fs::read(folder.join(REQUEST))?)?;
        let played = play(&request, &mut MovesFile(File::create(folder.join(MOVES))?));
        fs::write(folder.join(ANSWER), serde_json::to_vec(&played)?)
    };
    let answered = answer().inspect_err(|e| eprintln!("cannot play in {}: {e}", folder.display()));
    Some(if answered.is_ok() { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

/// Overwrites the file, because truncating it for each random walk would take longer than the walk.
struct MovesFile(File);

impl MovesFile {
    // Without the file, an explanation only lacks its line. So errors are ignored.
    fn write(&mut self, text: &str) {
        let _ = self.0.write_all(text.as_bytes()).and_then(|()| self.0.seek_relative(-1));
    }
}

impl Watch for MovesFile {
    fn begin(&mut self) {
        let _ = self.0.rewind();
        self.write("\n");
    }

    fn next(&mut self, text: &dyn Display) {
        output::next_run();
        self.write(&format!("{text}\n\n"));
    }
}
