//! The deletion of a range, beside a command on one of its keys.

use proto::kvrpcpb::{DeleteRangeRequest, MvccInfo, PrewriteRequest, TxnHeartBeatRequest};
use txn_suite::harness::world::{check, commit, prewrite, put, resolve};

use super::world::Api;
use super::{COMMIT, SOON, START, World};

/// The number of orders in which the calls are run.
const SEEDS: u64 = 200;

/// Sends one of the commands that write what they have read from the lock on `key`.
async fn send(api: Api, command: u64, key: &'static [u8]) {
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
        1 => api.resolve_lock_by_primary(resolve(START, COMMIT)).await.map(drop),
        2 => api.check_txn_status_as_tikv(check(key, START, SOON)).await.map(drop),
        _ => api.kv_txn_heart_beat(beat).await.map(drop),
    };
}

/// Runs a command on `key` beside the deletion of `[am, end)`, and returns what is left of the key.
fn race(seed: u64, command: u64, key: &'static [u8], end: &'static str) -> MvccInfo {
    let mut world = World::with_seed(seed);
    let long_value = prewrite(START, &[put(key, &[7; 400])]);
    world.prewrite(PrewriteRequest { min_commit_ts: START + 1, ..long_value });
    world.begin(key, |api| send(api, command, key));
    let (start_key, end_key) = ("am".into(), end.into());
    let request = DeleteRangeRequest { start_key, end_key, ..Default::default() };
    world.call(key, async move |api| api.kv_delete_range(request).await).unwrap();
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
