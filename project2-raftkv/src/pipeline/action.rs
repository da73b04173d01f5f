//! The effects that all stores have in common.
//!
//! A store makes decisions, and its driver carries them out. The order matters: an action may
//! depend on all actions before it. If one fails, the ones after it must not be carried out.
//!
//! If an action depends on work in another thread, the store returns it only after this work was
//! reported. So a driver cannot break the rule that a reader sees all writes that were answered
//! before it.

use std::sync::Arc;

use proto::raft_serverpb::RaftMessage;
use standalone::engine::{Durability, Engine, WriteBatch};

use crate::log_store::LogBatch;
use crate::peer::Answer;
use crate::reader::RegionReader;
use crate::snapshot::SnapSource;
use crate::{Refusal, Result};

/// Work for the driver of any store. `J` is a job of the store's region worker.
#[derive(Debug)]
pub enum Action<J> {
    /// Send this message if possible.
    Send(Box<RaftMessage>),
    /// Commit this to the log, after all earlier log writes. Then report it.
    WriteLog(LogWrite),
    /// Commit this to the data. Then report it.
    WriteKv(KvWrite),
    /// Send this answer now, with [`answer`].
    Answer(Answer),
    /// Do this job outside the loop, after all earlier ones. Then report its result.
    Job(Box<J>),
    /// Send a snapshot on a separate connection. Then report whether it arrived.
    Stream(Box<SnapStream>),
}

/// One commit of the log.
#[derive(Debug)]
pub struct LogWrite {
    /// The number of the write. It increases with each write.
    pub id: u64,
    pub batch: LogBatch,
}

/// One commit of the data.
#[derive(Debug)]
pub struct KvWrite {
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
