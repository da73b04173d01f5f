//! The messages between the world and one store of a cluster.
//!
//! One subject is one *life* of one store process: from [`Event::Open`] to a crash, or to
//! [`Effect::Stopped`]. It has no clock, socket, thread or file of its own. The world sends one
//! [`Input`] at a time. The store does everything that is possible now, in the calling thread, and
//! returns a list of [`Effect`]s **in the order in which they happened**. Some work takes time in a
//! real process, such as an fsync by the log writer, or a snapshot scan by the region worker. The
//! store requests this work as a job, and executes it when the world says so.
//!
//! # One input
//!
//! | event | the store | must answer |
//! |---|---|---|
//! | `Open` (first, once) | opens its files, recovers, is ready | nothing, or `Stopped` |
//! | `Tick` | handles timers: Raft ticks, deadlines, flushes, log GC | |
//! | `Message`, `Unreachable` | handles these as if they came from its transport | |
//! | `Request` | starts a client's RPC | now or later exactly one `Reply` |
//! | `RunJob` | does all work of an earlier `Effect::Job`, and continues from there | |
//! | `FailDisk` | makes calls of its disk fail (`Recorder` does this) | |
//! | `Look` | does nothing: the world only needs [`Input::look`] | `Inspected` |
//!
//! # Durability
//!
//! The disk is a set of named files (`raft.redb`, `kv.redb`, or any others). A write becomes
//! durable with a [`DiskOp::Sync`](crate::disk::DiskOp) of the same file that comes *after* it in
//! the effects. There is no other way. Between two files, only syncs guarantee an order. A vote, an
//! acknowledgement or a reply is a promise, and depends on the syncs before it. So
//! `[write, sync, send]` is safe, and `[send, write, sync]` is not. The effects must show this. A
//! subject that records its disk and its outbox separately must combine both in one journal:
//! `sim::cluster::recorder::Recorder`.
//!
//! # Crashes
//!
//! In a crash, the subject is dropped or killed without notice. The world releases the effects of
//! an input one by one, and a sync takes time. So a crash may happen between any two effects: the
//! earlier ones have happened, and the later ones never do. Pending jobs are lost. Then a new
//! subject starts with the files that a power cut could have left: all synced bytes, and any part
//! of the others ([`DiskImage`](crate::disk::DiskImage)). It gets no other information about its
//! earlier life, neither requests nor jobs.
//!
//! # Replies
//!
//! Each [`Event::Request`] has exactly one [`Effect::Reply`] in the same life, at the latest at the
//! first tick after its deadline. After a crash, no client waits for the answer, and the store must
//! not send one. [`Status::definite`] is essential for the linearizability checker. *Definite*
//! means that the request has not taken effect and never will. *Indefinite* means that this is
//! unknown. A store that reports a definite error and executes the request later has made a false
//! statement, and the run fails.
//!
//! # Lanes
//!
//! The [`Lane`] of a job stands for a thread. The world runs the jobs of one lane in the order of
//! their requests, each after some time. Different lanes run concurrently with each other and with
//! all other events. So a log write as one `Job(LogWrite)` runs as if on a log-writer thread, while
//! the store's loop continues. A store without such a thread writes and syncs before it returns,
//! and is *busy* for the duration of its syncs. Both are correct.
//!
//! For a verdict, the world uses its own knowledge where possible: it controls disks, messages,
//! requests and time. [`Inspected`] is the store's own description of its state, and only the
//! monitors use it.

use std::fmt;

use serde::{Deserialize, Serialize};
use serde_bytes::ByteBuf;

use crate::disk::{DiskCall, DiskOp};
use crate::seam::Protocol;

/// The protocol of every cluster suite.
pub struct Cluster;

impl Protocol for Cluster {
    type Input = Input;
    type Effect = Effect;

    fn describe(input: &Input) -> String {
        let what = match &input.event {
            Event::Open(_) => "its start".into(),
            Event::Tick => "a tick".into(),
            Event::Message { from, .. } => format!("a message from n{from}"),
            Event::Request { method, .. } => format!("the request {method}"),
            Event::RunJob { id } => format!("its background job {id}"),
            Event::Unreachable { to, .. } => format!("the news that n{to} is unreachable"),
            Event::FailDisk { file, .. } => format!("a fault of {file}"),
            Event::Look => "a look at its state".into(),
        };
        format!("a store handled {what} at {}", crate::notation::at(input.now))
    }
}

/// The id of a store, never 0. Schedulers and other helpers are nodes of the world, too.
pub type NodeId = u64;

/// A time or a duration in microseconds. A store only sees its own clock. This clock starts at any
/// value, may be a little fast or slow, and never goes back within a life.
pub type Micros = u64;

/// An event of a store, with its time.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Input {
    /// The store's clock. It is never lower than in the previous input.
    pub now: Micros,
    pub event: Event,
    /// If this is `Some`, the answer ends with one [`Effect::Inspected`], which shows the state
    /// after the event. `None` means that more events are waiting. The store may then take them
    /// all before it acts, as a real driver does.
    pub look: Option<Look>,
}

