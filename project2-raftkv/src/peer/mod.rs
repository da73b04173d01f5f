//! A peer: one replica of a region, with its clients, its consensus node, its log and its data.
//!
//! A [`Peer`] makes decisions and never waits. Its inputs are events: a tick, a message, a
//! proposal, or the report that something is durable or applied. It adds the resulting work to a
//! [`Round`], which belongs to its store. The store turns a round into *one* commit of the log, one
//! of the data, and messages. So a peer never opens a transaction, and a hundred peers need no more
//! fsyncs than one.
//!
//! | file | event | result |
//! |---|---|---|
//! | `propose` | a client writes | an entry in the leader's log, and a waiting callback |
//! | `read` | a client reads | an index; when it is applied, permission to read the data |
//! | `ready` | consensus has a Ready | entries to persist or apply, messages, a snapshot |
//! | `done` | work is complete | persisted messages are sent, callbacks completed |
//! | `gc` | the log has grown | a command to truncate it |
//!
//! # The result of a proposal
//!
//! A callback waits under the index *and term* of its entry. An applied entry decides all proposals
//! for its index. If the term is the same, it is our entry, and the write has happened. If the term
//! differs, our entry has lost its place forever. The answer is then `StaleCommand`, and the client
//! can safely retry. The same holds for a proposal at a later index if its term is older than that
//! of the applied entry, because terms never decrease along a log.
//!
//! A deposed leader may not know yet which entry is applied at the index. It keeps waiting, and at
//! the deadline it answers that the outcome is unknown ([`Refusal::Unknown`]). A peer that still
//! leads continues to wait, because the entry can be applied at any moment.
//!
//! # Invariants
//!
//! - `applied <= persisted` (R1): consensus hands out only entries that are durable here.
//! - The persisted messages of a Ready are sent when all Readys up to it are durable, in order.
//! - Every callback is completed once, because completion consumes it.
//! - No Ready is taken while a snapshot is being installed.

mod done;
mod gc;
mod invariants;
mod propose;
mod read;
mod ready;
mod round;

use std::collections::{BTreeMap, VecDeque};

use proto::eraftpb::MessageType;
use proto::metapb::{self, Region};
use proto::raft_cmdpb::{RaftCmdRequest, RaftRequestHeader};
use proto::raft_serverpb::RaftMessage;
use raftcore::{Index, Term};

pub use gc::GcLimits;
pub use round::{Answer, ReadGrant, Restore, Round, Turned};

use crate::Result;
use crate::apply::Applied;
use crate::callback::Callback;
use crate::error::Refusal;
use crate::node::{NodeStatus, RaftNode};
use crate::observer::PeerView;
use crate::reader::RegionReader;

/// The maximum number of remembered non-members. They are only hints: if there are too many, all
/// are forgotten.
const MAX_STRANGERS: usize = 32;

/// A time in microseconds since a starting point that the driver chooses. It never decreases.
pub type Micros = u64;

/// The callback of a write.
pub type WriteCallback = Callback<Applied>;

/// The callback of a read.
pub type ReadCallback = Callback<Result<RegionReader, Refusal>>;

/// A write that is to be proposed.
#[derive(Debug)]
pub struct Write {
    /// The changes to write.
    pub request: Box<RaftCmdRequest>,
    /// The callback for the result.
    pub callback: WriteCallback,
    /// The time after which an answer is useless.
    pub deadline: Micros,
}

/// A read that waits for permission.
#[derive(Debug)]
pub struct Read {
    /// The header, with the region and its epoch.
    pub header: RaftRequestHeader,
    /// The callback for the result.
    pub callback: ReadCallback,
    /// The time after which an answer is useless.
    pub deadline: Micros,
}

struct Proposal {
    callback: WriteCallback,
    deadline: Micros,
}

/// A Ready that was taken from consensus and is not durable yet, as far as we know.
struct Unpersisted {
    number: u64,
    /// True if its write must be synced.
    sync: bool,
    /// The messages that can be sent when the Ready is durable.
    messages: Vec<RaftMessage>,
    /// The indexes of its first and last entry.
    entries: Option<(Index, Index)>,
}

/// One replica of a region. The module's documentation explains it.
pub struct Peer<N: RaftNode> {
    node: N,
    me: metapb::Peer,
    region_id: u64,
    /// The last applied index. Readers of the data engine see the effect of all entries up to it.
    applied: u64,
    /// The waiting proposals, by index and term of their entry.
    proposals: BTreeMap<(Index, Term), Proposal>,
    reads: read::Reads,
    /// The Readys that are not durable yet, in the order of their numbers.
    unpersisted: VecDeque<Unpersisted>,
    /// The last durable index of the log, as far as is known since the start.
    persisted: u64,
    /// The Ready whose snapshot is being installed.
    installing: Option<u64>,
    /// The number of ticks since the start, and its value when a leader was last heard from.
    ticks: u64,
    leader_heard: u64,
    /// The senders that are not members, as far as this peer knows. A peer without data knows no
    /// members.
    strangers: BTreeMap<u64, metapb::Peer>,
    /// The number of ticks for which a leader is still named to clients after its last message.
    hint_ticks: u64,
    log_bytes: u64,
}

