//! Opening a store. This verifies that the disk belongs to the store, and recovers each region from
//! the state on the disk:
//!
//! | `kv.redb` has | `raft.redb` has | reason | recovery |
//! |---|---|---|---|
//! | nothing | a raft state | an uninitialized peer has voted | keep it for a new peer |
//! | normal | a log | a normal stop or crash | open the peer |
//! | applying | anything | a crash while installing a snapshot | finish it, then open the peer |
//! | normal, and a copy of a raft state | nothing | a crash after a first snapshot | use the copy |
//! | normal | nothing, or a vote | see "One crash" in the store's module | `mend`, then open it |
//! | a tombstone | anything | the peer was destroyed, perhaps in part | `mend`, and keep it |

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use prost::Message as _;
use proto::metapb::Region;
use proto::raft_serverpb::{
    PeerState, RaftApplyState, RaftLocalState, RegionLocalState, StoreIdent,
};
use raftcore::NOBODY;
use raftkv::apply::Apply;
use raftkv::log_store::{LogBatch, LogOp, LogStore};
use raftkv::peer::{Micros, Peer, Round};
use raftkv::peer_storage::{self, INIT_INDEX, Opened, load};
use raftkv::{Error, Result, keys, snapshot};
use standalone::engine::{CF_DEFAULT, Direction, Durability, Engine, WriteBatch};
use standalone::keys::KeyRange;

use super::admin::RegionAdmin;
use super::replica::Replica;
use super::round::Writes;
use super::{Config, Creation, MakeNode, MultiStore, PendingCommit, RegionMap, Upkeep, cleanup};
use crate::membership::MembershipNode;

/// Returns the key range of all region states.
fn region_states() -> KeyRange {
    KeyRange { start: keys::region_state_key(0), end: keys::region_state_key(u64::MAX) }
}

impl<N: MembershipNode> MultiStore<N> {
    /// Opens a store on its data engine and its logs, for the first time or after a stop or a
    /// crash. `make` creates its consensus nodes.
    ///
    /// # Errors
    /// [`Error::Config`], [`Error::WrongStore`], [`Error::Corrupt`], and errors of the disk.
    pub fn open(
        kv: &Engine,
        log: Arc<dyn LogStore>,
        config: Config,
        make: MakeNode<N>,
        now: Micros,
    ) -> Result<Self> {
        if config.store_id == 0 {
            return Err(Error::Config("the store has no id: get one from the scheduler".into()));
        }
        identify(kv, &*log, &config)?;
        let writes = Writes::new(&config);
        let mut store = MultiStore {
            config,
            log,
            replicas: BTreeMap::new(),
            map: RegionMap::default(),
            tombstones: BTreeMap::new(),
            burying: BTreeSet::new(),
            claims: BTreeMap::new(),
            busy: BTreeSet::new(),
            observers: Vec::new(),
            round: Round::default(),
            data: WriteBatch::new(),
            resting: PendingCommit::default(),
            after_data: LogBatch::default(),
            born: Vec::new(),
            to_scheduler: Vec::new(),
            outbox: Vec::new(),
            final_messages: Vec::new(),
            now,
            ticks: 0,
            unsynced_regions: BTreeSet::new(),
            writes,
            creation: Creation { make, lives: 0, complains_at: 0 },
            upkeep: Upkeep::default(),
        };
        let mut states = Vec::new();
        let view = kv.snapshot()?;
        let mut cursor = view.cursor(CF_DEFAULT, region_states(), Direction::Forward)?;
        while cursor.advance()? {
            let state = RegionLocalState::decode(cursor.value());
            states.push(state.map_err(|e| Error::Corrupt(format!("a region's state: {e}")))?);
        }
        drop(view);
        for local in states {
            store.find(kv, local)?;
        }
        snapshot::remove_staged_parts(kv)?;
        Ok(store)
    }

