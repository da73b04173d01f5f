//! A scheduler of three processes: the recipes of `operations.md`, and members that fail.

mod mistakes;
mod names;

use std::fs;
use std::process::{Command, Output};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use interop::group::addresses;
use interop::process::{Process, Signal};
use interop::refusal::refusal;
use interop::wait::block_until;
use tempfile::TempDir;
use tikv_client::{TimestampExt as _, TransactionClient};
use tokio::task::block_in_place;
use tokio::time::sleep;

use crate::cli::playground::running::{Playground, tinykv};
use crate::clients::languages::go_program;

/// Up to four schedulers, and one store.
struct Servers {
    members: Vec<Process>,
    store: Process,
    addresses: Vec<String>,
    dir: TempDir,
    /// The last timestamp that `ctl` has printed.
    latest: u64,
}

impl Servers {
    fn new() -> Servers {
        let members = (0..4).map(|_| Process::default()).collect();
        let (addresses, dir) = (addresses(5, 20360), TempDir::new().expect("there is room"));
        Servers { members, store: Process::default(), addresses, dir, latest: 0 }
    }

    fn list(&self, members: &[usize]) -> String {
        members.iter().map(|&n| &self.addresses[n][..]).collect::<Vec<_>>().join(",")
    }

    fn pages(&self, n: usize) -> String {
        self.addresses[n].replace(":20360", ":20361")
    }

    fn command(&self, n: usize, members: &[usize]) -> Command {
        let mut command = tinykv();
        command.args(["scheduler", "--max-replicas", "1", "--addr", &self.addresses[n]]);
        command.args(["--status-addr", &self.pages(n), "--data"]);
        command.arg(self.dir.path().join(n.to_string()));
        if !members.is_empty() {
            command.args(["--members", &self.list(members)]);
        }
        command
    }

    fn start(&mut self, n: usize, members: &[usize]) {
        let mut command = self.command(n, members);
        self.members[n].start(&mut command);
    }

    fn start_store(&mut self, members: &[usize]) {
        let mut command = tinykv();
        command.args(["store", "--addr", &self.addresses[4], "--scheduler", &self.list(members)]);
        self.store.start(command.arg("--data").arg(self.dir.path().join("store")));
    }

    fn lose_disk(&mut self, n: usize) {
        self.members[n].kill();
        fs::remove_dir_all(self.dir.path().join(n.to_string())).expect("it exists");
    }

    fn ctl(&self, words: &[&str]) -> Output {
        let pages = [0, 1, 2, 3].map(|n| self.pages(n)).join(",");
        interop::binary::ctl(&self.list(&[0, 1, 2, 3]), &pages, words)
    }

    /// Repeats a command until it succeeds, and returns its output.
    fn says(&self, words: &[&str]) -> String {
        let mut said = Vec::new();
        block_until(&format!("a success of {words:?}"), || {
            let output = self.ctl(words);
            said = output.stdout;
            output.status.success()
        });
        String::from_utf8(said).expect("it is text").trim().to_owned()
    }

    fn wait_for(&self, members: &[usize]) {
        block_until("all members", || {
            let said = self.says(&["scheduler"]);
            let is_up = |&n: &usize| said.contains(&format!("{}  Up", self.addresses[n]));
            said.lines().count() == members.len() && members.iter().all(is_up)
        });
    }

    fn leader(&self) -> usize {
        let mut found = None;
        block_until("a leader", || {
            let said = self.says(&["scheduler"]);
            found = self.addresses.iter().position(|a| said.contains(&format!("{a}  Up  leads")));
            found.is_some()
        });
        found.expect("it was just found")
    }

    /// Checks that time goes on, that transactions work, and that the store follows the leader.
    fn expect_service(&mut self) {
        let said = self.says(&["tso"]);
        let now = said.split(' ').next().and_then(|ts| ts.parse().ok()).expect("a timestamp");
        assert!(now > self.latest, "{now} came after {}", self.latest);
        let before = std::mem::replace(&mut self.latest, now);
        if before > 0 {
            assert_eq!(self.says(&["txn", "get", "last"]), before.to_string());
        }
        self.says(&["txn", "put", "last", &now.to_string()]);
    }
}

const ALL: [usize; 3] = [0, 1, 2];

#[test]
fn a_single_scheduler_grows_to_three_and_survives_its_leaders() {
    let mut servers = Servers::new();
    // The first address does not have the data, and the store knows only one address.
    servers.start(2, &[]);
    servers.start_store(&[2]);
    servers.expect_service();
    let format = servers.dir.path().join("2/format");
    assert_eq!(fs::read_to_string(&format).unwrap(), "scheduler format 1\n");
    for n in ALL {
        servers.start(n, &ALL);
    }
    servers.wait_for(&ALL);
    servers.expect_service();
    assert_eq!(fs::read_to_string(&format).unwrap(), "scheduler format 2\n");

    let leader = servers.leader();
    servers.members[leader].kill();
    servers.expect_service();
    block_until("a degraded cluster", || servers.ctl(&["health"]).status.code() == Some(3));
    // Without the flag it is still a member, not a second scheduler.
    servers.start(leader, &[]);
    servers.wait_for(&ALL);

    let leader = servers.leader();
    servers.members[leader].signal(Signal::STOP);
    servers.expect_service();
    // The store needs ids for this.
    block_until("a split", || {
        servers.ctl(&["split", "m"]).status.success() || servers.says(&["region"]).contains("[m")
    });
    servers.members[leader].signal(Signal::CONT);
    servers.expect_service();
    servers.says(&["health"]);
}

