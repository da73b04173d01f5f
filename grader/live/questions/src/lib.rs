//! Seeded questions for `cargo grade exam`, and for the practice at the end of the book's chapters.
//!
//! A [`Kind`] draws a situation, and lets the reference or a checker answer it. Its own code only
//! puts the reason into words. Each kind keeps three rules:
//!
//! - **One defensible answer.** A situation is discarded if correct designs could differ in it.
//! - **No usual answer.** A kind first draws the case that it wants, and then discards situations
//!   until one is that case. Otherwise the common cases would make guessing pay.
//! - **A similar size**, so that the sheets of an exam take the same time.
//!
//! [`raft`] has the questions about votes, logs and members, [`history`] the one about
//! linearizability, and [`regions`] the one about epochs. [`versions`] and [`rules`] are about
//! transactions.
//!
//! Like the crate above, this is a program and a WebAssembly module. `grader/play` builds it in the
//! scratch copy with the puzzles' mistakes, which [`rules`] needs. `grader/viewer/play/question.js`
//! draws a [`Question`].

#[path = "../../src/exports.rs"]
mod exports;
mod history;
mod raft;
mod regions;
mod rules;
#[path = "../../src/switch.rs"]
mod switch;
mod versions;

#[allow(dead_code, reason = "a question needs only some of the subjects")]
#[path = "../../../../project3-multiraft/tests/adapters"]
mod project3 {
    pub mod member;
    #[path = "../../../project2-raftkv/raft/tests/adapters/whole.rs"]
    mod whole;
}
#[allow(dead_code, reason = "a question needs only some of the subjects")]
#[path = "../../../../project4-txn/tests/adapters"]
mod project4 {
    mod elsewhere;
    pub mod subject;
    mod time;
    mod tricky;
}

use raft_suite::harness::protocol::RaftNode;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use sim::failure::Outcome;
use sim::link::{InProcess, Launch};
use sim::rng::Rng;

/// A kind of question.
pub struct Kind {
    /// The stage whose chapters teach it.
    pub stage: &'static str,
    pub title: &'static str,
    /// Draws one situation. Returns `None` to discard it.
    attempt: fn(&mut Dice<'_>) -> Outcome<Option<Question>>,
}

/// All kinds, in the order of the book.
pub const KINDS: [Kind; 10] = [
    Kind { stage: "2aa", title: "The next election", attempt: raft::election },
    Kind { stage: "2ab", title: "An append", attempt: raft::append },
    Kind { stage: "2ab", title: "Entries in danger", attempt: raft::losses },
    Kind { stage: "2b", title: "A history", attempt: history::hidden_read },
    Kind { stage: "3a", title: "Who counts", attempt: raft::members },
    Kind { stage: "3b", title: "Old maps", attempt: regions::headers },
    Kind { stage: "4b", title: "Reads", attempt: versions::reads },
    Kind { stage: "4b", title: "Prewrites", attempt: versions::prewrites },
    Kind { stage: "4c", title: "A lock in the way", attempt: versions::lock },
    Kind { stage: "4c", title: "A missing rule", attempt: rules::missing },
];

/// The most situations for one question. The rarest case needs a few hundred.
const ATTEMPTS: usize = 100_000;

/// A situation, and what is asked about it. Only the parts' `answer` and `reasons` give anything away.
#[derive(Debug, PartialEq, Serialize)]
#[non_exhaustive]
pub struct Question {
    pub title: &'static str,
    pub text: String,
    /// One of the forms of `Figure` in `grader/viewer/play/types.js`.
    pub figure: Value,
    pub parts: Vec<Part>,
}

/// One thing to answer.
#[derive(Debug, PartialEq, Serialize)]
#[non_exhaustive]
pub struct Part {
    pub ask: String,
    /// Empty if the answer is written: one number, or several.
    pub choices: Vec<String>,
    /// True if several choices may be right. At least one is.
    pub is_set: bool,
    /// The right choices, or the numbers.
    pub answer: Vec<String>,
    pub reasons: Vec<String>,
}

/// The randomness of one question, and the Raft that answers.
struct Dice<'a> {
    rng: Rng,
    /// The same number for all attempts.
    case: usize,
    raft: &'a dyn Launch<RaftNode>,
}

