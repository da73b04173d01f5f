//! The questions and answers that travel as JSON between the page, `grader/play` and `grader/live`.
//!
//! | question | answer |
//! |---|---|
//! | [`OutlineQuestion`] | [`Outline`](crate::script::Outline) |
//! | [`PlayQuestion`] | [`Answer`] |
//!
//! `grader/play/src/typescript.rs` declares these types for the page.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use sim::play::{Played, Request};

use crate::{Kind, meaning};

/// Asks what the lines of a script are, and which game it needs.
#[derive(Debug, Deserialize)]
#[cfg_attr(feature = "typescript", derive(ts_rs::TS))]
pub struct OutlineQuestion {
    /// The text of the script.
    pub outline: String,
}

/// Asks the reference to play a script.
#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(feature = "typescript", derive(ts_rs::TS))]
pub struct PlayQuestion {
    #[cfg_attr(feature = "typescript", ts(type = "Partial<Request>"))]
    pub request: Request,
    /// The puzzle whose rule the code lacks.
    pub puzzle: Option<Puzzle>,
    /// Plays a puzzle's script on the unchanged code, without a verdict.
    #[serde(default)]
    pub with_rule: bool,
}

/// One table of `grader/live/puzzles.toml`.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[cfg_attr(feature = "typescript", derive(ts_rs::TS))]
#[serde(deny_unknown_fields)]
pub struct Puzzle {
    pub name: String,
    /// The mistake of the zoo that removes the rule.
    pub bug: String,
    /// The script with which the prompt and the page begin.
    #[serde(default)]
    pub opening: String,
    pub rule: String,
    /// The task for the first star.
    pub goal: String,
    /// The task for the second star, which any wronged client earns. It is a text for the reader;
    /// the harm that a script has really done is in `Played::harm`.
    pub harm: String,
    /// A part of the monitor's text that means that the goal is reached.
    pub breaks: String,
    /// The lesson, for a reader who has won.
    pub explanation: String,
    /// The game that the opening chooses. It is not in the file.
    #[serde(default)]
    pub kind: Kind,
    /// The title and the text of each hint. They come from the book.
    #[serde(default)]
    pub hints: Vec<(String, String)>,
}

/// The result of a script. In JSON, it also has the fields of `Played`.
#[derive(Debug, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "typescript", derive(ts_rs::TS))]
pub struct Answer {
    #[serde(flatten)]
    #[cfg_attr(feature = "typescript", ts(skip))]
    pub played: Played,
    /// The line of the last move that had an effect, which the caption describes.
    pub caption_line: Option<usize>,
    /// The help for each move that the picture offers, by the move's text.
    #[serde(default)]
    pub meanings: BTreeMap<String, String>,
    /// The end of the text that a student's code has printed during the last move.
    #[serde(default)]
    pub printed: Vec<String>,
    /// Only a script that is played without a puzzle's rule has one.
    pub verdict: Option<Verdict>,
}

/// The result of a puzzle.
#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(feature = "typescript", derive(ts_rs::TS))]
pub struct Verdict {
    pub won: bool,
    /// 1 for the goal, 2 if a client is wronged, and otherwise 0.
    pub stars: u8,
    pub text: String,
    pub fork: Option<Fork>,
}

/// The first move of a winning script that goes differently with the rule.
#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(feature = "typescript", derive(ts_rs::TS))]
pub struct Fork {
    pub line: usize,
    /// The effects of that move and of the later ones, with the rule. They end at a move that is
    /// not possible there.
    pub with_rule: Vec<String>,
}

impl PlayQuestion {
    pub fn of_puzzle(request: Request, puzzle: Puzzle, with_rule: bool) -> Self {
        PlayQuestion { request, puzzle: Some(puzzle), with_rule }
    }
}

impl Answer {
    /// Adds what the page cannot know without reading moves. There is no output and no verdict.
    pub fn new(played: Played) -> Self {
        let last_move = played.steps.iter().rfind(|step| !step.said.is_empty() && !step.is_show());
        let caption_line = last_move.map(|step| step.line);
        let meanings = meaning::of_offers(&played.board);
        Answer { played, caption_line, meanings, printed: Vec::new(), verdict: None }
    }

    /// Returns true if the script has won its puzzle, or has no puzzle and has reached its end.
    pub fn passes(&self) -> bool {
        match &self.verdict {
            Some(verdict) => verdict.won,
            None => self.played.stop.is_none(),
        }
    }

    /// Returns the stars of the verdict, or 0 without a puzzle.
    pub fn stars(&self) -> u8 {
        self.verdict.as_ref().map_or(0, |verdict| verdict.stars)
    }
}

impl Verdict {
    pub fn solved(puzzle: &Puzzle, stars: u8, fork: Option<Fork>) -> Self {
        Verdict { won: true, stars, text: format!("Solved. {}", puzzle.explanation), fork }
    }

    /// `why` continues the sentence "Not solved:".
    pub fn unsolved(why: &str) -> Self {
        Verdict { won: false, stars: 0, text: format!("Not solved: {why}."), fork: None }
    }
}

impl Fork {
    pub fn new(line: usize, with_rule: Vec<String>) -> Self {
        Fork { line, with_rule }
    }
}
