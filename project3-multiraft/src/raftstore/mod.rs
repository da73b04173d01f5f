//! 3B: a store with a peer in each of many regions.
//!
//! In project 2, a store had one peer, and the event loop belonged to that peer. Here the loop
//! belongs to the store. Each event goes to the peer of its region, and a *round* collects the
//! output of all peers. A round makes one commit of the log and one of the data, however many
//! regions had work.
//!
//! | file | contents |
//! |---|---|
//! | `config` | the settings of a store |
//! | `replica` | a peer, and the store's own state about it |
//! | [`map`] | the regions on this store and their ranges |
//! | [`open`](MultiStore::open) | starting a store, and recovery after a crash |
//! | `route` | routing a request to its peer, or refusing it |
//! | [`admin`] | commands that change a region: checked when proposed and again when applied |
//! | `apply` | applying committed entries, and answering their writers |
//! | `changes` | the effects of an applied change on its peer: new members, new regions |
//! | `actions` | [the actions](#actions) that the holes of a peer's life choose from |
//! | `birth`, `death` | creating peers for messages, and destroying peers |
//! | `tombstone_votes` | a tombstone tells candidates that its removal is committed |
//! | `forgotten` | a removed peer finds the current members through the scheduler |
//! | `snapshots` | sending, receiving and installing snapshots |
//! | `round` | the round, and the order of its effects |
//! | `ids` | the ids in use here: reported to the scheduler, refused in splits |
//! | `heartbeats` | heartbeats of the leaders, and the operators that answer them |
//! | `sizes` | the scans that measure regions, and the decision to split |
//! | `handover` | moving all leaders away before the store stops |
//! | `ticks` | the work of a tick, and the part of it that slows down under overload |
//! | `idle` | idle regions go to sleep and cost nothing |
//! | `liveness` | signs of life between stores |
//! | `budget` | limits for the cached entries and the logs of all regions together |
//! | `invariants` | the assertions of a server |
//! | `look` | reports for status pages |
//! | [`effect`], [`cleanup`], [`split_check`] | work that runs outside the loop |
//! | [`keys`] | the keys at which a region can be split |
//! | `raw_splits` | splits in a cluster that holds only raw keys |
//! | `scene` | a store for unit tests |
//!
//! The layer below is project 2's: [`Peer`], [`Apply`](raftkv::apply::Apply) with
//! [`admin::RegionAdmin`] as its handler of admin commands, `PeerStorage`, and snapshots. The
//! consensus node comes from 3A, through [`MembershipNode`]. R1 to R5 are the rules in the
//! documentation of `raftkv`.
//!
//! # One write
//!
//! A write takes the path that [`raftkv::pipeline`] describes, with two additions. `route` first
//! finds the peer of the request's region. And the region may change while the write is under way,
//! so that its key belongs to another region. The client then gets `EpochNotMatch`.
//!
//! # One split
//!
//! Region 7 `[a, z)` has grown. Its leader asks the scheduler for ids and proposes
//! `BatchSplit(m -> region 8)`. Every store does the following when it applies the entry:
//!
//! ```text
//!   1. WriteKv   {8: [a, m), 7: [m, z), 8's apply state, 7's applied index}
//!                synced before anything acts on it (R3)
//!      ... kv_written: until now, region 7's peer still had [a, z)
//!   2. WriteLog  8's first raft state, with the vote that an uninitialized peer of 8 may have cast
//!   3.           region 8 has a peer; on the store that leads 7, it campaigns at once, so that
//!                clients see no gap
//! ```
//!
//! A store that has not yet applied the split may get a vote request for region 8, which it does
//! not know. It then creates a peer without data (an *uninitialized* peer), and that peer votes.
//! When the store applies the split, an initialized peer replaces it and keeps its vote.
//!
//! # One crash
//!
//! The power fails between steps 1 and 2. `kv.redb` has region 8, and `raft.redb` has nothing of
//! it. Unless a snapshot has left a copy of the raft state, this means an interrupted split. So
//! [`open`](MultiStore::open) then writes the raft state. The reverse (a raft state without a
//! region) is an uninitialized peer that has voted; its state is kept.
//!
//! A peer that is destroyed first leaves a *tombstone* in `kv.redb`, durably. Then its log is
//! cleared, then its data. The apply state is removed with the last of the data. A tombstone with
//! an apply state therefore marks an unfinished removal. The log must not be cleared first, because
//! it holds the vote.
//!
//! # Actions
//!
//! A hole decides what happens to a peer, and what is synced. These methods carry it out, and the
//! round keeps the order of the writes. A write is not synced unless you ask for that, and
//! `sync_requested_log` covers only the changes that were requested before it.
//!
//! | to | call on the store |
//! |---|---|
//! | put a tombstone into the next commit | `stage_tombstone` |
//! | make that commit durable | `sync_next_commit` |
//! | change the log after that commit | `log_after_commit` |
//! | write a new region's first raft state | `log_first_state` |
//! | make these changes of the log durable | `sync_requested_log` |
//! | remove a region's data after all of that | `remove_data_after_log`, `is_removing_data` |
//! | create a consensus node | `node`, in `open.rs` |
//! | start or stop a peer | `start_split_peer`, `create_uninitialized`, `close_peer` |
//! | ask whether a peer was destroyed here | `died_here`, `was_removed_before_split` |
//! | start an election | `campaign` |
//! | respect or end a snapshot's claim on a range | `is_claimed_by_another`, `end_claim` |
//! | tell the scheduler of a split | `send_split_report` |
//!
//! | to | use on a region's `Replica`, from `replicas` |
//! |---|---|
//! | look at it | `peer`, `apply`, `me`, `size`, `region`, `is_initialised`, `is_member`, `leads` |
//! | keep the range of a peer without data | `remember_range`, `remembered_range` |
//! | pass a vote request on to its successor | `take_vote_request`, `repeat_vote_request` |
//! | destroy it later | `peer.is_installing`, `has_pending_change`, `postpone_destroy` |
//! | finish its snapshot | `take_installation`, `apply.reset`, `is_destroy_postponed` |
//! | report its region now | `make_heartbeat_due` |
//! | give it a new size after a split | `restart_growth` |
//!
//! # Invariants
//!
//! - [`map::RegionMap`] has the regions of the initialized peers, and they do not overlap.
//! - A peer id that was destroyed here is never used again: its tombstone records it.
//! - Nothing acts on a change of a region before the commit that holds it is durable (R3). The
//!   region's peer and consensus node learn of the change at `kv_written`. Until then, the region
//!   takes no snapshot and its peer is not destroyed.
//! - Some work waits for a commit of the data and all commits before it: reads, changes of a
//!   region, truncations of the log and everything after them, the log's part of creating or
//!   destroying a peer, and jobs. All other writes depend only on the log.
//!
//! # Left out
//!
//! - Merging regions.
//! - Joint changes of several members at once (extra credit of 3A).
//! - Several apply threads. redb has one writer, so the entries of all regions go into one
//!   transaction. TiKV's engine has many writers, and TiKV applies on several threads.

