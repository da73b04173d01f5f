//! Plays scripts on the reference, and judges the puzzles of the chapter "Break it".
//!
//! [`answer`] is the whole interface. The book calls it as WebAssembly, and `cargo grade play
//! --puzzle` as a program, so both give the same verdict.
//!
//! `grader/play` builds this crate in a scratch copy of the course. Only that copy has the
//! puzzles' mistakes, each behind a switch.

mod exports;
mod switch;

#[allow(dead_code, reason = "a game needs only one of the subjects")]
#[path = "../../../project2-raftkv/raft/tests/adapters/mod.rs"]
mod project2;
#[allow(dead_code, reason = "a game needs only one of the subjects")]
#[path = "../../../project4-txn/tests/adapters"]
mod project4 {
    mod elsewhere;
    pub mod subject;
    mod time;
    mod tricky;
}

use serde::{Deserialize, Serialize};
use sim::link::InProcess;
use sim::play::{Cause, Played, Request, Script};

#[derive(Deserialize)]
struct Question {
    request: Request,
    puzzle: Option<Puzzle>,
}

/// The parts of a puzzle that decide. `puzzles.toml` describes them.
#[derive(Deserialize)]
struct Puzzle {
    bug: String,
    breaks: String,
    explanation: String,
}

#[derive(Serialize)]
struct Answer {
    #[serde(flatten)]
    played: Played,
    verdict: Option<Verdict>,
}

#[derive(Serialize)]
struct Verdict {
    won: bool,
    text: String,
}

/// Plays the script of a question. The question and the answer are JSON.
///
/// # Panics
/// The question is malformed, or this build lacks the puzzle's mistake.
pub fn answer(question: &[u8]) -> Vec<u8> {
    let Question { request, puzzle } = serde_json::from_slice(question).expect("a question");
    let played = play(&request, puzzle.as_ref().map(|puzzle| &*puzzle.bug));
    let verdict = puzzle.map(|puzzle| puzzle.judge(&request, &played));
    serde_json::to_vec(&Answer { played, verdict }).expect("an answer is plain data")
}

fn play(request: &Request, bug: Option<&str>) -> Played {
    switch::select(bug);
    if Script::parse(&request.script).is_ok_and(|script| script.is_about_transactions()) {
        let store = InProcess(project4::subject::Store::default);
        txn_suite::harness::play::play(&store, request, &mut ())
    } else {
        let node = InProcess(project2::subject::Node::default);
        raft_suite::harness::play::play(&node, request, &mut ())
    }
}

impl Puzzle {
    /// A script wins if it reaches the goal without the rule, and does not with it.
    fn judge(&self, request: &Request, without_rule: &Played) -> Verdict {
        let reaches_goal = |played: &Played| {
            let broken = played.stop.as_ref().filter(|stop| stop.cause == Cause::Broke);
            broken.is_some_and(|stop| stop.what.contains(&self.breaks))
        };
        let why = match without_rule.stop.as_ref().map(|stop| stop.cause) {
            None => "no promise is broken yet",
            Some(Cause::Wrong | Cause::Unexpected) => "the script stops before the goal",
            _ if !reaches_goal(without_rule) => "something broke, but the goal is different",
            _ if reaches_goal(&play(request, None)) => "the same happens with the rule",
            _ => return Verdict { won: true, text: format!("Solved. {}", self.explanation) },
        };
        Verdict { won: false, text: format!("Not solved: {why}.") }
    }
}
