//! The prompt: reads one move at a time, and shows the state after it.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use anyhow::{Context, Result, ensure};
use grader::cli::say;
use rustyline::DefaultEditor;
use rustyline::error::ReadlineError;
use sim::play::{Cause, Request};

use crate::engine::{Answer, Engine};
use crate::explain;

const WELCOME: &str = "Nothing happens here without a move. Try `timeout n1`, and then `run`.
For transactions, begin with `clients t1 t2`, and for a cluster with `stores 3`.
`help` lists all moves, and `quit` ends the game.
";

const COMMANDS: [(&str, &str); 6] = [
    ("moves", "lists the moves that are possible now"),
    ("undo", "takes back the last move"),
    ("reset", "takes back all moves"),
    ("again", "compiles your code, and replays the moves"),
    ("save FILE", "writes the moves to a script"),
    ("quit", "ends the game"),
];

struct Session<'a> {
    engine: &'a mut Engine,
    /// The script. A move that has failed stays its last line, so that it can be saved.
    lines: Vec<String>,
    last: Answer,
    /// The files that this session has written, and so may replace.
    saved: BTreeSet<String>,
}

/// Plays until the input ends. Returns false if the game ends with a failure.
pub fn run(engine: &mut Engine, script: &str) -> Result<bool> {
    let lines = script.lines().map(String::from).collect();
    let mut session = Session { engine, lines, last: Answer::default(), saved: BTreeSet::new() };
    if script.is_empty() {
        say(WELCOME);
    }
    session.replay()?;
    let mut editor = DefaultEditor::new()?;
    loop {
        say("\n");
        let line = match editor.readline("> ") {
            Ok(line) if !matches!(line.trim().to_lowercase().as_str(), "quit" | "exit") => line,
            Ok(_) | Err(ReadlineError::Eof) => return Ok(session.last.passes()),
            Err(ReadlineError::Interrupted) => continue,
            Err(e) => return Err(e).context("cannot read the next move"),
        };
        editor.add_history_entry(&line)?;
        // Pasted text may have several lines.
        if let Err(e) = line.lines().try_for_each(|line| session.handle(line.trim())) {
            say(&format!("{e:#}\n"));
        }
    }
}

impl Session<'_> {
    fn handle(&mut self, line: &str) -> Result<()> {
        let (verb, rest) = line.split_once(' ').unwrap_or((line, ""));
        match (verb.to_lowercase().as_str(), rest.trim()) {
            ("" | "show", "") => say(&self.last.played.board.to_string()),
            ("help" | "?", _) => {
                let moves =
                    self.last.played.board.help.iter().map(|(form, what)| (&**form, &**what));
                for (form, meaning) in moves.chain(COMMANDS) {
                    say(&format!("  {form:<29} {meaning}\n"));
                }
            }
            ("moves", "") => say(&explain::possible(&self.last.played.board)),
            ("undo", "") => {
                let last =
                    self.last.played.steps.last().context("there is no move to take back")?;
                say(&format!("took back: {}\n", last.text));
                self.lines.truncate(last.line - 1);
                self.last = self.ask(&[])?;
                say(&self.last.played.board.to_string());
            }
            ("reset", "") => {
                let puzzle = self.engine.judge.iter().map(|judge| &judge.puzzle);
                self.lines = puzzle.flat_map(|it| it.opening.lines()).map(String::from).collect();
                self.replay()?;
            }
            ("again", "") => self.engine.reload().and_then(|()| self.replay())?,
            ("save", file) => self.save(file.trim_matches(['"', '\'']))?,
            _ => self.make(line)?,
        }
        Ok(())
    }

    fn ask(&mut self, more: &[String]) -> Result<Answer> {
        self.engine.play(Request::new(&[&self.lines, more].concat().join("\n")))
    }

    fn replay(&mut self) -> Result<()> {
        let answer = self.ask(&[])?;
        say(&format!("{}{}", answer.played, explain::stop(self.engine, &answer)));
        self.last = answer;
        Ok(())
    }

    fn make(&mut self, line: &str) -> Result<()> {
        ensure!(
            self.last.played.stop.is_none() || self.last.played.steps.is_empty(),
            "the last move has failed. Type `undo` or `save FILE`, or change your code and type `again`"
        );
        let answer = self.ask(&[line.into()])?;
        // A puzzle goes on after its verdict, which is not repeated at each move.
        let news = |Answer { played, .. }: &Answer| (played.broken.len(), played.harm.is_some());
        let is_old = answer.verdict.is_some()
            && answer.played.stop.is_none()
            && news(&answer) == news(&self.last);
        let explanation = if is_old { String::new() } else { explain::stop(self.engine, &answer) };
        if answer.played.stop.as_ref().is_none_or(|stop| stop.cause != Cause::Wrong) {
            if let Some(step) = answer.played.steps.get(self.last.played.steps.len()) {
                say(&format!("{}\n{}", step.said, answer.played.board));
            }
            self.lines.push(line.into());
            self.last = answer;
        }
        say(&explanation);
        Ok(())
    }

    fn save(&mut self, file: &str) -> Result<()> {
        ensure!(!file.is_empty(), "name the file, as in `save election.play`");
        // A folder of scripts runs only the files with this extension.
        let file = if Path::new(file).extension().is_some() {
            file.into()
        } else {
            format!("{file}.play")
        };
        let path = Path::new(&file);
        ensure!(self.saved.contains(&file) || !path.exists(), "{file} exists; choose another name");
        path.parent()
            .map_or(Ok(()), fs::create_dir_all)
            .and_then(|()| fs::write(path, self.lines.join("\n") + "\n"))
            .with_context(|| format!("cannot write {file}"))?;
        say(&format!("saved {file}\n"));
        self.saved.insert(file);
        Ok(())
    }
}