/// The events of a store.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub enum Event {
    /// A life begins. This is always the first event, and it occurs only once.
    Open(Box<Open>),
    /// Time has passed. Comes every [`Open::tick`] by the store's clock, or later while the store
    /// is busy or paused. Missed ticks are not repeated.
    Tick,
    /// A message has arrived, unchanged. Messages may be lost, duplicated, late or in any order.
    /// They may also come from an earlier life of the sender, or be meant for an earlier life of
    /// this store.
    Message {
        /// The sender. The world guarantees that this field is correct.
        from: NodeId,
        /// The channel of the message.
        channel: Channel,
        /// The encoded message.
        bytes: ByteBuf,
    },
    /// The transport could not deliver a message from this store. This is only a hint: it may come
    /// late or never.
    Unreachable {
        /// The receiver of the message.
        to: NodeId,
        /// The channel of the message.
        channel: Channel,
    },
    /// A client sends a request.
    Request {
        /// The id for the reply. It is unique over all lives of all stores.
        id: u64,
        /// The RPC: `RawPut`, `RawGet`, ..., or a method that only this suite has (`admin/...`).
        method: String,
        /// The encoded request.
        bytes: ByteBuf,
        /// A time on the store's clock. The client does not use later answers. The store must
        /// answer by the first tick after this time, with an indefinite status if the outcome is
        /// unknown.
        deadline: Micros,
    },
    /// Executes the job with this id, which an [`Effect::Job`] of this life has requested. In this
    /// input, the store does the work (writes, syncs, scans) and everything that follows from its
    /// completion (`on_persisted`, messages, replies).
    RunJob {
        /// The id of the job.
        id: u64,
    },
    /// The `nth` call (1 is the next one) of this type on this file fails with EIO. Every later
    /// write and sync of the file in this life fails, too. After the failure, the store must make
    /// no promise that depends on this file, and must end with [`Effect::Stopped`] by its next
    /// tick.
    FailDisk {
        /// The name of the file. It may be a file that the store has not opened yet.
        file: String,
        /// The type of the calls that are counted.
        call: DiskCall,
        /// The number of the first call that fails.
        nth: u64,
    },
    /// Nothing happens. The world only inspects the store.
    Look,
}

/// The environment of a store at its start.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Open {
    /// The id of the store.
    pub node: NodeId,
    /// The seed for the store's random numbers in this life.
    pub seed: u64,
    /// The time between two [`Event::Tick`]s.
    pub tick: Micros,
    /// The files that an earlier life has left; none at the first start.
    pub files: Vec<(String, ByteBuf)>,
    /// The configuration (members, features, sizes). Only the suite and its subject can read it.
    pub config: ByteBuf,
}

impl Open {
    /// The end of a configuration that asks for [busy jobs](Open::has_busy_jobs).
    pub const BUSY_JOBS: &[u8] = b", with busy jobs";

    /// Returns true if the store's adapter must sync the data between the commits of each job, as
    /// the store's other threads may. A power cut can then leave any step of a job on the disk.
    pub fn has_busy_jobs(&self) -> bool {
        self.config.ends_with(Self::BUSY_JOBS)
    }
}

/// The channel of a message. Each channel is a separate connection, so a long snapshot does not
/// delay heartbeats.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Channel {
    /// Raft messages: `Raft`, `BatchRaft`.
    Raft,
    /// Chunks of snapshots and their answers.
    Snapshot,
    /// Messages to and from a scheduler.
    Scheduler,
    /// Messages between the stores and a client that is itself a node of the world.
    Client,
}

/// The thread that would execute a job in a real store.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Lane {
    /// The log writer. A job is one commit and one fsync of the Raft log.
    LogWrite,
    /// The apply system.
    Apply,
    /// The region worker: snapshot builds and installs, scans, destruction in chunks.
    Region,
}

/// An action of a store. The order in the list is the order in which the actions happened.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub enum Effect {
    /// The store has changed one of its files. The first operation creates the file.
    Disk {
        /// The name of the file.
        file: String,
        op: DiskOp,
    },
    /// The store has removed a file. This is durable at once. As a simplification, a removed file
    /// never returns after a crash.
    Remove {
        /// The name of the file.
        file: String,
    },
    /// The store has sent a message.
    Send {
        /// The receiver. Messages to the store itself or to unknown nodes are dropped.
        to: NodeId,
        /// The channel of the message.
        channel: Channel,
        /// The encoded message.
        bytes: ByteBuf,
    },
    /// The store has answered a request.
    Reply {
        id: u64,
        /// The encoded response, or a status.
        result: Result<ByteBuf, Status>,
    },
    /// The store requests an [`Event::RunJob`] with this id, when `lane` is free.
    Job {
        /// The id of the job. It is unique within this life.
        id: u64,
        /// The lane that executes the job.
        lane: Lane,
    },
    /// The answer to [`Input::look`].
    Inspected(Box<Inspected>),
    /// The store has stopped by itself, because its disk failed or its files cannot be used. No
    /// more effects follow. The clients of open requests get no answer, as in a crash.
    Stopped {
        /// The reason, as readable text.
        why: String,
    },
}