mod actions;
pub mod admin;
mod apply;
mod birth;
mod budget;
mod changes;
pub mod cleanup;
mod config;
mod death;
pub mod effect;
mod forgotten;
mod handover;
mod heartbeats;
mod idle;
mod ids;
mod invariants;
pub mod keys;
mod liveness;
mod look;
pub mod map;
mod open;
pub(crate) mod raw_splits;
mod replica;
mod round;
mod route;
#[cfg(test)]
mod scene;
#[cfg(feature = "server")]
pub mod server;
mod sizes;
mod snapshots;
pub mod split_check;
mod ticks;
mod tombstone_votes;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use proto::metapb::Region;
use proto::raft_serverpb::{CommittedEntry, RaftMessage};
use raftkv::Result;
use raftkv::log_store::{LogBatch, LogStore};
use raftkv::observer::PeerObserver;
use raftkv::peer::{Micros, Peer, Round};
use raftkv::peer_storage::PeerStorage;
use raftkv::pipeline::{self, CommitCost, CommitPace, Pipeline, ReadyId};
use standalone::engine::WriteBatch;

pub use budget::Budget;
pub use config::Config;
pub use effect::{Effect, Job, JobDone, ToScheduler};
pub use look::PeerReport;
pub use map::RegionMap;

use crate::membership::{self, MembershipNode};
use admin::Changed;
use replica::Replica;

/// The store type that this project's server runs.
pub type Store = MultiStore<membership::Node>;

/// Creates a consensus node: this project's, or another one that keeps the same contract.
pub type MakeNode<N> = fn(raftcore::Config, PeerStorage) -> raftcore::Result<N>;

/// Work that waits for a commit of the data.
type PendingCommit = pipeline::PendingCommit<Changed, Job>;

/// A store with a peer in each of many regions. See the module.
pub struct MultiStore<N: MembershipNode> {
    config: Config,
    log: Arc<dyn LogStore>,
    now: Micros,
    /// The ticks of the regions since the start.
    ticks: u64,

