//! A pessimistic lock is removed, and its owner then locks the key again.

use proto::kvrpcpb::{Action, MvccInfo, PessimisticLockRequest, PessimisticRollbackRequest};
use txn::{Caller, Error, Result};
use txn_suite::harness::world::ms;

use super::{LATE, START, World, go_lock, question_about_pessimistic_lock, rust_lock, write};

/// The ways to remove the lock on `alice`.
const REMOVALS: [fn(&mut World); 3] = [
    |world| {
        let status = world.status(question_about_pessimistic_lock(b"alice", LATE)).unwrap();
        // The Go client would remember `TtlExpireRollback` as the outcome.
        assert_eq!(status.action(), Action::TtlExpirePessimisticRollback);
    },
    |world| world.release_as_go(&["alice"], START),
    |world| world.release_as_go(&[], START),
];

impl World {
    fn release_as_go(&mut self, keys: &[&'static str], for_update_ts: u64) {
        let keys = keys.iter().map(|&key| key.into()).collect();
        let request =
            PessimisticRollbackRequest { context: None, start_version: START, for_update_ts, keys };
        self.serve(b"alice", Caller::Other, |it| it.kv_pessimistic_rollback(request)).unwrap();
    }

    /// Sends the Rust client's `get_for_update`.
    pub(super) fn lock_as_rust(&mut self, key: &[u8], for_update_ts: u64) -> Result<()> {
        let request = PessimisticLockRequest {
            return_values: true,
            ..rust_lock(key, b"alice", for_update_ts)
        };
        self.serve(key, Caller::Rust, |it| it.kv_pessimistic_lock(request)).map(drop)
    }

    /// Sends what the Rust client sends after a failed batch of locks, and for its `rollback`.
    pub(super) fn release_as_rust(&mut self, key: &[u8], for_update_ts: u64) -> Result<()> {
        let keys = vec![key.to_vec().into()];
        let request =
            PessimisticRollbackRequest { context: None, start_version: START, for_update_ts, keys };
        self.serve(key, Caller::Rust, |it| it.kv_pessimistic_rollback(request)).map(drop)
    }
}

#[test]
fn an_owner_that_has_lost_its_lock_cannot_lock_the_key_again() {
    for remove in REMOVALS {
        let mut world = World::new();
        world.lock(rust_lock(b"alice", b"alice", START)).unwrap();
        remove(&mut world);
        assert_eq!(world.value(b"alice"), "absent");
        let again = world.lock(rust_lock(b"alice", b"alice", LATE + ms(1)));
        assert!(matches!(&again, Err(Error::Key(error)) if error.conflict.is_some()), "{again:?}");
    }
}

#[test]
fn a_go_transaction_may_lock_the_key_again_under_another_primary() {
    for remove in REMOVALS {
        let mut world = World::new();
        world.lock(go_lock(b"alice", b"alice", START)).unwrap();
        remove(&mut world);
        assert_eq!(world.stored(b"alice"), MvccInfo::default());
        world.lock(go_lock(b"alice", b"carol", LATE + ms(1))).unwrap();
    }
}

#[test]
fn a_release_that_removes_no_lock_leaves_no_record() {
    let mut world = World::new();
    world.lock(rust_lock(b"alice", b"alice", LATE)).unwrap();
    world.prewrite(write(b"amy", b"alice"));
    world.release_as_go(&["alice", "amy", "ann"], START);
    assert_eq!([world.value(b"alice"), world.value(b"amy")], ["locked", "locked"]);
    assert_eq!(world.stored(b"ann"), MvccInfo::default());
}

#[test]
fn a_key_that_rust_held_before_a_failed_batch_cannot_be_locked_again() {
    let mut world = World::new();
    world.lock_as_rust(b"alice", START).unwrap();
    world.lock_as_rust(b"alice", START + 1).unwrap();
    world.release_as_rust(b"alice", START + 1).unwrap();
    assert_eq!(world.value(b"alice"), "absent");
    let again = world.lock_as_rust(b"alice", START + 2);
    assert!(matches!(&again, Err(Error::Key(error)) if error.conflict.is_some()), "{again:?}");
}

#[test]
fn rust_may_repeat_a_failed_batch_if_it_held_none_of_its_keys() {
    let mut world = World::new();
    for for_update_ts in START..START + 3 {
        // The client repeats a request whose answer was lost, with the same timestamp.
        (0..2).for_each(|_| world.lock_as_rust(b"alice", for_update_ts).unwrap());
        world.release_as_rust(b"alice", for_update_ts).unwrap();
        assert_eq!(world.stored(b"alice"), MvccInfo::default());
    }
}
