//! A store's record of its cluster: the file `store/cluster.json`. It has three uses.
//!
//! **It detects an older copy of the store's directory.** Such a copy is internally consistent, but
//! has forgotten votes and acknowledged entries. Only other servers can know that. So each store
//! has a *stamp*, a number that grows at each start and every few seconds. The store first saves
//! the stamp here, and then announces it to the scheduler. The other stores copy it from there into
//! their records. If any server knows a larger stamp than the directory has, the directory is an
//! older copy. A crash cannot cause this, and neither can a backup of a whole stopped cluster.
//!
//! A store announces a new stamp before it sends its first Raft message. So a copy of a stopped
//! store is outdated as soon as the store runs again. A snapshot of a running store counts as
//! outdated only after the next stamp. Closing that gap would cost a call to the scheduler for each
//! write.
//!
//! **It stops a twin**, which is a second process on a copy of the directory. Each announcement
//! names the previous stamp, and the scheduler refuses it if it knows a later one. So of two copies
//! with the same stamp, only one can start. A running store stops as soon as it hears of a stamp of
//! its own that it has not announced.
//!
//! **It rebuilds a lost scheduler directory.** Heartbeats bring back regions, ids and timestamps.
//! The record adds the stores to wait for, the removed stores, and the GC safe point.
//!
//! Older releases neither write nor read the file. Without it, all stamps are 0.

use std::collections::BTreeMap;
use std::path::Path;
use std::{fs, io};

use proto::metapb::{Store, StoreState};
use raftkv::Error;
use raftkv::server::STORE;
use serde::{Deserialize, Serialize};
use standalone::engine::replace_file;

use super::identity;
use crate::raftstore::raw_splits::RAW_ONLY;

/// The name of the file. It is next to the databases, so that it is copied with them.
pub(super) const FILE_NAME: &str = "cluster.json";

/// The name of the metadata in which a store sends the stamp that its directory has.
pub(crate) const STAMP: &str = "multiraft-stamp";

/// The facts about a cluster that must outlive its scheduler's disk.
///
/// - Stamps and the safe point never go back, and a removed store stays removed.
#[derive(Debug, Clone, Default, Serialize)]
pub(crate) struct Record {
    pub(crate) gc_safe_point: u64,
    pub(crate) stores: BTreeMap<u64, KnownStore>,
}

/// The content of the file.
#[derive(Serialize, Deserialize)]
struct Saved {
    gc_safe_point: u64,
    stores: BTreeMap<u64, KnownStore>,
    /// A changed digit could raise the safe point. Older releases write no checksum.
    checksum: Option<u32>,
}

/// One store in a [`Record`].
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(crate) struct KnownStore {
    pub(crate) address: String,
    /// The store's clock in nanoseconds since 1970, or more if that clock was set back. On the wire
    /// it is the store's `last_heartbeat`.
    pub(crate) stamp: i64,
    pub(crate) removed: bool,
}

impl Record {
    /// Reads the record in a data directory. Returns an empty one if there is no file.
    pub(super) fn load(data: &Path) -> raftkv::Result<Record> {
        let path = data.join(STORE).join(FILE_NAME);
        match fs::read(&path) {
            Ok(bytes) => Record::decode(&bytes)
                .map_err(|e| Error::Corrupt(format!("{} is damaged: {e}", path.display()))),
            Err(e) if e.kind() == io::ErrorKind::NotFound => Ok(Record::default()),
            Err(e) => Err(standalone::Error::Unusable { path, what: e.to_string() }.into()),
        }
    }

    fn decode(bytes: &[u8]) -> io::Result<Record> {
        let Saved { gc_safe_point, stores, checksum } = serde_json::from_slice(bytes)?;
        let record = Record { gc_safe_point, stores };
        let found = record.checksum()?;
        if checksum.is_some_and(|checksum| checksum != found) {
            return Err(io::Error::other("its checksum does not match"));
        }
        Ok(record)
    }

    /// Returns the stores that were not removed, except `me`.
    pub(super) fn others(&self, me: u64) -> impl Iterator<Item = (u64, &KnownStore)> {
        let all = self.stores.iter().map(|(&id, known)| (id, known));
        all.filter(move |(id, known)| *id != me && !known.removed)
    }

