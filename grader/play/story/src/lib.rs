//! Turns the moves of a game into sentences, for a terminal and a page.
//!
//! [`sim::play`] runs a script and stops at the first broken rule. A [`Scene`] is a game that says
//! more: each move returns a [`Turn`], with its effects in plain words, the rules that it has
//! broken, and the client that it has wronged. [`replay`] decides what ends the script, so a puzzle
//! can go on where a test must stop.
//!
//! A scene never looks into the code under test, and so works for any design. It follows one rule:
//! **a reason is given only if the observed state confirms it.** If the state contradicts a rule,
//! the sentence says "although". Otherwise it says only what has happened.
//!
//! The page, its server and the book's modules also share this crate. [`wire`] has the data that
//! they exchange, and [`script`] tells them what the lines of a script are.

mod meaning;
pub mod script;
mod teller;
pub mod tour;
#[cfg(feature = "typescript")]
pub mod typescript;
pub mod wire;

use serde::{Deserialize, Serialize};
use sim::play::{Board, Refusal, Stop};

pub use script::Kind;
pub use teller::replay;

/// The maximum number of items in a [`list`].
const MAX_LISTED: usize = 5;

/// A game that explains its moves.
pub trait Scene {
    /// Makes the move that these words describe.
    ///
    /// # Errors
    /// The move cannot be made, or an `expect` line does not hold. Nothing has changed.
    fn make(&mut self, words: &[&str]) -> Result<Turn, Stop>;

    /// Returns the state, whose picture is a JSON object. It does not call the code under test.
    fn board(&self) -> Board;

    /// Returns the way to make a refused move possible, if this game has one.
    fn remedy(&self, _refusal: Refusal) -> Option<&'static str> {
        None
    }
}

/// The effects of a move. A line that only sets up or checks the game has none.
#[derive(Debug, Clone, Default)]
pub struct Turn {
    /// The message or the answer in the compact notation, or empty.
    pub notation: String,
    /// What has happened, and why. The first sentence is the most important one.
    pub sentences: Vec<String>,
    /// The rules that the code has broken.
    pub broken: Vec<Stop>,
    /// The wrong answer that a client has got.
    pub harm: Option<Stop>,
    /// The reason why the move did not finish, such as a panic.
    pub failure: Option<Stop>,
}

/// A move on a button.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[cfg_attr(feature = "typescript", derive(ts_rs::TS))]
pub struct Offer {
    /// The line of the script.
    pub text: String,
    /// The words on the button, which need not name the selected thing.
    pub label: String,
}

impl Offer {
    pub fn new(text: impl Into<String>, label: impl Into<String>) -> Self {
        Offer { text: text.into(), label: label.into() }
    }
}

/// Joins words: `a`, `a and b`, `a, b and c`. Of more than five, it counts the rest.
pub fn list(words: impl IntoIterator<Item = impl Into<String>>) -> String {
    let mut words: Vec<String> = words.into_iter().map(Into::into).collect();
    if words.len() > MAX_LISTED {
        let more = words.split_off(MAX_LISTED - 1).len();
        words.push(format!("{more} more"));
    }
    let last = words.pop().unwrap_or_default();
    if words.is_empty() { last } else { format!("{} and {last}", words.join(", ")) }
}
