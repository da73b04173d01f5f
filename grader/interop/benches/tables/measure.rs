//! Gives all systems the same load, measures them in turns, and measures the disk.

use std::fs::File;
use std::io::{Seek as _, Write as _};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};

use interop::pd::endpoint;
use tempfile::TempDir;
use tokio::task::JoinSet;
use tonic::transport::Channel;

use super::processor::ProcessorTime;

/// The length of the measurement in a turn, and of the warm-up before it.
pub const TURN: Duration = Duration::from_secs(2);
const WARM_UP: Duration = Duration::from_millis(700);

const CONNECTIONS: usize = 8;
const KEYS: u64 = 100_000;
pub const VALUE: usize = 128;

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

/// The number of keys that [`Reader`]s read. They must have been written.
pub const READ_KEYS: u64 = 1_000;

/// A connection that makes linearizable reads instead of puts.
#[derive(Clone)]
pub struct Reader<C>(pub C);

/// A seeded generator.
pub struct Dice(sim::rng::Draw);

impl Dice {
    pub fn new(seed: u64) -> Self {
        Self(sim::rng::Draw::new(seed))
    }

    pub fn below(&mut self, n: u64) -> u64 {
        self.0.number() % n
    }
}

/// Returns connections to the leader.
pub async fn connect_to_leader<D: Connection>(
    addresses: &[String],
    connection: impl Fn(Channel) -> D,
) -> Vec<D> {
    for _ in 0..200 {
        for address in addresses {
            let Ok(channel) = endpoint(address).connect().await else { continue };
            if connection(channel).leads().await {
                let mut connections = Vec::new();
                for _ in 0..CONNECTIONS {
                    connections.push(connection(
                        endpoint(address).connect().await.expect("it just answered"),
                    ));
                }
                return connections;
            }
        }
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    panic!("{addresses:?} found no leader in twenty seconds");
}

/// Returns the median, or 0 if there are no values.
pub fn median(values: impl Iterator<Item = f64>) -> f64 {
    let mut values: Vec<f64> = values.collect();
    values.sort_by(f64::total_cmp);
    values.get(values.len() / 2).copied().unwrap_or_default()
}

/// The measurements of one system with one number of clients.
#[derive(Default)]
pub struct Point {
    pub micros: Vec<u64>,
    /// The calls per second of each turn.
    rates: Vec<f64>,
    processor: ProcessorTime,
}

impl Point {
    /// Creates the measurements of a single turn.
    pub fn of(micros: Vec<u64>, took: Duration) -> Point {
        #[allow(clippy::cast_precision_loss)]
        let rates = vec![micros.len() as f64 / took.as_secs_f64()];
        Point { micros, rates, processor: ProcessorTime::default() }
    }

    /// Returns the columns with the processor time per call.
    pub fn costs(&self) -> String {
        self.processor.columns(self.micros.len())
    }

    /// Returns the median rate of the turns.
    pub fn rate(&self) -> f64 {
        median(self.rates.iter().copied())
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

/// The results of one turn.
#[derive(Debug, Clone, Copy, Default)]
pub struct Turn {
    pub per_second: f64,
    /// The latencies, in milliseconds.
    pub p50: f64,
    pub p99: f64,
    /// The number of transactions per second that started again.
    pub conflicts: f64,
}

impl Turn {
    /// Calculates the results from latencies in microseconds.
    pub fn measured(micros: Vec<u64>, took: Duration, conflicts: u64) -> Turn {
        let point = Point::of(micros, took);
        #[allow(clippy::cast_precision_loss)]
        let conflicts = conflicts as f64 / took.as_secs_f64();
        let (p50, p99) = (point.quantile(50), point.quantile(99));
        Turn { per_second: point.rate(), p50, p99, conflicts }
    }

    pub fn median(turns: &[Turn]) -> Turn {
        let median = |of: fn(&Turn) -> f64| median(turns.iter().map(of));
        Turn {
            per_second: median(|turn| turn.per_second),
            p50: median(|turn| turn.p50),
            p99: median(|turn| turn.p99),
            conflicts: median(|turn| turn.conflicts),
        }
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
    let (began, before) = (Instant::now(), ProcessorTime::now());
    tokio::time::sleep(TURN).await;
    let took = began.elapsed();
    point.processor += ProcessorTime::now() - before;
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
