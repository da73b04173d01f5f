//! Starts a cluster with many regions: a scheduler and several stores, each as a separate process.
//!
//! [`group`](crate::group) explains how the addresses are chosen. The scheduler has the first one.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use serde_json::Value;
use tempfile::TempDir;

use crate::group::addresses;
use crate::refusal::refusal;
use crate::{binary, picture};

const STATUS_PORT: u16 = 2381;

/// One of the processes, running or not, and the command that starts it.
struct Process {
    binary: PathBuf,
    args: Vec<String>,
    log: PathBuf,
    child: Option<Child>,
    /// The line that the process printed when it last started.
    banner: String,
}

impl Process {
    fn start(&mut self) {
        self.start_with("");
    }

    /// Starts the process with these failpoints. Binaries without failpoints ignore them.
    fn start_with(&mut self, failpoints: &str) {
        let log = File::options().create(true).append(true).open(&self.log);
        let mut child = Command::new(&self.binary)
            .args(&self.args)
            .env("NO_COLOR", "1")
            .env("FAILPOINTS", failpoints)
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .stderr(log.expect("the log file can be created"))
            .spawn()
            .expect("the binary can be started");
        let mut banner = String::new();
        let stdout = child.stdout.take().expect("it is piped");
        BufReader::new(stdout).read_line(&mut banner).expect("the banner is text");
        self.child = Some(child);
        assert!(
            banner.starts_with("ready "),
            "the process ended before it was ready: {}",
            self.said()
        );
        self.banner = banner;
    }

    fn refusal(&self, more: &[&str]) -> String {
        // A flag may be given only once.
        let usual = self.args.chunks(2).filter(|pair| !more.contains(&pair[0].as_str()));
        refusal(Command::new(&self.binary).args(usual.flatten()).args(more))
    }

    fn kill(&mut self) {
        if let Some(mut child) = self.child.take() {
            child.kill().expect("it runs");
            child.wait().expect("it is our child");
        }
    }

    fn said(&self) -> String {
        fs::read_to_string(&self.log).unwrap_or_default()
    }
}

/// The scheduler's status of a store.
#[derive(Debug, Clone)]
pub struct StoreStatus {
    /// The store's id.
    pub id: u64,
    /// The store's address.
    pub address: String,
    /// The number of peers on the store.
    pub regions: u64,
    /// The number of leaders among them.
    pub leaders: u64,
    /// The number of peers whose logs are far behind.
    pub pending: u64,
}

/// The scheduler's status of the whole cluster.
#[derive(Debug, Clone)]
pub struct Status {
    /// The number of regions, including the tail region; 0 until the tail region is split off.
    pub regions: u64,
    /// The number of operators that are running.
    pub operators: u64,
    /// All stores, in the order of their ids.
    pub stores: Vec<StoreStatus>,
}

impl Status {
    /// Returns whether the cluster has regions, each region has a peer on each of `stores` stores,
    /// and no peer or operator is pending. Then any one of three stores may fail.
    ///
    /// Running operators matter: `regions` also counts peers that are not complete yet or have no
    /// vote, and these do not help when a store fails.
    pub fn is_whole(&self, stores: usize) -> bool {
        let settled = |store: &StoreStatus| store.regions == self.regions && store.pending == 0;
        self.regions > 0
            && self.operators == 0
            && self.stores.len() == stores
            && self.stores.iter().all(settled)
    }

    fn of(page: &Value) -> Option<Status> {
        let stores = page["stores"].as_array()?.iter().map(|store| {
            Some(StoreStatus {
                id: store["id"].as_u64()?,
                address: store["address"].as_str()?.to_owned(),
                regions: store["regions"].as_u64()?,
                leaders: store["leaders"].as_u64()?,
                pending: store["pending"].as_u64()?,
            })
        });
        let split_off = page["tail_split_off"].as_bool()?;
        Some(Status {
            regions: if split_off { page["regions"].as_u64()? } else { 0 },
            operators: page["operators"].as_array()?.len() as u64,
            stores: stores.collect::<Option<Vec<_>>>()?,
        })
    }
}

/// A scheduler and several stores, with their data.
pub struct Cluster {
    scheduler: Process,
    stores: Vec<Process>,
    addresses: Vec<String>,
    flags: Vec<String>,
    /// The binary that runs as a store.
    store: PathBuf,
    dir: TempDir,
}

impl Cluster {
    /// Starts a scheduler and `size` stores with empty data directories. `schedule` is the
    /// scheduler's configuration (TOML), `flags` are passed to each store. A cluster has at most
    /// six stores, including those that are added later.
    pub fn start(size: usize, schedule: &str, flags: &[&str]) -> Cluster {
        let store = binary::build_of("multiraft", "multiraft-store");
        Cluster::of(store, size, schedule, flags)
    }

