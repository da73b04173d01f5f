//! Measures durable puts and linearizable reads of three `raftkv` processes, compared with etcd.
//!
//! Three `raftkv` and three `etcd` processes run on loopback and
//! on the same disk. Both sync each write on a majority before they answer. Both get the same load
//! from tonic clients. Each client sends one call after the other to the leader, over at most eight
//! shared connections.
//!
//! The two are measured in turns of about two seconds, because the speed of a machine changes. So
//! the ratio is the result that counts. Before each turn, a simple loop measures the current cost
//! of one `fdatasync`.
//!
//! Variables: `CLUSTER_ROUNDS` is the number of turns for each (5), `CLUSTER_CLIENTS` the numbers
//! of concurrent clients ("1,16,64,256"), and `CLUSTER_RIVALS` the systems ("ours,etcd").

use interop::group::Group;
use proto::kvrpcpb::{RawGetRequest, RawPutRequest};
use proto::tikvpb::tikv_client::TikvClient;
use tempfile::TempDir;
use tonic::transport::Channel;

use super::etcd::{Etcd, beside};
use super::measure::{
    Calls, Connection, Point, READ_KEYS, Reader, TURN, VALUE, connect_to_leader, fdatasync, pair,
    turn,
};
use super::processor::HEADING;
use crate::common::{numbers, wanted};

/// A connection to a `raftkv` member.
#[derive(Clone)]
struct OurConnection(TikvClient<Channel>);

impl Calls for OurConnection {
    async fn nth(&mut self, n: u64) -> bool {
        let (key, value) = pair(n);
        let put = RawPutRequest { key: key.into(), value: value.into(), ..Default::default() };
        let answer = self.0.raw_put(put).await.map(tonic::Response::into_inner);
        answer.is_ok_and(|said| said.region_error.is_none() && said.error.is_empty())
    }
}

impl Calls for Reader<OurConnection> {
    async fn nth(&mut self, n: u64) -> bool {
        let get = RawGetRequest { key: pair(n % READ_KEYS).0.into(), ..Default::default() };
        self.0.0.raw_get(get).await.is_ok_and(|found| found.get_ref().value.len() == VALUE)
    }
}

impl Connection for OurConnection {
    async fn leads(&mut self) -> bool {
        self.nth(0).await
    }
}

pub async fn run() {
    let rivals = wanted("CLUSTER_RIVALS", "ours,etcd");
    let has = |name: &str| rivals.iter().any(|rival| rival == name);
    let ours = has("ours").then(|| Group::start(3, &["--log", "warn"]));
    let etcd = if has("etcd") { Etcd::start().await } else { None };
    let etcds_connections = etcd.as_ref().map(|etcd| etcd.connections.clone()).unwrap_or_default();
    let mut our_connections = Vec::new();
    if let Some(ours) = &ours {
        let connection = |channel| OurConnection(TikvClient::new(channel));
        our_connections = connect_to_leader(ours.addresses(), connection).await;
    }

    let title = |calls| format!("{calls} of {VALUE}-byte values, {}", beside(etcd.as_ref()));
    table(&title("puts"), &our_connections, &etcds_connections).await;
    table(&title("reads"), &readers(our_connections).await, &readers(etcds_connections).await)
        .await;
}

/// Writes the keys that will be read, and turns the connections into readers.
async fn readers<C: Calls>(mut connections: Vec<C>) -> Vec<Reader<C>> {
    if let Some(first) = connections.first_mut() {
        for n in 0..READ_KEYS {
            assert!(first.nth(n).await, "key {n} could not be written");
        }
    }
    connections.into_iter().map(Reader).collect()
}

/// Measures both systems in turns, and prints the results.
async fn table(title: &str, our_connections: &[impl Calls], etcds_connections: &[impl Calls]) {
    let rounds: usize = numbers("CLUSTER_ROUNDS", "5")[0];
    let disk = TempDir::new().expect("a temporary directory can be created");
    println!("\n{title}; medians of {rounds} turns of {TURN:?} each; times in ms");
    println!(
        "clients  who        per s     p50     p99    ratio   one fdatasync: p50   p99  {HEADING}"
    );
    for clients in numbers("CLUSTER_CLIENTS", "1,16,64,256") {
        let (mut ours, mut etcds, mut syncs) =
            (Point::default(), Point::default(), Point::default());
        for _ in 0..rounds {
            if !our_connections.is_empty() {
                syncs.micros.extend(fdatasync(&disk));
                turn(our_connections, clients, &mut ours).await;
            }
            if !etcds_connections.is_empty() {
                syncs.micros.extend(fdatasync(&disk));
                turn(etcds_connections, clients, &mut etcds).await;
            }
        }
        let base = if etcds_connections.is_empty() { ours.rate() } else { etcds.rate() };
        for (who, point) in [("raftkv", &ours), ("etcd", &etcds)] {
            if point.micros.is_empty() {
                continue;
            }
            let (rate, p50, p99) = (point.rate(), point.quantile(50), point.quantile(99));
            let (ratio, costs) = (rate / base, point.costs());
            let (s50, s99) = (syncs.quantile(50), syncs.quantile(99));
            println!(
                "{clients:>7}  {who:<8} {rate:>7.0} {p50:>7.2} {p99:>7.2} {ratio:>8.2} {s50:>21.2} {s99:>6.2} {costs}"
            );
        }
    }
}
