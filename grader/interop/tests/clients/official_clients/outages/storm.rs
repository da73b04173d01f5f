//! New Rust and Python clients write and scan, while stores are killed and regions split.
//!
//! The cluster has three schedulers and three stores, each in a process. A worker writes one [`Batch`]
//! after the other, and scans it after each write. Before some batches, it replaces its client.
//!
//! A kill can hit the milliseconds between PD's answer and Python's first connection to that store.
//! Python then loses writes, as `docs/src/clients.md` says, and this test fails. The scans after those
//! writes report a "transport error". They also do if PD names a store that was dead already, so the
//! test excuses neither. It prints the times, which tell the two apart.

use std::collections::BTreeSet;
use std::sync::LazyLock;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::{Duration, Instant};

use futures_util::future::join_all;
use interop::group::addresses;
use interop::process::Process;
use interop::wait::until;
use sim_base::rng::Rng;
use tempfile::TempDir;
use tokio::task::{block_in_place, spawn_blocking};
use tokio::time::sleep;

use super::{Caller, Language, insist};
use crate::cli::playground::running::tinykv;
use crate::clients::official_clients::seconds;

const WORKERS: [Language; 4] = [Language::Rust, Language::Python, Language::Rust, Language::Python];

/// Each write has two keys, and a scan of a [`Caller`] returns at most ten pairs.
const WRITES_PER_BATCH: u32 = 5;

const WRITE_INTERVAL: Duration = Duration::from_millis(40);

/// The origin of the printed times.
static BEGAN: LazyLock<Instant> = LazyLock::new(Instant::now);

/// The number of each worker's current batch.
type Progress = [AtomicU32; WORKERS.len()];

/// The servers. The first three are the schedulers.
struct Servers {
    processes: Vec<Process>,
    addresses: Vec<String>,
    dir: TempDir,
}

impl Servers {
    fn start() -> Servers {
        let processes = (0..6).map(|_| Process::default()).collect();
        let mut servers =
            Servers { processes, addresses: addresses(6, 20560), dir: TempDir::new().unwrap() };
        (0..6).for_each(|n| servers.start_one(n));
        servers
    }

    fn pd(&self) -> String {
        self.addresses[..3].join(",")
    }

    fn start_one(&mut self, n: usize) {
        let (kind, flag) =
            if n < 3 { ("scheduler", "--members") } else { ("store", "--scheduler") };
        let mut command = tinykv();
        command.args([kind, flag, &self.pd(), "--addr", &self.addresses[n], "--log", "error"]);
        command.args(["--status-addr", "127.0.0.1:0", "--data"]);
        self.processes[n].start(command.arg(self.dir.path().join(n.to_string())));
    }
}

/// Returns the beginning of a batch's keys and values. A split at this and `5` divides each write.
fn prefix(worker: usize, batch: u32) -> String {
    format!("{worker}{batch:05}")
}

/// Writes that one scan can check.
#[derive(Default)]
struct Batch {
    /// `raw-`, or empty for transactions.
    kind: &'static str,
    prefix: String,
    acknowledged: Vec<String>,
    /// Each call with its time and its answer.
    calls: Vec<String>,
}

impl Batch {
    async fn call(&mut self, caller: &mut Caller, line: &str) -> Result<String, String> {
        let began = BEGAN.elapsed();
        let answer = caller.call(line).await;
        self.calls.push(format!("{began:.3?} to {:.3?}: `{line}`: {answer:?}", BEGAN.elapsed()));
        answer
    }

    /// Returns the call that reads the batch. Without an end, it also finds later keys.
    fn scan(&self, has_end: bool) -> String {
        let end = if has_end { format!("{}9", self.prefix) } else { "NONE".into() };
        format!("{}scan {} {end}", self.kind, self.prefix)
    }

    /// Returns true if a scan has both keys of each acknowledged write, and no pair twice.
    fn is_whole(&self, found: &str) -> bool {
        let count = |value: &str| found.split(' ').filter(|&other| other == value).count();
        self.acknowledged.iter().all(|value| count(value) == 2)
            && found.split(' ').all(|value| count(value) <= 2)
    }
}

#[derive(Debug, Default)]
struct Counts {
    clients: u32,
    acknowledged_writes: u32,
    failed_writes: u32,
    returned_scans: u32,
    failed_scans: u32,
    wrong_scans: u32,
    wrong_batches_at_the_end: u32,
}

