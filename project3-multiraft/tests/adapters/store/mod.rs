//! The subject of stage 3B: a store with many regions, from one start to the next. The service for
//! its clients is a type parameter, so the tests of project 4 can run transactions on the same
//! store.

#[allow(dead_code, reason = "project 4 has a service of its own")]
#[path = "../../../../project2-raftkv/tests/adapters/calls.rs"]
pub mod calls;
#[path = "../../../../project2-raftkv/tests/adapters/cause.rs"]
mod cause;
#[path = "../../../../project2-raftkv/tests/adapters/files.rs"]
mod files;
#[path = "../../../../project2-raftkv/tests/adapters/jobs.rs"]
mod jobs;
#[path = "../../../../project2-raftkv/tests/adapters/life.rs"]
pub mod life;
mod look;
#[path = "../../../../project2-raftkv/tests/adapters/view.rs"]
mod view;

use std::collections::BTreeSet;
use std::sync::Arc;

use bytes::Bytes;
use multiraft::membership::Node;
use multiraft::raftstore::{Budget, Config, Effect as Wanted, Job, MultiStore, ToScheduler};
use multiraft_harness::store::config::StoreConfig;
use multiraft_harness::store::messages::{FromScheduler, SCHEDULER, ToScheduler as Report};
use prost::Message as _;
use proto::metapb::Region;
use proto::pdpb;
use raftkv::Result;
use raftkv::log_store::LogStore;
use raftkv::pipeline::Action;
use sim::cluster::protocol::{Channel, Effect, Inspected, Look, Micros, Open};
use sim::cluster::recorder::Recorder;
use standalone::engine::Engine;

pub use calls::Service;
use life::{Driven, Step};
pub use look::Shown;

/// The budget of a store with a server's settings. It is so small that a storm exceeds it.
const BUDGET: Budget = Budget { cache_bytes: 4 << 10, log_bytes: 16 << 10 };

/// A store from its `Open` to its end. `N` is the consensus node of its peers.
pub type Life<S, N = Node> = life::Life<S, MultiStore<N>>;

fn config(open: &Open, is_server: bool) -> Config {
    let wanted = StoreConfig::decode(&open.config).expect("the suite's own bytes");
    let mut config = Config::new(open.node, 1);
    config.first_regions = wanted
        .regions
        .iter()
        .map(|bytes| Region::decode(&bytes[..]).expect("the suite's own bytes"))
        .collect();
    config.raft.seed = open.seed;
    config.tick = open.tick;
    config.split_bytes = wanted.split_bytes;
    config.raft.lease_read = wanted.lease_read;
    config.gc.entries = wanted.gc_entries;
    if is_server {
        return config;
    }
    config.raft.election_tick = wanted.election_tick;
    config.raft.skip_bcast_commit = wanted.disciplined;
    config.raft.pre_vote = wanted.disciplined;
    config.raft.check_quorum = wanted.disciplined;
    config.gc.bytes = wanted.gc_bytes;
    config.part_bytes = wanted.part_bytes;
    config.install_at_once = wanted.install_at_once;
    config.snapshot_patience = wanted.snapshot_patience;
    config.hold = wanted.hold;
    config.heartbeat_ticks = wanted.heartbeat_ticks;
    config.stale_ticks = wanted.stale_ticks;
    config.sleep_ticks = wanted.sleep_ticks;
    config
}

impl<N: Shown> Driven for MultiStore<N> {
    type Job = Job;
    type Effect = Wanted;
    const HAS_JOURNAL: bool = false;

    fn start(
        kv: &Engine,
        log: Arc<dyn LogStore>,
        open: &Open,
        is_server: bool,
        now: Micros,
    ) -> Result<Self> {
        if is_server {
            return Self::open_as_server(kv, log, config(open, true), BUDGET, N::make, now);
        }
        Self::open(kv, log, config(open, false), N::make, now)
    }

    fn serve(&mut self, calls: &impl Service) {
        calls.observer().into_iter().for_each(|observer| self.observe(observer));
    }

    fn step(&mut self, step: Step<'_, Self::Job>, now: Micros) -> Result<()> {
        match step {
            Step::Now => self.set_now(now),
            Step::Tick => self.tick(now)?,
            Step::Check => self.check_invariants(),
            Step::Message(message) => self.message(message)?,
            Step::SnapshotPart(message, data) => self.snapshot_part(message, data)?,
            Step::SnapshotProgress(from) => self.snapshot_progress(from),
            Step::SnapshotLost(to) => self.snapshots_lost(to),
            Step::Unreachable(to) => self.unreachable(to),
            Step::Request(request, deadline) => self.request(request, now, deadline)?,
            Step::LogWritten(id) => self.log_written(id)?,
            Step::KvWritten => self.kv_written()?,
            Step::Job(job, kv) => self.job_done(job.run(kv))?,
        }
        Ok(())
    }

    fn hear_scheduler(&mut self, from: u64, bytes: &Bytes) -> bool {
        match FromScheduler::decode(bytes).filter(|_| from == SCHEDULER) {
            Some(FromScheduler::Operator(bytes)) => {
                if let Ok(operator) = pdpb::RegionHeartbeatResponse::decode(&bytes[..]) {
                    self.operator(operator);
                }
            }
            Some(FromScheduler::SplitIds { asked, ids }) => {
                let asked = Region::decode(&asked[..]);
                let ids = pdpb::AskBatchSplitResponse::decode(&ids[..]);
                if let (Ok(asked), Ok(ids)) = (asked, ids) {
                    self.split_ids(&asked, ids.ids);
                }
            }
            None => {}
        }
        from == SCHEDULER
    }

    /// A server commits early if it happens to be idle after a step of a transaction.
    fn before_server_round(&mut self, now: Micros) {
        if now.is_multiple_of(7) && self.postpones_commit() {
            self.commit_early();
        }
    }

    fn round(&mut self) -> Result<Option<Vec<Wanted>>> {
        Ok(Some(self.poll()?).filter(|effects| !effects.is_empty() || self.has_work()))
    }

    fn action(effect: Wanted, recorder: &Recorder) -> Option<Action<Job>> {
        effect.into_action(|message| report(recorder, message))
    }

    fn inspect(&self, kv: &Engine, look: &Look, shown: &mut BTreeSet<u64>) -> Inspected {
        look::inspect(self, kv, look, shown)
    }
}

/// Sends a message to the scheduler.
fn report(recorder: &Recorder, message: ToScheduler) {
    let report = match message {
        ToScheduler::Region(heartbeat) => Report::Region(heartbeat.encode_to_vec()),
        ToScheduler::AskSplit(ask) => Report::AskSplit(ask.encode_to_vec()),
        ToScheduler::ReportSplit(split) => Report::ReportSplit(split.encode_to_vec()),
    };
    let bytes = report.encode().into();
    recorder.note(Effect::Send { to: SCHEDULER, channel: Channel::Scheduler, bytes });
}
