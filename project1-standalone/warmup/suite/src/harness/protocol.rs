//! The messages between a judge and a notice board.

use std::fmt;

use serde::{Deserialize, Serialize};
use sim::seam::Protocol;

/// The protocol of stage 0.
pub struct NoticeBoard;

impl Protocol for NoticeBoard {
    type Input = Input;
    type Effect = Letter;

    fn describe(input: &Input) -> String {
        match input {
            Input::Join(client) => format!("join({client})"),
            Input::Pin { name, text, until, .. } => {
                format!("Pin {name:?} with the text {text:?}, until second {until}")
            }
            Input::Read { name, .. } => format!("Read {name:?}"),
            Input::Remove { name, .. } => format!("Remove {name:?}"),
            Input::Tick(second) => format!("tick({second})"),
            Input::TakeOutbox => "take_outbox()".into(),
        }
    }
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

impl fmt::Display for Content {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Content::Welcome => f.write_str("Welcome"),
            Content::Pinned { replaced } => write!(f, "Pinned (replaced={replaced})"),
            Content::Text(Some(text)) => write!(f, "Text {text:?}"),
            Content::Text(None) => f.write_str("Text (none)"),
            Content::Removed(Some(text)) => write!(f, "Removed {text:?}"),
            Content::Removed(None) => f.write_str("Removed (none)"),
            Content::Expired { name } => write!(f, "Expired {name:?}"),
        }
    }
}
