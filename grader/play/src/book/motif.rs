//! Says which board a still shows, and computes the hash by which an outdated still is noticed.
//!
//! `grader/oracle/tests/book/stills.rs` includes this file, so that it checks the same hash.

use std::collections::BTreeMap;

use serde_json::Value;
use sim::play::{Board, Line};
use story::script::Outline;
use story::tour::Tour;

/// The folder of the records. Each is named like its still.
pub const RECORDS: &str = "docs/stills";

/// The folder of the images.
pub const IMAGES: &str = "docs/src/img/stills";

/// The subject of a still.
pub struct Motif {
    /// The name of the still's files, without their extensions.
    pub name: String,
    /// The whole script.
    pub script: String,
    /// The number of moves that are made.
    pub at: usize,
    /// The parts of the board that a tour shows. An example shows all.
    pub parts: Option<Vec<String>>,
    /// The script of each step of a tour. An example has none.
    pub steps: Vec<String>,
}

/// Returns the name of a tour's still.
pub fn still_of(tour: &Tour) -> String {
    format!("tour-{}", tour.name)
}

impl Motif {
    /// Chooses the move before the script's first `show` line, or else its last move.
    pub fn of_example(name: &str, script: &str) -> Self {
        let turns = Outline::of(script).turns;
        let has_show = |text: &str| Line::all(text).iter().any(|line| line.words == ["show"]);
        let at = turns.iter().position(|turn| has_show(&turn.text)).unwrap_or(turns.len() - 1);
        Motif { name: name.into(), script: script.into(), at, parts: None, steps: Vec::new() }
    }

    /// Chooses the tour's first step.
    pub fn of_tour(tour: &Tour) -> Self {
        let step = tour.steps.first().cloned().unwrap_or_default();
        let at = Outline::of(&step.script).turns.len() - 1;
        let steps = tour.steps.iter().map(|step| step.script.clone()).collect();
        Motif { name: still_of(tour), script: step.script, at, parts: Some(step.parts), steps }
    }

    /// Returns the picture of each step, by its script. `play` returns the board after a script.
    pub fn pictures<E>(
        &self,
        play: impl Fn(&str) -> Result<Board, E>,
    ) -> Result<BTreeMap<String, Value>, E> {
        let mut pictures = BTreeMap::new();
        for script in &self.steps {
            let mut picture = play(script)?.picture;
            picture.sort_all_objects();
            pictures.insert(script.clone(), picture);
        }
        Ok(pictures)
    }

    /// Returns the opening and this number of moves, as the page sends them to a game.
    pub fn script_up_to(&self, moves: usize) -> String {
        let turns = Outline::of(&self.script).turns;
        turns.into_iter().take(moves + 1).map(|turn| turn.text).collect()
    }

    /// Returns the hash of this motif and of its board's data.
    pub fn hash(&self, board: &Board) -> String {
        let mut data = serde_json::json!([self.script, self.parts, board]);
        // The order of the keys would otherwise depend on a feature of `serde_json`.
        data.sort_all_objects();
        format!("{:08x}", crc32fast::hash(data.to_string().as_bytes()))
    }
}
