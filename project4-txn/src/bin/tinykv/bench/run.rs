//! The clients and their statistics.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use hdrhistogram::Histogram;
use parking_lot::Mutex;
use rand::SeedableRng as _;
use rand_chacha::ChaCha8Rng;
use standalone::server::SystemClock;
use tokio::task::JoinSet;
use tokio::time::{Instant, Interval, MissedTickBehavior, interval_at, sleep_until};

use super::read_back::{Summary, Writes};
use super::{Args, DEFAULT_VALUE_BYTES, Workload};
use crate::AnyError;
use crate::client::Client;
use crate::client::transaction::Protocol;

/// The kinds of operations, in the order of the final table.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Kind {
    Read,
    Update,
    Insert,
    Scan,
    ReadModifyWrite,
    Transfer,
    Sum,
}

impl Kind {
    /// All kinds.
    pub const ALL: [Kind; 7] = [
        Kind::Read,
        Kind::Update,
        Kind::Insert,
        Kind::Scan,
        Kind::ReadModifyWrite,
        Kind::Transfer,
        Kind::Sum,
    ];

    /// Returns the name of the kind for the table.
    pub fn name(self) -> &'static str {
        match self {
            Kind::Read => "read",
            Kind::Update => "update",
            Kind::Insert => "insert",
            Kind::Scan => "scan",
            Kind::ReadModifyWrite => "read-modify-write",
            Kind::Transfer => "transfer",
            Kind::Sum => "sum",
        }
    }
}

/// The reason why an operation failed.
pub enum OperationError {
    /// The failure is counted, and the client continues.
    Error(String),
    /// The database has returned wrong data, so the run must end.
    Wrong(String),
}

/// The configuration of a run, and the state that all clients share.
pub struct Load {
    pub(super) client: Arc<Client>,
    pub(super) workload: Workload,
    pub(super) clients: u32,
    pub(super) max_seconds: Option<u64>,
    pub(super) max_operations: Option<u64>,
    pub(super) value_size: u32,
    pub(super) protocol: Protocol,
    pub(super) seed: u64,
    /// The initial number of records.
    pub(super) initial_records: u64,
    /// The current number of records, including inserts that are still running.
    pub(super) current_records: AtomicU64,
    pub(super) conflicts: AtomicU64,
    /// The start of the run, in Unix milliseconds.
    pub(super) began_at_ms: u64,
    /// The writes of `read-back`. The mutex is never held across a wait.
    pub(super) writes: Mutex<Writes>,
    succeeded: AtomicU64,
    failed: AtomicU64,
    stop: AtomicBool,
}

/// The progress of a run.
#[derive(Debug, Clone, Copy)]
pub struct Progress {
    /// The time since the start.
    pub elapsed: Duration,
    /// The number of successful operations.
    pub succeeded: u64,
    /// The number of operations per second since the last report.
    pub per_second: f64,
    /// The number of failed operations.
    pub failed: u64,
}

/// The result of a run.
pub struct Outcome {
    /// The duration of the run.
    pub elapsed: Duration,
    /// The durations of successful operations in microseconds, for each kind that occurred.
    pub latencies: Vec<(Kind, Histogram<u64>)>,
    /// The number of failed operations.
    pub failed: u64,
    /// The text of the first error.
    pub first_error: Option<String>,
    /// The number of transactions that were repeated after a conflict.
    pub conflicts: u64,
    /// The result of `read-back`, or `None` for another workload.
    pub read_back: Option<Summary>,
}

impl Load {
    /// Creates a run from the options.
    pub fn new(client: Arc<Client>, args: &Args) -> Load {
        Load {
            max_seconds: Some(args.seconds),
            max_operations: args.count,
            value_size: args.value_size,
            protocol: args.protocol(),
            seed: args.seed,
            initial_records: args.records(),
            current_records: AtomicU64::new(args.records()),
            ..Load::endless(client, args.workload, args.clients)
        }
    }

    /// Creates a run that continues until [`end`](Self::end).
    pub fn endless(client: Arc<Client>, workload: Workload, clients: u32) -> Load {
        let records = workload.records(None);
        Load {
            client,
            workload,
            clients,
            max_seconds: None,
            max_operations: None,
            value_size: DEFAULT_VALUE_BYTES,
            protocol: Protocol::TwoPhases,
            seed: 1,
            initial_records: records,
            current_records: AtomicU64::new(records),
            conflicts: AtomicU64::new(0),
            began_at_ms: SystemClock.unix_millis(),
            writes: Mutex::default(),
            succeeded: AtomicU64::new(0),
            failed: AtomicU64::new(0),
            stop: AtomicBool::new(false),
        }
    }

    /// Stops the clients after their current operations.
    pub fn end(&self) {
        self.stop.store(true, Ordering::Relaxed);
    }

    fn is_over(&self) -> bool {
        let enough = self
            .max_operations
            .is_some_and(|count| self.succeeded.load(Ordering::Relaxed) >= count);
        enough || self.stop.load(Ordering::Relaxed)
    }

    /// Returns the random generator of one client.
    pub(super) fn rng(&self, client: u32) -> ChaCha8Rng {
        let mut rng = ChaCha8Rng::seed_from_u64(self.seed);
        rng.set_stream(client.into());
        rng
    }
}

