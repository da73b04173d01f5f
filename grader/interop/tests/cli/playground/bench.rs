//! Tests `tinykv bench` with the real binary. The tests check the counts, not the speed.

use std::process::Stdio;

use interop::wait::block_until;

use super::running::{Playground, tinykv};

fn done(outcome: &serde_json::Value, operation: &str) -> u64 {
    outcome["operations"][operation]["done"].as_u64().unwrap_or(0)
}

#[test]
fn each_workload_matches_its_letter() {
    let playground = Playground::start();
    let expected: [(&str, &[&str]); 6] = [
        ("a", &["read", "update"]),
        ("b", &["read", "update"]),
        ("c", &["read"]),
        ("d", &["read", "insert"]),
        ("e", &["scan", "insert"]),
        ("f", &["read", "read-modify-write"]),
    ];
    for kind in ["raw", "txn"] {
        for (letter, operations) in expected {
            let workload = format!("{kind}-{letter}");
            let flags = ["--count", "40", "--seconds", "60", "--clients", "4", "--keys", "100"];
            let words: Vec<&str> = [&workload[..]].into_iter().chain(flags).collect();
            let outcome = playground.bench(&words);
            assert_eq!(outcome["failed"], 0, "{outcome}");
            let all = outcome["all"]["done"].as_u64().unwrap_or(0);
            assert!((40..45).contains(&all), "{workload}: {outcome}");
            let named: u64 = operations.iter().map(|operation| done(&outcome, operation)).sum();
            assert_eq!(named, all, "{workload}: {outcome}");
            let times = &outcome["all"];
            let (p50, p99) = (times["p50_us"].as_u64(), times["p99_us"].as_u64());
            assert!(p50 > Some(0) && p50 <= p99 && p99 <= times["max_us"].as_u64(), "{outcome}");
        }
    }
}

#[test]
fn a_bank_keeps_its_money_and_a_wrong_sum_ends_it() {
    let playground = Playground::start();
    let flags = ["--count", "60", "--seconds", "60", "--clients", "4", "--keys", "20"];
    for more in [&[][..], &["--one-pc"], &["--two-pc"]] {
        let words: Vec<&str> =
            ["bank"].into_iter().chain(flags).chain(more.iter().copied()).collect();
        let outcome = playground.bench(&words);
        assert_eq!(outcome["failed"], 0, "{outcome}");
        assert!(done(&outcome, "transfer") > 0 && done(&outcome, "sum") > 0, "{outcome}");
    }
    // Take some money away.
    playground.says(&["txn", "put", "bank/0000000003", "0"]);
    let mut bench = tinykv();
    let bench = bench.args(["bench", "--pd", &playground.pd, "bank", "--skip-load"]).args(flags);
    let robbed = bench.output().expect("it runs");
    let said = String::from_utf8_lossy(&robbed.stderr).into_owned();
    assert!(!robbed.status.success() && said.contains("the bank is wrong"), "{robbed:?}");
    // A new bank replaces the wrong one.
    assert_eq!(playground.bench(&[&["bank"][..], &flags].concat())["failed"], 0);
}

#[test]
fn a_bank_touches_only_its_own_accounts() {
    let playground = Playground::start();
    let others =
        ["bank/alice", "bank/1", "bank/account/7", "bank/0000000003/x", "bank/00000000999"];
    for key in others {
        playground.says(&["txn", "put", key, "7"]);
    }
    // The second bank closes the first one's further accounts, or its sum would be wrong.
    for accounts in ["1200", "20"] {
        let flags =
            ["bank", "--count", "60", "--seconds", "60", "--clients", "2", "--keys", accounts];
        let outcome = playground.bench(&flags);
        assert!(done(&outcome, "sum") > 0, "{outcome}");
    }
    for key in others {
        assert_eq!(playground.says(&["txn", "get", key]), "7\n", "{key}");
    }
}

#[test]
fn each_acknowledged_write_is_read_back() {
    let playground = Playground::start();
    // A check must continue in the next region.
    playground.says(&["split", "ack000000020"]);
    let mut keys = 0;
    for _ in 0..2 {
        let flags = ["read-back", "--count", "200", "--seconds", "60", "--clients", "4"];
        let outcome = playground.bench(&flags);
        let inserts = done(&outcome, "insert");
        assert!(inserts > 100 && done(&outcome, "scan") > 0, "{outcome}");
        assert_eq!(outcome["writes"]["acknowledged"], inserts, "{outcome}");
        assert_eq!(outcome["writes"]["read_back"], inserts, "{outcome}");
        keys += inserts;
    }
    let stored = playground.says(&["scan", "ack", "acl", "--limit", "1000"]);
    assert_eq!(stored.lines().count() as u64, keys, "each write of each run has a new key");
}

#[test]
fn a_write_that_disappears_after_its_first_check_ends_the_run() {
    let playground = Playground::start();
    let mut bench = playground.command("bench");
    bench.args(["read-back", "--seconds", "90", "--clients", "2"]);
    let bench = bench.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().expect("it runs");
    // By the time of write 256, the checks have passed the first one several times.
    block_until("256 writes", || playground.says(&["scan", "ack000000100", "acl"]).contains("ack"));
    let first = playground.says(&["scan", "ack", "acl", "--limit", "1"]);
    let key = first.split_whitespace().next().expect("a key");
    playground.says(&["delete", key]);

    let ended = bench.wait_with_output().expect("it ends");
    let said = String::from_utf8_lossy(&ended.stderr);
    let expected = format!("an acknowledged write is lost: the key {key} is missing");
    assert!(!ended.status.success() && said.contains(&expected), "{ended:?}");
}
