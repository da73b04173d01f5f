//! Keeps a cluster between two calls, so that a page need not replay it for each move.
//!
//! A world cannot be copied or taken back. So the memory has the result and the board of each move that
//! it has made, and the world after the last one. A script that is a part of those moves costs nothing, a
//! longer one costs its new moves, and any other starts a new world. The answer is always that of
//! [`play`](crate::play).

use std::cell::RefCell;

use sim::failure::Outcome;
use sim::harness::Run;
use sim::play::{Board, Played, Request, Script, Stop};
use story::{Kind, Scene, Turn};

use crate::scene::Game;
use crate::stores::Watcher;

struct Memory {
    game: Game<'static, 'static>,
    /// All that has chosen the code: the written stages, a line `stage 3b`, and the variant.
    opening: (String, bool, Option<String>),
    moves: Vec<(String, Turn, Board)>,
}

thread_local! {
    static MEMORIES: RefCell<[Option<Memory>; 2]> = const { RefCell::new([None, None]) };
}

/// A walk along the remembered moves, which adds to them at their end.
struct Walk<'m> {
    memory: &'m mut Memory,
    at: usize,
}

/// Works like [`play`](crate::play), for a caller that asks again and again. A puzzle names the
/// `variant` of the code that is switched on, which gets a second memory. Each new world leaks a few
/// hundred bytes.
pub fn play_remembering(request: &Request, variant: Option<&str>) -> Played {
    if request.trace || Kind::of(&request.script) != Kind::Cluster {
        return crate::play(request, &mut ());
    }
    let steps = Script::parse(&request.script).unwrap_or_default().steps;
    let opening = (
        request.stage.clone(),
        steps.get(1).is_some_and(|step| step.text == "stage 3b"),
        variant.map(String::from),
    );
    let fits = |memory: &Memory| {
        let lines = steps.iter().filter(|step| step.text != "show");
        memory.opening == opening
            && lines.zip(&memory.moves).all(|(step, (text, ..))| step.text == *text)
    };
    MEMORIES.with_borrow_mut(|memories| {
        let memory = &mut memories[usize::from(variant.is_some())];
        let start = || -> Outcome<Walk> {
            let memory = { memory };
            let kept = memory.take().filter(fits);
            let new = || -> Outcome<Memory> {
                let watcher: &Watcher = Box::leak(Box::default());
                let game =
                    Game::new(Box::leak(Box::new(Run::new(1, "play", watcher))), watcher, request)?;
                Ok(Memory { game, opening: opening.clone(), moves: Vec::new() })
            };
            Ok(Walk { memory: memory.insert(kept.map_or_else(new, Ok)?), at: 0 })
        };
        story::replay(request, &mut (), start)
    })
}

impl Scene for Walk<'_> {
    fn make(&mut self, words: &[&str]) -> Result<Turn, Stop> {
        let Memory { game, moves, .. } = self.memory;
        if self.at == moves.len() {
            let turn = game.make(words)?;
            moves.push((words.join(" "), turn, game.board()));
        }
        self.at += 1;
        Ok(moves[self.at - 1].1.clone())
    }

    fn board(&self) -> Board {
        let last = self.at.checked_sub(1).map(|at| &self.memory.moves[at]);
        last.map_or_else(|| self.memory.game.board(), |(.., board)| board.clone())
    }
}

impl Drop for Memory {
    fn drop(&mut self) {
        // The leaked watcher would keep these alive.
        self.game.stores.take();
    }
}
