//! Compares a bank on three stores with etcd, and one store with bare redb.
//!
//! # The bank
//!
//! The bank has a thousand accounts. Nine of ten operations transfer money between two accounts.
//! One of ten reads all accounts in one snapshot; a wrong total ends the run.
//!
//! Our side is `tinykv bench bank` with a scheduler and three stores. A transfer gets a timestamp,
//! reads both accounts, and locks them in one round. With async commit, it is then committed, and
//! replaces its locks in the background. With `--one-pc`, the store commits at once.
//!
//! The other side is three etcd processes. One transaction reads both accounts. A second one
//! compares their revisions and writes. So a transfer needs one write to etcd's log, but two to
//! ours (one with 1PC).
//!
//! On both sides, each answer waits for an fsync on a majority. A transfer that fails because of a
//! conflict starts again, and its time includes the retries.
//!
//! # One store
//!
//! `tinykv bench raw-a` (half reads and half updates of 100 bytes, 10,000 records) runs over
//! loopback against one process with one disk. The other side is redb in this process, without a
//! network. It has one thread per client, and each update is a durable commit. redb allows only one
//! writer. The same is true for the store, but it merges waiting writes into one commit.
//!
//! # Settings
//!
//! The two sides of a table are measured in turns, and the table shows the medians. `TXN_ROUNDS` is
//! the number of turns for each (5), `TXN_SECONDS` their length (4), `TXN_CLIENTS` the numbers of
//! concurrent clients ("1,16,64"), and `TXN_TABLES` the tables ("bank,raw").

use std::process::Command;
use std::time::{Duration, Instant};

use interop::binary;
use interop::server::Server;
use redb::{Durability, ReadableTable as _};
use serde_json::Value;
use tempfile::TempDir;

use super::bare::Bare;
use super::etcd::{Etcd, beside};
use super::etcd_bank::{ACCOUNTS, EtcdBank, etcd_turn};
use super::measure::{Dice, Point, Turn, fdatasync};
use crate::common::{Cluster, numbers, wanted};

const RECORDS: u64 = 10_000;
const VALUE: usize = 100;

/// Reads the results from the JSON output of `tinykv bench`.
fn turn_of(outcome: &Value, operation: &str) -> Turn {
    let times = match operation {
        "all" => &outcome["all"],
        _ => &outcome["operations"][operation],
    };
    let number = |value: &Value| value.as_f64().unwrap_or_else(|| panic!("{outcome}"));
    Turn {
        per_second: number(&times["per_second"]),
        p50: number(&times["p50_us"]) / 1_000.,
        p99: number(&times["p99_us"]) / 1_000.,
        conflicts: number(&outcome["conflicts"]) / number(&outcome["seconds"]),
    }
}

/// Runs `tinykv bench` and returns its JSON output.
fn bench(pd: &str, workload: &str, clients: usize, seconds: u64, more: &[&str]) -> Value {
    let (clients, seconds) = (clients.to_string(), seconds.to_string());
    let mut command = Command::new(binary::build_of("txn", "tinykv"));
    command.args(["bench", workload, "--pd", pd, "--clients", &clients, "--seconds", &seconds]);
    let output = command.args(more).arg("--json").output().expect("it runs");
    let said = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "tinykv bench {workload} {more:?}: {said}");
    let outcome: Value = serde_json::from_slice(&output.stdout).expect("it is JSON");
    if outcome["failed"] != 0 {
        let (failed, first) = (&outcome["failed"], &outcome["first_error"]);
        println!("{workload} with {clients} clients: {failed} failed, the first: {first}");
    }
    outcome
}

/// Runs one turn of bare redb, and returns the results of its reads and of its updates.
fn bare_turn(bare: &Bare, threads: usize, seconds: u64, seed: u64) -> [Turn; 2] {
    let end = Instant::now() + Duration::from_secs(seconds);
    let began = Instant::now();
    let work = |thread: usize| {
        let mut dice = Dice::new(seed << 32 | thread as u64);
        let mut micros = [Vec::new(), Vec::new()];
        while Instant::now() < end {
            let (update, key) = (dice.below(2), record(dice.below(RECORDS)));
            let began = Instant::now();
            if update == 1 {
                bare.write(&[(key, vec![b'w'; VALUE])], Durability::Immediate);
            } else {
                let table = bare.snapshot();
                let found = table.get(&key[..]).unwrap().expect("it was written");
                assert_eq!(found.value().len(), VALUE);
            }
            let took = u64::try_from(began.elapsed().as_micros()).expect("not so long");
            micros[usize::from(update == 1)].push(took);
        }
        micros
    };
    let all = std::thread::scope(|scope| {
        let threads: Vec<_> = (0..threads).map(|n| scope.spawn(move || work(n))).collect();
        threads.into_iter().map(|thread| thread.join().expect("redb works")).collect::<Vec<_>>()
    });
    let took = began.elapsed();
    let of = |kind: usize| {
        let micros = all.iter().flat_map(|micros| micros[kind].iter().copied()).collect();
        Turn::measured(micros, took, 0)
    };
    [of(0), of(1)]
}

/// Returns the key of a record. It is as long as the keys of `tinykv bench`.
fn record(n: u64) -> Vec<u8> {
    format!("user{:016x}", n.wrapping_mul(0x9e37_79b9_7f4a_7c15)).into_bytes()
}

