//! The protocol between the judge and the parts of a store.
//!
//! The world of `sim` drives a whole store. That is too much for a student who has written the
//! first of ten functions. So here, the judge calls one part at a time, in the order in which
//! students build them: the log's file, the storage of a peer, a peer with its node, the data. All
//! parts use the same two files. Their writes and syncs come back as effects, so that the judge can
//! cut the power here, too.

use serde::{Deserialize, Serialize};
use serde_bytes::ByteBuf;
use sim::disk::DiskOp;
use sim::seam::Protocol;

/// The protocol of the part tests.
pub struct Parts;

impl Protocol for Parts {
    type Input = Input;
    type Effect = Effect;

    fn describe(input: &Input) -> String {
        super::describe::call(input)
    }
}

/// One of the two files.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum File {
    /// `kv.redb`
    Kv,
    /// `raft.redb`
    Log,
}

/// A log entry. An entry without data is the one with which a leader begins its term.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entry {
    pub index: u64,
    pub term: u64,
    /// The encoded command.
    #[serde(with = "serde_bytes")]
    pub data: Vec<u8>,
}

impl std::fmt::Debug for Entry {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}@{}", self.index, self.term)
    }
}

/// `RaftLocalState`
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct State {
    /// The current term.
    pub term: u64,
    /// The peer that got the vote in this term, or 0.
    pub vote: u64,
    /// The commit index.
    pub commit: u64,
    /// The last index of the log.
    pub last: u64,
}

impl std::fmt::Debug for State {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&super::describe::raft_state(self))
    }
}

/// `RaftApplyState`. Pairs are an index and its term.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ApplyState {
    /// The highest applied index.
    pub applied: u64,
    /// The last truncated entry. The log starts after it.
    pub truncated: (u64, u64),
    /// The last entry that is known to be committed.
    pub commit: (u64, u64),
}

impl std::fmt::Debug for ApplyState {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&super::describe::apply_state(self))
    }
}

/// `LogOp`. The first field is the region.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Op {
    /// Appends these entries, and removes all old entries from their first index on.
    Append(u64, Vec<Entry>),
    /// Sets the region's raft state.
    State(u64, State),
    /// Removes entries up to this index.
    Compact(u64, u64),
    /// Removes the region's log and state.
    Clear(u64),
}

/// The header of a client's request.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Header {
    /// The region's id.
    pub region: u64,
    /// The ids of the peer and its store.
    pub peer: Option<(u64, u64)>,
    /// `conf_ver` and `version`.
    pub epoch: Option<(u64, u64)>,
    /// The expected term. 0 allows any.
    pub term: u64,
}

impl std::fmt::Display for Header {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "region={}", self.region)?;
        if let Some((peer, store)) = self.peer {
            write!(f, " peer={peer} store={store}")?;
        }
        if let Some((conf_ver, version)) = self.epoch {
            write!(f, " epoch={conf_ver}:{version}")?;
        }
        write!(f, " term={}", self.term)
    }
}

/// A raw key in the tail.
pub const TAIL_KEY: [u8; 10] = [0xff; 10];

