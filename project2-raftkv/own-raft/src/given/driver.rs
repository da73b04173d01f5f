//! The adapter between a [`Raft`] and the store: it gathers the node's effects into Readys.
//!
//! [`Driver`] has the methods of `raftcore::RawNode` that the store calls, with the same contract.
//! So `raftkv::node` implements its trait `RaftNode` for either of them, and one type alias there
//! chooses. The tests drive the same adapter.
//!
//! After each call, the driver takes the node's effects and adds them to the next Ready. It keeps
//! the promises of [`contract`](super::contract), and panics with "contract: ..." at saves
//! that no storage could carry out. The tests check all other rules.
//!
//! PreVote, CheckQuorum and leases are options of the course's Raft, and are ignored here.

use std::collections::{BTreeMap, VecDeque};
use std::mem;

use bytes::Bytes;
use proto::eraftpb::{self, HardState, Message, MessageType, Snapshot};
use raftcore::{
    ByteCount, Error, Index, NOBODY, ReadState, Ready, Result, SoftState, Storage, StorageError,
};

use super::contract::{Config, Effect, Progress, Raft, Random, Role, Saved, Status};
use super::disk::Disk;
use super::message::{Body, Entry, Position};
use super::rng::Rng;
use super::wire;

/// A node, its storage, and the work that the next Ready will contain.
pub struct Driver<R, S> {
    node: R,
    store: S,
    id: u64,
    members: Vec<u64>,
    /// The node's status after its last call.
    status: Status,
    /// The next Ready. All messages are in `messages` until it is taken.
    next: Ready,
    /// The term and the vote that the node has saved, and its commit index.
    hard_state: HardState,
    /// The hard state as of the last Ready.
    taken: HardState,
    /// The number of the Ready with the saved term and vote.
    vote_ready: u64,
    /// The start and the end of the saved log.
    compacted: u64,
    last: Position,
    applied: u64,
    disk: Disk,
    /// The members whose snapshot is not built yet. The node hears of it at the next tick, so that
    /// it cannot ask in a loop.
    without_snapshot: Vec<u64>,
    /// Index and size of this leadership's uncommitted proposals, their sum, and its limit.
    uncommitted: VecDeque<(Index, ByteCount)>,
    uncommitted_bytes: u64,
    max_uncommitted_bytes: u64,
}

/// The state of a node and its saved log, with the field names of `raftcore::Status`.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct Summary {
    /// The role and the known leader.
    pub soft_state: SoftState,
    /// Term, vote and commit index, as the node reports them.
    pub hard_state: HardState,
    /// The last applied index.
    pub applied: u64,
    /// The index of the last saved entry.
    pub last_index: u64,
    /// The term of that entry.
    pub last_term: u64,
    /// On a leader, the progress of each member.
    pub progress: Option<BTreeMap<u64, Progress>>,
}

impl<R: Raft, S: Storage> Driver<R, S> {
    /// Starts a node from a storage. It reads the whole log into memory.
    pub fn new(config: raftcore::Config, store: S) -> Result<Self> {
        config.validate()?;
        let state = store.initial_state()?;
        let (start, end) = (store.first_index()? - 1, store.last_index()?);
        let last = Position { index: end, term: store.term(end)? };
        let mut entries = Vec::new();
        while let next = start + 1 + entries.len() as u64
            && next <= end
        {
            let stored = store.entries(next, end + 1, u64::MAX)?;
            entries.extend(stored.into_iter().map(wire::read_entry));
        }
        let applied = config.applied.max(start);
        let commit = state.hard_state.commit.max(applied);
        let hard_state = HardState { commit, ..state.hard_state };
        let saved = Saved {
            term: hard_state.term,
            vote: Some(hard_state.vote).filter(|&vote| vote != NOBODY),
            compacted: Position { index: start, term: store.term(start)? },
            entries,
            commit,
            applied,
        };
        let members = state.conf_state.voters;
        let settings = Config {
            id: config.id,
            members: members.clone(),
            election_tick: config.election_tick,
            heartbeat_tick: config.heartbeat_tick,
            random: Random(Rng::new(config.seed, config.id)),
            max_size_per_msg: config.max_size_per_msg,
        };
        let node = R::start(settings, saved);
        let mut driver = Driver {
            status: node.status(),
            node,
            store,
            id: config.id,
            members,
            next: Ready { number: 1, ..Ready::default() },
            hard_state,
            taken: hard_state,
            vote_ready: 0,
            compacted: start,
            last,
            applied,
            disk: Disk::new(end),
            without_snapshot: Vec::new(),
            uncommitted: VecDeque::new(),
            uncommitted_bytes: 0,
            max_uncommitted_bytes: config.max_uncommitted_size,
        };
        driver.gather(None)?;
        Ok(driver)
    }

