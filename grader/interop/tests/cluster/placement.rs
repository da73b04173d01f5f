//! Tests where the scheduler puts peers and leaders when disks are small, and what `health` says.

use std::fs;
use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

use interop::cluster::Cluster;
use interop::skip::skip;
use interop::wait::{block_until, until};

use super::sickness::ctl;
use super::tasks::connect;

/// The size of a small disk. A quarter of it is the reserve.
const DISK_MIB: u32 = 128;

const MIB: f64 = 1_048_576.;

/// Returns a command that mounts a small disk in a namespace of its own. It takes the disk's path,
/// and the command to run there.
fn with_small_disk() -> Command {
    let script = format!("mount -t tmpfs -o size={DISK_MIB}m small \"$0\" && exec \"$@\"");
    let mut command = Command::new("unshare");
    command.args(["-rm", "sh", "-c", &script]);
    command
}

fn can_mount() -> bool {
    let dir = tempfile::tempdir().unwrap();
    let mounted = with_small_disk().arg(dir.path()).arg("true").output();
    let works = mounted.is_ok_and(|output| output.status.success());
    if !works {
        skip("`unshare -rm` cannot mount a small disk");
    }
    works
}

/// Starts the next store on a small disk. Returns the path of another program's file on that disk.
fn add_small(cluster: &mut Cluster, store: usize) -> PathBuf {
    let disk = cluster.disk(store);
    fs::create_dir(&disk).unwrap();
    cluster.add_with(|usual| {
        let mut small = with_small_disk();
        small.arg(&disk).arg(usual.get_program()).args(usual.get_args());
        *usual = small;
        usual
    });
    format!("/proc/{}/root{}/other", cluster.process(store).unwrap(), disk.display()).into()
}

fn free_mib(cluster: &Cluster, store: usize) -> f64 {
    cluster.measured(store).unwrap()["tikv_store_size_bytes{type=\"available\"}"] / MIB
}

fn says(cluster: &Cluster, command: &str, part: &str) {
    block_until(part, || ctl(cluster, command).contains(part));
}

#[test]
fn only_a_store_with_room_leads() {
    if !can_mount() {
        return;
    }
    let mut cluster = Cluster::tinykv(0, &[], &[]);
    let others = [0, 1, 2].map(|store| add_small(&mut cluster, store));
    says(&cluster, "health", "healthy");
    for key in ["b", "c", "d", "e"] {
        says(&cluster, &format!("split {key}"), "epoch");
    }
    for (store, other) in others.iter().enumerate() {
        #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "a small disk")]
        let mib = free_mib(&cluster, store) as usize - 24;
        fs::write(other, vec![1; mib << 20]).unwrap();
    }
    says(&cluster, "health", "some take no writes");

    for store in [2, 0] {
        let bytes = fs::read(&others[store]).unwrap();
        fs::remove_file(&others[store]).unwrap();
        block_until("all leaders on the store with room", || {
            cluster.status().is_some_and(|status| status.stores[store].leaders == status.regions)
        });
        says(&cluster, "health", "all keys are served");
        block_until("a write", || {
            ctl(&cluster, &format!("put c value{store}"));
            ctl(&cluster, "get c").contains(&format!("value{store}"))
        });
        fs::write(&others[store], bytes).unwrap();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_store_gets_no_more_than_fits() {
    if !can_mount() {
        return;
    }
    let mut cluster = Cluster::tinykv(1, &["--max-replicas", "1"], &["--split-mib", "8"]);
    let client = connect(cluster.pd(), Duration::from_secs(60)).await;
    // Half of this would fill the small disk.
    for batch in 0..160 {
        let pairs = || (0..64).map(|n| (format!("{batch:03}{n:02}"), vec![7; 16_500]));
        until("a batch", async || client.batch_put(pairs()).await.ok()).await;
    }
    add_small(&mut cluster, 1);
    let mut quiet_looks = 0;
    // This many looks span two reports of the store.
    until("the end of the moves", async || {
        assert!(!cluster.said(1).contains("almost full") && !cluster.has_ended(1));
        let status = cluster.status()?;
        let is_quiet = status.operators == 0 && status.stores[1].regions > 0;
        quiet_looks = if is_quiet { quiet_looks + 1 } else { 0 };
        (quiet_looks > 50).then_some(())
    })
    .await;
}

#[test]
fn a_split_loses_no_copies() {
    let cluster = Cluster::tinykv(3, &[], &[]);
    says(&cluster, "health", "healthy");
    for key in ["b", "c", "d"] {
        says(&cluster, &format!("split {key}"), "epoch");
        block_until("the new leader's report", || {
            ctl(&cluster, "region").lines().all(|line| line.contains("leads"))
        });
        let said = ctl(&cluster, "health");
        assert!(!said.contains("working copies"), "{said}");
    }
}