impl Kind {
    /// Draws a question. The nodes that `raft` starts answer those about Raft.
    ///
    /// # Panics
    /// The code that answers is faulty, or this build lacks the puzzles' mistakes.
    pub fn draw(&self, seed: u64, raft: &dyn Launch<RaftNode>) -> Question {
        let mut rng = Rng::fork(seed, self.title);
        // Each kind's number of cases divides this.
        let mut dice = Dice { case: rng.below(60), rng, raft };
        let found = (0..ATTEMPTS).find_map(|_| (self.attempt)(&mut dice).expect(self.title));
        Question { title: self.title, ..found.expect(self.title) }
    }
}

impl Question {
    fn new(text: impl Into<String>, figure: Value, parts: impl Into<Vec<Part>>) -> Self {
        Question { title: "", text: text.into(), figure, parts: parts.into() }
    }
}

impl Part {
    /// Creates a part with one right choice.
    fn one(ask: impl Into<String>, choices: &[impl AsRef<str>], answer: &str, why: String) -> Self {
        let choices =
            choices.iter().map(|choice| (choice.as_ref().into(), choice.as_ref() == answer));
        let part = Part { is_set: false, ..Part::set(ask, choices.collect(), vec![why]) };
        assert_eq!(part.answer, [answer], "the answer is one of {:?}", part.choices);
        part
    }

    /// Creates a part from its choices, each with true if it is right.
    fn set(ask: impl Into<String>, all: Vec<(String, bool)>, reasons: Vec<String>) -> Self {
        let answer = all.iter().filter(|one| one.1).map(|one| one.0.clone()).collect();
        let choices = all.into_iter().map(|one| one.0).collect();
        Part { ask: ask.into(), choices, is_set: true, answer, reasons }
    }

    fn numbers(ask: &str, numbers: &[u64], why: String) -> Self {
        let answer = numbers.iter().map(u64::to_string).collect();
        Part { ask: ask.into(), choices: Vec::new(), is_set: false, answer, reasons: vec![why] }
    }
}

impl Dice<'_> {
    /// Returns a number from `low` to `high`, both included.
    fn between(&mut self, low: usize, high: usize) -> usize {
        low + self.rng.below(high - low + 1)
    }

    /// Returns at most `count` of the items, in a random order.
    fn some<T>(&mut self, count: usize, items: impl IntoIterator<Item = T>) -> Vec<T> {
        let mut rest: Vec<T> = items.into_iter().collect();
        (0..count.min(rest.len())).map(|_| rest.swap_remove(self.rng.below(rest.len()))).collect()
    }
}

/// Returns the reference's Raft, with its changes of members.
pub fn reference_raft() -> impl Launch<RaftNode> {
    InProcess(project3::member::Member::default)
}

/// Draws the questions of a sheet. The order and the list of questions are JSON.
///
/// # Panics
/// The order is malformed; see also [`Kind::draw`].
pub fn answer(order: &[u8]) -> Vec<u8> {
    #[derive(Deserialize)]
    struct Order {
        /// No stage means all of them.
        stages: Vec<String>,
        seed: u64,
        /// The number of questions of each kind.
        each: usize,
    }
    let Order { stages, seed, each } = serde_json::from_slice(order).expect("an order");
    let (raft, mut questions) = (reference_raft(), Vec::new());
    let is_wanted = |kind: &&Kind| stages.is_empty() || stages.iter().any(|one| one == kind.stage);
    for kind in KINDS.iter().filter(is_wanted) {
        let mut seeds = Rng::new(seed);
        questions.extend((0..each).map(|_| kind.draw(seeds.next_u64(), &raft)));
    }
    serde_json::to_vec(&questions).expect("a question is plain data")
}
