//! Starts a scheduler and several stores of `tinykv` for the benches, each as a separate process.

use std::collections::BTreeMap;
use std::fs;
use std::io::{BufRead as _, BufReader};
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use interop::binary;
use interop::cluster::metrics;
use interop::group::addresses;
use proto::kvrpcpb::{Context, SplitRegionRequest};
use proto::pdpb::pd_client::PdClient;
use proto::pdpb::{GetAllStoresRequest, GetMembersRequest, GetRegionRequest, RequestHeader};
use proto::tikvpb::tikv_client::TikvClient;
use tempfile::TempDir;
use tokio::time::sleep;
use tonic::transport::Channel;

/// The number of checks, a tenth of a second apart, until a change that the cluster makes by itself
/// is overdue.
const LOOKS: usize = 600;

/// The number of connections to a store. All clients share them. Three stores then get about as
/// many connections as the leader of etcd.
const CONNECTIONS: usize = 3;

/// A running server. It is killed when this is dropped.
struct Process {
    command: Command,
    child: Child,
    /// The address of its status pages.
    pages: String,
}

impl Process {
    fn start(mut command: Command) -> Process {
        let (child, pages) = Self::spawn(&mut command);
        Process { command, child, pages }
    }

    /// Starts a server and waits until it is ready.
    fn spawn(command: &mut Command) -> (Child, String) {
        let mut child = command.spawn().expect("it starts");
        let mut banner = String::new();
        let stdout = child.stdout.take().expect("it is piped");
        BufReader::new(stdout).read_line(&mut banner).expect("the banner is text");
        let pages = banner.split_whitespace().find_map(|word| word.strip_prefix("status-addr="));
        (child, pages.expect("the process is ready").to_owned())
    }

    fn kill(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        self.kill();
    }
}

/// The processes, with the scheduler first and then the stores.
pub struct Cluster {
    processes: Vec<Mutex<Process>>,
    pd_addr: String,
    pd: PdClient<Channel>,
    header: RequestHeader,
    stores: usize,
    channels: Mutex<BTreeMap<(String, usize), Channel>>,
    asked: AtomicUsize,
    dir: TempDir,
}

impl Cluster {
    /// Starts a cluster with empty data directories, and waits until each store has a replica of
    /// the data.
    pub async fn start(stores: usize) -> Cluster {
        let dir = TempDir::new().expect("a temporary directory can be created");
        let addresses = addresses(1 + stores, 20460);
        let binary = binary::build_of("txn", "tinykv");
        let replicas = stores.to_string();
        let start = |(n, address): (usize, &String)| {
            let mut command = Command::new(&binary);
            match n {
                0 => command.args(["scheduler", "--max-replicas", &replicas]),
                _ => command.args(["store", "--scheduler", &addresses[0]]),
            };
            command
                .args(["--addr", address, "--status-addr", "127.0.0.1:0", "--log", "error"])
                .arg("--data")
                .arg(dir.path().join(n.to_string()))
                .stdin(Stdio::null())
                .stdout(Stdio::piped());
            Mutex::new(Process::start(command))
        };
        let processes = addresses.iter().enumerate().map(start).collect();
        let url = format!("http://{}", addresses[0]);
        let mut pd = PdClient::new(Channel::from_shared(url).expect("an address").connect_lazy());
        let members = pd.get_members(GetMembersRequest::default()).await;
        let header = members.expect("the scheduler answers").into_inner().header;
        let cluster_id = header.expect("it has a header").cluster_id;
        let header = RequestHeader { cluster_id, ..Default::default() };
        let (channels, asked) = (Mutex::default(), AtomicUsize::new(0));
        let pd_addr = addresses[0].clone();
        let cluster = Cluster { processes, pd_addr, pd, header, stores, channels, asked, dir };
        for _ in 0..LOOKS {
            if cluster.place(b"").await.is_some_and(|(_, _, peers)| peers == stores) {
                return cluster;
            }
            sleep(Duration::from_millis(100)).await;
        }
        panic!("the data did not get {stores} replicas in a minute");
    }

    /// Returns PD's address.
    pub fn pd_addr(&self) -> &str {
        &self.pd_addr
    }

    /// Returns the address of the leader of a raw key's region, the context for requests, and the
    /// number of replicas. The number is 0 while a replica is not complete.
    async fn place(&self, key: &[u8]) -> Option<(String, Context, usize)> {
        let header = Some(self.header);
        let ask =
            GetRegionRequest { header, region_key: key.to_vec().into(), ..Default::default() };
        let found = self.pd.clone().get_region(ask).await.ok()?.into_inner();
        let (region, leader) = (found.region?, found.leader?);
        let ask = GetAllStoresRequest { header: Some(self.header), ..Default::default() };
        let stores = self.pd.clone().get_all_stores(ask).await.ok()?.into_inner().stores;
        let store = stores.into_iter().find(|store| store.id == leader.store_id)?;
        let context = Context {
            region_id: region.id,
            region_epoch: region.region_epoch,
            peer: Some(leader),
            ..Default::default()
        };
        let settled = if found.pending_peers.is_empty() { region.peers.len() } else { 0 };
        Some((store.address, context, settled))
    }