    /// Returns the storage.
    pub fn store(&self) -> &S {
        &self.store
    }

    /// Returns the storage, for writing the content of a Ready.
    pub fn mut_store(&mut self) -> &mut S {
        &mut self.store
    }

    /// Advances the clock by one tick.
    pub fn tick(&mut self) -> Result<()> {
        for to in mem::take(&mut self.without_snapshot) {
            self.call(None, |node| node.on_snapshot_sent(to, false))?;
        }
        self.call(None, R::tick)
    }

    /// Starts an election now.
    pub fn campaign(&mut self) -> Result<()> {
        self.call(None, R::campaign)
    }

    /// Hands a message to the node, unless it is malformed or comes from a stranger.
    pub fn step(&mut self, message: Message) -> Result<()> {
        let (from, term, snapshot) = (message.from, message.term, message.snapshot.clone());
        if from == self.id || !self.members.contains(&from) {
            return Err(Error::UnknownPeer(from));
        }
        let body = wire::read(message)?;
        self.call(snapshot, |node| node.step(from, term, body))
    }

    /// Proposes a command, unless too many uncommitted bytes are waiting.
    pub fn propose(&mut self, _context: Bytes, data: Bytes) -> Result<()> {
        let (size, waiting) = (data.len() as u64, self.uncommitted_bytes);
        if size > 0 && waiting > 0 && waiting + size > self.max_uncommitted_bytes {
            return Err(Error::ProposalDropped { waiting, limit: self.max_uncommitted_bytes });
        }
        if !self.call(None, |node| node.propose(data))? {
            return Err(Error::NoLeader { term: self.status.term });
        }
        self.uncommitted.push_back((self.last.index, size));
        self.uncommitted_bytes += size;
        Ok(())
    }

    /// Starts a read. Its index comes in a Ready.
    pub fn read_index(&mut self, context: Bytes) -> Result<()> {
        let started = self.call(None, |node| node.read(context))?;
        started.then_some(()).ok_or(Error::ReadDropped("the node has refused it"))
    }

    /// Reports whether the snapshot for this member has arrived.
    pub fn report_snapshot(&mut self, id: u64, arrived: bool) {
        // A storage that has failed fails again in the next call, which can return the error.
        let _ = self.call(None, |node| node.on_snapshot_sent(id, arrived));
    }

    /// Does nothing: a node must repeat lost messages anyway.
    pub fn report_unreachable(&mut self, _id: u64) {}

    /// Does nothing: only leases need the time.
    pub fn set_now(&mut self, _now: u64) {}

    /// Does nothing: followers learn of a commit with the next heartbeat at the latest.
    pub fn announce_last(&mut self) {}

    /// Returns true if there is a Ready.
    pub fn has_ready(&self) -> bool {
        let next = &self.next;
        self.hard_state != self.taken
            || self.has_snapshot()
            || !(next.entries.is_empty() && next.committed_entries.is_empty())
            || !(next.messages.is_empty() && next.read_states.is_empty())
    }

