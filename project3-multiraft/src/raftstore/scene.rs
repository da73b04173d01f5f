//! A store for unit tests. It is the only member of its regions, and has no scheduler.

use std::sync::Arc;

use proto::metapb::{Peer, Region, RegionEpoch};
use raftkv::log_store::{LogStore, RedbLog};
use raftkv::store::answer;
use standalone::engine::{Engine, Options};

use super::keys::encode;
use super::{Config, Effect, Store};
use crate::membership::Node;

pub(super) struct Scene {
    pub store: Store,
    pub kv: Engine,
    log: Arc<dyn LogStore>,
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
    /// Starts a store, and lets it lead one of its first regions.
    pub fn leading(region: u64, config: Config) -> Self {
        let memory = || Engine::in_memory(&Options::default()).unwrap();
        let kv = memory();
        let log: Arc<dyn LogStore> = Arc::new(RedbLog::new(memory()));
        let store = Store::open(&kv, log.clone(), config, Node::new, 0).unwrap();
        let mut scene = Scene { store, kv, log };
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

    fn carry_out(&mut self, effect: Effect) {
        match effect {
            Effect::WriteLog(write) => {
                self.log.commit(&write.batch).unwrap();
                self.store.log_written(write.id).unwrap();
            }
            Effect::WriteKv(write) => {
                write.run(&self.kv).unwrap();
                self.store.kv_written().unwrap();
            }
            Effect::Answer(given) => answer(given, &self.kv).unwrap(),
            Effect::Job(job) => self.store.job_done(job.run(&self.kv)).unwrap(),
            _ => {}
        }
    }
}
