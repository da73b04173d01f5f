//! The moves that change the members or the leader, and the words for a configuration.
//!
//! They need the node of project 3, which a script asks for with `stage 3a`. Each node has its own
//! configuration: the one of the last change that *it* has applied. So after `add voter n4`, the
//! leader may count four voters while a follower still counts three.
//!
//! The game refuses only an order that it cannot give. One that makes no sense, such as the removal
//! of the last voter, reaches the leader, so that a player sees what the real code does with it.

use proto::eraftpb::{ConfChangeType, ConfState, Entry, EntryType};
use raft_harness::members::{self, Change};
use raft_harness::play::group::{Group, Obstacle};
use raft_harness::protocol::{Input, Role};
use sim::play::Refusal;
use story::Offer;

use crate::words;

/// The largest number of nodes, members or not.
const MAX_NODES: u64 = 5;

/// A request to a leader about one node.
#[derive(Clone, Copy)]
pub(crate) struct Order {
    pub verb: Verb,
    /// The node that is to be added, promoted, removed, or made the leader.
    pub id: u64,
}

/// The kinds of [`Order`].
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Verb {
    AddLearner,
    AddVoter,
    Promote,
    Remove,
    Transfer,
}

impl Verb {
    const ALL: [Verb; 5] =
        [Verb::AddLearner, Verb::AddVoter, Verb::Promote, Verb::Remove, Verb::Transfer];

    /// Reads the words before the node's name. They may end with `to`, as in `transfer to n2`.
    pub fn parse(words: &[&str]) -> Option<Self> {
        let text = words.strip_suffix(&["to"]).unwrap_or(words).join(" ");
        Verb::ALL.into_iter().find(|verb| verb.in_script() == text)
    }

    fn in_script(self) -> &'static str {
        match self {
            Verb::AddLearner => "add learner",
            Verb::AddVoter => "add voter",
            Verb::Promote => "promote",
            Verb::Remove => "remove",
            Verb::Transfer => "transfer",
        }
    }

    fn on_button(self) -> &'static str {
        match self {
            Verb::Transfer => "hand over to",
            _ => self.in_script(),
        }
    }
}

impl Order {
    /// Returns the input that gives this order to a node.
    pub fn input(self) -> Input {
        let change = match self.verb {
            Verb::AddLearner => members::add_learner(self.id),
            Verb::AddVoter | Verb::Promote => members::add(self.id),
            Verb::Remove => members::remove(self.id),
            Verb::Transfer => return Input::TransferLeader(self.id),
        };
        Change::One(change).proposed()
    }

    /// Says what a leader is asked to do.
    pub fn wish(self) -> String {
        let id = self.id;
        match self.verb {
            Verb::AddLearner => format!("add n{id} as a learner"),
            Verb::AddVoter => format!("add n{id} as a voter"),
            Verb::Promote => format!("make n{id} a voter"),
            Verb::Remove => format!("remove n{id}"),
            Verb::Transfer => format!("hand over to n{id}"),
        }
    }

    /// Returns the reason why the game cannot give this order. The leader itself judges the rest.
    pub fn obstacle(self, group: &Group<'_>, leader: u64) -> Option<Obstacle> {
        let leads = group.statuses.get(&leader).is_some_and(|status| status.role == Role::Leader);
        if !leads {
            let why = format!("n{leader} is not a leader");
            return Some(Obstacle::of_kind(Refusal::NotLeader, why));
        }
        let id = self.id;
        let adds = matches!(self.verb, Verb::AddLearner | Verb::AddVoter);
        if adds && id > MAX_NODES {
            return Some(Obstacle::new(format!("a game has at most {MAX_NODES} nodes")));
        }
        // The nodes are numbered without gaps, so only one new node can start.
        let new = group.nodes.len() as u64 + 1;
        if group.nodes.contains_key(&id) || (adds && id == new) {
            return None;
        }
        Some(Obstacle::new(format!("there is no n{id}; `add learner` starts n{new}")))
    }

    /// Returns true if the order would change something for a leader with these members.
    fn makes_sense(self, conf: &ConfState, leader: u64) -> bool {
        let id = self.id;
        match self.verb {
            Verb::AddLearner | Verb::AddVoter => !members::has(conf, id),
            Verb::Promote => conf.learners.contains(&id),
            Verb::Remove => members::has(conf, id) && conf.voters != [id],
            Verb::Transfer => conf.voters.contains(&id) && id != leader,
        }
    }
}

/// Returns the orders that make sense for a leader. Any other node has none.
pub(crate) fn offers(group: &Group<'_>, leader: u64) -> Vec<Offer> {
    let conf = group.nodes[&leader].conf();
    let mut offers = Vec::new();
    for verb in Verb::ALL {
        for id in 1..=MAX_NODES {
            let order = Order { verb, id };
            if order.makes_sense(conf, leader) && order.obstacle(group, leader).is_none() {
                let text = format!("{} n{id} at n{leader}", verb.in_script());
                let label = format!("{} n{id}", verb.on_button());
                offers.push(Offer::new(text, label));
            }
        }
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

/// Names the change of an entry that has a [`label`]: `add n4`, `learner n4` or `remove n2`.
pub(crate) fn label_in_words(entry: &Entry) -> String {
    let Ok(Change::One(change)) = Change::of(entry) else { return "new members".into() };
    let verb = match change.change_type() {
        ConfChangeType::AddNode => "add",
        ConfChangeType::AddLearnerNode => "learner",
        ConfChangeType::RemoveNode => "remove",
    };
    format!("{verb} n{}", change.node_id)
}

/// Lists the members in a few characters. Learners are in brackets: `1 2 3 (4)`.
pub(crate) fn short(conf: &ConfState) -> String {
    let voters = conf.voters.iter().map(u64::to_string);
    let learners = conf.learners.iter().map(|id| format!("({id})"));
    let members: Vec<String> = voters.chain(learners).collect();
    members.join(" ")
}

/// Says that a node has new members, if it has.
pub(crate) fn change(before: &ConfState, after: &ConfState) -> Option<String> {
    if before == after {
        return None;
    }
    let learners = match after.learners[..] {
        [] => String::new(),
        [id] => format!(", with the learner n{id}"),
        _ => format!(", with the learners {}", words::nodes(&after.learners)),
    };
    Some(format!("now counts {} as voters{learners}", words::nodes(&after.voters)))
}
