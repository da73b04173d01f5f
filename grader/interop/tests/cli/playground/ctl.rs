//! Tests `tinykv ctl` with the real binary.

use interop::wait::block_until;
use standalone::raw::MAX_KEY_LEN;
use tempfile::TempDir;

use super::running::{Playground, free_ports, tinykv};

#[test]
fn each_command_says_what_it_found_or_did() {
    let playground = Playground::start();
    // Raw keys, including bytes that are not valid UTF-8.
    playground.says(&["put", "greeting", "hello"]);
    playground.says(&["put", "\\xff\\x00", "a b"]);
    assert_eq!(playground.says(&["get", "greeting"]), "hello\n");
    assert_eq!(playground.says(&["get", "nobody"]), "(nothing)\n");
    assert_eq!(playground.says(&["scan"]), "greeting = hello\n\\xff\\x00 = a b\n");
    assert_eq!(playground.says(&["scan", "h", "--limit", "1"]), "\\xff\\x00 = a b\n");
    playground.says(&["delete", "greeting"]);
    assert_eq!(playground.says(&["get", "greeting"]), "(nothing)\n");
    // Transactional keys are separate from raw keys, and have versions.
    playground.says(&["txn", "put", "alice", "100"]);
    playground.says(&["txn", "put", "alice", "200"]);
    assert_eq!(playground.says(&["txn", "get", "alice"]), "200\n");
    assert_eq!(playground.says(&["get", "alice"]), "(nothing)\n");
    let versions = playground.says(&["mvcc", "alice"]);
    let lines: Vec<&str> = versions.lines().collect();
    assert!(
        lines.len() == 2 && lines[0].ends_with("= 200") && lines[1].ends_with("= 100"),
        "{versions}"
    );
    assert!(lines[0].contains(" ago), begun at "), "{versions}");
    // Regions.
    playground.wait_for_copies();
    let parts = playground.says(&["split", "bob"]);
    assert!(parts.contains("[start, bob)"), "{parts}");
    block_until("a region that begins at bob", || {
        playground.says(&["region", "bob"]).contains("[bob, ")
    });
    let stores = playground.says(&["store"]);
    assert_eq!(stores.lines().count(), 3, "{stores}");
    let region = playground.says(&["region", "alice"]);
    let id = region.split_whitespace().nth(1).expect("a region has an id").to_owned();
    assert_eq!(playground.says(&["region", &id]).split_whitespace().nth(1), Some(&id[..]));
    // The scheduler may refuse the transfer while it is busy, so repeat it.
    let follower = follower(&region);
    block_until("another leader", || {
        playground.ctl(&["transfer-leader", &id, &follower]);
        playground.says(&["region", &id]).contains(&format!("on store {follower} leads"))
    });
    assert!(playground.says(&["tso"]).contains(" ms since 1970"));
}

#[test]
fn a_key_above_the_limit_is_refused_at_once() {
    let (longest, too_long) = ("k".repeat(MAX_KEY_LEN), "k".repeat(MAX_KEY_LEN + 1));
    let raw = ["split KEY", "get KEY"];
    let mixed = [raw[0], raw[1], "txn begin\ntxn put KEY 1\ntxn commit"];
    for (flags, scripts) in [(&["--memory"][..], &mixed[..]), (&["--memory", "--raw-only"], &raw)] {
        let playground = Playground::start_with(flags);
        playground.wait_for_copies();
        for script in scripts {
            let refused = playground.script(&script.replace("KEY", &too_long));
            let said = String::from_utf8_lossy(&refused.stderr);
            let limit = "the key has 8193 bytes, the limit is 8192: use a shorter key\n";
            assert!(said.ends_with(limit) && !said.contains("gave up"), "{script}: {said}");
            let served = playground.script(&script.replace("KEY", &longest));
            assert!(served.status.success(), "{script}: {served:?}");
        }
        // Both sides of the longest boundary work.
        playground.insist(&["health"]);
        playground.says(&["put", "z", "1"]);
        assert_eq!(playground.says(&["scan"]), "z = 1\n");
    }
}

