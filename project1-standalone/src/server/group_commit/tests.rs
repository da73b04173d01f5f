//! Tests the write queue: which writes are merged, in which order, and what each caller is told.

use std::future::Future;
use std::pin::{Pin, pin};
use std::sync::{Arc, Mutex};

use futures_util::FutureExt as _;
use futures_util::future::join_all;
use proto::kvrpcpb::Context;
use tokio::sync::Semaphore;

use crate::engine::{CF_DEFAULT, CF_LOCK};
use crate::server::GroupCommit;
use crate::storage::{MemReader, MemStorage};
use crate::{Error, Modify, Result, Storage, StorageReader as _};

/// A storage in memory. Its writes wait for permission, and fail if `fail` returns an error.
#[derive(Clone)]
struct Gated {
    memory: Arc<MemStorage>,
    batches: Arc<Mutex<Vec<Vec<Modify>>>>,
    entered: Arc<Semaphore>,
    permits: Arc<Semaphore>,
    fail: fn(&[Modify]) -> Result<()>,
}

impl Gated {
    fn new(fail: fn(&[Modify]) -> Result<()>) -> Self {
        Gated {
            memory: Arc::default(),
            batches: Arc::default(),
            entered: Arc::new(Semaphore::new(0)),
            permits: Arc::new(Semaphore::new(0)),
            fail,
        }
    }

    /// Waits until another write has reached the storage.
    async fn entered(&self) {
        self.entered.acquire().await.unwrap().forget();
    }

    /// Returns the number of changes in each batch that has reached the storage.
    fn batch_sizes(&self) -> Vec<usize> {
        self.batches.lock().unwrap().iter().map(Vec::len).collect()
    }
}

impl Storage for Gated {
    type Reader = MemReader;

    async fn write(&self, context: &Context, batch: Vec<Modify>) -> Result<()> {
        self.batches.lock().unwrap().push(batch.clone());
        self.entered.add_permits(1);
        self.permits.acquire().await.unwrap().forget();
        (self.fail)(&batch)?;
        self.memory.write(context, batch).await
    }

    async fn reader(&self, context: &Context) -> Result<MemReader> {
        self.memory.reader(context).await
    }
}

fn put(key: &str, value: &str) -> Vec<Modify> {
    vec![Modify::Put { cf: CF_DEFAULT, key: key.into(), value: value.into() }]
}

type Writing<'s> = Pin<Box<dyn Future<Output = Result<()>> + Send + 's>>;

/// Returns a write that is in the queue: the first poll puts it there.
fn queued<'s>(
    storage: &'s GroupCommit<Gated>,
    context: &'s Context,
    batch: Vec<Modify>,
) -> Writing<'s> {
    let mut writing: Writing = Box::pin(storage.write(context, batch));
    assert!(writing.as_mut().now_or_never().is_none());
    writing
}

/// Returns a storage with a queue. A first write is in progress, so all further writes wait in the
/// queue.
async fn busy(fail: fn(&[Modify]) -> Result<()>) -> (Gated, Arc<GroupCommit<Gated>>) {
    let gated = Gated::new(fail);
    let storage = Arc::new(GroupCommit::new(gated.clone()).unwrap());
    let first = storage.clone();
    tokio::spawn(async move { first.write(&Context::default(), put("first", "")).await });
    gated.entered().await;
    (gated, storage)
}

async fn get(storage: &GroupCommit<Gated>, key: &str) -> Option<Vec<u8>> {
    let reader = storage.reader(&Context::default()).await.unwrap();
    reader.get_cf(CF_DEFAULT, key.as_bytes()).unwrap()
}

#[tokio::test]
async fn waiting_writes_are_committed_together_in_arrival_order() {
    let (gated, storage) = busy(|_| Ok(())).await;
    let context = Context::default();
    let mut writes = Vec::new();
    for n in 0..63 {
        writes.push(queued(&storage, &context, put("k", &n.to_string())));
    }
    gated.permits.add_permits(2);
    assert!(join_all(writes).await.iter().all(Result::is_ok));
    assert_eq!(gated.batch_sizes(), [1, 63], "sixty-four writes need two commits");
    assert_eq!(get(&storage, "k").await, Some(b"62".to_vec()), "the last in the queue wins");
}

#[tokio::test]
async fn no_write_is_answered_before_the_commit() {
    let (gated, storage) = busy(|_| Ok(())).await;
    let context = Context::default();
    let mut write = queued(&storage, &context, put("k", "v"));
    gated.permits.add_permits(1);
    gated.entered().await;
    assert!(write.as_mut().now_or_never().is_none(), "its commit is not complete");
    gated.permits.add_permits(1);
    write.await.unwrap();
}

