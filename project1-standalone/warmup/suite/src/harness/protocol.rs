//! The messages between a judge and a notice board.

use serde::{Deserialize, Serialize};
use sim::seam::Protocol;

/// The protocol of stage 0.
pub struct NoticeBoard;

impl Protocol for NoticeBoard {
    type Input = Input;
    type Effect = Letter;
}

/// An input from the judge to the board.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub enum Input {
    /// Calls `Board::join`.
    Join(u64),
    /// Calls `Board::step` with `Request::Pin`.
    Pin {
        /// The client that asks.
        from: u64,
        name: String,
        text: String,
        /// The second at which the notice expires.
        until: u64,
    },
    /// Calls `Board::step` with `Request::Read`.
    Read {
        /// The client that asks.
        from: u64,
        name: String,
    },
    /// Calls `Board::step` with `Request::Remove`.
    Remove {
        /// The client that asks.
        from: u64,
        name: String,
    },
    /// Calls `Board::tick` with this second.
    Tick(u64),
    /// Calls `Board::take_outbox`. Only this input returns letters.
    TakeOutbox,
}

/// A letter from the outbox.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Letter {
    pub to: u64,
    /// The reply in the letter.
    pub content: Content,
}

/// The content of a letter: `warmup::Reply` as a plain value.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Content {
    /// Greets a client that has joined.
    Welcome,
    /// The notice is pinned.
    Pinned {
        /// True if the notice replaced another one.
        replaced: bool,
    },
    /// The text of the notice, or `None` if there is no notice of that name.
    Text(Option<String>),
    /// The text of the removed notice, or `None` if there was no notice of that name.
    Removed(Option<String>),
    /// A notice has expired.
    Expired { name: String },
}
