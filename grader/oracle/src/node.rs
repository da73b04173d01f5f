//! Runs raft-rs under our peers: a [`MembershipNode`] that uses the crate `raft`.
//!
//! In project 3, any implementation of [`MembershipNode`] can drive a `Peer`. This module provides
//! a second implementation, next to our own core. It lets the suite of stage 3B run on a Raft that
//! we did not write, with its stores, splits, snapshots and crashes. That proves that the peers do
//! not depend on details of our core.
//!
//! The log stays in our `PeerStorage`, and raft-rs reads it through [`Log`]. Messages, entries and
//! snapshots have different Rust types with the same encoding, so they are converted through bytes.
//!
//! # Differences between raft-rs and our core
//!
//! - **Reads before the first commit of a term**: raft-rs silently drops a read if the leader has
//!   not committed an entry in its term. Our peers need the error [`raftcore::Error::ReadDropped`],
//!   because otherwise their client gets no answer. So [`RaftRs::read_index`] checks this first.
//! - **Restored snapshots**: raft-rs must learn that a snapshot is persisted before it learns that
//!   the snapshot is applied. Our peers report these events in the opposite order. So
//!   [`RaftRs::advance_apply_to`] delays a report that comes too early.
//! - **Campaigns while a snapshot is installed**: before a campaign, raft-rs looks for membership
//!   changes among the entries that are committed but not applied. The log does not contain these
//!   entries, so raft-rs panics. TiKV's peer does not tick its node during that time and prevents
//!   campaigns. [`RaftRs::is_installing`] serves the same purpose here.
//! - **Membership changes that come too early**: raft-rs replaces them with an empty entry and
//!   reports success. [`peer`] contains the checks with which TiKV's peer prevents this, as in
//!   stage 3A.
//! - **Removed leaders**: in raft-rs they continue to send heartbeats, and in our core they stop.
//!   This makes no difference, because the store destroys such a peer at once.
//! - **Election timeouts**: raft-rs gets them from the operating system's random numbers. Here they
//!   come from the seed, as in [`subject`](crate::subject).
//! - **Leases**: our core implements them, but in TiKV the peer does. This node has none, so
//!   `suspend_lease` does nothing.

use std::collections::VecDeque;

use bytes::Bytes;
use multiraft::membership::{Error, MemberStatus, MembershipNode};
use proto::eraftpb::{self, MessageType};
use raft::storage::GetEntriesContext;
use raft::{ProgressState, RawNode, SnapshotStatus, StateRole};
use raftcore::{Role, Storage as _};
use raftkv::node::{NodeStatus, RaftNode};
use raftkv::peer_storage::PeerStorage;
use sim::rng::Rng;

use crate::peer;

/// Our log, as raft-rs reads it.
pub struct Log(PeerStorage);

/// The consensus node of one peer, implemented by raft-rs.
pub struct RaftRs {
    raw: RawNode<Log>,
    rng: Rng,
    /// The term and the role at the time when the election timeout was drawn.
    drawn: (u64, StateRole),
    election_tick: usize,
    /// The raft-rs form of each Ready that was taken but not advanced yet.
    taken: VecDeque<raft::Ready>,
    /// The index of a snapshot that is applied but not persisted yet, or 0.
    applied_early: u64,
}

/// Converts a raft-rs message to our type. This cannot fail: both types have the same proto3
/// encoding.
fn ours<M: prost::Message + Default>(theirs: &impl protobuf::Message) -> M {
    let bytes = theirs.write_to_bytes().expect("proto3 messages always encode");
    M::decode(&bytes[..]).expect("what one side writes the other can read")
}

/// Converts one of our messages to raft-rs's type.
fn theirs<M: protobuf::Message>(ours: &impl prost::Message) -> M {
    M::parse_from_bytes(&ours.encode_to_vec()).expect("what one side writes the other can read")
}

fn all<M: prost::Message + Default>(theirs: &[impl protobuf::Message]) -> Vec<M> {
    theirs.iter().map(ours).collect()
}

fn storage_error(error: raftcore::StorageError) -> raft::Error {
    use raftcore::StorageError as Ours;
    raft::Error::Store(match error {
        Ours::Compacted => raft::StorageError::Compacted,
        Ours::Unavailable => raft::StorageError::Unavailable,
        Ours::SnapshotTemporarilyUnavailable => raft::StorageError::SnapshotTemporarilyUnavailable,
        Ours::Other(text) => raft::StorageError::Other(text.into()),
    })
}

