//! The moves that change the members or the leader, and the words for a configuration.
//!
//! They need the node of project 3, which a script asks for with `stage 3a`. Each node has its own
//! configuration: the one of the last change that *it* has applied.

use proto::eraftpb::{ConfChangeType, ConfState, Entry, EntryType};
use raft_suite::harness::members::{self, Change};
use raft_suite::harness::play::group::Group;
use raft_suite::harness::protocol::{Input, Role};
use story::{Offer, list};

/// The largest number of nodes, members or not.
const MAX_NODES: u64 = 5;

/// A request to a leader about one node.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Order {
    AddLearner,
    AddVoter,
    Promote,
    Remove,
    Transfer,
}

/// Each order, its words in a script, and its words on a button. The node's name follows both.
const ORDERS: [(Order, &str, &str); 5] = [
    (Order::AddLearner, "add learner", "add learner"),
    (Order::AddVoter, "add voter", "add voter"),
    (Order::Promote, "promote", "promote"),
    (Order::Remove, "remove", "remove"),
    (Order::Transfer, "transfer", "hand over to"),
];

impl Order {
    pub fn parse(words: &[&str]) -> Option<Self> {
        let words = words.join(" ");
        let words = words.strip_suffix(" to").unwrap_or(&words);
        ORDERS.iter().find(|(_, own, _)| *own == words).map(|(order, ..)| *order)
    }

    pub fn input(self, id: u64) -> Input {
        let change = match self {
            Order::AddLearner => members::add_learner(id),
            Order::AddVoter | Order::Promote => members::add(id),
            Order::Remove => members::remove(id),
            Order::Transfer => return Input::TransferLeader(id),
        };
        Change::One(change).proposed()
    }

    /// Says what a leader is asked to do.
    pub fn wish(self, id: u64) -> String {
        match self {
            Order::AddLearner => format!("add n{id} as a learner"),
            Order::AddVoter => format!("add n{id} as a voter"),
            Order::Promote => format!("make n{id} a voter"),
            Order::Remove => format!("remove n{id}"),
            Order::Transfer => format!("hand over to n{id}"),
        }
    }

    /// Returns the reason why the game cannot give this order. The leader itself judges the rest.
    pub fn obstacle(self, group: &Group<'_>, leader: u64, id: u64) -> Option<String> {
        let (count, adds) =
            (group.nodes.len() as u64, matches!(self, Order::AddLearner | Order::AddVoter));
        if group.statuses.get(&leader).is_none_or(|status| status.role != Role::Leader) {
            Some(format!("n{leader} is not a leader"))
        } else if adds && id > MAX_NODES {
            Some(format!("a game has at most {MAX_NODES} nodes"))
        } else if id == 0 || id > count + u64::from(adds) {
            Some(format!("there is no n{id}; `add learner` starts n{}", count + 1))
        } else {
            None
        }
    }
}

/// Returns the orders that make sense for a leader's configuration.
pub(crate) fn offers(group: &Group<'_>, leader: u64) -> Vec<Offer> {
    let (conf, mut offers) = (group.nodes[&leader].conf(), Vec::new());
    for (order, words, label) in ORDERS {
        let fits = |id: &u64| match order {
            Order::AddLearner | Order::AddVoter => !members::has(conf, *id),
            Order::Promote => conf.learners.contains(id),
            Order::Remove => members::has(conf, *id) && conf.voters != [*id],
            Order::Transfer => conf.voters.contains(id) && *id != leader,
        };
        let ids =
            (1..=MAX_NODES).filter(fits).filter(|id| order.obstacle(group, leader, *id).is_none());
        offers.extend(
            ids.map(|id| {
                Offer::new(format!("{words} n{id} at n{leader}"), format!("{label} n{id}"))
            }),
        );
    }
    offers
}

/// Names a change in a log: `+n4`, `+(n4)` for a learner, or `-n2`. Other entries have no name.
pub(crate) fn label(entry: &Entry) -> Option<String> {
    if entry.entry_type() == EntryType::EntryNormal {
        return None;
    }
    let Ok(Change::One(change)) = Change::of(entry) else { return Some("change".into()) };
    Some(match change.change_type() {
        ConfChangeType::AddNode => format!("+n{}", change.node_id),
        ConfChangeType::AddLearnerNode => format!("+(n{})", change.node_id),
        ConfChangeType::RemoveNode => format!("-n{}", change.node_id),
    })
}

/// Lists the members in a few characters. Learners are in brackets: `1 2 3 (4)`.
pub(crate) fn short(conf: &ConfState) -> String {
    let learners = conf.learners.iter().map(|id| format!("({id})"));
    conf.voters.iter().map(u64::to_string).chain(learners).collect::<Vec<_>>().join(" ")
}

/// Says that a node has new members, if it has.
pub(crate) fn change(before: &ConfState, after: &ConfState) -> Option<String> {
    let names = |ids: &[u64]| list(ids.iter().map(|id| format!("n{id}")));
    let learners = match after.learners[..] {
        [] => String::new(),
        [id] => format!(", with the learner n{id}"),
        _ => format!(", with the learners {}", names(&after.learners)),
    };
    (before != after).then(|| format!("now counts {} as voters{learners}", names(&after.voters)))
}
