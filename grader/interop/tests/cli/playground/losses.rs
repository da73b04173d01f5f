//! A playground goes on without a store whose folder is lost or corrupt, and says how to replace it.
//!
//! All addresses are fixed, because port 0 would hide that a lost store still has its address.

use std::fs;
use std::net::TcpListener;
use std::os::unix::fs::{FileExt as _, symlink};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::thread::sleep;
use std::time::Duration;

use interop::process::{Process, Signal};
use interop::refusal::refusal;
use interop::wait::block_until;
use tempfile::TempDir;

use super::running::{Playground, free_ports, tinykv};

/// The data directory and the ports of a playground that starts again and again.
struct Home {
    data: TempDir,
    first_port: u32,
}

impl Home {
    fn new() -> Home {
        Home { data: TempDir::new().unwrap(), first_port: free_ports() }
    }

    /// Returns a stopped playground whose three stores have the key `greeting`.
    fn used() -> Home {
        let home = Home::new();
        let playground = home.start(&[]);
        playground.insist(&["put", "greeting", "hello"]);
        playground.insist(&["health"]);
        assert!(playground.interrupt());
        home
    }

    fn address(&self, offset: u32) -> String {
        format!("127.0.0.1:{}", self.first_port + offset)
    }

    fn folder(&self, name: &str) -> PathBuf {
        self.data.path().join(name)
    }

    fn flags(&self) -> Vec<String> {
        let addresses = [("--pd-addr", 0), ("--status-addr", 1), ("--addr", 2)];
        let mut flags = vec!["--data".to_owned(), self.data.path().to_str().unwrap().to_owned()];
        flags.extend(addresses.into_iter().flat_map(|(flag, n)| [flag.into(), self.address(n)]));
        flags
    }

    fn start(&self, more: &[&str]) -> Playground {
        let flags = self.flags();
        let flags = flags.iter().map(String::as_str).chain(more.iter().copied());
        Playground::start_with(&flags.collect::<Vec<_>>())
    }

    fn command(&self) -> Command {
        let mut command = tinykv();
        command.arg("playground").args(self.flags());
        command
    }
}

fn warnings(playground: &Playground) -> Vec<String> {
    let said = playground.server.process().said();
    said.lines().filter(|line| line.starts_with("warning: ")).map(Into::into).collect()
}

#[track_caller]
fn assert_warns(playground: &Playground, id: &str, folder: &Path, cause: &str) {
    let expected =
        format!("warning: store {id} stays down, because its folder {} {cause}", folder.display());
    let warnings = warnings(playground);
    assert!(warnings.iter().any(|warning| warning.starts_with(&expected)), "{warnings:?}");
}

/// Starts a playground that has lost store `id`, and follows its warning word for word.
fn replace(home: &Home, id: &str, folder: &Path, cause: &str) {
    let content = || fs::read_dir(folder).map(Iterator::count).ok();
    let left = content();
    let playground = home.start(&[]);
    assert_warns(&playground, id, folder, cause);
    assert_eq!(warnings(&playground).len(), 1);
    assert_eq!(playground.insist(&["get", "greeting"]), "hello\n");
    playground.insist(&["txn", "put", "alice", "100"]);

    let said = playground.server.process().said();
    let commands = said.lines().filter_map(|line| Some(line.split_once("tinykv ctl ")?.1));
    let commands: Vec<&str> = commands.filter(|words| words.starts_with("--pd")).collect();
    assert_eq!(commands.len(), 2, "{said}");
    for words in commands {
        let done = tinykv().arg("ctl").args(words.split(' ')).output().unwrap();
        assert!(done.status.success(), "{words}: {done:?}");
    }
    playground.insist(&["health"]);
    assert!(playground.interrupt());

    let playground = home.start(&[]);
    assert_eq!(warnings(&playground), [""; 0], "a tombstone gets no warning");
    assert!(playground.insist(&["health"]).contains("copies 3"));
    assert_eq!(playground.insist(&["txn", "get", "alice"]), "100\n");
    assert_eq!(content(), left, "the lost folder stays as it is");
}

#[test]
fn a_deleted_first_store_is_replaced() {
    let home = Home::used();
    fs::remove_dir_all(home.folder("store-1")).unwrap();
    replace(&home, "1", &home.folder("store-1"), "is missing");
}