/// An error instead of a response, as in a gRPC status.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Status {
    /// True if the request has not taken effect and never will. False if this is unknown.
    pub definite: bool,
    /// The error, as readable text.
    pub text: String,
}

/// The parts of the state that the world wants to see.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Look {
    /// If true, show all regions. If false, the store may omit regions that have not changed since
    /// the last look of this life.
    pub all: bool,
    /// The first index of the log to show, by region. Other regions, and those whose log begins
    /// later, show their whole log.
    pub logs: Vec<(u64, u64)>,
    /// Compute [`RegionView::digest`].
    pub digest: bool,
}

/// A store's description of its state after the event, as Raft sees it, durable or not.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Inspected {
    /// One view for each region with a peer on this store, including uninitialised ones.
    pub regions: Vec<RegionView>,
    /// The regions whose peer on this store was destroyed since the last look of this life.
    pub removed: Vec<u64>,
}

/// A role in an election.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize,
)]
pub enum Role {
    /// Follows a leader, or waits for one. Learners also have this role.
    #[default]
    Follower,
    /// Asks the others whether it would win an election (PreVote).
    PreCandidate,
    /// Asks for votes.
    Candidate,
    /// Leads the region in its term.
    Leader,
}

/// A member of a group: its peer id, which is also its Raft id, and its store.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Member {
    /// The id of the peer.
    pub peer: u64,
    /// The id of its store.
    pub store: NodeId,
}

/// An entry of a log.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct EntryView {
    /// The index of the entry.
    pub index: u64,
    /// The term of the entry.
    pub term: u64,
    /// The [`entry_digest`](super::digest::entry_digest) of its type and data. Equal entries have
    /// equal digests on all implementations.
    pub digest: u64,
}

/// The state of one peer after an event. The fields document the invariants of a correct store. The
/// monitors check them after every event.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RegionView {
    /// The id of the region.
    pub region: u64,
    /// The id of this store's peer in the region.
    pub peer: u64,
    /// The role of the peer.
    pub role: Role,
    /// The current term. It never decreases in a life.
    pub term: u64,
    /// The peer that got the vote in this term, or 0. It is set at most once per term and life.
    pub vote: u64,
    /// The known leader's peer id, or 0.
    pub leader: u64,
    /// The commit index. `commit <= last`. It never decreases in a life.
    pub commit: u64,
    /// The applied index. `applied <= commit` and `applied <= persisted` (rule R1 of chapter 2B).
    /// It never decreases in a life. A read on this store sees the effects of all entries up to
    /// this index.
    pub applied: u64,
    /// The last index that is known to be durable on this store. An installed snapshot counts when
    /// the installation is durable.
    pub persisted: u64,
    /// Index and term of the last entry that was removed from the front of the log. (0, 0) if the
    /// log is complete. `truncated.0 <= applied`.
    pub truncated: (u64, u64),
    /// The last index of the log, durable or not. Equal to `truncated.0` if the log is empty.
    pub last: u64,
    /// The entries up to `last`, without a gap. The first index is `truncated.0 + 1`, or the one in
    /// [`Look::logs`] if that is higher.
    pub entries: Vec<EntryView>,
    /// The term of the entry before the first one in `entries`. If `entries` is empty, the term of
    /// the entry `last`. 0 for index 0.
    pub before: u64,
    /// The range of the region, `[start, end)`. An empty end means no upper bound. `None` while the
    /// peer is uninitialised.
    pub range: Option<(ByteBuf, ByteBuf)>,
    /// The epoch of the region: `(conf_ver, version)`.
    pub epoch: (u64, u64),
    /// The voters of the current configuration.
    pub voters: Vec<Member>,
    /// The voters of the old configuration during a joint one; otherwise empty.
    pub outgoing: Vec<Member>,
    /// The learners of the current configuration.
    pub learners: Vec<Member>,
    /// With [`Look::digest`], the [`StateDigest`](super::digest::StateDigest) of the region's data
    /// at `applied`. It is equal on all replicas with an equal `applied`.
    pub digest: Option<u64>,
}

impl fmt::Display for Channel {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Channel::Raft => "raft",
            Channel::Snapshot => "snapshot",
            Channel::Scheduler => "scheduler",
            Channel::Client => "client",
        })
    }
}

impl fmt::Display for Lane {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Lane::LogWrite => "log writer",
            Lane::Apply => "apply",
            Lane::Region => "region worker",
        })
    }
}

impl fmt::Display for Role {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Role::Follower => "follower",
            Role::PreCandidate => "pre-candidate",
            Role::Candidate => "candidate",
            Role::Leader => "leader",
        })
    }
}
