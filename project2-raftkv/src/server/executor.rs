//! Carries out the actions of a store's pipeline, for both kinds of store.
//!
//! The loop must keep sending heartbeats, so it never waits for a worker. If a worker's queue is
//! full, the work stays here until the worker reports progress.

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::mpsc::{SyncSender, TrySendError};
use std::time::Duration;

use raftcore::ByteCount;
use standalone::engine::{Durability, Engine};
use tokio::sync::mpsc::UnboundedSender;

use super::shrinker::Shrinker;
use super::transport::{Neighbours, Transport};
use super::workers::{Done, KvWriter, REGION_QUEUE, log_writer, worker};
use crate::log_store::LogStore;
use crate::pipeline::{Action, LogWrite, Watchdog, answer};
use crate::{Error, Result};

type WriteId = u64;

/// The size of the unfinished log writes at which new entries are delayed, in bytes. They share
/// one fsync, so a lower limit slows a load down.
const MAX_QUEUED_LOG_BYTES: u64 = 1 << 20;

/// A worker's queue, and the work that did not fit into it.
struct Queue<W> {
    worker: SyncSender<W>,
    overflow: VecDeque<W>,
}

impl<W> Queue<W> {
    fn new(worker: SyncSender<W>) -> Self {
        Queue { worker, overflow: VecDeque::new() }
    }

    fn push(&mut self, work: W) -> Result<()> {
        self.overflow.push_back(work);
        self.refill()
    }

    fn refill(&mut self) -> Result<()> {
        while let Some(work) = self.overflow.pop_front() {
            match self.worker.try_send(work) {
                Ok(()) => {}
                Err(TrySendError::Full(work)) => {
                    self.overflow.push_front(work);
                    break;
                }
                Err(TrySendError::Disconnected(_)) => {
                    let what = "a worker has ended".into();
                    return Err(Error::System { doing: "pass on work", what });
                }
            }
        }
        Ok(())
    }
}

/// The workers and the transport of a store. `J` is a job of its region worker. The workers end
/// when this is dropped.
pub struct Executor<J, N: Neighbours> {
    kv: Engine,
    transport: Transport<N>,
    log: Queue<LogWrite>,
    /// The id and the size in bytes of each unfinished log write.
    log_writes: VecDeque<(WriteId, ByteCount)>,
    kv_writer: KvWriter,
    region_worker: Queue<Box<J>>,
    /// The number of unfinished jobs.
    unfinished_jobs: usize,
    /// The jobs that wait until the region worker has nothing else to do.
    idle_jobs: VecDeque<Box<J>>,
    watchdog: Watchdog,
    _file_shrinker: Shrinker,
}

