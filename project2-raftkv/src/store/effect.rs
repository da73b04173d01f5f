//! The effects of a store, in the order in which they must be carried out.
//!
//! A store makes decisions, and its driver carries them out. The driver gets a list of [`Effect`]s,
//! and their order matters: an effect may depend on all effects before it. If one fails, the ones
//! after it must not be carried out.
//!
//! | effect | carried out by | reported with |
//! |---|---|---|
//! | `Send` | the transport | (`unreachable`) |
//! | `WriteLog` | the log writer, in order | `log_written` |
//! | `WriteKv` | the kv writer, one at a time | `kv_written` |
//! | `Answer`, `Met` | the driver itself, before the next effect | |
//! | `Region` | the region worker, in order | `region_done` |
//! | `Stream` | the transport, on a separate connection | `snapshot_sent` |
//!
//! If an effect depends on work in another thread, the store returns it only after this work was
//! reported. So a driver cannot break the rule that a reader sees all writes that were answered
//! before it.

use std::sync::Arc;

use proto::raft_serverpb::RaftMessage;
use standalone::engine::{Durability, Engine, WriteBatch};

use crate::callback::Callback;
use crate::log_store::LogBatch;
use crate::peer::Answer;
use crate::snapshot::{Install, SnapSource};
use crate::storage::RegionReader;
use crate::{Refusal, Result};

/// Work for the driver.
#[derive(Debug)]
pub enum Effect {
    /// Send this message if possible. Raft tolerates lost messages.
    Send(Box<RaftMessage>),
    /// Commit this to the log, after all earlier log writes. Then call
    /// [`log_written`](super::Store::log_written).
    WriteLog(LogWrite),
    /// Commit this to the data. Then call [`kv_written`](super::Store::kv_written). The store
    /// requests no other `WriteKv` before that.
    WriteKv(KvWrite),
    /// Send this answer now, with [`answer`].
    Answer(Answer),
    /// Complete the callback of another store's question about its disk.
    Met(Callback<bool>, bool),
    /// Do this job outside the loop, after all earlier ones. Then call
    /// [`region_done`](super::Store::region_done).
    Region(Box<RegionJob>),
    /// Send a snapshot: this message and all parts. Then call
    /// [`snapshot_sent`](super::Store::snapshot_sent).
    Stream(Box<SnapStream>),
}

/// One commit of the log.
#[derive(Debug)]
pub struct LogWrite {
    /// The number of the write. It increases with each write.
    pub id: u64,
    /// The changes.
    pub batch: LogBatch,
}

/// One commit of the data.
#[derive(Debug)]
pub struct KvWrite {
    /// The changes.
    pub batch: WriteBatch,
    /// `Immediate` if the commit must be durable when it returns.
    pub durability: Durability,
}

impl KvWrite {
    /// Commits the changes.
    ///
    /// # Errors
    /// Any error of the disk. The store must then stop.
    pub fn run(&self, kv: &Engine) -> Result<()> {
        Ok(kv.write(&self.batch, self.durability)?)
    }
}

/// A job for the region worker.
#[derive(Debug)]
pub enum RegionJob {
    /// Build a snapshot.
    Build {
        /// The region.
        region: u64,
        /// The approximate size of a part in bytes.
        part_bytes: usize,
    },
    /// Install a snapshot.
    Install(Install),
}

/// The result of a [`RegionJob`].
#[derive(Debug)]
pub enum JobDone {
    /// The result of building a snapshot.
    Built(Result<Arc<SnapSource>>),
    /// The result of installing a snapshot.
    Installed(Result<()>),
}

impl RegionJob {
    /// Does the job.
    pub fn run(&self, kv: &Engine) -> JobDone {
        match self {
            RegionJob::Build { region, part_bytes } => {
                JobDone::Built(SnapSource::build(kv, *region, *part_bytes).map(Arc::new))
            }
            RegionJob::Install(install) => JobDone::Installed(install.run(kv)),
        }
    }
}

/// An outgoing snapshot.
#[derive(Debug, Clone)]
pub struct SnapStream {
    /// `MsgSnapshot` in its envelope, which has the receiver and the label.
    pub message: RaftMessage,
    /// The snapshot with its parts.
    pub source: Arc<SnapSource>,
}

impl SnapStream {
    /// Returns the id of the receiving store.
    pub fn to_store(&self) -> u64 {
        self.message.to_peer.map_or(0, |peer| peer.store_id)
    }
}

/// Sends an answer. Readers get the data as it is now, so call this in the order of the effects.
///
/// # Errors
/// Any error of the disk. The callers then get an unknown outcome.
pub fn answer(answer: Answer, kv: &Engine) -> Result<()> {
    match answer {
        Answer::Write(callback, answer) => callback.complete(answer),
        Answer::NoRead(callback, refusal) => callback.complete(Err(refusal)),
        Answer::Grant(callbacks, grant) => {
            // All callers share one view, because all of them asked before it was opened.
            let view = Arc::new(kv.snapshot()?);
            for callback in callbacks {
                let reader = RegionReader::new(view.clone(), grant.region.clone(), grant.term);
                callback.complete(Ok::<_, Refusal>(reader));
            }
        }
    }
    Ok(())
}
