//! The deletion of a range, beside a command on one of its keys, and beside the locks that need
//! its records.

use proto::kvrpcpb::{DeleteRangeRequest, MvccInfo, PrewriteRequest, TxnHeartBeatRequest};
use txn::{Caller, Result};
use txn_suite::harness::protocol::Fault;
use txn_suite::harness::world::{check, commit, prewrite, prewrite_under, put, resolve};

use super::{COMMIT, LATE, SOON, START, World, go_lock, write, write_async};
use crate::sender::Server;

/// The number of orders in which the calls are run.
const SEEDS: u64 = 200;

/// Sends one of the commands that write what they have read from the lock on `key`.
async fn send(store: Server, command: u64, key: &'static [u8]) {
    let (api, handlers) = (&store.api, store.handlers(Caller::Other));
    let primary_lock = key.into();
    let beat = TxnHeartBeatRequest {
        primary_lock,
        start_version: START,
        advise_lock_ttl: 9_000,
        ..Default::default()
    };
    // After the deletion, a command may fail.
    let _ = match command {
        0 => api.kv_commit(commit(START, COMMIT, &[key])).await.map(drop),
        1 => handlers.kv_resolve_lock(resolve(START, COMMIT)).await.map(drop),
        2 => handlers.kv_check_txn_status(check(key, START, SOON)).await.map(drop),
        _ => api.kv_txn_heart_beat(beat).await.map(drop),
    };
}

/// Runs a command on `key` beside the deletion of `[am, end)`, and returns what is left of the key.
fn race(seed: u64, command: u64, key: &'static [u8], end: &'static str) -> MvccInfo {
    let mut world = World::with_seed(seed);
    let long_value = prewrite(START, &[put(key, &[7; 400])]);
    world.prewrite(PrewriteRequest { min_commit_ts: START + 1, ..long_value });
    world.begin(key, |store| send(store, command, key));
    let (start_key, end_key) = ("am".into(), end.into());
    let request = DeleteRangeRequest { start_key, end_key, ..Default::default() };
    world.call(key, async move |store| store.api.kv_delete_range(request).await).unwrap();
    world.stored(key)
}

#[test]
fn a_range_is_not_deleted_in_the_middle_of_a_command() {
    for (key, end) in [(&b"am"[..], "an"), (b"amy", "an"), (b"azure", "")] {
        for command in 0..4 {
            for seed in 0..SEEDS {
                let left = race(seed, command, key, end);
                let has_value = left.writes.iter().any(|write| write.commit_ts == COMMIT);
                assert!(
                    left.lock.is_none() && !has_value,
                    "command {command}, seed {seed}: {left:?}"
                );
            }
        }
    }
}

impl World {
    /// Deletes all keys that begin with this prefix, as the Go client does.
    fn delete_as_go(&mut self, prefix: &'static str) -> Result<()> {
        let (start_key, end_key) = (prefix.into(), format!("{prefix}~").into());
        let request = DeleteRangeRequest { start_key, end_key, ..Default::default() };
        self.serve(prefix.as_bytes(), Caller::Other, |it| it.kv_delete_range(request)).map(drop)
    }

    /// Commits the primary `alice`, and leaves the locks on `secondaries`.
    fn commit_only_alice(&mut self, secondaries: &[Vec<u8>]) {
        self.prewrite(write(b"alice", b"alice"));
        let puts: Vec<_> = secondaries.iter().map(|key| put(key, b"new")).collect();
        self.prewrite(prewrite_under(b"alice", START, &puts));
        self.commit(b"alice", COMMIT).unwrap();
    }
}

#[test]
fn a_deletion_resolves_the_locks_that_need_its_records() {
    // The locks fill several pages. A failure ends the first attempt at any of its steps.
    let secondaries: Vec<_> = (0..600).map(|n| format!("c{n:03}").into_bytes()).collect();
    for failing in [None, Some(b"a"), Some(b"c")] {
        let mut world = World::new();
        world.commit_only_alice(&secondaries);
        if let Some(store) = failing {
            world.storage(store).fail_once(Fault::WriteLost);
            world.delete_as_go("a").unwrap_err();
            assert_eq!(world.value(b"alice"), "new");
        }
        world.delete_as_go("a").unwrap();
        assert_eq!(world.value(b"alice"), "absent");
        assert!(secondaries.iter().all(|key| world.value(key) == "new"));
    }
}

#[test]
fn a_deletion_keeps_the_other_keys_of_an_acknowledged_async_commit() {
    let keys: [&[u8]; 3] = [b"alice", b"bob", b"carol"];
    for (prefix, values) in [("a", ["absent", "new", "new"]), ("c", ["new", "new", "absent"])] {
        let mut world = World::new();
        for key in keys {
            world.prewrite(write_async(key, &keys));
        }
        world.delete_as_go(prefix).unwrap();
        assert_eq!(keys.map(|key| world.value(key)), values);
    }
}

#[test]
fn a_live_transaction_elsewhere_neither_stops_a_deletion_nor_suffers_from_it() {
    let mut world = World::new();
    world.commit_only_alice(&[b"amy".to_vec()]);
    let other = |request| PrewriteRequest { start_version: START + 1, ..request };
    world.prewrite(other(write(b"bob", b"bob")));
    world.prewrite(other(write(b"carol", b"cecil")));
    world.prewrite(other(write_async(b"bea", &[b"bea", b"cleo"])));
    world.lock(go_lock(b"bill", b"bill", START)).unwrap();
    world.delete_as_go("a").unwrap();
    assert_eq!(world.value(b"alice"), "absent");
    assert!(
        [&b"bob"[..], b"carol", b"bea", b"bill"].iter().all(|key| world.value(key) == "locked")
    );
}

/// The transaction has its commit timestamp before the search, and commits after it.
#[test]
fn a_search_covers_later_deletions_except_for_the_transactions_that_were_open() {
    let mut world = World::new();
    for (start_version, key) in [(1, &b"aaron"[..]), (3, b"abe")] {
        world.prewrite(prewrite(start_version, &[put(key, b"new")]));
        let request = commit(start_version, start_version + 1, &[key]);
        world.serve(key, Caller::Other, |store| store.kv_commit(request)).unwrap();
    }
    world.prewrite(write(b"alice", b"alice"));
    world.prewrite(write(b"carol", b"alice"));
    for prefix in ["aa", "ab"] {
        world.delete_as_go(prefix).unwrap();
        assert_eq!(world.scans(), 3, "one search asks each region once");
    }
    world.commit(b"alice", COMMIT).unwrap();
    world.delete_as_go("al").unwrap();
    assert_eq!([world.value(b"alice"), world.value(b"carol")], ["absent", "new"]);
}

#[test]
fn a_deletion_is_refused_if_each_search_is_older_than_a_commit_in_its_range() {
    let mut world = World::new();
    world.prewrite(write(b"alice", b"alice"));
    world.commit(b"alice", LATE).unwrap();
    let refusal = world.delete_as_go("a").unwrap_err().to_string();
    assert!(refusal.contains("keep committing"), "{refusal}");
    assert_eq!(world.value(b"alice"), "new");
}