    fn checksum(&self) -> io::Result<u32> {
        Ok(crc32fast::hash(&serde_json::to_vec(self)?))
    }

    /// Returns the cluster id and the record of the store in `data`, which may be running. The
    /// record lists at least that store. Returns `None` if `data` is not a store's directory.
    pub(crate) fn of_store(data: &Path) -> raftkv::Result<Option<(u64, Record)>> {
        let Some(identity) = identity::read(data)? else { return Ok(None) };
        let mut record = Record::load(data)?;
        record.stores.entry(identity.store.unwrap_or_default().id).or_default();
        Ok(Some((identity.header.unwrap_or_default().cluster_id, record)))
    }

    /// Returns true if the store in `data` belongs to a cluster that holds only raw keys.
    pub(crate) fn is_raw_only(data: &Path) -> raftkv::Result<bool> {
        let store = identity::read(data)?.and_then(|identity| identity.store);
        Ok(store.is_some_and(|store| store.labels.iter().any(|label| label.key == RAW_ONLY)))
    }

    /// Replaces the file atomically and durably.
    pub(super) fn save(&self, data: &Path) -> io::Result<()> {
        let Record { gc_safe_point, stores } = self.clone();
        let saved = Saved { gc_safe_point, stores, checksum: Some(self.checksum()?) };
        replace_file(&data.join(STORE).join(FILE_NAME), &serde_json::to_vec_pretty(&saved)?)
    }

    /// Returns the largest known stamp of a store, or 0.
    pub(super) fn stamp(&self, store: u64) -> i64 {
        self.stores.get(&store).map_or(0, |known| known.stamp)
    }

    /// Adds descriptions of stores, which may be outdated.
    pub(crate) fn learn(&mut self, stores: impl IntoIterator<Item = Store>) {
        for store in stores {
            let known = self.stores.entry(store.id).or_default();
            known.removed |= store.state() == StoreState::Tombstone;
            if store.last_heartbeat >= known.stamp {
                (known.stamp, known.address) = (store.last_heartbeat, store.address);
            }
        }
    }

    /// Describes the stores as the scheduler would. A store that is being emptied counts as `Up`: a
    /// scheduler without regions would consider it empty, and remove it with its peers.
    pub(crate) fn describe(&self) -> impl Iterator<Item = Store> {
        self.stores.iter().map(|(&id, known)| Store {
            id,
            address: known.address.clone(),
            state: if known.removed { StoreState::Tombstone } else { StoreState::Up }.into(),
            last_heartbeat: known.stamp,
            ..Default::default()
        })
    }
}

/// Returns true if the store in the directory `witness` has seen a later state of the store in `data`,
/// which is therefore an older copy. Neither needs to run. An unreadable directory proves nothing.
pub fn has_seen_later_state(witness: &Path, data: &Path) -> bool {
    let (Ok(Some((cluster_id, seen))), Ok(Some((own_cluster_id, own))), Some(id)) =
        (Record::of_store(witness), Record::of_store(data), identity::stored_id(data))
    else {
        return false;
    };
    cluster_id == own_cluster_id && seen.stamp(id) > own.stamp(id)
}

#[test]
fn a_changed_byte_is_refused_or_changes_nothing() {
    let dir = tempfile::tempdir().unwrap();
    fs::create_dir(dir.path().join(STORE)).unwrap();
    let known = KnownStore { address: "host:1".into(), stamp: 23, removed: false };
    let record = Record { gc_safe_point: 456, stores: [(7, known)].into() };
    record.save(dir.path()).unwrap();
    let bytes = fs::read(dir.path().join(STORE).join(FILE_NAME)).unwrap();
    assert_eq!(Record::decode(&bytes).unwrap().gc_safe_point, 456);
    for bit in 0..bytes.len() * 8 {
        let mut damaged = bytes.clone();
        damaged[bit / 8] ^= 1 << (bit % 8);
        if let Ok(found) = Record::decode(&damaged) {
            assert_eq!(format!("{found:?}"), format!("{record:?}"));
        }
    }
}
