//! Tests real stores on disks that really run out.

pub(crate) mod disks;
mod seeded;

use interop::cluster::Cluster;
use interop::process::Signal;
use interop::wait::until;
use proto::kvrpcpb::{
    Context, DeleteRangeRequest, DiskFullOpt, Mutation, PessimisticLockRequest, RawPutRequest,
};
use tempfile::NamedTempFile;

use disks::{MIB, RESERVE, SmallDisks, call, keys, prewrite, written};

#[tokio::test]
async fn refused_transactions_take_no_space() {
    let Some(disks) = SmallDisks::start(1, &[]).await else { return };
    disks.leave(0, RESERVE - 1);
    disks.logs(0, "takes no new values").await;
    for _ in 0..10 {
        disks.txn(&keys(0..200, 4000), Some(b"v")).await.unwrap_err();
    }
    assert!(disks.free(0) > (RESERVE - 4) * MIB, "{} bytes are left", disks.free(0));
}

#[tokio::test]
async fn deletes_end_at_the_floor_and_locks_can_still_be_resolved() {
    let Some(mut disks) = SmallDisks::start(1, &[]).await else { return };
    let (few, start) = (keys(0..6, 0), disks.now().await);
    disks.prewrite(prewrite(&few[..1], Some(b"old"), start)).await.unwrap();
    disks.commit(&few[..1], start).await;
    // The transaction `orphan` has locked the first key, but never its primary.
    let [orphan, committed, undone] = [disks.now().await, disks.now().await, disks.now().await];
    let mut secondary = prewrite(&few[..1], Some(b"new"), orphan);
    secondary.primary_lock = few[1].clone().into();
    disks.prewrite(secondary).await.unwrap();
    disks.prewrite(prewrite(&few[2..3], Some(b"v"), committed)).await.unwrap();
    disks.prewrite(prewrite(&few[3..4], Some(b"v"), undone)).await.unwrap();

    disks.leave(0, RESERVE - 16);
    let mut deleted = 0;
    while disks.txn(&keys(deleted..deleted + 50, 4000), None).await.is_ok() {
        deleted += 50;
        assert!(disks.free(0) > RESERVE / 4 * MIB, "deletes are using up the disk");
    }
    assert!(deleted > 0, "a short store must take deletes");
    disks.leave(0, RESERVE / 4 - 2);
    disks.logs(0, "no new values or transactions").await;
    let lock = PessimisticLockRequest {
        mutations: vec![Mutation { key: few[5].clone().into(), ..Default::default() }],
        primary_lock: few[5].clone().into(),
        start_version: undone,
        for_update_ts: undone,
        ..Default::default()
    };
    written(call!(disks, kv_pessimistic_lock, lock).errors.pop()).unwrap_err();
    disks.roll_back(&few[3..5], undone).await.unwrap_err();
    disks.roll_back(&few[3..4], undone).await.unwrap();
    disks.commit(&few[2..3], committed).await;
    assert_eq!(disks.ctl("txn get k000000").trim(), "old");
    assert!(disks.ctl("gc --life-time 0").contains("regions collected"));
    disks.assert_running();
}

#[tokio::test]
async fn a_deletion_frees_long_values_at_the_floor_without_a_collection() {
    let Some(mut disks) = SmallDisks::start(1, &["--log-mib", "1"]).await else { return };
    let value = vec![7; 60_000];
    for batch in keys(0..960, 0).chunks(16) {
        disks.txn(batch, Some(&value)).await.unwrap();
    }
    disks.leave(0, RESERVE / 2 - 8);
    disks.logs(0, "no new values or transactions").await;
    let (start_key, end_key) = ("k".into(), "l".into());
    let delete = DeleteRangeRequest { start_key, end_key, ..Default::default() };
    assert_eq!(call!(disks, kv_delete_range, delete).error, "");
    until("a put", async || disks.txn(&keys(0..1, 0), Some(&value)).await.ok()).await;
    disks.assert_running();
}

