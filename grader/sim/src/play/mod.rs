//! Runs that a person drives by hand: the engine of `cargo grade play`.
//!
//! A [`Script`] is a list of moves. A [`Game`] knows their meaning, and makes them in a suite's
//! world, under its monitors. [`replay`] turns a script into a [`Played`]: the effects of each
//! move, and the [`Board`] with the state and the possible next moves.
//!
//! Nothing is kept between two calls. A front end adds a line and asks again, and to undo a move,
//! it removes the line. So a student's state needs no `Clone`, and every state can be saved as
//! text.
//!
//! Only [`process`] touches files. The rest uses no thread, file or clock, so it also compiles for
//! a browser. For that reason it cannot end an endless loop. It announces each move to a [`Watch`],
//! and the calling process does the waiting.
//!
//! The page reads these types as JSON. `grader/play/src/typescript.rs` declares them for it.

mod board;
pub mod process;
mod refusal;
mod script;
mod text;

use serde::{Deserialize, Serialize};

use crate::failure::{Failure, Outcome};

pub use board::{Board, Cell, Panel, Row};
pub use refusal::Refusal;
pub use script::{Line, MAX_BYTES, MAX_MOVES, Script};

/// A world that accepts moves.
pub trait Game {
    /// Makes the move that these words describe, and returns its effects in words.
    ///
    /// # Errors
    /// The move cannot be made, and has changed nothing. Or the code under test has failed.
    fn play(&mut self, words: &[&str]) -> Result<String, Stop>;

    /// Returns the state. It does not call the code under test, which may have panicked.
    fn board(&self) -> Board;
}

/// Is told what a game is about to do.
pub trait Watch {
    /// A new run begins.
    fn begin(&mut self) {}
    /// This move comes next.
    fn next(&mut self, _text: &dyn std::fmt::Display) {}
}

impl Watch for () {}

/// The question to a game.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Request {
    /// The text of the script.
    pub script: String,
    /// The last stage of Raft that is written, such as `2aa`, and then each later stage that is:
    /// `2ca 3a`. Empty for all stages.
    pub stage: String,
    /// Records a trace for the viewer.
    pub trace: bool,
    /// The number of random walks to try after the script. The answer is the first one that fails.
    pub walks: u64,
    /// The seed of those walks.
    pub seed: u64,
    /// Continues after a broken rule, as a puzzle does.
    pub goes_on: bool,
}

impl Request {
    /// Creates the request to play a script.
    pub fn new(script: &str) -> Self {
        Request { script: script.to_owned(), ..Request::default() }
    }
}

/// The result of a script.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Played {
    /// The moves that were made, including one that has failed.
    pub steps: Vec<Step>,
    /// The state after them.
    pub board: Board,
    /// The reason why the script did not reach its end.
    pub stop: Option<Stop>,
    /// The events as JSON lines, if the request asked for them.
    pub trace: String,
    /// The first violation of each rule, if the script went on after them.
    #[serde(default)]
    pub broken: Vec<Stop>,
    /// The first wrong answer that a client got in such a script.
    #[serde(default)]
    pub harm: Option<Stop>,
}

/// One move of a script.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Step {
    /// The line, from 1.
    pub line: usize,
    /// The comments above the move.
    pub comments: Vec<String>,
    /// The words, in lower case, with one space between them.
    pub text: String,
    /// The effects of the move. For `show`, the board as text.
    pub said: String,
}

/// The reason why a script has stopped.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Stop {
    pub cause: Cause,
    /// The line of the move, or 0 if no move has begun.
    pub line: usize,
    /// The reason in one sentence.
    pub what: String,
    /// Details, such as the two facts of a broken rule.
    pub facts: Vec<String>,
    /// The kind of a refused move, if it has a remedy. It stays in the game's process.
    #[serde(skip)]
    pub refusal: Option<Refusal>,
}

/// The kinds of [`Stop`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Cause {
    /// The line is not a move, or the move is not possible now.
    Wrong,
    /// An `expect` line does not hold.
    Unexpected,
    /// The code under test has reached an unwritten hole.
    Unwritten,
    /// It has broken a rule.
    Broke,
    /// It has panicked, died or never returned.
    Crashed,
}

