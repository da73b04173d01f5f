//! A cluster whose stores have small disks of their own, and a client for it.
//!
//! Each disk is a tmpfs in the mount namespace of a helper process. The store and the test reach it
//! through that process's working directory in `/proc`. It disappears with the helper, which ends
//! when its input is closed.

use std::fs::{self, File};
use std::io::{BufRead as _, BufReader, Write as _};
use std::ops::Range;
use std::os::unix::fs::symlink;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use interop::binary;
use interop::cluster::Cluster;
use interop::pd::{Leader, Pd, endpoint};
use interop::skip::skip;
use interop::wait::until;
use proto::kvrpcpb::{
    BatchRollbackRequest, CommitRequest, KeyError, KvPair, Mutation, Op, PrewriteRequest,
    RawBatchDeleteRequest, RawBatchPutRequest, RawGetRequest,
};
use proto::tikvpb::tikv_client::TikvClient;
use tempfile::TempDir;

pub const MIB: u64 = 1 << 20;

/// The default reserve of these disks, in MiB.
pub const RESERVE: u64 = 64;

const MOUNT: &str = r#"mount -t tmpfs -o "size=$1" small "$0" && cd "$0" && echo ready && read _"#;

/// The result of a write. An error has the text of a refusal for lack of space.
pub type Written = Result<(), String>;

struct Disk {
    helper: Child,
    _mount_point: TempDir,
}

impl Disk {
    fn mount(size: &str) -> Option<Disk> {
        let dir = TempDir::new().unwrap();
        let mut unshare = Command::new("unshare");
        unshare.args(["-rm", "sh", "-c", MOUNT]).arg(dir.path()).arg(size);
        let helper = unshare.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().ok()?;
        let mut disk = Disk { helper, _mount_point: dir };
        BufReader::new(disk.helper.stdout.take()?).lines().next()?.ok()?;
        Some(disk)
    }

    fn path(&self) -> PathBuf {
        format!("/proc/{}/cwd", self.helper.id()).into()
    }
}

impl Drop for Disk {
    fn drop(&mut self) {
        // This closes the helper's input first.
        let _ = self.helper.wait();
    }
}

/// Sends a request to the leader of the only data region, until a leader has answered.
macro_rules! call {
    ($disks:expr, $method:ident, $request:expr) => {{
        let request = $request;
        let attempt = async || {
            let (mut store, context) = $disks.leader().await?;
            let mut request = request.clone();
            let disk_full_opt = request.context.map_or(0, |context| context.disk_full_opt);
            request.context = Some(proto::kvrpcpb::Context { disk_full_opt, ..context });
            let answer = store.$method(request).await.ok()?.into_inner();
            answer.region_error.is_none().then_some(answer)
        };
        Box::pin(interop::wait::until(stringify!($method), attempt)).await
    }};
}
pub(super) use call;

pub struct SmallDisks {
    pub cluster: Cluster,
    pd: Pd,
    disks: Vec<Disk>,
}

impl SmallDisks {
    /// Starts a cluster in which each store has all data. Returns `None` if the test is skipped.
    pub async fn start(stores: usize, flags: &[&str]) -> Option<SmallDisks> {
        Self::of_size("256m", stores, flags).await
    }

    /// Works like [`SmallDisks::start`], with another size. A disk of size 0 has no limit, and
    /// reports neither a size nor free space.
    pub async fn of_size(size: &str, stores: usize, flags: &[&str]) -> Option<SmallDisks> {
        let flags = [&["--split-mib", "1024"], flags].concat();
        let cluster = Cluster::tinykv(0, &["--max-replicas", &stores.to_string()], &flags);
        Self::add_to(cluster, size, stores).await
    }

    /// Adds the stores to a cluster that has none.
    pub async fn add_to(mut cluster: Cluster, size: &str, stores: usize) -> Option<SmallDisks> {
        let Some(disks) = (0..stores).map(|_| Disk::mount(size)).collect::<Option<Vec<_>>>() else {
            skip("a small disk needs `unshare`, and the permission to create a user namespace");
            return None;
        };
        for (store, disk) in disks.iter().enumerate() {
            fs::create_dir(disk.path().join("data")).unwrap();
            symlink(disk.path().join("data"), cluster.disk(store)).unwrap();
            cluster.add();
        }
        until("all copies", async || cluster.status().filter(|now| now.is_whole(stores))).await;
        let pd = Pd::connect(&cluster.pd()[0]).await;
        Some(SmallDisks { cluster, pd, disks })
    }

    /// Returns the free bytes on a store's disk.
    pub fn free(&self, store: usize) -> u64 {
        let disk = rustix::fs::statvfs(self.disks[store].path()).unwrap();
        disk.f_bavail * disk.f_frsize
    }

    /// Lets another program's file take all but `mib` MiB of a store's disk.
    pub fn leave(&self, store: usize, mib: u64) {
        let other = self.disks[store].path().join("other");
        let mut other = File::options().create(true).append(true).open(other).unwrap();
        let piece = vec![0; 64 << 10];
        while self.free(store) > mib * MIB && other.write_all(&piece).is_ok() {}
    }

    /// Works like [`SmallDisks::leave`], and waits until the store has measured its disk.
    pub async fn leave_and_wait(&self, store: usize, mib: u32) {
        let has_measured = async || {
            // The store may have freed some space since the last attempt.
            self.leave(store, mib.into());
            let metrics = self.cluster.measured(store)?;
            let free = *metrics.get("tikv_store_size_bytes{type=\"available\"}")?;
            (free > 0.0 && free <= f64::from(mib << 20)).then_some(())
        };
        until("a measurement", has_measured).await;
    }