#[tokio::test]
async fn the_log_does_not_use_up_the_disk() {
    let Some(mut disks) = SmallDisks::start(1, &[]).await else { return };
    disks.leave(0, RESERVE - 16);
    let absent = keys(0..32, 8000);
    for _ in 0..240 {
        until("a delete", async || disks.raw(&absent, None).await.ok()).await;
    }
    disks.assert_running();
}

#[tokio::test]
async fn scattered_deletes_do_not_use_up_the_disk() {
    let Some((mut disks, _config)) = loaded_store("").await else { return };
    disks.restart(0);
    disks.leave_and_wait(0, 30).await;
    delete_scattered_keys(disks).await;
}

#[tokio::test]
async fn a_lower_reserve_does_not_let_scattered_deletes_use_up_the_disk() {
    let Some((mut disks, _config)) = loaded_store("reserve-mib = 7").await else { return };
    disks.restart(0);
    disks.leave_and_wait(0, 30).await;
    delete_scattered_keys(disks).await;
}

#[tokio::test]
async fn deletes_that_wait_for_an_election_do_not_use_up_the_disk() {
    let Some((mut disks, _config)) = loaded_store("reserve-mib = 7").await else { return };
    // After a kill, the deletes would also wait for the entries that the store applies again.
    disks.cluster.store(0).signal(Signal::TERM);
    until("the end of the store", async || disks.cluster.has_ended(0).then_some(())).await;
    // A start frees the spare, which would add to the space that is left.
    std::fs::write(disks.cluster.disk(0).join("spare"), "tiny").unwrap();
    disks.leave(0, 60);
    disks.cluster.revive(0);
    delete_scattered_keys(disks).await;
}

#[tokio::test]
async fn slow_syncs_neither_end_the_pacing_of_deletes_nor_hold_them_forever() {
    let flags = ["--split-mib", "1024", "--log-mib", "1"];
    let cluster = Cluster::with_failpoints(0, "max-replicas = 1", &flags);
    let Some(mut disks) = SmallDisks::add_to(cluster, "256m", 1).await else { return };
    load(&disks).await;
    disks.cluster.store(0).signal(Signal::TERM);
    until("the end of the store", async || disks.cluster.has_ended(0).then_some(())).await;
    // The log is slower than the wait for a majority, and the data than the pause between counts.
    disks.cluster.arm(0, "raft_before_save=sleep(2200);raft_between_save=sleep(3500)");
    disks.leave_and_wait(0, 30).await;
    let scattered: Vec<_> = keys(0..LOADED / 2, 0).into_iter().step_by(KEYS_PER_PAGE).collect();
    let deletes = scattered.chunks(2000).map(|batch| disks.raw(batch, None));
    futures_util::future::try_join_all(deletes).await.unwrap();
    assert_eq!(disks.raw_get(&scattered[0]).await, None);
    assert!(disks.free(0) > 16 * MIB, "{} bytes are left", disks.free(0));
    disks.assert_running();
}

/// The number of keys in a [`loaded_store`]. Their pages take 47 MiB.
const LOADED: usize = 84_000;

/// The number of those keys on a page. Their values are just short enough to be on it, too.
const KEYS_PER_PAGE: usize = 7;

/// Starts and fills a store. Its next start reads this `config` from the returned file.
async fn loaded_store(config: &str) -> Option<(SmallDisks, NamedTempFile)> {
    let file = NamedTempFile::new().unwrap();
    let flags = ["--log-mib", "1", "--config", file.path().to_str().unwrap()];
    let disks = SmallDisks::start(1, &flags).await?;
    load(&disks).await;
    std::fs::write(&file, config).unwrap();
    Some((disks, file))
}

async fn load(disks: &SmallDisks) {
    for batch in keys(0..LOADED, 0).chunks(1000) {
        disks.raw(batch, Some(&[7; 500])).await.unwrap();
    }
}

