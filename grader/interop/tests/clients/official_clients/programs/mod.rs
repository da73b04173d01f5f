//! Each short program of the unmodified Rust client gives what a map gives.
//!
//! `families.rs` lists the programs, and `run.rs` runs one. Each has its own keys, in three regions
//! whose leaders are on three stores. The programs of a family make one round:
//!
//! 1. All programs run, and each result is compared with the map.
//! 2. After a commit or a rollback that has succeeded, the locks must go without any help.
//! 3. Readers and writers meet the locks of the other programs, once these have expired.
//! 4. The client's `gc` runs. It would roll back open transactions, so it comes after all of them.
//! 5. No lock is left, and each transaction is whole or absent, as its caller was told.

mod families;
mod run;

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use futures_util::{StreamExt as _, stream};
use tikv_client::{
    CheckLevel, Timestamp, TimestampExt as _, Transaction, TransactionClient, TransactionOptions,
};
use tokio::time::sleep;

use super::TIMEOUT;
use super::still::StillCluster;
use families::{Before, First};
use run::{Run, Wrong, map_of, owner, text};

/// The client's faults that no store can prevent. Each one is in "Faults of the clients", in
/// `docs/src/clients.md`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Fault {
    PessimisticGetForUpdateIgnoresOwnWrites,
    PessimisticInsertIgnoresOwnDelete,
    ScanMissesInsertedKey,
    ScanPanicsAfterInsertOfExistingKey,
    FailedCallReleasesEarlierLock,
}

/// The test fails if one of these no longer shows.
const FAULTS: [Fault; 5] = [
    Fault::PessimisticGetForUpdateIgnoresOwnWrites,
    Fault::PessimisticInsertIgnoresOwnDelete,
    Fault::ScanMissesInsertedKey,
    Fault::ScanPanicsAfterInsertOfExistingKey,
    Fault::FailedCallReleasesEarlierLock,
];

/// The number of programs that run at the same time.
const AT_ONCE: usize = 48;

/// A limit for scans that is above the number of all keys.
const ALL: u32 = 10_000;

const PAUSE: Duration = Duration::from_millis(200);

fn optimistic() -> TransactionOptions {
    TransactionOptions::new_optimistic().drop_check(CheckLevel::None)
}

fn pessimistic() -> TransactionOptions {
    TransactionOptions::new_pessimistic().drop_check(CheckLevel::None)
}

/// A lock in the cluster.
struct Lock {
    key: String,
    /// The end of its time to live, in the oracle's milliseconds.
    expiry: i64,
}

struct World {
    client: TransactionClient,
    cluster: StillCluster,
}

impl World {
    async fn now(&self) -> Timestamp {
        self.client.current_timestamp().await.unwrap()
    }

    async fn begin(&self, options: TransactionOptions) -> Transaction {
        self.client.begin_with_options(options).await.unwrap()
    }

    async fn locks(&self) -> Vec<Lock> {
        let locks = self.client.scan_locks(&self.now().await, .., ALL).await.unwrap();
        let locks = locks.into_iter().map(|lock| {
            let start = Timestamp::from_version(lock.lock_version).physical;
            Lock { key: text(lock.key), expiry: start + i64::try_from(lock.lock_ttl).unwrap() }
        });
        locks.collect()
    }

    /// Waits until these runs have no locks, because the client commits in the background. Reports
    /// the locks that stay.
    async fn expect_no_locks(&self, runs: &mut [Run], when: &str, of: fn(&Run) -> bool) {
        let (first, deadline) = (runs[0].number, Instant::now() + TIMEOUT / 2);
        loop {
            let mut locks = self.locks().await;
            locks.retain(|lock| of(&runs[owner(&lock.key) - first]));
            if locks.is_empty() || Instant::now() > deadline {
                for Lock { key, .. } in locks {
                    runs[owner(&key) - first].note(Err(Wrong(format!("{key} is locked {when}"))));
                }
                return;
            }
            sleep(PAUSE).await;
        }
    }