    /// Returns true if the next Ready has a snapshot.
    pub fn has_snapshot(&self) -> bool {
        self.next.snapshot.is_some()
    }

    /// Takes the next Ready. Its data must be stored: no later Ready repeats it.
    pub fn ready(&mut self) -> Result<Ready> {
        let number = self.next.number;
        let mut ready =
            mem::replace(&mut self.next, Ready { number: number + 1, ..Ready::default() });
        ready.hard_state = Some(self.hard_state).filter(|&state| state != self.taken);
        self.taken = self.hard_state;
        ready.must_sync =
            self.vote_ready == number || ready.snapshot.is_some() || !ready.entries.is_empty();
        let vote_waits = self.vote_ready > self.disk.ready;
        (ready.persisted_messages, ready.messages) = mem::take(&mut ready.messages)
            .into_iter()
            .partition(|m| vote_waits || m.msg_type() == MessageType::MsgAppendResponse);
        Ok(ready)
    }

    /// Does nothing: the node has its log in memory, and never reads it from the storage.
    pub fn advance_append_async(&mut self, _ready: Ready) {}

    /// Reports that all Readys up to this number are durable.
    pub fn on_persist_ready(&mut self, number: u64) -> Result<()> {
        let Some(index) = self.disk.finish(number) else { return Ok(()) };
        self.call(None, |node| node.on_durable(index))
    }

    /// Reports that all entries up to this index are applied.
    pub fn advance_apply_to(&mut self, index: u64) {
        self.applied = self.applied.max(index);
    }

    /// Returns the ids of the members.
    pub fn members(&self) -> &[u64] {
        &self.members
    }

    /// Returns the saved log from index `low` on, or `None` if that entry is compacted. It includes
    /// the saves that no Ready has handed out yet.
    pub fn entries(&self, low: u64, max_size: u64) -> Result<Option<Vec<eraftpb::Entry>>> {
        if low <= self.compacted.max(self.store.first_index()? - 1) {
            return Ok(None);
        }
        let unwritten = self.next.entries.first().map_or(self.last.index + 1, |entry| entry.index);
        let mut entries = Vec::new();
        if low < unwritten {
            entries = self.store.entries(low, unwritten, max_size)?;
        }
        if low + entries.len() as u64 >= unwritten {
            entries.extend(self.next.entries.iter().filter(|entry| entry.index >= low).cloned());
        }
        Ok(Some(entries))
    }

    /// Returns the term of a saved entry, or of the last compacted one.
    pub fn term(&self, index: u64) -> Result<Option<u64>> {
        let snapshot = self.next.snapshot.as_ref().and_then(wire::end_of);
        Ok(match (self.next.entries.iter().find(|entry| entry.index == index), snapshot) {
            (Some(entry), _) => Some(entry.term),
            (None, Some(last)) => (last.index == index).then_some(last.term),
            (None, None) => self.store.term(index).ok().filter(|_| index <= self.last.index),
        })
    }

    /// Describes the node.
    pub fn status(&self) -> Summary {
        let Status { role, term, vote, leader, commit, ref progress } = self.status;
        let members = || progress.iter().map(|member| (member.id, *member)).collect();
        let role = match role {
            Role::Follower => raftcore::Role::Follower,
            Role::Candidate => raftcore::Role::Candidate,
            Role::Leader => raftcore::Role::Leader,
        };
        Summary {
            soft_state: SoftState { role, leader_id: leader.unwrap_or(NOBODY) },
            hard_state: HardState { term, vote: vote.unwrap_or(NOBODY), commit },
            applied: self.applied,
            last_index: self.last.index,
            last_term: self.last.term,
            progress: (role == raftcore::Role::Leader).then(members),
        }
    }

