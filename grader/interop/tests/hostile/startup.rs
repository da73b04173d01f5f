//! Starts a server with arguments or files that it cannot use. It must report a clear error.

use std::fs;
use std::path::Path;

use interop::server::Server;
use standalone::Error;
use standalone::engine::{
    CF_DEFAULT, CF_WRITE, Direction, Durability, Engine, Options, WriteBatch,
};
use standalone::keys;
use tempfile::TempDir;

use super::lives_on;

/// Checks that the server refuses to start with these arguments: with exit code 1 and one line of
/// error that contains all of `parts`.
fn refuses(args: &[&str], parts: &[&str]) {
    let Err((status, said)) = Server::start(args) else { panic!("{args:?}: the server started") };
    assert_eq!(status.code(), Some(1), "{args:?}: {said}");
    assert!(
        said.starts_with("error: ") && said.trim_end().lines().count() == 1,
        "{args:?}: {said}"
    );
    for part in parts {
        assert!(said.contains(part), "{args:?}: {part:?} is missing in: {said}");
    }
    assert!(!said.contains("panicked"), "{args:?}: {said}");
}

#[test]
fn an_unusable_data_directory_is_refused() {
    let dir = TempDir::new().unwrap();
    let file = dir.path().join("file");
    fs::write(&file, "not a directory").unwrap();
    let text = |path: &Path| path.to_str().unwrap().to_owned();
    refuses(&["--data", &text(&file)], &[&text(&file), "not a directory", "give --data"]);
    let below = text(&file.join("below"));
    refuses(&["--data", &below], &[&below, "cannot be used", "another directory"]);
    // Not even root can write there.
    #[cfg(target_os = "linux")]
    refuses(&["--data", "/proc/tinykv"], &["/proc/tinykv", "cannot be used", "make it writable"]);
    let taken = dir.path().join("taken");
    fs::create_dir_all(taken.join("kv.redb")).unwrap();
    refuses(&["--data", &text(&taken)], &["kv.redb", "cannot be used"]);
    assert_eq!(fs::read_to_string(&file).unwrap(), "not a directory", "the file was changed");
}

/// A power failure during the first start leaves an incomplete `kv.new`. It never held acknowledged
/// data, so the next start creates a new database.
#[tokio::test]
async fn leftovers_of_an_interrupted_first_start() {
    let data = TempDir::new().unwrap();
    fs::write(data.path().join("kv.new"), "half a header").unwrap();
    let server = Server::on(&data);
    lives_on(&server).await;
    assert!(!data.path().join("kv.new").exists(), "kv.new was not removed");
}

#[tokio::test]
async fn a_second_server_on_one_directory() {
    let data = TempDir::new().unwrap();
    let server = Server::on(&data);
    let path = data.path().to_str().unwrap();
    refuses(&["--data", path], &[path, "in use by another process", "another directory"]);
    lives_on(&server).await;
}

#[tokio::test]
async fn unavailable_addresses_are_reported() {
    let server = Server::in_memory();
    for (flag, addr) in [("--addr", &server.addr), ("--pd-addr", &server.pd_addr)] {
        refuses(&[flag, addr], &["cannot listen on", addr, flag, "port 0"]);
    }
    for addr in ["0.0.0.0:0", "127.0.0.1", "127.0.0.1:99999", ""] {
        refuses(&["--addr", addr], &["cannot listen on", addr, "--addr"]);
    }
    lives_on(&server).await;
}

// Damaged database files.

const FILE: &str = "kv.redb";
const ROUNDS: usize = 10;

/// Returns the bytes of a database with ten commits, each with a hundred keys in two column
/// families. If `closed`, the engine was shut down cleanly; otherwise the bytes are as after a
/// kill -9.
fn database(closed: bool) -> Vec<u8> {
    let dir = TempDir::new().unwrap();
    let engine = Engine::open(dir.path(), FILE, &Options::default()).unwrap();
    for round in 0..ROUNDS {
        let mut batch = WriteBatch::new();
        for n in in_round(round) {
            batch.put(CF_DEFAULT, key(n), value(n));
            batch.put(CF_WRITE, key(n), value(n));
        }
        engine.write(&batch, Durability::Immediate).unwrap();
    }
    let read = || fs::read(dir.path().join(FILE)).unwrap();
    if closed {
        drop(engine);
        read()
    } else {
        read()
    }
}

/// Returns the numbers of the keys in one commit. They are spread over the whole tree.
fn in_round(round: usize) -> impl Iterator<Item = usize> {
    (round..1000).step_by(ROUNDS)
}

fn key(n: usize) -> Vec<u8> {
    keys::raw_key(format!("key{n:04}").as_bytes())
}

