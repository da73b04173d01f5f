//! The subject of the world tests: a store with one region.

use std::collections::BTreeSet;
use std::sync::Arc;

use raftkv::log_store::LogStore;
use raftkv::pipeline::Action;
use raftkv::store::{Config, Effect, RegionJob};
use raftkv::{Result, Store};
use raftkv_harness::config::StoreConfig;
use sim::cluster::protocol::{Inspected, Look, Micros, Open};
use sim::cluster::recorder::Recorder;
use standalone::engine::Engine;

use super::life::{self, Driven, Step};

/// One run of a store, from its `Open` on.
pub type Life = life::Life<super::calls::Calls, Store>;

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

impl Driven for Store {
    type Job = RegionJob;
    type Effect = Effect;
    const HAS_JOURNAL: bool = true;

    fn start(
        kv: &Engine,
        log: Arc<dyn LogStore>,
        open: &Open,
        is_server: bool,
        now: Micros,
    ) -> Result<Self> {
        let start = if is_server { Store::open_as_server } else { Store::open };
        start(kv.clone(), log, config(open, is_server), now)
    }

    fn step(&mut self, step: Step<'_, Self::Job>, now: Micros) -> Result<()> {
        match step {
            Step::Now => self.set_now(now),
            Step::Tick => self.tick(now)?,
            Step::Check => self.check_invariants(),
            Step::Message(message) => self.message(message)?,
            Step::SnapshotPart(message, data) => self.snapshot_part(message, data)?,
            Step::SnapshotProgress(from) => self.snapshot_progress(from),
            Step::SnapshotLost(to) => self.snapshot_sent(to, false),
            Step::Unreachable(to) => self.unreachable(to),
            Step::Request(request, deadline) => self.request(request, now, deadline)?,
            Step::LogWritten(id) => self.log_written(id)?,
            Step::KvWritten => self.kv_written()?,
            Step::Job(job, kv) => self.region_done(job.run(kv))?,
        }
        Ok(())
    }

    fn round(&mut self) -> Result<Option<Vec<Effect>>> {
        Ok(Some(self.poll()?).filter(|effects| !effects.is_empty()))
    }

    fn action(effect: Effect, _: &Recorder) -> Option<Action<RegionJob>> {
        effect.into_action()
    }

    fn inspect(&self, kv: &Engine, look: &Look, _: &mut BTreeSet<u64>) -> Inspected {
        super::look::inspect(self, kv, look)
    }
}
