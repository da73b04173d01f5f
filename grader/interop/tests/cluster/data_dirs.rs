//! Tests data directories that lack a file, contain a file from another copy, or are used twice.
//!
//! Each server must refuse to start, name the file, and say what to do. Replacing a lost file with
//! an empty one would be worse: a store without its log has forgotten its votes.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::thread;
use std::time::Duration;

use interop::binary;
use interop::cluster::Cluster;
use interop::group::{Group, addresses};
use interop::process::Process;
use interop::refusal::refusal;
use interop::server::Server;
use tempfile::TempDir;

use crate::cluster::tasks::connect;

const TIMEOUT: Duration = Duration::from_secs(30);

/// Checks that a server refuses to start without each of `files`, and does not create the missing
/// file.
fn refuses_without(data: &Path, files: &[&str], parts: &[&str], start: impl Fn() -> String) {
    for file in files {
        let (path, away) = (data.join(file), data.join("away"));
        fs::rename(&path, &away).unwrap_or_else(|e| panic!("{}: {e}", path.display()));
        let said = start();
        let path_text = path.display().to_string();
        for part in parts.iter().copied().chain([&path_text[..], "it is missing"]) {
            assert!(said.contains(part), "without {file}: {part:?} is missing in: {said}");
        }
        assert!(!path.exists(), "{file} was created again");
        fs::rename(&away, &path).expect("its place is empty");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_store_that_has_lost_a_file_does_not_start() {
    let mut cluster = Cluster::start(1, "", &[]);
    let client = connect(cluster.pd(), TIMEOUT).await;
    client.put("before".to_owned(), "1").await.expect("the store serves");
    cluster.kill(0);
    let files = ["store/kv.redb", "store/raft.redb", "store/raft.wal", "store", "identity"];
    let steps = ["start a new store with an empty `data` and another `addr`", "remove-store"];
    let disk = cluster.disk(0);
    refuses_without(&disk, &files, &steps, || cluster.refusal(0, &[]));

    // The first release did not write the file `format`. But the scheduler remembers that the store
    // was in service.
    fs::remove_file(disk.join("format")).expect("a complete start creates the file");
    refuses_without(&disk, &files, &steps, || cluster.refusal(0, &[]));

    cluster.revive(0);
    let client = connect(cluster.pd(), TIMEOUT).await;
    assert_eq!(client.get("before".to_owned()).await.unwrap(), Some(b"1".to_vec()));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_store_with_a_file_from_an_older_copy_does_not_start() {
    let mut cluster = Cluster::start(1, "", &[]);
    connect(cluster.pd(), TIMEOUT).await;
    cluster.kill(0);
    let disk = cluster.disk(0).join("store");
    let files = ["kv.redb", "raft.redb", "raft.wal"];
    let copies = TempDir::new().expect("a temporary directory can be created");
    let copy = |from: &Path, to: &Path| {
        for file in files {
            fs::copy(from.join(file), to.join(file)).expect("there is room for a copy");
        }
    };
    copy(&disk, copies.path());
    cluster.revive(0);
    connect(cluster.pd(), TIMEOUT).await;
    cluster.kill(0);
    for file in files {
        let newer = fs::read(disk.join(file)).expect("the store has it");
        fs::copy(copies.path().join(file), disk.join(file)).expect("there is room for it");
        let said = cluster.refusal(0, &[]);
        assert!(said.contains("copy") && said.contains(file), "an older {file}: {said}");
        fs::write(disk.join(file), newer).expect("there is room for it");
    }
    cluster.revive(0);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_store_with_a_damaged_journal_does_not_start() {
    let mut cluster = Cluster::start(1, "", &[]);
    let client = connect(cluster.pd(), TIMEOUT).await;
    for n in 0..20 {
        client.put(format!("key{n}"), "value").await.expect("the store serves");
    }
    cluster.kill(0);
    let journal = cluster.disk(0).join("store/raft.wal");
    let mut bytes = fs::read(&journal).expect("the store has it");
    let damaged = bytes.windows(5).position(|w| w == b"key10").expect("its entry is there");
    bytes[damaged] ^= 1;
    fs::write(&journal, &bytes).expect("there is room for it");
    let said = cluster.refusal(0, &[]);
    assert!(said.contains("raft.wal: the record at byte "), "{said}");
    assert!(said.contains("start a new store with an empty `data`"), "{said}");

    bytes[damaged] ^= 1;
    fs::write(&journal, &bytes).expect("there is room for it");
    cluster.revive(0);
    let client = connect(cluster.pd(), TIMEOUT).await;
    assert_eq!(client.get("key19".to_owned()).await.unwrap(), Some(b"value".to_vec()));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_second_start_leaves_the_running_servers_alone() {
    let cluster = Cluster::start(1, "", &[]);
    let client = connect(cluster.pd(), TIMEOUT).await;
    let elsewhere = ["--addr", "127.0.0.1:0", "--status-addr", "127.0.0.1:0"];
    for (data, said) in [
        (cluster.disk(0), cluster.refusal(0, &elsewhere)),
        // Even with the same address, the error is about the directory.
        (cluster.disk(0), cluster.refusal(0, &[])),
        (cluster.scheduler_disk(), cluster.scheduler_refusal(&elsewhere)),
        (cluster.scheduler_disk(), cluster.scheduler_refusal(&[])),
    ] {
        let expected = format!("{} is in use by another process", data.display());
        assert!(said.contains(&expected), "{expected}: {said}");
    }
    let status = cluster.status().expect("the scheduler runs");
    assert_eq!(
        status.stores[0].address,
        cluster.address(0),
        "the second start changed the store's address"
    );
    client.put("after".to_owned(), "1").await.expect("the store serves");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_member_of_a_fixed_group_refuses_bad_directories_too() {
    let mut group = Group::start(1, &[]);
    let client = connect(group.addresses(), TIMEOUT).await;
    let start = |data: &Path, address: &str| {
        let peers = format!("1={address}");
        let args = ["--id", "1", "--peers", &peers, "--data"];
        refusal(Command::new(binary::build("raftkv")).args(args).arg(data))
    };
    let (disk, elsewhere) = (group.disk(0), addresses(1, 20160).remove(0));
    let said = start(&disk, &elsewhere);
    assert!(said.contains("in use by another process"), "{said}");
    client.put("after".to_owned(), "1").await.expect("the member serves");
    group.kill(0);
    let files = ["store/kv.redb", "store/raft.redb", "store/raft.wal", "store"];
    refuses_without(&disk, &files, &["must not come back"], || start(&disk, &elsewhere));
}

#[test]
fn a_standalone_server_refuses_bad_directories_too() {
    let data = TempDir::new().expect("a temporary directory can be created");
    let start = |program, package, args: &[&str]| {
        let mut command = Command::new(binary::build_of(package, program));
        command.args(args).args(["--addr", "127.0.0.1:0", "--pd-addr", "127.0.0.1:0", "--data"]);
        refusal(command.arg(data.path()))
    };
    let step = ["restore it from a copy of the whole data directory"];
    Server::on(&data).kill();
    refuses_without(data.path(), &["kv.redb"], &step, || start("standalone", "standalone", &[]));
    Server::playground(Some(&data)).kill();
    refuses_without(&data.path().join("solo"), &["kv.redb"], &step, || {
        start("tinykv", "txn", &["playground", "--stores", "1"])
    });
}

#[test]
fn a_scheduler_that_has_lost_its_database_does_not_begin_another_cluster() {
    let mut cluster = Cluster::start(0, "", &[]);
    cluster.kill_scheduler();
    refuses_without(&cluster.scheduler_disk(), &["scheduler.redb"], &["the newest copy"], || {
        cluster.scheduler_refusal(&[])
    });
    cluster.revive_scheduler();
}

#[test]
fn a_directory_of_a_newer_release_is_refused_by_name() {
    let member = ["--id", "1", "--peers", "1=127.0.0.1:20160"];
    let servers: [(&str, &str, &'static str, &[&str]); 6] = [
        ("standalone", "standalone", "standalone", &[]),
        ("raftkv", "raftkv", "raftkv", &member),
        ("store", "multiraft", "multiraft-store", &[]),
        ("scheduler", "multiraft", "multiraft-scheduler", &[]),
        ("store", "txn", "tinykv", &["store"]),
        ("scheduler", "txn", "tinykv", &["scheduler"]),
    ];
    for (holds, package, program, args) in servers {
        let data = TempDir::new().expect("a temporary directory can be created");
        fs::write(data.path().join("format"), format!("{holds} format 4\n"))
            .expect("the file can be written");
        let mut command = Command::new(binary::build_of(package, program));
        let said = refusal(command.args(args).arg("--data").arg(data.path()));
        let newest = match holds {
            "standalone" => 1,
            "scheduler" => 2,
            _ => 3,
        };
        let expected =
            format!("by format 4, this program reads formats up to {newest}: use a newer");
        assert!(said.contains(&expected), "{program}: {said}");
    }
}

/// Kills a new store during its first start, each time a little later. After each kill, the store
/// must start again.
#[test]
fn a_first_start_that_was_killed_can_be_repeated() {
    let command = |name, data: &Path| {
        let mut command = Command::new(binary::build_of("multiraft", name));
        command.args(["--addr", "127.0.0.1:0", "--status-addr", "127.0.0.1:0", "--data"]);
        command.arg(data);
        command
    };
    for moment in 0.. {
        let dir = TempDir::new().expect("a temporary directory can be created");
        let scheduler =
            Process::started(&mut command("multiraft-scheduler", &dir.path().join("scheduler")));
        let data = dir.path().join("store");
        let (mut store, mut start) = (Process::default(), command("multiraft-store", &data));
        start.args(["--scheduler", scheduler.field("addr").expect("the scheduler serves")]);
        store.spawn(&mut start).expect("it starts");
        thread::sleep(moment * Duration::from_millis(20));
        store.kill();
        let complete = data.join("format").exists();
        assert!(
            store.try_start(&mut start),
            "the store does not start again after a kill at moment {moment}"
        );
        if complete {
            println!("{moment} first starts were cut off");
            return;
        }
    }
}
