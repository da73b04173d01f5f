//! Runs the transactional handlers against clients that behave like TiKV's Go client.
//!
//! The coordinator of stage 4D uses only a part of the protocol. These tests add the rest around
//! it: `max_commit_ts`, pessimistic and shared locks, and the Go client's way to resolve locks. Its
//! clients move money between accounts in three regions, while answers are lost for seconds,
//! single regions refuse, and clients die with their locks. Every run must keep these rules:
//!
//! - No key stays locked beyond the time to live of its lock.
//! - A live transaction is not rolled back by others before one of its locks has expired.
//! - A transaction commits all its keys at one timestamp, or none, as its client was told.
//! - The accounts have the same sum at every timestamp, and every read has seen its snapshot.
//!
//! A test also fails if its seeds never reach the situations that it names.
//!
//! | module | holds |
//! |---|---|
//! | `bank` | the workload, and one run from start to end |
//! | `client` | the coordinator's driver, which adds the Go client's fields and pessimistic locks |
//! | `resolver` | what a client does about another transaction's lock |
//! | `cluster`, `net` | the stores; the network, the clock and the timestamp oracle |
//! | `history`, `rpc` | the record of a run and its rules; the text form of calls |
//! | `stories` | scripted calls without randomness, for the workarounds of the servers |
//!
//! These tests check given code, so they are not graded. `SIM_SEEDS=1000` runs more seeds, and
//! `SIM_SEED=7` runs one.
//!
//! # Left out
//!
//! Raft, splits, disk faults and garbage collection: the worlds of stage 4D have them. The clients
//! send no heartbeats and no scans, and never change their primary.

mod bank;
mod client;
mod cluster;
mod history;
mod net;
mod resolver;
mod rpc;
mod stories;

#[allow(dead_code, reason = "these tests use the parts of the graded store, not the whole")]
#[path = "../../../../project4-txn/tests/adapters"]
mod project4 {
    mod elsewhere;
    pub mod subject;
    pub mod time;
    pub mod tricky;
}

use history::Event::{self, *};
use net::Faults;

/// The number of seeds that `cargo test` runs of each test.
const SEEDS: u64 = 30;

const ALL_FAULTS: Faults = Faults { losses: 5, deaths: 10, refusals: true };

/// Runs the seeds. Each situation is a list of events that one transaction must have gone through.
fn check(faults: Faults, situations: &[&[Event]]) {
    let number = |name| {
        let text = std::env::var(name).ok()?;
        Some(text.parse::<u64>().unwrap_or_else(|_| panic!("{name} is {text:?}, not a number")))
    };
    let seeds = number("SIM_SEED").map_or(1..=number("SIM_SEEDS").unwrap_or(SEEDS), |n| n..=n);
    let mut counts = vec![0; situations.len()];
    for seed in seeds.clone() {
        let history = bank::run(seed, faults);
        if let Some(failure) = history.failure() {
            panic!("{failure}\n\nseed {seed}; to run it again, set SIM_SEED={seed}");
        }
        for (count, events) in counts.iter_mut().zip(situations) {
            *count += history.count(events);
        }
    }
    // A few seeds need not reach every situation.
    let is_enough = seeds.count() as u64 >= SEEDS;
    for (count, events) in counts.iter().zip(situations) {
        println!("{count} transactions went through {events:?}");
    }
    if let Some(at) = counts.iter().position(|count| *count == 0 && is_enough) {
        panic!("no transaction went through {:?}, so the test misses its aim", situations[at]);
    }
}

#[test]
fn a_retry_after_seconds_tears_no_transaction() {
    check(
        Faults { losses: 10, ..Faults::NONE },
        &[
            &[AsyncLocks, RetriedAfterMaxCommitTs, CommittedByOthers, Committed],
            &[OnePhase, RetriedAfterMaxCommitTs, Committed],
            &[AsyncLocks, FellBack, Committed],
            &[OpenForSeconds, PrimaryMissing],
            &[Pushed, Committed],
        ],
    );
}

#[test]
fn a_refusal_in_one_region_leaves_no_lock() {
    check(
        Faults { refusals: true, ..Faults::NONE },
        &[
            &[Prewritten, LongSecondary, Refused],
            &[LongPrimary, Refused],
            &[AsyncLocks, Refused],
            &[AsyncLocks, RegionError, FellBack, Committed],
        ],
    );
}

#[test]
fn the_locks_of_dead_clients_are_resolved() {
    check(
        Faults { deaths: 25, ..Faults::NONE },
        &[
            &[SeveralPessimisticLocks, Died, ReleasedWithoutKeys],
            &[AsyncLocks, Died, CommittedByOthers],
            &[Prewritten, Died, RolledBackByOthers],
            &[AsyncLocks, FellBack, Died],
            &[SharedLock, Committed],
        ],
    );
}

#[test]
fn money_survives_all_faults_together() {
    check(
        ALL_FAULTS,
        &[
            &[RetriedAfterMaxCommitTs, Committed],
            &[RegionError, Committed],
            &[Died, ReleasedWithoutKeys],
            &[SecondariesChecked],
        ],
    );
}

#[test]
fn the_same_seed_gives_the_same_calls() {
    let calls = |seed| bank::run(seed, ALL_FAULTS).calls;
    let first = calls(1);
    assert!(first == calls(1), "two runs of seed 1 have made different calls");
    assert!(first != calls(2), "seeds 1 and 2 have made the same calls");
}
