//! A program that deletes ranges beside the transfers, and the rules for those ranges.
//!
//! Each transfer also writes a *receipt*, which is often its primary. The receipts lie around the
//! borders between the letters, and only they are deleted. So all rules of the accounts still hold.

use std::collections::BTreeSet;
use std::ops::Range;

use proto::kvrpcpb::{Context, DeleteRangeRequest};
use sim::failure::Failure;
use txn::client::Key;
use txn_suite::harness::rows::{Kind, Row};

use crate::cluster::region_of;
use crate::history::{Event, History};
use crate::net::{Net, TICK};
use crate::rpc::key;
use crate::sender::Sender;

/// The receipts at each border, in order. No account lies between those of one border.
const RECEIPTS: [[&[u8]; 4]; 2] = [[b"a8", b"a9", b"b!", b"b#"], [b"b8", b"b9", b"c!", b"c#"]];

pub(crate) fn is_receipt(key: &[u8]) -> bool {
    RECEIPTS.as_flattened().contains(&key)
}

pub(crate) fn receipts() -> impl Iterator<Item = Key> {
    RECEIPTS.into_iter().flatten().map(<[u8]>::to_vec)
}

pub(crate) fn choose_receipt(net: &Net) -> Key {
    net.state().rng.pick(RECEIPTS.as_flattened()).to_vec()
}

/// The record of the deletions in a run.
#[derive(Default)]
pub(crate) struct Deletions {
    /// The range of each request that has reached a store, and a timestamp of that moment.
    pub arrivals: Vec<(Range<Key>, u64)>,
    /// The range of each successful deletion, and the commits that were acknowledged before it began.
    successes: Vec<(Range<Key>, BTreeSet<u64>)>,
}

/// Deletes some receipts, as Go's `DeleteRange` does, or as a store does for an `UnsafeDestroyRange`.
pub(crate) async fn delete_receipts(net: &Net) {
    let receipts = *net.state().rng.pick(&RECEIPTS);
    let first = net.state().rng.below(2);
    let last = 2 + net.state().rng.below(2);
    let range = receipts[first].to_vec()..[receipts[last], b"~"].concat();
    let acknowledged = net.state().history.with(Event::Committed);
    let net = net.of(if net.chance(50) { Sender::Store } else { Sender::Go });
    let task_id = if net.sender == Sender::Store { net.timestamp() } else { 0 };
    let mut from = range.start.clone();
    while from < range.end {
        let until = net.regions.of(from[0]).end().min(range.end.clone());
        let request = DeleteRangeRequest {
            context: Some(Context { task_id, ..Default::default() }),
            start_key: from.clone().into(),
            end_key: until.clone().into(),
            notify_only: false,
        };
        match net.call(region_of(&from), request).await {
            Some(answer) if !answer.error.is_empty() => {
                let fact = format!("a program deletes the range from {}", key(&from));
                let failure = Failure::broke("a deletion is refused", fact, answer.error);
                return net.state().history.fail(0, failure);
            }
            Some(answer) if answer.region_error.is_none() => from = until,
            _ if net.chance(20) => return,
            _ => net.sleep(TICK).await,
        }
    }
    let (rows, history) = (net.regions.rows(), &mut net.state().history);
    history.deletions.successes.push((range, acknowledged));
    check(history, &rows);
}

/// Checks that each receipt has lost its value if it had to, and only if a deletion could mean it.
pub(crate) fn check(history: &mut History, rows: &[Row]) {
    for row in rows {
        let (receipt, start, kind) = match row {
            Row::Lock(key, lock) if is_receipt(key) => (key, lock.start, lock.kind),
            Row::Write(key, _, write) if is_receipt(key) => (key, write.start, write.kind),
            _ => continue,
        };
        let Deletions { arrivals, successes } = &history.deletions;
        let must_go =
            successes.iter().any(|(range, txns)| range.contains(receipt) && txns.contains(&start));
        let may_go = arrivals.iter().any(|(range, at)| range.contains(receipt) && start < *at);
        let (what, fact) = match kind {
            Kind::Put if must_go => (
                "a deleted key has a value",
                "its commit was acknowledged before a successful deletion began",
            ),
            Kind::Delete if !may_go => (
                "a deletion has removed a later write",
                "it began after each deletion of that key had arrived",
            ),
            Kind::Delete => {
                let is_lock = matches!(row, Row::Lock(..));
                let event = if is_lock { Event::LockDeleted } else { Event::ReceiptDeleted };
                history.txn(start).events.insert(event);
                continue;
            }
            _ => continue,
        };
        let fact = format!("transaction {start} writes {}, and {fact}", key(receipt));
        history.fail(start, Failure::broke(what, fact, format!("the store has {}", row.show())));
    }
}
