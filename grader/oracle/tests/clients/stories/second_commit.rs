//! A Rust program calls `commit()` again, after the first call has reported an error.

use proto::kvrpcpb::PrewriteRequest;
use txn::{Caller, Result};
use txn_suite::harness::protocol::Fault;
use txn_suite::harness::world::commit;

use super::{COMMIT, SOON, START, World, is_stale_command, write};

/// The primary and the secondary.
const KEYS: [&[u8]; 2] = [b"alice", b"bob"];

impl World {
    fn prewrite_as_rust(&mut self) -> Result<()> {
        for key in KEYS {
            let request =
                PrewriteRequest { secondaries: vec!["bob".into()], ..write(key, KEYS[0]) };
            let answer = self.serve(key, Caller::Rust, |store| store.kv_prewrite(request))?;
            assert_eq!(answer.errors, []);
        }
        Ok(())
    }

    fn commit_as_rust(&mut self, key: &[u8], commit_ts: u64) -> Result<()> {
        let request = commit(START, commit_ts, &[key]);
        self.serve(key, Caller::Rust, |store| store.kv_commit(request)).map(drop)
    }

    /// Runs a whole `commit()`, which ignores an error at a secondary. Returns the keys' timestamps.
    fn commit_again(&mut self) -> [u64; 2] {
        self.prewrite_as_rust().unwrap();
        self.commit_as_rust(b"alice", SOON).unwrap();
        _ = self.commit_as_rust(b"bob", SOON);
        KEYS.map(|key| self.stored(key).writes[0].commit_ts)
    }
}

fn prewritten() -> World {
    let mut world = World::new();
    world.prewrite_as_rust().unwrap();
    world
}

#[test]
fn a_second_commit_gives_all_keys_the_timestamp_of_the_first() {
    for fault in [None, Some(Fault::WriteLost), Some(Fault::WriteWithoutAnswer)] {
        let mut world = prewritten();
        // The client also repeats the call by itself.
        (0..2).for_each(|_| world.commit_as_rust(b"alice", COMMIT).unwrap());
        if let Some(fault) = fault {
            world.storage(b"bob").fail_once(fault);
            assert!(is_stale_command(world.prewrite_as_rust()));
        }
        assert_eq!(world.commit_again(), [COMMIT, COMMIT]);
    }
}

#[test]
fn a_second_commit_counts_if_the_first_one_has_not_arrived() {
    assert_eq!(prewritten().commit_again(), [SOON, SOON]);
}

#[test]
fn a_second_commit_fails_if_the_first_one_arrives_in_its_middle() {
    let mut world = prewritten();
    world.prewrite_as_rust().unwrap();
    world.commit_as_rust(b"alice", COMMIT).unwrap();
    assert!(is_stale_command(world.commit_as_rust(b"alice", SOON)));
    assert_eq!(world.commit_again(), [COMMIT, COMMIT]);
}
