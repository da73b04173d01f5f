//! The contract between a Raft node and its driver.
//!
//! A node is a plain struct without a socket, a disk, a clock or a thread. The driver calls it, and
//! then takes the [`Effect`]s that the call has caused:
//!
//! ```text
//!   tick, step, propose, read ...  -->  your node  -->  save this, send that, apply this
//! ```
//!
//! The rules are those of the Raft paper (extended version): figures 2 and 13, and sections 5, 7
//! and 8. This file and [`Body`] add what the paper leaves open. The graded tests demand nothing
//! else.
//!
//! # What the driver promises
//!
//! - The members never change. Each message is well formed and comes from another member.
//! - Saves reach the disk in order, and a crash loses only the newest ones.
//! - No message leaves before the term and the vote saved so far are on disk. `Accepted` also waits
//!   for all entries and snapshots saved so far. So a node may answer at once.
//! - A leader's appends do not wait for its own disk (thesis, section 10.2.1).
//!
//! # What a node promises
//!
//! - It saves each change of its term, its vote and its log, in the call that makes the change.
//! - It counts its own copy of an entry, and applies an entry, only when that entry is durable.
//! - The same calls cause the same effects. It uses no clock, no order of a `HashMap`, and no
//!   random numbers but those of [`Config::random`].

use bytes::Bytes;

use super::message::{Body, Entry, Position};
use super::rng::Rng;

/// One node of a Raft group, from its start to its crash.
pub trait Raft: Sized + Send {
    /// Starts as a follower without a leader, from what the disk holds. Sends and saves nothing.
    /// The entries after `saved.applied`, up to `saved.commit`, are still to be applied.
    fn start(config: Config, saved: Saved) -> Self;

    /// Advances the clock by one tick. A leader sends each member one heartbeat in each interval.
    /// Any other node campaigns when its election timeout has passed.
    fn tick(&mut self);

    /// Starts an election now, unless this node leads.
    fn campaign(&mut self);

    /// Handles a message that `from` has sent in `term`. Each request gets exactly one answer.
    ///
    /// A request of an older term is answered too, so that its sender learns the current term. That
    /// sender may lead again by now, so the answer must promise nothing: a refused `Vote`, or
    /// `Accepted` with index 0 for all other requests.
    ///
    /// A new leader appends an entry without data (section 8), and sends it at once. A follower
    /// that refuses an append gets the next attempt at once. After a lost message, replication goes
    /// on within one heartbeat interval, even if no proposal follows.
    fn step(&mut self, from: u64, term: u64, body: Body);

    /// On a leader, appends an entry with this data and returns true. Followers that have
    /// accepted all earlier entries get it at once. Any other node does nothing and returns false.
    fn propose(&mut self, data: Bytes) -> bool;

    /// Starts a read that bypasses the log (section 8). It ends with [`Effect::Read`] when a
    /// majority has answered a heartbeat that was sent after this call. The first one leaves at
    /// once. Reads end in the order of the calls, or never if the leadership ends first.
    ///
    /// Returns false and does nothing if this node does not lead, or has not committed an entry of
    /// its own term yet.
    fn read(&mut self, context: Bytes) -> bool;

    /// Reports that the saved log is on disk up to `index`. That stays true until the node replaces
    /// entries at or before `index`, or installs a snapshot. The log in [`Saved`] is durable.
    fn on_durable(&mut self, index: u64);

    /// Reports that a snapshot has replaced the entries up to `index`, which are applied. The node
    /// must not send them again: a follower that needs one gets [`Body::Snapshot`].
    fn on_compacted(&mut self, index: u64);

    /// Reports that the snapshot for `to` has arrived, or that it was lost or could not be built
    /// yet. A snapshot is large, so a leader sends `to` no second one before this call or an
    /// `Accepted` that covers the first. The answer to a snapshot that has arrived may be lost; an
    /// append after that snapshot then saves a second transfer.
    ///
    /// Either report ends the wait, and may come after the leadership has ended. An arrival is not
    /// an acknowledgement.
    fn on_snapshot_sent(&mut self, to: u64, arrived: bool);

    /// Returns the effects since the last call, in order.
    fn take_effects(&mut self) -> Vec<Effect>;

    /// Describes the node.
    fn status(&self) -> Status;
}