    /// Returns a client for the leader of a raw key's region, and the context for requests. All
    /// clients share a few connections.
    pub async fn leader(&self, key: &[u8]) -> Option<(TikvClient<Channel>, Context)> {
        let (address, context, _) = self.place(key).await?;
        let slot = self.asked.fetch_add(1, Ordering::Relaxed) % CONNECTIONS;
        let endpoint = Channel::from_shared(format!("http://{address}")).ok()?;
        let mut channels = self.channels.lock().unwrap_or_else(PoisonError::into_inner);
        let channel = channels.entry((address, slot)).or_insert_with(|| endpoint.connect_lazy());
        Some((TikvClient::new(channel.clone()), context))
    }

    /// Splits regions at these raw keys, which must be in ascending order.
    pub async fn split(&self, keys: &[Vec<u8>]) {
        // The last part keeps the region's id, so the next batch splits that part.
        for keys in keys.chunks(64) {
            let mut done = false;
            for _ in 0..LOOKS {
                done = self.split_once(keys).await;
                if done {
                    break;
                }
                sleep(Duration::from_millis(100)).await;
            }
            assert!(done, "a split did not succeed in a minute");
        }
    }

    async fn split_once(&self, keys: &[Vec<u8>]) -> bool {
        let Some((mut store, context)) =
            self.leader(&multiraft::raftstore::keys::encode(&keys[0])).await
        else {
            return false;
        };
        let request = SplitRegionRequest {
            context: Some(context),
            split_keys: keys.iter().map(|key| key.clone().into()).collect(),
            ..Default::default()
        };
        let done = store.split_region(request).await;
        done.is_ok_and(|done| done.get_ref().region_error.is_none())
    }

    /// Returns the sum of a metric over all stores.
    pub fn metric(&self, name: &str) -> f64 {
        (0..self.stores).map(|store| metric(&self.store(store).pages, name)).sum()
    }

    /// Stops or continues the stores with the signal `STOP` or `CONT`.
    pub fn signal(&self, name: &str) {
        let ids = (0..self.stores).map(|store| self.process(store).to_string());
        let status = Command::new("kill").args(["-s", name]).args(ids).status();
        assert!(status.is_ok_and(|status| status.success()), "`kill -s {name}` has failed");
    }

    /// Returns the process id of a store.
    pub fn process(&self, store: usize) -> u32 {
        self.store(store).child.id()
    }

    /// Returns the data directory of a store.
    pub fn directory(&self, store: usize) -> PathBuf {
        self.dir.path().join((1 + store).to_string())
    }

    /// Kills a store and starts it again. Returns the time from the start until it is ready.
    pub fn kill_and_restart(&self, store: usize) -> Duration {
        let process = &mut *self.store(store);
        process.kill();
        let began = Instant::now();
        (process.child, process.pages) = Process::spawn(&mut process.command);
        began.elapsed()
    }

    /// Returns the end of a raw key's region.
    pub async fn region_end(&self, key: &[u8]) -> Option<Vec<u8>> {
        let (header, region_key) = (Some(self.header), key.to_vec().into());
        let ask = GetRegionRequest { header, region_key, ..Default::default() };
        Some(self.pd.clone().get_region(ask).await.ok()?.into_inner().region?.end_key.to_vec())
    }

    fn store(&self, store: usize) -> MutexGuard<'_, Process> {
        self.processes[1 + store].lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Returns a value from a `/metrics` page, or 0 if it is missing.
pub fn metric(pages: &str, name: &str) -> f64 {
    metrics(pages).and_then(|all| all.get(name).copied()).unwrap_or(0.)
}

/// Returns the resident memory of a process in bytes, and its CPU time in seconds.
pub fn usage(process: u32) -> Option<(u64, f64)> {
    let status = fs::read_to_string(format!("/proc/{process}/status")).ok()?;
    let kib = status.lines().find_map(|line| line.strip_prefix("VmRSS:"))?;
    let kib: u64 = kib.trim().strip_suffix("kB")?.trim().parse().ok()?;
    let stat = fs::read_to_string(format!("/proc/{process}/stat")).ok()?;
    // The name may contain spaces, so start after it. utime and stime are the 12th and 13th fields
    // from there, in hundredths of a second.
    let fields: Vec<&str> = stat.rsplit_once(')')?.1.split_whitespace().collect();
    let ticks = |at: usize| fields.get(at)?.parse::<u32>().ok().map(f64::from);
    Some((kib << 10, (ticks(11)? + ticks(12)?) / 100.))
}
