//! Each official client follows a change of the cluster that it has not seen.
//!
//! A case has a region with two keys. The client writes and reads them, so it knows the region and
//! its stores. Then the region changes, and the client makes one call. Each client goes through all
//! combinations of a [`Change`] and one of its [`Call`]s, and gets no second attempt.

mod ends;

use std::process::Command;

use futures_util::future::join_all;
use interop::pd::Leader;
use proto::kvrpcpb::{CommitRequest, Mutation, PrewriteRequest};
use tikv_client::{TimestampExt as _, TransactionClient};

use super::caller::{Caller, Program};
use super::still::StillCluster;
use crate::clients::languages::{GoClient, go_calls, java_program, python_program};

#[derive(Debug, Clone, Copy, PartialEq)]
enum Change {
    /// The store that the client asks is removed, so all its copies move to a new store.
    Drain,
    /// Another store leads the region.
    LeaderMoves,
    /// The region splits between the keys.
    Split,
    /// It splits, and another store leads the new region, which has the lower key.
    Both,
    /// The copy that the client asks moves to a new store, which then leads the region.
    CopyMoves,
}

#[derive(Debug, Clone, Copy, PartialEq)]
enum Action {
    Get,
    Scan,
    Reverse,
    Count,
    Put,
    Delete,
}

#[derive(Debug, Clone, Copy, PartialEq)]
enum Keys {
    Raw,
    Transactional,
    /// A client has committed the higher key, and died with its lock on the lower one.
    Locked,
}

type Call = (Action, Keys);

/// The changes of a round happen at the same time, each in its own regions. The drain is first and
/// alone, because it moves every region that exists by then.
const ROUNDS: [&[Change]; 2] =
    [&[Change::Drain], &[Change::LeaderMoves, Change::Split, Change::Both, Change::CopyMoves]];

const RAW_CALLS: &[Call] = &[
    (Action::Get, Keys::Raw),
    (Action::Scan, Keys::Raw),
    (Action::Put, Keys::Raw),
    (Action::Delete, Keys::Raw),
];

const TXN_CALLS: &[Call] = &[
    (Action::Get, Keys::Transactional),
    (Action::Scan, Keys::Transactional),
    (Action::Put, Keys::Transactional),
    (Action::Get, Keys::Locked),
    (Action::Scan, Keys::Locked),
    (Action::Put, Keys::Locked),
];

/// One change and one call, in a region of their own.
struct Case {
    change: Change,
    call: Call,
    /// The start of the region. The keys and the bounds begin with it.
    start: String,
    low: String,
    high: String,
}

impl Case {
    fn new(change: Change, call: Call, start: String) -> Case {
        Case { change, call, low: format!("{start}/1"), high: format!("{start}/8"), start }
    }

    /// Returns the line for a call on this case's kind of keys.
    fn line(&self, name: &str, args: &str) -> String {
        let raw = if self.call.1 == Keys::Raw { "raw-" } else { "" };
        format!("{raw}{name} {args}")
    }

    fn put(&self, value: &str) -> String {
        self.line("put", &format!("{} {} {value}", self.low, self.high))
    }

    /// Returns the line for a call on a range with both keys.
    fn over_both(&self, name: &str) -> String {
        self.line(name, &format!("{} {}/9", self.low, self.start))
    }
}

struct Scene {
    cluster: StillCluster,
    oracle: TransactionClient,
    caller: Caller,
    /// The copy that the client asks first, as an index into [`StillCluster::copies`].
    asked_copy: usize,
}

impl Scene {
    async fn of_rust() -> Scene {
        let cluster = StillCluster::start().await;
        let caller = Caller::Rust(cluster.raw_client().await, cluster.client().await);
        Scene { oracle: cluster.client().await, cluster, caller, asked_copy: 0 }
    }

    async fn of_program(mut command: Command, flags: &[&str]) -> Scene {
        let cluster = StillCluster::start().await;
        let caller = Caller::Program(Program::start(command.args(flags).arg(cluster.pd_addr())));
        Scene { oracle: cluster.client().await, cluster, caller, asked_copy: 0 }
    }

