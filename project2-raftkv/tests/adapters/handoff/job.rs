//! One job on the files of a region, with a disk that fails at a chosen call.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use prost::Message as _;
use proto::eraftpb::{Entry, HardState};
use proto::raft_serverpb::{PeerState, RaftApplyState, RaftLocalState, RaftTruncatedState};
use raftkv::log_store::{LogBatch, LogOp, LogStore, RedbLog};
use raftkv::peer_storage::{self, INIT_INDEX, first_apply_state};
use raftkv::region::{FIRST_REGION as REGION, first_region};
use raftkv::snapshot::{Install, SnapSource};
use raftkv::{Result, keys};
use raftkv_harness::scripted::{Job, MANY_KEYS, Report};
use redb::{BackendError, StorageBackend};
use sim::disk::RecordingDisk;
use standalone::engine::{CF_DEFAULT, Durability, Engine, Options, WriteBatch};
use standalone::keys::raw_key;

use crate::adapters::cause::cause;

/// The index of the last of the three writes.
const APPLIED: u64 = INIT_INDEX + 3;

/// The reads and syncs of both files.
#[derive(Debug, Default)]
struct Calls {
    made: AtomicU64,
    /// The number of the call that fails, or 0.
    failing: AtomicU64,
    /// The number of the last sync, or 0.
    last_sync: AtomicU64,
}

#[derive(Debug)]
struct Disk(RecordingDisk, Arc<Calls>);

impl Disk {
    fn call(&self) -> io::Result<&RecordingDisk> {
        if self.1.made.fetch_add(1, Relaxed) + 1 == self.1.failing.load(Relaxed) {
            return Err(io::Error::other("the disk failed (injected by the test)"));
        }
        Ok(&self.0)
    }
}

impl StorageBackend for Disk {
    fn len(&self) -> Result<u64, BackendError> {
        self.0.len()
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> Result<(), BackendError> {
        self.call()?.read(offset, out)
    }

    fn set_len(&self, len: u64) -> Result<(), BackendError> {
        self.0.set_len(len)
    }

    fn sync_data(&self) -> Result<(), BackendError> {
        self.1.last_sync.store(self.1.made.load(Relaxed) + 1, Relaxed);
        self.call()?.sync_data()
    }

    fn write(&self, offset: u64, data: &[u8]) -> Result<(), BackendError> {
        // redb repeats some failed writes by itself. A failed sync always fails the commit.
        self.0.write(offset, data)
    }
}

/// Runs a job on new files.
///
/// # Errors
/// The files cannot be prepared. The job's own error is in the report.
pub fn run(job: Job, failing_call: u64) -> Result<Report> {
    let calls = Arc::new(Calls::default());
    // Without a cache, each read reaches the disk.
    let options = Options { cache_bytes: 0, verify: false, ..Options::default() };
    let engine = || Engine::with_backend(Disk(RecordingDisk::default(), calls.clone()), &options);
    let (kv, log) = (engine()?, Arc::new(RedbLog::new(engine()?)));
    let mut batch = WriteBatch::new();
    peer_storage::create(&*log, &first_region(vec![1]), &mut batch)?;
    (INIT_INDEX + 1..=APPLIED).for_each(|index| apply(&mut batch, index));
    kv.write(&batch, Durability::Immediate)?;

    let mut report = Report::default();
    // The log outlives the job, because closing a file also writes to it.
    let work = prepare(job, &kv, log.clone())?;
    calls.made.store(0, Relaxed);
    calls.last_sync.store(0, Relaxed);
    calls.failing.store(failing_call, Relaxed);
    report.job_error = work(&mut report).err().map(|error| cause(&error));
    // After a sync, redb reads pages in order to free them. The commit does not depend on that.
    report.disk_calls = match calls.last_sync.load(Relaxed) {
        0 => calls.made.load(Relaxed),
        last_sync => last_sync,
    };
    Ok(report)
}

/// Adds the effect of the entry with this index: one new key.
fn apply(batch: &mut WriteBatch, index: u64) {
    batch.put(CF_DEFAULT, raw_key(format!("key{index}").as_bytes()), b"value".to_vec());
    let state = RaftApplyState { applied_index: index, commit_index: index, ..first_apply_state() };
    batch.put(CF_DEFAULT, keys::apply_state_key(REGION), state.encode_to_vec());
}

/// Returns the entries of the three writes.
fn entries() -> Vec<Entry> {
    (INIT_INDEX + 1..=APPLIED).map(|index| Entry { index, term: 6, ..Default::default() }).collect()
}

/// Returns the raft state after a snapshot at [`APPLIED`].
fn state_after_snapshot() -> RaftLocalState {
    let hard_state = Some(HardState { term: 6, vote: 0, commit: APPLIED });
    RaftLocalState { hard_state, last_index: APPLIED }
}

type Work<'a> = Box<dyn FnOnce(&mut Report) -> Result<()> + 'a>;

/// Brings the files into the state in which the job begins, and returns the job.
fn prepare(job: Job, kv: &Engine, log: Arc<RedbLog>) -> Result<Work<'_>> {
    let mut batch = WriteBatch::new();
    let commit = |log: &RedbLog, op| log.commit(&LogBatch { ops: vec![op], sync: true });
    let work: Work = match job {
        Job::Open | Job::OpenWithoutApplyState | Job::OpenWithoutLog => {
            let copy = state_after_snapshot().encode_to_vec();
            batch.put(CF_DEFAULT, keys::snapshot_raft_state_key(REGION), copy);
            let (applied_index, commit_index) = (APPLIED, APPLIED);
            let truncated_state = Some(RaftTruncatedState { index: APPLIED, term: 6 });
            let state =
                RaftApplyState { applied_index, truncated_state, commit_index, commit_term: 6 };
            batch.put(CF_DEFAULT, keys::apply_state_key(REGION), state.encode_to_vec());
            match job {
                Job::OpenWithoutApplyState => {
                    // The log is complete, so only the missing state can stop the peer.
                    commit(&log, LogOp::Append { region: REGION, entries: entries() })?;
                    commit(&log, LogOp::State { region: REGION, state: state_after_snapshot() })?;
                    batch.delete(CF_DEFAULT, keys::apply_state_key(REGION));
                }
                Job::OpenWithoutLog => commit(&log, LogOp::Clear { region: REGION })?,
                _ => {}
            }
            Box::new(move |_| {
                peer_storage::open(&kv.snapshot()?, log, first_region(vec![1])).map(drop)
            })
        }
        Job::Compact => {
            for entry in entries() {
                commit(&log, LogOp::Append { region: REGION, entries: vec![entry] })?;
            }
            Box::new(move |_| commit(&log, LogOp::Compact { region: REGION, index: APPLIED - 1 }))
        }
        Job::Build => Box::new(|_| SnapSource::build(kv, REGION, 1).map(drop)),
        Job::BuildAfterRemoval => {
            peer_storage::put_region(&mut batch, &first_region(vec![1]), PeerState::Tombstone);
            Box::new(|_| SnapSource::build(kv, REGION, 1).map(drop))
        }
        Job::BuildWhileApplying => Box::new(|report| build_while_applying(kv, report)),
        Job::Install { at_once, damaged } => installation(kv, &mut batch, at_once, damaged)?,
        Job::InstallOverManyKeys => {
            for number in 0..MANY_KEYS {
                batch.put(CF_DEFAULT, raw_key(&number.to_be_bytes()), Vec::new());
            }
            installation(kv, &mut batch, true, false)?
        }
    };
    kv.write(&batch, Durability::Immediate)?;
    Ok(work)
}

