//! The subject of the world tests: one run of one store.

use bytes::Bytes;
use prost::Message as _;
use proto::raft_serverpb::{RaftMessage, SnapshotChunk};
use raftkv::pipeline::Action;
use raftkv::store::{Config, Effect as Wanted, RegionJob};
use raftkv::{Result, Store};
use raftkv_suite::harness::config::StoreConfig;
use sim::cluster::protocol::{Channel, Cluster, Effect, Event, Input, Micros, Open};
use sim::cluster::recorder::Recorder;
use sim::seam::Subject;
use standalone::engine::Engine;

use super::calls::{Calls, Service};
use super::files;
use super::jobs::{Jobs, Ran, engine_for_job};
use super::look::inspect;

/// One run of a store, from its `Open` on.
#[derive(Default)]
pub struct Life {
    running: Option<Running>,
    recorder: Recorder,
    stopped: Option<String>,
}

struct Running {
    store: Store,
    kv: Engine,
    /// The table of the log.
    table: Engine,
    calls: Calls,
    jobs: Jobs<RegionJob>,
    busy_jobs: bool,
    recorder: Recorder,
}

impl Subject<Cluster> for Life {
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
                None => panic!("the world must open a store first"),
            },
        };
        if let Err(error) = done {
            self.stopped = Some(error.to_string());
        }
        let mut effects = self.recorder.take();
        if let (Some(look), Some(running), None) = (input.look, &self.running, &self.stopped) {
            let inspected = inspect(&running.store, &running.kv, &look);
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
    let mut config = Config::new(open.node, wanted.members);
    config.new_disk = open.seed;
    config.tick = open.tick;
    config.raft.seed = open.seed;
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
    config
}

impl Running {
    fn open(open: &Open, now: Micros, recorder: Recorder) -> Result<Running> {
        let (kv, table, log) = files::open(&recorder, true)?;
        let is_server = files::is_server(&recorder);
        let open_store = if is_server { Store::open_as_server } else { Store::open };
        let store = open_store(kv.clone(), log.clone(), config(open, is_server), now)?;
        files::note_whole(&recorder)?;
        let (calls, jobs) = (Calls::new(open.seed), Jobs::new(kv.clone(), log, recorder.clone()));
        Ok(Running { store, kv, table, calls, jobs, busy_jobs: open.has_busy_jobs(), recorder })
    }

    fn handle(&mut self, event: Event, now: Micros, ends_round: bool) -> Result<()> {
        self.calls.set_now(now);
        self.store.set_now(now);
        match event {
            // Inspecting a store must not change it: its pending work belongs to the next event.
            Event::Open(_) | Event::Look => return Ok(()),
            Event::Tick => {
                self.jobs.tick()?;
                self.store.tick(now)?;
            }
            Event::Message { from, channel, bytes } => {
                self.message(from, channel, &Bytes::from(bytes.into_vec()))?;
            }
            Event::Unreachable { to, channel: Channel::Snapshot } => {
                self.store.snapshot_sent(to, false);
            }
            Event::Unreachable { to, .. } => self.store.unreachable(to),
            Event::Request { id, method, bytes, deadline } => {
                self.calls.begin(id, &method, &bytes, deadline);
            }
            Event::RunJob { id } => self.job(id)?,
            Event::FailDisk { file, call, nth } => self.recorder.fail(&file, call, nth),
        }
        if !ends_round {
            return self.pass_requests(now);
        }
        self.go_on(now)?;
        for effect in self.calls.take_overdue(now) {
            self.recorder.note(effect);
        }
        Ok(())
    }

    fn message(&mut self, from: u64, channel: Channel, bytes: &Bytes) -> Result<()> {
        // The envelope must name the sender of the connection.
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
            _ => match RaftMessage::decode(bytes.clone()) {
                Ok(message) if sent_by(&message) => self.store.message(message),
                _ => Ok(()),
            },
        }
    }

    fn job(&mut self, id: u64) -> Result<()> {
        match self.jobs.run(id)? {
            Ran::Log(id) => self.store.log_written(id),
            Ran::Kv => self.store.kv_written(),
            Ran::Job(job) => {
                self.store.region_done(job.run(&engine_for_job(&self.kv, self.busy_jobs)))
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

    /// Runs the handlers, then the store, then its effects, until nothing more can be done now.
    fn go_on(&mut self, now: Micros) -> Result<()> {
        loop {
            self.pass_requests(now)?;
            let effects = self.store.poll()?;
            if effects.is_empty() {
                return Ok(());
            }
            for effect in effects {
                self.carry_out(effect)?;
            }
        }
    }

    fn carry_out(&mut self, effect: Wanted) -> Result<()> {
        let Some(action) = effect.into_action() else { return Ok(()) };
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
