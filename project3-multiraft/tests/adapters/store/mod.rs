//! The subject of stage 3B: a store with many regions, from one start to the next. The service for
//! its clients is a type parameter, so the tests of project 4 can run transactions on the same
//! store.

#[allow(dead_code, reason = "project 4 has a service of its own")]
#[path = "../../../../project2-raftkv/tests/adapters/calls.rs"]
pub mod calls;
#[path = "../../../../project2-raftkv/tests/adapters/files.rs"]
mod files;
#[path = "../../../../project2-raftkv/tests/adapters/jobs.rs"]
mod jobs;
mod look;
#[path = "../../../../project2-raftkv/tests/adapters/view.rs"]
mod view;

use std::collections::BTreeSet;

use bytes::Bytes;
use multiraft::membership::Node;
use multiraft::raftstore::{Budget, Config, Effect as Wanted, Job, MultiStore, ToScheduler};
use multiraft_suite::harness::store::config::StoreConfig;
use multiraft_suite::harness::store::messages::{FromScheduler, SCHEDULER, ToScheduler as Report};
use prost::Message as _;
use proto::metapb::Region;
use proto::pdpb;
use proto::raft_serverpb::{RaftMessage, SnapshotChunk};
use raftkv::Result;
use raftkv::pipeline::Action;
use sim::cluster::protocol::{Channel, Cluster, Effect, Event, Input, Micros, Open};
use sim::cluster::recorder::Recorder;
use sim::seam::Subject;
use standalone::engine::Engine;

pub use calls::Service;
use jobs::{Jobs, Ran, engine_for_job};
pub use look::Shown;
use look::inspect;

/// The budget of a store with a server's settings. It is so small that a storm exceeds it.
const BUDGET: Budget = Budget { cache_bytes: 4 << 10, log_bytes: 16 << 10 };

/// A store from its `Open` to its end. `N` is the consensus node of its peers.
pub struct Life<S, N: Shown = Node> {
    running: Option<Running<S, N>>,
    recorder: Recorder,
    stopped: Option<String>,
    /// The regions that the world has seen.
    shown: BTreeSet<u64>,
}

impl<S, N: Shown> Default for Life<S, N> {
    fn default() -> Self {
        let (recorder, shown) = (Recorder::default(), BTreeSet::new());
        Life { running: None, recorder, stopped: None, shown }
    }
}

struct Running<S, N: Shown> {
    store: MultiStore<N>,
    kv: Engine,
    /// The table of the log.
    table: Engine,
    calls: S,
    jobs: Jobs<Job>,
    busy_jobs: bool,
    is_server: bool,
    recorder: Recorder,
}

impl<S: Service, N: Shown> Subject<Cluster> for Life<S, N> {
    fn handle(&mut self, input: Input) -> Vec<Effect> {
        let only_looks = matches!(input.event, Event::Look);
        let done = match input.event {
            Event::Open(open) => {
                self.recorder = Recorder::new(open.files.clone());
                Running::open(&open, input.now, self.recorder.clone()).map(|running| {
                    self.running = Some(running);
                })
            }
            _ if self.stopped.is_some() => return Vec::new(),
            event => match &mut self.running {
                Some(running) => running.handle(event, input.now, input.look.is_some()),
                None => panic!("the world must open the store first"),
            },
        };
        if let Err(error) = done {
            self.stopped = Some(error.to_string());
        }
        let mut effects = self.recorder.take();
        if let (Some(look), Some(running), None) = (input.look, &self.running, &self.stopped) {
            let inspected = inspect(&running.store, &running.kv, &look, &mut self.shown);
            // An inspection is a reader, so it may write pages and meet the failure of a disk.
            match running.kv.check().and(running.table.check()) {
                Ok(()) => effects.push(Effect::Inspected(Box::new(inspected))),
                // The world ignores all other effects of a look. The next event stops the store.
                Err(_) if only_looks => {}
                Err(error) => {
                    effects.extend(self.recorder.take());
                    self.stopped = Some(error.to_string());
                }
            }
        }
        if let Some(why) = &self.stopped {
            effects.push(Effect::Stopped { why: why.clone() });
        }
        effects
    }
}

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

impl<S: Service, N: Shown> Running<S, N> {
    fn open(open: &Open, now: Micros, recorder: Recorder) -> Result<Self> {
        let (kv, table, log) = files::open(&recorder, false)?;
        let is_server = files::is_server(&recorder);
        let config = config(open, is_server);
        let mut store = if is_server {
            MultiStore::open_as_server(&kv, log.clone(), config, BUDGET, N::make, now)?
        } else {
            MultiStore::open(&kv, log.clone(), config, N::make, now)?
        };
        files::note_whole(&recorder)?;
        let (calls, jobs) = (S::new(open.seed), Jobs::new(kv.clone(), log, recorder.clone()));
        if let Some(observer) = calls.observer() {
            store.observe(observer);
        }
        Ok(Running {
            store,
            kv,
            table,
            calls,
            jobs,
            busy_jobs: open.has_busy_jobs(),
            is_server,
            recorder,
        })
    }