    /// Recovers one region that is on the disk.
    fn find(&mut self, kv: &Engine, local: RegionLocalState) -> Result<()> {
        let state = local.state();
        let region = local.region.unwrap_or_default();
        if state != PeerState::Tombstone {
            // Finishes an interrupted installation of a snapshot. Changes nothing else.
            snapshot::resume(kv, region.id)?;
        }
        let key = keys::apply_state_key(region.id);
        let applied: Option<RaftApplyState> = load(&kv.snapshot()?, &key, "the apply state")?;
        let mut known = self.log.state(region.id)?;
        if known.is_none() && state != PeerState::Tombstone {
            // A snapshot was installed before the log's file had any state of its peer.
            let key = keys::snapshot_raft_state_key(region.id);
            known = load(&kv.snapshot()?, &key, "the copy of the raft state")?;
            let ops = known.map(|state| LogOp::State { region: region.id, state });
            self.log.commit(&LogBatch { ops: ops.into_iter().collect(), sync: true })?;
        }
        let known = known.unwrap_or_default();
        if state == PeerState::Tombstone {
            self.mend(kv, &region, true, applied, known)?;
            self.load_removal_commit(kv, region.id)?;
            self.tombstones.insert(region.id, region);
            return Ok(());
        }
        if known.last_index < INIT_INDEX {
            self.mend(kv, &region, false, applied, known)?;
        }
        self.open_peer(kv, region.id)
    }

    /// Repairs a region after a crash between the writes to its two files. It is called for a
    /// tombstone (`dead`), and for an existing region without a log.
    ///
    /// `applied` is the region's apply state, and `known` its raft state. Afterwards:
    ///
    /// - An interrupted split is complete (`first_raft_state`), and no vote is forgotten.
    /// - An interrupted removal is complete (`finish_destroying`). A finished one is not repeated,
    ///   because its range may belong to another region by now.
    fn mend(
        &self,
        kv: &Engine,
        region: &Region,
        dead: bool,
        applied: Option<RaftApplyState>,
        known: RaftLocalState,
    ) -> Result<()> {
        // BEGIN SOLUTION 3B.restart
        if dead {
            // The apply state is removed with the last of the data. Without it, the removal is
            // finished, and clearing the range again could delete the keys of a region that has
            // moved in since.
            return if applied.is_some() { self.finish_destroying(kv, region) } else { Ok(()) };
        }
        // A split writes the data's file first, so a crash can leave its new region without a raft
        // state, and the store would not start. A region that has applied more has lost its log. No
        // repair can bring that back, and `open_peer` reports it.
        let new = applied.is_some_and(|state| state.applied_index == INIT_INDEX);
        if new { self.first_raft_state(region, known) } else { Ok(()) }
        // END SOLUTION
    }

    /// Writes the raft state that is missing because a crash interrupted a split.
    fn first_raft_state(&self, region: &Region, known: RaftLocalState) -> Result<()> {
        let promised = known.hard_state.unwrap_or_default();
        let storage = peer_storage::create_from_split(self.log.clone(), region.clone(), promised);
        let op = LogOp::State { region: region.id, state: *storage.raft_state() };
        self.log.commit(&LogBatch { ops: vec![op], sync: true })
    }

    /// Finishes destroying a peer after a crash, in the log and in the data. A raft state without
    /// entries does not belong to the destroyed peer: it is the term and vote of a newer,
    /// uninitialized one.
    pub(crate) fn finish_destroying(&self, kv: &Engine, region: &Region) -> Result<()> {
        let found = self.log.state(region.id)?.unwrap_or_default();
        if found.last_index >= INIT_INDEX {
            self.log
                .commit(&LogBatch { ops: vec![LogOp::Clear { region: region.id }], sync: true })?;
        }
        cleanup::destroy(kv, region)
    }

