//! Requests that would give a prewritten lock another outcome than its primary has.

use proto::kvrpcpb::{Mutation, PrewriteRequest, ResolveLockRequest, TxnInfo};
use txn::{Caller, Error, Result};
use txn_suite::harness::protocol::Fault;
use txn_suite::harness::world::{prewrite_under, put, resolve, rollback};

use super::{COMMIT, SOON, START, World, is_stale_command, pessimistic, write, write_async};

impl World {
    fn resolve(&mut self, key: &[u8], request: ResolveLockRequest) -> Result<()> {
        self.serve(key, Caller::Other, |store| store.kv_resolve_lock(request)).map(drop)
    }

    fn roll_back_as_rust(&mut self, keys: &[&[u8]]) -> Result<()> {
        let request = rollback(START, keys);
        self.serve(keys[0], Caller::Rust, |store| store.kv_batch_rollback(request)).map(drop)
    }
}

/// Returns the rollbacks of a writer, of a writer that names the key, and of a collector.
fn rollbacks(key: &'static str) -> [ResolveLockRequest; 3] {
    let txn_infos = vec![TxnInfo { txn: START, ..Default::default() }];
    [
        resolve(START, 0),
        ResolveLockRequest { keys: vec![key.into()], ..resolve(START, 0) },
        ResolveLockRequest { txn_infos, ..Default::default() },
    ]
}

#[test]
fn a_resolve_gives_a_prewritten_lock_the_outcome_of_its_primary() {
    for request in rollbacks("bea") {
        let mut world = World::new();
        world.change_primary(b"bea");
        world.commit(b"carol", COMMIT).unwrap();
        world.resolve(b"bea", request).unwrap();
        assert_eq!(world.value(b"bea"), "new");
    }
}

#[test]
fn a_resolve_ends_an_undecided_transaction_at_its_primary() {
    for has_arrived in [true, false] {
        let mut world = World::new();
        world.prewrite(pessimistic(write(b"bob", b"alice")));
        if has_arrived {
            world.prewrite(pessimistic(write(b"alice", b"alice")));
        }
        world.resolve(b"bob", resolve(START, 0)).unwrap();
        assert_eq!(world.value(b"bob"), "absent");
        let late = write(b"alice", b"alice");
        let answer = world.call(b"alice", async move |it| it.api.kv_prewrite(late).await).unwrap();
        assert!(answer.errors.first().is_some_and(|error| error.conflict.is_some()), "{answer:?}");
    }
}

#[test]
fn a_resolve_does_not_undo_an_acknowledged_async_commit() {
    let keys: [&[u8]; 2] = [b"alice", b"bob"];
    for first in keys {
        let mut world = World::new();
        for key in keys {
            world.prewrite(pessimistic(write_async(key, &keys)));
        }
        for key in [first, b"alice", b"bob"] {
            world.resolve(key, resolve(START, 0)).unwrap();
        }
        assert_eq!(keys.map(|key| world.value(key)), ["new", "new"]);
    }
}

#[test]
fn a_lock_stays_while_its_primary_is_silent() {
    let mut world = World::new();
    world.change_primary(b"bea");
    world.set_delay_ms(5_000);
    assert!(is_stale_command(world.resolve(b"bea", resolve(START, 0))));
    assert!(is_stale_command(world.roll_back_as_rust(&[b"bea"])));
    assert_eq!([b"bea", b"bob"].map(|key| world.value(key)), ["locked", "absent"]);
}

#[test]
fn the_rollback_of_an_optimistic_lock_needs_no_other_store() {
    for request in rollbacks("bob") {
        let mut world = World::new();
        world.prewrite(write(b"bob", b"alice"));
        world.set_delay_ms(5_000);
        world.resolve(b"bob", request).unwrap();
        assert_eq!(world.value(b"bob"), "absent");
    }
}

#[test]
fn a_resolve_of_ten_thousand_keys_asks_their_primary_once() {
    for (commit_ts, questions, value) in [(0, 1, "absent"), (COMMIT, 0, "new")] {
        let mut world = World::new();
        let key = |n| format!("b{n:04}").into_bytes();
        let puts: Vec<Mutation> = (0..10_000).map(|n| put(&key(n), b"new")).collect();
        world.prewrite(pessimistic(prewrite_under(b"alice", START, &puts)));
        world.resolve(b"b", resolve(START, commit_ts)).unwrap();
        assert_eq!(world.questions(), questions);
        assert_eq!([0, 9_999].map(|n| world.value(&key(n))), [value, value]);
    }
}