#[test]
fn an_emptied_middle_store_is_replaced() {
    let home = Home::used();
    fs::remove_dir_all(home.folder("store-2")).unwrap();
    fs::create_dir(home.folder("store-2")).unwrap();
    replace(&home, "4", &home.folder("store-2"), "has lost its files");
}

#[test]
fn a_deleted_last_store_is_replaced_and_counts_for_the_replicas() {
    for members in ["1", "3"] {
        let home = Home::new();
        let playground = home.start(&["--schedulers", members]);
        playground.insist(&["put", "greeting", "hello"]);
        playground.insist(&["health"]);
        assert!(playground.interrupt());
        fs::remove_dir_all(home.folder("store-3")).unwrap();

        // Neither the flag nor the folders show that there was a third store.
        let playground = home.start(&["--stores", "2"]);
        block_until("a lack of the third copy", || {
            String::from_utf8_lossy(&playground.ctl(&["health"]).stdout).contains("only 2 of 3")
        });
        assert!(playground.interrupt());
        replace(&home, "7", &home.folder("store-3"), "is missing");
    }
}

#[test]
fn a_deleted_added_store_is_replaced() {
    let home = Home::used();
    let playground = home.start(&[]);
    let added = playground.insist(&["add-store"]);
    playground.insist(&["health"]);
    assert!(playground.interrupt());
    fs::remove_dir_all(home.folder("store-4")).unwrap();
    replace(&home, added.split(' ').nth(1).unwrap(), &home.folder("store-4"), "is missing");
}

#[test]
fn a_corrupt_store_stays_down_and_is_kept() {
    let home = Home::used();
    let folder = home.folder("store-2");
    for file in ["identity", "format", "store/kv.redb", "store/raft.redb", "store/cluster.json"] {
        let file = folder.join(file);
        let whole = fs::read(&file).unwrap();
        fs::write(&file, "nonsense").unwrap();
        let playground = home.start(&[]);
        assert_warns(&playground, "4", &folder, "is corrupt (");
        assert_eq!(playground.insist(&["get", "greeting"]), "hello\n");
        assert!(playground.complains(&["start-store", "4"]).contains("is corrupt"));
        assert_eq!(fs::read(&file).unwrap(), b"nonsense");

        fs::write(&file, whole).unwrap();
        playground.says(&["start-store", "4"]);
        assert!(playground.interrupt());
    }
}

#[test]
fn a_store_that_meets_damage_while_it_runs_stops_alone() {
    let home = Home::new();
    let playground = home.start(&["--cache-mib", "1"]);
    playground.insist(&["health"]);
    let file = home.folder("store-1/store/kv.redb");
    let value = "v".repeat(4_000);
    let fill: Vec<String> = (0..800).map(|n| format!("put fill{n} {value}\n")).collect();
    block_until("the warning about the damage", || {
        // The cache is smaller than these values, so writing them again reads the file.
        playground.script(&fill.concat());
        let writer = fs::File::options().write(true).open(&file).unwrap();
        let text: String = fs::read(&file).unwrap().iter().map(|&b| char::from(b & 0x7f)).collect();
        for (at, _) in text.match_indices(&value) {
            writer.write_at(b"w", at as u64).unwrap();
        }
        !warnings(&playground).is_empty()
    });
    assert_warns(&playground, "1", &home.folder("store-1"), "is corrupt (");
    assert_eq!(playground.insist(&["get", "fill0"]), value + "\n");
    assert!(playground.interrupt());
}

#[test]
fn a_stopped_store_does_not_start_without_its_folder() {
    let home = Home::new();
    let playground = home.start(&[]);
    playground.says(&["stop-store", "4"]);
    fs::remove_dir_all(home.folder("store-2")).unwrap();
    assert!(playground.complains(&["start-store", "4"]).contains("is missing"));
    assert!(!home.folder("store-2").exists());
}

