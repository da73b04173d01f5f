//! The protocol between a suite and one Raft node.
//!
//! One subject is one run of a node, from its start to its crash. [`Input::Start`] gives it a
//! configuration and the state that was durable when its last run ended. The suite holds everything
//! that survives a crash. It keeps the data that the node's Readys asked to store, and makes it
//! durable with [`Input::Persisted`]. After a crash, it starts a new subject from the durable
//! state. Messages are `eraftpb.Message` bytes, so that different implementations can communicate.
//!
//! # How a subject answers
//!
//! A subject holds a `RawNode` with a storage in memory. It acts only when it gets an input:
//!
//! | input | action |
//! |---|---|
//! | `Tick` .. `ProposeConfChange`, `ProposeConfChangeV2` | a `RawNode` call; answers `Done` |
//! | `ReportSnapshot`, `ReportUnreachable` | a `RawNode` call; answers `Done` |
//! | `Ready` | if `has_ready()`, takes a Ready and answers `Ready`; otherwise answers `Idle` |
//! | `Advance` | stores the data of the last Ready, then `advance_append_async` |
//! | `Persisted(n)` | `on_persist_ready(n)` |
//! | `Applied(i)` | `advance_apply_to(i)` |
//! | `Compact`, `MakeSnapshot` | the storage drops entries, or keeps a snapshot to send |
//! | `ApplyConfChange`, `ApplyConfChangeV2` | `apply_conf_change`, stores members; answers `Conf` |
//! | `Status`, `Log` | answers with the results of the public getters |
//!
//! Any input may come between `Ready` and `Advance`. If the suite sends no `Advance` before the
//! next `Ready`, it has dropped the last Ready. The next one must then contain the same data to
//! store. (raft-rs allows no input in between. So its subject advances the last Ready before it
//! passes on the next input.)
//!
//! At [`Level::Election`] and [`Level::Log`], the subject has no `RawNode` and does the same work
//! with its `Raft`. A subject that is complete from the start, such as raft-rs, can ignore the
//! level.
//!
//! Membership changes and leadership transfer belong to project 3. Before that, a subject refuses
//! these inputs. Only stage 3X uses the two V2 inputs.
//!
//! The subject's storage always holds the data that the node considers written. Only the suite
//! knows which part would survive a crash.

use proto::eraftpb;
use serde::{Deserialize, Serialize};
use serde_bytes::ByteBuf;
use sim::seam::Protocol;

/// The protocol of the Raft suites.
pub struct RaftNode;

impl Protocol for RaftNode {
    type Input = Input;
    type Effect = Effect;

    fn describe(input: &Input) -> String {
        crate::world::node::call(input)
    }
}

/// The configuration of a node. Times are in ticks, sizes in bytes. The names are those of
/// raft-rs's `Config`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Config {
    /// This node's id.
    pub id: u64,
    /// The minimum number of ticks without a message from a leader before a follower campaigns. The
    /// node draws each timeout from `election_tick..2 * election_tick`.
    pub election_tick: u64,
    /// Ticks between two heartbeats.
    pub heartbeat_tick: u64,
    /// The seed of the node's random numbers.
    pub seed: u64,
    /// The maximum size of one append. An append may always carry one entry, however large.
    pub max_size_per_msg: u64,
    /// The maximum number of unanswered appends to one follower.
    pub max_inflight_msgs: usize,
    /// The maximum size of uncommitted proposals on a leader. Proposals beyond it are dropped.
    pub max_uncommitted_size: u64,
    /// Turns on PreVote (thesis 9.6). Extra credit.
    pub pre_vote: bool,
    /// Turns on CheckQuorum: a leader that hears from no quorum for an election timeout steps down
    /// (thesis 6.2). Extra credit.
    pub check_quorum: bool,
    /// Serves reads under the leader's lease, without a round of heartbeats. Extra credit; needs
    /// `check_quorum`.
    pub lease_read: bool,
    /// The last index that was applied before the start.
    pub applied: u64,
    /// The parts of the node that a test needs.
    pub level: Level,
}

/// The parts of a node that a test needs. Students write elections first, then the log, then the
/// `RawNode`. The tests of each stage must pass before the next stage is written.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Level {
    /// Elections only (2AA). The subject uses its `Raft` directly. Leaders write no first entry and
    /// send no appends. Tests propose nothing, and send neither appends nor answers to appends.
    Election,
    /// Elections and the log (2AB). The subject uses its `Raft` directly, and every message waits
    /// for the disk.
    Log,
    /// A complete `RawNode` (from 2AC on).
    Node,
}

impl Config {
    /// Returns the default configuration of node `id`: an election timeout of 10 ticks, a heartbeat
    /// each tick, and no optional feature.
    pub fn new(id: u64) -> Self {
        Config {
            id,
            election_tick: 10,
            heartbeat_tick: 1,
            seed: id,
            max_size_per_msg: 1 << 20,
            max_inflight_msgs: 256,
            max_uncommitted_size: u64::MAX,
            pre_vote: false,
            check_quorum: false,
            lease_read: false,
            applied: 0,
            level: Level::Node,
        }
    }
}

/// The stored state that a node starts from.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Durable {
    /// `eraftpb.HardState`
    pub hard_state: ByteBuf,
    /// The members: `eraftpb.ConfState`.
    pub conf_state: ByteBuf,
    /// The truncated entry: index and term of the last entry that exists only in a snapshot. (0, 0)
    /// if there is none.
    pub truncated: (u64, u64),
    /// The data of that snapshot.
    pub snapshot_data: ByteBuf,
    /// The log as `eraftpb.Entry` messages, starting at index `truncated.0 + 1`.
    pub entries: Vec<ByteBuf>,
}

