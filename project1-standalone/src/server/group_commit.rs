//! Group commit: one fsync for many waiting writes.
//!
//! A durable commit costs an fsync, which takes a few milliseconds, whether it writes one key or a
//! thousand. And redb has one writer. So if sixty-four clients committed separately, they would
//! wait for sixty-four fsyncs in a row, and each would block one of tokio's threads.
//!
//! [`GroupCommit`] wraps any [`Storage`] and implements [`Storage`] itself. A write goes into a
//! queue. A single writer thread takes all writes that arrived during the last commit, merges them
//! into one batch, commits it, and completes all of them. It does not wait for more writes to come.
//! The busier the server, the larger the groups. PostgreSQL and MySQL call this group commit, and
//! RocksDB does it in its write queue.
//!
//! # Invariants
//!
//! - Writes take effect in queue order, and each one completely or not at all. The batch of a group
//!   contains the batches of its writes, one after the other.
//! - A write is answered after the commit that contains it, never before.
//! - Only adjacent writes with an equal `Context` are merged, because the inner storage accepts or
//!   refuses a batch by its context.
//! - A write does not fail because of another one. If a group fails with a definite error, each of
//!   its writes is tried again alone and gets its own answer. If the outcome of a group is unknown,
//!   every write in it gets that error.
//!
//! TiKV does not need this, because its raftstore writes the log entries of all regions together.

use std::sync::Arc;
use std::thread;

use proto::kvrpcpb::Context;
use tokio::runtime::Handle;
use tokio::sync::{mpsc, oneshot};

use crate::{Error, Modify, Result, Storage};

/// The maximum number of writes in the queue. If it is full, callers wait for room, and their
/// clients see slower answers.
pub(crate) const QUEUE: usize = 1024;

/// The maximum number of writes in a group.
pub(crate) const GROUP_WRITES: usize = 1024;

/// The maximum size of a group, in bytes of keys and values. Without it, the first write could wait
/// for a commit of several seconds. A single write above this size is committed alone.
pub(crate) const GROUP_BYTES: usize = 4 << 20;

/// A [`Storage`] that commits writes in groups. The module's documentation explains it.
pub struct GroupCommit<S> {
    inner: Arc<S>,
    queue: mpsc::Sender<Message>,
}

#[expect(clippy::large_enum_variant, reason = "all messages but the last one are writes")]
enum Message {
    Write(Write),
    /// Accept no more writes, commit those in the queue, and then report on this channel.
    Close(oneshot::Sender<()>),
}

struct Write {
    context: Context,
    batch: Vec<Modify>,
    done: oneshot::Sender<Result<()>>,
}

impl<S: Storage> GroupCommit<S> {
    /// Puts a queue and a writer thread in front of `inner`. Call it on a tokio runtime, which will
    /// also run the writes of `inner`.
    ///
    /// # Errors
    /// [`Error::Io`] if the system cannot start a thread.
    pub fn new(inner: S) -> Result<Self> {
        let inner = Arc::new(inner);
        let (queue, incoming) = mpsc::channel(QUEUE);
        let writer = Writer {
            inner: inner.clone(),
            runtime: Handle::current(),
            incoming,
            first_of_next_group: None,
            close_waiters: Vec::new(),
        };
        thread::Builder::new()
            .name("writer".into())
            .spawn(move || writer.run())
            .map_err(|e| Error::Io { doing: "start the writer thread", what: e.to_string() })?;
        Ok(GroupCommit { inner, queue })
    }

    /// Accepts no more writes, and returns when all accepted writes are done.
    pub async fn close(&self) {
        let (done, closed) = oneshot::channel();
        if self.queue.send(Message::Close(done)).await.is_ok() {
            // An error means that the writer thread has already ended.
            let _ = closed.await;
        }
    }
}

impl<S: Storage> Storage for GroupCommit<S> {
    type Reader = S::Reader;

