//! The kinds of entries that a replica applies: a command, and the region for which it was made.

use prost::Message as _;
use proto::raft_cmdpb::RaftCmdRequest;

use super::Place;
use crate::unit::messages::{
    delete, delete_range, made_for, mark, put, put_in, split, with_header,
};
use crate::unit::protocol::Entry;

/// The content of an entry. A put sets its key to the entry's index, so each one can be seen.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Command {
    /// No data.
    Empty,
    /// Sets `c`.
    Put,
    /// Sets `d`, and deletes `c`.
    PutAndDelete,
    /// Deletes the keys from `b` to `m`.
    DeleteRange,
    /// Sets `d`, and then a key in a column family that does not exist.
    HalfInvalid,
    /// Bytes that are not a request.
    Undecodable,
    /// An admin command.
    Split,
}

/// The header of a request, compared with the region at the time when its entry is applied.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Made {
    ForThisRegion,
    ForOlderRange,
    ForNewerRange,
    /// For the same range, with another id and other members.
    ForSameRange,
    WithoutEpoch,
    WithoutHeader,
}

/// A kind of entry.
#[derive(Debug, Clone, Copy)]
pub struct Kind {
    pub command: Command,
    pub made: Made,
}

/// The id and the epoch of the region that applies an entry.
#[derive(Debug, Clone, Copy)]
pub struct Target {
    pub region: u64,
    pub conf_ver: u64,
    pub version: u64,
}

impl Kind {
    /// Returns the command with a matching header.
    pub fn of(command: Command) -> Kind {
        Kind { command, made: Made::ForThisRegion }
    }

    /// Returns each command with a matching header.
    pub fn plain() -> Vec<Kind> {
        use Command::{DeleteRange, Empty, HalfInvalid, Put, PutAndDelete, Split, Undecodable};
        let commands = [Empty, Put, PutAndDelete, DeleteRange, HalfInvalid, Undecodable, Split];
        commands.map(Kind::of).into()
    }

    /// Returns these commands with each of the other headers.
    pub fn with_other_headers(commands: &[Command]) -> Vec<Kind> {
        use Made::{ForNewerRange, ForOlderRange, ForSameRange, WithoutEpoch, WithoutHeader};
        let headers = [ForOlderRange, ForNewerRange, ForSameRange, WithoutEpoch, WithoutHeader];
        commands.iter().flat_map(|&command| headers.map(|made| Kind { command, made })).collect()
    }

    /// Returns the result that the contract gives such an entry: "success", or the kind of its
    /// refusal.
    pub fn result(self) -> &'static str {
        match (self.command, self.made) {
            (_, Made::ForOlderRange | Made::ForNewerRange) => "EpochNotMatch",
            (Command::HalfInvalid | Command::Undecodable, _) => "Invalid",
            _ => "success",
        }
    }

    /// Returns true if such an entry may get this result. With two faults, either refusal is right.
    pub fn allows(self, result: &str) -> bool {
        result == self.result() || (self.command == Command::HalfInvalid && result == "Invalid")
    }

    /// Returns the command, unless the entry must be refused.
    pub fn executed(self) -> Option<Command> {
        (self.result() == "success").then_some(self.command)
    }

    /// Returns an entry of this kind.
    pub fn entry(self, (index, term): Place, target: Target) -> Entry {
        let value = index.to_string();
        let entry = match self.command {
            Command::Empty => return mark(index, term),
            Command::Undecodable => return Entry { index, term, data: vec![0xff; 3] },
            Command::Put => put(index, term, &[("c", &value)]),
            Command::PutAndDelete => {
                joined(&[put(index, term, &[("d", &value)]), delete(index, term, "c")])
            }
            Command::DeleteRange => delete_range(index, term, "b", "m"),
            Command::HalfInvalid => put_in(index, term, &[("", "d", &value), ("none", "c", "")]),
            Command::Split => split(index, term, "m"),
        };
        let Target { region, conf_ver, version } = target;
        let header = match self.made {
            Made::ForThisRegion => made_for(region, Some((conf_ver, version))),
            Made::ForOlderRange => made_for(region, Some((conf_ver, version - 1))),
            Made::ForNewerRange => made_for(region, Some((conf_ver, version + 1))),
            Made::ForSameRange => made_for(region + 10, Some((conf_ver + 1, version))),
            Made::WithoutEpoch => made_for(region, None),
            Made::WithoutHeader => return with_header(entry, None),
        };
        with_header(entry, Some(header))
    }
}

/// Returns the first entry with the writes of all entries.
pub fn joined(entries: &[Entry]) -> Entry {
    let mut request = RaftCmdRequest::default();
    for entry in entries {
        request.merge(&entry.data[..]).expect("the suite's own bytes");
    }
    Entry { data: request.encode_to_vec(), ..entries[0] }
}

/// Describes the entries of a task that are not plain requests for their region. The notation of
/// an entry shows no header.
pub fn show_oddities(kinds: &[Kind], first: u64) -> String {
    let one = |(kind, index): (&Kind, u64)| {
        let oddity = match kind.made {
            _ if kind.command == Command::Undecodable => "cannot be decoded",
            Made::ForThisRegion => return None,
            Made::ForOlderRange => "has an older version than the region",
            Made::ForNewerRange => "has a newer version than the region",
            Made::ForSameRange => "has the region's version, but another id and conf_ver",
            Made::WithoutEpoch => "has no epoch",
            Made::WithoutHeader => "has no header",
        };
        Some(format!("; entry {index} {oddity}"))
    };
    kinds.iter().zip(first..).filter_map(one).collect()
}