#[test]
fn one_store_of_three_is_unavailable_and_none_is_an_error() {
    let home = Home::used();
    fs::remove_dir_all(home.folder("store-1")).unwrap();
    fs::remove_dir_all(home.folder("store-3")).unwrap();
    let playground = home.start(&[]);
    assert_warns(&playground, "1", &home.folder("store-1"), "is missing");
    assert_warns(&playground, "7", &home.folder("store-3"), "is missing");
    assert!(playground.complains(&["health"]).contains("unavailable"));
    assert!(playground.interrupt());

    fs::write(home.folder("store-2/identity"), "").unwrap();
    let error = refusal(home.command().args(["--stores", "4"]));
    assert!(error.starts_with("all stores are lost: store 1 "), "{error}");
    assert!(!home.folder("store-4").exists());
}

#[test]
fn other_errors_of_a_store_end_the_start() {
    let home = Home::used();
    let refuses = |expected: &str| {
        let error = refusal(&mut home.command());
        assert!(error.starts_with("the folder store-2: ") && error.contains(expected), "{error}");
    };
    let listener = TcpListener::bind(home.address(3)).unwrap();
    refuses("cannot listen");
    drop(listener);

    let lock = fs::File::open(home.folder("store-2/lock")).unwrap();
    lock.lock().unwrap();
    refuses("in use by another process");
    drop(lock);

    fs::write(home.folder("store-2/format"), "store format 99\n").unwrap();
    refuses("use a newer release");

    let other = Home::used();
    fs::remove_dir_all(home.folder("store-2")).unwrap();
    fs::rename(other.folder("store-2"), home.folder("store-2")).unwrap();
    refuses("belongs to cluster");
}

#[test]
fn a_lost_scheduler_gets_no_new_first_store() {
    let home = Home::used();
    fs::remove_dir_all(home.folder("scheduler")).unwrap();
    fs::remove_dir_all(home.folder("store-1")).unwrap();
    // A new store would begin another cluster, which `recover-scheduler` refuses to overwrite.
    assert!(refusal(&mut home.command()).contains("recover-scheduler"));
    assert!(!home.folder("store-1").exists());
}

#[test]
fn an_interrupted_start_completes_at_the_next_one() {
    // Each of these appears at another step of a first start.
    for path in ["store-1", "store-2/identity", "store-1/format", "store-3/store.new"] {
        let home = Home::new();
        let mut first = Process::default();
        first.spawn(&mut home.command()).unwrap();
        let has_passed = || home.folder(path).exists() || home.folder("store-3/format").exists();
        while !has_passed() && first.try_wait().is_none() {
            sleep(Duration::from_millis(1));
        }
        first.signal(Signal::INT);
        assert!(first.wait().success(), "{}", first.said());

        let playground = home.start(&[]);
        assert_eq!(warnings(&playground), [""; 0], "after {path}");
        assert!(playground.insist(&["health"]).starts_with("healthy: stores 3"));
    }
}

#[test]
fn new_stores_and_an_interrupted_one_start_after_a_lost_one() {
    let home = Home::used();
    fs::remove_dir_all(home.folder("store-1")).unwrap();
    fs::create_dir(home.folder("store-4")).unwrap();
    let playground = home.start(&["--stores", "5"]);
    assert_eq!(warnings(&playground).len(), 1);
    assert_eq!(playground.insist(&["store"]).matches("  Up").count(), 4);
    assert!(home.folder("store-4/identity").exists() && !home.folder("store-1").exists());
}

#[test]
fn a_signal_ends_a_start_that_waits_for_the_scheduler() {
    let home = Home::new();
    assert!(home.start(&["--schedulers", "3"]).interrupt());
    fs::remove_dir_all(home.folder("scheduler-2")).unwrap();
    fs::remove_dir_all(home.folder("scheduler-3")).unwrap();
    for signal in [Signal::INT, Signal::TERM] {
        let mut waiting = Process::default();
        waiting.spawn(&mut home.command()).unwrap();
        block_until("the wait", || waiting.said().contains("waiting for the scheduler"));
        waiting.signal(signal);
        block_until("the end", || waiting.try_wait().is_some_and(|status| status.success()));
    }
}