impl<N: RaftNode> Peer<N> {
    /// Creates the peer `me` of a region, with a node that was just started. All entries up to
    /// `applied` are in the data engine. `hint_ticks` is the number of ticks for which a leader is
    /// still named to clients after its last message.
    pub fn new(node: N, me: metapb::Peer, applied: u64, hint_ticks: u64) -> Self {
        let region_id = node.storage().region().id;
        let persisted = node.storage().raft_state().last_index;
        Peer {
            node,
            me,
            region_id,
            applied,
            proposals: BTreeMap::new(),
            reads: read::Reads::default(),
            unpersisted: VecDeque::new(),
            persisted,
            installing: None,
            ticks: 0,
            leader_heard: 0,
            strangers: BTreeMap::new(),
            hint_ticks,
            log_bytes: 0,
        }
    }

    /// Returns the region of this replica.
    pub fn region(&self) -> &Region {
        self.node.storage().region()
    }

    /// Returns this peer's id and store.
    pub fn me(&self) -> metapb::Peer {
        self.me
    }

    /// Returns the state of the node.
    pub fn status(&self) -> NodeStatus {
        self.node.status()
    }

    pub fn node(&self) -> &N {
        &self.node
    }

    /// Returns the node mutably, for callers that know its type.
    pub fn node_mut(&mut self) -> &mut N {
        &mut self.node
    }

    /// Returns the last applied index. All entries up to it are in the data engine.
    pub fn applied(&self) -> u64 {
        self.applied
    }

    /// Returns the last durable index of the log.
    pub fn persisted(&self) -> u64 {
        self.persisted
    }

    /// Returns true if a snapshot is being installed.
    pub fn is_installing(&self) -> bool {
        self.installing.is_some()
    }

    /// Returns the number of waiting writes and reads.
    pub fn waiting(&self) -> usize {
        self.proposals.len() + self.reads.len()
    }

    /// Returns true if any read is waiting.
    pub fn has_readers(&self) -> bool {
        self.reads.len() > 0
    }

    /// Returns the state for observers, or `None` if it equals `told`, the last state that they
    /// received.
    pub fn changed_view(&self, told: Option<&PeerView>) -> Option<PeerView> {
        let status = self.status();
        let (leader, is_leader, term) = (self.certain_leader(), status.is_leader(), status.term);
        let same = told.is_some_and(|told| {
            (told.leader, told.is_leader, told.term) == (leader, is_leader, term)
                && told.region == *self.region()
        });
        (!same).then(|| PeerView {
            region: self.region().clone(),
            me: self.me,
            leader,
            is_leader,
            term,
        })
    }

    /// Returns the leader, if this peer is certain of it: itself, or a leader that it has heard
    /// from recently. Clients follow a hint without a pause, so a wrong hint is worse than none.
    pub fn certain_leader(&self) -> Option<metapb::Peer> {
        let status = self.node.status();
        let fresh = status.is_leader() || self.ticks - self.leader_heard <= self.hint_ticks;
        let known = self.region().peers.iter().find(|peer| peer.id == status.leader_id);
        known.filter(|_| fresh).copied()
    }

    /// Handles one tick: advances the clock of consensus, and ends requests whose deadline has
    /// passed.
    ///
    /// # Errors
    /// The storage failed.
    pub fn tick(&mut self, now: Micros, round: &mut Round) -> Result<()> {
        self.ticks += 1;
        self.node.tick()?;
        let status = self.node.status();
        self.refuse_outdated_proposals(status.term, round);
        // While this peer still leads in the same term, its proposals can still be applied. Their
        // callers may hold latches, and must keep them until then. The client does not wait for
        // this, because it has its own timeout.
        let mine = |term: u64| status.is_leader() && status.term == term;
        let late: Vec<(Index, Term)> = self
            .proposals
            .iter()
            .filter(|((_, term), proposal)| proposal.deadline <= now && !mine(*term))
            .map(|(&place, _)| place)
            .collect();
        for place in late {
            if let Some(proposal) = self.proposals.remove(&place) {
                let unknown = Refusal::Unknown("it was not applied in time".into());
                round.answers.push(Answer::Write(proposal.callback, Err(unknown)));
            }
        }
        let expired = self.reads.expire(now);
        self.refuse_reads(expired, round);
        Ok(())
    }