    async fn write(&self, context: &Context, batch: Vec<Modify>) -> Result<()> {
        let (done, answer) = oneshot::channel();
        let write = Write { context: context.clone(), batch, done };
        if self.queue.send(Message::Write(write)).await.is_err() {
            let what = "the server is shutting down: ask again when it is back".into();
            return Err(Error::Io { doing: "queue a write", what });
        }
        answer.await.unwrap_or_else(|_| {
            let what = "the writer thread ended: restart the server".into();
            Err(Error::Io { doing: "commit a group of writes", what })
        })
    }

    async fn reader(&self, context: &Context) -> Result<S::Reader> {
        self.inner.reader(context).await
    }
}

/// The state of the writer thread.
struct Writer<S> {
    inner: Arc<S>,
    runtime: Handle,
    incoming: mpsc::Receiver<Message>,
    /// A write from the queue that did not fit into the last group.
    first_of_next_group: Option<Write>,
    /// The callers of [`GroupCommit::close`], which wait for the end of this thread.
    close_waiters: Vec<oneshot::Sender<()>>,
}

impl<S: Storage> Writer<S> {
    fn run(mut self) {
        while let Some(first) = self.next(true) {
            let group = self.group(first);
            self.commit(group);
        }
        let Writer { inner, close_waiters: closed, .. } = self;
        // Drop the storage first: the callers of `close` may want to open the same files.
        drop(inner);
        for done in closed {
            let _ = done.send(());
        }
    }

    /// Returns the next write. If `wait` is true, waits for one, and returns `None` only if there
    /// will never be another. Otherwise returns `None` if there is none now.
    fn next(&mut self, wait: bool) -> Option<Write> {
        if let Some(write) = self.first_of_next_group.take() {
            return Some(write);
        }
        loop {
            let message =
                if wait { self.incoming.blocking_recv() } else { self.incoming.try_recv().ok() };
            match message? {
                Message::Write(write) => return Some(write),
                Message::Close(done) => {
                    self.incoming.close();
                    self.close_waiters.push(done);
                }
            }
        }
    }

    /// Returns `first` together with the writes after it that can share its commit.
    fn group(&mut self, first: Write) -> Vec<Write> {
        let mut bytes = size(&first.batch);
        let mut group = vec![first];
        while group.len() < GROUP_WRITES {
            let Some(write) = self.next(false) else { break };
            bytes += size(&write.batch);
            if bytes > GROUP_BYTES || write.context != group[0].context {
                self.first_of_next_group = Some(write);
                break;
            }
            group.push(write);
        }
        group
    }

    fn commit(&self, mut group: Vec<Write>) {
        if group.len() > 1 {
            self.commit_merged(group);
        } else if let Some(write) = group.pop() {
            self.commit_alone(write);
        }
    }

    fn commit_alone(&self, Write { context, batch, done }: Write) {
        let result = self.runtime.block_on(self.inner.write(&context, batch));
        // An error means that the caller no longer waits. The write is done anyway.
        let _ = done.send(result);
    }

    fn commit_merged(&self, group: Vec<Write>) {
        // Copy the batches, so that each write can be tried again alone. Compared with an fsync, a
        // copy in memory is cheap.
        let merged = group.iter().flat_map(|write| write.batch.iter().cloned()).collect();
        match self.runtime.block_on(self.inner.write(&group[0].context, merged)) {
            Err(error) if error.is_definite() => {
                for write in group {
                    self.commit_alone(write);
                }
            }
            result => {
                for Write { done, .. } in group {
                    let _ = done.send(result.clone());
                }
            }
        }
    }
}

/// Returns the total length of keys and values in bytes.
fn size(batch: &[Modify]) -> usize {
    let one = |modify: &Modify| match modify {
        Modify::Put { key, value, .. } => key.len() + value.len(),
        Modify::Delete { key, .. } => key.len(),
        Modify::DeleteRange { range, .. } => range.start.len() + range.end.len(),
    };
    batch.iter().map(one).sum()
}

#[cfg(test)]
mod tests;
