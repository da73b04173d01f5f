//! The state machines that answer the clients.
//!
//! The state is one value and any number of seats. Each node has its own copy, made from the
//! entries that *it* has applied. So if two nodes apply different entries, their clients get
//! different answers.
//!
//! A machine is simply the list of those entries. After `x`, `#7:ann`, `y` and `#7:bob`, the value
//! is `y`, because the last write wins. Seat 7 is Ann's, because the first buyer wins.

use std::collections::BTreeMap;
use std::fmt::{self, Display};

use proto::eraftpb::{Entry, EntryType};
use raft_harness::play::group::Group;

use crate::witness::Snapshot;

/// Begins the entry of a purchase. No value contains it, because it begins a comment in a script.
const SEAT_START: char = '#';

/// Stands between the seat and its buyer. A seat that contains it is refused.
pub(super) const SEAT_END: char = ':';

/// The content of a client's entry. [`Display`] gives the entry's data, which a terminal shows.
#[derive(PartialEq, Eq)]
pub(crate) enum Command {
    Put(String),
    Buy { seat: String, buyer: String },
}

/// An entry that a node has applied.
#[derive(Clone)]
struct Applied {
    term: u64,
    /// It is empty for a new leader's entry, and for a change of members.
    data: Vec<u8>,
}

/// The entries that one node has applied, or has got in a snapshot, by their index.
#[derive(Default)]
pub(super) struct Machine {
    entries: BTreeMap<u64, Applied>,
}

/// The machines of all nodes.
#[derive(Default)]
pub(super) struct Machines {
    by_node: BTreeMap<u64, Machine>,
}

impl Command {
    /// Reads the data of an entry. Returns `None` if no client has written it.
    pub fn decode(data: &[u8]) -> Option<Self> {
        if data.is_empty() {
            return None;
        }
        let text = String::from_utf8_lossy(data);
        let Some(purchase) = text.strip_prefix(SEAT_START) else {
            return Some(Command::Put(text.into()));
        };
        let (seat, buyer) = purchase.split_once(SEAT_END)?;
        Some(Command::Buy { seat: seat.into(), buyer: buyer.into() })
    }
}

impl Display for Command {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Command::Put(value) => f.write_str(value),
            Command::Buy { seat, buyer } => write!(f, "{SEAT_START}{seat}{SEAT_END}{buyer}"),
        }
    }
}

impl Machine {
    /// Returns the value after the entry at `index`.
    pub fn value(&self, index: u64) -> Option<String> {
        self.commands(index).rev().find_map(|command| match command {
            Command::Put(value) => Some(value),
            Command::Buy { .. } => None,
        })
    }

    /// Returns the owner of a seat after the entry at `index`.
    pub fn owner(&self, wanted: &str, index: u64) -> Option<String> {
        self.commands(index).find_map(|command| match command {
            Command::Buy { seat, buyer } if seat == wanted => Some(buyer),
            _ => None,
        })
    }

    /// Returns true if the node has applied the entry with this index and term.
    pub fn has(&self, index: u64, term: u64) -> bool {
        self.entries.get(&index).is_some_and(|applied| applied.term == term)
    }

    fn commands(&self, last: u64) -> impl DoubleEndedIterator<Item = Command> {
        self.entries.range(..=last).filter_map(|(_, applied)| Command::decode(&applied.data))
    }

    /// Applies the entries at the end of `executed` that are new to this machine.
    fn catch_up(&mut self, executed: &[Entry]) {
        let known = self.entries.last_key_value().map_or(0, |(index, _)| *index);
        for entry in executed.iter().rev().take_while(|entry| entry.index > known) {
            let is_normal = entry.entry_type() == EntryType::EntryNormal;
            let data = if is_normal { entry.data.to_vec() } else { Vec::new() };
            self.entries.insert(entry.index, Applied { term: entry.term, data });
        }
    }
}

impl Machines {
    /// Returns the machine of a node, unless the game has never seen it run.
    pub fn of(&self, id: u64) -> Option<&Machine> {
        self.by_node.get(&id)
    }

    /// Follows a crash. Only the part of the state that is in the node's snapshot survives.
    pub fn crash(&mut self, group: &Group<'_>, id: u64) {
        let (kept, _) = group.nodes[&id].disk.durable().truncated;
        self.by_node.entry(id).or_default().entries.retain(|index, _| *index <= kept);
    }

    /// Applies what the running nodes have applied since the last call.
    pub fn catch_up(&mut self, group: &Group<'_>) {
        for (id, node) in &group.nodes {
            if node.is_up() {
                self.by_node.entry(*id).or_default().catch_up(&node.executed);
            }
        }
    }

    /// Copies the sender's state to the receiver. The engine's snapshots carry no real state.
    pub fn install(&mut self, snapshot: &Snapshot) {
        let mut state = Vec::new();
        if let Some(sender) = self.by_node.get(&snapshot.from) {
            let included = sender.entries.range(..=snapshot.index);
            state.extend(included.map(|(index, applied)| (*index, applied.clone())));
        }
        self.by_node.entry(snapshot.to).or_default().entries.extend(state);
    }
}

#[cfg(test)]
mod tests {
    use super::{Applied, Machine};
    use crate::clients::Wish;

    fn buy(seat: &str) -> Wish {
        Wish::Buy(seat.into())
    }

    #[test]
    fn a_purchase_is_refused_or_takes_only_its_own_seat() {
        let seats = ["1", "12", "12:", "12:30", ":12"];
        let sellable: Vec<&str> =
            seats.into_iter().filter(|seat| buy(seat).obstacle().is_none()).collect();
        assert_eq!(sellable, ["1", "12"]);

        for sold in sellable {
            // Unlike a seat, a buyer may have a colon.
            let command = buy(sold).command("30:ann").unwrap();
            let mut machine = Machine::default();
            machine.entries.insert(1, Applied { term: 1, data: command.to_string().into_bytes() });
            for seat in seats {
                let owner = (seat == sold).then_some("30:ann");
                assert_eq!(machine.owner(seat, 1).as_deref(), owner, "{seat} after {sold}");
            }
        }
    }
}