    /// Goes through all combinations with these lists of calls.
    async fn follow_each_change(&mut self, calls: &[&[Call]]) {
        let mut failures = Vec::new();
        for (round, changes) in ROUNDS.into_iter().enumerate() {
            let mut cases = Vec::new();
            for &change in changes {
                for call in calls.concat() {
                    cases.push(Case::new(change, call, format!("{round}{:02}", cases.len())));
                }
            }
            self.prepare(&cases).await;
            self.change(&cases).await;
            for case in &cases {
                if let Err(why) = self.follow(case).await {
                    failures.push(format!("{:?}: {why}", (case.change, case.call)));
                }
            }
        }
        assert!(failures.is_empty(), "{}", failures.join("\n"));
    }

    /// Creates the regions, all with the same leader, and lets the client use them.
    async fn prepare(&mut self, cases: &[Case]) {
        // All regions exist before the client's first call, so a case has only its own change.
        let end = format!("{}~", cases[cases.len() - 1].start);
        let bounds: Vec<&str> =
            cases.iter().map(|case| &case.start[..]).chain([&end[..]]).collect();
        self.cluster.split_at_each(&bounds).await;
        let leader = self.cluster.copies(&end).await[0];
        join_all(cases.iter().map(|case| self.cluster.lead(&case.low, leader))).await;
        for case in cases {
            let (get, scan) = (case.line("get", &case.low), case.over_both("scan"));
            for (line, values) in [(case.put("old"), ""), (get, "old"), (scan, "old old")] {
                self.expect(&line, values).await.expect("the call succeeds before the change");
            }
            if case.call.1 == Keys::Locked {
                self.die_after_the_primary(&case.high, &case.low, "dead").await;
            }
        }
    }

    /// Changes the regions of all cases.
    async fn change(&mut self, cases: &[Case]) {
        let copies = self.cluster.copies(&cases[0].low).await;
        let (leader, asked) = (copies[0], copies[self.asked_copy]);
        self.cluster.add_store().await;
        let cluster = &self.cluster;
        if cases[0].change == Change::Drain {
            cluster.remove_store(asked);
        }
        let change_region = async |case: &Case| match case.change {
            Change::Drain => cluster.wait_until_moved(&case.low, asked).await,
            Change::CopyMoves => cluster.move_copy(&case.low, asked).await,
            Change::LeaderMoves => cluster.lead(&case.low, copies[1]).await,
            Change::Split | Change::Both => {
                cluster.split(&format!("{}/5", case.start)).await;
                cluster.lead(&case.high, leader).await;
                let of_low = if case.change == Change::Split { leader } else { copies[2] };
                cluster.lead(&case.low, of_low).await;
            }
        };
        join_all(cases.iter().map(change_region)).await;
    }

    /// Makes the call of a case, and checks its result.
    async fn follow(&mut self, case: &Case) -> Result<(), String> {
        let (action, keys) = case.call;
        let mut value = if keys == Keys::Locked { "dead" } else { "old" };
        let both = format!("{value} {value}");
        match action {
            Action::Get => {}
            Action::Scan => return self.expect(&case.over_both("scan"), &both).await,
            Action::Reverse => return self.expect(&case.over_both("reverse"), &both).await,
            Action::Count => return self.expect(&case.over_both("count"), "2").await,
            Action::Put => {
                value = "new";
                self.expect(&case.put(value), "").await?;
            }
            Action::Delete => {
                value = "";
                self.expect(&case.over_both("delete"), "").await?;
            }
        }
        self.expect(&case.line("get", &case.low), value).await?;
        self.expect(&case.line("get", &case.high), value).await
    }

    async fn expect(&mut self, line: &str, values: &str) -> Result<(), String> {
        match self.caller.call(line).await {
            Ok(found) if found == values => Ok(()),
            found => Err(format!("`{line}` gives {found:?} instead of {values:?}")),
        }
    }

