//! The Rust and Python clients during an outage: a write that succeeds is stored, a scan that
//! succeeds is whole, and the same client works again after the outage.
//!
//! The clients are new, because the dangerous step is the first connection to a store.

mod storm;

use std::time::Duration;

use interop::cluster::Cluster;
use interop::group::{Group, addresses};
use interop::pd::Pd;
use interop::server::Server;
use interop::wait::{block_until, until};
use tokio::task::block_in_place;
use tokio::time::sleep;

use super::caller::{Caller, PYTHON};
use super::still::StillCluster;
use crate::cli::playground::running::Playground;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Language {
    Rust,
    Python,
}

impl Language {
    /// Returns false if the tests of this language are skipped.
    fn is_installed(self) -> bool {
        self == Language::Rust || PYTHON.is_some()
    }

    async fn connect(self, pd: &str) -> Caller {
        match self {
            Language::Rust => Caller::rust(pd).await,
            Language::Python => Caller::python(pd).await.expect("it is installed"),
        }
    }
}

/// Repeats a call until it succeeds, and returns its values.
async fn insist(caller: &mut Caller, line: &str) -> String {
    let call = async || caller.call(line).await.inspect_err(|why| println!("{line}: {why}")).ok();
    until(line, call).await
}

/// Repeats a write until it is acknowledged, and checks it with another client. `kind` is `raw-`, or
/// empty for a transaction.
async fn assert_stores(caller: &mut Caller, pd: &str, kind: &str, value: &str) {
    insist(caller, &format!("{kind}put a b {value}")).await;
    let found = insist(&mut Caller::rust(pd).await, &format!("{kind}get b")).await;
    assert_eq!(found, value, "an acknowledged {kind}put is lost");
}

async fn assert_fails(caller: &mut Caller, line: &str) {
    let answer = caller.call(line).await;
    assert!(answer.is_err(), "no store can serve `{line}`, but it gives {answer:?}");
}

async fn before_the_first_store(language: Language) {
    let mut cluster = block_in_place(|| Cluster::tinykv(0, &["--max-replicas", "1"], &[]));
    let pd = cluster.pd()[0].clone();
    let [mut raw, mut txn, mut scanner] =
        [language.connect(&pd).await, language.connect(&pd).await, language.connect(&pd).await];
    tokio::join!(
        assert_fails(&mut raw, "raw-put a b early"),
        assert_fails(&mut txn, "put a b early"),
        assert_fails(&mut scanner, "raw-scan a z"),
    );
    block_in_place(|| cluster.add());
    assert_stores(&mut raw, &pd, "raw-", "v").await;
    assert_stores(&mut txn, &pd, "", "v").await;
    assert_eq!(insist(&mut scanner, "raw-scan a z").await, "v v");
}

async fn just_after_the_leaders_death(language: Language) {
    let mut cluster = StillCluster::start().await;
    let pd = cluster.pd_addr().to_owned();
    let mut caller = language.connect(&pd).await;
    cluster.lead("a", 0).await;
    cluster.kill(0);
    assert_stores(&mut caller, &pd, "", "v").await;
    assert_stores(&mut caller, &pd, "raw-", "v").await;
}

async fn without_a_majority_of_stores(language: Language) {
    let mut cluster = StillCluster::start().await;
    let pd = cluster.pd_addr().to_owned();
    let [mut writer, mut scanner] = [language.connect(&pd).await, language.connect(&pd).await];
    cluster.lead("a", 0).await;
    cluster.kill(1);
    cluster.kill(0);
    tokio::join!(
        assert_fails(&mut writer, "put a b early"),
        assert_fails(&mut scanner, "raw-scan a z"),
    );
    // The old leader stays dead.
    cluster.revive(1);
    assert_stores(&mut writer, &pd, "", "v").await;
    assert_stores(&mut writer, &pd, "raw-", "v").await;
    assert_eq!(insist(&mut scanner, "raw-scan a z").await, "v v");
}

async fn with_a_hint_at_a_dead_leader(language: Language) {
    let mut cluster = StillCluster::start().await;
    let pd = cluster.pd_addr().to_owned();
    let mut caller = language.connect(&pd).await;
    cluster.lead("a", 0).await;
    assert_stores(&mut caller, &pd, "", "old").await;
    cluster.lead("a", 1).await;
    cluster.kill(1);
    assert_stores(&mut caller, &pd, "", "new").await;
}

