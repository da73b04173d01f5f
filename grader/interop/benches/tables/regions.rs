//! Measures durable puts into a cluster with many regions, compared with etcd, and the cost of idle
//! regions.
//!
//! A scheduler and three stores of `tinykv` run next to three etcd processes, as in the part
//! `cluster`. Each region has a replica on every store. 64 clients write to 1, 4, 16 and 64
//! regions. The runs alternate between TinyKV and etcd.
//!
//! The table also shows the number of fsyncs per put, as counted by the processes of each side. It
//! should be lower when more regions share a log.
//!
//! Then a separate cluster with one store is split into many regions. When they sleep, the store's
//! memory and CPU time are read from `/proc`.
//!
//! Variables: `REGIONS` has the numbers of regions ("1,4,16,64"; empty: no puts), `REGIONS_ROUNDS`
//! the number of turns for each (5), and `REGIONS_IDLE` the numbers of idle regions ("1000"; empty:
//! none; 10000 takes minutes).

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use interop::cluster::metrics;
use interop::pd::Leader;
use interop::process::Signal;
use proto::kvrpcpb::RawPutRequest;
use tempfile::TempDir;
use tokio::time::sleep;

use super::etcd::{Etcd, beside};
use super::measure::{Calls, Point, TURN, VALUE, fdatasync, pair, turn};
use super::processor::HEADING;
use crate::common::{Cluster, numbers};

const STORES: usize = 3;
const CLIENTS: usize = 64;

/// The time until all regions are certainly asleep. A region sleeps after 10 s without requests.
const UNTIL_ASLEEP: Duration = Duration::from_secs(25);

/// The time for which the idle regions are measured.
const WATCHED: Duration = Duration::from_secs(20);

/// Returns the first key of a region.
fn first_key(region: usize) -> Vec<u8> {
    format!("r{region:05}").into_bytes()
}

/// Returns a raw key in a region.
fn key_in(region: usize, key: &[u8]) -> Vec<u8> {
    [&first_key(region)[..], key].concat()
}

/// A client that remembers the leader of each region, and asks PD again after an error. Clones
/// share this cache, as the tasks of an official client do.
#[derive(Clone)]
struct Client {
    cluster: Arc<Cluster>,
    regions: usize,
    leaders: Arc<Mutex<BTreeMap<usize, Leader>>>,
}

impl Client {
    /// Finds the leaders of all regions, so that the measured turns do not include this search.
    async fn start(cluster: &Arc<Cluster>, regions: usize) -> Client {
        let client = Client { cluster: cluster.clone(), regions, leaders: Arc::default() };
        for region in 0..regions {
            let mut looks = 0;
            while client.leader(region).await.is_none() {
                looks += 1;
                assert!(looks < 300, "region {region} has no leader after half a minute");
                sleep(Duration::from_millis(100)).await;
            }
        }
        client
    }

    async fn leader(&self, region: usize) -> Option<Leader> {
        if let Some(known) = self.leaders.lock().unwrap().get(&region) {
            return Some(known.clone());
        }
        // Do not ask for the first key. A region's boundary is an encoded key, which is greater
        // than the raw key.
        let found = self.cluster.shared_leader(&key_in(region, b"k")).await?;
        self.leaders.lock().unwrap().insert(region, found.clone());
        Some(found)
    }
}

impl Calls for Client {
    async fn nth(&mut self, n: u64) -> bool {
        let (key, value) = pair(n);
        let region = usize::try_from(n).expect("the put count fits in usize") % self.regions;
        let Some((mut client, context)) = self.leader(region).await else { return false };
        let (key, value) = (key_in(region, &key).into(), value.into());
        let put = RawPutRequest { context: Some(context), key, value, ..Default::default() };
        let answer = client.raw_put(put).await.map(tonic::Response::into_inner);
        let done = answer.is_ok_and(|said| said.region_error.is_none() && said.error.is_empty());
        if !done {
            self.leaders.lock().unwrap().remove(&region);
        }
        done
    }
}

/// Returns the number of synced commits of logs and data, for all stores together.
fn our_syncs(cluster: &Cluster) -> f64 {
    cluster.metric("tikv_raftstore_append_log_duration_seconds_count")
        + cluster.metric("multiraft_kv_flush_duration_seconds_count")
}

fn etcds_syncs(etcd: &Etcd) -> f64 {
    let counted = [
        "etcd_disk_wal_fsync_duration_seconds_count",
        "etcd_disk_backend_commit_duration_seconds_count",
    ];
    let metric =
        |address, name| metrics(address).and_then(|mut all| all.remove(name)).unwrap_or(0.);
    let of_one = |address| counted.iter().map(|&name| metric(address, name)).sum::<f64>();
    etcd.addresses.iter().map(String::as_str).map(of_one).sum()
}