impl Stop {
    /// Creates a stop without facts. [`replay`] adds the line.
    pub fn new(cause: Cause, what: impl Into<String>) -> Self {
        Stop { cause, line: 0, what: what.into(), facts: Vec::new(), refusal: None }
    }

    /// Refuses a move.
    pub fn wrong(why: impl Into<String>) -> Self {
        Stop::new(Cause::Wrong, why)
    }

    /// Refuses a move for a reason that has a remedy.
    pub fn refused(refusal: Refusal, why: impl Into<String>) -> Self {
        Stop { refusal: Some(refusal), ..Stop::wrong(why) }
    }

    /// Refuses words that are not a move. `help` has the form of each move, and its meaning.
    pub fn unknown(words: &[&str], help: &[(&str, &str)]) -> Self {
        // The verb comes first, or after the name of a client.
        let verbs = &words[..words.len().min(2)];
        let has_verb = |form: &str| form.split(' ').any(|word| verbs.contains(&word));
        let forms = help.iter().filter(|(form, _)| has_verb(form));
        let facts = forms.map(|(form, meaning)| format!("`{form}`: {meaning}")).collect();
        let why = format!("`{}` is not a move", words.join(" "));
        Stop { facts, ..Stop::refused(Refusal::NotAMove, why) }
    }

    /// Checks an `expect` line about `subject`.
    pub fn unless_equal(subject: &str, expected: &str, seen: &str) -> Result<String, Self> {
        if expected == seen {
            return Ok(String::new());
        }
        let facts = vec![format!("expected: {expected}"), format!("seen:     {seen}")];
        Err(Stop { facts, ..Stop::new(Cause::Unexpected, format!("{subject} is not as expected")) })
    }
}

impl From<Failure> for Stop {
    fn from(failure: Failure) -> Self {
        match &failure {
            Failure::Panicked { message, .. } if failure.hole().is_some() => {
                Stop::new(Cause::Unwritten, message)
            }
            Failure::Broke { what, facts } => {
                Stop { facts: facts.to_vec(), ..Stop::new(Cause::Broke, what) }
            }
            _ => Stop::new(Cause::Crashed, failure.what()),
        }
    }
}

impl From<Stop> for Played {
    fn from(stop: Stop) -> Self {
        Played { stop: Some(stop), ..Played::default() }
    }
}

impl Played {
    /// Adds the trace of the run, which ends with the failure if there was one.
    #[must_use]
    pub fn with_trace(mut self, mut trace: crate::trace::Trace) -> Self {
        if let Some(stop) = self.stop.as_ref().filter(|stop| stop.cause != Cause::Wrong) {
            let failure = match &stop.facts[..] {
                [one, other] => Failure::broke(&stop.what, one, other),
                _ => Failure::Ended { how: stop.what.clone() },
            };
            trace.close(&failure, &[]);
        }
        self.trace = trace.json();
        self
    }
}

/// Starts a game and makes the moves of a script, up to the first one that stops it.
pub fn replay<G: Game>(
    script: &str,
    watch: &mut dyn Watch,
    start: impl FnOnce() -> Outcome<G>,
) -> Played {
    watch.begin();
    let script = match Script::parse(script) {
        Ok(script) => script,
        Err(stop) => return stop.into(),
    };
    let mut game = match start() {
        Ok(game) => game,
        Err(failure) => return Stop::from(failure).into(),
    };
    let mut played = Played::default();
    for mut step in script.steps {
        watch.next(&step.text);
        match make(&mut game, &step) {
            Ok(said) => step.said = said,
            Err(stop) => played.stop = Some(Stop { line: step.line, ..stop }),
        }
        played.steps.push(step);
        if played.stop.is_some() {
            break;
        }
    }
    Played { board: game.board(), ..played }
}

/// Makes one move, and returns its effects in words.
fn make(game: &mut impl Game, step: &Step) -> Result<String, Stop> {
    if step.is_show() {
        return Ok(game.board().to_string());
    }
    let words: Vec<&str> = step.text.split(' ').collect();
    game.play(&words)
}
