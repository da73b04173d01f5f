//! This release opens the data directories of earlier releases, with all their data.
//! `released/README.md` lists what they contain.

use std::fs::File;
use std::path::Path;

use flate2::read::GzDecoder;
use interop::server::Server;
use interop::wait::until;
use tar::Archive;
use tempfile::TempDir;
use tikv_client::{
    Error, KvPair, RawClient, Result, Snapshot, TransactionClient, TransactionOptions,
};

const FORMAT_1: [&str; 2] = ["b1f549f", "41ba338"];
const FORMAT_2: [&str; 14] = [
    "2695d07", "adadcee1", "fafe28be", "c58a6ad5", "4e092756", "9162040c", "1633b413", "127f1f2b",
    "14b3e0df", "2d283bbc", "49d9c37e", "159ec486", "3113fedf", "9315f637",
];
const FORMAT_3: [&str; 1] = ["86215bb0"];

fn since_format_2() -> impl Iterator<Item = &'static str> {
    FORMAT_2.into_iter().chain(FORMAT_3)
}

fn wrote_long_values(commit: &str) -> bool {
    commit == "41ba338" || FORMAT_3.contains(&commit)
}

fn unpack(name: &str) -> TempDir {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/released").join(name);
    let archive = File::open(&path).unwrap_or_else(|e| panic!("{}: {e}", path.display()));
    let dir = TempDir::new().expect("a temporary directory can be created");
    Archive::new(GzDecoder::new(archive)).unpack(dir.path()).expect("it is an archive");
    dir
}

/// Runs a check, and repeats it while a region has no leader. A cluster is ready before its first
/// elections have ended. Wrong data and all other errors fail at once.
///
/// Each check connects anew, because a client's raw scans never forget that a region had no leader.
async fn check(server: &Server, has_data: impl AsyncFn(&Server) -> Result<()>) {
    let attempt = async || match has_data(server).await {
        Err(Error::LeaderNotFound { .. }) => None,
        result => Some(result),
    };
    until("the regions have leaders", attempt).await.expect("it serves");
}

async fn has_the_raw_keys(server: &Server) -> Result<()> {
    let client = RawClient::new(vec![server.pd_addr.clone()]).await.expect("it connects");
    let range = "fixture/raw/".to_owned().."fixture/raw0".to_owned();
    let found = client.scan(range, 100).await?;
    let mut found: Vec<(String, String)> =
        found.into_iter().map(|KvPair(key, value)| (text(key.into()), text(value))).collect();
    let mut expected: Vec<_> =
        (1..=40).map(|n| (format!("fixture/raw/{n}"), format!("value-{n}"))).collect();
    expected.sort();
    found.sort();
    assert_eq!(found, expected);
    Ok(())
}

fn text(bytes: Vec<u8>) -> String {
    String::from_utf8(bytes).expect("the fixtures are text")
}

async fn snapshot(server: &Server) -> Snapshot {
    let client = TransactionClient::new(vec![&server.pd_addr]).await.expect("it connects");
    let now = client.current_timestamp().await.expect("the scheduler serves");
    client.snapshot(now, TransactionOptions::new_optimistic())
}

async fn has_the_long_raw_value(server: &Server) -> Result<()> {
    let client = RawClient::new(vec![&server.pd_addr]).await.expect("it connects");
    assert_eq!(client.get("longraw".to_owned()).await?, Some(vec![b'y'; 1000]));
    Ok(())
}

async fn has_the_long_values(server: &Server) -> Result<()> {
    has_the_long_raw_value(server).await?;
    let long = snapshot(server).await.get("long".to_owned()).await?;
    assert_eq!(long, Some(vec![b'x'; 1000]));
    Ok(())
}

async fn has_the_accounts(server: &Server) -> Result<()> {
    let mut snapshot = snapshot(server).await;
    for n in 1..=40 {
        let found = snapshot.get(format!("acct{n}")).await?.map(text);
        let expected = match n {
            1 => Some("11".to_owned()),
            40 => None,
            n => Some((10 * n).to_string()),
        };
        assert_eq!(found, expected, "acct{n}");
    }
    Ok(())
}

#[tokio::test]
async fn a_standalone_server_of_b1f549f() {
    let data = unpack("b1f549f/standalone-killed.tar.gz");
    // The first start upgrades the directory, and the second one opens the upgraded directory.
    for _ in 0..2 {
        let server = Server::on(&data);
        check(&server, has_the_raw_keys).await;
        server.kill();
    }
}

#[tokio::test]
async fn clusters_with_one_scheduler() {
    let stopped = FORMAT_1.into_iter().chain(since_format_2()).map(|commit| (commit, "stopped"));
    let killed = FORMAT_1.map(|commit| (commit, "killed"));
    let upgraded = FORMAT_3.map(|commit| (commit, "upgraded"));
    for (commit, end) in stopped.chain(killed).chain(upgraded) {
        println!("the {end} cluster of {commit}");
        let data = unpack(&format!("{commit}/cluster-{end}.tar.gz"));
        for _ in 0..2 {
            let server = Server::cluster_on(&data);
            check(&server, has_the_raw_keys).await;
            check(&server, has_the_accounts).await;
            if wrote_long_values(commit) {
                check(&server, has_the_long_values).await;
            }
            server.kill();
        }
        // Its long values are now in a table that the old release would misread.
        let format = std::fs::read_to_string(data.path().join("store-1/format")).unwrap();
        assert_eq!(format, "store format 3\n");
    }
}

#[tokio::test]
async fn clusters_with_three_schedulers() {
    // The members' addresses are part of the data. The system never picks such low ports itself.
    let flags = ["--schedulers", "3", "--pd-addr", "127.0.0.1:30479"];
    for commit in since_format_2() {
        let data = unpack(&format!("{commit}/cluster-killed.tar.gz"));
        for _ in 0..2 {
            let mut server = Server::cluster_with(&flags, &data);
            server.pd_addr = flags[3].into();
            check(&server, has_the_raw_keys).await;
            check(&server, has_the_accounts).await;
            if wrote_long_values(commit) {
                check(&server, has_the_long_values).await;
            }
            server.kill();
        }
    }
}

#[tokio::test]
async fn clusters_of_raw_keys() {
    for commit in since_format_2() {
        let data = unpack(&format!("{commit}/cluster-raw.tar.gz"));
        for _ in 0..2 {
            let server = Server::cluster_with(&["--raw-only"], &data);
            check(&server, has_the_raw_keys).await;
            if wrote_long_values(commit) {
                check(&server, has_the_long_raw_value).await;
            }
            server.kill();
        }
    }
}