/// An input from the judge.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub enum Input {
    /// Open the two files with these contents. Empty ones are created.
    Open {
        /// `kv.redb`
        #[serde(with = "serde_bytes")]
        kv: Vec<u8>,
        /// `raft.redb`
        #[serde(with = "serde_bytes")]
        log: Vec<u8>,
    },
    /// `LogStore::commit`
    Commit {
        ops: Vec<Op>,
        /// True if the commit must be durable.
        sync: bool,
    },
    /// `LogStore::entries`: region, first index, end index, and limit in bytes.
    ReadLog(u64, u64, u64, u64),
    /// `LogStore::state` of region 1.
    ReadState,
    /// `peer_storage::create`, for the first region with these members.
    Create(Vec<u64>),
    /// Write this apply state to the data, as an earlier run could have left it.
    PutApplyState(ApplyState),
    /// Write the copy of the raft state that an installed snapshot leaves.
    PutCopy(State),
    /// Record that a snapshot is being installed for the peer.
    PutApplying,
    /// `peer_storage::open`
    OpenStorage,
    /// `PeerStorage::append` into a batch. The batch is committed now, or together with the next
    /// append that commits.
    Append {
        entries: Vec<Entry>,
        /// The term, the vote and the commit index.
        hard: Option<(u64, u64, u64)>,
        /// True to commit the batch now, durably.
        commit: bool,
    },
    /// `Storage::entries`
    Entries(u64, u64, u64),
    /// `Storage::term`
    Term(u64),
    /// Start a node on the opened storage, and a peer with it.
    StartPeer {
        /// The id of the peer and of its store.
        me: u64,
        /// The maximum size of uncommitted entries, in bytes.
        max_uncommitted: u64,
    },
    /// Let the node campaign.
    Campaign,
    /// `Peer::tick`: the number of calls, and the time.
    Tick(u64, u64),
    /// `Peer::step` with this encoded `RaftMessage`.
    Step(ByteBuf),
    /// `Peer::propose`: puts of these keys and values. Without puts, the write deletes the range from
    /// [`TAIL_KEY`] on.
    Propose {
        /// The number of the request.
        number: u32,
        header: Header,
        /// Raw keys and values.
        puts: Vec<(Vec<u8>, ByteBuf)>,
        /// The deadline, in microseconds.
        deadline: u64,
    },
    /// `Peer::read`
    Read {
        /// The number of the request.
        number: u32,
        header: Header,
        /// The deadline, in microseconds.
        deadline: u64,
    },
    /// `Peer::handle_ready`, once.
    Ready,
    /// `Peer::handle_ready`, without ending the round: the next `Ready` adds to it.
    ReadyAndMore,
    /// Commit the log operations of all rounds so far, durably.
    CommitRound,
    /// `Peer::on_persisted`
    Persisted(u64),
    /// `Apply::apply`, and the commit of its batch. Besides `CompactLog`, there is a split, which
    /// only shortens the region and raises its version, and a command that adds a peer.
    Apply(Vec<Entry>),
    /// `Peer::on_applied`: these entries (index, term) were applied.
    Applied(Vec<(u64, u64)>),
    /// Read the value of a raw key in `default`.
    Get(Vec<u8>),
    /// `Peer::on_compacted`
    Compacted(u64, u64),
    /// `Peer::log_gc`
    LogGc {
        /// The limit in entries.
        entries: u64,
        /// The limit in bytes.
        bytes: u64,
        /// The highest applied index whose data is durable.
        durable: u64,
    },
    /// `SnapSource::build`, with this size of parts. The source is kept.
    Build(usize),
    /// Return the parts of the kept source.
    BuiltParts,
    /// Stage the bodies of these parts, durably, as if they came from the network.
    Stage(Vec<ByteBuf>),
    /// `Install::run`
    Install {
        /// The encoded snapshot.
        label: ByteBuf,
        /// The raft state that belongs to the snapshot.
        state: State,
        /// The largest snapshot that is installed in one transaction, in bytes.
        at_once: u64,
        /// The number of staged bytes.
        bytes: u64,
    },
    /// `snapshot::resume`
    Resume,
    /// Return all state of the peer in `kv.redb`.
    Dump,
}

/// The refusal of a request.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Refused {
    /// `Refusal::is_definite`
    pub definite: bool,
    /// The encoded region error, if there is one.
    pub region_error: Option<ByteBuf>,
    /// True for `Refusal::Later`.
    pub later: bool,
    /// The text of the refusal.
    pub text: String,
}

impl std::fmt::Debug for Refused {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}: {}", super::messages::kind(self), self.text)
    }
}

/// The answer to a client.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum ClientAnswer {
    /// The write was applied.
    Written,
    /// The read was granted in this region and term.
    Granted(u64, u64),
    /// The request was refused.
    Refused(Refused),
    /// The callback was dropped without an answer.
    Abandoned,
}

