//! The state machine, and a member's data on disk.
//!
//! The map has the scheduler's saved keys, and the key `member/ID` for each member. Its value is the
//! member's address, or empty if the member was removed.
//!
//! The map is small, so it stays in memory. The disk has a snapshot of it and the entries after
//! that. Both are in one [`LogStore`], as the logs of two regions. So one commit changes both.

use std::collections::BTreeMap;
use std::fmt::Display;

use bytes::Bytes;
use prost::Message as _;
use proto::eraftpb::{Entry, HardState, Snapshot};
use proto::raft_serverpb::RaftLocalState;
use proto::schedulerpb::{Write, Writes};
use raftcore::MemStorage;
use raftcore::log::place_of;
use raftkv::log_store::{LogOp, LogStore};
use raftkv::{Error, Result};

use crate::scheduler::saved;

/// The region with Raft's log.
pub(super) const LOG_REGION_ID: u64 = 1;

/// The region with a single entry. Its data is the snapshot, and its context is the member's id.
const SNAPSHOT_REGION_ID: u64 = 2;

const MEMBER_KEY_PREFIX: &[u8] = b"member/";

/// The hard state that belongs to the first snapshot of a group.
pub(super) const FIRST_HARD_STATE: HardState = HardState { term: 1, vote: 0, commit: 1 };

/// Saved keys with their values.
pub(in crate::scheduler) type Pairs = Vec<(Vec<u8>, Bytes)>;

/// The map, as of the last applied entry.
#[derive(Debug, Default)]
pub(super) struct State {
    /// This member's id.
    pub(super) member_id: u64,
    /// The index of the snapshot on disk, or 0 if this member belongs to no group yet.
    pub(super) snapshot_index: u64,
    is_id_saved: bool,
    map: BTreeMap<Vec<u8>, Bytes>,
}

/// Returns true if a member has written to this log.
///
/// # Errors
/// The log cannot be read.
pub(in crate::scheduler) fn has_member(log: &dyn LogStore) -> Result<bool> {
    Ok(log.state(LOG_REGION_ID)?.is_some())
}

/// Returns the data of an entry or a snapshot with these writes.
pub(super) fn encode<'a>(writes: impl Iterator<Item = (&'a Vec<u8>, Option<&'a Bytes>)>) -> Bytes {
    let writes =
        writes.map(|(key, value)| Write { key: key.clone().into(), value: value.cloned() });
    Writes { writes: writes.collect() }.encode_to_vec().into()
}

pub(super) fn damaged(what: impl Display) -> Error {
    Error::Corrupt(format!("the log of the scheduler's members: {what}"))
}

fn member_key(id: u64) -> Vec<u8> {
    [MEMBER_KEY_PREFIX, &id.to_be_bytes()].concat()
}

/// Returns the key of a member's settings. It sorts after all members, so older releases ignore it.
pub(super) fn retention_key(id: u64) -> Vec<u8> {
    [&member_key(u64::MAX)[..], &id.to_be_bytes()].concat()
}

impl State {
    /// Reads the snapshot and the entries after it. An empty log gets the id `fresh_id`.
    pub(super) fn load(log: &dyn LogStore, fresh_id: u64) -> Result<(State, MemStorage)> {
        let mut storage = MemStorage::default();
        let Some(RaftLocalState { hard_state, last_index }) = log.state(LOG_REGION_ID)? else {
            return Ok((State { member_id: fresh_id, ..State::default() }, storage));
        };
        let record = log.entries(SNAPSHOT_REGION_ID, 1, 2, u64::MAX)?.remove(0);
        let id = record.context[..].try_into().map(u64::from_be_bytes).map_err(damaged)?;
        let snapshot = Snapshot::decode(record.data).map_err(damaged)?;
        let snapshot_index = place_of(&snapshot).0;
        let mut state =
            State { member_id: id, snapshot_index, is_id_saved: true, map: BTreeMap::new() };
        state.restore(&snapshot)?;
        storage.set_hard_state(hard_state.unwrap_or_default());
        storage.apply_snapshot(snapshot);
        let entries = log.entries(LOG_REGION_ID, snapshot_index + 1, last_index + 1, u64::MAX)?;
        storage.append(entries).map_err(damaged)?;
        Ok((state, storage))
    }

    /// Returns the operation that replaces the snapshot on disk.
    pub(super) fn save(&mut self, snapshot: &Snapshot) -> LogOp {
        (self.snapshot_index, self.is_id_saved) = (place_of(snapshot).0, true);
        let (data, context) =
            (snapshot.encode_to_vec().into(), saved::number(self.member_id).into());
        let entries = vec![Entry { index: 1, data, context, ..Default::default() }];
        LogOp::Append { region: SNAPSHOT_REGION_ID, entries }
    }

    /// Returns the operation that saves the id, unless the disk has it.
    pub(super) fn save_id(&mut self) -> Option<LogOp> {
        (!self.is_id_saved).then(|| self.save(&Snapshot::default()))
    }

    pub(super) fn restore(&mut self, snapshot: &Snapshot) -> Result<()> {
        self.map.clear();
        self.apply(&snapshot.data)
    }

    pub(super) fn apply(&mut self, data: &[u8]) -> Result<()> {
        for Write { key, value } in Writes::decode(data).map_err(damaged)?.writes {
            match value {
                Some(value) => self.map.insert(key.into(), value),
                None => self.map.remove(&key[..]),
            };
        }
        Ok(())
    }

    /// Returns the data of a snapshot.
    pub(super) fn encode(&self) -> Bytes {
        encode(self.map.iter().map(|(key, value)| (key, Some(value))))
    }

    pub(super) fn extend(&mut self, pairs: Pairs) {
        self.map.extend(pairs);
    }

    pub(super) fn get(&self, key: &[u8]) -> Option<&Bytes> {
        self.map.get(key)
    }

    /// Returns the pairs from which a cluster is opened.
    pub(super) fn pairs(&self) -> Pairs {
        self.map
            .clone()
            .into_iter()
            .filter(|(key, _)| !key.starts_with(MEMBER_KEY_PREFIX))
            .collect()
    }

    /// Records a member's address, or its removal.
    pub(super) fn set_member(&mut self, id: u64, address: Option<&str>) {
        self.map.insert(member_key(id), address.unwrap_or_default().to_owned().into());
    }

    /// Returns the ids and the addresses of all voters and learners.
    pub(super) fn members(&self) -> impl Iterator<Item = (u64, &str)> {
        self.map.range(member_key(0)..=member_key(u64::MAX)).filter_map(|(key, _)| {
            let id = u64::from_be_bytes(*key.last_chunk()?);
            Some((id, self.address(id)?))
        })
    }

    pub(super) fn address(&self, id: u64) -> Option<&str> {
        str::from_utf8(self.map.get(&member_key(id))?).ok().filter(|address| !address.is_empty())
    }

    pub(super) fn was_removed(&self, id: u64) -> bool {
        self.map.get(&member_key(id)).is_some_and(Bytes::is_empty)
    }
}
