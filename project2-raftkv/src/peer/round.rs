//! The work that peers request. A round of the store's loop collects it, and the store carries it
//! out.

use proto::eraftpb;
use proto::metapb::Region;
use proto::raft_serverpb::RaftMessage;

use super::{ReadCallback, WriteCallback};
use crate::apply::{Applied, ApplyTask};
use crate::error::Refusal;
use crate::log_store::LogBatch;
use crate::snapshot::Install;

/// An answer to a client, which is sent at its place in the round. Its conditions are already met:
/// a write's entry is in the logs of a majority, and a read's data is committed.
#[derive(Debug)]
pub enum Answer {
    /// The result of a write.
    Write(WriteCallback, Applied),
    /// Permission for these reads to see the data as it is when the answer is sent.
    Grant(Vec<ReadCallback>, ReadGrant),
    /// The refusal of a read.
    NoRead(ReadCallback, Refusal),
}

/// Permission to read.
#[derive(Debug, Clone, PartialEq)]
pub struct ReadGrant {
    /// The region that can be read.
    pub region: Region,
    /// The term in which the peer was certain to lead.
    pub term: u64,
}

/// A request that was not accepted. The caller holds it back or refuses it.
#[derive(Debug)]
pub struct Turned<R> {
    pub why: Refusal,
    /// The request. Its ranges may already be shortened to the region.
    pub request: R,
}

impl<R> Turned<R> {
    /// Returns `request` to the caller. The result is boxed, because a request is large and
    /// refusals are rare.
    pub(super) fn back(why: Refusal, request: R) -> Result<(), Box<Self>> {
        Err(Box::new(Turned { why, request }))
    }
}

/// A snapshot that consensus has accepted.
#[derive(Debug)]
pub struct Restore {
    /// The snapshot's label (its metadata). Its data has already been received and staged.
    pub snapshot: eraftpb::Snapshot,
    /// The installation, without the size of the staged parts.
    pub install: Install,
    /// The log's changes. They must be written only after the snapshot's data is durable.
    pub then: LogBatch,
}

/// The work of one round. The store carries it out in this order: `messages`, `log`, `apply`,
/// `answers`.
#[derive(Debug, Default)]
pub struct Round {
    /// Messages to send at once, without waiting for the disk.
    pub messages: Vec<RaftMessage>,
    /// Changes of the log, to be written in one commit.
    pub log: LogBatch,
    /// The last Ready that becomes durable with the write of `log`.
    pub ready: Option<u64>,
    /// Entries to apply.
    pub apply: Vec<ApplyTask>,
    /// Answers to send.
    pub answers: Vec<Answer>,
    /// A snapshot to install.
    pub restore: Option<Restore>,
    /// True if another peer needs a snapshot that must be built first.
    pub build: bool,
}
