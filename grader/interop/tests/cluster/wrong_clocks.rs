//! A store whose clock is hours off, and raw values that expire. libfaketime fakes that clock.

use std::path::PathBuf;

use interop::binary::ctl;
use interop::cluster::Cluster;
use interop::pd::{Pd, connect};
use interop::skip::skip;
use interop::wait::until;
use proto::kvrpcpb::{RawGetKeyTtlRequest, RawPutRequest};
use proto::tikvpb::tikv_client::TikvClient;
use tokio::task::block_in_place;

const TTL_SECONDS: u64 = 3_600;

fn libfaketime() -> Option<PathBuf> {
    let folders = std::fs::read_dir("/usr/lib").into_iter().flatten().flatten();
    let mut candidates = folders.map(|folder| folder.path().join("faketime/libfaketimeMT.so.1"));
    let found = candidates.find(|library| library.exists());
    if found.is_none() {
        skip("libfaketime is missing");
    }
    found
}

fn run(cluster: &Cluster, words: &[&str]) -> String {
    let output = block_in_place(|| ctl(&cluster.pd()[0], cluster.scheduler_pages(), words));
    String::from_utf8(output.stdout).unwrap()
}

/// Makes a store the leader of the key's region, and returns the way to it.
async fn lead(cluster: &Cluster, pd: &Pd, store: usize) -> interop::pd::Leader {
    let id = cluster.store(store).field("id").expect("a store prints its id");
    until("a new leader", async || {
        let (address, context) = pd.leader(b"key").await?;
        if address == cluster.address(store) {
            return Some((TikvClient::new(connect(&address).await), context));
        }
        run(cluster, &["transfer-leader", &context.region_id.to_string(), id]);
        None
    })
    .await
}

async fn values_keep_their_time(offset: &str, warning: &str) {
    let Some(library) = libfaketime() else { return };
    let mut config = tempfile::NamedTempFile::new().unwrap();
    std::io::Write::write_all(&mut config, b"[schedule]\nleader-schedule-limit = 0\n").unwrap();
    let mut cluster = Cluster::tinykv(2, &["--config", config.path().to_str().unwrap()], &[]);
    cluster.add_with(|command| {
        let command = command.env("LD_PRELOAD", library).env("FAKETIME", offset);
        command.env("FAKETIME_DONT_FAKE_MONOTONIC", "1")
    });
    let pd = Pd::connect(&cluster.pd()[0]).await;
    pd.wait_for_replicas(3).await;
    let health = until(warning, async || {
        Some(run(&cluster, &["health"])).filter(|health| health.contains(warning))
    });
    assert_eq!(health.await.matches("the clock of store").count(), 1);
    assert_eq!(cluster.said(2).matches("clock is off").count(), 1);

    for (writer, reader) in [(2, 0), (0, 2)] {
        until("a put", async || {
            let (mut store, context) = lead(&cluster, &pd, writer).await;
            let (context, key) = (Some(context), "key".into());
            let put = RawPutRequest { context, key, ttl: TTL_SECONDS, ..Default::default() };
            store.raw_put(put).await.ok()?.into_inner().region_error.is_none().then_some(())
        })
        .await;
        let left = until("a read", async || {
            let (mut store, context) = lead(&cluster, &pd, reader).await;
            let ask = RawGetKeyTtlRequest {
                context: Some(context),
                key: "key".into(),
                cf: String::new(),
            };
            let answer = store.raw_get_key_ttl(ask).await.ok()?.into_inner();
            answer.region_error.is_none().then_some(answer.ttl)
        })
        .await;
        assert!(left.abs_diff(TTL_SECONDS) < 300, "store {reader} sees {left} s left");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_clock_that_is_behind_loses_no_value() {
    values_keep_their_time("-2h", "behind the other stores").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_clock_that_is_ahead_hides_no_value() {
    values_keep_their_time("+2h", "ahead of the other stores").await;
}
