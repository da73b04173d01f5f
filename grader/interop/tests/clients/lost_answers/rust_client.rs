//! The official Rust client loses the answer to a one-phase commit, and the next transaction locks
//! one of its keys. `nextLock` in `clients/go/faults` does the same with the Go client.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use interop::pd::{self, Pd};
use interop::wait::until;
use multiraft::raftstore::keys::encode;
use proto::tikvpb::tikv_client::TikvClient;
use tikv_client::{CheckLevel, Config, TransactionClient, TransactionOptions};
use tokio::sync::Notify;

use crate::cluster::addresses::behind_relays;
use crate::cluster::relay::{Fault, MARKER};

/// The client's time limit for a call. Only the broken connection may make it repeat the prewrite.
const PATIENCE: Duration = Duration::from_secs(120);

async fn has_marker(client: &TransactionClient, key: &str) -> Option<()> {
    let now = client.current_timestamp().await.ok()?;
    let mut snapshot = client.snapshot(now, TransactionOptions::new_optimistic());
    snapshot.get(key.to_owned()).await.ok()?.filter(|value| value == MARKER).map(drop)
}

async fn split(pd: &Pd, key: &str) {
    let position = encode(key.as_bytes());
    until("a split", async || {
        if pd.region(&position).await?.region?.start_key == position {
            return Some(());
        }
        let (address, context) = pd.leader(&position).await?;
        let store = TikvClient::new(pd::connect(&address).await);
        pd::split((store, context), &[key.into()]).await;
        None
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_rust_client_learns_of_its_commit_behind_the_next_lock() {
    let armed = Arc::new(Mutex::new(None));
    let (cluster, _relays, pd) = behind_relays(Fault::LoseAnswer(armed.clone())).await;
    let connect = async || {
        let config = Config::default().with_timeout(PATIENCE);
        TransactionClient::new_with_config(cluster.pd().to_vec(), config).await.unwrap()
    };
    let cases = [
        ("optimistic", TransactionOptions::new_optimistic(), false),
        ("pessimistic", TransactionOptions::new_pessimistic(), false),
        ("split", TransactionOptions::new_optimistic(), true),
    ];
    let mut failures = Vec::new();
    for (name, options, splits) in cases {
        let (payer, other) = (connect().await, connect().await);
        let [first, border, last] = ["a", "b", "c"].map(|key| format!("{name}/{key}"));
        let options = options.try_one_pc().drop_check(CheckLevel::None);
        let mut payment = payer.begin_with_options(options).await.unwrap();
        for key in [&first, &last] {
            payment.put(key.clone(), MARKER).await.unwrap();
        }
        let cut = Arc::new(Notify::new());
        *armed.lock().unwrap() = Some(cut.clone());
        let commit = tokio::spawn(async move { payment.commit().await });

        until("the commit", async || has_marker(&other, &last).await).await;
        if splits {
            split(&pd, &border).await;
        }
        let mut next = until("the next lock", async || {
            let options = TransactionOptions::new_pessimistic().drop_check(CheckLevel::None);
            let mut next = other.begin_with_options(options).await.ok()?;
            next.lock_keys([last.clone()]).await.ok().map(|()| next)
        })
        .await;
        assert!(!commit.is_finished(), "{name}: the answer was not lost");
        cut.notify_one();
        if let Err(error) = commit.await.unwrap() {
            failures.push(format!("{name}: {error}"));
        }
        next.rollback().await.unwrap();
    }
    assert!(failures.is_empty(), "committed transactions have failed:\n{}", failures.join("\n"));
}
