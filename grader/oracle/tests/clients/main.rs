//! Runs the transactional handlers against clients that behave like TiKV's, and against our own.
//!
//! The coordinator of stage 4D uses only a part of the protocol. These tests add the rest around
//! it: `max_commit_ts`, pessimistic and shared locks, and the Go client's way to resolve locks. Its
//! clients move money between accounts in three regions, while answers are lost for seconds,
//! single regions refuse, and clients die with their locks. In one storm, two versions of the Go
//! client, the Rust client, our own and two collectors share the accounts, and some transactions
//! change their primary. Every run must keep these rules:
//!
//! - No key stays locked beyond the time to live of its lock.
//! - A live transaction is not rolled back by others before one of its locks has expired, unless
//!   a collector ends it.
//! - A transaction commits all its keys at one timestamp, or none, as its client was told.
//! - No update is lost: a commit replaces the values that its transaction has read.
//! - The accounts have the same sum at every timestamp, and every read has seen its snapshot.
//! - A deleted range loses each value that was committed before, and none that is written later.
//!
//! A test also fails if its seeds never reach the situations that it names.
//!
//! | module | holds |
//! |---|---|
//! | `bank` | the workload, and one run from start to end |
//! | `client` | the coordinator's driver, which adds the Go client's fields and pessimistic locks |
//! | `resolver` | what the Go client does about another transaction's lock |
//! | `rust_client`, `collector` | the Rust client; the garbage collection of Go 2.0.7 and Rust |
//! | `deletions` | a program that deletes ranges, and the rules for them |
//! | `sender` | the kinds of clients, and the way of their calls to a server's handlers |
//! | `cluster`, `regions`, `net` | the stores; their splits and leaders; the network, the clock and the timestamp oracle |
//! | `history`, `rpc` | the record of a run and its rules; the text form of calls |
//! | `stories` | scripted calls without randomness, for the workarounds of the servers |
//!
//! These tests check given code, so they are not graded. `SIM_SEEDS=1000` runs more seeds, and
//! `SIM_SEED=7` runs one. Both together run 1,000 seeds from seed 7 on, so that several processes
//! can share a long run.
//!
//! # Left out
//!
//! Raft, disk faults and the removal of old versions: the worlds of stage 4D have them. The clients
//! send no heartbeats, scans, inserts or deletes of single keys. None behaves like Python's or Java's.

mod bank;
mod client;
mod cluster;
mod collector;
mod deletions;
mod history;
mod net;
mod regions;
mod resolver;
mod rpc;
mod rust_client;
mod sender;
mod stories;

#[allow(dead_code, reason = "these tests use the parts of the graded store, not the whole")]
#[path = "../../../../project4-txn/tests/adapters"]
mod project4 {
    mod other_regions;
    pub mod subject;
    pub mod time;
    pub mod tricky;
}

use history::Event::{self, *};
use net::Faults;
use sender::Sender::{Go, OldGo, Own, Rust};

/// The number of seeds that `cargo test` runs of each test.
const SEEDS: u64 = 30;

const ALL_FAULTS: Faults = Faults { losses: 5, deaths: 10, refusals: true, ..Faults::NONE };

const MIXED: Faults = Faults { mixed_clients: true, ..ALL_FAULTS };

/// Runs the seeds. Each situation is a list of events that one transaction must have gone through.
fn check(faults: Faults, situations: &[&[Event]]) {
    let number = |name| {
        let text = std::env::var(name).ok()?;
        Some(text.parse::<u64>().unwrap_or_else(|_| panic!("{name} is {text:?}, not a number")))
    };
    let first = number("SIM_SEED");
    let count = number("SIM_SEEDS").unwrap_or(if first.is_some() { 1 } else { SEEDS });
    let seeds = first.unwrap_or(1)..first.unwrap_or(1) + count;
    let mut counts = vec![0; situations.len()];
    for seed in seeds {
        let history = std::panic::catch_unwind(|| bank::run(seed, faults))
            .unwrap_or_else(|_| panic!("the run has panicked\n\n{}", how_to_repeat(seed)));
        if let Some(failure) = history.failure() {
            panic!("{failure}\n\n{}", how_to_repeat(seed));
        }
        for (count, events) in counts.iter_mut().zip(situations) {
            *count += history.count(events);
        }
    }
    // A few seeds need not reach every situation.
    let is_enough = count >= SEEDS;
    for (count, events) in counts.iter().zip(situations) {
        println!("{count} transactions went through {events:?}");
    }
    if let Some(at) = counts.iter().position(|count| *count == 0 && is_enough) {
        panic!("no transaction went through {:?}, so the test misses its aim", situations[at]);
    }
}

fn how_to_repeat(seed: u64) -> String {
    // A test's thread has its name.
    let thread = std::thread::current();
    let test = thread.name().filter(|name| *name != "main").unwrap_or_default();
    format!(
        "seed {seed}; to run it again: SIM_SEED={seed} cargo test -p oracle --test clients {test}"
    )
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
fn mixed_clients_keep_each_others_transactions_whole() {
    check(
        MIXED,
        &[
            &[By(Go), ChangedPrimary, Committed],
            &[By(OldGo), ChangedPrimary, Committed],
            &[By(Rust), ChangedPrimary, Committed],
            &[By(Own), Committed],
            &[By(Rust), AsyncLocks, Committed],
            &[By(Rust), OnePhase, Committed],
            &[LockedAgain, Committed],
            &[ReleasedNewKey, Committed],
            &[ReleasedHeldKey],
            &[OutlivedItsLocks, Committed],
            &[OutlivedItsLocks, ReleasedWithoutKeys],
            &[RollbackAfterUnknownOutcome, RollbackRefused],
            &[LockedAgain, RollbackRefused],
            &[ReadWithoutLock, Committed],
            &[RepeatedCommit, Committed],
            &[By(Go), RegionResolvedByRust],
            &[By(Own), RegionResolvedByRust],
            &[AskedAtAbandonedPrimary, Committed],
            &[ChangedPrimary, AskedWithoutVerifying(OldGo)],
            &[ChangedPrimary, AskedWithoutVerifying(Own)],
            &[ChangedPrimary, CollectedByGo],
            &[ChangedPrimary, CollectedByRust],
            &[PassedAsRolledBack],
        ],
    );
}

#[test]
fn mixed_clients_keep_their_outcomes_while_ranges_are_deleted() {
    check(
        Faults { deletions: true, ..MIXED },
        &[
            &[ReceiptIsPrimary, ReceiptDeleted, CommittedByOthers],
            &[LockDeleted, Committed],
            &[LockDeleted, AsyncLocks, Committed],
            &[LockDeleted, RolledBackByOthers],
            &[ReceiptDeleted, OnePhase],
            &[ReceiptDeleted, By(Rust), Committed],
        ],
    );
}

#[test]
fn the_same_seed_gives_the_same_calls() {
    let calls = |seed| bank::run(seed, MIXED).calls;
    let first = calls(1);
    assert!(first == calls(1), "two runs of seed 1 have made different calls");
    assert!(first != calls(2), "seeds 1 and 2 have made the same calls");
}