/// The settings of a node. Times are in ticks.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct Config {
    /// This node's id; never 0.
    pub id: u64,
    /// The ids of all members, including this node.
    pub members: Vec<u64>,
    /// Election timeouts are drawn from `election_tick..2 * election_tick`. A node draws again
    /// whenever it restarts its timer, or at least once in each term.
    pub election_tick: u64,
    /// The time between two heartbeats of an idle leader.
    pub heartbeat_tick: u64,
    /// The node's random numbers.
    pub random: Random,
    /// For the extensions: the most bytes of data in an append with more than one entry.
    pub max_size_per_msg: u64,
}

impl Config {
    /// Returns settings for your own unit tests: an election timeout of 10 to 19 ticks, a heartbeat
    /// in each tick, and a fixed seed. `example.rs` in this folder has such a test.
    pub fn for_test(id: u64, members: &[u64]) -> Config {
        Config {
            id,
            members: members.to_vec(),
            election_tick: 10,
            heartbeat_tick: 1,
            random: Random(Rng::new(1, id)),
            max_size_per_msg: u64::MAX,
        }
    }
}

/// Random numbers that depend only on the seed of a test and the id of the node.
#[derive(Debug, Clone)]
pub struct Random(pub(super) Rng);

impl Random {
    /// Returns a number below `bound`, which must not be 0.
    pub fn below(&mut self, bound: u64) -> u64 {
        self.0.below(bound)
    }
}

/// The state that has survived on disk. All of it is 0 or empty in a new node.
#[derive(Debug, Clone, Default)]
#[non_exhaustive]
pub struct Saved {
    /// The current term.
    pub term: u64,
    /// The candidate that got this node's vote in that term.
    pub vote: Option<u64>,
    /// The last entry that a snapshot has replaced. Even a new node may start after one.
    pub compacted: Position,
    /// The log after `compacted`.
    pub entries: Vec<Entry>,
    /// A commit index that the node once reported; at least `applied`. The driver saves it.
    pub commit: u64,
    /// The last entry in the state machine; at least `compacted.index`.
    pub applied: u64,
}

/// Something that the driver must do for a node.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum Effect {
    /// Saves the current term, and the vote in it.
    SaveVote {
        /// The current term.
        term: u64,
        /// The candidate that got this node's vote in that term.
        vote: Option<u64>,
    },
    /// Saves consecutive entries. They replace the saved log from the index of the first one on.
    /// Save only entries that are new: a committed one is never saved again.
    SaveEntries(Vec<Entry>),
    /// Replaces the state machine and the whole saved log with the snapshot that `step` has just
    /// received. Its entries count as committed and applied, and `on_durable` follows.
    ///
    /// Only for a snapshot beyond the commit
    /// index whose last entry is not in the log (figure 13, rule 6). If that entry is in the log,
    /// the node only commits up to it.
    InstallSnapshot,
    /// Sends a message.
    Send {
        to: u64,
        /// The sender's current term.
        term: u64,
        body: Body,
    },
    /// Applies a committed and durable entry: each one once, in order, including empty ones.
    Apply(Entry),
    /// Lets a read go on as soon as the entry at `index` is applied.
    Read {
        /// The argument of [`Raft::read`].
        context: Bytes,
        /// The commit index at that call.
        index: u64,
    },
}

/// The state of a node, as tests, traces and the store see it. They see its log through its saves.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Status {
    pub role: Role,
    /// The current term.
    pub term: u64,
    /// The candidate that got this node's vote in the current term.
    pub vote: Option<u64>,
    /// The leader of the current term, if it is known. A leader names itself.
    pub leader: Option<u64>,
    /// The last index that is known to be committed.
    pub commit: u64,
    /// On a leader, one for each member, including itself. Empty on other nodes.
    pub progress: Vec<Progress>,
}

/// The role of a node (figure 4).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Role {
    /// Follows a leader, or waits for one.
    Follower,
    /// Asks for votes.
    Candidate,
    /// Leads its term.
    Leader,
}

/// A leader's knowledge of one member's log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Progress {
    pub id: u64,
    /// The paper's matchIndex. For the leader itself, its last durable index.
    pub match_index: u64,
    /// The paper's nextIndex. For the leader itself, the index after its last one.
    pub next_index: u64,
}