    /// Writes two keys of one region, but leaves an expired lock on the second one.
    async fn die_after_the_primary(&self, primary: &str, secondary: &str, value: &str) {
        let now = async || self.oracle.current_timestamp().await.unwrap().version();
        let put = |key: &str| Mutation {
            key: key.to_owned().into(),
            value: value.to_owned().into(),
            ..Default::default()
        };
        let start_version = now().await;
        let prewrite = async |(mut store, context): Leader| {
            let request = PrewriteRequest {
                context: Some(context),
                mutations: vec![put(primary), put(secondary)],
                primary_lock: primary.to_owned().into(),
                start_version,
                lock_ttl: 1,
                txn_size: 2,
                ..Default::default()
            };
            let locked = store.kv_prewrite(request).await.unwrap().into_inner();
            (locked.region_error, locked.errors)
        };
        assert_eq!(self.cluster.ask_leader(primary, prewrite).await, []);
        let commit_version = now().await;
        let commit = async |(mut store, context): Leader| {
            let (context, keys) = (Some(context), vec![primary.to_owned().into()]);
            let request = CommitRequest { context, keys, start_version, commit_version };
            let committed = store.kv_commit(request).await.unwrap().into_inner();
            (committed.region_error, committed.error)
        };
        assert_eq!(self.cluster.ask_leader(primary, commit).await, None);
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "takes a minute; see .ci/run clients"]
async fn the_rust_client_follows_each_change() {
    let mut scene = Scene::of_rust().await;
    let own_calls = [(Action::Reverse, Keys::Transactional)];
    scene.follow_each_change(&[RAW_CALLS, TXN_CALLS, &own_calls]).await;
    let reads = [("reverse x/ NONE", "last last"), ("reverse x/ TAIL", "last last")];
    scene.read_to_the_end(&reads).await;
    scene.delete_to_the_end("raw-", None).await;
}

/// `refused` is the range that this version does not cut at the regions' boundaries.
async fn go_follows_each_change(client: GoClient, refused: Option<&str>) {
    let Some(command) = go_calls(client) else { return };
    let mut scene = Scene::of_program(command, &[]).await;
    let own_calls = [
        (Action::Reverse, Keys::Raw),
        (Action::Count, Keys::Raw),
        (Action::Delete, Keys::Transactional),
    ];
    scene.follow_each_change(&[RAW_CALLS, TXN_CALLS, &own_calls]).await;
    let reads = [
        ("raw-scan x/ NONE", "last last"),
        ("raw-reverse x/ TAIL", "last last"),
        ("raw-count x/ NONE", "2"),
        ("raw-count x/ TAIL", "2"),
    ];
    scene.read_to_the_end(&reads).await;
    scene.delete_to_the_end("raw-", refused).await;
    scene.delete_to_the_end("", None).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "downloads the client; see .ci/run clients"]
async fn the_go_client_follows_each_change() {
    go_follows_each_change(GoClient::Later, None).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "downloads the client; see .ci/run clients"]
async fn the_tagged_go_client_follows_each_change() {
    go_follows_each_change(GoClient::Tagged, Some("x/ NONE")).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "downloads the client; see .ci/run clients"]
async fn the_java_client_follows_each_change() {
    let Some(command) = java_program() else { return };
    let mut scene = Scene::of_program(command, &["--calls"]).await;
    scene.follow_each_change(&[RAW_CALLS, TXN_CALLS]).await;
    scene.delete_to_the_end("raw-", None).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "downloads the client; see .ci/run clients"]
async fn the_java_client_follows_each_change_with_follower_reads() {
    let Some(command) = java_program() else { return };
    let scene = Scene::of_program(command, &["--follower-calls"]).await;
    Scene { asked_copy: 1, ..scene }.follow_each_change(&[RAW_CALLS, TXN_CALLS]).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "downloads the client; see .ci/run clients"]
async fn the_official_python_client_follows_each_change() {
    let Some(command) = python_program() else { return };
    let mut scene = Scene::of_program(command, &["--calls", "tikv-client"]).await;
    scene.follow_each_change(&[RAW_CALLS, TXN_CALLS]).await;
    scene.read_to_the_end(&[("raw-scan x/ NONE", "last last")]).await;
    scene.delete_to_the_end("raw-", None).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "downloads the client; see .ci/run clients"]
async fn the_pure_python_client_follows_each_change() {
    let Some(command) = python_program() else { return };
    let mut scene = Scene::of_program(command, &["--calls", "tikv-python"]).await;
    scene.follow_each_change(&[RAW_CALLS]).await;
    scene.delete_to_the_end("raw-", None).await;
}
