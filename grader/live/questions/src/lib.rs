//! Seeded questions for `cargo grade exam`, and for the practice at the end of the book's chapters.
//!
//! A [`Kind`] draws a situation, and lets the reference or a checker answer it. Its own code only
//! puts the reason into words. Each kind keeps four rules:
//!
//! - **One defensible answer.** A situation is discarded if correct designs could differ in it,
//!   or if TiKV answers differently.
//! - **No usual answer.** A kind first draws the case that it wants, and then discards situations
//!   until one is that case. Otherwise the common cases would make guessing pay.
//! - **The same traps on all sheets.** An exam draws each case once. The case says which of the
//!   usual [`beliefs`] fail, but leaves the answer to the sheet's own seed.
//! - **A similar size**, so that the sheets of an exam take the same time.
//!
//! # Example: from a seed to a question
//!
//! [`Kind::draw`] turns the seed into [`Dice`], which fix the case. For "The next election", that
//! may be "a node is down, and a tie decides". It then calls the kind's function `attempt`, which
//! makes up some logs. Most attempts end in another case, and return `None`. In the first one that
//! fits, real nodes hold the elections, and it returns a [`Question`], with a text, a
//! [`figure`], and the [`Part`]s to answer. `grader/viewer/play/question.js` draws it.
//!
//! # Where things are
//!
//! Each kind has one file, with its `attempt`, its `CASES` and its `BELIEFS`.
//! [`raft`] has the kinds about votes, logs and members, [`history`] the one about linearizability,
//! [`regions`] the one about epochs, and [`transactions`] the rest.
//!
//! Like the crate above, this is a program and a WebAssembly module. `grader/play` builds it in the
//! scratch copy with the puzzles' mistakes, which [`transactions::rules`] needs.

mod beliefs;
mod dice;
#[path = "../../src/exports.rs"]
mod exports;
mod figure;
mod history;
mod question;
mod raft;
mod regions;
#[path = "../../src/switch.rs"]
mod switch;
mod transactions;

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
    mod other_regions;
    pub mod subject;
    mod time;
    mod tricky;
}

use raft_harness::protocol::RaftNode;
use serde::Deserialize;
use sim::failure::Outcome;
use sim::link::{InProcess, Launch};
use sim::rng::Rng;

pub use beliefs::Guess;
use dice::{CASE_NUMBERS, Dice};
pub use question::{Part, Question};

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
    Kind { stage: "2aa", title: "The next election", attempt: raft::election::attempt },
    Kind { stage: "2ab", title: "An append", attempt: raft::append::attempt },
    Kind { stage: "2ab", title: "Entries in danger", attempt: raft::losses::attempt },
    Kind { stage: "2b", title: "A history", attempt: history::attempt },
    Kind { stage: "3a", title: "Who counts", attempt: raft::members::attempt },
    Kind { stage: "3b", title: "Old maps", attempt: regions::attempt },
    Kind { stage: "4b", title: "Reads", attempt: transactions::reads::attempt },
    Kind { stage: "4b", title: "Prewrites", attempt: transactions::prewrites::attempt },
    Kind { stage: "4c", title: "A lock in the way", attempt: transactions::lock::attempt },
    Kind { stage: "4c", title: "A missing rule", attempt: transactions::rules::attempt },
];

/// The most situations for one question. The rarest case needs a few thousand.
const ATTEMPTS: usize = 100_000;

/// The request for the questions of one sheet.
#[derive(Deserialize)]
struct Order {
    /// No stage means all of them.
    stages: Vec<String>,
    /// Chooses the cases, for all sheets of an exam. Without it, `seed` does.
    exam_seed: Option<u64>,
    seed: u64,
    /// The number of questions of each kind.
    each: usize,
}

impl Kind {
    /// Draws a question. The nodes that `raft` starts answer those about Raft.
    ///
    /// # Panics
    /// The code that answers is faulty, or this build lacks the puzzles' mistakes.
    pub fn draw(&self, seed: u64, raft: &dyn Launch<RaftNode>) -> Question {
        self.draw_case(self.first_case(seed), seed, raft)
    }

    /// Returns the number of the case with which an exam begins this kind.
    fn first_case(&self, exam_seed: u64) -> usize {
        Rng::fork(exam_seed, &format!("the case of {}", self.title)).below(CASE_NUMBERS)
    }

    fn draw_case(&self, case_number: usize, seed: u64, raft: &dyn Launch<RaftNode>) -> Question {
        // The title keeps two kinds with the same seed from drawing the same logs.
        let mut dice = Dice::new(Rng::fork(seed, self.title), case_number, raft);
        for _ in 0..ATTEMPTS {
            if let Some(question) = (self.attempt)(&mut dice).expect(self.title) {
                return Question { title: self.title, ..question };
            }
        }
        panic!("\"{}\" has discarded all {ATTEMPTS} situations", self.title);
    }
}

impl Order {
    fn wants(&self, kind: &Kind) -> bool {
        self.stages.is_empty() || self.stages.iter().any(|stage| stage == kind.stage)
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
    let order: Order = serde_json::from_slice(order).expect("an order");
    let raft = reference_raft();
    let mut questions = Vec::new();
    for kind in KINDS.iter().filter(|kind| order.wants(kind)) {
        // Each kind starts anew, so its questions do not depend on the other stages of the sheet.
        let mut seeds = Rng::new(order.seed);
        // Several questions of one kind step through its cases, so that they set other traps.
        let first = kind.first_case(order.exam_seed.unwrap_or(order.seed));
        for case_number in first..first + order.each {
            questions.push(kind.draw_case(case_number, seeds.next_u64(), &raft));
        }
    }
    serde_json::to_vec(&questions).expect("a question is plain data")
}