/// A timer that reports the progress every second.
pub(super) struct Seconds {
    ticks: Interval,
    began: Instant,
    /// The time of the last report, and the number of successful operations at that time.
    last_report: (Instant, u64),
}

impl Seconds {
    pub(super) fn begin() -> Seconds {
        let (began, second) = (Instant::now(), Duration::from_secs(1));
        let mut ticks = interval_at(began + second, second);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        Seconds { ticks, began, last_report: (began, 0) }
    }

    /// Waits for the next report.
    pub(super) async fn next(&mut self) {
        self.ticks.tick().await;
    }

    /// Creates a report from the current numbers of successful and failed operations.
    pub(super) fn look(&mut self, done: u64, failed: u64) -> Progress {
        let now = Instant::now();
        #[expect(clippy::cast_precision_loss)] // far below 2^52 operations per second
        let per_second =
            (done - self.last_report.1) as f64 / (now - self.last_report.0).as_secs_f64();
        self.last_report = (now, done);
        Progress { elapsed: now - self.began, succeeded: done, per_second, failed }
    }
}

/// The statistics of one client.
struct Tally {
    latencies: Vec<Option<Histogram<u64>>>,
    first_error: Option<String>,
    wrong_result: Option<String>,
}

/// Runs the clients until the time or the number of operations is reached, and reports the progress
/// every second.
///
/// # Errors
/// The database has returned wrong data, or no operation succeeded.
pub async fn run(load: &Arc<Load>, tell: impl Fn(Progress)) -> Result<Outcome, AnyError> {
    let began = Instant::now();
    let mut clients = JoinSet::new();
    for n in 0..load.clients {
        clients.spawn(work(load.clone(), n));
    }
    let mut tallies = Vec::new();
    let mut seconds = Seconds::begin();
    let end = load.max_seconds.map(|seconds| began + Duration::from_secs(seconds));
    loop {
        let over = async {
            match end {
                Some(end) if !load.stop.load(Ordering::Relaxed) => sleep_until(end).await,
                _ => std::future::pending().await,
            }
        };
        tokio::select! {
            tally = clients.join_next() => match tally {
                Some(tally) => tallies.push(tally?),
                None => break,
            },
            () = over => load.stop.store(true, Ordering::Relaxed),
            () = seconds.next() => {
                let failed = load.failed.load(Ordering::Relaxed);
                tell(seconds.look(load.succeeded.load(Ordering::Relaxed), failed));
            }
        }
    }
    let elapsed = began.elapsed();
    let mut outcome = gather(load, tallies, elapsed)?;
    if load.workload == Workload::ReadBack {
        load.last_round().await?;
        outcome.read_back = Some(load.summary());
    }
    Ok(outcome)
}

fn gather(load: &Load, tallies: Vec<Tally>, elapsed: Duration) -> Result<Outcome, AnyError> {
    let (mut times, mut first_error) = (Vec::new(), None);
    for tally in &tallies {
        if let Some(wrong) = &tally.wrong_result {
            return Err(wrong.clone().into());
        }
        first_error = first_error.or_else(|| tally.first_error.clone());
    }
    for (n, kind) in Kind::ALL.into_iter().enumerate() {
        let mut all: Option<Histogram<u64>> = None;
        for one in tallies.iter().filter_map(|tally| tally.latencies[n].as_ref()) {
            match &mut all {
                None => all = Some(one.clone()),
                Some(all) => all.add(one)?,
            }
        }
        times.extend(all.map(|all| (kind, all)));
    }
    if times.is_empty() {
        let why = first_error.unwrap_or_else(|| "the time was too short".into());
        return Err(format!("no operation succeeded: {why}").into());
    }
    let failed = load.failed.load(Ordering::Relaxed);
    let conflicts = load.conflicts.load(Ordering::Relaxed);
    Ok(Outcome { elapsed, latencies: times, failed, first_error, conflicts, read_back: None })
}

/// Runs one client, which executes one operation after the other.
async fn work(load: Arc<Load>, n: u32) -> Tally {
    let mut rng = load.rng(n);
    let mut tally =
        Tally { latencies: vec![None; Kind::ALL.len()], first_error: None, wrong_result: None };
    while !load.is_over() {
        let began = Instant::now();
        match load.operation(n, &mut rng).await {
            Ok(kind) => {
                let micros = u64::try_from(began.elapsed().as_micros()).unwrap_or(u64::MAX);
                // Three significant digits, from one microsecond up. The histogram resizes itself,
                // so this cannot fail.
                let times = tally.latencies[kind as usize].get_or_insert_with(three_digits);
                let _ = times.record(micros.max(1));
                load.succeeded.fetch_add(1, Ordering::Relaxed);
            }
            Err(OperationError::Error(why)) => {
                load.failed.fetch_add(1, Ordering::Relaxed);
                tally.first_error.get_or_insert(why);
            }
            Err(OperationError::Wrong(what)) => {
                load.stop.store(true, Ordering::Relaxed);
                tally.wrong_result = Some(what);
            }
        }
    }
    load.end_wait(n);
    tally
}

fn three_digits() -> Histogram<u64> {
    Histogram::new(3).expect("3 is between 0 and 5")
}
