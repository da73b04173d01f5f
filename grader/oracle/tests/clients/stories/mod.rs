//! Scripted calls to the handlers that servers run, for the faults that `txn`'s workarounds prevent.
//!
//! Each story needs one repair, and calls no handler with another one that could hide its absence.
//! The first letter of a key names its store: `a`, `b` or `c`.

mod abandoned_primary;
mod async_commit;
mod blind_locks;
mod deletion;
mod lost_locks;
mod own_client;
mod own_primary;
mod pessimistic_rollback;
mod second_commit;
mod world;

use proto::kvrpcpb::{
    CheckTxnStatusRequest, PessimisticLockRequest, PrewriteRequest, ResolveLockResponse,
};
use txn::Error;
use txn::api::respond;
use txn_suite::harness::world::{check, lock, ms, prewrite_under, put};

use world::World;

/// The start of the transaction in each story, and the timestamp of its commit.
const START: u64 = ms(1_000);
const COMMIT: u64 = ms(1_100);

/// A time at which its locks are alive, and one at which they have expired.
const SOON: u64 = ms(2_000);
const LATE: u64 = ms(60_000);

/// Creates the prewrite of one key, with the value `new`.
fn write(key: &[u8], primary: &[u8]) -> PrewriteRequest {
    prewrite_under(primary, START, &[put(key, b"new")])
}

/// Turns a prewrite into that of a pessimistic transaction, which has not locked its keys before.
fn pessimistic(request: PrewriteRequest) -> PrewriteRequest {
    let pessimistic_actions = vec![0; request.mutations.len()];
    PrewriteRequest { for_update_ts: START, pessimistic_actions, ..request }
}

/// Creates the prewrite of one key of an async commit. `keys` begins with the primary.
fn write_async(key: &[u8], keys: &[&[u8]]) -> PrewriteRequest {
    let secondaries = keys[1..].iter().map(|key| key.to_vec().into()).collect();
    PrewriteRequest { use_async_commit: true, secondaries, ..write(key, keys[0]) }
}

/// Creates a lock request of the Rust client.
fn rust_lock(key: &[u8], primary: &[u8], for_update_ts: u64) -> PessimisticLockRequest {
    let primary_lock = primary.to_vec().into();
    PessimisticLockRequest { primary_lock, ..lock(START, for_update_ts, &[key]) }
}

/// Creates a lock request of the Go client.
fn go_lock(key: &[u8], primary: &[u8], for_update_ts: u64) -> PessimisticLockRequest {
    let min_commit_ts = for_update_ts + 1;
    PessimisticLockRequest { min_commit_ts, ..rust_lock(key, primary, for_update_ts) }
}

/// Creates the question of a client that has met a pessimistic lock with this primary.
fn question_about_pessimistic_lock(primary: &[u8], now: u64) -> CheckTxnStatusRequest {
    CheckTxnStatusRequest { resolving_pessimistic_lock: true, ..check(primary, START, now) }
}

fn is_stale_command<R>(answer: Result<R, Error>) -> bool {
    let response = respond(answer.map(|_| ResolveLockResponse::default())).unwrap();
    response.region_error.is_some_and(|error| error.stale_command.is_some())
}

impl World {
    /// Leaves a lock on `bob` that names the abandoned primary `alice`. The transaction then
    /// prewrites its new primary `carol`, and the `secondary`.
    fn change_primary(&mut self, secondary: &[u8]) {
        self.lock(go_lock(b"bob", b"alice", START)).unwrap();
        for key in [b"carol", secondary] {
            let request = pessimistic(write(key, b"carol"));
            self.prewrite(PrewriteRequest { min_commit_ts: START + 1, ..request });
        }
    }
}
