//! Runs the official clients of other languages against a cluster, all at the same time, while
//! each store in turn is killed and restarted.
//!
//! `grader/interop/clients/` has one program per language. Each program writes for longer than its
//! client's own timers, which are up to 100 seconds long, and checks every acknowledged value. So
//! this test takes two minutes, and up to two more when it runs for the first time: it downloads
//! the clients, and compiles the Go client.
//!
//! Further tests here need the Go client: its program injects faults of clients and meets
//! refusals, and its kvproto is newer than the Rust client's.
//!
//! `changes` lets each client follow a split, a new leader or a moved copy, and `programs` compares
//! the short programs of the Rust client with a map. `outages` and `scans` check that the Rust and
//! Python clients get a right result or an error.
//!
//! `.ci/run clients` runs the tests. `OFFICIAL_CLIENTS_SECONDS=20` makes them shorter:
//!
//! ```text
//! cargo test -p interop --test main -- official_clients --ignored --nocapture
//! ```

mod caller;
mod changes;
mod outages;
mod programs;
mod refusals;
mod scans;
mod still;

use std::fs;
use std::path::Path;
use std::process::{Child, Command, ExitStatus, Stdio};
use std::time::{Duration, Instant};

use prost_reflect::DescriptorPool;
use tempfile::NamedTempFile;
use tokio::time::{sleep, timeout};

use crate::clients::languages::{LATER_GO, end, go_program, go_says, prepare};
use crate::cluster::txn_cluster::cluster::{Cluster, STORES};

/// The key prefixes of the programs. Python has two clients.
const PREFIXES: [&str; 4] = ["go", "py", "pp", "ja"];

/// The time limit for changes that the cluster makes by itself.
const TIMEOUT: Duration = Duration::from_secs(60);

/// The time that a program may need in addition to the time for which it writes. Clients repeat a
/// call for up to 30 seconds.
const GRACE: Duration = Duration::from_secs(45);

/// A running program.
struct Program {
    name: &'static str,
    child: Child,
    said: NamedTempFile,
}

impl Program {
    fn start(name: &'static str, mut command: Command, seconds: u64, pd: &str) -> Program {
        let said = NamedTempFile::new().expect("the log file can be created");
        let output = said.reopen().expect("the log was just made");
        let child = command
            .args(["--seconds", &seconds.to_string(), pd])
            .stdin(Stdio::null())
            .stdout(output.try_clone().expect("the log is open"))
            .stderr(output)
            .spawn()
            .expect("the program was just built");
        Program { name, child, said }
    }

    /// Waits until the program ends. Returns `None` if it is still running at the deadline.
    async fn ended(&mut self, deadline: Instant) -> Option<ExitStatus> {
        loop {
            let ended = self.child.try_wait().expect("it is our child");
            if ended.is_some() || Instant::now() > deadline {
                return ended;
            }
            sleep(Duration::from_millis(100)).await;
        }
    }

    fn said(&self) -> String {
        end(&fs::read(self.said.path()).expect("the log can be read"))
    }
}