    // The regions.
    replicas: BTreeMap<u64, Replica<N>>,
    map: RegionMap,
    /// Regions whose peer was destroyed here; the members include that peer.
    tombstones: BTreeMap<u64, Region>,
    /// Regions whose destroyed peer still has data to remove. No peer is created there until the
    /// data is removed.
    burying: BTreeSet<u64>,
    /// Ranges reserved for accepted snapshots that are not installed yet, by region.
    claims: BTreeMap<u64, (Vec<u8>, Vec<u8>)>,

    // The next round.
    /// Regions with events since they were last asked for a Ready.
    busy: BTreeSet<u64>,
    /// The output that the peers have collected.
    round: Round,
    to_scheduler: Vec<ToScheduler>,
    outbox: Vec<Effect>,
    /// Messages that must leave after all others of the round.
    final_messages: Vec<Effect>,
    observers: Vec<Box<dyn PeerObserver>>,

    // The next commit of the data.
    data: WriteBatch,
    /// The work that waits for it.
    resting: PendingCommit,
    /// The regions with applied entries that are not synced.
    unsynced_regions: BTreeSet<u64>,
    /// Log operations whose commit of the data is done.
    after_data: LogBatch,
    /// New regions whose first raft state is in `after_data`, as Readys with the number 0.
    born: Vec<ReadyId>,

    writes: round::Writes,
    creation: Creation<N>,
    upkeep: Upkeep,
}

/// The state that the store needs to create peers.
struct Creation<N> {
    make: MakeNode<N>,
    /// The number of peers so far. Each has its number, so that a late result of a destroyed peer
    /// never reaches its successor.
    lives: u64,
    /// The first tick at which a warning about too many uninitialized peers may be logged again.
    complains_at: u64,
}

/// The work that ticks drive for all regions together. No write depends on it.
#[derive(Default)]
struct Upkeep {
    budget: Option<Budget>,
    clock: ticks::Clock,
    liveness: liveness::Liveness,
    scan_position: sizes::ScanPosition,
    /// True if the cluster holds only raw keys, so that regions split at any key.
    is_raw_only: bool,
    /// The region of the last closed peer that knew a leader, and the tick at which it was closed.
    closed_follower: Option<(u64, u64)>,
    /// The entries that tombstones name, by region; see `tombstone_votes`.
    removal_commits: BTreeMap<u64, CommittedEntry>,
    /// True if a peer that may have been removed also asks the scheduler; see `forgotten`.
    asks_scheduler: bool,
    /// True if a leader reports at once that a learner has caught up; see `heartbeats`.
    watches_learners: bool,
}

impl<N: MembershipNode> MultiStore<N> {
    /// Adds an observer. It is told the current state of all regions at once, and every later
    /// change.
    pub fn observe(&mut self, observer: Box<dyn PeerObserver>) {
        self.observers.push(observer);
        for replica in self.replicas.values_mut() {
            replica.told = None;
        }
        self.busy.extend(self.replicas.keys());
    }

    /// Returns the store's id.
    pub fn id(&self) -> u64 {
        self.config.store_id
    }

    /// Returns all peers by region, including uninitialized ones.
    pub fn peers(&self) -> impl Iterator<Item = (u64, &Peer<N>)> {
        self.replicas.iter().map(|(region, replica)| (*region, &replica.peer))
    }

    /// Returns the peer of a region.
    pub fn peer(&self, region: u64) -> Option<&Peer<N>> {
        self.replicas.get(&region).map(|replica| &replica.peer)
    }

    /// Returns the map of the regions on this store.
    pub fn map(&self) -> &RegionMap {
        &self.map
    }

    /// Returns the tombstone of a region whose peer was destroyed here. Its members include that
    /// peer.
    pub fn tombstone(&self, region: u64) -> Option<&Region> {
        self.tombstones.get(&region)
    }

    /// Returns true if the region's peer here is asleep.
    pub fn sleeps(&self, region: u64) -> bool {
        self.replicas.get(&region).is_some_and(|replica| replica.sleep.asleep())
    }

    /// Returns the number of waiting requests, of all regions.
    pub fn waiting(&self) -> usize {
        self.replicas.values().map(|r| r.retries.len() + r.peer.waiting()).sum()
    }

    /// Returns true if [`poll`](Self::poll) has work to do.
    pub fn has_work(&self) -> bool {
        (!self.busy.is_empty() && !self.is_full()) || !self.round.answers.is_empty()
    }

