//! Tests `max_ts` when leaders change: what a store must wait for when it becomes the leader, which
//! locks it must drop, and which timestamps it must refuse. The suites of stage 4B test what the
//! store must remember.

use std::future::Future;
use std::pin::Pin;
use std::task::{Context, Poll, Waker};

use super::oracle::horizon_at;
use crate::mvcc::{Lock, LockKind, Reading};
use crate::{Concurrency, Error, TimeStamp};

const KEY: &[u8] = b"key";

fn ts(number: u64) -> TimeStamp {
    TimeStamp::new(number)
}

fn lock() -> Lock {
    Lock::new(LockKind::Put, b"primary", ts(10), 3_000)
}

fn poll(future: &mut Pin<Box<impl Future<Output = ()>>>) -> Poll<()> {
    future.as_mut().poll(&mut Context::from_waker(Waker::noop()))
}

/// Returns whether a read of the key at this timestamp is allowed.
fn may_read(concurrency: &Concurrency, at: u64) -> bool {
    let reading = Reading::at(ts(at));
    let read = concurrency.begin_read(&reading, [KEY]);
    let scan = concurrency.begin_scan(&reading, b"a", b"z");
    assert_eq!(read.is_ok(), scan.is_ok(), "a read and a scan see the same locks");
    match read {
        Ok(()) => true,
        Err(Error::Key(error)) if error.locked.is_some() => false,
        Err(error) => panic!("{error}"),
    }
}

/// In a cluster, the key's next write goes to another leader, so a kept lock would stay forever.
#[test]
#[holes::skip_if_unwritten]
fn a_store_of_a_cluster_keeps_no_lock_after_its_request() {
    let concurrency = Concurrency::in_cluster();
    let locks = concurrency.promise(ts(11), lock(), [KEY]);
    assert!(!may_read(&concurrency, 20), "the write is under way");
    locks.keep();
    assert!(may_read(&concurrency, 20));
}

/// Commit timestamps after a change of leader are still above all earlier reads.
#[test]
fn max_ts_is_not_forgotten() {
    let concurrency = Concurrency::new();
    assert!(may_read(&concurrency, 500));
    concurrency.unsync(1, 1);
    concurrency.sync(1, 1, ts(300));
    assert_eq!(concurrency.promise(ts(11), lock(), [KEY]).min_commit_ts(), ts(501));
}

/// A region is in sync after a timestamp from *this* leadership. That wakes the tasks that wait for
/// this region, but not those that wait for another one.
#[test]
fn a_leadership_waits_for_its_own_timestamp() {
    let concurrency = Concurrency::new();
    concurrency.unsync(1, 5);
    concurrency.unsync(2, 5);
    let mut one = Box::pin(concurrency.synced(1));
    let mut two = Box::pin(concurrency.synced(2));
    assert_eq!((poll(&mut one), poll(&mut two)), (Poll::Pending, Poll::Pending));
    concurrency.sync(1, 4, ts(100));
    assert_eq!(poll(&mut one), Poll::Pending, "the timestamp is from an earlier leadership");
    assert!(!concurrency.is_synced(1));
    concurrency.sync(1, 5, ts(200));
    assert_eq!((poll(&mut one), poll(&mut two)), (Poll::Ready(()), Poll::Pending));
    assert_eq!(concurrency.promise(ts(11), lock(), [KEY]).min_commit_ts(), ts(201));
    concurrency.unsync(1, 6);
    concurrency.sync(1, 5, ts(300));
    assert!(!concurrency.is_synced(1), "the timestamp is from an earlier leadership");
}

/// A read at a timestamp that the oracle cannot have issued is refused, and does not raise
/// `max_ts`. Otherwise one client could push the commit timestamps of this store into the future,
/// where no reader sees them.
#[test]
fn a_future_timestamp_does_not_move_max_ts() {
    let concurrency = Concurrency::new();
    concurrency.raise_horizon(ts(1_000));
    for at in [1_001, u64::MAX - 1] {
        let reading = Reading::at(ts(at));
        for refused in
            [concurrency.begin_read(&reading, [KEY]), concurrency.begin_scan(&reading, b"", b"")]
        {
            let Err(Error::Key(error)) = refused else { panic!("a read at {at} is accepted") };
            assert!(error.abort.contains("from the future"), "{error:?}");
        }
        concurrency.raise(ts(at));
    }
    assert_eq!(concurrency.max_ts(), TimeStamp::ZERO);
    // The maximum means "the newest version" and is not a point in time.
    assert!(may_read(&concurrency, u64::MAX) && may_read(&concurrency, 1_000));
    assert_eq!(concurrency.max_ts(), ts(1_000));
    concurrency.raise_horizon(ts(900));
    assert!(may_read(&concurrency, 1_000), "the horizon never falls");
    concurrency.raise_horizon(ts(2_000));
    assert!(may_read(&concurrency, 2_000));
}

/// The previous leader may have served a read at any timestamp up to the one of the sync. If the
/// oracle's time has jumped, that timestamp is above this store's horizon.
#[test]
fn a_new_leader_follows_a_jump_of_the_oracle() {
    let concurrency = Concurrency::new();
    concurrency.raise_horizon(ts(1_000));
    concurrency.unsync(1, 7);
    concurrency.sync(1, 7, ts(5_000));
    assert_eq!(concurrency.promise(ts(11), lock(), [KEY]).min_commit_ts(), ts(5_001));
}

/// Returns a store of a cluster whose oracle is at this second, and whose safe point is there, too.
fn in_cluster_at(second: u64) -> Concurrency {
    let concurrency = Concurrency::in_cluster();
    concurrency.raise_horizon(horizon_at(second * 1_000));
    concurrency.learn_safe_point(at_second(second)).unwrap();
    concurrency
}

fn at_second(second: u64) -> TimeStamp {
    TimeStamp::at_millis(second * 1_000)
}

/// Whatever one leader may have collected, the next one doubts, even if its horizon lags behind.
#[test]
fn a_new_leader_doubts_exactly_the_transactions_that_may_have_lost_records() {
    let old_leader = in_cluster_at(100);
    old_leader.raise_safe_point(at_second(90)).unwrap();
    old_leader.raise_safe_point(at_second(90).next()).unwrap_err();

    let new_leader = in_cluster_at(98);
    new_leader.unsync(1, 1);
    // The time that passes without a scheduler makes no transaction doubtful.
    new_leader.raise_horizon(horizon_at(500_000));
    assert!(new_leader.may_be_collected(1, at_second(90)));
    assert!(!new_leader.may_be_collected(1, at_second(91)));
    assert!(!new_leader.may_be_collected(2, at_second(90)), "this region is in sync");
    new_leader.sync(1, 1, at_second(500));
    assert!(!new_leader.may_be_collected(1, at_second(90)));
}
