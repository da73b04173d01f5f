//! Tests that a cluster's backup, started at other addresses, leaves the original alone.

use std::fs;
use std::path::Path;
use std::process::Command;

use interop::binary;
use interop::cluster::Cluster;
use interop::pd::{Pd, connect};
use interop::process::{Process, Signal};
use interop::wait::{block_until, until};
use proto::pdpb::pd_client::PdClient;
use proto::pdpb::{GetAllStoresRequest, GetStoreRequest};
use tempfile::TempDir;

use super::identity::copy;
use crate::cli::playground::running::tinykv;

/// Stops a whole cluster, and copies its scheduler and its first store.
fn backed_up(size: usize) -> (Cluster, TempDir) {
    let mut cluster = Cluster::tinykv(size, &[], &[]);
    block_until("all copies", || cluster.status().is_some_and(|status| status.is_whole(size)));
    (0..size).for_each(|store| cluster.kill(store));
    cluster.kill_scheduler();
    let backup = TempDir::new().unwrap();
    copy(&cluster.scheduler_disk(), &backup.path().join("scheduler"));
    copy(&cluster.disk(0), &backup.path().join("store"));
    (cluster, backup)
}

/// Returns the command for the scheduler or the store of a backup, at free ports.
fn command_of(backup: &Path, server: &str) -> Command {
    let mut command = tinykv();
    command.args([server, "--addr", "127.0.0.1:0", "--status-addr", "127.0.0.1:0", "--data"]);
    command.arg(backup.join(server)).args(["--log", "info,raftkv=debug"]);
    command
}

/// Starts the scheduler and the store of a backup.
fn start_copy(backup: &Path) -> [Process; 2] {
    let command = |server| command_of(backup, server);
    let scheduler = Process::started(&mut command("scheduler"));
    let pd = scheduler.field("addr").unwrap();
    let store = Process::started(command("store").args(["--scheduler", pd]));
    [scheduler, store]
}

#[test]
fn a_copy_and_its_original_serve_side_by_side() {
    for original_is_first in [false, true] {
        let (mut original, backup) = backed_up(1);
        if original_is_first {
            original.revive_scheduler();
        }
        let copy = start_copy(backup.path());
        if !original_is_first {
            original.revive_scheduler();
        }
        original.revive(0);
        // Between two stamps, a store looks for its scheduler several times.
        let record = || fs::read(backup.path().join("store/store/cluster.json")).unwrap();
        let before = record();
        block_until("a new stamp", || record() != before);

        let both = [&original.pd()[0][..], copy[0].field("addr").unwrap()];
        for pd in both {
            block_until("a write", || binary::ctl(pd, "", &["put", "pd", pd]).status.success());
        }
        for pd in both {
            let read = binary::ctl(pd, "", &["get", "pd"]).stdout;
            assert_eq!(String::from_utf8_lossy(&read).trim(), pd);
        }
    }
}

#[test]
fn a_store_refuses_the_messages_of_a_copy() {
    let (mut original, backup) = backed_up(2);
    original.revive_scheduler();
    original.revive(1);
    // The copy's scheduler knows only the original's address of the second store.
    let [_scheduler, store] = start_copy(backup.path());
    block_until("a refusal", || store.said().contains("at another address"));
    original.revive(0);
    let pd = &original.pd()[0];
    block_until("a write", || binary::ctl(pd, "", &["put", "key", "value"]).status.success());
}

#[test]
fn an_order_for_a_copy_does_not_reach_the_original() {
    let (mut original, backup) = backed_up(1);
    let copy = start_copy(backup.path());
    original.revive_scheduler();
    original.revive(0);
    let pd = copy[0].field("addr").unwrap();
    for order in ["remove-store 1", "keep-store 1", "transfer-leader 2 1"] {
        let words: Vec<&str> = order.split(' ').collect();
        let said = |pages| String::from_utf8(binary::ctl(pd, pages, &words).stderr).unwrap();
        let refusal = said(original.scheduler_pages());
        assert!(refusal.contains("do not belong to PD"), "{order}: {refusal}");
        let own = said(copy[0].field("status-addr").unwrap());
        assert!(!own.contains("do not belong to PD"), "{order}: {own}");
    }
}

/// Returns the address that a client gets for store 1, from both calls that have it.
async fn addresses_for_a_client(scheduler: &str) -> [Option<String>; 2] {
    let header = Some(Pd::connect(scheduler).await.header);
    let mut pd = PdClient::new(connect(scheduler).await);
    let one = pd.get_store(GetStoreRequest { header, store_id: 1 }).await.ok();
    let all = pd.get_all_stores(GetAllStoresRequest { header, ..Default::default() }).await.ok();
    let one = one.and_then(|one| one.into_inner().store);
    let first = all.and_then(|all| all.into_inner().stores.pop());
    [one, first].map(|store| Some(store?.address))
}

#[tokio::test(flavor = "multi_thread")]
async fn a_copy_of_the_scheduler_sends_no_client_to_the_original() {
    let (mut original, backup) = backed_up(1);
    let address = original.address(0).to_owned();
    let usual = [Some(address.clone()), Some(address)];
    original.revive_scheduler();
    assert_eq!(addresses_for_a_client(&original.pd()[0]).await, usual, "the store is down");
    original.revive(0);
    let scheduler = Process::started(&mut command_of(backup.path(), "scheduler"));
    let pd = scheduler.field("addr").unwrap();
    until("a refusal", async || (addresses_for_a_client(pd).await == [None, None]).then_some(()))
        .await;

    original.store(0).signal(Signal::STOP);
    original.kill_scheduler();
    original.revive_scheduler();
    assert_eq!(addresses_for_a_client(&original.pd()[0]).await, usual, "the store is frozen");
}