    /// Handles a message from another peer of the region. Drops messages for other peers and
    /// messages whose envelope does not match. Also drops snapshots, which must go through
    /// [`Peer::step_snapshot`].
    ///
    /// # Errors
    /// The storage failed.
    pub fn step(&mut self, envelope: RaftMessage) -> Result<()> {
        let is_snapshot = envelope
            .message
            .as_ref()
            .is_some_and(|message| message.msg_type() == MessageType::MsgSnapshot);
        if is_snapshot { Ok(()) } else { self.step_any(envelope) }
    }

    /// Handles a snapshot message. The snapshot is staged, or it is not needed and only gets an
    /// answer.
    ///
    /// # Errors
    /// The storage failed.
    pub fn step_snapshot(&mut self, envelope: RaftMessage) -> Result<()> {
        self.step_any(envelope)
    }

    fn step_any(&mut self, envelope: RaftMessage) -> Result<()> {
        let (from, to) = (envelope.from_peer, envelope.to_peer);
        let Some(message) = envelope.message else { return Ok(()) };
        let ours = envelope.region_id == self.region_id && to.is_some_and(|to| to.id == self.me.id);
        // The receiver has already checked the envelope against the connection. The message in it
        // must have the same sender.
        let honest = from.is_some_and(|from| from.id == message.from && from.id != self.me.id);
        if !ours || !honest || message.to != self.me.id {
            tracing::trace!(region = self.region_id, ?from, ?to, "dropped a stray message");
            return Ok(());
        }
        self.remember(from);
        let word_of_leader = matches!(
            message.msg_type(),
            MessageType::MsgAppend | MessageType::MsgHeartbeat | MessageType::MsgSnapshot
        ) && message.term >= self.node.status().term;
        match self.node.step(message) {
            Ok(()) if word_of_leader => self.leader_heard = self.ticks,
            Ok(()) => {}
            Err(error @ raftcore::Error::Storage(_)) => return Err(error.into()),
            Err(error) => {
                tracing::trace!(region = self.region_id, %error, "refused a message");
            }
        }
        Ok(())
    }

    /// Remembers a sender that is not a member, so that it can get an answer.
    fn remember(&mut self, from: Option<metapb::Peer>) {
        let Some(from) = from else { return };
        if self.region().peers.iter().any(|peer| peer.id == from.id) {
            self.strangers.remove(&from.id);
            return;
        }
        if self.strangers.len() >= MAX_STRANGERS {
            self.strangers.clear();
        }
        self.strangers.insert(from.id, from);
    }

    /// Returns the peer with this id and its store, if known.
    pub fn address_of(&self, id: u64) -> Option<metapb::Peer> {
        let member = self.region().peers.iter().find(|peer| peer.id == id);
        member.or_else(|| self.strangers.get(&id)).copied()
    }

    /// Returns the senders that are not members, as far as this peer knows.
    pub fn strangers(&self) -> impl Iterator<Item = &metapb::Peer> {
        self.strangers.values()
    }

    /// Returns the number of ticks since a leader was last heard from, or 0 on a leader.
    pub fn leaderless(&self) -> u64 {
        if self.node.status().is_leader() { 0 } else { self.ticks - self.leader_heard }
    }

    /// Handles an applied entry that changed the region. Waiting reads were made for the old range.
    /// If the range has changed, they are refused. Otherwise a scan would return too few pairs, and
    /// the client would not notice.
    pub fn set_region(&mut self, region: Region, round: &mut Round) {
        let before = self.region().region_epoch;
        self.node.storage_mut().set_region(region);
        let refusal = crate::region::check_epoch(self.region(), before.as_ref());
        let Err(why) = refusal else { return };
        for read in self.reads.take_all() {
            round.answers.push(Answer::NoRead(read.callback, why.clone()));
        }
    }

    /// Reports that the transport could not reach the peer on `store`.
    pub fn unreachable(&mut self, store: u64) {
        if let Some(id) = self.peer_on(store) {
            self.node.report_unreachable(id);
        }
    }

    /// Reports whether the snapshot to the peer on `store` has arrived or was lost.
    pub fn snapshot_sent(&mut self, store: u64, arrived: bool) {
        if let Some(id) = self.peer_on(store) {
            self.node.report_snapshot(id, arrived);
        }
    }

    fn peer_on(&self, store: u64) -> Option<u64> {
        self.region().peers.iter().find(|peer| peer.store_id == store).map(|peer| peer.id)
    }

    /// Closes this peer. All waiting writes get an unknown outcome, and all waiting reads are
    /// refused.
    pub fn close(&mut self, round: &mut Round) {
        for (_, proposal) in std::mem::take(&mut self.proposals) {
            let unknown = Refusal::Unknown("the peer was closed".into());
            round.answers.push(Answer::Write(proposal.callback, Err(unknown)));
        }
        let reads = self.reads.take_all();
        self.refuse_reads(reads, round);
    }
}
