//! Project 2A: the Raft core. One node of a Raft group is a plain struct whose only inputs are
//! calls and messages. It has no socket, no disk, no clock and no thread.
//!
//! # The idea
//!
//! Several machines keep copies of one log. Once an entry is *committed*, it keeps its place in
//! every copy as long as a majority of the machines survives. Each machine applies the log to its
//! own state machine, so all state machines go through the same states. To a client, the group
//! looks like one machine that does not fail.
//!
//! The paper is Ongaro and Ousterhout, "In Search of an Understandable Consensus Algorithm
//! (Extended Version)". Section numbers in comments refer to the paper; "thesis" is Ongaro's
//! dissertation.
//!
//! # One write
//!
//! 1. [`RawNode::propose`] appends an entry to the leader's log and returns.
//! 2. The driver sees [`RawNode::has_ready`] and takes a [`Ready`]. It holds the entry, to be
//!    written to disk, and one append for each follower, to be sent at once.
//! 3. While the leader's disk writes, each follower checks that it has the entry before the new
//!    one. The entry then goes into the follower's own Ready, with an answer *that waits for the
//!    disk*.
//! 4. The answers arrive, and the leader's own disk finishes ([`RawNode::on_persist_ready`]). The
//!    entry is committed as soon as a majority has stored it durably.
//! 5. The leader's next Ready hands out the entry to be applied. Its next append or heartbeat
//!    carries the new commit index, and the followers apply the entry as well.
//!
//! # One crash
//!
//! The leader dies when the entry is on its own disk but on no follower. The followers hear no
//! heartbeat. The first one to time out raises its term, stores the term and its vote for itself,
//! and asks for votes. A majority grants them, since no other log is more up to date.
//!
//! The new leader does not have the lost entry, and writes an empty entry of its own term at that
//! index. When the old leader returns, it follows the higher term. Its entry conflicts with the new
//! leader's append and is replaced. That is safe: the entry was never committed, and no client was
//! told that it was.
//!
//! Suppose that one follower in a group of three had stored the entry. Then only *that* follower
//! could have won the election, and the entry would have stayed.
//!
//! # Modules
//!
//!  | module | content | stage |
//!  |---|---|---|
//!  | [`raft`] | the struct and its roles | 2AA |
//!  | [`election`], [`step`], [`heartbeat`] | elections, term rules, heartbeats | 2AA |
//!  | [`log`], [`unstable`], [`storage`], [`mem`] | the log and its storage | 2AB |
//!  | [`propose`], [`replication`], [`progress`] | proposals and replication | 2AB |
//!  | [`read`] | reads that bypass the log | 2AB |
//!  | [`ready`], [`rawnode`] | the contract with the driver | 2AC |
//!  | `writes` | disk writes that are not finished | 2AC |
//!  | [`snapshot`] | snapshots, which replace a compacted log | 2C |
//!  | [`pre_vote`], [`check_quorum`], [`lease`] | extra credit | 2X |
//!  | [`quorum`], [`members`] | the seams for membership changes | project 3 |
//!  | `vote_commit` | the commit index in vote requests and refusals | project 3 |
//!  | [`validate`] | message validation | |
//!  | [`fmt`] | the notation of logs and traces | |
//!
//! # Invariants
//!
//! The five properties of figure 3, and those listed in the modules. [`RawNode::check_invariants`]
//! checks the ones that are visible on one node; the simulator checks them across all nodes.
//!
//! - The same inputs give the same outputs: time is counted in ticks, and random numbers come from
//!   a seed.
//! - No message causes a panic or replaces a committed entry ([`validate`]).
//!
//! # Left out
//!
//! Membership changes and leadership transfer belong to project 3. They use the functions marked
//! *Seam* here. These features of raft-rs are missing: group commit, priorities, asynchronous
//! fetching of entries, and snapshots on a follower's request (such a request is ignored).

pub mod check_quorum;
pub mod config;
pub mod election;
mod error;
pub mod fmt;
pub mod heartbeat;
mod held;
mod inflights;
pub mod lease;
pub mod log;
pub mod mem;
pub mod members;
pub mod pre_vote;
pub mod progress;
pub mod propose;
pub mod quorum;
pub mod raft;
pub mod rawnode;
pub mod read;
pub mod ready;
pub mod replication;
mod rng;
pub mod snapshot;
pub mod status;
pub mod step;
pub mod storage;
pub mod unstable;
pub mod validate;
mod vote_commit;
mod wire;
mod writes;

pub use config::Config;
pub use election::CampaignKind;
pub use error::{Error, Result, StorageError};
pub use fmt::Compact;
pub use held::HeldMembers;
pub use mem::MemStorage;
pub use progress::{Progress, ProgressState};
pub use quorum::{Majority, Quorum, VoteResult};
pub use raft::{Raft, Role, SoftState};
pub use rawnode::RawNode;
pub use read::ReadState;
pub use ready::Ready;
pub use status::Status;
pub use storage::{RaftState, Storage};
pub use wire::NOBODY;

/// The position of an entry in the log, from 1.
pub type Index = u64;
/// The number of an election, and of the leadership that follows it.
pub type Term = u64;
/// A size in bytes.
pub type ByteCount = u64;
