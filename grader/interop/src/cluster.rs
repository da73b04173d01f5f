//! Starts a cluster with many regions: a scheduler and several stores, each as a separate process.
//!
//! [`group`](crate::group) explains how the addresses are chosen. The scheduler has the first one.

use std::collections::BTreeMap;
use std::fs;
use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use serde_json::Value;
use tempfile::TempDir;

use crate::group::addresses;
use crate::process::Process;
use crate::refusal::refusal;
use crate::{binary, picture};

const STATUS_PORT: u16 = 2381;

/// The command line of a server.
#[derive(Clone)]
struct Program {
    binary: PathBuf,
    subcommand: Option<&'static str>,
    /// Flags, each followed by its value.
    flags: Vec<String>,
}

impl Program {
    fn new(binary: PathBuf, subcommand: Option<&'static str>) -> Program {
        Program { binary, subcommand, flags: Vec::new() }
    }

    /// Adds flags at the front. So the test's own flags stay last, where one may lack a value.
    fn with(mut self, flags: &[&str]) -> Program {
        self.flags.splice(..0, flags.iter().map(|&flag| flag.to_owned()));
        self
    }

    /// Returns the command, without failpoints. The flags in `more` replace the usual ones.
    fn command(&self, more: &[&str]) -> Command {
        let usual = self.flags.chunks(2).filter(|pair| !more.contains(&pair[0].as_str()));
        let mut command = Command::new(&self.binary);
        command.args(self.subcommand).args(usual.flatten()).args(more).env("FAILPOINTS", "");
        command
    }
}

/// The scheduler's status of a store.
#[derive(Debug, Clone)]
pub struct StoreStatus {
    pub id: u64,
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

    /// Reads `/status` from the scheduler's status pages at this address.
    fn read(pages: &str) -> Option<Status> {
        let page: Value = serde_json::from_str(&page(pages, "/status").ok()?).ok()?;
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
    scheduler_program: Program,
    /// The part of the command line that all stores share.
    store_program: Program,
    addresses: Vec<String>,
    /// The directory comes last, so that the processes end before their data is deleted.
    dir: TempDir,
}

impl Cluster {
    /// Starts a scheduler and `size` stores with empty data directories. `schedule` is the
    /// scheduler's configuration (TOML), `flags` are passed to each store. A cluster has at most
    /// six stores, including those that are added later.
    pub fn start(size: usize, schedule: &str, flags: &[&str]) -> Cluster {
        let store = binary::build_of("multiraft", "multiraft-store");
        Cluster::multiraft(store, size, schedule, flags)
    }

    /// Starts a cluster whose stores have failpoints; see [`Cluster::arm`].
    pub fn with_failpoints(size: usize, schedule: &str, flags: &[&str]) -> Cluster {
        let name = "multiraft-store-failpoints";
        let store = binary::build_with("multiraft", name, &["failpoints"]);
        Cluster::multiraft(store, size, schedule, flags)
    }

    /// Starts a cluster of `tinykv`, which also serves transactions. Its status pages are on ports
    /// that the system chooses, so [`status`] and [`store_counts`] do not find them.
    pub fn tinykv(size: usize, scheduler_flags: &[&str], store_flags: &[&str]) -> Cluster {
        let dir = TempDir::new().expect("a temporary directory can be created");
        let program = |subcommand, flags| {
            let program = Program::new(binary::build_of("txn", "tinykv"), Some(subcommand));
            program.with(flags).with(&["--status-addr", "127.0.0.1:0"])
        };
        let scheduler = program("scheduler", scheduler_flags);
        Cluster::of(dir, addresses(7, 20260), scheduler, program("store", store_flags), size)
    }

    fn multiraft(store: PathBuf, size: usize, schedule: &str, flags: &[&str]) -> Cluster {
        let dir = TempDir::new().expect("a temporary directory can be created");
        let addresses = addresses(7, 20160);
        let config = dir.path().join("scheduler.toml");
        fs::write(&config, schedule).expect("the configuration can be written");
        let scheduler = Program::new(binary::build_of("multiraft", "multiraft-scheduler"), None)
            .with(&["--config", text(&config), "--status-addr", &pages(&addresses[0])]);
        Cluster::of(dir, addresses, scheduler, Program::new(store, None).with(flags), size)
    }