/// Runs one turn and returns the number of syncs per put. Syncs and puts of the warm-up do not
/// count.
async fn counted<P: Calls>(clients: &[P], point: &mut Point, syncs: impl Fn() -> f64) -> f64 {
    let (before, began, already) = (syncs(), Instant::now(), point.micros.len());
    turn(clients, CLIENTS, point).await;
    #[allow(clippy::cast_precision_loss)]
    let puts = (point.micros.len() - already).max(1) as f64;
    // The counters include the syncs of the warm-up. Subtract its share of the time.
    let share = TURN.as_secs_f64() / began.elapsed().as_secs_f64();
    (syncs() - before) * share / puts
}

async fn puts(regions: &[usize], rounds: usize) {
    let disk = TempDir::new().expect("a temporary directory can be created");
    let cluster = Arc::new(Cluster::of(STORES, "error").await);
    let etcd = Etcd::start().await;
    let signal_stores =
        |signal| (0..STORES).for_each(|store| cluster.processes().store(store).signal(signal));
    print!("{CLIENTS} clients, {VALUE}-byte values, {}; ", beside(etcd.as_ref()));
    println!("{rounds} turns of {TURN:?} each; times in ms");
    println!(
        "regions  who       puts/s     p50     p99    ratio  fsyncs/put   one fdatasync: p50   p99  {HEADING}"
    );
    let mut cut = 1;
    for &regions in regions {
        let keys: Vec<Vec<u8>> = (cut..regions).map(first_key).collect();
        cluster.split_raw(&keys).await;
        cut = cut.max(regions);
        // The scheduler may now move leaders.
        sleep(Duration::from_secs(2)).await;
        let client = Client::start(&cluster, regions).await;
        let clients = vec![client; CLIENTS];
        let (mut ours, mut etcds, mut disks) =
            (Point::default(), Point::default(), Point::default());
        let (mut our_cost, mut etcds_cost) = (0., 0.);
        for _ in 0..rounds {
            disks.micros.extend(fdatasync(&disk));
            our_cost += counted(&clients, &mut ours, || our_syncs(&cluster)).await;
            if let Some(etcd) = &etcd {
                disks.micros.extend(fdatasync(&disk));
                // The heartbeats of many regions would take processor time from etcd.
                signal_stores(Signal::STOP);
                etcds_cost += counted(&etcd.connections, &mut etcds, || etcds_syncs(etcd)).await;
                signal_stores(Signal::CONT);
            }
        }
        let (s50, s99) = (disks.quantile(50), disks.quantile(99));
        let base = if etcd.is_some() { etcds.rate() } else { ours.rate() };
        let line = |who: &str, point: &Point, cost: f64| {
            let (rate, p50, p99) = (point.rate(), point.quantile(50), point.quantile(99));
            #[allow(clippy::cast_precision_loss)]
            let (ratio, cost) = (rate / base, cost / rounds as f64);
            println!(
                "{regions:>7}  {who:<8} {rate:>7.0} {p50:>7.2} {p99:>7.2} {ratio:>8.2} {cost:>11.3} {s50:>20.2} {s99:>6.2} {}",
                point.costs()
            );
        };
        line("tinykv", &ours, our_cost);
        if etcd.is_some() {
            line("etcd", &etcds, etcds_cost);
        }
    }
}

async fn idle(regions: usize) {
    let cluster = Cluster::of(1, "error").await;
    sleep(Duration::from_secs(3)).await;
    let memory = || cluster.processes().store(0).resident();
    let cpu = || cluster.processes().store(0).cpu_seconds();
    let Some(before) = memory() else {
        println!("this system does not report the memory of a process");
        return;
    };
    let began = Instant::now();
    cluster.split_raw(&(1..=regions).map(first_key).collect::<Vec<_>>()).await;
    let cut = began.elapsed();
    sleep(UNTIL_ASLEEP).await;
    let Some((after, worked)) = memory().zip(cpu()) else { return };
    sleep(WATCHED).await;
    let Some(then) = cpu() else { return };
    #[allow(clippy::cast_precision_loss)]
    let each = after.saturating_sub(before) as f64 / regions as f64 / 1024.;
    let core = (then - worked) / WATCHED.as_secs_f64() * 100.;
    println!(
        "{regions} idle regions on one store, cut in {:.1} s: {:.0} KiB each ({} MiB before, {} MiB after), {core:.1}% of a core; asleep: {}",
        cut.as_secs_f64(),
        each,
        before >> 20,
        after >> 20,
        cluster.metric("tikv_raftstore_hibernated_peer_state{state=\"hibernated\"}"),
    );
}

pub async fn run() {
    let regions = numbers("REGIONS", "1,4,16,64");
    if !regions.is_empty() {
        puts(&regions, numbers("REGIONS_ROUNDS", "5")[0]).await;
    }
    for regions in numbers("REGIONS_IDLE", "1000") {
        idle(regions).await;
    }
}
