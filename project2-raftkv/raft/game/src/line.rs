//! Reads a line of a script.
//!
//! The engine has the words for nodes, disks and messages. This game adds those of [`HELP`]. The
//! engine reads first, so `n1 read` is its move, and `ann get` is a request of the client `ann`.
//!
//! Reading decides only what a line means. Whether the move is possible is for [`crate::scene`].

use raft_harness::play::group::Group;
use raft_harness::play::moves::{self, Move};

use crate::clients::{Clients, Wish};
use crate::members::{Order, Verb};

/// The form and the meaning of each move that this game adds. The book has the same table.
const HELP: &[(&str, &str)] = &[
    ("heal NODE [NODE]", "the links of a node work again, or one link does"),
    ("prevote", "at the start: a node asks whether it could win before it campaigns (stage 2X)"),
    (
        "checkquorum",
        "at the start: a leader steps down after two heartbeats without a majority of answers \
         (stage 2X)",
    ),
    ("stage 3a", "at the start: uses your node of stage 3A, which has the next five moves"),
    (
        "add learner NODE [at NODE]",
        "asks a leader, by default the newest, for a member without a vote; a new node starts",
    ),
    ("add voter NODE [at NODE]", "the same for a member that votes at once"),
    ("promote NODE [at NODE]", "asks it to make a learner a voter"),
    ("remove NODE [at NODE]", "asks it to remove a member; that node keeps running"),
    ("transfer NODE [at NODE]", "asks it to hand over the leadership to this voter"),
    ("NAME put VALUE [at NODE]", "this client writes a value, by default at the newest leader"),
    ("NAME get [at NODE]", "it reads the value"),
    ("NAME buy SEAT [at NODE]", "it asks for a seat, which it gets only if the seat is free"),
    ("NAME give up", "it stops waiting, so the outcome of its request is unknown"),
    ("NAME retry [at NODE]", "it gives up, and sends the same request again"),
    (
        "expect NAME ANSWER",
        "checks its last request: waiting, acknowledged, taken, refused, unknown, \
         or the value that it has read",
    ),
];

/// The meaning of a line. Where `at` is `None`, the line is for the newest leader.
pub(crate) enum Line<'w> {
    /// A move of the engine.
    Move(Move),
    /// An `expect` about the nodes, which the engine reads and checks.
    ExpectOfNodes,
    /// An `expect` about the last answer to a client.
    ExpectAnswer {
        client: &'w str,
        answer: &'w str,
    },
    Enable(Feature),
    /// All links of a node work again, or the link to `other` does.
    Heal {
        id: u64,
        other: Option<u64>,
    },
    Order {
        order: Order,
        at: Option<u64>,
    },
    Ask {
        client: &'w str,
        wish: Wish,
        at: Option<u64>,
    },
    Retry {
        client: &'w str,
        at: Option<u64>,
    },
    GiveUp {
        client: &'w str,
    },
}

/// A setting for which the engine has no word.
#[derive(Clone, Copy)]
pub(crate) enum Feature {
    PreVote,
    CheckQuorum,
    /// The node of stage 3A, which can change its members.
    Members,
}

/// Returns the form and the meaning of all moves, beginning with those of the engine.
pub(crate) fn help() -> Vec<(&'static str, &'static str)> {
    [moves::HELP, HELP].concat()
}

impl<'w> Line<'w> {
    /// Returns `None` if the words mean nothing among these nodes and clients.
    pub fn parse(words: &[&'w str], group: &Group<'_>, clients: &Clients) -> Option<Self> {
        if let Some(next) = Move::parse(words) {
            return Some(Line::Move(next));
        }
        let node = |word: &str| moves::node(word).filter(|id| group.nodes.contains_key(id));
        match *words {
            ["expect", client, answer] if is_client(client, clients) => {
                Some(Line::ExpectAnswer { client, answer })
            }
            ["expect", ..] => Some(Line::ExpectOfNodes),
            ["prevote"] => Some(Line::Enable(Feature::PreVote)),
            ["checkquorum"] => Some(Line::Enable(Feature::CheckQuorum)),
            ["stage", "3a"] => Some(Line::Enable(Feature::Members)),
            ["heal", id] => Some(Line::Heal { id: node(id)?, other: None }),
            ["heal", id, other] => Some(Line::Heal { id: node(id)?, other: Some(node(other)?) }),
            [ref request @ .., "at", id] if !request.is_empty() => {
                Line::request(request, Some(node(id)?))
            }
            _ => Line::request(words, None),
        }
    }

    /// Reads an order or a client's request, without its `at NODE`.
    fn request(words: &[&'w str], at: Option<u64>) -> Option<Self> {
        if let [verb @ .., id] = words
            && let Some(verb) = Verb::parse(verb)
            && let Some(id) = moves::node(id)
        {
            return Some(Line::Order { order: Order { verb, id }, at });
        }
        let (&client, request) = words.split_first()?;
        if moves::node(client).is_some() {
            return None;
        }
        let wish = match *request {
            ["put", value] => Wish::Put(value.into()),
            ["get"] => Wish::Get,
            ["buy", seat] | ["buy", "seat", seat] => Wish::Buy(seat.into()),
            ["retry"] => return Some(Line::Retry { client, at }),
            ["give" | "gives", "up"] => return Some(Line::GiveUp { client }),
            _ => return None,
        };
        Some(Line::Ask { client, wish, at })
    }
}

/// Returns true if the word after `expect` names a client. The engine's words keep their meaning,
/// even if a client has the same name.
fn is_client(word: &str, clients: &Clients) -> bool {
    let is_engine_word = word == "leader" || Move::parse(&[word, "n1"]).is_some();
    !is_engine_word && clients.last_of(word).is_some()
}
