//! The threads for slow work: the log writer, the kv writer, and the region worker.

use std::sync::Arc;
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::thread;
use std::time::{Duration, Instant};

use standalone::engine::{Durability, Engine};
use tokio::sync::mpsc::UnboundedSender;

use crate::Result;
use crate::error::Error;
use crate::log_store::{LogBatch, LogStore};
use crate::peer::Micros;
use crate::pipeline::CommitCost;
use crate::store::{KvWrite, LogWrite};

/// The maximum number of waiting log writes. They are merged into one commit, so this limits memory
/// and not speed.
const MAX_QUEUED_LOG_WRITES: usize = 64;

/// The maximum number of waiting writes of data. The store requests one at a time.
const MAX_QUEUED_KV_WRITES: usize = 1;

/// The largest write of data that the loop does itself when it is idle, in bytes.
const MAX_INLINE_WRITE_BYTES: u64 = 16 << 10;

/// The maximum number of jobs that wait for the region worker.
pub(crate) const REGION_QUEUE: usize = 64;

/// The result of a worker. The queue of results has no bound of its own: there are never more
/// results than requests, and the queues of requests are bounded. With a bound, a worker could wait
/// for the loop while the loop waits for the worker, forever.
#[derive(Debug)]
pub enum Done<J> {
    /// All log writes up to this one are durable, or the disk failed.
    Log(Result<u64>),
    /// The write of the data is committed, or the disk failed.
    Kv(Result<CommitCost>),
    /// A job of the region worker has ended.
    Job(J),
}

/// The duration from which a commit is logged.
const SLOW_COMMIT_THRESHOLD: Duration = Duration::from_millis(500);

fn report_if_slow(file: &str, took: Duration) {
    if took >= SLOW_COMMIT_THRESHOLD {
        tracing::warn!(file, ?took, "a commit was slow: check whether the disk is overloaded");
    }
}

fn spawn(name: &str, work: impl FnOnce() + Send + 'static) -> Result<()> {
    let failed = |e: std::io::Error| Error::System { doing: "start a thread", what: e.to_string() };
    thread::Builder::new().name(name.into()).spawn(work).map(drop).map_err(failed)
}

/// Starts the log writer. It ends when its queue is dropped.
///
/// # Errors
/// The thread cannot be started.
pub(crate) fn log_writer<J: Send + 'static>(
    log: Arc<dyn LogStore>,
    done: UnboundedSender<Done<J>>,
) -> Result<SyncSender<LogWrite>> {
    let (queue, incoming) = sync_channel(MAX_QUEUED_LOG_WRITES);
    spawn("log writer", move || write_logs(&*log, &incoming, &done))?;
    Ok(queue)
}

fn write_logs<J>(
    log: &dyn LogStore,
    incoming: &Receiver<LogWrite>,
    done: &UnboundedSender<Done<J>>,
) {
    while let Ok(first) = incoming.recv() {
        let mut batch = LogBatch::default();
        let mut last = first.id;
        batch.merge(first.batch);
        // Further writes wait during a commit. The busier the store, the more writes share one
        // fsync.
        for write in incoming.try_iter() {
            last = write.id;
            batch.merge(write.batch);
        }
        let began = Instant::now();
        let result = log.commit(&batch).map(|()| last);
        report_if_slow("log", began.elapsed());
        let failed = result.is_err();
        // If the commit failed, the store must stop. If `send` fails, it has stopped already. In
        // both cases, no message that depends on this write was sent.
        if done.send(Done::Log(result)).is_err() || failed {
            return;
        }
    }
}

/// The writer of the data, which runs on its own thread or on the caller's.
///
/// With a thread, the loop continues during the write, which matters under load. With a single
/// client, the loop has nothing else to do. Waking two threads then costs more than writing a few
/// bytes. So if the loop is idle, it does a small write without an fsync itself.
pub struct KvWriter {
    kv: Engine,
    queue: SyncSender<KvWrite>,
}

impl KvWriter {
    /// Starts the thread. `took` is called with the duration of each write, and whether it was
    /// synced.
    ///
    /// # Errors
    /// The thread cannot be started.
    pub(crate) fn start<J: Send + 'static>(
        kv: Engine,
        done: UnboundedSender<Done<J>>,
        took: impl Fn(Duration, Durability) + Send + 'static,
    ) -> Result<Self> {
        let engine = kv.clone();
        let queue = worker("kv writer", MAX_QUEUED_KV_WRITES, done, move |mut write: KvWrite| {
            let (began, page_bytes) = (Instant::now(), engine.unsynced_page_bytes());
            write.batch.simplify();
            let written = write.run(&engine);
            let elapsed = began.elapsed();
            took(elapsed, write.durability);
            report_if_slow("data", elapsed);
            Done::Kv(written.map(|()| match write.durability {
                Durability::None => {
                    CommitCost::Unsynced { page_bytes: engine.unsynced_page_bytes() }
                }
                Durability::Immediate => {
                    let took = elapsed.as_micros().try_into().unwrap_or(Micros::MAX);
                    CommitCost::Synced { took, page_bytes, file_bytes: file_bytes(&engine) }
                }
            }))
        })?;
        Ok(KvWriter { kv, queue })
    }

    /// Writes the data, or passes it to the thread. Returns true if the write is already complete.
    /// Set `idle` if no other work waits for the caller and no other thread writes to this engine.
    ///
    /// # Errors
    /// Any error of the disk, or the writer thread has ended.
    pub(crate) fn write(&self, mut write: KvWrite, idle: bool) -> Result<bool> {
        let small =
            write.durability == Durability::None && write.batch.bytes() <= MAX_INLINE_WRITE_BYTES;
        if idle && small {
            write.batch.simplify();
            write.run(&self.kv)?;
            return Ok(true);
        }
        let gone =
            |_| Error::System { doing: "write the data", what: "its writer has ended".into() };
        self.queue.send(write).map_err(gone)?;
        Ok(false)
    }
}

/// Returns the length of an engine's file, or the largest number if it is unknown.
fn file_bytes(engine: &Engine) -> u64 {
    engine.path().and_then(|path| path.metadata().ok()).map_or(u64::MAX, |file| file.len())
}

/// Starts a worker that does one job after the other. Its queue holds up to `room` jobs. The worker
/// ends when the queue is dropped.
///
/// # Errors
/// The thread cannot be started.
pub fn worker<W: Send + 'static, J: Send + 'static>(
    name: &str,
    room: usize,
    done: UnboundedSender<Done<J>>,
    mut work: impl FnMut(W) -> Done<J> + Send + 'static,
) -> Result<SyncSender<W>> {
    let (queue, incoming) = sync_channel::<W>(room);
    spawn(name, move || {
        while let Ok(next) = incoming.recv() {
            if done.send(work(next)).is_err() {
                return;
            }
        }
    })?;
    Ok(queue)
}