    /// Removes that file.
    pub fn clear(&self, store: usize) {
        fs::remove_file(self.disks[store].path().join("other")).unwrap();
    }

    /// Returns the length of a file in a store's directory, or 0 if it is missing.
    pub fn file_len(&self, store: usize, name: &str) -> u64 {
        self.cluster.disk(store).join(name).metadata().map_or(0, |file| file.len())
    }

    /// Waits until a store has logged this text.
    pub async fn logs(&self, store: usize, text: &str) {
        until(text, async || self.cluster.said(store).contains(text).then_some(())).await;
    }

    pub fn assert_running(&mut self) {
        for store in 0..self.disks.len() {
            assert!(!self.cluster.has_ended(store), "store {store} has ended");
        }
    }

    pub fn restart(&mut self, store: usize) {
        self.assert_running();
        self.cluster.kill(store);
        self.cluster.revive(store);
    }

    pub fn ctl(&self, command: &str) -> String {
        let words: Vec<_> = command.split(' ').collect();
        let output = binary::ctl(&self.cluster.pd()[0], self.cluster.scheduler_pages(), &words);
        String::from_utf8([output.stdout, output.stderr].concat()).unwrap()
    }

    pub async fn leader(&self) -> Option<Leader> {
        let (address, context) = self.pd.leader(b"a").await?;
        let channel = endpoint(&address).timeout(Duration::from_secs(15)).connect().await.ok()?;
        Some((TikvClient::new(channel), context))
    }

    pub async fn now(&self) -> u64 {
        let ask = proto::pdpb::TsoRequest {
            header: Some(self.pd.header),
            count: 1,
            ..Default::default()
        };
        let answers = self.pd.client.clone().tso(futures_util::stream::iter([ask])).await;
        let now =
            answers.unwrap().into_inner().message().await.unwrap().unwrap().timestamp.unwrap();
        ((now.physical << 18) + now.logical).cast_unsigned()
    }

    pub async fn raw_get(&self, key: &[u8]) -> Option<Vec<u8>> {
        let get = RawGetRequest { key: key.to_vec().into(), ..Default::default() };
        let answer = call!(self, raw_get, get);
        assert_eq!(answer.error, "");
        (!answer.not_found).then(|| answer.value.to_vec())
    }

    /// Sets raw keys to one value, or deletes them.
    pub async fn raw(&self, keys: &[Vec<u8>], value: Option<&[u8]>) -> Written {
        let keys = keys.iter().map(|key| key.clone().into());
        let error = if let Some(value) = value {
            let pair = |key| KvPair { key, value: value.to_vec().into(), ..Default::default() };
            let put = RawBatchPutRequest { pairs: keys.map(pair).collect(), ..Default::default() };
            call!(self, raw_batch_put, put).error
        } else {
            let delete = RawBatchDeleteRequest { keys: keys.collect(), ..Default::default() };
            call!(self, raw_batch_delete, delete).error
        };
        if error.is_empty() { Ok(()) } else { Err(for_space(error)) }
    }

    /// Does the same in a transaction. After a refusal, it rolls back all keys, as the Go client
    /// does.
    pub async fn txn(&self, keys: &[Vec<u8>], value: Option<&[u8]>) -> Written {
        let start = self.now().await;
        let locked = self.prewrite(prewrite(keys, value, start)).await;
        match locked {
            Ok(()) => self.commit(keys, start).await,
            Err(_) => drop(self.roll_back(keys, start).await),
        }
        locked
    }

    pub async fn prewrite(&self, request: PrewriteRequest) -> Written {
        written(call!(self, kv_prewrite, request).errors.pop())
    }

    pub async fn commit(&self, keys: &[Vec<u8>], start_version: u64) {
        let keys = keys.iter().map(|key| key.clone().into()).collect();
        let commit_version = self.now().await;
        let commit = CommitRequest { context: None, keys, start_version, commit_version };
        assert_eq!(call!(self, kv_commit, commit).error, None, "a commit is never refused");
    }

    pub async fn roll_back(&self, keys: &[Vec<u8>], start_version: u64) -> Written {
        let keys = keys.iter().map(|key| key.clone().into()).collect();
        let rollback = BatchRollbackRequest { context: None, keys, start_version };
        written(call!(self, kv_batch_rollback, rollback).error)
    }
}

/// Creates the prewrite of a transaction whose locks expire at once. The first key is the primary.
pub fn prewrite(keys: &[Vec<u8>], value: Option<&[u8]>, start_version: u64) -> PrewriteRequest {
    let mutation = |key: &Vec<u8>| Mutation {
        op: if value.is_some() { Op::Put } else { Op::Del }.into(),
        key: key.clone().into(),
        value: value.unwrap_or_default().to_vec().into(),
        ..Default::default()
    };
    let (mutations, primary_lock) = (keys.iter().map(mutation).collect(), keys[0].clone().into());
    PrewriteRequest { mutations, primary_lock, start_version, lock_ttl: 1, ..Default::default() }
}

/// Returns the keys with these numbers, padded to `len` bytes.
pub fn keys(numbers: Range<usize>, len: usize) -> Vec<Vec<u8>> {
    numbers.map(|n| format!("{:-<len$}", format!("k{n:06}")).into_bytes()).collect()
}

pub fn written(error: Option<KeyError>) -> Written {
    let text = |error: KeyError| match &error.abort[..] {
        "" => format!("{error:?}"),
        _ => error.abort,
    };
    error.map(text).map(for_space).map_or(Ok(()), Err)
}

fn for_space(error: String) -> String {
    assert!(error.contains("is almost full"), "a write failed for another reason: {error}");
    error
}