impl raft::Storage for Log {
    fn initial_state(&self) -> raft::Result<raft::RaftState> {
        let state = self.0.initial_state().map_err(storage_error)?;
        Ok(raft::RaftState::new(theirs(&state.hard_state), theirs(&state.conf_state)))
    }

    fn entries(
        &self,
        low: u64,
        high: u64,
        max_size: impl Into<Option<u64>>,
        _: GetEntriesContext,
    ) -> raft::Result<Vec<raft::eraftpb::Entry>> {
        let most = max_size.into().unwrap_or(u64::MAX);
        let entries = self.0.entries(low, high, most).map_err(storage_error)?;
        Ok(entries.iter().map(theirs).collect())
    }

    fn term(&self, index: u64) -> raft::Result<u64> {
        self.0.term(index).map_err(storage_error)
    }

    fn first_index(&self) -> raft::Result<u64> {
        self.0.first_index().map_err(storage_error)
    }

    fn last_index(&self) -> raft::Result<u64> {
        self.0.last_index().map_err(storage_error)
    }

    fn snapshot(&self, request_index: u64, to: u64) -> raft::Result<raft::eraftpb::Snapshot> {
        self.0.snapshot(request_index, to).map(|snapshot| theirs(&snapshot)).map_err(storage_error)
    }
}

impl RaftRs {
    /// Creates a node from the state in its storage, as `raftstore::MakeNode` requires.
    ///
    /// # Errors
    /// The configuration is not valid.
    pub fn new(config: raftcore::Config, store: PeerStorage) -> raftcore::Result<Self> {
        let ticks = |ticks: u64| usize::try_from(ticks).unwrap_or(usize::MAX);
        let raft_config = raft::Config {
            id: config.id,
            election_tick: ticks(config.election_tick),
            heartbeat_tick: ticks(config.heartbeat_tick),
            applied: config.applied,
            max_size_per_msg: config.max_size_per_msg,
            max_inflight_msgs: config.max_inflight_msgs,
            max_uncommitted_size: config.max_uncommitted_size,
            max_committed_size_per_ready: config.max_committed_size_per_ready,
            pre_vote: config.pre_vote,
            check_quorum: config.check_quorum,
            ..raft::Config::default()
        };
        let logger = slog::Logger::root(slog::Discard, slog::o!());
        let raw = RawNode::new(&raft_config, Log(store), &logger)
            .map_err(|error| raftcore::Error::Config(error.to_string()))?;
        let mut node = RaftRs {
            raw,
            rng: Rng::fork(config.seed ^ config.id.rotate_left(32), "election timeouts"),
            drawn: (u64::MAX, StateRole::Follower),
            election_tick: raft_config.election_tick,
            taken: VecDeque::new(),
            applied_early: 0,
        };
        node.draw();
        Ok(node)
    }

    /// Returns raft-rs's node, for inspection.
    pub fn raw(&self) -> &RawNode<Log> {
        &self.raw
    }

    /// Returns true if a snapshot has replaced the log but is not applied yet.
    pub fn is_installing(&self) -> bool {
        self.raw.raft.raft_log.applied < self.raw.store().0.truncated().index
    }

    /// Returns the log's entries from `index` on, including those that are not stored yet.
    pub fn entries_from(&self, index: u64) -> Vec<eraftpb::Entry> {
        let log = &self.raw.raft.raft_log;
        let end = log.last_index() + 1;
        if index >= end {
            return Vec::new();
        }
        log.slice(index, end, None, GetEntriesContext::empty(false))
            .map(|entries| all(&entries))
            .unwrap_or_default()
    }

    // raft-rs draws a new timeout whenever the role or the term changes. Replace it with one from
    // the seed.
    fn draw(&mut self) {
        let now = (self.raw.raft.term, self.raw.raft.state);
        if now != self.drawn {
            self.drawn = now;
            let timeout = self.election_tick + self.rng.below(self.election_tick);
            self.raw.raft.set_randomized_election_timeout(timeout);
        }
    }

    /// Converts the result of a call that may have changed the node.
    fn done(&mut self, result: raft::Result<()>) -> raftcore::Result<()> {
        self.draw();
        result.map_err(|error| self.refusal(&error))
    }