/// Locks `bob` with a `min_commit_ts` above `COMMIT`, under the primary `alice`.
fn with_a_secondary_from_the_future() -> World {
    let mut world = World::new();
    world.prewrite(write(b"alice", b"alice"));
    world.prewrite(PrewriteRequest { min_commit_ts: SOON, ..write(b"bob", b"alice") });
    world
}

#[test]
fn a_secondary_above_the_commit_follows_its_primary() {
    for fault in [None, Some(Fault::WriteLost), Some(Fault::WriteWithoutAnswer)] {
        let mut world = with_a_secondary_from_the_future();
        world.commit(b"alice", COMMIT).unwrap();
        if let Some(fault) = fault {
            world.storage(b"bob").fail_once(fault);
            world.resolve(b"bob", resolve(START, COMMIT)).unwrap_err();
        }
        world.resolve(b"bob", resolve(START, COMMIT)).unwrap();
        assert_eq!(world.value(b"bob"), "new");
        assert_eq!(world.stored(b"bob").writes[0].commit_ts, COMMIT);
    }
}

#[test]
fn the_word_of_a_client_does_not_commit_a_lock_below_its_min_commit_ts() {
    let mut world = with_a_secondary_from_the_future();
    world.resolve(b"bob", resolve(START, COMMIT)).unwrap();
    assert_eq!([world.value(b"alice"), world.value(b"bob")], ["absent", "absent"]);
}

#[test]
fn a_rollback_after_the_commit_of_the_primary_is_refused() {
    let mut world = World::new();
    world.change_primary(b"bea");
    world.commit(b"carol", COMMIT).unwrap();
    let answer = world.roll_back_as_rust(&[b"bea"]);
    assert!(matches!(&answer, Err(Error::Key(e)) if e.abort.contains("committed")), "{answer:?}");
    world.commit(b"bea", COMMIT).unwrap();
}

#[test]
fn a_rollback_stops_a_commit_that_is_still_on_its_way() {
    let mut world = World::new();
    world.change_primary(b"bea");
    // The store fails between the two rollbacks.
    world.storage(b"bea").fail_once(Fault::WriteLost);
    world.roll_back_as_rust(&[b"bea"]).unwrap_err();
    world.commit(b"carol", COMMIT).unwrap_err();
    world.roll_back_as_rust(&[b"bea"]).unwrap();
    assert_eq!([world.value(b"bea"), world.value(b"carol")], ["absent", "absent"]);
}

#[test]
fn an_owner_removes_its_lock_although_the_store_of_its_primary_is_short_of_space() {
    let mut world = World::new();
    world.prewrite(write(b"bob", b"alice"));
    world.refuse_rollbacks();
    world.roll_back_as_rust(&[b"bob"]).unwrap();
    assert_eq!(world.value(b"bob"), "absent");
    assert_eq!(world.stored(b"alice").writes.len(), 1);
}

#[test]
fn a_rollback_in_portions_begins_with_its_primary() {
    let mut world = World::new();
    let key = |n| format!("a{n:08000}").into_bytes();
    let keys: Vec<Vec<u8>> = (0..600).map(key).chain([b"az".to_vec()]).collect();
    for key in &keys {
        world.prewrite(write(key, b"az"));
    }
    // The first portion is written, and the call ends there.
    world.storage(b"a").fail_once(Fault::WriteWithoutAnswer);
    world.roll_back_as_rust(&keys.iter().map(Vec::as_slice).collect::<Vec<_>>()).unwrap_err();
    assert_eq!([world.value(b"az"), world.value(&key(599))], ["absent", "locked"]);
}

#[test]
fn a_rollback_that_has_its_primary_needs_no_other_store() {
    let mut world = World::new();
    world.change_primary(b"cecil");
    world.set_delay_ms(5_000);
    world.roll_back_as_rust(&[b"cecil", b"carol"]).unwrap();
    assert_eq!([world.value(b"cecil"), world.value(b"carol")], ["absent", "absent"]);
}
