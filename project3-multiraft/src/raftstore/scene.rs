//! A store for unit tests. It has no network and no scheduler, and keeps its messages to them.

use std::sync::Arc;

use proto::metapb::{Peer, Region, RegionEpoch};
use proto::pdpb::RegionHeartbeatRequest;
use proto::raft_serverpb::RaftMessage;
use raftkv::log_store::{LogStore, RedbLog};
use raftkv::peer::Answer;
use raftkv::store::answer;
use standalone::engine::{Engine, Options};

use super::keys::encode;
use super::{Budget, Config, Effect, Store, ToScheduler};
use crate::membership::Node;

pub(super) struct Scene {
    pub store: Store,
    pub kv: Engine,
    log: Arc<dyn LogStore>,
    pub sent: Vec<RaftMessage>,
    pub reports: Vec<RegionHeartbeatRequest>,
    pub granted_reads: usize,
}

pub(super) fn region(id: u64, start: &str, end: &str, version: u64) -> Region {
    Region {
        id,
        start_key: encode(start.as_bytes()).into(),
        end_key: encode(end.as_bytes()).into(),
        region_epoch: Some(RegionEpoch { conf_ver: 1, version }),
        peers: vec![Peer { id: 10 + id, store_id: 1, ..Peer::default() }],
    }
}

impl Scene {
    pub fn new(open: impl FnOnce(&Engine, Arc<dyn LogStore>) -> raftkv::Result<Store>) -> Self {
        let memory = || Engine::in_memory(&Options::default()).unwrap();
        let kv = memory();
        let log: Arc<dyn LogStore> = Arc::new(RedbLog::new(memory()));
        let store = open(&kv, log.clone()).unwrap();
        Scene { store, kv, log, sent: Vec::new(), reports: Vec::new(), granted_reads: 0 }
    }

    /// Starts a store with a server's settings.
    pub fn as_server(config: Config) -> Self {
        let budget = Budget { cache_bytes: 1 << 20, log_bytes: 1 << 20 };
        Scene::new(|kv, log| Store::open_as_server(kv, log, config, budget, Node::new, 0))
    }

    /// Starts a store, and lets it lead one of its first regions, which has no other member.
    pub fn leading(region: u64, config: Config) -> Self {
        let mut scene = Scene::new(|kv, log| Store::open(kv, log, config, Node::new, 0));
        scene.store.campaign(region).unwrap();
        scene.settle();
        scene
    }

    /// Carries out the store's writes, jobs and answers until it has no more work.
    pub fn settle(&mut self) {
        loop {
            let effects = self.store.poll().unwrap();
            if effects.is_empty() && !self.store.has_work() {
                return;
            }
            for effect in effects {
                self.carry_out(effect);
            }
        }
    }

    pub fn carry_out(&mut self, effect: Effect) {
        match effect {
            Effect::WriteLog(write) => {
                self.log.commit(&write.batch).unwrap();
                self.store.log_written(write.id).unwrap();
            }
            Effect::WriteKv(write) => {
                write.run(&self.kv).unwrap();
                self.store.kv_written().unwrap();
            }
            Effect::Answer(given) => {
                self.granted_reads += usize::from(matches!(given, Answer::Grant(..)));
                answer(given, &self.kv).unwrap();
            }
            Effect::Send(message) => self.sent.push(*message),
            Effect::Scheduler(message) => {
                if let ToScheduler::Region(report) = *message {
                    self.reports.push(report);
                }
            }
            Effect::Job(job) => self.store.job_done(job.run(&self.kv)).unwrap(),
            Effect::Stream(_) => {}
        }
    }
}