#[test]
fn a_second_split_says_that_a_region_begins_there() {
    for flags in [&["--memory"][..], &["--memory", "--raw-only"]] {
        let playground = Playground::start_with(flags);
        playground.wait_for_copies();
        // In a script, the second command finds the region from before the split in its map.
        let script = playground.script("split bob\nsplit bob\n");
        assert!(String::from_utf8_lossy(&script.stdout).contains("[bob, "), "{script:?}");
        for again in [script, playground.ctl(&["split", "bob"])] {
            let said = String::from_utf8_lossy(&again.stderr);
            assert!(said.ends_with("at \"bob\": a region already begins there\n"), "{said}");
            assert_eq!(again.status.code(), Some(1));
        }
        assert!(playground.says(&["split", "bob\\x00"]).contains("[bob, bob\\x00)"));
        assert!(playground.says(&["split", "bo"]).contains("[bo, bob)"));
    }
}

/// Returns a store with a peer that is not the leader.
fn follower(region: &str) -> String {
    let (_, peers) = region.split_once("peers ").expect("it has peers");
    let peer = peers.split(", ").find(|peer| !peer.contains("leads")).expect("three peers");
    peer.trim().rsplit(' ').next().expect("it is on a store").to_owned()
}

#[test]
fn a_script_runs_a_transaction_and_ends_at_the_first_error() {
    let playground = Playground::start();
    let done = playground.script(
        "# two accounts\ntxn begin\ntxn put alice 1\ntxn put 'b o b' 2\ntxn get alice\ntxn scan\ntxn commit\ntxn get 'b o b'\n",
    );
    let said = String::from_utf8_lossy(&done.stdout).into_owned();
    assert!(done.status.success(), "{done:?}");
    assert!(
        said.contains("\n1\nalice = 1\nb o b = 2\nstarted at ") && said.ends_with("\n2\n"),
        "{said}"
    );

    // A rollback forgets the transaction's writes.
    let late = playground.script("txn begin\ntxn put alice 3\ntxn rollback\ntxn get alice\n");
    assert!(String::from_utf8_lossy(&late.stdout).ends_with("1 writes discarded\n1\n"), "{late:?}");

    let wrong = playground.script("txn put x 1\nfly away\ntxn put x 2\n");
    let error = String::from_utf8_lossy(&wrong.stderr).into_owned();
    assert!(!wrong.status.success() && error.contains("line 2"), "{wrong:?}");
    assert_eq!(playground.says(&["txn", "get", "x"]), "1\n");

    let open = playground.script("txn begin\ntxn put x 9\n");
    let error = String::from_utf8_lossy(&open.stderr).into_owned();
    assert!(!open.status.success() && error.contains("never committed"), "{open:?}");
}

#[test]
fn an_error_names_the_problem_and_the_next_step() {
    let playground = Playground::start();
    let cases: [(&[&str], &[&str]); 8] = [
        (&["region", "999"], &["999", "`region` alone"]),
        (&["txn", "begin"], &["without a command"]),
        (&["txn", "commit"], &["no transaction", "txn begin"]),
        (&["get", "\\q"], &["\\q", "\\xff"]),
        (&["transfer-leader", "999", "1"], &["999"]),
        (&["kill-store", "999"], &["999", "ctl store"]),
        (&["cut-link", "4", "4"], &["store 4"]),
        (&["fly"], &["fly"]),
    ];
    for (words, parts) in cases {
        let said = playground.complains(words);
        assert!(parts.iter().all(|part| said.contains(part)), "ctl {words:?}: {said}");
    }
    let nobody = tinykv().args(["ctl", "--pd", "127.0.0.1:1", "store"]).output().expect("it runs");
    let said = String::from_utf8_lossy(&nobody.stderr).into_owned();
    assert!(said.contains("127.0.0.1:1") && said.contains("cargo playground"), "{said}");
}

#[test]
fn a_playground_stops_cleanly_and_restarts_with_its_data_and_stores() {
    let data = TempDir::new().expect("there is room");
    let playground = Playground::start_with(&["--data", data.path().to_str().unwrap()]);
    playground.says(&["put", "greeting", "hello"]);
    playground.says(&["txn", "put", "alice", "100"]);
    let added = playground.says(&["add-store"]);
    assert!(added.starts_with("store ") && added.ends_with(" is new\n"), "{added}");
    assert!(playground.interrupt(), "the playground did not end cleanly after ctrl-c");

    let playground = Playground::start_with(&["--data", data.path().to_str().unwrap()]);
    assert_eq!(playground.says(&["get", "greeting"]), "hello\n");
    assert_eq!(playground.says(&["txn", "get", "alice"]), "100\n");
    assert_eq!(playground.says(&["store"]).lines().count(), 4);
}

