//! A pessimistic transaction locks `alice`, which another one has written since its start.

use proto::kvrpcpb::write_conflict::Reason;
use proto::kvrpcpb::{Assertion, KeyError, Mutation, Op, PessimisticLockRequest};
use txn::{Caller, Error};
use txn_suite::harness::world::{commit, prewrite, put};

use super::{COMMIT, SOON, START, World, rust_lock};

/// Creates a world in which a rival has committed this operation on `alice`.
fn after_rival(op: Op, commit_ts: u64) -> World {
    let mut world = World::new();
    world.prewrite(prewrite(1, &[Mutation { op: op.into(), ..put(b"alice", b"") }]));
    let request = commit(1, commit_ts, &[b"alice"]);
    world.serve(b"alice", Caller::Other, |store| store.kv_commit(request)).unwrap();
    world
}

fn blind() -> PessimisticLockRequest {
    rust_lock(b"alice", b"alice", SOON)
}

impl World {
    fn refusal(&mut self, caller: Caller, request: PessimisticLockRequest) -> Option<KeyError> {
        match self.serve(b"alice", caller, |store| store.kv_pessimistic_lock(request)) {
            Ok(_) => None,
            Err(Error::Key(error)) => Some(*error),
            Err(other) => panic!("{other}"),
        }
    }
}

#[test]
fn a_lock_without_a_value_conflicts_with_a_change_since_the_start() {
    for op in [Op::Put, Op::Del] {
        let mut world = after_rival(op, COMMIT);
        let conflict = world.refusal(Caller::Rust, blind()).and_then(|error| error.conflict);
        assert_eq!(conflict.map(|it| it.reason()), Some(Reason::Optimistic));
        assert_eq!(world.stored(b"alice").lock, None);
    }
}

#[test]
fn other_locks_do_not_conflict() {
    assert_eq!(after_rival(Op::Put, START).refusal(Caller::Rust, blind()), None);
    assert_eq!(after_rival(Op::Lock, COMMIT).refusal(Caller::Rust, blind()), None);
    for caller in [Caller::Own, Caller::Other] {
        assert_eq!(after_rival(Op::Put, COMMIT).refusal(caller, blind()), None);
    }
    // `get_for_update`, and then `put`.
    let mut world = after_rival(Op::Put, COMMIT);
    for request in [PessimisticLockRequest { return_values: true, ..blind() }, blind()] {
        assert_eq!(world.refusal(Caller::Rust, request), None);
    }
}

#[test]
fn an_insert_still_hears_that_its_key_exists() {
    let mut insert = blind();
    insert.mutations[0].set_assertion(Assertion::NotExist);
    let refusal = after_rival(Op::Put, COMMIT).refusal(Caller::Rust, insert);
    assert!(refusal.is_some_and(|error| error.already_exist.is_some()));
}
