//! The tours of the book's front page, which are the files in `docs/tours`.
//!
//! A tour is a game in steps. Each step makes a few moves, and says one thing about them:
//!
//! ```toml
//! [[step]]
//! begin = "nodes 3"          # optional: starts a new game with these lines
//! moves = "timeout n1"       # optional: continues the game
//! show = ["votes"]           # optional: parts of the board that appear now, and stay
//! hide = ["timers"]          # optional: parts that the tour no longer needs
//! say = "n1 asks the others for their *vote*."
//! ```
//!
//! The stars mark the step's new word. The names of a board's parts are in the story of the file
//! that draws it. The page does not add up the steps: each [`TourStep`] has its whole script and
//! all of its parts. `grader/viewer/play/tour.js` draws them, from the pictures that
//! `cargo grade book --stills` has recorded.
//!
//! A file in `docs/tours/zh` has only the Chinese `title`, and for each step its Chinese `say`.
//! Beside that, `en` repeats the English `say`. If no `en` equals a step's English text, the
//! Chinese page shows that text.

use serde::{Deserialize, Serialize};

/// The names of the tours' files, in the order of the front page.
pub const TOURS: [&str; 3] = ["raft", "regions", "transactions"];

/// A tour, in the form that the page gets.
#[derive(Debug, Clone, Serialize)]
#[cfg_attr(feature = "typescript", derive(ts_rs::TS))]
pub struct Tour {
    /// One of [`TOURS`].
    pub name: String,
    pub title: String,
    /// The puzzle to which the last step leads.
    pub puzzle: String,
    pub steps: Vec<TourStep>,
}

/// One picture of a tour, with its text.
#[derive(Debug, Clone, Default, Serialize)]
#[cfg_attr(feature = "typescript", derive(ts_rs::TS))]
pub struct TourStep {
    /// The text. Its new word, if it has one, stands between two stars.
    pub say: String,
    /// All lines from the last `begin` up to this step's moves.
    pub script: String,
    /// The parts of the board that are drawn.
    pub parts: Vec<String>,
}

/// A tour, in the form that its author writes.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct TourFile {
    title: String,
    puzzle: String,
    step: Vec<WrittenStep>,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct WrittenStep {
    begin: Option<String>,
    #[serde(default)]
    moves: String,
    #[serde(default)]
    show: Vec<String>,
    #[serde(default)]
    hide: Vec<String>,
    say: String,
}

impl TourFile {
    /// Gives each step the moves and the parts of the steps before it.
    pub fn into_tour(self, name: &str) -> Tour {
        let mut steps = Vec::new();
        let mut current = TourStep::default();
        for written in self.step {
            if let Some(opening) = &written.begin {
                current.script = whole_lines(opening);
            }
            current.script.push_str(&whole_lines(&written.moves));
            current.parts.retain(|part| !written.hide.contains(part));
            current.parts.extend(written.show);
            current.say = written.say;
            steps.push(current.clone());
        }
        Tour { name: name.into(), title: self.title, puzzle: self.puzzle, steps }
    }
}

/// Ends each line with a line break, so that more lines can follow.
fn whole_lines(text: &str) -> String {
    text.lines().flat_map(|line| [line, "\n"]).collect()
}
