//! The first step of the garbage collection of Go 2.0.7 and Rust: it ends all transactions up to a
//! safe point, even live ones.
//!
//! In each region, the collector asks about the first lock of each transaction, at the largest
//! timestamp. One ResolveLock then gives that status to all locks of the transaction. But the first
//! lock may be a pessimistic one that names an abandoned primary.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

use proto::kvrpcpb::{
    CheckTxnStatusRequest, LockInfo, Op, ResolveLockRequest, ScanLockRequest, TxnInfo,
};

use crate::cluster::{LETTERS, region_of};
use crate::history::Event;
use crate::net::Net;
use crate::resolver::{ask, async_outcome, fail_to_resolve, is_accepted};
use crate::sender::Sender;

/// Resolves the locks of all transactions that have begun at or before `safe_point`.
pub(crate) async fn collect(net: &Net, safe_point: u64) {
    net.state().history.raise_safe_point(safe_point);
    for letter in LETTERS {
        let region = region_of(&[letter]);
        let scan = ScanLockRequest { max_version: safe_point, ..Default::default() };
        let locks = net.insist(region, scan).await.locks;
        let Some(first) = locks.first() else { continue };
        let mut outcomes = BTreeMap::new();
        for lock in &locks {
            if let Entry::Vacant(entry) = outcomes.entry(lock.lock_version) {
                let Some(outcome) = end(net, lock).await else { return };
                entry.insert(outcome);
            }
        }
        let info = |(txn, status)| TxnInfo { txn, status };
        let txn_infos = outcomes.into_iter().map(info).collect();
        let request = ResolveLockRequest { txn_infos, ..Default::default() };
        is_accepted(net, first, &net.insist(region, request).await.error);
    }
}

/// Ends the owner of a lock. Returns its commit timestamp, 0 for a rollback, or `None` if the run
/// has failed.
async fn end(net: &Net, lock: &LockInfo) -> Option<u64> {
    let is_rust = net.sender == Sender::Rust;
    net.note(
        lock.lock_version,
        if is_rust { Event::CollectedByRust } else { Event::CollectedByGo },
    );
    let mut question = CheckTxnStatusRequest {
        primary_key: lock.primary_lock.clone(),
        lock_ts: lock.lock_version,
        current_ts: u64::MAX,
        rollback_if_not_exist: true,
        resolving_pessimistic_lock: lock.lock_type() == Op::PessimisticLock,
        verify_is_primary: is_rust,
        ..Default::default()
    };
    loop {
        let status = ask(net, question.clone()).await;
        is_accepted(net, lock, &status.error).then_some(())?;
        let Some(primary) = status.lock_info else { return Some(status.commit_version) };
        if is_rust || !primary.use_async_commit || question.force_sync_commit {
            // Go then ends its collection with an error, and Rust may commit a failed transaction.
            fail_to_resolve(net, lock, "a collector is told that the owner is alive".into());
            return None;
        }
        if let Some(outcome) = async_outcome(net, &primary).await {
            return Some(outcome);
        }
        question.force_sync_commit = true;
    }
}