impl Durable {
    /// Creates the state of a new node in a group of `voters`.
    pub fn new(voters: &[u64]) -> Self {
        use prost::Message;
        let conf_state = eraftpb::ConfState { voters: voters.to_vec(), ..Default::default() };
        Durable { conf_state: conf_state.encode_to_vec().into(), ..Default::default() }
    }
}

/// The inputs that a suite sends to a node.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub enum Input {
    /// Starts the node. This is always the first input. A later one replaces the node with a new one.
    Start(Config, Durable),
    /// Advances the logical clock by one tick.
    Tick,
    /// Delivers a message: `eraftpb.Message`.
    Step(ByteBuf),
    /// Proposes an entry with this data for a client.
    Propose(ByteBuf),
    /// Starts a campaign (`campaign()`, which is MsgHup).
    Campaign,
    /// Requests a read index for a client. The answer is a read state with this context.
    ReadIndex(ByteBuf),
    /// Asks the leader to transfer its leadership to this node.
    TransferLeader(u64),
    /// Proposes a change of one member: `eraftpb.ConfChange`.
    ProposeConfChange(ByteBuf),
    /// Applies a committed change of one member: `eraftpb.ConfChange`. Answered with `Conf`.
    ApplyConfChange(ByteBuf),
    /// Proposes a change of any number of members: `eraftpb.ConfChangeV2`. Only in stage 3X.
    ProposeConfChangeV2(ByteBuf),
    /// Applies a committed change of any number of members: `eraftpb.ConfChangeV2`. Answered with
    /// `Conf`.
    ApplyConfChangeV2(ByteBuf),
    /// Takes a Ready, if there is one.
    Ready,
    /// Reports that the storage can read back the data of the Ready that was taken last.
    Advance,
    /// Reports that the data of the Ready with this number and of all earlier ones is durable.
    Persisted(u64),
    /// Reports that all entries up to this index are applied.
    Applied(u64),
    /// Compacts the log: the storage drops the entries up to this index, which is applied.
    Compact(u64),
    /// Creates a snapshot with this data at this applied index. The storage keeps it for members
    /// that need it.
    MakeSnapshot(u64, ByteBuf),
    /// Reports that the snapshot to this node has arrived (true) or was lost (false).
    ReportSnapshot(u64, bool),
    /// Reports that this node cannot be reached.
    ReportUnreachable(u64),
    /// Requests the node's state.
    Status,
    /// Requests the log entries from the first index (inclusive) to the second (exclusive).
    Log(u64, u64),
}

/// The role of a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Role {
    /// Follows a leader or waits for one. Learners are followers.
    Follower,
    /// Asks whether it could win an election (PreVote).
    PreCandidate,
    /// Asks for votes.
    Candidate,
    /// Leads its term.
    Leader,
}

/// The contents of one Ready. See raft-rs's `Ready` for the contract.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReadyOut {
    /// The number of this Ready. Numbers rise by one.
    pub number: u64,
    /// True if the stored data must be synced before `persisted_messages` are sent.
    pub must_sync: bool,
    /// The `eraftpb.HardState`, if it has changed.
    pub hard_state: Option<ByteBuf>,
    /// The `eraftpb.Entry` messages to store. They replace the log from the index of the first one
    /// on.
    pub entries: Vec<ByteBuf>,
    /// The `eraftpb.Snapshot` to install before the entries.
    pub snapshot: Option<ByteBuf>,
    /// The `eraftpb.Message`s to send at once.
    pub messages: Vec<ByteBuf>,
    /// The `eraftpb.Message`s to send when this Ready and all earlier ones are durable.
    pub persisted_messages: Vec<ByteBuf>,
    /// The `eraftpb.Entry` messages to apply.
    pub committed: Vec<ByteBuf>,
    /// Index and context of reads that may be served once the index is applied.
    pub read_states: Vec<(u64, ByteBuf)>,
}

/// The state of a node, as it reports it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Status {
    pub role: Role,
    pub term: u64,
    /// The candidate that received the node's vote in this term, or 0.
    pub vote: u64,
    /// The known leader, or 0.
    pub leader: u64,
    /// The last index that the node knows to be committed.
    pub committed: u64,
    /// The last applied index that the suite has reported.
    pub applied: u64,
    /// The last index of the node's log, durable or not.
    pub last_index: u64,
    /// The term of that entry.
    pub last_term: u64,
    /// On a leader: id, match index and next index of each member.
    pub progress: Vec<(u64, u64, u64)>,
}

/// The answers of a node.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub enum Effect {
    /// The input was processed, or refused for this reason (such as a dropped proposal or an
    /// invalid message).
    Done(Result<(), String>),
    /// There is no Ready.
    Idle,
    Ready(Box<ReadyOut>),
    /// The answer to [`Input::Status`].
    Status(Box<Status>),
    /// The answer to [`Input::ApplyConfChange`] and [`Input::ApplyConfChangeV2`]: the new members
    /// as an `eraftpb.ConfState`, or the reason why nothing has changed.
    Conf(Result<ByteBuf, String>),
    /// The answer to [`Input::Log`]: the `eraftpb.Entry` messages, or the reason why they are not
    /// available (compacted).
    Log(Result<Vec<ByteBuf>, String>),
}
