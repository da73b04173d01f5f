//! A pessimistic transaction of the Rust client calls `rollback`, after its `commit` has failed.

use proto::kvrpcpb::prewrite_request::PessimisticAction;
use proto::kvrpcpb::{MvccInfo, PrewriteRequest};
use txn::Caller;

use super::{COMMIT, START, World, pessimistic, write, write_async};

/// The primary and the secondary.
const KEYS: [&[u8]; 2] = [b"alice", b"bob"];

impl World {
    fn with_both_locks() -> World {
        let mut world = World::new();
        for key in KEYS {
            world.lock_as_rust(key, START).unwrap();
        }
        world
    }

    /// Prewrites a key that the transaction has locked. Returns false if it is refused.
    fn prewrite_locked(&mut self, key: &[u8], try_one_pc: bool) -> bool {
        let request = PrewriteRequest {
            pessimistic_actions: vec![PessimisticAction::DoPessimisticCheck.into()],
            try_one_pc,
            ..pessimistic(write(key, KEYS[0]))
        };
        let answer = self.serve(key, Caller::Rust, |store| store.kv_prewrite(request));
        answer.is_ok_and(|answer| answer.errors.is_empty())
    }

    fn with_both_prewrites() -> World {
        let mut world = World::with_both_locks();
        assert!(KEYS.iter().all(|key| world.prewrite_locked(key, false)));
        world
    }
}

#[test]
fn a_pessimistic_rollback_of_a_committed_transaction_is_refused() {
    let mut world = World::with_both_prewrites();
    world.commit(b"alice", COMMIT).unwrap();
    for key in KEYS {
        let refusal = world.release_as_rust(key, START).unwrap_err().to_string();
        assert!(refusal.contains("committed"), "{refusal}");
    }
    world.commit(b"bob", COMMIT).unwrap();
}

#[test]
fn a_pessimistic_rollback_stops_a_commit_that_is_still_on_its_way() {
    for first in KEYS {
        let mut world = World::with_both_prewrites();
        world.release_as_rust(first, START).unwrap();
        world.commit(b"alice", COMMIT).unwrap_err();
        assert_eq!([world.value(b"alice"), world.value(first)], ["absent", "absent"]);
    }
}

#[test]
fn a_pessimistic_rollback_stops_a_prewrite_that_is_still_on_its_way() {
    let mut world = World::with_both_locks();
    world.release_as_rust(b"alice", START).unwrap();
    assert!(!world.prewrite_locked(b"alice", true));
    assert_eq!(world.value(b"alice"), "absent");
}

#[test]
fn a_late_release_does_not_undo_an_acknowledged_async_commit() {
    let mut world = World::with_both_locks();
    for key in KEYS {
        world.prewrite(pessimistic(write_async(key, &KEYS)));
    }
    world.release_as_rust(b"bob", START).unwrap_err();
    assert_eq!(KEYS.map(|key| world.value(key)), ["new", "new"]);
}

#[test]
fn a_late_release_leaves_a_transaction_alone_that_has_locked_more_keys_since() {
    let mut world = World::with_both_prewrites();
    world.release_as_rust(b"bob", START - 1).unwrap();
    world.commit(b"alice", COMMIT).unwrap();
}

#[test]
fn a_repeated_prewrite_needs_no_pessimistic_lock() {
    let mut world = World::with_both_locks();
    assert!(world.prewrite_locked(b"alice", true) && world.prewrite_locked(b"alice", true));
}

#[test]
fn a_release_before_any_prewrite_leaves_the_primary_alone() {
    let mut world = World::with_both_locks();
    world.release_as_rust(b"bob", START).unwrap();
    assert_eq!(world.stored(b"bob"), MvccInfo::default());
    assert!(world.prewrite_locked(b"alice", false));
}