/// Deletes keys on all pages of a [`loaded_store`] that has just restarted.
async fn delete_scattered_keys(mut disks: SmallDisks) {
    let all = keys(0..LOADED, 0);
    for first in 0..2 {
        // Each of these keys is on another page.
        let scattered: Vec<_> = all[first..].iter().step_by(KEYS_PER_PAGE).cloned().collect();
        let deletes = scattered.chunks(2000).map(|batch| disks.raw(batch, None));
        futures_util::future::try_join_all(deletes).await.unwrap();
        // A write is answered before its pages are copied, but a read waits for them.
        assert_eq!(disks.raw_get(&scattered[0]).await, None);
    }
    // One batch copies 8 MiB. All others reuse its pages, although the restart has begun a scan.
    assert!(disks.free(0) > 16 * MIB, "{} bytes are left", disks.free(0));
    disks.assert_running();
}

#[tokio::test]
async fn a_full_store_takes_only_the_ends_of_transactions() {
    let Some(mut disks) = SmallDisks::start(3, &[]).await else { return };
    let (few, start) = (keys(0..2, 0), disks.now().await);
    disks.prewrite(prewrite(&few, Some(b"v"), start)).await.unwrap();
    for store in 0..3 {
        disks.leave(store, 1);
        disks.logs(store, "takes no writes").await;
    }
    disks.raw(&few, None).await.unwrap_err();
    disks.commit(&few[..1], start).await;
    assert_eq!(disks.ctl("txn get k000001").trim(), "v");
    disks.assert_running();
}

#[tokio::test]
async fn a_full_follower_falls_behind_and_catches_up_later() {
    let Some(mut disks) = SmallDisks::start(3, &["--log-mib", "16"]).await else { return };
    let value = vec![7; 60_000];
    disks.leave(2, 30);
    for batch in keys(0..640, 0).chunks(16) {
        while disks.raw(batch, Some(&value)).await.is_err() {
            // The short store leads. The others elect a leader while it is down.
            disks.cluster.kill(2);
            disks.raw(batch, Some(&value)).await.unwrap();
            disks.cluster.revive(2);
        }
    }
    disks.restart(2);
    disks.logs(2, "no room for a snapshot").await;
    disks.assert_running();

    disks.clear(2);
    disks.cluster.kill(0);
    until("a put", async || disks.raw(&keys(640..641, 0), Some(b"v")).await.ok()).await;
    assert!(disks.raw_get(&keys(639..640, 0)[0]).await == Some(value));
}

#[tokio::test]
async fn health_names_a_full_majority_and_replacing_those_stores_helps() {
    let Some(mut disks) = SmallDisks::start(3, &[]).await else { return };
    let key = keys(0..1, 0);
    disks.raw(&key, Some(b"old")).await.unwrap();
    for store in [1, 2] {
        disks.leave(store, 1);
        disks.logs(store, "takes no writes").await;
    }
    // The leader has space, so only its followers can stop the writes.
    let health = until("health to name both stores", async || {
        let health = disks.ctl("health");
        let is_settled = health.matches("takes no writes: add space").count() == 2
            && !health.contains("whose leader");
        (is_settled && health.contains("some take no writes")).then_some(health)
    })
    .await;
    assert!(!health.contains("delete data"), "a full store takes no deletes: {health}");

    for advice in health.lines().filter(|line| line.contains("takes no writes: add space")) {
        let command = advice.split('`').nth(1).and_then(|words| words.strip_prefix("tinykv ctl "));
        let command = command.expect("the advice names a command");
        disks.cluster.add();
        assert!(disks.ctl(command).contains("is being removed"), "{command} has failed");
    }
    until("health", async || disks.ctl("health").contains("healthy").then_some(())).await;
    assert_eq!(disks.raw_get(&key[0]).await.as_deref(), Some(&b"old"[..]));
    disks.raw(&key, Some(b"new")).await.unwrap();
}

#[tokio::test]
async fn a_disk_of_unknown_size_counts_as_large_enough() {
    let Some(mut disks) = SmallDisks::of_size("0", 3, &["--reserve-mib", "64"]).await else {
        return;
    };
    disks.raw(&keys(0..1, 0), Some(b"v")).await.unwrap();
    let health = until("health", async || {
        Some(disks.ctl("health")).filter(|health| health.contains("healthy"))
    });
    assert!(!health.await.contains("left on its disk"));
    disks.assert_running();
}