async fn with_a_hint_while_pd_is_down(language: Language) {
    let mut cluster = StillCluster::start().await;
    let mut caller = language.connect(cluster.pd_addr()).await;
    for store in [0, 1] {
        cluster.lead("a", store).await;
        insist(&mut caller, "raw-put a b old").await;
    }
    cluster.lead("a", 0).await;
    cluster.kill_scheduler();
    insist(&mut caller, "raw-put a b new").await;
    assert_eq!(insist(&mut caller, "raw-get b").await, "new");
}

async fn without_a_majority_of_schedulers(language: Language) {
    let playground = block_in_place(|| Playground::start_with(&["--memory", "--schedulers", "3"]));
    let ctl = |words: &[&str]| block_in_place(|| playground.insist(words));
    let members = ctl(&["scheduler"]);
    let address = |line: &str| line.split(' ').nth(1).unwrap().to_owned();
    let leader = members.lines().find(|line| line.ends_with("leads")).map(address).unwrap();
    let followers: Vec<String> = members.lines().map(address).filter(|at| *at != leader).collect();
    let [mut writer, mut scanner] =
        [language.connect(&leader).await, language.connect(&leader).await];
    for follower in &followers {
        ctl(&["kill-scheduler", follower]);
    }
    block_in_place(|| block_until("no leader", || !playground.ctl(&["tso"]).status.success()));
    tokio::join!(
        assert_fails(&mut writer, "raw-put a b early"),
        assert_fails(&mut scanner, "raw-scan a z"),
    );
    for follower in &followers {
        ctl(&["start-scheduler", follower]);
    }
    assert_stores(&mut writer, &leader, "raw-", "v").await;
    assert_eq!(insist(&mut scanner, "raw-scan a z").await, "v v");
}

async fn in_a_group_of_project_2(language: Language) {
    let mut group = block_in_place(|| Group::start(3, &[]));
    let members = group.addresses().to_vec();
    let leader = async |asked: usize| {
        let pd = Pd::connect(&members[asked]).await;
        let (address, _) = until("a leader", async || pd.leader(b"a").await).await;
        members.iter().position(|member| *member == address).unwrap()
    };
    let old = leader(0).await;
    let other = (old + 1) % 3;
    let mut scanner = language.connect(&members[old]).await;
    let mut writer = language.connect(&members[old]).await;
    assert_stores(&mut scanner, &members[old], "raw-", "old").await;
    // In its first second, a client does not look for another member of PD. No server can help it.
    sleep(Duration::from_secs(1)).await;
    group.kill(old);
    assert_stores(&mut writer, &members[other], "raw-", "new").await;
    // The scanner still asks the old leader, which returns as a follower.
    block_in_place(|| group.revive(old));
    assert_eq!(insist(&mut scanner, "raw-scan a z").await, "new new");
}

async fn after_the_cluster_was_replaced(language: Language) {
    let addresses = addresses(2, 20460);
    let flags = ["--addr", &addresses[0], "--pd-addr", &addresses[1]];
    let old = Server::start(&flags).unwrap();
    let mut caller = language.connect(&old.pd_addr).await;
    old.kill();
    let new = Server::start(&flags).unwrap();
    assert_stores(&mut Caller::rust(&new.pd_addr).await, &new.pd_addr, "raw-", "v").await;
    assert_fails(&mut caller, "raw-put a b late").await;
    assert_fails(&mut caller, "raw-scan a z").await;
}

macro_rules! in_both_languages {
    ($($outage:ident),+ $(,)?) => {
        $(mod $outage {
            use super::Language;

            #[tokio::test(flavor = "multi_thread")]
            async fn rust_gets_a_right_result_or_an_error() {
                super::$outage(Language::Rust).await;
            }

            #[tokio::test(flavor = "multi_thread")]
            #[ignore = "downloads the client; see .ci/run clients"]
            async fn python_gets_a_right_result_or_an_error() {
                if Language::Python.is_installed() {
                    super::$outage(Language::Python).await;
                }
            }
        })+
    };
}

in_both_languages! {
    before_the_first_store,
    just_after_the_leaders_death,
    without_a_majority_of_stores,
    with_a_hint_at_a_dead_leader,
    with_a_hint_while_pd_is_down,
    without_a_majority_of_schedulers,
    in_a_group_of_project_2,
    after_the_cluster_was_replaced,
}
