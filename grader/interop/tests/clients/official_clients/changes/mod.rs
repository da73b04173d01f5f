//! Each official client follows a change of the cluster that it has not seen.
//!
//! A case has a region with two keys. The client writes and reads them, so it knows the region and
//! its leader. Then the region changes, and the client makes one call. Each client goes through all
//! combinations of a [`Change`] and a [`Call`], and gets no second attempt.

mod caller;

use std::process::Command;

use proto::kvrpcpb::{CommitRequest, Mutation, PrewriteRequest};
use tikv_client::{TimestampExt as _, TransactionClient};

use super::still::StillCluster;
use crate::clients::languages::{go_program, java_program, python_program};
use caller::{Caller, Program};

#[derive(Debug, Clone, Copy, PartialEq)]
enum Change {
    /// Another store leads the region.
    Move,
    /// The region splits between the keys.
    Split,
    /// It splits, and another store leads the new region, which has the lower key.
    Both,
}

#[derive(Debug, Clone, Copy, PartialEq)]
enum Action {
    Get,
    Scan,
    Put,
}

#[derive(Debug, Clone, Copy, PartialEq)]
enum Keys {
    Raw,
    Transactional,
    /// A client has committed the higher key, and died with its lock on the lower one.
    Locked,
}

type Call = (Action, Keys);

const CHANGES: [Change; 3] = [Change::Move, Change::Split, Change::Both];
const ALL_KEYS: &[Keys] = &[Keys::Raw, Keys::Transactional, Keys::Locked];

/// A combination that a client cannot follow. "Faults of the clients" in `docs/src/clients.md` says
/// why. The test fails if it succeeds.
type Fault = (Change, Call);

struct Scene {
    cluster: StillCluster,
    oracle: TransactionClient,
    caller: Caller,
}

impl Scene {
    async fn of_rust() -> Scene {
        let cluster = StillCluster::start().await;
        let caller = Caller::Rust(cluster.raw_client().await, cluster.client().await);
        Scene { oracle: cluster.client().await, cluster, caller }
    }

    async fn of_program(mut command: Command, flags: &[&str]) -> Scene {
        let cluster = StillCluster::start().await;
        let caller = Caller::Program(Program::start(command.args(flags).arg(cluster.pd_addr())));
        Scene { oracle: cluster.client().await, cluster, caller }
    }

    /// Goes through all combinations with these kinds of keys.
    async fn follow_each_change(mut self, kinds: &[Keys], faults: &[Fault]) {
        let mut cases = Vec::new();
        for change in CHANGES {
            for action in [Action::Get, Action::Scan, Action::Put] {
                cases.extend(kinds.iter().map(|&keys| (change, (action, keys))));
            }
        }
        // All regions exist before the client's first call, so a case has only its own change.
        self.cluster.lead("", 1).await;
        for number in 1..=cases.len() {
            self.cluster.split(&format!("{number:02}")).await;
        }
        let mut failures = Vec::new();
        for (number, case) in cases.into_iter().enumerate() {
            match (self.follow(number, case.0, case.1).await, faults.contains(&case)) {
                (Err(why), false) => failures.push(format!("{case:?}: {why}")),
                (Ok(()), true) => failures.push(format!("{case:?} is no longer a fault")),
                _ => {}
            }
        }
        assert!(failures.is_empty(), "{}", failures.join("\n"));
    }

    async fn follow(&mut self, number: usize, change: Change, call: Call) -> Result<(), String> {
        let (action, keys) = call;
        let [low, middle, high, end] = [1, 5, 8, 9].map(|key| format!("{number:02}/{key}"));
        let raw = if keys == Keys::Raw { "raw-" } else { "" };
        let (get, scan) = (|key| format!("{raw}get {key}"), format!("{raw}scan {low} {end}"));
        let put = |value| format!("{raw}put {low} {high} {value}");

        self.cluster.lead(&low, 1).await;
        for (line, values) in [(put("old"), ""), (get(&low), "old"), (scan.clone(), "old old")] {
            self.expect(&line, values).await.expect("the call succeeds before the change");
        }
        let mut value = "old";
        if keys == Keys::Locked {
            value = "dead";
            self.die_after_the_primary(&high, &low, value).await;
        }
        if change != Change::Move {
            self.cluster.split(&middle).await;
            self.cluster.lead(&high, 1).await;
        }
        self.cluster.lead(&low, if change == Change::Split { 1 } else { 2 }).await;

        match action {
            Action::Get => {}
            Action::Scan => return self.expect(&scan, &format!("{value} {value}")).await,
            Action::Put => {
                value = "new";
                self.expect(&put(value), "").await?;
            }
        }
        self.expect(&get(&low), value).await?;
        self.expect(&get(&high), value).await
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
        let (mut store, context) = self.cluster.leader(primary).await;
        let put = |key: &str| Mutation {
            key: key.to_owned().into(),
            value: value.to_owned().into(),
            ..Default::default()
        };
        let start_version = now().await;
        let prewrite = PrewriteRequest {
            context: Some(context.clone()),
            mutations: vec![put(primary), put(secondary)],
            primary_lock: primary.to_owned().into(),
            start_version,
            lock_ttl: 1,
            txn_size: 2,
            ..Default::default()
        };
        let locked = store.kv_prewrite(prewrite).await.unwrap().into_inner();
        assert_eq!((locked.region_error, locked.errors), (None, Vec::new()));
        let (context, keys) = (Some(context), vec![primary.to_owned().into()]);
        let commit = CommitRequest { context, keys, start_version, commit_version: now().await };
        let committed = store.kv_commit(commit).await.unwrap().into_inner();
        assert_eq!((committed.region_error, committed.error), (None, None));
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "takes a minute; see .ci/run clients"]
async fn the_rust_client_follows_each_change() {
    Scene::of_rust().await.follow_each_change(ALL_KEYS, &[]).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "downloads the client; see .ci/run clients"]
async fn the_go_client_follows_each_change() {
    let Some(command) = go_program() else { return };
    Scene::of_program(command, &["-calls"]).await.follow_each_change(ALL_KEYS, &[]).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "downloads the client; see .ci/run clients"]
async fn the_java_client_follows_each_change() {
    let Some(command) = java_program() else { return };
    Scene::of_program(command, &["--calls"]).await.follow_each_change(ALL_KEYS, &[]).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "downloads the client; see .ci/run clients"]
async fn the_official_python_client_follows_each_change() {
    let Some(command) = python_program() else { return };
    let scene = Scene::of_program(command, &["--calls", "tikv-client"]).await;
    // Its raw scan ignores region errors, and returns no pairs.
    let faults = CHANGES.map(|change| (change, (Action::Scan, Keys::Raw)));
    scene.follow_each_change(ALL_KEYS, &faults).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "downloads the client; see .ci/run clients"]
async fn the_pure_python_client_follows_each_change() {
    let Some(command) = python_program() else { return };
    let scene = Scene::of_program(command, &["--calls", "tikv-python"]).await;
    scene.follow_each_change(&[Keys::Raw], &[]).await;
}
