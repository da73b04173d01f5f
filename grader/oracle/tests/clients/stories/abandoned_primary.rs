//! Questions at `alice`, which the transaction has given up as its primary.

use proto::kvrpcpb::{
    Action, CheckTxnStatusRequest, CleanupRequest, CleanupResponse, PessimisticLockRequest,
    PrewriteRequest,
};
use txn::{Caller, Error, Result};
use txn_suite::harness::world::{check, ms};

use super::{
    COMMIT, LATE, SOON, START, World, go_lock, question_about_pessimistic_lock, rust_lock, write,
    write_async,
};

impl World {
    fn cleanup_at_alice(&mut self, current_ts: u64) -> Result<CleanupResponse> {
        let key = "alice".into();
        let request = CleanupRequest { context: None, key, start_version: START, current_ts };
        self.serve(b"alice", Caller::Java, |store| store.kv_cleanup(request))
    }
}

/// Returns the questions of Java, of Go 2.0.7, and of Rust and the later Go.
fn questions(now: u64) -> [CheckTxnStatusRequest; 3] {
    let unverified = question_about_pessimistic_lock(b"alice", now);
    let verified = CheckTxnStatusRequest { verify_is_primary: true, ..unverified.clone() };
    [check(b"alice", START, now), unverified, verified]
}

#[test]
fn a_question_at_a_secondary_goes_to_its_primary() {
    for now in [SOON, LATE, u64::MAX] {
        let mut world = World::new();
        world.change_primary(b"alice");
        world.commit(b"carol", COMMIT).unwrap();
        for question in questions(now) {
            assert_eq!(world.status(question).unwrap().commit_version, COMMIT);
        }
        assert_eq!(world.cleanup_at_alice(now).unwrap().commit_version, COMMIT);
        world.commit(b"alice", COMMIT).unwrap();
    }
}

#[test]
fn a_question_at_a_secondary_leaves_a_live_transaction_alone() {
    for has_primary_arrived in [true, false] {
        let mut world = World::new();
        world.prewrite(PrewriteRequest { min_commit_ts: START + 1, ..write(b"alice", b"carol") });
        if has_primary_arrived {
            world.change_primary(b"alice");
        }
        for question in questions(SOON) {
            let status = world.status(question).unwrap();
            assert_eq!((status.lock_ttl, status.action()), (3_000, Action::NoAction));
        }
        let answer = world.cleanup_at_alice(SOON);
        assert!(matches!(&answer, Err(Error::Key(error)) if error.locked.is_some()), "{answer:?}");
        world.prewrite(write(b"carol", b"carol"));
        world.commit(b"carol", COMMIT).unwrap();
        world.commit(b"alice", COMMIT).unwrap();
    }
}

#[test]
fn a_question_at_a_secondary_rolls_back_a_dead_transaction_at_its_primary() {
    for question in questions(LATE) {
        let mut world = World::new();
        world.change_primary(b"alice");
        let status = world.status(question).unwrap();
        assert_eq!((status.lock_info, status.commit_version), (None, 0));
        world.commit(b"carol", COMMIT).unwrap_err();
    }
}

/// The Go client would find no secondaries in that lock, and conclude that all keys are locked.
#[test]
fn the_lock_of_an_async_secondary_is_not_shown_as_the_primarys() {
    let mut world = World::new();
    let keys: [&[u8]; 3] = [b"carol", b"alice", b"bob"];
    world.prewrite(write_async(b"carol", &keys));
    world.prewrite(write_async(b"alice", &keys));
    let status = world.status(question_about_pessimistic_lock(b"alice", SOON)).unwrap();
    assert!(!status.lock_info.unwrap().use_async_commit);
}

#[test]
fn locks_that_name_each_other_are_asked_once() {
    let mut world = World::new();
    world.prewrite(write(b"alice", b"bob"));
    world.prewrite(write(b"bob", b"alice"));
    world.status(check(b"alice", START, LATE)).unwrap_err();
    assert_eq!(world.questions(), 1);
}