#[tokio::test]
async fn a_shrink_does_not_make_a_healthy_store_refuse_puts() {
    let Some(disks) = SmallDisks::start(1, &["--log-mib", "1"]).await else { return };
    let all = keys(0..960, 0);
    for batch in all.chunks(16) {
        disks.raw(batch, Some(&vec![7; 60_000])).await.unwrap();
    }
    until("a small log", async || (disks.file_len(0, "store/raft.redb") < 17 * MIB).then_some(()))
        .await;
    disks.leave(0, RESERVE + 6);
    // The file's last pages stay in use, so only a copy can make it shorter.
    disks.raw(&all[..780], None).await.unwrap();
    until("a shrink", async || (disks.file_len(0, "store/kv.redb") < 48 * MIB).then_some(())).await;
    assert!(!disks.cluster.said(0).contains("almost full"));
}

#[tokio::test]
async fn a_store_starts_after_another_program_has_taken_the_last_byte() {
    let Some(mut disks) = SmallDisks::start(1, &[]).await else { return };
    assert!(disks.file_len(0, "spare") < 4 * MIB, "a new store, as in a playground, needs little");
    let (all, value) = (keys(0..120, 0), vec![7; 60_000]);
    for batch in all.chunks(8) {
        disks.raw(batch, Some(&value)).await.unwrap();
    }
    for round in 0..2 {
        disks.cluster.kill(0);
        disks.leave(0, 0);
        disks.cluster.revive(0);
        for key in &all[round..] {
            assert!(disks.raw_get(key).await.as_ref() == Some(&value));
        }
        if round == 0 {
            until("a delete", async || disks.raw(&all[..1], None).await.ok()).await;
        }
    }
    disks.clear(0);
    until("a put", async || disks.raw(&all[..1], Some(b"v")).await.ok()).await;
}

#[tokio::test]
async fn marked_puts_are_taken_down_to_the_floor() {
    let Some(disks) = SmallDisks::start(1, &[]).await else { return };
    let disk_full_opt = DiskFullOpt::AllowedOnAlmostFull.into();
    let marked = Some(Context { disk_full_opt, ..Default::default() });
    for (mib, level, is_taken) in [(50, "no new values", true), (25, "or transactions", false)] {
        disks.leave(0, mib);
        disks.logs(0, level).await;
        let (key, start) = (keys(0..1, 0), disks.now().await);
        let mut request = prewrite(&key, Some(b"v"), start);
        disks.prewrite(request.clone()).await.unwrap_err();
        request.context.clone_from(&marked);
        assert_eq!(disks.prewrite(request).await.is_ok(), is_taken, "with {mib} MiB");
        if is_taken {
            disks.commit(&key, start).await;
        }
        let put = RawPutRequest { context: marked.clone(), key: "k".into(), ..Default::default() };
        assert_eq!(call!(disks, raw_put, put).error.is_empty(), is_taken, "with {mib} MiB");
    }
}

#[tokio::test]
async fn a_lower_reserve_lets_refused_deletes_through() {
    let config = NamedTempFile::new().unwrap();
    let flags = ["--config", config.path().to_str().unwrap()];
    let Some(mut disks) = SmallDisks::start(1, &flags).await else { return };
    disks.leave(0, 24);
    disks.logs(0, "or transactions").await;
    let refusal = disks.txn(&keys(0..1, 0), None).await.unwrap_err();
    let (_, steps) = refusal.split_once(": ").unwrap();
    assert!(steps.contains("restart the stores with a lower --reserve-mib"), "{refusal}");
    until(steps, async || disks.ctl("health").contains(steps).then_some(())).await;

    std::fs::write(&config, "reserve-mib = 6").unwrap();
    disks.restart(0);
    disks.txn(&keys(0..1, 0), None).await.unwrap();
    disks.txn(&keys(1..2, 0), Some(b"a counter")).await.unwrap();
}