#[test]
fn an_interrupted_start_in_memory_leaves_nothing_behind() {
    for folder in ["scheduler", "store-1/store", "store-2/format"] {
        let (home, mut process) = (Home::new(), Process::default());
        let mut command = tinykv();
        command.args(["playground", "--memory"]).args(&home.flags()[2..]);
        process.spawn(command.env("TMPDIR", home.data.path())).unwrap();
        let entries = || fs::read_dir(home.data.path()).unwrap().flatten();
        let has_folder = || entries().any(|entry| entry.path().join(folder).exists());
        while !has_folder() && process.try_wait().is_none() {
            sleep(Duration::from_millis(1));
        }
        process.signal(Signal::INT);
        assert!(process.wait().success(), "{}", process.said());
        assert_eq!(entries().count(), 0, "after {folder}");
    }
}

fn copy(from: &Path, to: &Path) {
    assert!(Command::new("cp").arg("-a").args([from, to]).status().unwrap().success());
}

/// Starts a playground, which must have three stores and its key, and warn of nothing.
#[track_caller]
fn assert_whole(home: &Home) {
    let playground = home.start(&[]);
    assert_eq!(playground.insist(&["get", "greeting"]), "hello\n");
    assert!(playground.insist(&["health"]).starts_with("healthy: stores 3"));
    assert_eq!(warnings(&playground), [""; 0]);
    assert!(playground.interrupt());
}

#[test]
fn no_store_starts_while_two_folders_have_the_same_id() {
    let home = Home::used();
    let (first, second) = (home.folder("store-1"), home.folder("store-2"));
    fs::rename(&first, home.folder("lost")).unwrap();
    copy(&second, &first);
    let error = refusal(&mut home.command());
    let both = format!("{} and {} both contain store 4", first.display(), second.display());
    assert!(error.contains(&both) && error.contains("store-1.bak"), "{error}");

    // The copy has not run, so the scheduler still accepts the original.
    fs::rename(&first, home.folder("store-1.bak")).unwrap();
    fs::rename(home.folder("lost"), &first).unwrap();
    assert_whole(&home);
}

#[test]
fn a_backup_that_was_put_back_is_to_be_moved_away() {
    let home = Home::used();
    let (folder, backup) = (home.folder("store-1"), home.folder("store-1.bak"));
    let current = home.folder("current");
    let put_back = || {
        fs::rename(&folder, &current).unwrap();
        fs::rename(&backup, &folder).unwrap();
    };
    let follow = |error: &str| {
        let finding = format!("{} is an older copy", folder.display());
        assert!(error.contains(&finding) && error.contains("Move that folder away"), "{error}");
        assert!(!error.contains("`addr`"), "{error}");
        fs::rename(&folder, &backup).unwrap();
    };
    copy(&folder, &backup);
    let playground = home.start(&[]);
    playground.says(&["stop-store", "1"]);
    put_back();
    follow(&playground.complains(&["start-store", "1"]));
    fs::rename(&current, &folder).unwrap();
    playground.says(&["start-store", "1"]);
    assert!(playground.interrupt());

    put_back();
    follow(&refusal(&mut home.command()));
    let playground = home.start(&[]);
    assert_warns(&playground, "1", &folder, "is missing");
    assert_eq!(playground.insist(&["get", "greeting"]), "hello\n");
}

#[test]
fn a_whole_backup_starts_in_place_of_the_data_directory() {
    let (home, outside) = (Home::used(), TempDir::new().unwrap());
    let backup = outside.path().join("backup");
    copy(home.data.path(), &backup);
    let playground = home.start(&[]);
    playground.insist(&["add-store"]);
    playground.insist(&["put", "greeting", "later"]);
    assert!(playground.interrupt());

    fs::remove_dir_all(home.data.path()).unwrap();
    copy(&backup, home.data.path());
    assert_whole(&home);
}

#[test]
fn a_backup_that_was_copied_over_later_stores_is_refused() {
    let (home, outside) = (Home::used(), TempDir::new().unwrap());
    let backup = outside.path().join("backup");
    copy(home.data.path(), &backup);
    let playground = home.start(&["--stores", "5"]);
    playground.insist(&["put", "greeting", "later"]);
    assert!(playground.interrupt());

    // The scheduler alone may be older than the stores.
    let scheduler = home.folder("scheduler");
    fs::remove_dir_all(&scheduler).unwrap();
    copy(&backup.join("scheduler"), &scheduler);
    let playground = home.start(&[]);
    assert_eq!(playground.insist(&["get", "greeting"]), "later\n");
    assert!(playground.interrupt());

    copy(&backup.join("."), home.data.path());
    let error = refusal(&mut home.command());
    for later in ["store-4", "store-5"].map(|name| home.folder(name)) {
        assert!(error.contains(later.to_str().unwrap()), "{error}");
        fs::remove_dir_all(later).unwrap();
    }
    assert_whole(&home);
}