#[test]
fn a_rollback_record_is_no_outcome_for_the_finder_of_a_pessimistic_lock() {
    let mut world = World::new();
    world.lock(go_lock(b"alice", b"alice", START)).unwrap();
    world.cleanup_at_alice(LATE).unwrap();
    let status = world.status(question_about_pessimistic_lock(b"alice", LATE + ms(1))).unwrap();
    assert_eq!((status.action(), status.lock_ttl), (Action::LockNotExistDoNothing, 0));
    // A prewritten lock names the real primary, so its finder may remember the outcome.
    let status = world.status(check(b"alice", START, LATE)).unwrap();
    assert_eq!((status.action(), status.lock_ttl), (Action::NoAction, 0));
}

#[test]
fn the_rust_client_gets_past_an_abandoned_primary_that_is_locked_again() {
    for (now, lock_ttl, left) in
        [(SOON, 3_000, "locked"), (LATE, 0, "absent"), (u64::MAX, 0, "absent")]
    {
        let mut world = World::new();
        world.lock(go_lock(b"bob", b"alice", START)).unwrap();
        world.lock(go_lock(b"alice", b"carol", START + 1)).unwrap();
        let [.., question] = questions(now);
        let status = world.serve(b"alice", Caller::Rust, |it| it.kv_check_txn_status(question));
        assert_eq!(status.unwrap().lock_ttl, lock_ttl);
        assert_eq!(world.value(b"alice"), left);
    }
}

/// Leaves expired locks, each of which names the next key as its primary. The last key is the real
/// primary, and lives for `lock_ttl`.
fn with_changes_of_primary(keys: &[&[u8]], lock_ttl: u64) -> World {
    let mut world = World::new();
    for pair in keys.windows(2) {
        world.lock(rust_lock(pair[0], pair[1], START)).unwrap();
    }
    let primary = keys[keys.len() - 1];
    world.lock(PessimisticLockRequest { lock_ttl, ..rust_lock(primary, primary, START) }).unwrap();
    world
}

const CHAINS: [&[&[u8]]; 2] = [&[b"alice", b"carol"], &[b"alice", b"bob", b"carol"]];

#[test]
fn a_live_transaction_survives_changes_of_its_primary() {
    const RENEWED_TTL: u64 = 600_000;
    for keys in CHAINS {
        let mut world = with_changes_of_primary(keys, RENEWED_TTL);
        for caller in [Caller::Rust, Caller::Own, Caller::Java, Caller::Other] {
            for question in questions(LATE) {
                let status = world.serve(b"alice", caller, |it| it.kv_check_txn_status(question));
                assert_eq!(status.unwrap().lock_ttl, RENEWED_TTL, "{caller:?}");
            }
        }
        let answer = world.cleanup_at_alice(LATE);
        assert!(matches!(&answer, Err(Error::Key(error)) if error.locked.is_some()), "{answer:?}");
        assert!(keys.iter().all(|key| world.value(key) == "locked"));
    }
}

#[test]
fn a_dead_transaction_ends_after_changes_of_its_primary() {
    for keys in CHAINS {
        for question in questions(LATE).into_iter().chain(questions(u64::MAX)) {
            let mut world = with_changes_of_primary(keys, 3_000);
            let status = world.status(question).unwrap();
            assert_eq!((status.lock_info, status.commit_version), (None, 0));
            assert_eq!([world.value(b"alice"), world.value(b"carol")], ["absent", "absent"]);
        }
    }
}

#[test]
fn pessimistic_locks_that_name_each_other_last_for_their_own_time_to_live() {
    for (now, left) in [(SOON, "locked"), (LATE, "absent")] {
        let mut world = World::new();
        world.lock(go_lock(b"alice", b"bob", START)).unwrap();
        world.lock(go_lock(b"bob", b"alice", START)).unwrap();
        let [.., question] = questions(now);
        world.status(question).unwrap();
        assert_eq!(world.value(b"alice"), left);
        assert!(world.questions() <= 8);
    }
}