    /// Starts a cluster whose stores have failpoints; see [`Cluster::arm`].
    pub fn with_failpoints(size: usize, schedule: &str, flags: &[&str]) -> Cluster {
        let name = "multiraft-store-failpoints";
        let store = binary::build_with("multiraft", name, &["failpoints"]);
        Cluster::of(store, size, schedule, flags)
    }

    fn of(store: PathBuf, size: usize, schedule: &str, flags: &[&str]) -> Cluster {
        let dir = TempDir::new().expect("a temporary directory can be created");
        let addresses: Vec<String> = addresses(7, 20160);
        let config = dir.path().join("scheduler.toml");
        fs::write(&config, schedule).expect("the configuration can be written");
        let (data, pages) = (dir.path().join("scheduler"), pages(&addresses[0]));
        let args = ["--config", text(&config), "--data", text(&data)];
        let args = [&args[..], &["--addr", &addresses[0], "--status-addr", &pages]].concat();
        let scheduler = Process {
            binary: binary::build_of("multiraft", "multiraft-scheduler"),
            args: args.into_iter().map(str::to_owned).collect(),
            log: dir.path().join("scheduler.log"),
            child: None,
            banner: String::new(),
        };
        let flags = flags.iter().map(|&flag| flag.to_owned()).collect();
        let mut cluster = Cluster { scheduler, stores: Vec::new(), addresses, flags, store, dir };
        cluster.revive_scheduler();
        for _ in 0..size {
            cluster.add();
        }
        cluster
    }

    /// Returns the address for clients, which is the scheduler's.
    pub fn pd(&self) -> &[String] {
        &self.addresses[..1]
    }

    /// Returns a store's address.
    pub fn address(&self, store: usize) -> &str {
        &self.addresses[1 + store]
    }

    /// Starts another store with an empty data directory.
    pub fn add(&mut self) {
        let number = self.stores.len();
        let data = self.disk(number);
        let args = ["--scheduler", &self.pd()[0], "--addr", self.address(number), "--data"];
        let mut args: Vec<String> = args.into_iter().map(str::to_owned).collect();
        args.push(text(&data).to_owned());
        args.extend(self.flags.iter().cloned());
        let log = self.dir.path().join(format!("store-{number}.log"));
        let binary = self.store.clone();
        self.stores.push(Process { binary, args, log, child: None, banner: String::new() });
        self.revive(number);
    }

    /// Kills a store with SIGKILL: no handler runs, nothing is flushed.
    pub fn kill(&mut self, store: usize) {
        self.stores[store].kill();
    }

    /// Restarts a store that is down, with its old data. Returns when the store listens.
    pub fn revive(&mut self, store: usize) {
        self.stores[store].start();
    }

    /// Restarts a store like [`Cluster::revive`], with failpoints in the format of `FAILPOINTS`,
    /// such as `raft_after_save=10*off->return`.
    pub fn arm(&mut self, store: usize, failpoints: &str) {
        self.stores[store].start_with(failpoints);
    }

    /// Returns a store's data directory.
    pub fn disk(&self, store: usize) -> PathBuf {
        self.dir.path().join(format!("store-{store}"))
    }

    /// Returns the scheduler's data directory.
    pub fn scheduler_disk(&self) -> PathBuf {
        self.dir.path().join("scheduler")
    }

    /// Starts a store that must refuse to serve, and returns its error. The flags in `more` replace
    /// the usual ones.
    pub fn refusal(&self, store: usize, more: &[&str]) -> String {
        self.stores[store].refusal(more)
    }

    /// Does the same as [`Cluster::refusal`] for the scheduler.
    pub fn scheduler_refusal(&self, more: &[&str]) -> String {
        self.scheduler.refusal(more)
    }

    /// Returns whether a store's process has ended by itself. If so, the store counts as down.
    pub fn has_ended(&mut self, store: usize) -> bool {
        let child = &mut self.stores[store].child;
        let ended =
            child.as_mut().is_some_and(|c| c.try_wait().expect("it is our child").is_some());
        if ended {
            *child = None;
        }
        ended
    }

    /// Kills the scheduler with SIGKILL.
    pub fn kill_scheduler(&mut self) {
        self.scheduler.kill();
    }

    /// Restarts the scheduler, with its old data. Returns when it listens.
    pub fn revive_scheduler(&mut self) {
        self.scheduler.start();
    }

