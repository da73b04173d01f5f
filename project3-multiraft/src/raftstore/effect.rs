//! The effects of a store with many regions: the pipeline's [`Action`]s, and messages to the
//! scheduler. They must be carried out in the order of the list.

use std::sync::Arc;

use proto::metapb::Region;
use proto::pdpb;
use proto::raft_serverpb::RaftMessage;
use raftkv::Result;
use raftkv::peer::Answer;
use raftkv::pipeline::{Action, KvWrite, LogWrite, SnapStream};
use raftkv::snapshot::{Install, SnapSource};
use standalone::engine::Engine;

use super::{cleanup, split_check};

/// An action that the store's driver must carry out.
#[derive(Debug)]
pub enum Effect {
    /// Send this message. It may be lost: Raft tolerates that.
    Send(Box<RaftMessage>),
    /// Commit this to the log, after all earlier log writes. Then call
    /// [`log_written`](super::MultiStore::log_written).
    WriteLog(LogWrite),
    /// Commit this to the data. Then call [`kv_written`](super::MultiStore::kv_written). There is
    /// no other `WriteKv` until then.
    WriteKv(KvWrite),
    /// Answer a request now, with `raftkv::store::answer`.
    Answer(Answer),
    /// Run this job outside the loop, after all earlier jobs. Then call
    /// [`job_done`](super::MultiStore::job_done).
    Job(Box<Job>),
    /// Send a snapshot: first its parts, then this message. Then call
    /// [`snapshot_sent`](super::MultiStore::snapshot_sent).
    Stream(Box<SnapStream>),
    /// Send this to the scheduler.
    Scheduler(Box<ToScheduler>),
}

impl Effect {
    /// Returns the action for the driver. A message to the scheduler goes to `scheduler` instead.
    pub fn into_action(self, scheduler: impl FnOnce(ToScheduler)) -> Option<Action<Job>> {
        Some(match self {
            Effect::Send(message) => Action::Send(message),
            Effect::WriteLog(write) => Action::WriteLog(write),
            Effect::WriteKv(write) => Action::WriteKv(write),
            Effect::Answer(answer) => Action::Answer(answer),
            Effect::Job(job) => Action::Job(job),
            Effect::Stream(stream) => Action::Stream(stream),
            Effect::Scheduler(message) => {
                scheduler(*message);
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

impl From<Job> for Effect {
    fn from(job: Job) -> Self {
        Effect::Job(Box::new(job))
    }
}

/// A message to the scheduler. Its response comes back as an input. If a response is lost, the
/// store asks again.
#[derive(Debug, Clone, PartialEq)]
pub enum ToScheduler {
    /// A leader's heartbeat for its region, or a question with `asking_peer` and no leader. The
    /// response goes to [`operator`](super::MultiStore::operator).
    Region(pdpb::RegionHeartbeatRequest),
    /// A request for the ids of a split. The response goes to
    /// [`split_ids`](super::MultiStore::split_ids).
    AskSplit(pdpb::AskBatchSplitRequest),
    /// A report that a split is done.
    ReportSplit(pdpb::ReportBatchSplitRequest),
}

/// Work for the region worker, which runs one job after the other, in the order of the requests.
/// The order matters if one region replaces another: the old data must be deleted before the new
/// data is installed.
#[derive(Debug)]
pub enum Job {
    /// Build a snapshot.
    Build {
        region: u64,
        /// The approximate size of a part, in bytes.
        part_bytes: usize,
    },
    /// Install a snapshot.
    Install(Install),
    /// Remove the data of a destroyed peer.
    Destroy(Region),
    /// Remove data that no longer belongs to a region, because the region has become smaller.
    Sweep(Region),
    /// Measure a region, and find a key at which to split it.
    SplitCheck {
        /// The region at the time of the request.
        region: Region,
        /// The size at which the region is split, in bytes.
        split_bytes: u64,
    },
}

/// The result of a [`Job`].
#[derive(Debug)]
pub enum JobDone {
    /// The snapshot of this region, or the error from building it.
    Built(u64, Result<Arc<SnapSource>>),
    /// A snapshot of this region was installed.
    Installed(u64, Result<()>),
    /// The data of a destroyed peer was removed.
    Destroyed(u64, Result<()>),
    /// The data that no longer belonged to a region was removed.
    Swept(Result<()>),
    /// The region's size, and the key at which to split it.
    Measured(Region, Result<split_check::Measured>),
}

impl Job {
    /// Runs the job.
    pub fn run(&self, kv: &Engine) -> JobDone {
        match self {
            Job::Build { region, part_bytes } => {
                let source = SnapSource::build(kv, *region, *part_bytes);
                JobDone::Built(*region, source.map(Arc::new))
            }
            Job::Install(install) => {
                JobDone::Installed(install.region_id, install.check_and_run(kv))
            }
            Job::Destroy(region) => JobDone::Destroyed(region.id, cleanup::destroy(kv, region)),
            Job::Sweep(region) => JobDone::Swept(cleanup::sweep(kv, region)),
            Job::SplitCheck { region, split_bytes } => {
                JobDone::Measured(region.clone(), split_check::measure(kv, region, *split_bytes))
            }
        }
    }
}
