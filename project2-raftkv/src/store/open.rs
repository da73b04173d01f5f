//! Opens a store: checks the identity of its disk, and restores its state.

use std::collections::BTreeMap;
use std::hash::Hasher as _;
use std::sync::Arc;

use prost::Message as _;
use proto::raft_serverpb::{PeerState, StoreIdent};
use standalone::engine::{CF_DEFAULT, Durability, Engine, WriteBatch};

use super::retry_queue::RetryQueue;
use super::snapshots::Transfers;
use super::{Config, Store, Unsynced};
use crate::apply::{Apply, CompactLog};
use crate::error::Error;
use crate::log_store::LogStore;
use crate::node::Node;
use crate::peer::{Micros, Peer, Round};
use crate::peer_storage::{self, INIT_INDEX, Opened, load, load_region};
use crate::pipeline::{CommitPace, LogWrites};
use crate::region::{FIRST_REGION, first_region};
use crate::snapshot;
use crate::{Result, keys};

impl Store {
    /// Works like [`Store::open`], with the settings that every server has. They replace the
    /// caller's `flush_every`.
    ///
    /// The ungraded storms call this, too, so a setting without a flag belongs here.
    pub fn open_as_server(
        kv: Engine,
        log: Arc<dyn LogStore>,
        mut config: Config,
        now: Micros,
    ) -> Result<Self> {
        config.flush_every = super::limits::FLUSH_EVERY;
        let mut store = Self::open(kv, log, config, now)?;
        store.pace = Some(CommitPace::default());
        Ok(store)
    }

    /// Opens a store on its data engine and its log, for the first time or after a stop or a crash.
    ///
    /// # Errors
    /// [`Error::Config`], [`Error::WrongStore`], [`Error::Corrupt`], and any error of the disk.
    pub fn open(kv: Engine, log: Arc<dyn LogStore>, config: Config, now: Micros) -> Result<Store> {
        if !config.members.contains(&config.store_id) || config.store_id == 0 {
            let (id, members) = (config.store_id, &config.members);
            return Err(Error::Config(format!("store {id} is not among the members {members:?}")));
        }
        let disk = identify(&kv, &*log, &config)?;
        snapshot::resume(&kv, FIRST_REGION)?;

        let view = kv.snapshot()?;
        let lost = || Error::Corrupt("the region is missing".into());
        let local = load_region(&view, FIRST_REGION)?.ok_or_else(lost)?;
        if local.state() != PeerState::Normal {
            return Err(Error::Corrupt(format!("the region's peer is {:?}", local.state())));
        }
        let region = local.region.ok_or_else(lost)?;
        let mut known_disks = BTreeMap::new();
        for &store in &config.members {
            if let Some(bytes) = view.get(CF_DEFAULT, &keys::known_disk_key(store))? {
                known_disks.insert(store, number(&bytes)?);
            }
        }
        let joined = view.get(CF_DEFAULT, &keys::known_disk_key(0))?.is_some();
        let Opened { storage, apply_state } =
            peer_storage::open(&view, log.clone(), region.clone())?;
        drop(view);

        let own = |peer: &&proto::metapb::Peer| peer.store_id == config.store_id;
        let me = *region.peers.iter().find(own).ok_or_else(lost)?;
        let applied = apply_state.applied_index;
        let truncated = apply_state.truncated_state.unwrap_or_default().index;
        crate::startup_checks::check_log_start(&*log, FIRST_REGION, truncated)?;
        let raft = raftcore::Config { id: me.id, applied, ..config.raft.clone() };
        let hint_ticks = 3 * raft.heartbeat_tick;
        let node = Node::new(raft, storage)?;
        let unsynced = Unsynced::new(config.store_id, config.flush_every, config.flush_bytes);
        Ok(Store {
            peer: Peer::new(node, me, applied, hint_ticks).with_log_bytes(log.size(FIRST_REGION)?),
            apply: Apply::new(region, apply_state, CompactLog),
            config,
            observers: Vec::new(),
            told: None,
            retries: RetryQueue::default(),
            round: Round::default(),
            data: WriteBatch::new(),
            resting: super::PendingCommit::default(),
            committing: None,
            outbox: Vec::new(),
            began: now,
            now,
            writing: LogWrites::default(),
            pace: None,
            unsynced,
            durable_applied: applied,
            // Repeat the removal of old log entries, which may not have been completed before the
            // stop.
            gc_waits: Some(truncated).filter(|&index| index > INIT_INDEX),
            gc_proposed: None,
            disk,
            known_disks,
            joined,
            transfers: Transfers::default(),
        })
    }
}

/// Checks the identity of the disk, and returns the disk's number. A new disk gets the identity of
/// this store. The identity is written last, in one commit with the peer's state in `kv.redb`, so a
/// disk with an identity is complete.
fn identify(kv: &Engine, log: &dyn LogStore, config: &Config) -> Result<u64> {
    let view = kv.snapshot()?;
    let ident: Option<StoreIdent> = load(&view, &keys::STORE_IDENT_KEY, "the store's identity")?;
    let group = group_id(&config.members);
    if let Some(ident) = ident {
        if ident.store_id != config.store_id {
            return Err(Error::WrongStore { found: ident.store_id, wanted: config.store_id });
        }
        if ident.cluster_id != group {
            return Err(Error::Config(
                "this disk belongs to a group with other members: give --peers as at its first start"
                    .into(),
            ));
        }
        let own = view.get(CF_DEFAULT, &keys::known_disk_key(config.store_id))?;
        return number(&own.unwrap_or_default());
    }
    drop(view);
    let mut batch = WriteBatch::new();
    peer_storage::create(log, &first_region(config.members.iter().copied()), &mut batch)?;
    let ident = StoreIdent { cluster_id: group, store_id: config.store_id, ..Default::default() };
    batch.put(CF_DEFAULT, keys::STORE_IDENT_KEY, ident.encode_to_vec());
    let disk = config.new_disk;
    batch.put(CF_DEFAULT, keys::known_disk_key(config.store_id), disk.to_be_bytes());
    kv.write(&batch, Durability::Immediate)?;
    Ok(disk)
}

/// Returns a number that identifies the group. It is an FNV-1a hash of the members' ids, so
/// different groups very likely have different numbers.
pub fn group_id(members: &[u64]) -> u64 {
    let mut sorted = members.to_vec();
    sorted.sort_unstable();
    let mut hash = fnv::FnvHasher::default();
    hash.write(&sorted.into_iter().flat_map(u64::to_be_bytes).collect::<Vec<_>>());
    hash.finish()
}

fn number(bytes: &[u8]) -> Result<u64> {
    let bytes = bytes.try_into();
    let bytes =
        bytes.map_err(|_| Error::Corrupt("a disk's number is not eight bytes long".into()))?;
    Ok(u64::from_be_bytes(bytes))
}

#[test]
fn the_group_id_is_the_one_on_existing_disks() {
    assert_eq!(group_id(&[3, 1, 2]), 0x0c26_5423_6a2e_0585);
}