    fn refusal(&self, error: &raft::Error) -> raftcore::Error {
        let raft = &self.raw.raft;
        match error {
            raft::Error::ProposalDropped if raft.state != StateRole::Leader => {
                raftcore::Error::NoLeader { term: raft.term }
            }
            raft::Error::ProposalDropped if raft.prs().get(raft.id).is_none() => {
                raftcore::Error::NotAMember
            }
            raft::Error::ProposalDropped if raft.lead_transferee.is_some() => {
                raftcore::Error::Refused("leadership is being handed over")
            }
            raft::Error::ProposalDropped => raftcore::Error::ProposalDropped {
                waiting: raft.uncommitted_size() as u64,
                limit: 0,
            },
            raft::Error::StepPeerNotFound => raftcore::Error::UnknownPeer(0),
            raft::Error::Store(error) => {
                raftcore::Error::Storage(raftcore::StorageError::Other(error.to_string()))
            }
            _ => raftcore::Error::Malformed("raft-rs refuses it"),
        }
    }

    /// Reports a snapshot that was applied too early, once it is persisted.
    fn apply_what_came_early(&mut self) {
        let early = self.applied_early;
        if early > 0 && self.raw.raft.raft_log.persisted >= early {
            self.applied_early = 0;
            self.raw.advance_apply_to(early);
        }
    }
}

impl RaftNode for RaftRs {
    fn storage(&self) -> &PeerStorage {
        &self.raw.store().0
    }

    fn storage_mut(&mut self) -> &mut PeerStorage {
        &mut self.raw.mut_store().0
    }

    fn tick(&mut self) -> raftcore::Result<()> {
        if !self.is_installing() {
            self.raw.tick();
        }
        self.done(Ok(()))
    }

    fn set_now(&mut self, _: u64) {}

    fn step(&mut self, message: eraftpb::Message) -> raftcore::Result<()> {
        if self.is_installing() && message.msg_type() == MessageType::MsgTimeoutNow {
            return Ok(());
        }
        let from = message.from;
        let result = self.raw.step(theirs(&message));
        match self.done(result) {
            Err(raftcore::Error::UnknownPeer(_)) => Err(raftcore::Error::UnknownPeer(from)),
            other => other,
        }
    }

    fn campaign(&mut self) -> raftcore::Result<()> {
        // raft-rs does not check whether this node is a voter.
        let may = self.raw.raft.promotable() && !self.is_installing();
        let result = if may { self.raw.campaign() } else { Ok(()) };
        self.done(result)
    }

    fn propose(&mut self, data: Bytes) -> raftcore::Result<()> {
        let result = self.raw.propose(Vec::new(), data.to_vec());
        self.done(result)
    }

    fn read_index(&mut self, context: Bytes) -> raftcore::Result<()> {
        let raft = &self.raw.raft;
        if raft.state == StateRole::Leader && !raft.commit_to_current_term() {
            return Err(raftcore::Error::ReadDropped("nothing is committed in this term yet"));
        }
        if raft.leader_id == 0 {
            return Err(raftcore::Error::NoLeader { term: raft.term });
        }
        self.raw.read_index(context.to_vec());
        self.done(Ok(()))
    }

    fn has_ready(&self) -> bool {
        self.raw.has_ready()
    }

    fn ready(&mut self) -> raftcore::Result<raftcore::Ready> {
        let mut ready = self.raw.ready();
        let snapshot = Some(ready.snapshot()).filter(|snapshot| !snapshot.is_empty()).map(ours);
        let read_states = ready.take_read_states().into_iter().map(|read| raftcore::ReadState {
            index: read.index,
            request_ctx: read.request_ctx.into(),
        });
        let taken = raftcore::Ready {
            number: ready.number(),
            soft_state: None,
            hard_state: ready.hs().map(ours),
            read_states: read_states.collect(),
            snapshot,
            entries: all(ready.entries()),
            must_sync: ready.must_sync(),
            messages: all(&ready.take_messages()),
            persisted_messages: all(&ready.take_persisted_messages()),
            committed_entries: all(&ready.take_committed_entries()),
        };
        self.taken.push_back(ready);
        Ok(taken)
    }

    fn advance_append_async(&mut self, ready: raftcore::Ready) {
        let first = self.taken.pop_front().expect("a Ready is advanced once, in its turn");
        assert_eq!(first.number(), ready.number, "Readys are advanced in their order");
        self.raw.advance_append_async(first);
    }