fn value(n: usize) -> Vec<u8> {
    format!("the value of {n}").into_bytes().repeat(3)
}

/// Opens a database file with these bytes and returns how many of the ten commits it contains.
/// Checks that each of them is complete.
fn commits(bytes: &[u8]) -> Result<usize, Error> {
    let dir = TempDir::new().unwrap();
    fs::write(dir.path().join(FILE), bytes).unwrap();
    let engine = Engine::open(dir.path(), FILE, &Options::default())?;
    let snapshot = engine.snapshot()?;
    let everything = || keys::raw_range(b"", b"");
    let found = snapshot.measure(CF_DEFAULT, everything(), u64::MAX)?.keys;
    let rounds = usize::try_from(found).expect("it is small") / 100;
    for cf in [CF_DEFAULT, CF_WRITE] {
        let mut expected: Vec<usize> = (0..rounds).flat_map(in_round).collect();
        expected.sort_unstable();
        let mut cursor = snapshot.cursor(cf, everything(), Direction::Forward)?;
        for n in expected {
            assert!(cursor.advance()?, "{cf}: key {n} is missing");
            assert_eq!((cursor.key(), cursor.value()), (&key(n)[..], &value(n)[..]), "{cf}");
        }
        assert!(!cursor.advance()?, "{cf}: there are more keys than expected");
    }
    Ok(rounds)
}

/// Applies every kind of damage to the file, at many offsets.
fn damage(healthy: &[u8], mut check: impl FnMut(&str, &[u8])) {
    let len = healthy.len();
    let with = |range: std::ops::Range<usize>, change: fn(u8) -> u8| {
        let mut bytes = healthy.to_vec();
        bytes[range].iter_mut().for_each(|byte| *byte = change(*byte));
        bytes
    };
    // The header is in the first page.
    for at in (0..4096).step_by(31).chain((4096..len).step_by(1511)) {
        check(&format!("byte {at} flipped"), &with(at..at + 1, |byte| byte ^ 0x41));
    }
    for at in (1..len).step_by(50_021) {
        check(&format!("zero from {at}"), &with(at..len, |_| 0));
        check(&format!("zero up to {at}"), &with(0..at, |_| 0));
        check(&format!("a page of ff at {at}"), &with(at..len.min(at + 4096), |_| 0xff));
        check(&format!("cut at {at}"), &healthy[..at]);
    }
    check("empty", b"");
}

/// A damaged database that was shut down cleanly opens with all its data, or is refused as
/// corrupt.
#[test]
fn a_damaged_file_is_read_correctly_or_refused() {
    let healthy = database(true);
    assert_eq!(commits(&healthy).unwrap(), ROUNDS);
    let (mut right, mut refused) = (0, 0);
    damage(&healthy, |what, bytes| match commits(bytes) {
        Ok(commits) => {
            assert_eq!(commits, ROUNDS, "{what}");
            right += 1;
        }
        Err(Error::Corrupt { .. }) => refused += 1,
        Err(error) => panic!("{what}: {error}"),
    });
    assert!(
        right > 0 && refused > 0,
        "some damage must be harmless and some not: {right} opened, {refused} refused"
    );
}

/// After a kill -9, damage in the last commit looks like an incomplete commit. Then the database
/// opens at the commit before it, with all of that commit's data.
#[test]
fn a_damaged_file_after_a_crash_recovers_a_commit_or_is_refused() {
    let healthy = database(false);
    assert_eq!(commits(&healthy).unwrap(), ROUNDS);
    damage(&healthy, |what, bytes| match commits(bytes) {
        Ok(commits) => assert!(commits >= ROUNDS - 1, "{what}: {commits}"),
        Err(Error::Corrupt { .. }) => {}
        Err(error) => panic!("{what}: {error}"),
    });
}

/// The error for a corrupt database names the file and says what to do.
#[test]
fn a_corrupt_database_file() {
    let healthy = database(true);
    let mut no_magic = healthy.clone();
    no_magic[0] ^= 0xff;
    let mut other_values = healthy.clone();
    let is_value = |at: &usize| healthy[*at..].starts_with(b"the value");
    (0..healthy.len()).filter(is_value).for_each(|at| other_values[at] = b'T');
    for bytes in [
        no_magic,
        other_values,
        healthy[..healthy.len() / 2].to_vec(),
        vec![0; healthy.len()],
        b"this is a letter".to_vec(),
        Vec::new(),
    ] {
        let data = TempDir::new().unwrap();
        let file = data.path().join(FILE);
        fs::write(&file, bytes).unwrap();
        let parts = [file.to_str().unwrap(), "is corrupt", "restore it from a copy"];
        refuses(&["--data", data.path().to_str().unwrap()], &parts);
    }
}
