//! One request of a client to one node, and the words for it.

use raft_harness::play::group::Obstacle;
use sim::history::{Op, OpResult};

use super::machines::{Command, SEAT_END};

/// The key of the one value, for the checker. Each seat has a key of its own.
const VALUE_KEY: &[u8] = b"value";

/// The request of a client.
#[derive(Clone, PartialEq, Eq)]
pub(crate) enum Wish {
    /// Writes this value.
    Put(String),
    /// Reads the value.
    Get,
    /// Asks for this seat.
    Buy(String),
}

/// The end of an attempt.
#[derive(Clone, PartialEq, Eq)]
pub(crate) enum Outcome {
    Waiting,
    Acknowledged,
    /// A read has returned this value, or has found none.
    Value(Option<String>),
    /// The seat belongs to this client.
    Taken(String),
    /// The request has certainly had no effect.
    Refused,
    /// The request may take effect at any time, or never.
    Unknown,
}

/// One request to one node. A retry is a new attempt.
pub(crate) struct Attempt {
    /// The client's name in the script.
    pub name: String,
    pub wish: Wish,
    pub node: u64,
    pub outcome: Outcome,
    /// The number of the move at which it began.
    pub began: u64,
    /// The number of the move at which it ended, unless it still waits.
    pub ended: Option<u64>,
    /// True if it is one of the operations that contradict each other.
    pub is_wronged: bool,
    /// The number of the first attempt of the same request.
    pub(super) first: usize,
    /// It is `None` unless the node has accepted the request.
    pub(super) receipt: Option<Receipt>,
}

/// The facts by which a client recognizes its answer.
#[derive(Clone, Copy)]
pub(super) enum Receipt {
    /// The node has added an entry with this index and term.
    Write { index: u64, term: u64 },
    /// The read has this place in the engine's list of reads. The node has led this term.
    Read { place: usize, term: u64 },
}

impl Wish {
    /// Returns the reason why no entry could hold this wish.
    pub fn obstacle(&self) -> Option<Obstacle> {
        match self {
            Wish::Buy(seat) if seat.contains(SEAT_END) => {
                Some(Obstacle::new("the name of a seat cannot contain a colon"))
            }
            _ => None,
        }
    }

    /// Returns the content of the entry for a client's wish. A read needs no entry.
    pub fn command(&self, client: &str) -> Option<Command> {
        match self {
            Wish::Put(value) => Some(Command::Put(value.clone())),
            Wish::Buy(seat) => Some(Command::Buy { seat: seat.clone(), buyer: client.into() }),
            Wish::Get => None,
        }
    }

    /// Returns a client's wish for the checker. To buy a seat is to swap its owner if it has none.
    pub(super) fn op(&self, client: &str) -> Op {
        match self {
            Wish::Put(value) => Op::Put(VALUE_KEY.into(), value.as_bytes().into()),
            Wish::Get => Op::Get(VALUE_KEY.into()),
            Wish::Buy(seat) => {
                Op::Cas { key: format!("seat {seat}").into(), expected: None, new: client.into() }
            }
        }
    }
}

impl Attempt {
    /// Returns the client's name in a sentence: `Ann`.
    pub fn client(&self) -> String {
        capitalized(&self.name)
    }

    pub fn is_waiting(&self) -> bool {
        self.outcome == Outcome::Waiting
    }

    /// Names the request: `write x`.
    pub fn request(&self) -> String {
        match &self.wish {
            Wish::Put(value) => format!("write {value}"),
            Wish::Get => "read".into(),
            Wish::Buy(seat) => format!("buy seat {seat}"),
        }
    }

    /// Returns the outcome in one word, as `expect` has it.
    pub fn answer(&self) -> String {
        let word = match &self.outcome {
            Outcome::Waiting => "waiting",
            Outcome::Acknowledged => "acknowledged",
            Outcome::Value(value) => value.as_deref().unwrap_or("nothing"),
            Outcome::Taken(_) => "taken",
            Outcome::Refused => "refused",
            Outcome::Unknown => "unknown",
        };
        word.into()
    }

    /// Returns the node's answer, as the client hears it: `seat 7 is yours`.
    pub fn reply(&self) -> Option<String> {
        Some(match (&self.outcome, &self.wish) {
            (Outcome::Waiting | Outcome::Unknown, _) => return None,
            (Outcome::Acknowledged, Wish::Buy(seat)) => format!("seat {seat} is yours"),
            (Outcome::Acknowledged, Wish::Put(value)) => format!("{value} is written"),
            (Outcome::Taken(_), Wish::Buy(seat)) => format!("seat {seat} is taken"),
            (Outcome::Value(_), _) => format!("read: {}", self.answer()),
            _ => self.answer(),
        })
    }

    /// Describes the attempt in one line: `Ann, write x at n1: waiting`.
    pub fn line(&self) -> String {
        format!("{}, {} at n{}: {}", self.client(), self.request(), self.node, self.answer())
    }

    /// Says what the client has learned: `Ann gets seat 7`.
    pub(super) fn result(&self) -> String {
        let client = self.client();
        match (&self.outcome, &self.wish) {
            (Outcome::Value(_), _) => format!("{client} reads {}", self.answer()),
            (Outcome::Acknowledged, Wish::Buy(seat)) => format!("{client} gets seat {seat}"),
            (Outcome::Taken(owner), Wish::Buy(seat)) => {
                format!("{client} hears that seat {seat} belongs to {}", capitalized(owner))
            }
            (Outcome::Waiting, _) => format!("{} has no answer", self.subject()),
            (Outcome::Unknown, _) => format!("{} has an unknown outcome", self.subject()),
            _ => format!("{} is {}", self.subject(), self.answer()),
        }
    }

    /// Returns the same for the checker, if the request has certainly taken effect.
    pub(super) fn op_result(&self) -> Option<OpResult> {
        match (&self.outcome, &self.wish) {
            (Outcome::Acknowledged, Wish::Put(_)) => Some(OpResult::Written),
            (Outcome::Acknowledged, _) => Some(OpResult::Swapped { swapped: true, previous: None }),
            (Outcome::Taken(owner), _) => {
                Some(OpResult::Swapped { swapped: false, previous: Some(owner.as_bytes().into()) })
            }
            (Outcome::Value(value), _) => {
                Some(OpResult::Value(value.clone().map(String::into_bytes)))
            }
            (Outcome::Waiting | Outcome::Refused | Outcome::Unknown, _) => None,
        }
    }

    fn subject(&self) -> String {
        match &self.wish {
            Wish::Put(value) => format!("{}'s write of {value}", self.client()),
            Wish::Get => format!("{}'s read", self.client()),
            Wish::Buy(seat) => format!("{}'s order of seat {seat}", self.client()),
        }
    }
}

/// Returns a name as a sentence writes it.
pub(crate) fn capitalized(name: &str) -> String {
    let mut letters = name.chars();
    let Some(first) = letters.next() else { return String::new() };
    first.to_uppercase().chain(letters).collect()
}