/// The output of a peer, and its state after that.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Round {
    /// True if `handle_ready` returned true: there was a Ready.
    pub more: bool,
    /// Encoded `RaftMessage`s to send at once.
    pub sent: Vec<ByteBuf>,
    /// Operations to write to the log.
    pub ops: Vec<Op>,
    /// True if the write of `ops` must be synced.
    pub sync: bool,
    /// The number of the last Ready that this write makes durable.
    pub ready: Option<u64>,
    /// Entries to apply.
    pub apply: Vec<Entry>,
    /// The answers to requests, each with the number of its request.
    pub told: Vec<(u32, ClientAnswer)>,
    /// True if the peer leads.
    pub leads: bool,
    pub term: u64,
    /// The last index of the peer's log.
    pub last: u64,
    /// The peer's commit index.
    pub commit: u64,
    /// `Peer::persisted`
    pub persisted: u64,
    /// `Peer::applied`
    pub applied: u64,
}

/// The state of an opened storage.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Opened {
    /// The raft state, as the storage reports it.
    pub state: State,
    /// The first index of the log.
    pub first: u64,
    /// The last index of the log.
    pub last: u64,
    /// The apply state of the data.
    pub apply: ApplyState,
}

/// The result of applying entries.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Outcome {
    /// `applied_index`
    pub applied: u64,
    /// For each entry: its index, its term, and its refusal, if it was refused.
    pub entries: Vec<(u64, u64, Option<Refused>)>,
    /// The entries (index, term) up to which admin commands have truncated the log.
    pub cuts: Vec<(u64, u64)>,
}

/// A pair of the data: the number of its column family (0 `default`, 1 `lock`, 2 `write`), the
/// engine key, and the value.
pub type Pair = (u8, ByteBuf, ByteBuf);

/// All state of a peer in `kv.redb`.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Dump {
    /// The region's data.
    pub pairs: Vec<Pair>,
    /// The state of the peer (`Normal`, `Applying`, ...), or empty.
    pub peer: String,
    /// The apply state.
    pub apply: Option<ApplyState>,
    /// The copy of the raft state.
    pub copy: Option<State>,
    /// The number of staged parts.
    pub staged: usize,
}

impl std::fmt::Debug for Dump {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let apply = self.apply.map_or("no apply state".into(), |apply| format!("{apply:?}"));
        let copy = self.copy.map_or("no copy".into(), |copy| format!("the copy {copy:?}"));
        write!(f, "a {} peer, {apply}, {copy}, ", self.peer)?;
        write!(f, "{} parts staged, data:{}", self.staged, show_pairs(&self.pairs))
    }
}

/// Formats pairs for failure texts: ` default ra=1 lock ra=2`.
pub fn show_pairs(pairs: &[Pair]) -> String {
    let one = |(cf, key, value): &Pair| {
        let cf = ["default", "lock", "write"].get(usize::from(*cf)).unwrap_or(&"?");
        format!(" {cf} {}={}", key.escape_ascii(), value.escape_ascii())
    };
    pairs.iter().map(one).collect()
}

/// The text of an error that stops a store.
pub type Stop = String;

/// An effect of an input on the parts.
#[derive(Debug, Serialize, Deserialize)]
pub enum Effect {
    /// An operation on a file. It happened before the effects that follow in the list.
    Disk(File, DiskOp),
    /// The end of an [`Input`] that returns no value.
    Done(Result<(), Stop>),
    Entries(Result<Vec<Entry>, Stop>),
    /// A raft state.
    State(Result<Option<State>, Stop>),
    /// The state of an opened storage.
    Opened(Result<Opened, Stop>),
    Term(Result<u64, Stop>),
    /// The acceptance or refusal of a request.
    Taken(Result<(), Refused>),
    Round(Box<Round>),
    /// The result of applying entries.
    Outcome(Result<Outcome, Stop>),
    Value(Option<ByteBuf>),
    /// `log_gc`: the encoded header and command.
    Cut(Option<(ByteBuf, ByteBuf)>),
    /// The encoded label of a snapshot.
    Built(Result<ByteBuf, Stop>),
    /// Encoded parts.
    Parts(Result<Vec<ByteBuf>, Stop>),
    /// All state of a peer in `kv.redb`.
    Dump(Dump),
}
