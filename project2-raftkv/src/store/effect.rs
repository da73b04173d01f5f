//! The effects of a store with one peer: the pipeline's [`Action`]s, and answers about disks.

use std::sync::Arc;

use proto::raft_serverpb::RaftMessage;
use standalone::engine::Engine;

use crate::Result;
use crate::callback::Callback;
use crate::peer::Answer;
use crate::pipeline::{Action, KvWrite, LogWrite, SnapStream};
use crate::snapshot::{Install, SnapSource};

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
    /// Send this answer now, with [`answer`](super::answer).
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

impl Effect {
    /// Returns the action for the driver. [`Effect::Met`] needs none, and is completed here.
    pub fn into_action(self) -> Option<Action<RegionJob>> {
        Some(match self {
            Effect::Send(message) => Action::Send(message),
            Effect::WriteLog(write) => Action::WriteLog(write),
            Effect::WriteKv(write) => Action::WriteKv(write),
            Effect::Answer(answer) => Action::Answer(answer),
            Effect::Region(job) => Action::Job(job),
            Effect::Stream(stream) => Action::Stream(stream),
            Effect::Met(callback, welcome) => {
                callback.complete(welcome);
                return None;
            }
        })
    }
}

impl From<LogWrite> for Effect {
    fn from(write: LogWrite) -> Self {
        Effect::WriteLog(write)
    }
}

impl From<KvWrite> for Effect {
    fn from(write: KvWrite) -> Self {
        Effect::WriteKv(write)
    }
}

/// A job for the region worker.
#[derive(Debug)]
pub enum RegionJob {
    /// Build a snapshot.
    Build {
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
            RegionJob::Install(install) => JobDone::Installed(install.check_and_run(kv)),
        }
    }
}