    fn open_peer(&mut self, kv: &Engine, id: u64) -> Result<()> {
        let view = kv.snapshot()?;
        let lost = |what: &str| Error::Corrupt(format!("region {id}: {what}"));
        let local = peer_storage::load_region(&view, id)?.ok_or_else(|| lost("not found"))?;
        let region = local.region.ok_or_else(|| lost("its state has no region"))?;
        let own = |peer: &&proto::metapb::Peer| peer.store_id == self.config.store_id;
        let me = *region.peers.iter().find(own).ok_or_else(|| lost("it has no peer here"))?;
        let Opened { storage, apply_state } =
            peer_storage::open(&view, self.log.clone(), region.clone())?;
        drop(view);
        let truncated = apply_state.truncated_state.unwrap_or_default().index;
        raftkv::startup_checks::check_log_start(&*self.log, id, truncated)?;
        let life = self.new_life();
        let node = self.node(me.id, apply_state.applied_index, storage)?;
        let peer = Peer::new(node, me, apply_state.applied_index, self.hint_ticks());
        let peer = peer.with_log_bytes(self.log.size(id)?);
        let apply = Apply::new(region.clone(), apply_state, self.admin());
        let mut replica = Replica::new(peer, apply, life, self.now);
        // Truncate the log if the last run did not get to it.
        replica.gc_waits = Some(truncated).filter(|&index| index > INIT_INDEX);
        // Makes the store measure the region.
        replica.grown = self.config.split_bytes;
        self.map.enter(region);
        self.replicas.insert(id, replica);
        self.busy.insert(id);
        Ok(())
    }

    /// Creates a consensus node of this store.
    ///
    /// With leases, a node that may have promised not to vote neither votes nor campaigns for an
    /// election timeout (`age` 0). This includes each peer that is opened at the start, and the
    /// successor of a peer that knew a leader. Any other new node gets the store's uptime as its
    /// `age`.
    pub(super) fn node(
        &self,
        id: u64,
        applied: u64,
        storage: peer_storage::PeerStorage,
    ) -> Result<N> {
        let seed = self.config.raft.seed ^ id.wrapping_mul(0x9e37_79b9_7f4a_7c15);
        let region = storage.region().id;
        // The predecessor may be closed before or after this call.
        let promised = self.upkeep.closed_follower == Some((region, self.ticks))
            || self.peer(region).is_some_and(|before| before.status().leader_id != NOBODY);
        let age = if promised { 0 } else { self.ticks };
        let config = raftcore::Config { id, applied, seed, age, ..self.config.raft.clone() };
        Ok((self.creation.make)(config, storage)?)
    }

    pub(super) fn hint_ticks(&self) -> u64 {
        self.config.raft.heartbeat_tick + 2
    }

    pub(super) fn admin(&self) -> RegionAdmin {
        RegionAdmin { store_id: self.config.store_id }
    }
}

/// Verifies that the disk belongs to this store. A new disk is assigned to the store, with the
/// first regions if the cluster begins here. The log is written first. The data follows in one
/// batch with the identity, so a disk with an identity is complete.
fn identify(kv: &Engine, log: &dyn LogStore, config: &Config) -> Result<()> {
    let view = kv.snapshot()?;
    let ident: Option<StoreIdent> = load(&view, &keys::STORE_IDENT_KEY, "the store's identity")?;
    drop(view);
    if let Some(ident) = ident {
        if ident.store_id != config.store_id {
            return Err(Error::WrongStore { found: ident.store_id, wanted: config.store_id });
        }
        if ident.cluster_id != config.cluster_id {
            let (here, wanted) = (ident.cluster_id, config.cluster_id);
            return Err(Error::Config(format!(
                "this disk belongs to cluster {here}, not to cluster {wanted}"
            )));
        }
        return Ok(());
    }
    let mut batch = WriteBatch::new();
    for region in &config.first_regions {
        if region.peers.iter().any(|peer| peer.store_id == config.store_id) {
            peer_storage::create(log, region, &mut batch)?;
        }
    }
    let (cluster_id, store_id) = (config.cluster_id, config.store_id);
    let ident = StoreIdent { cluster_id, store_id, ..Default::default() };
    batch.put(CF_DEFAULT, keys::STORE_IDENT_KEY, ident.encode_to_vec());
    Ok(kv.write(&batch, Durability::Immediate)?)
}