    fn on_persist_ready(&mut self, number: u64) -> raftcore::Result<()> {
        self.raw.on_persist_ready(number);
        self.apply_what_came_early();
        self.done(Ok(()))
    }

    fn advance_apply_to(&mut self, index: u64) {
        let log = &self.raw.raft.raft_log;
        if index > log.persisted {
            self.applied_early = index;
        } else if index > log.applied {
            self.raw.advance_apply_to(index);
            self.draw();
        }
    }

    fn report_unreachable(&mut self, id: u64) {
        self.raw.report_unreachable(id);
    }

    fn report_snapshot(&mut self, id: u64, arrived: bool) {
        let status = if arrived { SnapshotStatus::Finish } else { SnapshotStatus::Failure };
        self.raw.report_snapshot(id, status);
    }

    fn status(&self) -> NodeStatus {
        let raft = &self.raw.raft;
        let leads = raft.state == StateRole::Leader;
        let slowest = raft.prs().iter().map(|(_, progress)| progress.matched).min();
        NodeStatus {
            role: match raft.state {
                StateRole::Follower => Role::Follower,
                StateRole::PreCandidate => Role::PreCandidate,
                StateRole::Candidate => Role::Candidate,
                StateRole::Leader => Role::Leader,
            },
            term: raft.term,
            vote: raft.vote,
            leader_id: raft.leader_id,
            committed: raft.raft_log.committed,
            last_index: raft.raft_log.last_index(),
            slowest_match: slowest.filter(|_| leads).unwrap_or(0),
        }
    }
}

impl MembershipNode for RaftRs {
    fn propose_conf_change(
        &mut self,
        change: &eraftpb::ConfChange,
    ) -> multiraft::membership::Result<()> {
        let result = peer::propose(&mut self.raw, theirs(change));
        self.draw();
        result.map_err(|why| self.why_not(why))
    }

    fn apply_conf_change(
        &mut self,
        change: &eraftpb::ConfChange,
    ) -> multiraft::membership::Result<eraftpb::ConfState> {
        let change: raft::eraftpb::ConfChange = theirs(change);
        let result = self.raw.apply_conf_change(&change);
        self.draw();
        // An invalid change has no effect on any replica.
        result.map(|conf| ours(&conf)).map_err(|_| Error::BadChange("raft-rs refuses it"))
    }

    fn transfer_leader(&mut self, to: u64) -> multiraft::membership::Result<()> {
        let result = peer::transfer(&mut self.raw, to);
        self.draw();
        result.map_err(|why| self.why_not(why))
    }

    fn conf_state(&self) -> eraftpb::ConfState {
        ours(&self.raw.raft.prs().conf().to_conf_state())
    }

    fn pending_conf_index(&self) -> u64 {
        self.raw.raft.pending_conf_index
    }

    fn transferee(&self) -> Option<u64> {
        self.raw.raft.lead_transferee
    }

    fn members(&self) -> Vec<MemberStatus> {
        let raft = &self.raw.raft;
        if raft.state != StateRole::Leader {
            return Vec::new();
        }
        let learners = self.conf_state().learners;
        let mut members: Vec<MemberStatus> = raft
            .prs()
            .iter()
            .map(|(&id, progress)| MemberStatus {
                id,
                learner: learners.contains(&id),
                match_index: progress.matched,
                snapshot: progress.state == ProgressState::Snapshot,
            })
            .collect();
        members.sort_by_key(|member| member.id);
        members
    }

    fn id(&self) -> u64 {
        self.raw.raft.id
    }
}

impl RaftRs {
    fn why_not(&self, why: peer::WhyNot) -> Error {
        let raft = &self.raw.raft;
        match why {
            peer::WhyNot::ChangePending => Error::ChangePending {
                pending: raft.pending_conf_index,
                applied: raft.raft_log.applied,
            },
            peer::WhyNot::NoVoterLeft => Error::BadChange("no voter would be left"),
            peer::WhyNot::CannotChange => Error::BadChange("this change is not possible now"),
            peer::WhyNot::HandsOver(to) => Error::HandsOver { to },
            peer::WhyNot::CannotLead(id, why) => Error::CannotLead { id, why },
            peer::WhyNot::Raft(error) => Error::Raft(self.refusal(&error)),
        }
    }
}
