//! Carries out the actions of a store's pipeline in a simulated world. The adapters of projects 2
//! and 3 share this file. Work that a server gives to a thread waits here until the world runs it.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use prost::Message as _;
use proto::raft_serverpb::SnapshotChunk;
use raftkv::Result;
use raftkv::log_store::LogStore;
use raftkv::pipeline::{Action, Watchdog, answer};
use sim::cluster::protocol::{Channel, Effect, Lane};
use sim::cluster::recorder::Recorder;
use standalone::engine::{CF_DEFAULT, Durability, Engine, WriteBatch};

/// The next step for the store after the world has run an action.
pub enum Ran<J> {
    /// Report this log write.
    Log(u64),
    /// Report the commit of the data.
    Kv,
    /// Do this job of the region worker, and report its result.
    Job(Box<J>),
    /// There is nothing to report.
    Nothing,
}

/// Returns the engine for one job. If the store is `busy`, a synced commit follows each commit of
/// the job before its next step, as one from the store's other threads may.
pub fn engine_for_job(kv: &Engine, busy: bool) -> Engine {
    if !busy {
        return kv.clone();
    }
    let (other, has_committed) = (kv.clone(), AtomicBool::new(false));
    kv.before_each_step(move |is_commit| {
        if has_committed.swap(is_commit, Ordering::Relaxed) {
            let mut batch = WriteBatch::new();
            batch.delete(CF_DEFAULT, b"no key of any region".to_vec());
            // If the disk has failed, the job's next step fails, too.
            let _ = other.write(&batch, Durability::Immediate);
        }
    })
}

/// The waiting actions of a store. `J` is a job of its region worker.
pub struct Jobs<J> {
    kv: Engine,
    log: Arc<dyn LogStore>,
    recorder: Recorder,
    waiting: BTreeMap<u64, Action<J>>,
    last_id: u64,
    /// True if the store has the server's guards against stuck disks and slow links.
    is_checked: bool,
    is_server: bool,
    watchdog: Watchdog,
}

impl<J> Jobs<J> {
    pub fn new(kv: Engine, log: Arc<dyn LogStore>, recorder: Recorder) -> Self {
        let (is_checked, watchdog) = (super::files::is_checked(&recorder), Watchdog::default());
        let (is_server, waiting) = (super::files::is_server(&recorder), BTreeMap::new());
        Jobs { kv, log, recorder, waiting, last_id: 0, is_checked, is_server, watchdog }
    }

    /// Handles a tick.
    pub fn tick(&mut self) -> Result<()> {
        if self.is_checked {
            self.kv.check()?;
            self.watchdog.tick();
        }
        Ok(())
    }

    /// Confirms a chunk of a snapshot with an empty one, as a real connection would. Returns true if
    /// `chunk` is such a confirmation.
    pub fn confirms(&self, from: u64, chunk: &[u8]) -> bool {
        if self.is_checked && !chunk.is_empty() {
            let bytes = Vec::new().into();
            self.recorder.note(Effect::Send { to: from, channel: Channel::Snapshot, bytes });
        }
        self.is_checked && chunk.is_empty()
    }

    /// Sends a message or an answer now. Asks the world to run any other action later.
    pub fn carry_out(&mut self, action: Action<J>) -> Result<()> {
        if !self.watchdog.admits(&action) {
            return Ok(());
        }
        let lane = match action {
            Action::Send(_) | Action::Answer(_) => return self.execute(action).map(drop),
            Action::WriteLog(_) => Lane::LogWrite,
            Action::WriteKv(_) => Lane::Apply,
            Action::Job(_) | Action::Stream(_) => Lane::Region,
        };
        self.last_id += 1;
        self.waiting.insert(self.last_id, action);
        self.recorder.note(Effect::Job { id: self.last_id, lane });
        Ok(())
    }

    /// Runs the waiting action with this id.
    pub fn run(&mut self, id: u64) -> Result<Ran<J>> {
        self.waiting.remove(&id).map_or(Ok(Ran::Nothing), |action| self.execute(action))
    }

    fn execute(&mut self, action: Action<J>) -> Result<Ran<J>> {
        match action {
            Action::WriteLog(write) => {
                self.watchdog.log_written(write.id);
                return self.log.commit(&write.batch).map(|()| Ran::Log(write.id));
            }
            Action::WriteKv(mut write) => {
                if self.is_server {
                    write.batch.simplify();
                    // A server adds syncs, depending on the speed of its disk.
                    if self.last_id.is_multiple_of(16) {
                        write.durability = Durability::Immediate;
                    }
                }
                self.watchdog.kv_written();
                return write.run(&self.kv).map(|()| Ran::Kv);
            }
            Action::Job(job) => return Ok(Ran::Job(job)),
            Action::Answer(given) => answer(given, &self.kv)?,
            Action::Send(message) => {
                let to = message.to_peer.map_or(0, |peer| peer.store_id);
                let bytes = message.encode_to_vec().into();
                self.recorder.note(Effect::Send { to, channel: Channel::Raft, bytes });
            }
            Action::Stream(stream) => {
                let to = stream.to_store();
                let mut parts = stream.source.parts();
                while let Some(part) = parts.next_part()? {
                    let message = Some(stream.message.clone());
                    let chunk = SnapshotChunk { message, data: part.encode().into() };
                    let bytes = chunk.encode_to_vec().into();
                    self.recorder.note(Effect::Send { to, channel: Channel::Snapshot, bytes });
                }
            }
        }
        Ok(Ran::Nothing)
    }
}
