//! The subjects of the handoff tests: a peer with a scripted node, a store without a world, and
//! single jobs.

mod job;
mod node;
mod peer;
mod store;

use std::sync::Arc;

use raftkv::Result;
use raftkv::log_store::{LogStore, RedbLog};
use raftkv_harness::scripted::{Handoff, Input, Report};
use sim::disk::RecordingDisk;
use sim::seam::Subject;
use standalone::engine::{Engine, Options};

use super::cause::cause;

/// The subjects. Each is created with its first input, so that a test needs only its own holes.
#[derive(Default)]
pub struct Subjects {
    peer: Option<peer::PeerUnderTest>,
    store: Option<store::StoreUnderTest>,
}

impl Subject<Handoff> for Subjects {
    fn handle(&mut self, input: Input) -> Vec<Result<Report, String>> {
        vec![self.pass_on(input).map_err(|error| cause(&error))]
    }
}

impl Subjects {
    fn pass_on(&mut self, input: Input) -> Result<Report> {
        match input {
            Input::Peer(input) => {
                let peer = self.peer.take().map_or_else(peer::PeerUnderTest::new, Ok)?;
                self.peer.insert(peer).handle(input)
            }
            Input::Store(input) => {
                let store = self.store.take().map_or_else(store::StoreUnderTest::new, Ok)?;
                self.store.insert(store).handle(input)
            }
            Input::Job(job, failing_call) => job::run(job, failing_call),
        }
    }
}

fn empty_engine() -> Result<Engine> {
    let options = Options { cache_bytes: 4 << 20, verify: false, ..Options::default() };
    Ok(Engine::with_backend(RecordingDisk::new(Vec::new()), &options)?)
}

fn empty_log() -> Result<Arc<dyn LogStore>> {
    Ok(Arc::new(RedbLog::new(empty_engine()?)))
}