    fn of(
        dir: TempDir,
        addresses: Vec<String>,
        scheduler: Program,
        store: Program,
        size: usize,
    ) -> Cluster {
        let data = dir.path().join("scheduler");
        let mut cluster = Cluster {
            scheduler: Process::with_log(dir.path().join("scheduler.log")),
            stores: Vec::new(),
            scheduler_program: scheduler.with(&["--addr", &addresses[0], "--data", text(&data)]),
            store_program: store.with(&["--scheduler", &addresses[0]]),
            addresses,
            dir,
        };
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

    /// Returns the address of the running scheduler's status pages.
    pub fn scheduler_pages(&self) -> &str {
        self.scheduler.field("status-addr").expect("the scheduler prints it")
    }

    /// Returns a store's address.
    pub fn address(&self, store: usize) -> &str {
        &self.addresses[1 + store]
    }

    /// Starts another store with an empty data directory.
    pub fn add(&mut self) {
        self.add_with(|command| command);
    }

    /// Adds a store like [`Cluster::add`], with a changed command. A restart uses the usual one.
    pub fn add_with(&mut self, change: impl FnOnce(&mut Command) -> &mut Command) {
        let number = self.stores.len();
        self.stores.push(Process::with_log(self.dir.path().join(format!("store-{number}.log"))));
        let mut command = self.store_command(number, &[]);
        self.stores[number].start(change(&mut command));
    }

    /// Returns a store's process, whether it runs or not.
    pub fn store(&self, store: usize) -> &Process {
        &self.stores[store]
    }

    fn store_command(&self, store: usize, more: &[&str]) -> Command {
        let data = self.disk(store);
        let own = ["--addr", self.address(store), "--data", text(&data)];
        self.store_program.clone().with(&own).command(more)
    }

    /// Kills a store with SIGKILL: no handler runs, nothing is flushed.
    pub fn kill(&mut self, store: usize) {
        self.stores[store].kill();
    }

    /// Restarts a store that is down, with its old data. Returns when the store listens.
    pub fn revive(&mut self, store: usize) {
        self.arm(store, "");
    }

    /// Restarts a store like [`Cluster::revive`], with failpoints in the format of `FAILPOINTS`,
    /// such as `raft_after_save=10*off->return`.
    pub fn arm(&mut self, store: usize, failpoints: &str) {
        let mut command = self.store_command(store, &[]);
        self.stores[store].start(command.env("FAILPOINTS", failpoints));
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
        refusal(&mut self.store_command(store, more))
    }

    /// Does the same as [`Cluster::refusal`] for the scheduler.
    pub fn scheduler_refusal(&self, more: &[&str]) -> String {
        refusal(&mut self.scheduler_program.command(more))
    }

    /// Returns whether a store's process has ended by itself. If so, the store counts as down.
    pub fn has_ended(&mut self, store: usize) -> bool {
        self.stores[store].try_wait().is_some()
    }

    /// Kills the scheduler with SIGKILL.
    pub fn kill_scheduler(&mut self) {
        self.scheduler.kill();
    }

    /// Restarts the scheduler, with its old data. Returns when it listens.
    pub fn revive_scheduler(&mut self) {
        self.scheduler.start(&mut self.scheduler_program.command(&[]));
    }

    /// Returns the process id of a store, or `None` if it is down.
    pub fn process(&self, store: usize) -> Option<u32> {
        self.stores[store].id()
    }

    /// Returns all values of a store's `/metrics` page; see [`metrics`].
    pub fn measured(&self, store: usize) -> Option<BTreeMap<String, f64>> {
        metrics(self.stores[store].field("status-addr")?)
    }

    /// Returns all values of the scheduler's `/metrics` page.
    pub fn scheduler_measured(&self) -> Option<BTreeMap<String, f64>> {
        metrics(self.scheduler.field("status-addr")?)
    }

    /// Returns everything that a store has written to standard error, including earlier runs.
    pub fn said(&self, store: usize) -> String {
        self.stores[store].said()
    }

    /// Works like [`Cluster::said`], for the scheduler.
    pub fn scheduler_said(&self) -> String {
        self.scheduler.said()
    }

    /// Returns the scheduler's current status, or `None` while it does not answer.
    pub fn status(&self) -> Option<Status> {
        Status::read(self.scheduler.field("status-addr")?)
    }
}

/// Returns the current status of the scheduler at this address, or `None` while it does not answer.
pub fn status(scheduler: &str) -> Option<Status> {
    Status::read(&pages(scheduler))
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
        if std::thread::panicking() && std::env::var_os("MULTI_CLUSTER_KEEP").is_some() {
            self.dir.disable_cleanup(true);
            eprintln!("kept in {}", self.dir.path().display());
        }
    }
}
