//! Shared code of the benches that compare our clusters with etcd. It starts etcd, gives all
//! systems the same writes, measures them in turns, and measures the disk.

use std::fs::File;
use std::future::Future;
use std::io::{Seek as _, Write as _};
use std::process::{Child, Command, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};

use interop::group::addresses;
use tempfile::TempDir;
use tokio::task::JoinSet;
use tonic::transport::{Channel, Endpoint};

/// The length of the measurement in a turn, and of the warm-up before it.
pub const TURN: Duration = Duration::from_secs(2);
const WARM_UP: Duration = Duration::from_millis(700);

const CONNECTIONS: usize = 8;
const KEYS: u64 = 100_000;
pub const VALUE: usize = 128;

/// The necessary parts of etcd's API, written by hand. Generating its client would need a compiler
/// for `.proto` files.
mod wire {
    #[derive(Clone, PartialEq, prost::Message)]
    pub struct PutRequest {
        #[prost(bytes = "vec", tag = "1")]
        pub key: Vec<u8>,
        #[prost(bytes = "vec", tag = "2")]
        pub value: Vec<u8>,
    }

    #[derive(Clone, PartialEq, prost::Message)]
    pub struct Nothing {}

    #[derive(Clone, PartialEq, prost::Message)]
    pub struct RangeRequest {
        #[prost(bytes = "vec", tag = "1")]
        pub key: Vec<u8>,
    }

    #[derive(Clone, PartialEq, prost::Message)]
    pub struct RangeResponse {
        #[prost(int64, tag = "4")]
        pub count: i64,
    }

    #[derive(Clone, PartialEq, prost::Message)]
    pub struct Header {
        #[prost(uint64, tag = "2")]
        pub member_id: u64,
    }

    #[derive(Clone, PartialEq, prost::Message)]
    pub struct Status {
        #[prost(message, optional, tag = "1")]
        pub header: Option<Header>,
        #[prost(uint64, tag = "4")]
        pub leader: u64,
    }
}

/// A client that makes the measured calls.
pub trait Calls: Clone + Send + 'static {
    /// Executes the n-th call, and returns whether it succeeded.
    fn nth(&mut self, n: u64) -> impl Future<Output = bool> + Send;
}

/// A connection to a member of a group.
pub trait Connection: Calls {
    /// Returns whether this member is the leader.
    fn leads(&mut self) -> impl Future<Output = bool> + Send;
}

/// Returns the n-th key and value, which are the same for all systems.
pub fn pair(n: u64) -> (Vec<u8>, Vec<u8>) {
    let n = n.wrapping_mul(61_803) % KEYS;
    (format!("key{n:012}").into_bytes(), vec![b'v'; VALUE])
}

/// A connection to an etcd member.
#[derive(Clone)]
pub struct EtcdConnection(tonic::client::Grpc<Channel>);

impl EtcdConnection {
    /// Creates a client that uses this channel.
    pub fn new(channel: Channel) -> Self {
        EtcdConnection(tonic::client::Grpc::new(channel))
    }