impl Drop for Program {
    fn drop(&mut self) {
        // The program may have ended by itself.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

fn seconds() -> u64 {
    let wanted = std::env::var("OFFICIAL_CLIENTS_SECONDS").ok();
    wanted.map_or(110, |text| text.parse().expect("a number of seconds"))
}

/// Returns whether two keys are in different regions, or `None` if PD does not answer.
async fn are_apart(cluster: &Cluster, one: &str, other: &str) -> Option<bool> {
    let one = cluster.region(one).await?.region?;
    let other = cluster.region(other).await?.region?;
    Some(one.id != other.id)
}

/// Splits between the keys of a program, so that its scans and transactions need several regions.
async fn split(cluster: &Cluster, range: &str) {
    let (first, middle) = (format!("{range}/0"), format!("{range}/5"));
    let splitting = async {
        while are_apart(cluster, &first, &middle).await != Some(true) {
            cluster.split(&middle).await;
            sleep(Duration::from_millis(100)).await;
        }
    };
    timeout(TIMEOUT, splitting).await.unwrap_or_else(|_| panic!("no region begins at {middle}"));
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "takes minutes and downloads the clients; see .ci/run clients"]
async fn official_clients_work_through_a_rolling_restart() {
    let commands = prepare();
    if commands.is_empty() {
        return;
    }
    let mut cluster = Cluster::start().await;
    for prefix in PREFIXES {
        split(&cluster, &format!("{prefix}/raw")).await;
        split(&cluster, &format!("{prefix}/txn")).await;
    }

    let (began, seconds) = (Instant::now(), seconds());
    let start = |(name, command)| Program::start(name, command, seconds, &cluster.pd_addr);
    let mut programs: Vec<Program> = commands.into_iter().map(start).collect();
    // The cluster is healthy during the first and the last part of the programs' run.
    let tenth = Duration::from_secs(seconds) / 10;
    sleep(2 * tenth).await;
    for store in 1..=STORES {
        cluster.kill(store);
        sleep(tenth / 2).await;
        cluster.revive(store);
        sleep(tenth * 3 / 2).await;
    }

    let deadline = began + Duration::from_secs(seconds) + GRACE;
    let mut failures = Vec::new();
    for program in &mut programs {
        let status = program.ended(deadline).await;
        let (name, said) = (program.name, program.said());
        match status {
            Some(status) if status.success() => println!("{name}: {said}"),
            Some(status) => failures.push(format!("{name} ended with {status}:\n{said}")),
            None => failures.push(format!("{name} did not end {GRACE:?} after its time:\n{said}")),
        }
    }
    // Stop the cluster first. Otherwise, its logs would follow the reason, and push it out of the
    // end of the output that a CI service shows.
    drop(cluster);
    assert!(failures.is_empty(), "each store was killed once.\n{}", failures.join("\n"));
}

/// The program loses answers, kills clients that hold locks, and checks the sum of each snapshot.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "takes a minute and downloads the client; see .ci/run clients"]
async fn the_go_client_keeps_its_promises_through_faults_of_clients() {
    let Some(mut command) = go_program() else { return };
    let cluster = Cluster::start().await;
    command.arg("-faults");
    let mut program = Program::start("Go", command, seconds() / 5, &cluster.pd_addr);
    // The program has its own limits, which explain more. This one is for a program that hangs.
    let status = program.ended(Instant::now() + 10 * TIMEOUT).await;
    drop(cluster);
    let said = program.said();
    assert!(status.is_some_and(|status| status.success()), "Go ended with {status:?}:\n{said}");
    println!("Go with faults: {said}");
}

#[test]
#[ignore = "downloads the client; see .ci/run clients"]
fn the_go_programs_pass_go_vet() {
    go_says("go", &["vet", "./..."]);
    go_says("go-calls", &[&["vet"][..], &LATER_GO].concat());
    // The only other file. The whole module would make Go analyse a second client's dependencies.
    go_says("go-calls", &["vet", "tagged.go"]);
}

/// This covers the fields, messages and calls that the Rust client does not know yet.
#[test]
#[ignore = "downloads the client; see .ci/run clients"]
fn our_proto_files_agree_with_those_of_the_go_client() {
    let module = ["list", "-m", "-f", "{{.Dir}}", "github.com/pingcap/kvproto"];
    let Some(kvproto) = go_says("go", &module) else { return };
    let folders = ["proto", "include"].map(|folder| Path::new(&kvproto).join(folder));
    let files = [
        "tikvpb.proto",
        "pdpb.proto",
        "keyspacepb.proto",
        "raft_cmdpb.proto",
        "meta_storagepb.proto",
    ];
    let theirs = protox::compile(files, folders).expect("kvproto is valid");
    let theirs = DescriptorPool::from_file_descriptor_set(theirs).expect("it has been compiled");
    let findings = interop::schema::compare(&interop::ours_for_go(), &theirs, interop::ONLY_OURS);
    assert!(findings.is_empty(), "our .proto files differ:\n{}", findings.join("\n"));
}