    /// Returns the process id of a store, or `None` if it is down.
    pub fn process(&self, store: usize) -> Option<u32> {
        Some(self.stores[store].child.as_ref()?.id())
    }

    /// Returns all values of a store's `/metrics` page; see [`metrics`].
    pub fn measured(&self, store: usize) -> Option<BTreeMap<String, f64>> {
        let mut words = self.stores[store].banner.split_whitespace();
        metrics(words.find_map(|word| word.strip_prefix("status-addr="))?)
    }

    /// Returns all values of the scheduler's `/metrics` page.
    pub fn scheduler_measured(&self) -> Option<BTreeMap<String, f64>> {
        metrics(&pages(&self.pd()[0]))
    }

    /// Returns everything that a store has written to standard error, including earlier runs.
    pub fn said(&self, store: usize) -> String {
        self.stores[store].said()
    }

    /// Returns the scheduler's current status, or `None` while it does not answer.
    pub fn status(&self) -> Option<Status> {
        status(&self.pd()[0])
    }
}

/// Returns the current status of the scheduler at this address, or `None` while it does not answer.
pub fn status(scheduler: &str) -> Option<Status> {
    let page = page(&pages(scheduler), "/status").ok()?;
    Status::of(&serde_json::from_str(&page).ok()?)
}

/// Returns all values of a `/metrics` page. The keys are the names with their labels, as on the
/// page: `pd_cluster_status{type="region_count"}`. Returns `None` while the server does not answer.
pub fn metrics(pages: &str) -> Option<BTreeMap<String, f64>> {
    let page = page(pages, "/metrics").ok()?;
    let numbers = page.lines().filter(|line| !line.starts_with('#')).map(|line| {
        let (name, number) = line.rsplit_once(' ')?;
        Some((name.to_owned(), number.parse().ok()?))
    });
    numbers.collect()
}

/// Returns the number of peers and leaders on each store, from the scheduler's metrics. Returns
/// `None` while the scheduler does not answer.
pub fn store_counts(scheduler: &str) -> Option<Vec<picture::StoreCounts>> {
    let metrics = metrics(&pages(scheduler))?;
    let mut stores: BTreeMap<u64, picture::StoreCounts> = BTreeMap::new();
    for (name, number) in metrics {
        let Some(labels) = name.strip_prefix("pd_scheduler_store_status{") else { continue };
        let label =
            |name: &str| labels.split(['"', ',', '}']).skip_while(|part| *part != name).nth(1);
        let store = label("store=")?.parse().ok()?;
        let counts =
            stores.entry(store).or_insert(picture::StoreCounts { store, regions: 0, leaders: 0 });
        // The value is a count of at most a few hundred peers.
        #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss)]
        let count = number as u64;
        match label("type=")? {
            "region_count" => counts.regions = count,
            "leader_count" => counts.leaders = count,
            _ => {}
        }
    }
    Some(stores.into_values().collect())
}

fn text(path: &Path) -> &str {
    path.to_str().expect("the path is valid text")
}

/// Returns the address of the scheduler's status pages.
fn pages(scheduler: &str) -> String {
    let host = scheduler.split(':').next().unwrap_or_default();
    format!("{host}:{STATUS_PORT}")
}

fn page(address: &str, path: &str) -> std::io::Result<String> {
    let mut stream = TcpStream::connect(address)?;
    stream.set_read_timeout(Some(Duration::from_secs(5)))?;
    // With HTTP/1.0, the response ends when the server closes the connection.
    write!(stream, "GET {path} HTTP/1.0\r\n\r\n")?;
    let mut answer = String::new();
    stream.read_to_string(&mut answer)?;
    Ok(answer.split_once("\r\n\r\n").map(|(_, body)| body.to_owned()).unwrap_or_default())
}

impl Drop for Cluster {
    fn drop(&mut self) {
        for process in std::iter::once(&mut self.scheduler).chain(&mut self.stores) {
            if let Some(mut child) = process.child.take() {
                // The process may have ended by itself.
                let _ = child.kill();
                let _ = child.wait();
            }
            let (said, log) = (process.said(), process.log.display());
            if std::thread::panicking() {
                let tail: Vec<&str> = said.lines().rev().take(20).collect();
                eprintln!("{log}, newest line first:\n{}", tail.join("\n"));
            } else {
                assert!(!said.contains("panicked"), "a process panicked, see {log}: {said}");
            }
        }
        if std::thread::panicking() && std::env::var_os("MULTI_CLUSTER_KEEP").is_some() {
            self.dir.disable_cleanup(true);
            eprintln!("kept in {}", self.dir.path().display());
        }
    }
}