    /// Makes a call, and returns `None` if it fails.
    pub async fn call<Q, A>(&mut self, ask: Q, path: &'static str) -> Option<A>
    where
        Q: prost::Message + Send + Sync + 'static,
        A: prost::Message + Default + Send + Sync + 'static,
    {
        self.0.ready().await.ok()?;
        let path = tonic::codegen::http::uri::PathAndQuery::from_static(path);
        let codec = tonic_prost::ProstCodec::<Q, A>::default();
        let answer = self.0.unary(tonic::Request::new(ask), path, codec).await.ok()?;
        Some(answer.into_inner())
    }
}

impl Calls for EtcdConnection {
    async fn nth(&mut self, n: u64) -> bool {
        let (key, value) = pair(n);
        let put = wire::PutRequest { key, value };
        self.call::<_, wire::Nothing>(put, "/etcdserverpb.KV/Put").await.is_some()
    }
}

/// The number of keys that [`Reader`]s read. They must have been written.
pub const READ_KEYS: u64 = 1_000;

/// A connection that makes linearizable reads instead of puts.
#[derive(Clone)]
pub struct Reader<C>(pub C);

impl Calls for Reader<EtcdConnection> {
    async fn nth(&mut self, n: u64) -> bool {
        let get = wire::RangeRequest { key: pair(n % READ_KEYS).0 };
        let found = self.0.call(get, "/etcdserverpb.KV/Range").await;
        found.is_some_and(|found: wire::RangeResponse| found.count == 1)
    }
}

impl Connection for EtcdConnection {
    async fn leads(&mut self) -> bool {
        let path = "/etcdserverpb.Maintenance/Status";
        let status: Option<wire::Status> = self.call(wire::Nothing {}, path).await;
        status.is_some_and(|status| {
            status.leader != 0
                && status.header.is_some_and(|header| header.member_id == status.leader)
        })
    }
}

/// Three etcd processes.
pub struct Etcd {
    members: Vec<Child>,
    pub addresses: Vec<String>,
    _dir: TempDir,
}

impl Etcd {
    /// Starts three members. Returns `None` if etcd is not installed.
    pub fn start() -> Option<Etcd> {
        let dir = TempDir::new().expect("a temporary directory can be created");
        let (clients, peers) = (addresses(3, 2379), addresses(3, 2380));
        let named = |n: usize| format!("n{n}=http://{}", peers[n]);
        let group = (0..3).map(named).collect::<Vec<_>>().join(",");
        let members = (0..3).map(|n| {
            let (client, peer) = (format!("http://{}", clients[n]), format!("http://{}", peers[n]));
            Command::new("etcd")
                .args(["--name", &format!("n{n}"), "--initial-cluster", &group])
                .args(["--listen-client-urls", &client, "--advertise-client-urls", &client])
                .args(["--listen-peer-urls", &peer, "--initial-advertise-peer-urls", &peer])
                .args(["--log-level", "error", "--quota-backend-bytes", "8589934592", "--data-dir"])
                .arg(dir.path().join(n.to_string()))
                .stdin(Stdio::null())
                .stdout(Stdio::null())
                .stderr(Stdio::null())
                .spawn()
        });
        let members = members.collect::<Result<Vec<_>, _>>().ok()?;
        Some(Etcd { members, addresses: clients, _dir: dir })
    }
}

impl Drop for Etcd {
    fn drop(&mut self) {
        for member in &mut self.members {
            let _ = member.kill();
            let _ = member.wait();
        }
    }
}

/// Returns connections to the leader.
pub async fn connect_to_leader<D: Connection>(
    addresses: &[String],
    connection: impl Fn(Channel) -> D,
) -> Vec<D> {
    let connect = |address: &str| Endpoint::from_shared(format!("http://{address}")).unwrap();
    for _ in 0..200 {
        for address in addresses {
            let Ok(channel) = connect(address).connect().await else { continue };
            if connection(channel).leads().await {
                let mut connections = Vec::new();
                for _ in 0..CONNECTIONS {
                    connections.push(connection(
                        connect(address).connect().await.expect("it just answered"),
                    ));
                }
                return connections;
            }
        }
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    panic!("{addresses:?} found no leader in twenty seconds");
}

/// The measurements of one system with one number of clients.
#[derive(Default)]
pub struct Point {
    pub micros: Vec<u64>,
    /// The calls per second of each turn.
    rates: Vec<f64>,
}

impl Point {
    /// Creates the measurements of a single turn.
    pub fn of(micros: Vec<u64>, took: Duration) -> Point {
        #[allow(clippy::cast_precision_loss)]
        let rates = vec![micros.len() as f64 / took.as_secs_f64()];
        Point { micros, rates }
    }

    /// Returns the median rate of the turns.
    pub fn rate(&self) -> f64 {
        let mut rates = self.rates.clone();
        rates.sort_by(f64::total_cmp);
        rates.get(rates.len() / 2).copied().unwrap_or(0.)
    }

    pub fn quantile(&self, of_hundred: usize) -> f64 {
        let mut sorted = self.micros.clone();
        sorted.sort_unstable();
        let at = (sorted.len() * of_hundred / 100).min(sorted.len().saturating_sub(1));
        #[allow(clippy::cast_precision_loss)]
        let micros = sorted.get(at).copied().unwrap_or(0) as f64;
        micros / 1000.0
    }
}

/// Runs one turn and adds its measurements to `point`.
pub async fn turn<P: Calls>(connections: &[P], clients: usize, point: &mut Point) {
    let (counting, stop) = (Arc::new(AtomicBool::new(false)), Arc::new(AtomicBool::new(false)));
    let keys = Arc::new(AtomicU64::new(0));
    let mut tasks = JoinSet::new();
    for client in 0..clients {
        let mut connection = connections[client % connections.len()].clone();
        let (counting, stop, keys) = (counting.clone(), stop.clone(), keys.clone());
        tasks.spawn(async move {
            let mut micros = Vec::new();
            while !stop.load(Ordering::Relaxed) {
                let n = keys.fetch_add(1, Ordering::Relaxed);
                let began = Instant::now();
                let done = connection.nth(n).await;
                if done && counting.load(Ordering::Relaxed) {
                    micros.push(u64::try_from(began.elapsed().as_micros()).unwrap());
                }
            }
            micros
        });
    }
    tokio::time::sleep(WARM_UP).await;
    counting.store(true, Ordering::Relaxed);
    let began = Instant::now();
    tokio::time::sleep(TURN).await;
    let took = began.elapsed();
    counting.store(false, Ordering::Relaxed);
    stop.store(true, Ordering::Relaxed);
    let turn = Point::of(tasks.join_all().await.concat(), took);
    point.micros.extend(turn.micros);
    point.rates.extend(turn.rates);
}

/// Writes 512 bytes and calls fdatasync, 200 times. Returns the time of each in microseconds.
pub fn fdatasync(dir: &TempDir) -> Vec<u64> {
    let mut file = File::create(dir.path().join("synced")).expect("there is room");
    file.write_all(&vec![0; 1 << 20]).and_then(|()| file.sync_all()).expect("there is room");
    file.rewind().expect("it is a file");
    let sync = |_| {
        let began = Instant::now();
        file.write_all(&[7; 512]).and_then(|()| file.sync_data()).expect("the disk works");
        u64::try_from(began.elapsed().as_micros()).unwrap()
    };
    (0..200).map(sync).collect()
}

/// Reads a comma-separated list from the environment.
pub fn wanted(name: &str, default: &str) -> Vec<String> {
    let text = std::env::var(name).unwrap_or_else(|_| default.into());
    text.split(',').map(str::to_owned).collect()
}
