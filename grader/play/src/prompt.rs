//! The prompt: reads one move at a time, and shows the state after it.
//!
//! A [`Session`] is the lines that were typed so far. Each new move plays all of them again, and
//! prints only the last one's effects. So `undo` removes a line, `save` writes the lines, and
//! `again` plays them on new code. A refused move never becomes one of the lines.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use anyhow::{Context, Result, ensure};
use grader::cli::say;
use rustyline::DefaultEditor;
use rustyline::error::ReadlineError;
use sim::play::{Cause, Request};
use story::wire::Answer;

use crate::engine::Engine;
use crate::explain;

const WELCOME: &str = "Nothing happens here without a move. Try `timeout n1`, and then `run`.
For transactions, begin with `clients t1 t2`, and for a cluster with `stores 3`.
`help` lists all moves, and `quit` ends the game.
";

const WELCOME_TO_STAGE: &str = "This is the game of your stage. `moves` lists the moves that are \
possible now.\nFor Raft, begin with `timeout n1`. `help` lists all moves, and `quit` ends the game.
";

/// The form and the meaning of each line that is for the prompt, and not for the game.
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
    /// The result of those lines.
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
    } else if session.is_at_own_game() {
        say(WELCOME_TO_STAGE);
    }
    session.replay()?;
    let mut editor = DefaultEditor::new()?;
    loop {
        say("\n");
        let line = match editor.readline("> ") {
            Ok(line) if !is_quit(&line) => line,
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

fn is_quit(line: &str) -> bool {
    matches!(line.trim().to_lowercase().as_str(), "quit" | "exit")
}

fn is_refused(answer: &Answer) -> bool {
    answer.played.stop.as_ref().is_some_and(|stop| stop.cause == Cause::Wrong)
}

impl Session<'_> {
    fn handle(&mut self, line: &str) -> Result<()> {
        let (verb, rest) = line.split_once(' ').unwrap_or((line, ""));
        match (verb.to_lowercase().as_str(), rest.trim()) {
            ("" | "show", "") => self.show_board(),
            ("help" | "?", _) => self.show_help(),
            ("moves", "") => say(&explain::possible(&self.last.played.board)),
            ("undo", "") => self.undo()?,
            ("reset", "") => {
                self.lines = self.engine.opening().lines().map(String::from).collect();
                self.replay()?;
            }
            ("again", "") => {
                self.engine.reload()?;
                self.replay()?;
            }
            ("save", file) => self.save(file.trim_matches(['"', '\'']))?,
            _ if self.is_at_own_game() => self.make_first(line)?,
            _ => self.make(line)?,
        }
        Ok(())
    }

    /// Returns true if the only line is the one that opens the game of the student's stage.
    fn is_at_own_game(&self) -> bool {
        self.engine.judge.is_none() && self.lines == [self.engine.own_game()]
    }

    /// Makes the first move. If it does not fit the game of the stage, but begins another game, that
    /// game takes its place.
    fn make_first(&mut self, line: &str) -> Result<()> {
        let is_stuck = self.last.played.stop.is_some();
        if (is_stuck || is_refused(&self.play_with(Some(line))?))
            && !is_refused(&self.engine.play(Request::new(line))?)
        {
            self.lines.clear();
            self.last = Answer::default();
        }
        self.make(line)
    }

    fn show_board(&self) {
        say(&self.last.played.board.to_string());
    }

    fn show_help(&self) {
        let help = &self.last.played.board.help;
        let moves = help.iter().map(|(form, meaning)| (form.as_str(), meaning.as_str()));
        for (form, meaning) in moves.chain(COMMANDS) {
            say(&format!("  {form:<29} {meaning}\n"));
        }
    }

    fn undo(&mut self) -> Result<()> {
        let step = self.last.played.steps.last().context("there is no move to take back")?;
        say(&format!("took back: {}\n", step.text));
        self.lines.truncate(step.line - 1);
        self.last = self.play_with(None)?;
        self.show_board();
        Ok(())
    }

    /// Plays the lines, and perhaps one more. The session does not change.
    fn play_with(&mut self, new_line: Option<&str>) -> Result<Answer> {
        let lines: Vec<&str> = self.lines.iter().map(String::as_str).chain(new_line).collect();
        self.engine.play(Request::new(&lines.join("\n")))
    }

    /// Plays the lines, and prints all of their effects.
    fn replay(&mut self) -> Result<()> {
        self.last = self.play_with(None)?;
        say(&explain::transcript(self.engine, &self.last));
        Ok(())
    }

    fn make(&mut self, line: &str) -> Result<()> {
        let move_count = self.last.played.steps.len();
        // A stop before the first move may belong to another game than the one that is wanted.
        ensure!(
            self.last.played.stop.is_none() || move_count == 0,
            "the last move has failed. Type `undo` or `save FILE`, or change your code and type \
             `again`"
        );
        let answer = self.play_with(Some(line))?;
        let explanation = if self.repeats_verdict(&answer) {
            String::new()
        } else {
            explain::stop(self.engine, &answer)
        };
        if !is_refused(&answer) {
            // A line with only a comment adds no step.
            if let Some(step) = answer.played.steps.get(move_count) {
                say(&format!("{}\n{}", step.said, answer.played.board));
            }
            self.lines.push(line.into());
            self.last = answer;
        }
        say(&explanation);
        Ok(())
    }

    /// Returns true if a puzzle has no news. It goes on after its verdict, which is printed once.
    fn repeats_verdict(&self, answer: &Answer) -> bool {
        let old = &self.last.played;
        let new = &answer.played;
        answer.verdict.is_some()
            && new.stop.is_none()
            && new.broken.len() == old.broken.len()
            && new.harm.is_some() == old.harm.is_some()
    }

    fn save(&mut self, name: &str) -> Result<()> {
        ensure!(!name.is_empty(), "name the file, as in `save election.play`");
        let mut file = name.to_owned();
        // A folder of scripts runs only the files with this extension.
        if Path::new(name).extension().is_none() {
            file.push_str(".play");
        }
        let path = Path::new(&file);
        ensure!(self.saved.contains(&file) || !path.exists(), "{file} exists; choose another name");

        let cannot_write = || format!("cannot write {file}");
        if let Some(folder) = path.parent() {
            fs::create_dir_all(folder).with_context(cannot_write)?;
        }
        fs::write(path, self.lines.join("\n") + "\n").with_context(cannot_write)?;
        say(&format!("saved {file}\n"));
        self.saved.insert(file);
        Ok(())
    }
}