    fn handle(&mut self, event: Event, now: Micros, ends_round: bool) -> Result<()> {
        self.calls.set_now(now);
        self.store.set_now(now);
        match event {
            // An inspection must not change the store. Work that is due waits for the next event.
            Event::Open(_) | Event::Look => return Ok(()),
            Event::Unreachable { channel: Channel::Scheduler | Channel::Client, .. } => {}
            Event::Tick => {
                self.jobs.tick()?;
                self.store.tick(now)?;
            }
            Event::Message { from, channel, bytes } => {
                self.message(from, channel, &Bytes::from(bytes.into_vec()))?;
            }
            Event::Unreachable { to, channel: Channel::Snapshot } => self.store.snapshots_lost(to),
            Event::Unreachable { to, channel: Channel::Raft } => self.store.unreachable(to),
            Event::Request { id, method, bytes, deadline } => {
                self.calls.begin(id, &method, &bytes, deadline);
            }
            Event::RunJob { id } => self.job(id)?,
            Event::FailDisk { file, call, nth } => self.recorder.fail(&file, call, nth),
        }
        if !ends_round {
            return self.pass_requests(now);
        }
        // A server commits early if it happens to be idle after a step of a transaction.
        if self.is_server && now.is_multiple_of(7) && self.store.postpones_commit() {
            self.store.commit_early();
        }
        self.go_on(now)?;
        for effect in self.calls.take_overdue(now) {
            self.recorder.note(effect);
        }
        Ok(())
    }

    fn message(&mut self, from: u64, channel: Channel, bytes: &Bytes) -> Result<()> {
        // The sender in the envelope must match the connection.
        let sent_by = |message: &RaftMessage| message.from_peer.is_some_and(|p| p.store_id == from);
        match channel {
            Channel::Snapshot if self.jobs.confirms(from, bytes) => {
                self.store.snapshot_progress(from);
                Ok(())
            }
            Channel::Snapshot => {
                let Ok(chunk) = SnapshotChunk::decode(bytes.clone()) else { return Ok(()) };
                let Some(message) = chunk.message.filter(sent_by) else { return Ok(()) };
                self.store.snapshot_part(message, &chunk.data)
            }
            Channel::Raft => match RaftMessage::decode(bytes.clone()) {
                Ok(message) if sent_by(&message) => self.store.message(message),
                _ => Ok(()),
            },
            Channel::Scheduler if from == SCHEDULER => {
                match FromScheduler::decode(bytes) {
                    Some(FromScheduler::Operator(bytes)) => {
                        if let Ok(operator) = pdpb::RegionHeartbeatResponse::decode(&bytes[..]) {
                            self.store.operator(operator);
                        }
                    }
                    Some(FromScheduler::SplitIds { asked, ids }) => {
                        let asked = Region::decode(&asked[..]);
                        let ids = pdpb::AskBatchSplitResponse::decode(&ids[..]);
                        if let (Ok(asked), Ok(ids)) = (asked, ids) {
                            self.store.split_ids(&asked, ids.ids);
                        }
                    }
                    None => {}
                }
                Ok(())
            }
            Channel::Scheduler | Channel::Client => {
                self.calls.message(from, bytes);
                Ok(())
            }
        }
    }

    fn job(&mut self, id: u64) -> Result<()> {
        match self.jobs.run(id)? {
            Ran::Log(id) => self.store.log_written(id),
            Ran::Kv => self.store.kv_written(),
            Ran::Job(job) => {
                self.store.job_done(job.run(&engine_for_job(&self.kv, self.busy_jobs)))
            }
            Ran::Nothing => Ok(()),
        }
    }

    /// Runs the handlers, and passes their requests to the store.
    fn pass_requests(&mut self, now: Micros) -> Result<()> {
        self.calls.run();
        self.reply();
        for (request, deadline) in self.calls.take_asked() {
            self.store.request(request, now, deadline)?;
        }
        Ok(())
    }

    /// Runs the handlers, then the store, then the store's effects, until nothing is left to do.
    fn go_on(&mut self, now: Micros) -> Result<()> {
        loop {
            self.pass_requests(now)?;
            let effects = self.store.poll()?;
            if effects.is_empty() && !self.store.has_work() {
                return Ok(());
            }
            for effect in effects {
                self.carry_out(effect)?;
            }
        }
    }

    fn carry_out(&mut self, effect: Wanted) -> Result<()> {
        let Some(action) = effect.into_action(|message| report(&self.recorder, message)) else {
            return Ok(());
        };
        let answers = matches!(action, Action::Answer(_));
        self.jobs.carry_out(action)?;
        if answers {
            // Reply at once, so that the effects are recorded in the right order.
            self.calls.run();
            self.reply();
        }
        Ok(())
    }

    fn reply(&mut self) {
        for effect in self.calls.take_effects() {
            self.recorder.note(effect);
        }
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
