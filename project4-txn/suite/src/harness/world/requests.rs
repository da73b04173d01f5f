//! Builders for requests and rows.

use proto::kvrpcpb::{
    BatchRollbackRequest, CheckTxnStatusRequest, CommitRequest, Context, GetRequest, Mutation, Op,
    PessimisticLockRequest, PrewriteRequest, ResolveLockRequest, ScanRequest,
};
use proto::metapb::{Peer, RegionEpoch};

use crate::harness::rows::{Kind, Lock, Row, Ts, Write};

/// The time to live of the locks in these tests, in milliseconds.
pub const TTL: u64 = 3_000;

/// Returns the timestamp of a millisecond.
pub const fn ms(millis: u64) -> Ts {
    millis << 18
}

/// The keys of the accounts in the bank tests, in key order.
const ACCOUNTS: [&[u8]; 5] = [b"cash", b"loan", b"pension", b"savings", b"tax"];

/// Returns the key of the account with this number, which is below five.
pub(crate) fn account(number: u8) -> &'static [u8] {
    ACCOUNTS[usize::from(number)]
}

/// Returns the number of the account with this key, or five if there is none.
pub(crate) fn account_number(key: &[u8]) -> u8 {
    (0..5).find(|number| account(*number) == key).unwrap_or(5)
}

/// The context of a request to the leader of a region.
pub fn region_context(region_id: u64) -> Context {
    Context {
        region_id,
        region_epoch: Some(RegionEpoch { conf_ver: 2, version: 3 }),
        peer: Some(Peer { id: 71, store_id: 1, ..Default::default() }),
        ..Default::default()
    }
}

/// A mutation that sets a value.
pub fn put(key: &[u8], value: &[u8]) -> Mutation {
    mutation(Op::Put, key, value)
}

/// A mutation that deletes a key.
pub(crate) fn delete(key: &[u8]) -> Mutation {
    mutation(Op::Del, key, b"")
}

/// Any mutation.
pub fn mutation(op: Op, key: &[u8], value: &[u8]) -> Mutation {
    Mutation {
        op: op.into(),
        key: key.to_vec().into(),
        value: value.to_vec().into(),
        ..Default::default()
    }
}

/// A prewrite whose primary is its first key.
pub fn prewrite(start: Ts, mutations: &[Mutation]) -> PrewriteRequest {
    let primary = mutations.first().map(|m| m.key.clone()).unwrap_or_default();
    PrewriteRequest {
        mutations: mutations.to_vec(),
        primary_lock: primary,
        start_version: start,
        lock_ttl: TTL,
        ..Default::default()
    }
}

/// A prewrite with another primary.
pub fn prewrite_under(primary: &[u8], start: Ts, mutations: &[Mutation]) -> PrewriteRequest {
    PrewriteRequest { primary_lock: primary.to_vec().into(), ..prewrite(start, mutations) }
}

pub fn commit(start: Ts, commit: Ts, keys: &[&[u8]]) -> CommitRequest {
    CommitRequest {
        start_version: start,
        commit_version: commit,
        keys: keys.iter().map(|key| key.to_vec().into()).collect(),
        ..Default::default()
    }
}

pub fn rollback(start: Ts, keys: &[&[u8]]) -> BatchRollbackRequest {
    BatchRollbackRequest {
        start_version: start,
        keys: keys.iter().map(|key| key.to_vec().into()).collect(),
        ..Default::default()
    }
}

/// A read.
pub fn get(key: &[u8], at: Ts) -> GetRequest {
    GetRequest { key: key.to_vec().into(), version: at, ..Default::default() }
}

/// A forward scan without an upper bound.
pub fn scan(from: &[u8], limit: u32, at: Ts) -> ScanRequest {
    ScanRequest { start_key: from.to_vec().into(), limit, version: at, ..Default::default() }
}

/// Asks for the status of a transaction. If the primary has neither a lock nor a record, the store
/// must roll the transaction back.
pub fn check(primary: &[u8], start: Ts, now: Ts) -> CheckTxnStatusRequest {
    CheckTxnStatusRequest {
        primary_key: primary.to_vec().into(),
        lock_ts: start,
        caller_start_ts: now,
        current_ts: now,
        rollback_if_not_exist: true,
        ..Default::default()
    }
}

/// The async-commit lock of transaction 10 on `k`, and the rollbacks that have happened under it.
/// Each of them has a record, and a note in the lock.
pub(crate) fn locked_over_rollbacks(starts: &[Ts]) -> Vec<Row> {
    let lock = Lock {
        min_commit: 11,
        secondaries: Some(Vec::new()),
        rollbacks: starts.to_vec(),
        ..Lock::put(b"k", 10, TTL, b"v")
    };
    let records = starts.iter().map(|start| rolled_back(b"k", *start));
    records.chain([Row::Lock(b"k".to_vec(), lock)]).collect()
}

/// Resolves the locks of a transaction. A `commit` of 0 rolls them back.
pub fn resolve(start: Ts, commit: Ts) -> ResolveLockRequest {
    ResolveLockRequest { start_version: start, commit_version: commit, ..Default::default() }
}

/// A pessimistic lock request. The first key is the primary, and the server's default timeout
/// applies.
pub fn lock(start: Ts, for_update: Ts, keys: &[&[u8]]) -> PessimisticLockRequest {
    PessimisticLockRequest {
        mutations: keys.iter().map(|key| mutation(Op::PessimisticLock, key, b"")).collect(),
        primary_lock: keys.first().map(|key| key.to_vec()).unwrap_or_default().into(),
        start_version: start,
        lock_ttl: TTL,
        for_update_ts: for_update,
        ..Default::default()
    }
}

/// The row of a committed short value.
pub fn committed(key: &[u8], start: Ts, commit: Ts, value: &[u8]) -> Row {
    Row::Write(key.to_vec(), commit, Write::put(start, value))
}

/// The row of a committed deletion.
pub(crate) fn deleted(key: &[u8], start: Ts, commit: Ts) -> Row {
    Row::Write(key.to_vec(), commit, Write::new(Kind::Delete, start))
}

/// The row of a rollback.
pub(crate) fn rolled_back(key: &[u8], start: Ts) -> Row {
    Row::Write(key.to_vec(), start, Write::new(Kind::Rollback, start))
}

/// The row of a lock with a short value.
pub fn locked(key: &[u8], primary: &[u8], start: Ts, value: &[u8]) -> Row {
    Row::Lock(key.to_vec(), Lock::put(primary, start, TTL, value))
}