#[test]
fn stores_die_and_links_break_and_the_data_is_there() {
    let playground = Playground::start();
    playground.wait_for_copies();
    playground.says(&["txn", "put", "alice", "100"]);
    let region = playground.says(&["region", "alice"]);
    let leader = region.split(" leads").next().and_then(|before| before.rsplit(' ').next());
    let leader = leader.expect("the region has a leader").to_owned();
    let other = follower(&region);
    playground.says(&["kill-store", &leader]);
    // The other two stores are a majority.
    assert_eq!(playground.says(&["txn", "get", "alice"]), "100\n");
    playground.says(&["txn", "put", "alice", "200"]);
    let said = playground.complains(&["kill-store", &leader]);
    assert!(said.contains("is not running"), "{said}");
    playground.says(&["start-store", &leader]);
    playground.says(&["cut-link", &leader, &other]);
    assert_eq!(playground.says(&["txn", "get", "alice"]), "200\n");
    playground.says(&["mend-link", &leader, &other]);
    playground.says(&["stop-store", &leader]);
    playground.says(&["txn", "put", "alice", "300"]);
    assert_eq!(playground.says(&["txn", "get", "alice"]), "300\n");
}

#[test]
fn an_order_does_not_reach_another_cluster_than_that_of_pd() {
    let (first, second) = (Playground::start(), Playground::start());
    first.insist(&["health"]);
    let status = ["--status", &first.status];
    let orders = [
        "transfer-leader 2 4",
        "add-peer 2 4",
        "remove-peer 2 4",
        "kill-store 4",
        "stop-store 4",
        "add-store",
        "cut-link 1 4",
    ];
    for order in orders {
        let typed = second.command("ctl").args(status).args(order.split(' ')).output().unwrap();
        for done in [typed, second.script_with(&status, order)] {
            let said = String::from_utf8_lossy(&done.stderr);
            assert!(!done.status.success() && said.contains("do not belong to PD"), "{done:?}");
        }
    }
    assert!(first.insist(&["health"]).starts_with("healthy: stores 3"));

    // Without `--pd`, the status address alone names the playground.
    assert!(tinykv().arg("ctl").args(status).args(["kill-store", "4"]).status().unwrap().success());
    assert!(first.script_with(&status, "start-store 4").status.success());
}

#[test]
fn an_order_for_a_silent_pd_reaches_only_its_own_playground() {
    let playground = Playground::start_with(&["--memory", "--schedulers", "3"]);
    let order = |pd: &str, words: &[&str]| interop::binary::ctl(pd, &playground.status, words);
    let refused = order(&format!("127.0.0.1:{}", free_ports()), &["kill-store", "4"]);
    let said = String::from_utf8_lossy(&refused.stderr);
    assert!(!refused.status.success() && said.contains("do not belong to PD"), "{refused:?}");
    assert!(playground.complains(&["start-store", "4"]).contains("already running"));

    // Without a leader, even the address of a killed member names the playground.
    let members: Vec<&str> = playground.pd.split(',').collect();
    for member in &members[..2] {
        playground.says(&["kill-scheduler", member]);
    }
    let started = order(members[0], &["start-scheduler", members[1]]);
    assert!(started.status.success(), "{started:?}");
}

#[test]
fn a_scan_says_when_more_keys_follow() {
    let playground = Playground::start();
    playground.insist(&["split", "c"]);
    for kind in [&[][..], &["txn"]] {
        for key in ["a", "b", "d"] {
            playground.insist(&[kind, &["put", key, "v"]].concat());
        }
        // With the limit 2, the next key is in another region.
        for (limit, next) in [(0, Some("a")), (1, Some("b")), (2, Some("d")), (3, None), (4, None)]
        {
            let done = playground.ctl(&[kind, &["scan", "--limit", &limit.to_string()]].concat());
            let note = String::from_utf8_lossy(&done.stderr);
            assert!(done.status.success(), "{done:?}");
            assert_eq!(String::from_utf8_lossy(&done.stdout).lines().count(), limit.min(3));
            match next {
                Some(next) => assert!(note.contains(&format!("the next is {next}:")), "{done:?}"),
                None => assert_eq!(note, "", "{kind:?} with the limit {limit}"),
            }
        }
    }
}
