//! The state of a game, in a form that a front end can draw without knowing the game.

use serde::{Deserialize, Serialize};

/// The maximum number of rows in a panel.
const MAX_ROWS: usize = 60;

/// The state, and the moves that are possible in it.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Board {
    pub panels: Vec<Panel>,
    /// The moves that belong to no row.
    pub moves: Vec<String>,
    /// The form of each move of the game, and its meaning.
    pub help: Vec<(String, String)>,
    /// The same state for the page. Each game has its own form.
    #[serde(default)]
    pub picture: serde_json::Value,
}

/// A list with a title, such as the nodes or a column family.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Panel {
    pub title: String,
    pub rows: Vec<Row>,
}

/// A node, a message, a client or a row of the storage.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Row {
    pub text: String,
    /// The name of a colour in the viewer's palette, such as `leader` or `vote`, or empty.
    pub colour: String,
    /// The end of a node's log. The logs of one panel begin at the same index.
    pub log: Vec<Cell>,
    /// The moves that concern this row.
    pub moves: Vec<String>,
}

/// An entry of a log.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Cell {
    pub index: u64,
    /// The term, or 0 if a snapshot has replaced the entry.
    pub term: u64,
    /// The proposed value, or empty.
    pub value: String,
    /// True if this node knows that the entry is committed.
    pub committed: bool,
    /// True if the entry would survive a crash.
    pub durable: bool,
}

impl Board {
    /// Creates a board without panels.
    pub fn new(moves: Vec<String>, help: &[(&str, &str)]) -> Self {
        let help = help.iter().chain(&[("show", "prints the state in the middle of a script")]);
        let help = help.map(|&(form, meaning)| (form.into(), meaning.into())).collect();
        Board { moves, help, ..Board::default() }
    }

    /// Adds a panel. Of a long list, it shows the beginning.
    #[must_use]
    pub fn panel(mut self, title: &str, mut all: impl Iterator<Item = Row>) -> Self {
        let mut rows: Vec<Row> = all.by_ref().take(MAX_ROWS).collect();
        if all.next().is_some() {
            rows.push(Row::new("and more".into(), "", Vec::new()));
        }
        self.panels.push(Panel { title: title.into(), rows });
        self
    }

    /// Returns the possible moves. Where a move takes a key or a value, it has an example.
    pub fn possible(&self) -> impl Iterator<Item = &String> {
        let rows = self.panels.iter().flat_map(|panel| &panel.rows);
        rows.flat_map(|row| &row.moves).chain(&self.moves)
    }
}

impl Row {
    /// Creates a row without a log.
    pub fn new(text: String, colour: &str, moves: Vec<String>) -> Self {
        Row { text, colour: colour.into(), log: Vec::new(), moves }
    }
}