/// The settings of a run.
struct Plan {
    rounds: u64,
    seconds: u64,
    clients: Vec<usize>,
}

impl Plan {
    fn says(&self) -> String {
        format!("medians of {} turns of {} s; times in ms", self.rounds, self.seconds)
    }
}

fn print(clients: usize, rows: &[(&str, Vec<Turn>)], base: &str, syncs: Vec<u64>) {
    let rate = |turns: &[Turn]| Turn::median(turns).per_second;
    let base = rows.iter().find(|(who, _)| *who == base).map(|(_, turns)| rate(turns));
    let disk = Point::of(syncs, Duration::from_secs(1));
    for (who, turns) in rows {
        let Turn { per_second, p50, p99, conflicts } = Turn::median(turns);
        let ratio = base.map_or_else(|| "-".into(), |base| format!("{:.2}", per_second / base));
        println!(
            "{clients:>7}  {who:<14} {per_second:>8.0} {p50:>8.3} {p99:>8.3} {ratio:>7} {conflicts:>12.1} {:>20.2} {:>6.2}",
            disk.quantile(50),
            disk.quantile(99)
        );
    }
}

const HEAD: &str = "clients  who               per s      p50      p99   ratio  conflicts/s   one fdatasync: p50    p99";

async fn bank(plan: &Plan, disk: &TempDir) {
    let cluster = Cluster::of(3, "error").await;
    let etcd = Etcd::start().await;
    if let Some(etcd) = &etcd {
        EtcdBank(etcd.connections[0].clone()).open().await;
    }
    // This opens the accounts.
    bench(&cluster.pd_addr, "bank", 1, 1, &[]);
    let (beside, plan_says) = (beside(etcd.as_ref()), plan.says());
    println!("\ntransfers among {ACCOUNTS} accounts on three stores, {beside}; {plan_says}");
    println!("{HEAD}");
    for &clients in &plan.clients {
        let mut rows = vec![("tinykv", vec![]), ("tinykv --one-pc", vec![]), ("etcd", vec![])];
        let mut syncs = Vec::new();
        for round in 0..plan.rounds {
            let seed = round.to_string();
            for (row, more) in [(0, &[][..]), (1, &["--one-pc"])] {
                syncs.extend(fdatasync(disk));
                let flags = [&["--skip-load", "--seed", &seed], more].concat();
                let outcome = bench(&cluster.pd_addr, "bank", clients, plan.seconds, &flags);
                rows[row].1.push(turn_of(&outcome, "transfer"));
            }
            if let Some(etcd) = &etcd {
                syncs.extend(fdatasync(disk));
                rows[2].1.push(etcd_turn(&etcd.connections, clients, plan.seconds, round).await);
            }
        }
        rows.retain(|(_, turns)| !turns.is_empty());
        print(clients, &rows, "etcd", syncs);
    }
}

fn raw(plan: &Plan, disk: &TempDir) {
    let dirs = [(); 2].map(|()| TempDir::new().expect("a temporary directory can be created"));
    let (solo, bare) = (Server::playground(Some(&dirs[0])), Bare::create(&dirs[1]));
    let records: Vec<_> = (0..RECORDS).map(|n| (record(n), vec![b'v'; VALUE])).collect();
    bare.write(&records, Durability::Immediate);
    // This writes the records.
    bench(&solo.pd_addr, "raw-a", 1, 1, &[]);
    println!("\n{RECORDS} records on one store, half reads, half updates; {}", plan.says());
    println!("{HEAD}");
    for &clients in &plan.clients {
        let names = [["tinykv reads", "redb reads"], ["tinykv updates", "redb updates"]];
        let mut turns: [[Vec<Turn>; 2]; 2] = Default::default();
        let mut syncs = Vec::new();
        for round in 0..plan.rounds {
            syncs.extend(fdatasync(disk));
            let seed = round.to_string();
            let flags = ["--skip-load", "--seed", &seed];
            let outcome = bench(&solo.pd_addr, "raw-a", clients, plan.seconds, &flags);
            turns[0][0].push(turn_of(&outcome, "read"));
            turns[1][0].push(turn_of(&outcome, "update"));
            syncs.extend(fdatasync(disk));
            let [reads, updates] = bare_turn(&bare, clients, plan.seconds, round);
            turns[0][1].push(reads);
            turns[1][1].push(updates);
        }
        for (names, turns) in names.into_iter().zip(turns) {
            let rows: Vec<_> = names.into_iter().zip(turns).collect();
            print(clients, &rows, names[1], syncs.clone());
        }
    }
}

pub async fn run() {
    let plan = Plan {
        rounds: numbers("TXN_ROUNDS", "5")[0],
        seconds: numbers::<u64>("TXN_SECONDS", "4")[0].max(1),
        clients: numbers("TXN_CLIENTS", "1,16,64"),
    };
    let disk = TempDir::new().expect("a temporary directory can be created");
    for table in wanted("TXN_TABLES", "bank,raw") {
        match table.as_str() {
            "bank" => bank(&plan, &disk).await,
            "raw" => raw(&plan, &disk),
            other => panic!("TXN_TABLES: `{other}` is neither bank nor raw"),
        }
    }
}