    /// Writes the state of each K before its program.
    async fn prepare(&self, runs: &mut [Run]) {
        let mut puts = self.begin(optimistic()).await;
        for run in runs.iter().filter(|run| run.program.before != Before::Absent) {
            puts.put(run.key('k'), "old").await.unwrap();
        }
        puts.commit().await.unwrap();
        let mut deletes = self.begin(optimistic()).await;
        for run in runs.iter().filter(|run| run.program.before == Before::Deleted) {
            deletes.delete(run.key('k')).await.unwrap();
        }
        deletes.commit().await.unwrap();
        self.expect_no_locks(runs, "before its program", |_| true).await;
    }

    /// Waits for the expiry of the locks that readers and writers will meet. The client would give
    /// up earlier.
    async fn outlive_locks(&self, runs: &[Run]) {
        let mut locks = self.locks().await;
        locks.retain(|lock| runs[owner(&lock.key) - runs[0].number].program.first != First::Gc);
        let expiry = locks.iter().map(|lock| lock.expiry).max().unwrap_or_default();
        while self.now().await.physical <= expiry {
            sleep(PAUSE).await;
        }
    }

    async fn round(&self, runs: &mut [Run]) {
        self.prepare(runs).await;
        let transacting = stream::iter(&mut *runs).for_each_concurrent(AT_ONCE, |run| async move {
            let result = run.transact(self).await;
            run.note(result);
        });
        transacting.await;
        self.expect_no_locks(runs, "after its end", |run| run.is_tidy).await;

        self.outlive_locks(runs).await;
        let meeting = stream::iter(&mut *runs).for_each_concurrent(AT_ONCE, |run| async move {
            let result = run.meet_locks(self).await;
            run.note(result);
        });
        meeting.await;

        self.client.gc(self.now().await).await.expect("gc succeeds");
        self.expect_no_locks(runs, "after gc", |_| true).await;
        let found = map_of(self.begin(optimistic()).await.scan(.., ALL).await.unwrap());
        for run in runs {
            run.note(run.compare("a scan after gc", &found));
        }
    }

    /// Returns the fault if a failed `lock_keys` releases a lock of an earlier call. This needs two
    /// open transactions, so it is not in a family.
    async fn failed_lock_call(&self) -> Option<Fault> {
        let [near, far] = ["a/last", "z/last"].map(str::to_owned);
        let (mut txn, mut rival) =
            (self.begin(pessimistic()).await, self.begin(pessimistic()).await);
        txn.get_for_update(near.clone()).await.unwrap();
        rival.lock_keys([far.clone()]).await.unwrap();
        txn.lock_keys([near.clone(), far]).await.expect_err("the rival holds a key");
        let is_released = !self.locks().await.iter().any(|lock| lock.key == near);
        is_released.then_some(Fault::FailedCallReleasesEarlierLock)
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "takes over a minute; see .ci/run clients"]
async fn each_short_program_of_the_rust_client_gives_what_a_map_gives() {
    let cluster = StillCluster::start().await;
    for border in ["g", "t"] {
        cluster.split(border).await;
    }
    for (store, key) in ["a", "m", "z"].into_iter().enumerate() {
        cluster.lead(key, store).await;
    }
    let world = World { client: cluster.client().await, cluster };

    let mut runs = Vec::new();
    for family in [families::commits(), families::reads(), families::endings()] {
        let first = runs.len();
        runs.extend((first..).zip(family).map(|(number, program)| Run::new(number, program)));
        world.round(&mut runs[first..]).await;
    }

    let describe = |run: &Run| Some(format!("{:?}: {}", run.program, run.wrong.as_ref()?.0));
    let wrong: Vec<String> = runs.iter().filter_map(describe).collect();
    let (count, all) = (wrong.len(), runs.len());
    assert!(wrong.is_empty(), "{}\n{count} of {all} programs differ from a map", wrong.join("\n"));

    let mut faults: BTreeSet<Fault> = runs.into_iter().flat_map(|run| run.faults).collect();
    faults.extend(world.failed_lock_call().await);
    assert_eq!(faults, FAULTS.into(), "a fault of the client is gone: correct clients.md");
    println!("{all} programs of the Rust client give what a map gives");
}
