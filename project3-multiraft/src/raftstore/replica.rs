//! A peer of a store, and the store's own state about it.

use std::collections::BTreeMap;

use bytes::Bytes;
use proto::metapb::{self, Region};
use proto::raft_serverpb::RaftMessage;
use raftcore::Index;
use raftkv::apply::{Applied, Apply};
use raftkv::callback::Waiter;
use raftkv::log_store::LogBatch;
use raftkv::observer::PeerView;
use raftkv::peer::{Micros, Peer};
use raftkv::snapshot::{Install, Receiver, SendTimers};
use raftkv::store::retry_queue::RetryQueue;

use super::admin::RegionAdmin;
use super::heartbeats::Reported;
use super::idle::Sleep;
use super::sizes::Scan;
use crate::membership::MembershipNode;

type Tick = u64;

/// The snapshots of one region that are under way.
#[derive(Default)]
pub(super) struct Transfers {
    pub receiver: Receiver,
    /// A snapshot was offered to consensus. Its next Ready shows whether it was accepted.
    pub offered: bool,
    /// The installation under way, the region before it, and the log operations that follow it.
    pub restoring: Option<(Install, Region, LogBatch)>,
    pub timers: SendTimers,
}

/// A peer with its apply state machine, and the store's own state about it.
#[expect(clippy::struct_excessive_bools, reason = "each belongs to another job of the store")]
pub(super) struct Replica<N: MembershipNode> {
    pub peer: Peer<N>,
    pub apply: Apply<RegionAdmin>,
    pub me: metapb::Peer,
    /// The time at which this peer was created or opened. The clock of its node starts then.
    pub began: Micros,
    /// A number for this peer, unique while the store runs. It distinguishes a destroyed peer from
    /// its successor.
    pub life: u64,
    /// The range of an uninitialized peer, from the latest message that could have created it.
    pub claimed: (Vec<u8>, Vec<u8>),
    /// The store whose message created this peer; 0 if a split did, or if it was opened from the
    /// disk.
    pub created_by: u64,
    /// The largest `conf_ver` in a message that has reached this peer.
    pub seen_conf_ver: u64,
    /// The last vote request to an uninitialized peer. If a split replaces the peer before its
    /// response is durable, the new peer gets the request again.
    pub asked: Option<RaftMessage>,
    /// True while the term or the vote that a split has copied may not be durable. The node takes
    /// its first state for durable, so no Ready is taken until then.
    pub awaits_first_state: bool,
    /// Requests that are held until they can be served.
    pub retries: RetryQueue,
    pub transfers: Transfers,
    /// The highest applied index whose data is durable. The log is never truncated beyond it.
    pub durable_applied: u64,
    /// The log may be truncated up to this index once the data is synced.
    pub gc_waits: Option<u64>,
    /// A proposed command that truncates the log and is not applied yet.
    pub gc_proposed: Option<Waiter<Applied>>,
    /// The number of applied changes of the region that are not durable yet. The peer does not know
    /// of them until then. Meanwhile it takes no snapshot and is not destroyed, because both would
    /// use the old region.
    pub changing: u32,
    /// The last index of the log, and the tick at which the budget first saw it.
    pub last_growth: (Index, Tick),
    /// The peer's own removal is applied. It executes no later entries.
    pub removed: bool,
    /// The peer will be destroyed as soon as its snapshot is installed or its change is durable.
    pub doomed: bool,
    /// The approximate size of the region, in bytes. Apply adds what it writes, and scans correct
    /// it.
    pub size: u64,
    /// Bytes written since the last scan (`grown`) and since the last heartbeat (`written`).
    pub grown: u64,
    pub written: u64,
    pub scan: Scan,
    /// Ticks since the store began to prepare a split.
    pub splitting: Option<u64>,
    /// The keys at which to split the region once the scheduler has sent ids.
    pub split_at: Vec<Bytes>,
    pub told: Option<PeerView>,
    /// Ticks until the next heartbeat to the scheduler.
    pub heartbeat_in: u64,
    pub reported: Reported,
    /// The time at which this peer last heard from each member.
    pub heard: BTreeMap<u64, Micros>,
    pub sleep: Sleep,
    /// True if this peer has woken and has not heard from its leader since.
    pub leader_may_sleep: bool,
}

