//! Loads a fixed amount of data into a new cluster, and into three new etcd processes.
//!
//! Sixteen clients write batches of 100 keys through each system's official Go client; see
//! `clients/rivals`. The systems take turns, and only one of them runs at a time.
//!
//! Variables: `LOADING_ROUNDS` is the number of turns for each (3), and `LOADING_SCALE` multiplies
//! the amounts (1).

use std::path::Path;

use serde::Deserialize;

use super::clients::{System, go_build, run_load};
use super::etcd::Etcd;
use super::measure::median;
use crate::common::{Cluster, numbers};

/// Loads that run on one cluster, one after the other.
struct Job {
    loads: &'static [&'static str],
    value_bytes: u64,
    megabytes: u64,
}

const JOBS: [Job; 6] = [
    Job { loads: &["load"], value_bytes: 100, megabytes: 40 },
    Job { loads: &["load", "overwrite"], value_bytes: 1_000, megabytes: 200 },
    Job { loads: &["load-rising"], value_bytes: 1_000, megabytes: 200 },
    Job { loads: &["load"], value_bytes: 10_000, megabytes: 200 },
    Job { loads: &["load-txn"], value_bytes: 1_000, megabytes: 100 },
    Job { loads: &["load-read"], value_bytes: 1_000, megabytes: 100 },
];

/// The output of the Go program. Times are in milliseconds.
#[derive(Deserialize)]
struct Loaded {
    per_second: f64,
    p99: f64,
    longest_read: f64,
}

impl Job {
    fn megabytes(&self) -> u64 {
        self.megabytes * numbers::<u64>("LOADING_SCALE", "1")[0]
    }

    fn run(&self, program: &Path, system: System) -> Vec<Loaded> {
        let flags = [("clients", 16), ("size", self.value_bytes), ("mb", self.megabytes())];
        let outputs = self.loads.iter().map(|load| run_load(program, system, load, &flags));
        outputs.map(|output| serde_json::from_slice(&output).expect("it prints JSON")).collect()
    }

    /// Returns our result and etcd's for each load, or `None` if etcd cannot be built.
    async fn round(&self, program: &Path) -> Option<Vec<[Loaded; 2]>> {
        let cluster = Cluster::of(3, "error").await;
        let ours = self.run(program, ["tinykv", &cluster.pd_addr]);
        drop(cluster);
        let etcd = Etcd::start().await?;
        let theirs = self.run(program, ["etcd", &etcd.addresses.join(",")]);
        Some(ours.into_iter().zip(theirs).map(Into::into).collect())
    }
}

pub async fn run() {
    let Some(program) = go_build(".", "load") else { return };
    let rounds: usize = numbers("LOADING_ROUNDS", "3")[0];
    println!("\nloading in batches of 100 keys: medians of {rounds} turns; times in ms");
    println!("load          value     MB  who     per s     p99  longest read   ratio");
    for job in JOBS {
        let mut results = Vec::new();
        for _ in 0..rounds {
            let Some(round) = job.round(&program).await else { return };
            results.push(round);
        }
        for (at, load) in job.loads.iter().enumerate() {
            let turns = || results.iter().map(|round| &round[at]);
            for (n, who) in ["tinykv", "etcd"].into_iter().enumerate() {
                let rate = median(turns().map(|both| both[n].per_second));
                let p99 = median(turns().map(|both| both[n].p99));
                let read = median(turns().map(|both| both[n].longest_read));
                let ratio = median(turns().map(|both| both[n].per_second / both[1].per_second));
                print!("{load:<11} {:>7} {:>6}  {who:<6}", job.value_bytes, job.megabytes());
                println!(" {rate:>6.0} {p99:>7.0} {read:>13.0} {ratio:>7.2}");
            }
        }
    }
}