/// Adds the parts of a snapshot of the region to `batch`, and returns the job that installs them.
fn installation<'a>(
    kv: &'a Engine,
    batch: &mut WriteBatch,
    at_once: bool,
    damaged: bool,
) -> Result<Work<'a>> {
    let source = SnapSource::build(kv, REGION, 1)?;
    let mut parts = source.parts();
    while let Some(part) = parts.next_part()? {
        let cut = usize::from(damaged && part.number + 1 == part.of);
        let key = keys::snapshot_part_key(REGION, part.number.into());
        batch.put(CF_DEFAULT, key, part.body[..part.body.len() - cut].to_vec());
    }
    // Raft accepts only a snapshot that is ahead of the data.
    batch.put(CF_DEFAULT, keys::apply_state_key(REGION), first_apply_state().encode_to_vec());
    let install = Install {
        region_id: REGION,
        snapshot: source.snapshot().clone(),
        raft_state: state_after_snapshot(),
        at_once: if at_once { u64::MAX } else { 0 },
        bytes: 100,
    };
    Ok(Box::new(move |report| {
        let commits = Arc::new(AtomicU64::new(0));
        let counter = commits.clone();
        let result = install.run(&kv.before_each_step(move |is_commit| {
            counter.fetch_add(is_commit.into(), Relaxed);
        }));
        report.job_commits = commits.load(Relaxed);
        result
    }))
}

fn build_while_applying(kv: &Engine, report: &mut Report) -> Result<()> {
    let (other, applied) = (kv.clone(), AtomicU64::new(APPLIED));
    let busy = kv.before_each_step(move |_| {
        let mut batch = WriteBatch::new();
        apply(&mut batch, applied.fetch_add(1, Relaxed) + 1);
        other.write(&batch, Durability::None).expect("this job's disk works");
    });
    let source = SnapSource::build(&busy, REGION, 1)?;
    report.snapshot.0 = source.snapshot().encode_to_vec().into();
    let mut parts = source.parts();
    while let Some(part) = parts.next_part()? {
        report.snapshot.1.push(part.encode().into());
    }
    Ok(())
}