impl<N: MembershipNode> Replica<N> {
    pub fn new(peer: Peer<N>, apply: Apply<RegionAdmin>, life: u64, began: Micros) -> Self {
        let (me, durable_applied) = (peer.me(), peer.applied());
        Replica {
            peer,
            apply,
            me,
            began,
            life,
            claimed: Default::default(),
            created_by: 0,
            seen_conf_ver: 0,
            asked: None,
            awaits_first_state: false,
            retries: RetryQueue::default(),
            transfers: Transfers::default(),
            durable_applied,
            gc_waits: None,
            gc_proposed: None,
            changing: 0,
            last_growth: (0, 0),
            removed: false,
            doomed: false,
            size: 0,
            grown: 0,
            written: 0,
            scan: Scan::default(),
            splitting: None,
            split_at: Vec::new(),
            told: None,
            heartbeat_in: 0,
            reported: Reported::default(),
            heard: BTreeMap::new(),
            sleep: Sleep::default(),
            leader_may_sleep: false,
        }
    }

    /// Gives the store's time to the node, which counts in ticks of this length since it began.
    pub fn set_now(&mut self, now: Micros, tick: Micros) {
        self.peer.node_mut().set_now((now - self.began) / tick);
    }

    /// Returns the region as the peer knows it. An uninitialized peer's region has no members.
    pub fn region(&self) -> &Region {
        self.peer.region()
    }

    /// Returns true if this peer has data and knows its region.
    pub fn is_initialised(&self) -> bool {
        !self.region().peers.is_empty()
    }

    pub fn leads(&self) -> bool {
        self.peer.status().is_leader()
    }

    /// Returns true if a peer is a member in the region that this peer knows.
    pub fn is_member(&self, peer: &metapb::Peer) -> bool {
        self.region().peers.iter().any(|member| member.id == peer.id)
    }

    pub fn conf_ver(&self) -> u64 {
        self.region().region_epoch.map_or(0, |epoch| epoch.conf_ver)
    }
}

/// The actions of the holes on one peer; see the table in the store's module.
#[allow(dead_code, reason = "a solution may use the fields instead")]
impl<N: MembershipNode> Replica<N> {
    /// Returns true if a change of the region is applied, but not durable yet.
    pub fn has_pending_change(&self) -> bool {
        self.changing > 0
    }

    /// Marks this peer, to be destroyed when its installation or its change is complete. The given
    /// code does that after a change.
    pub fn postpone_destroy(&mut self) {
        self.doomed = true;
    }

    /// Returns true after [`Replica::postpone_destroy`].
    pub fn is_destroy_postponed(&self) -> bool {
        self.doomed
    }

    /// Ends the installation that is under way. Returns it, with the region before it, and the
    /// changes of the log that have waited for it.
    pub fn take_installation(&mut self) -> Option<(Install, Region, LogBatch)> {
        self.transfers.restoring.take()
    }

    /// Makes an uninitialized peer remember the range that a first message names.
    pub fn remember_range(&mut self, message: &RaftMessage) {
        self.claimed = (message.start_key.to_vec(), message.end_key.to_vec());
    }

    /// Returns the start and the end from the last call of [`Replica::remember_range`].
    pub fn remembered_range(&self) -> (Vec<u8>, Vec<u8>) {
        self.claimed.clone()
    }

    /// Takes the last vote request that an uninitialized peer has got.
    pub fn take_vote_request(&mut self) -> Option<RaftMessage> {
        self.asked.take()
    }

    /// Gives a peer from a split this vote request, as soon as its first raft state is in the log.
    pub fn repeat_vote_request(&mut self, request: Option<RaftMessage>) {
        self.asked = request;
    }

    /// Makes a leader report its region to the scheduler in this round.
    pub fn make_heartbeat_due(&mut self) {
        self.heartbeat_in = 0;
    }

    /// Ends the split that was being prepared, and counts the region's growth from this size on.
    pub fn restart_growth(&mut self, size: u64) {
        (self.size, self.grown, self.splitting) = (size, 0, None);
    }
}
