//! The messages between nodes: the RPCs of figures 2 and 13, with each answer as its own message.
//!
//! The network may lose, repeat, delay and reorder them. An answer does not come with its request,
//! so it names what it answers. The sender and its term travel beside the [`Body`].

use bytes::Bytes;

/// The place of an entry in a log. Traces write it as `index@term`. `0@0` is the place before the
/// first entry.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Position {
    /// The index. The first entry has index 1.
    pub index: u64,
    /// The term of the leader that created the entry.
    pub term: u64,
}

/// One entry of the log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Entry {
    /// The index. The first entry has index 1.
    pub index: u64,
    /// The term of the leader that created the entry.
    pub term: u64,
    /// The command, or nothing in a leader's first entry. A clone shares the bytes.
    pub data: Bytes,
}

/// The content of a message.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum Body {
    /// The RequestVote RPC. It is answered with `Vote`.
    RequestVote {
        /// The end of the candidate's log.
        last: Position,
    },
    /// The answer to `RequestVote`.
    Vote {
        /// True if the sender votes for the receiver in the message's term.
        granted: bool,
    },
    /// The AppendEntries RPC. It is answered with `Accepted` or `Refused`.
    Append {
        /// The entry before `entries`: the paper's prevLogIndex and prevLogTerm.
        base: Position,
        /// Consecutive entries after `base`; possibly none.
        entries: Vec<Entry>,
        /// The leader's commit index. A new one can wait for the next append or heartbeat.
        commit: u64,
    },
    /// The sender has accepted an `Append` or a `Snapshot`.
    Accepted {
        /// The sender's log equals the leader's up to here: the end of the append or snapshot.
        ///
        /// Committed entries are in every later leader's log. So an append that starts before the
        /// sender's commit index may be answered with that index, and must not be refused. A
        /// snapshot that ends before the commit index is always answered with it.
        index: u64,
    },
    /// The sender lacks the base of an `Append`.
    Refused {
        /// The index of that base.
        base: u64,
        /// A place in the sender's log, such that no later one is in both logs. The sender's entry at
        /// `base` is always right, or its last one if its log is shorter. An earlier one can save
        /// round trips (end of section 5.3). The leader may ignore the hint.
        hint: Position,
    },
    /// The leader is alive. It is answered with `HeartbeatAnswer`. The paper uses an empty
    /// AppendEntries for this; our wire format has a message of its own, which checks no log.
    Heartbeat {
        /// The receiver commits up to here without a check. So this is at most the leader's commit
        /// index, and at most the index that the receiver has accepted in this term.
        commit: u64,
        /// Any bytes. The answer returns them.
        context: Bytes,
    },
    /// The answer to a `Heartbeat` of the current term. One of an older term gets `Accepted` with
    /// index 0, because its context could confirm a read of a later leadership.
    HeartbeatAnswer {
        /// The context of that heartbeat.
        context: Bytes,
    },
    /// The InstallSnapshot RPC, in one piece. It is answered with `Accepted`. The driver carries
    /// the data.
    Snapshot {
        /// The last entry that the snapshot replaces. A sender names its last compacted entry, and
        /// its driver may send a newer snapshot.
        last: Position,
    },
}
