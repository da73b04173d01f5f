//! Transactions whose commit timestamp the stores choose.

use proto::kvrpcpb::{CheckSecondaryLocksRequest, CheckSecondaryLocksResponse, PrewriteRequest};
use txn::{Caller, Result};
use txn_suite::harness::protocol::Fault;
use txn_suite::harness::world::{check, prewrite, put, rollback};

use super::{LATE, SOON, START, World, is_stale_command, write_async};

const KEYS: [&[u8]; 2] = [b"alice", b"bob"];

/// Prewrites an async commit of 200 secondaries, except the `missing` one. Each takes 30 ms to
/// check. The one in the middle gets the largest timestamp, which is `SOON`.
fn wide_transaction(missing: Option<usize>) -> World {
    let mut world = World::new();
    let key = |n| format!("{}{n:03}", if n <= 128 { 'b' } else { 'c' }).into_bytes();
    let secondaries: Vec<Vec<u8>> = (1..=200).map(key).collect();
    let keys: Vec<&[u8]> =
        KEYS[..1].iter().copied().chain(secondaries.iter().map(Vec::as_slice)).collect();
    for (n, key) in keys.iter().enumerate().filter(|(n, _)| Some(*n) != missing) {
        let min_commit_ts = if n == 100 { SOON } else { 0 };
        world.prewrite(PrewriteRequest { min_commit_ts, ..write_async(key, &keys) });
    }
    world.set_delay_ms(30);
    world
}

impl World {
    /// Asks at `alice`, and returns the outcome if there is one.
    fn outcome(&mut self) -> Option<u64> {
        let status = self.status(check(b"alice", START, LATE)).unwrap();
        status.lock_info.is_none().then_some(status.commit_version)
    }

    fn check_bob_as_go(&mut self) -> Result<CheckSecondaryLocksResponse> {
        let keys = vec!["bob".into()];
        let request = CheckSecondaryLocksRequest { context: None, keys, start_version: START };
        self.serve(b"bob", Caller::Other, |store| store.kv_check_secondary_locks(request))
    }

    fn roll_back_alice(&mut self) -> Result<()> {
        let request = rollback(START, &[b"alice"]);
        self.serve(b"alice", Caller::Rust, |store| store.kv_batch_rollback(request)).map(drop)
    }
}

#[test]
fn a_wide_async_commit_is_finished_although_it_takes_seconds() {
    assert_eq!(wide_transaction(None).outcome(), Some(SOON));
}

#[test]
fn a_check_continues_where_an_earlier_one_has_failed() {
    let mut world = wide_transaction(None);
    world.storage(b"carol").fail_once(Fault::NotLeader);
    assert_eq!(world.outcome(), None);
    // This store has all keys of the earlier steps.
    world.storage(b"b").fail_once(Fault::NotLeader);
    assert_eq!(world.outcome(), Some(SOON));
}

#[test]
fn a_wide_async_commit_that_lacks_a_key_is_rolled_back() {
    for missing in [1, 16, 17, 200] {
        assert_eq!(wide_transaction(Some(missing)).outcome(), Some(0), "key {missing}");
    }
}

#[test]
fn a_wide_async_commit_follows_a_key_that_its_owner_has_committed() {
    let mut world = wide_transaction(None);
    world.commit(b"b020", SOON).unwrap();
    assert_eq!(world.outcome(), Some(SOON));
}

/// The Go reader has heard "alive" about an expired primary. It takes a lock on `bob` for a commit.
#[test]
fn a_reader_cannot_commit_an_async_transaction_that_its_owner_rolls_back() {
    for is_owner_first in [true, false] {
        let mut world = World::new();
        for key in KEYS {
            world.prewrite(write_async(key, &KEYS));
        }
        if is_owner_first {
            world.roll_back_alice().unwrap();
        }
        let reader_commits = !world.check_bob_as_go().unwrap().locks.is_empty();
        let owner_rolls_back = world.roll_back_alice().is_ok();
        assert_eq!((reader_commits, owner_rolls_back), (!is_owner_first, is_owner_first));
    }
}

#[test]
fn a_reader_gets_no_async_locks_while_their_primary_is_silent() {
    let mut world = World::new();
    world.prewrite(write_async(b"bob", &KEYS));
    world.set_delay_ms(5_000);
    assert!(is_stale_command(world.check_bob_as_go()));
}

#[test]
fn a_chosen_timestamp_is_above_the_last_commit_of_an_unlocked_key() {
    for try_one_pc in [true, false] {
        let mut world = World::new();
        let first = PrewriteRequest { min_commit_ts: SOON, ..write_async(b"alice", &KEYS[..1]) };
        assert_eq!(world.prewrite(first).min_commit_ts, SOON);
        world.commit(b"alice", SOON).unwrap();
        let answer = world.prewrite(PrewriteRequest {
            for_update_ts: START - 1,
            pessimistic_actions: vec![0],
            min_commit_ts: SOON,
            use_async_commit: true,
            try_one_pc,
            ..prewrite(START - 1, &[put(b"alice", b"second")])
        });
        assert_eq!(answer.min_commit_ts.max(answer.one_pc_commit_ts), SOON + 1);
    }
}