impl<J: Send + 'static, N: Neighbours> Executor<J, N> {
    /// Starts the workers, which report to `done`. `run` does a job. `took` is called after each
    /// commit of the kv writer's thread, with its duration.
    ///
    /// # Errors
    /// A thread cannot be started.
    pub fn start<D: Send + 'static>(
        kv: Engine,
        log: Arc<dyn LogStore>,
        transport: Transport<N>,
        done: UnboundedSender<Done<D>>,
        run: impl Fn(&J, &Engine) -> D + Send + 'static,
        took: impl Fn(Duration, Durability) + Send + 'static,
    ) -> Result<Self> {
        let engine = kv.clone();
        let run = move |job: Box<J>| Done::Job(run(&job, &engine));
        Ok(Executor {
            _file_shrinker: Shrinker::start(
                kv.clone(),
                log.clone(),
                transport.confirmed_time(),
                done.clone(),
            )?,
            log: Queue::new(log_writer(log, done.clone())?),
            log_writes: VecDeque::new(),
            kv_writer: KvWriter::start(kv.clone(), done.clone(), took)?,
            region_worker: Queue::new(worker("region worker", REGION_QUEUE, done, run)?),
            unfinished_jobs: 0,
            idle_jobs: VecDeque::new(),
            watchdog: Watchdog::default(),
            transport,
            kv,
        })
    }

    /// Carries out an action. Returns true if it was a commit of the data and is already complete.
    /// `idle` is true if no input waits for the loop.
    ///
    /// # Errors
    /// Any error of the disk, or a worker has ended.
    pub fn carry_out(&mut self, action: Action<J>, idle: bool) -> Result<bool> {
        if !self.watchdog.admits(&action) {
            return Ok(false);
        }
        match action {
            Action::Send(message) => self.transport.send(*message),
            Action::WriteLog(write) => {
                self.log_writes.push_back((write.id, write.batch.bytes()));
                self.log.push(write)?;
            }
            Action::WriteKv(write) => {
                let only_writer = self.unfinished_jobs == 0 && !self.kv.is_shrinking();
                let is_complete = self.kv_writer.write(write, idle && only_writer)?;
                if is_complete {
                    self.watchdog.kv_written();
                }
                return Ok(is_complete);
            }
            Action::Answer(given) => answer(given, &self.kv)?,
            Action::Job(job) => {
                self.unfinished_jobs += 1;
                self.region_worker.push(job)?;
            }
            Action::Stream(stream) => self.transport.stream(*stream),
        }
        Ok(false)
    }

    /// Runs a job when the region worker is idle, so that it delays other jobs by its own length at
    /// most. Later jobs may overtake it.
    ///
    /// # Errors
    /// The worker has ended.
    pub fn add_chore(&mut self, job: Box<J>) -> Result<()> {
        self.idle_jobs.push_back(job);
        self.start_chore()
    }

    fn start_chore(&mut self) -> Result<()> {
        if self.unfinished_jobs == 0
            && let Some(job) = self.idle_jobs.pop_front()
        {
            self.carry_out(Action::Job(job), false)?;
        }
        Ok(())
    }

    /// Handles a tick. Returns the receiver of each snapshot that is being sent, in ascending order.
    ///
    /// # Errors
    /// Any thread has met a damaged page or a failing disk.
    pub fn tick(&mut self) -> Result<Vec<u64>> {
        self.kv.check()?;
        self.watchdog.tick();
        self.transport.tick();
        Ok(self.transport.receivers())
    }

    /// Returns a store whose messages have been lost for a while, because it is out of reach.
    pub fn unreached_store(&self) -> Option<u64> {
        self.transport.unreached_store()
    }

    /// Returns true while the store is silent because a commit is stuck; see [`Watchdog`].
    pub fn is_stuck(&self) -> bool {
        self.watchdog.is_stuck()
    }

    /// Records a worker's report, and gives that worker more work.
    ///
    /// # Errors
    /// The worker has ended.
    pub fn done<D>(&mut self, done: &Done<D>) -> Result<()> {
        match done {
            Done::Log(Ok(last)) => {
                self.log_writes.retain(|(id, _)| id > last);
                self.watchdog.log_written(*last);
                self.log.refill()
            }
            Done::Job(_) => {
                self.unfinished_jobs -= 1;
                self.region_worker.refill()?;
                self.start_chore()
            }
            Done::Kv(_) => {
                self.watchdog.kv_written();
                Ok(())
            }
            Done::Log(Err(_)) => Ok(()),
        }
    }

    /// Returns true if the log writer has enough work. A vote would wait behind all of it.
    pub fn is_behind(&self) -> bool {
        let bytes: u64 = self.log_writes.iter().map(|(_, bytes)| bytes).sum();
        bytes >= MAX_QUEUED_LOG_BYTES || !self.log.overflow.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_queue_keeps_its_work_in_order_without_waiting() {
        let (worker, incoming) = std::sync::mpsc::sync_channel(2);
        let mut queue = Queue::new(worker);
        (1..=4).try_for_each(|work| queue.push(work)).unwrap();
        assert_eq!(incoming.try_iter().collect::<Vec<_>>(), [1, 2]);
        queue.refill().unwrap();
        assert_eq!(incoming.try_iter().collect::<Vec<_>>(), [3, 4]);
        drop(incoming);
        assert!(queue.push(5).is_err());
    }
}