#[tokio::test]
async fn a_definite_refusal_affects_only_one_write() {
    let refuse_locks = |batch: &[Modify]| {
        let bad = |modify: &Modify| matches!(modify, Modify::Delete { cf: CF_LOCK, .. });
        if batch.iter().any(bad) { Err(Error::Refused("no".into())) } else { Ok(()) }
    };
    let (gated, storage) = busy(refuse_locks).await;
    let context = Context::default();
    let good = queued(&storage, &context, put("before", "v"));
    let bad = vec![Modify::Delete { cf: CF_LOCK, key: b"k".into() }];
    let bad = queued(&storage, &context, bad);
    let other = queued(&storage, &context, put("after", "v"));
    gated.permits.add_permits(5);
    assert!(good.await.is_ok());
    assert!(matches!(bad.await, Err(Error::Refused(_))));
    assert!(other.await.is_ok());
    assert_eq!(gated.batch_sizes(), [1, 3, 1, 1, 1], "first together, then one by one");
    assert!(get(&storage, "before").await.is_some() && get(&storage, "after").await.is_some());
}

#[tokio::test]
async fn an_unknown_outcome_affects_the_whole_group() {
    let break_down = |batch: &[Modify]| match batch.len() {
        1 => Ok(()),
        _ => Err(Error::Io { doing: "commit a batch", what: "the disk is gone".into() }),
    };
    let (gated, storage) = busy(break_down).await;
    let context = Context::default();
    let one = queued(&storage, &context, put("one", "v"));
    let two = queued(&storage, &context, put("two", "v"));
    gated.permits.add_permits(2);
    for write in [one, two] {
        let error = write.await.unwrap_err();
        assert!(!error.is_definite(), "{error}");
    }
    assert_eq!(gated.batch_sizes(), [1, 2], "a retry could apply the writes twice");
}

#[tokio::test]
async fn different_contexts_are_not_merged() {
    let (gated, storage) = busy(|_| Ok(())).await;
    let (old, new) = (Context::default(), Context { term: 7, ..Default::default() });
    let mut writes = Vec::new();
    for context in [&old, &old, &new, &old] {
        writes.push(queued(&storage, context, put("k", "v")));
    }
    gated.permits.add_permits(4);
    assert!(join_all(writes).await.iter().all(Result::is_ok));
    assert_eq!(gated.batch_sizes(), [1, 2, 1, 1]);
}

#[tokio::test]
async fn a_group_has_a_limit_in_bytes() {
    let (gated, storage) = busy(|_| Ok(())).await;
    let (context, large) = (Context::default(), "x".repeat(3 << 20));
    let mut writes = Vec::new();
    for n in 0..3 {
        writes.push(queued(&storage, &context, put(&n.to_string(), &large)));
    }
    gated.permits.add_permits(4);
    assert!(join_all(writes).await.iter().all(Result::is_ok));
    assert_eq!(gated.batch_sizes(), [1, 1, 1, 1]);
}

#[tokio::test]
async fn a_full_queue_makes_the_caller_wait() {
    let (gated, storage) = busy(|_| Ok(())).await;
    let context = Context::default();
    let mut writes = Vec::new();
    // One more than the capacity of the queue.
    for n in 0..=super::QUEUE {
        writes.push(queued(&storage, &context, put(&n.to_string(), "v")));
    }
    gated.permits.add_permits(Semaphore::MAX_PERMITS / 2);
    assert!(join_all(writes).await.iter().all(Result::is_ok));
}

#[tokio::test]
async fn an_abandoned_write_is_still_committed() {
    let (gated, storage) = busy(|_| Ok(())).await;
    let context = Context::default();
    drop(queued(&storage, &context, put("k", "v")));
    gated.permits.add_permits(2);
    storage.close().await;
    assert_eq!(get(&storage, "k").await, Some(b"v".to_vec()));
}

#[tokio::test]
async fn closing_commits_queued_writes_and_refuses_new_ones() {
    let (gated, storage) = busy(|_| Ok(())).await;
    let context = Context::default();
    let write = queued(&storage, &context, put("k", "v"));
    let mut closing = pin!(storage.close());
    assert!(closing.as_mut().now_or_never().is_none());
    gated.permits.add_permits(2);
    closing.await;
    write.await.unwrap();
    let late = storage.write(&context, put("late", "v")).await.unwrap_err();
    assert!(late.to_string().contains("shutting down"), "{late}");
    assert_eq!(get(&storage, "late").await, None);
}