    /// Sets the current time. Call this before [`poll`](Self::poll), because leases depend on it.
    pub fn set_now(&mut self, now: Micros) {
        self.now = self.now.max(now);
    }

    /// Handles a message from another store. The caller has verified the sending store.
    ///
    /// # Errors
    /// The store is broken.
    pub fn message(&mut self, message: RaftMessage) -> Result<()> {
        self.heard_store(message.from_peer.map_or(0, |from| from.store_id));
        if message.region_id == 0 || self.is_for_another_region(&message) {
            return Ok(());
        }
        self.refuse_vote_as_tombstone(&message);
        let Some(message) = self.admit(message)? else { return Ok(()) };
        let region = message.region_id;
        self.woken_by(&message);
        if let Some(replica) = self.replicas.get_mut(&region) {
            let conf_ver = message.region_epoch.map_or(0, |epoch| epoch.conf_ver);
            replica.seen_conf_ver = replica.seen_conf_ver.max(conf_ver);
            if let Some(from) = message.from_peer {
                replica.heard.insert(from.id, self.now);
                if replica.created_by == 0 && !replica.is_initialised() {
                    replica.created_by = from.store_id;
                }
            }
            if !replica.is_initialised() && birth::asks_for_vote(&message) {
                replica.asked = Some(message.clone());
            }
            replica.peer.step(message)?;
            self.busy.insert(region);
        }
        Ok(())
    }

    /// Reports that the transport could not reach this store.
    pub fn unreachable(&mut self, store: u64) {
        for (region, replica) in &mut self.replicas {
            if !replica.sleep.asleep() {
                replica.peer.unreachable(store);
                self.busy.insert(*region);
            }
        }
    }

    /// Reports that the log writer has committed this write, and all writes before it.
    ///
    /// # Errors
    /// The store is broken.
    pub fn log_written(&mut self, id: u64) -> Result<()> {
        for (region, life, ready) in self.pipeline().log_written(id) {
            // Skip this Ready if another peer has replaced the one that wrote it.
            if let Some(replica) = self.replicas.get_mut(&region)
                && replica.life == life
            {
                if ready > 0 {
                    replica.peer.on_persisted(ready, &mut self.round)?;
                } else {
                    replica.awaits_first_state = false;
                    if let Some(asked) = replica.asked.take() {
                        // The uninitialized peer had not answered this vote request when the split
                        // replaced it. The old peer's term and vote are durable now, so ask the
                        // new peer.
                        replica.peer.step(asked)?;
                    }
                }
                self.busy.insert(region);
            }
        }
        Ok(())
    }

    /// Starts an election in this region now. For tests, and for a store that is the only member
    /// and need not wait.
    ///
    /// # Errors
    /// The store is broken.
    pub fn campaign(&mut self, region: u64) -> Result<()> {
        if let Some(replica) = self.replicas.get_mut(&region) {
            replica.peer.node_mut().campaign()?;
            self.busy.insert(region);
        }
        Ok(())
    }

    /// Closes all peers. The returned effects answer all waiting requests.
    pub fn close(&mut self) -> Vec<Effect> {
        let regions: Vec<u64> = self.replicas.keys().copied().collect();
        for region in regions {
            self.close_peer(region);
        }
        let mut effects = std::mem::take(&mut self.outbox);
        effects.extend(self.round.answers.drain(..).map(Effect::Answer));
        effects
    }

    /// Lets a server's [`CommitPace`] decide when the data is committed and synced.
    pub fn commit_lazily(&mut self) {
        self.writes.pace = Some(CommitPace::default());
    }

    /// Reports a server's measurement of a commit. Call this before [`MultiStore::kv_written`].
    pub fn kv_measured(&mut self, cost: CommitCost) {
        if let Some(pace) = &mut self.writes.pace {
            pace.learn(cost);
        }
    }

    /// Returns true if the driver should delay new entries until the next commit of the data.
    pub fn is_behind(&self) -> bool {
        self.writes.pace.as_ref().is_some_and(|pace| pace.is_behind(&self.data))
    }

    fn pipeline(&mut self) -> Pipeline<'_, Changed, Job, Effect> {
        let Self { writes, data, resting, outbox, now, .. } = self;
        let round::Writes { writing, committing, unsynced, pace, .. } = writes;
        let pace = pace.as_mut();
        Pipeline { writing, data, resting, committing, unsynced, outbox, pace, now: *now }
    }

    fn new_life(&mut self) -> u64 {
        self.creation.lives += 1;
        self.creation.lives
    }
}
