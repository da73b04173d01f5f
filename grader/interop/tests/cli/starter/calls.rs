//! Calls to the servers of a half-written starter. Each is served, or refused with the name of a
//! stage. A server that panics fails the test when it is dropped.

use std::path::Path;
use std::process::Command;

use interop::binary;
use interop::process::{Process, Signal};
use interop::refusal::refusal;
use interop::wait::block_until;
use proto::tikvpb::tikv_client::TikvClient;
use tonic::transport::Endpoint;

use super::has;
use super::solving::said;
use crate::cli::playground::running::Playground;

/// The calls that need stage 4C.
const RECOVERY: [&str; 6] = [
    "kv_scan",
    "kv_batch_rollback",
    "kv_check_txn_status",
    "kv_check_secondary_locks",
    "kv_resolve_lock",
    "kv_cleanup",
];

/// Sends each transactional call to a store. Returns the names of the calls and the answers.
#[allow(clippy::default_trait_access, reason = "each call has its own type of request")]
fn all_calls(playground: &Playground) -> Vec<(&'static str, String)> {
    let stores = playground.says(&["store"]);
    let address = format!("http://{}", stores.split_whitespace().nth(2).expect("an address"));
    tokio::runtime::Runtime::new().unwrap().block_on(async {
        let channel = Endpoint::from_shared(address).unwrap().connect().await.unwrap();
        let mut store = TikvClient::new(channel);
        macro_rules! send {
            ($($call:ident)+) => {
                vec![$({
                    let answer = store.$call(tonic::Request::new(Default::default())).await;
                    (stringify!($call), format!("{:?}", answer.unwrap().into_inner()))
                }),+]
            };
        }
        send!(
            kv_get kv_batch_get kv_scan kv_scan_lock mvcc_get_by_key kv_prewrite kv_commit
            kv_batch_rollback kv_pessimistic_lock kv_pessimistic_rollback kv_txn_heart_beat
            kv_check_txn_status kv_check_secondary_locks kv_resolve_lock kv_cleanup kv_gc
            kv_delete_range unsafe_destroy_range
        )
    })
}

/// After stage 3C, a playground serves raw calls and its dashboard.
pub fn without_project_4(playground: &Playground) {
    for (call, answer) in all_calls(playground) {
        assert!(answer.contains("needs stage 4A,"), "{call}: {answer}");
    }
    for words in [&["txn", "put", "a", "1"][..], &["txn", "get", "a"], &["mvcc", "a"]] {
        has(&playground.complains(words), &["needs stage 4A,"]);
    }
    has(&playground.complains(&["gc", "--life-time", "0"]), &["needs stage 4A,"]);
    playground.says(&["put", "greeting", "hello"]);
    playground.wait_for_copies();
    playground.says(&["split", "m"]);
    assert_eq!(playground.says(&["get", "greeting"]), "hello\n");
    playground.bench(&["raw-a", "--keys", "10", "--count", "10"]);
    let checked = playground.bench(&["read-back", "--count", "10"]);
    assert!(checked["writes"]["read_back"].as_u64() > Some(0), "{checked}");
    let get = |path| format!("GET {path} HTTP/1.1\r\nHost: 127.0.0.1");
    has(&playground.http(&get("/gc")).1, &["\"interval_ms\":0", "needs stages 4A to 4C"]);
    let numbers = get("/dashboard/numbers");
    has(
        &crate::cli::playground::running::http(&playground.store_pages.clone(), &numbers).1,
        &["old_locks"],
    );
}

/// After stage 4B, transactions commit, but nothing resolves a lock.
pub fn without_stage_4c(playground: &Playground) {
    for (call, answer) in all_calls(playground) {
        let is_refused = answer.contains("needs stage 4C,");
        assert_eq!(is_refused, RECOVERY.contains(&call), "{call}: {answer}");
    }
    playground.says(&["txn", "put", "alice", "100"]);
    assert_eq!(playground.says(&["txn", "get", "alice"]), "100\n");
}

/// With all required stages, only the course's own client for several keys is missing.
pub fn without_stage_4d(playground: &Playground) {
    for (call, answer) in all_calls(playground) {
        assert!(!answer.contains("needs stage"), "{call}: {answer}");
    }
    playground.says(&["txn", "put", "alice", "100"]);
    playground.says(&["txn", "put", "alice", "200"]);
    assert_eq!(playground.says(&["mvcc", "alice"]).lines().count(), 2);
    playground.says(&["gc", "--life-time", "0"]);
    block_until("one version", || playground.says(&["mvcc", "alice"]).lines().count() == 1);
    assert_eq!(playground.says(&["txn", "get", "alice"]), "200\n");
    playground.says(&["txn", "delete", "alice"]);
    assert_eq!(playground.says(&["txn", "get", "alice"]), "(nothing)\n");

    let bank = playground.command("bench").arg("bank").output().unwrap();
    for refused in [bank, playground.script("txn begin\n"), playground.ctl(&["txn", "scan"])] {
        assert_eq!(refused.status.code(), Some(1), "{}", said(&refused));
        has(&said(&refused), &["needs stage 4D,", "official clients"]);
    }
}

/// A member without stages 2C and 2X runs beside two members of the reference. It ignores their
/// pre-votes, and stops with the name of the stage when they truncate the log.
pub fn a_member_meets_a_newer_build(older: &Path) {
    let folder = tempfile::tempdir().unwrap();
    // These addresses are used by no other test.
    let peers = "1=127.35.0.1:20160,2=127.35.0.2:20160,3=127.35.0.3:20160";
    let member = |program: &Path, id: &str| {
        let mut command = Command::new(program);
        command.args(["--id", id, "--peers", peers, "--log-entries", "5", "--data"]);
        command.arg(folder.path().join(id)).args(["--log", "replica=debug"]);
        command
    };
    let (newer, client) = (binary::build("raftkv"), binary::build("standalone"));
    let others = ["2", "3"].map(|id| Process::started(&mut member(&newer, id)));
    let mut old = Process::started(&mut member(older, "1"));
    assert_eq!([old.field("pre-vote"), others[0].field("pre-vote")], [Some("off"), Some("on")]);
    block_until("the end of the older member", || {
        // Without 2C, a leader would never truncate. So let the others take over.
        if leader(&others[0]) == Some(1) {
            old.kill();
            block_until("another leader", || leader(&others[0]).is_some_and(|id| id > 1));
            old.start(&mut member(older, "1"));
        }
        let put = ["put", "key", "value", "--pd-addr", "127.35.0.2:20160"];
        Command::new(&client).args(put).output().unwrap();
        old.try_wait().is_some()
    });
    has(&old.said(), &["error: ", "needs stage 2CA,"]);

    // The data of such a group is refused at the start.
    block_until("a truncated log", || {
        let truncated = |line: &str| line.contains(" truncated=") && !line.contains("truncated=5 ");
        others[0].said().lines().any(truncated)
    });
    for mut other in others {
        // A clean shutdown makes the truncation durable.
        other.signal(Signal::TERM);
        other.wait();
    }
    has(&refusal(&mut member(older, "2")), &["needs stage 2CA,"]);
}

/// Returns the leader that a member has last logged.
fn leader(member: &Process) -> Option<u64> {
    member.said().rsplit_once(" leader=")?.1.split(' ').next()?.parse().ok()
}