async fn work(worker: usize, pd: &str, progress: &Progress, end: Instant) -> Counts {
    let (mut rng, mut counts) = (Rng::new(worker as u64), Counts::default());
    let (mut client, mut batches) = (None, Vec::new());
    while Instant::now() < end {
        if rng.below(4) == 0 {
            client = None;
        }
        let caller = if let Some(caller) = &mut client {
            caller
        } else {
            counts.clients += 1;
            client.insert(WORKERS[worker].connect(pd).await)
        };
        let prefix = prefix(worker, progress[worker].fetch_add(1, Ordering::Relaxed));
        let kind = if rng.below(3) == 0 { "" } else { "raw-" };
        let mut batch = Batch { kind, prefix: prefix.clone(), ..Batch::default() };
        for n in 0..WRITES_PER_BATCH {
            let value = format!("{prefix}-{n}");
            let put = format!("{kind}put {prefix}1{n} {prefix}8{n} {value}");
            if batch.call(caller, &put).await.is_ok() {
                counts.acknowledged_writes += 1;
                batch.acknowledged.push(value);
            } else {
                counts.failed_writes += 1;
            }
            sleep(WRITE_INTERVAL).await;
            let scan = batch.scan(kind.is_empty() || n % 2 == 0);
            let Ok(found) = batch.call(caller, &scan).await else {
                counts.failed_scans += 1;
                continue;
            };
            counts.returned_scans += 1;
            if !batch.is_whole(&found) {
                println!(
                    "worker {worker}: `{scan}` gives {found:?} after {:?}",
                    batch.acknowledged
                );
                counts.wrong_scans += 1;
            }
        }
        batches.push(batch);
    }
    let mut reader = Caller::rust(pd).await;
    for batch in batches {
        let found = insist(&mut reader, &batch.scan(true)).await;
        if !batch.is_whole(&found) {
            println!("worker {worker} finds {found:?} after:\n{}", batch.calls.join("\n"));
            counts.wrong_batches_at_the_end += 1;
        }
    }
    counts
}

/// Kills one or two stores at a time, and restarts them. Returns the number of kills.
async fn kill_stores(servers: &mut Servers, end: Instant) -> usize {
    let (mut rng, mut kills) = (Rng::new(7), 0);
    while Instant::now() < end {
        sleep(Duration::from_millis(2000 + rng.below(3000) as u64)).await;
        let mut victims = BTreeSet::from([3 + rng.below(3)]);
        if rng.below(3) == 0 {
            victims.insert(3 + rng.below(3));
        }
        for &n in &victims {
            servers.processes[n].kill();
            println!("{:.3?}: server {n} is dead", BEGAN.elapsed());
        }
        kills += victims.len();
        sleep(Duration::from_millis(500 + rng.below(3000) as u64)).await;
        for n in victims {
            block_in_place(|| servers.start_one(n));
        }
    }
    kills
}

/// Runs `tinykv ctl`, and returns whether it has succeeded.
async fn ctl(pd: &str, words: &[&str]) -> bool {
    let mut command = tinykv();
    command.args(["ctl", "--pd", pd]).args(words);
    spawn_blocking(move || command.output().unwrap().status.success()).await.unwrap()
}

/// Splits the batches that the workers are writing. Returns the number of splits.
async fn split_regions(pd: &str, progress: &Progress, end: Instant) -> u32 {
    let mut splits = 0;
    for worker in (0..WORKERS.len()).cycle().take_while(|_| Instant::now() < end) {
        let batch = progress[worker].load(Ordering::Relaxed).saturating_sub(1);
        splits += u32::from(ctl(pd, &["split", &format!("{}5", prefix(worker, batch))]).await);
        sleep(Duration::from_secs(1)).await;
    }
    splits
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "takes minutes and downloads the client; see .ci/run clients"]
async fn new_clients_lose_no_write_and_miss_no_pair() {
    if !Language::Python.is_installed() {
        return;
    }
    let mut servers = block_in_place(Servers::start);
    let (members, first) = (servers.pd(), servers.addresses[0].clone());
    until("a healthy cluster", async || ctl(&members, &["health"]).await.then_some(())).await;
    let (progress, end) = (Progress::default(), Instant::now() + Duration::from_secs(seconds()));
    let workers = join_all((0..WORKERS.len()).map(|worker| work(worker, &first, &progress, end)));
    let killing = tokio::spawn(async move { (kill_stores(&mut servers, end).await, servers) });
    let (counts, splits) = tokio::join!(workers, split_regions(&members, &progress, end));
    let (kills, _servers) = killing.await.unwrap();
    println!("{kills} kills, {splits} splits");
    for (language, counts) in WORKERS.iter().zip(&counts) {
        println!("{language:?}: {counts:?}");
    }
    for counts in counts {
        assert_eq!((counts.wrong_scans, counts.wrong_batches_at_the_end), (0, 0), "{counts:?}");
        assert!(counts.acknowledged_writes > 0 && counts.returned_scans > 0, "{counts:?}");
    }
}
