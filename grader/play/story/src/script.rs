//! Says what a script is, without playing it: its game, and the turns that a reader steps through.
//!
//! The page never reads a script. It asks for an [`Outline`], which needs none of the code under
//! test. So a reader can step through a script that stops, or whose code does not compile.
//!
//! A turn is one move, with the comments before it and the settings and checks after it. Turn 0 is
//! the opening, which has no move. So the number of a turn is also the number of moves that are
//! made:
//!
//! ```text
//! nodes 5                  turn 0
//! # n1 asks for votes.     turn 1
//! timeout n1               turn 1
//! show                     turn 1
//! run                      turn 2
//! ```

use serde::{Deserialize, Serialize};
use sim::play::{Line, Script};

/// The first words of the lines that set up a game. Stepping does not stop at them.
const SETTINGS: [&str; 9] =
    ["stage", "nodes", "log", "large", "prevote", "checkquorum", "stores", "clients", "data"];

/// The first words of the lines that only look at a game. Stepping does not stop at them.
const CHECKS: [&str; 2] = ["show", "expect"];

/// The games, by the code that they need.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "typescript", derive(ts_rs::TS))]
#[serde(rename_all = "lowercase")]
pub enum Kind {
    #[default]
    Raft,
    /// Raft with the node of project 3.
    Members,
    Cluster,
    Transactions,
}

/// The structure of a script.
#[derive(Debug, Serialize)]
#[cfg_attr(feature = "typescript", derive(ts_rs::TS))]
pub struct Outline {
    pub kind: Kind,
    /// If true, the book must ask its second module to play the script.
    pub needs_project_3: bool,
    /// At least the opening. Together, their texts are the script.
    pub turns: Vec<Passage>,
}

/// The lines of one turn.
#[derive(Debug, Default, Serialize)]
#[cfg_attr(feature = "typescript", derive(ts_rs::TS))]
pub struct Passage {
    /// The lines as they were written. Each ends with `\n`, so a move can be appended.
    pub text: String,
    /// The words of the move. The opening has none.
    pub words: String,
    /// All comments as one text, without their `#`.
    pub comment: String,
    /// The number of the last line, from 1, or 0 for an empty opening.
    pub last_line: usize,
}

impl Kind {
    /// Returns the game of a script. One that does not parse is about Raft, which refuses it.
    pub fn of(script: &str) -> Self {
        let script = Script::parse(script).unwrap_or_default();
        if script.is_about_transactions() {
            Kind::Transactions
        } else if script.steps.first().is_some_and(|step| step.verb() == "stores") {
            Kind::Cluster
        } else if script.steps.iter().any(|step| step.text == "stage 3a") {
            Kind::Members
        } else {
            Kind::Raft
        }
    }

    /// Returns true if the game runs on the code of project 3.
    pub fn needs_project_3(self) -> bool {
        matches!(self, Kind::Members | Kind::Cluster)
    }
}

impl Outline {
    /// Outlines any text, also one that is beyond the limits of a script.
    pub fn of(script: &str) -> Self {
        let mut turns = Vec::new();
        let mut current = Passage::default();
        // Comments belong to the words after them, so lines wait here until their turn is known.
        let mut waiting = Vec::new();
        for line in Line::all(script) {
            if is_move(&line) {
                turns.push(current);
                current = Passage { words: line.words.join(" "), ..Passage::default() };
            }
            let has_words = !line.words.is_empty();
            waiting.push(line);
            if has_words {
                current.append(std::mem::take(&mut waiting));
            }
        }
        current.append(waiting);
        turns.push(current);

        let kind = Kind::of(script);
        Outline { kind, needs_project_3: kind.needs_project_3(), turns }
    }
}

impl Passage {
    fn append(&mut self, lines: Vec<Line>) {
        for line in lines {
            self.text.extend([&line.text, "\n"]);
            self.last_line = line.number;
            if let Some(comment) = &line.comment {
                let space = if self.comment.is_empty() { "" } else { " " };
                self.comment.extend([space, comment]);
            }
        }
    }
}

/// Returns true for a line that begins a turn. That includes words that the game will refuse.
fn is_move(line: &Line) -> bool {
    let Some(verb) = line.words.first() else { return false };
    !SETTINGS.contains(&verb.as_str()) && !CHECKS.contains(&verb.as_str())
}

/// Returns the beginning of a script.
pub fn first_lines(script: &str, count: usize) -> String {
    let lines = Line::all(script).into_iter().take(count);
    lines.map(|line| line.text).collect::<Vec<_>>().join("\n")
}

/// Raises each `stage` line of project 2 to its last stage. All lines keep their numbers.
pub fn without_stages(script: &str) -> String {
    // The game must still see the reason to refuse it.
    let Ok(parsed) = Script::parse(script) else { return script.to_owned() };
    let mut lines: Vec<String> = Line::all(script).into_iter().map(|line| line.text).collect();
    for step in parsed.steps {
        if matches!(step.text.as_str(), "stage 2aa" | "stage 2ab" | "stage 2ac") {
            lines[step.line - 1] = "stage 2ca".into();
        }
    }
    lines.join("\n")
}