    /// Makes one call of the node. `received` is the snapshot that the call may install.
    fn call<T>(&mut self, received: Option<Snapshot>, call: impl FnOnce(&mut R) -> T) -> Result<T> {
        let compacted = self.store.first_index()? - 1;
        if compacted > self.compacted {
            self.compacted = compacted;
            self.node.on_compacted(compacted);
        }
        let result = call(&mut self.node);
        self.gather(received)?;
        Ok(result)
    }

    /// Adds the node's effects to the next Ready.
    fn gather(&mut self, mut received: Option<Snapshot>) -> Result<()> {
        for effect in self.node.take_effects() {
            match effect {
                Effect::SaveVote { term, vote } => self.save_vote(term, vote.unwrap_or(NOBODY)),
                Effect::SaveEntries(entries) => self.save_entries(entries),
                Effect::InstallSnapshot => self.install(received.take()),
                Effect::Send { to, term, body } => self.send(to, term, body)?,
                Effect::Apply(entry) => self.next.committed_entries.push(wire::write_entry(entry)),
                Effect::Read { context, index } => {
                    self.next.read_states.push(ReadState { index, request_ctx: context });
                }
            }
        }
        let before = mem::replace(&mut self.status, self.node.status());
        let (commit, last) = (self.status.commit, self.last.index);
        assert!(
            commit <= last,
            "contract: the commit index is {commit}, but the saved log ends at {last}"
        );
        self.hard_state.commit = self.hard_state.commit.max(commit);
        while let Some(&(index, size)) = self.uncommitted.front()
            && (index <= commit || before.term != self.status.term)
        {
            self.uncommitted.pop_front();
            self.uncommitted_bytes -= size;
        }
        Ok(())
    }

    fn save_vote(&mut self, term: u64, vote: u64) {
        if (term, vote) != (self.hard_state.term, self.hard_state.vote) {
            self.hard_state = HardState { term, vote, ..self.hard_state };
            self.vote_ready = self.next.number;
        }
    }

    fn save_entries(&mut self, entries: Vec<Entry>) {
        let (Some(first), Some(last)) = (entries.first(), entries.last()) else { return };
        let (first, end, commit) = (first.index, self.last.index, self.hard_state.commit);
        assert!(
            first <= end + 1,
            "contract: SaveEntries starts at {first}, but the saved log ends at {end}"
        );
        assert!(
            first > commit,
            "contract: SaveEntries replaces entry {first}, but {commit} is committed"
        );
        let is_consecutive = (first..).zip(&entries).all(|(index, entry)| entry.index == index);
        assert!(is_consecutive, "contract: the indexes in SaveEntries are not consecutive");
        self.last = Position { index: last.index, term: last.term };
        self.disk.begin(self.next.number, first, last.index);
        let kept = self.next.entries.partition_point(|entry| entry.index < first);
        self.next.entries.truncate(kept);
        self.next.entries.extend(entries.into_iter().map(wire::write_entry));
    }

    fn install(&mut self, received: Option<Snapshot>) {
        let last = received.as_ref().and_then(wire::end_of);
        self.last =
            last.expect("contract: InstallSnapshot needs a snapshot that this call has received");
        let (index, commit) = (self.last.index, self.hard_state.commit);
        assert!(
            index > commit,
            "contract: the installed snapshot ends at {index}, but {commit} is committed"
        );
        self.compacted = index;
        self.disk.begin(self.next.number, 1, index);
        self.next.snapshot = received;
        self.next.entries.clear();
        self.next.committed_entries.clear();
    }

    fn send(&mut self, to: u64, term: u64, body: Body) -> Result<()> {
        let mut snapshot = None;
        if let Body::Snapshot { last } = body {
            match self.store.snapshot(last.index, to) {
                Err(StorageError::SnapshotTemporarilyUnavailable) => {
                    self.without_snapshot.push(to);
                    return Ok(());
                }
                built => snapshot = Some(built?),
            }
        }
        self.next.messages.push(Message { from: self.id, to, term, snapshot, ..wire::write(body) });
        Ok(())
    }
}