#[test]
fn a_lost_member_is_replaced_at_its_own_address_or_at_another() {
    let mut servers = Servers::new();
    for n in ALL {
        servers.start(n, &ALL);
    }
    servers.wait_for(&ALL);
    servers.start_store(&ALL);
    servers.expect_service();

    // This address has founded the group, and must not found another.
    servers.lose_disk(0);
    let promotions =
        |servers: &Servers| servers.members[0].said().matches("members have changed").count();
    let before = promotions(&servers);
    servers.start(0, &ALL);
    block_until("a vote for the new member", || promotions(&servers) > before);
    servers.wait_for(&ALL);

    let refused = servers.ctl(&["remove-scheduler", &servers.addresses[1]]);
    assert!(!refused.status.success(), "a running member was removed");
    servers.members[1].kill();
    servers.says(&["remove-scheduler", &servers.addresses[1]]);
    servers.start(3, &[0, 2, 3]);
    servers.wait_for(&[0, 2, 3]);
    servers.start(1, &ALL);
    assert!(!servers.members[1].wait().success());
    assert!(servers.members[1].said().contains("this member was removed"));

    // Only the two new members are left.
    servers.members[2].kill();
    servers.expect_service();
    let mut moved = tinykv();
    moved.args(["scheduler", "--addr", &servers.addresses[1], "--status-addr", "127.0.0.1:0"]);
    let said = refusal(moved.arg("--data").arg(servers.dir.path().join("2")));
    assert!(said.contains(&format!("belongs to the member at {}", servers.addresses[2])), "{said}");
}

#[test]
fn a_playground_runs_three_schedulers_and_kills_each() {
    let playground = Playground::start_with(&["--memory", "--schedulers", "3"]);
    let succeeds =
        |words: &[&str]| block_until(&words.join(" "), || playground.ctl(words).status.success());
    succeeds(&["health"]);
    for address in playground.pd.split(',') {
        succeeds(&["kill-scheduler", address]);
        succeeds(&["txn", "put", "key", address]);
        assert!(playground.says(&["scheduler"]).contains(&format!("{address}  Down")));
        block_until("the leader's page", || {
            playground.http("GET /status HTTP/1.1").0.contains("200")
        });
        succeeds(&["start-scheduler", address]);
    }
    assert!(playground.interrupt());
}

/// Runs transactions until it is aborted, and records the longest time between two commits.
async fn transact(client: TransactionClient, longest: Arc<AtomicU64>) {
    let (mut last_commit, mut latest) = (Instant::now(), 0);
    loop {
        sleep(Duration::from_millis(10)).await;
        let Ok(mut txn) = client.begin_optimistic().await else { continue };
        let start = txn.start_timestamp().version();
        assert!(start > latest, "the timestamp {start} came after {latest}");
        latest = start;
        txn.put("rust".to_owned(), start.to_string()).await.expect("it is buffered");
        if let Ok(Some(commit)) = txn.commit().await {
            assert!(commit.version() > start, "the commit came before its start {start}");
            latest = commit.version();
            let pause = std::mem::replace(&mut last_commit, Instant::now()).elapsed();
            longest.fetch_max(pause.as_millis().try_into().unwrap_or(u64::MAX), Ordering::Relaxed);
        }
    }
}

/// `cargo test -p interop --test main -- while_schedulers_fail --ignored --nocapture`
#[tokio::test(flavor = "multi_thread")]
#[ignore = "a measurement of more than a minute, which downloads the Go client"]
async fn go_and_rust_clients_go_on_while_schedulers_fail() {
    const OUTAGE: Duration = Duration::from_secs(6);
    let mut servers = Servers::new();
    for n in ALL {
        servers.start(n, &ALL);
    }
    block_in_place(|| {
        servers.wait_for(&ALL);
        servers.start_store(&ALL);
        servers.expect_service();
    });
    for (fault, kills) in [("killed", true), ("paused", false)] {
        let Some(mut command) = go_program() else { return };
        let mut go = Process::default();
        go.spawn(command.args(["--seconds", "40", &servers.list(&ALL)])).expect("it was built");
        let client = TransactionClient::new(servers.addresses[..3].to_vec()).await.unwrap();
        let longest = Arc::new(AtomicU64::new(0));
        let rust = tokio::spawn(transact(client, longest.clone()));
        sleep(OUTAGE / 2).await;
        // Each member fails once, and the leader does so first whenever it has not yet.
        let mut left = ALL.to_vec();
        while !left.is_empty() {
            let leader = block_in_place(|| servers.leader());
            let n = left.remove(left.iter().position(|&n| n == leader).unwrap_or(0));
            servers.members[n].signal(if kills { Signal::KILL } else { Signal::STOP });
            sleep(OUTAGE).await;
            if kills {
                servers.start(n, &ALL);
            } else {
                servers.members[n].signal(Signal::CONT);
            }
            sleep(OUTAGE / 2).await;
            let role = if n == leader { "leader" } else { "follower" };
            let pause = longest.swap(0, Ordering::Relaxed);
            assert!(pause > 0, "the Rust client has not committed since a {role} was {fault}");
            println!("a {role} was {fault}: the Rust client's longest pause was {pause} ms");
        }
        rust.abort();
        assert!(rust.await.is_err_and(|ended| ended.is_cancelled()), "the Rust client has failed");
        let said = block_in_place(|| go.read_line());
        assert!(go.wait().success(), "the Go client has failed: {}", go.said());
        println!("each was {fault}: {}", said.unwrap_or_default());
    }
}