#[test]
fn a_new_playground_is_ready_when_it_can_lose_a_store() {
    let home = Home::new();
    let playground = home.start(&[]);
    let regions = playground.says(&["region"]);
    let has_copies =
        |line: &str| line.matches(" on store ").count() == 3 && !line.contains("learns");
    assert!(regions.lines().all(has_copies), "{regions}");
    playground.insist(&["put", "greeting", "hello"]);
    assert!(playground.interrupt());
    fs::remove_dir_all(home.folder("store-1")).unwrap();
    assert_eq!(home.start(&[]).insist(&["get", "greeting"]), "hello\n");
}

#[test]
fn a_playground_that_gets_no_copies_starts_with_a_warning() {
    let home = Home::new();
    let playground = home.start(&[]);
    // A store that is leaving gets no new copy.
    playground.insist(&["remove-store", "7"]);
    block_until("a region with two voters", || {
        playground.ctl(&["remove-peer", "2", "7"]);
        !playground.says(&["region", "2"]).contains("on store 7")
    });
    assert!(playground.interrupt());
    let warnings = warnings(&home.start(&[]));
    assert!(warnings.iter().any(|line| line.contains("all its copies")), "{warnings:?}");
}

#[test]
fn backups_and_swapped_folders_start() {
    let home = Home::used();
    for name in ["store-1.bak", "store-256", "store-2027"] {
        copy(&home.folder("store-1"), &home.folder(name));
    }
    for (from, to) in [("store-1", "aside"), ("store-2", "store-1"), ("aside", "store-2")] {
        fs::rename(home.folder(from), home.folder(to)).unwrap();
    }
    assert_whole(&home);

    fs::rename(home.folder("store-3"), home.folder("store-255")).unwrap();
    assert_whole(&home);
    assert!(home.start(&[]).complains(&["add-store"]).contains("store-255 is the last folder"));
}

/// Root may read everything, so a link to itself stands for a missing permission.
#[test]
fn a_folder_that_cannot_be_read_is_not_lost() {
    let home = Home::used();
    let while_unreadable = |name: &str, error: &dyn Fn() -> String| {
        let (path, aside) = (home.folder(name), home.folder("aside"));
        fs::rename(&path, &aside).unwrap();
        symlink(&path, &path).unwrap();
        let (cause, error) = (fs::metadata(&path).unwrap_err().to_string(), error());
        assert!(error.contains("store-2") && error.contains(&cause), "{name}: {error}");
        fs::remove_file(&path).unwrap();
        fs::rename(&aside, &path).unwrap();
    };
    for name in ["store-2", "store-2/identity", "store-2/store"] {
        while_unreadable(name, &|| refusal(&mut home.command()));
    }
    let playground = home.start(&[]);
    playground.says(&["stop-store", "4"]);
    while_unreadable("store-2", &|| playground.complains(&["start-store", "4"]));
    playground.says(&["start-store", "4"]);
    assert_eq!(warnings(&playground), [""; 0]);
}

#[test]
fn the_folders_of_a_removed_store_may_be_copied_or_unreadable() {
    let home = Home::used();
    let playground = home.start(&[]);
    playground.insist(&["add-store"]);
    playground.insist(&["remove-store", "1"]);
    block_until("the tombstone", || playground.insist(&["store"]).contains("Tombstone"));
    assert!(playground.interrupt());
    let removed = home.folder("store-1");
    copy(&removed, &home.folder("store-9"));
    assert_whole(&home);

    fs::remove_dir_all(home.folder("store-9")).unwrap();
    fs::remove_dir_all(&removed).unwrap();
    symlink(&removed, &removed).unwrap();
    assert_whole(&home);
}
