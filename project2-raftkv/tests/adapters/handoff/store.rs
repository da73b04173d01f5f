//! A store whose test decides when it polls, and when its writes and jobs end.

use std::mem;
use std::sync::Arc;

use prost::Message as _;
use proto::eraftpb::{Message, MessageType, Snapshot};
use proto::raft_cmdpb::RaftRequestHeader;
use proto::raft_serverpb::RaftMessage;
use raftkv::callback::callback;
use raftkv::log_store::LogStore;
use raftkv::peer::Answer;
use raftkv::region::FIRST_REGION;
use raftkv::snapshot::SnapSource;
use raftkv::store::{Config, Effect, Request};
use raftkv::{Result, Store};
use raftkv_harness::scripted::{Report, ToStore};
use standalone::engine::{CF_DEFAULT, Durability, Engine};
use standalone::keys::raw_key;

use crate::adapters::plain::refused;

/// The number of rounds after which `Settle` gives up. The tests need fewer than ten.
const MAX_ROUNDS: usize = 20;

pub struct StoreUnderTest {
    store: Store,
    kv: Engine,
    log: Arc<dyn LogStore>,
    /// The effects that are not carried out yet.
    waiting: Vec<Effect>,
}

impl StoreUnderTest {
    pub fn new() -> Result<Self> {
        let (kv, log) = (super::empty_engine()?, super::empty_log()?);
        let config =
            Config { raft: raftcore::Config::new(1), hold: 0, ..Config::new(1, vec![1, 2, 3]) };
        let store = Store::open(kv.clone(), log.clone(), config, 0)?;
        Ok(StoreUnderTest { store, kv, log, waiting: Vec::new() })
    }

    pub fn handle(&mut self, input: ToStore) -> Result<Report> {
        let mut report = Report::default();
        match input {
            ToStore::Message(bytes) => {
                self.store.message(RaftMessage::decode(&bytes[..]).expect("the suite's bytes"))?;
            }
            ToStore::Part(label, part) => {
                self.store.snapshot_part(self.snapshot_message(&label), &part.into_vec().into())?;
            }
            ToStore::Read => {
                let header = RaftRequestHeader { region_id: FIRST_REGION, ..Default::default() };
                self.store.request(Request::Read(header, callback().0), 0, u64::MAX)?;
            }
            ToStore::Join => self.store.join(),
            ToStore::Now(now) => self.store.set_now(now),
            ToStore::Poll => self.poll(&mut report)?,
            ToStore::Settle => self.settle(&mut report)?,
            ToStore::Build => {
                let source = SnapSource::build(&self.kv, FIRST_REGION, 1)?;
                report.snapshot.0 = source.snapshot().encode_to_vec().into();
                let mut parts = source.parts();
                while let Some(part) = parts.next_part()? {
                    report.snapshot.1.push(part.encode().into());
                }
            }
            ToStore::Get(key) => {
                let value = self.kv.snapshot()?.get(CF_DEFAULT, &raw_key(key.as_bytes()))?;
                report.data = value.unwrap_or_default().into();
            }
        }
        Ok(report)
    }

    fn poll(&mut self, report: &mut Report) -> Result<()> {
        for effect in self.store.poll()? {
            match &effect {
                Effect::Send(_) => report.sent += 1,
                Effect::Answer(Answer::NoRead(_, why)) => report.answers.push(Some(refused(why))),
                Effect::WriteKv(write) => {
                    report.commits.push(matches!(write.durability, Durability::Immediate));
                }
                _ => {}
            }
            let kind = match &effect {
                Effect::Send(_) => "Send",
                Effect::WriteLog(_) => "WriteLog",
                Effect::WriteKv(_) => "WriteKv",
                Effect::Answer(_) => "Answer",
                _ => "another effect",
            };
            report.effects.push(kind.into());
            self.waiting.push(effect);
        }
        Ok(())
    }

    fn settle(&mut self, report: &mut Report) -> Result<()> {
        for _ in 0..MAX_ROUNDS {
            self.poll(report)?;
            if self.waiting.is_empty() {
                break;
            }
            for effect in mem::take(&mut self.waiting) {
                match effect {
                    Effect::WriteLog(write) => {
                        self.log.commit(&write.batch)?;
                        self.store.log_written(write.id)?;
                    }
                    Effect::WriteKv(write) => {
                        write.run(&self.kv)?;
                        self.store.kv_written()?;
                    }
                    Effect::Region(job) => self.store.region_done(job.run(&self.kv))?,
                    _ => {}
                }
            }
        }
        Ok(())
    }

    fn snapshot_message(&self, label: &[u8]) -> RaftMessage {
        let message = Message {
            msg_type: MessageType::MsgSnapshot.into(),
            from: 2,
            to: 1,
            term: 6,
            snapshot: Snapshot::decode(label).ok(),
            ..Default::default()
        };
        RaftMessage {
            region_id: FIRST_REGION,
            from_peer: self.store.peer().address_of(message.from),
            to_peer: Some(self.store.peer().me()),
            message: Some(message),
            ..Default::default()
        }
    }
}
