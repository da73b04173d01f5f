//! The configuration of a node.

use proto::eraftpb::{ConfState, Entry};

use crate::error::{Error, Result};
use crate::held::HeldMembers;
use crate::quorum::{Majority, Quorum};

/// The configuration of a node. Times are in ticks, sizes in bytes. The names come from raft-rs.
///
/// [`Config::new`] turns off all optional features: PreVote, CheckQuorum and lease reads.
#[derive(Debug, Clone)]
#[expect(clippy::struct_excessive_bools)] // raft-rs's names, and each is a choice of its own
pub struct Config {
    /// This node's id; not 0.
    pub id: u64,
    /// The minimum number of ticks without a message from a leader before a follower campaigns.
    /// Each timeout is drawn from `election_tick..2 * election_tick`. Must be greater than
    /// `heartbeat_tick`.
    pub election_tick: u64,
    /// Ticks between two heartbeats; not 0.
    pub heartbeat_tick: u64,
    /// The seed of the node's random numbers. Nodes may share a seed.
    pub seed: u64,
    /// The last index that was applied before the start. 0 if nothing was applied, or if the index
    /// is unknown and entries may be applied again.
    pub applied: u64,
    /// The maximum size of one append. An append may always carry one entry, however large.
    pub max_size_per_msg: u64,
    /// The maximum number of unanswered appends to one follower; not 0.
    pub max_inflight_msgs: usize,
    /// The maximum number of entry bytes in unanswered appends to one follower. One append may
    /// always be sent, however large.
    pub max_inflight_bytes: u64,
    /// The maximum size of uncommitted proposals on a leader. Proposals beyond it are dropped. If
    /// none is waiting, one proposal of any size is accepted.
    pub max_uncommitted_size: u64,
    /// The maximum size of the entries that one Ready hands out to be applied. It always hands out
    /// at least one.
    pub max_committed_size_per_ready: u64,
    /// If set, followers learn of a new commit index from the next append or heartbeat instead of a
    /// separate message. They apply entries a little later, and sequential writes take half as many
    /// messages. [`Raft::announce_last`](crate::Raft::announce_last) sends the commit index of an
    /// urgent entry at once.
    pub skip_bcast_commit: bool,
    /// Turns on PreVote: a node asks whether it could win before it raises its term (thesis 9.6).
    pub pre_vote: bool,
    /// Turns on CheckQuorum (thesis 6.2, 4.2.3). A leader that hears from no quorum for an election
    /// timeout steps down. A node that hears from its leader ignores vote requests.
    pub check_quorum: bool,
    /// Serves reads under the leader's lease (thesis 6.4.1). Needs `check_quorum` on every node of
    /// the group.
    pub lease_read: bool,
    /// *Seam.* Before a restart, the node may have promised not to vote (see
    /// [`lease`](crate::lease)). This is the minimum age of that promise at the start, in ticks.
    /// With `lease_read`, the node neither votes nor campaigns until the promise is `election_tick`
    /// ticks old. 0 means that the promise may be new. A driver that creates a node while its
    /// process keeps running can give a larger value.
    pub age: u64,
    /// *Seam.* Creates the [`Quorum`] of a configuration. Called at the start, at each restored
    /// snapshot and at each [`set_conf`](crate::RawNode::set_conf). [`Majority::of`] supports
    /// simple configurations; project 3 adds joint ones.
    pub quorum: fn(&ConfState) -> Result<Box<dyn Quorum>>,
    /// *Seam.* Returns whether a node may campaign while this entry is committed but not yet
    /// applied here. Each campaign calls it for every such entry. `None` allows all campaigns.
    /// Project 3 returns false for membership changes: a node that has not applied one might count
    /// the wrong votes.
    pub campaign_gate: Option<fn(&Entry) -> bool>,
    /// *Seam.* The members that get no appends for now, because the link to them is busy. Only a
    /// server holds any.
    pub held: HeldMembers,
}

impl Config {
    /// Returns the default configuration of node `id`: an election timeout of 10 ticks, a heartbeat
    /// each tick, and no optional feature.
    pub fn new(id: u64) -> Self {
        Config {
            id,
            election_tick: 10,
            heartbeat_tick: 1,
            seed: 0,
            applied: 0,
            max_size_per_msg: 1 << 20,
            max_inflight_msgs: 256,
            max_inflight_bytes: 64 << 20,
            max_uncommitted_size: u64::MAX,
            max_committed_size_per_ready: 64 << 20,
            skip_bcast_commit: false,
            pre_vote: false,
            check_quorum: false,
            lease_read: false,
            age: 0,
            quorum: Majority::of,
            campaign_gate: None,
            held: HeldMembers::default(),
        }
    }

    /// Checks the configuration.
    ///
    /// # Errors
    /// [`Error::Config`], which names the invalid field and its valid values.
    pub fn validate(&self) -> Result<()> {
        let refuse = |what: &str| Err(Error::Config(what.into()));
        if self.id == 0 {
            return refuse("id must not be 0");
        }
        if self.heartbeat_tick == 0 {
            return refuse("heartbeat_tick must not be 0");
        }
        if self.election_tick <= self.heartbeat_tick {
            return refuse("election_tick must be greater than heartbeat_tick");
        }
        if self.election_tick > u64::from(u32::MAX) {
            return refuse("election_tick must be at most 2^32 - 1");
        }
        if self.max_inflight_msgs == 0 {
            return refuse("max_inflight_msgs must not be 0: no append could be sent");
        }
        if self.lease_read && !self.check_quorum {
            return refuse(
                "lease_read needs check_quorum: leases depend on the votes that it refuses",
            );
        }
        Ok(())
    }
}
