//! The parts of a snapshot that belong together, on a follower of project 2 and one of project 3.

use std::sync::Arc;

use bytes::Bytes;
use multiraft::membership::Node;
use multiraft::raftstore as many;
use prost::Message as _;
use proto::eraftpb::{Entry, Message, MessageType};
use proto::raft_serverpb::{PeerState, RaftApplyState, RaftMessage};
use raftkv::log_store::{LogStore, RedbLog};
use raftkv::pipeline::Action;
use raftkv::region::{FIRST_REGION, first_region};
use raftkv::snapshot::SnapSource;
use raftkv::{Result, keys, peer_storage};
use standalone::engine::{CF_DEFAULT, Durability, Engine, WriteBatch};
use standalone::keys::raw_key;

use crate::net::{TICK, has_staged_parts, memory, peer};

/// The number of keys in a snapshot. Each is a part of its own.
const KEYS: u8 = 3;

/// The stream of a leader in `term`, whose snapshot has the same value under each key.
struct Stream {
    message: RaftMessage,
    parts: Vec<Bytes>,
}

fn from_leader(message: Message) -> RaftMessage {
    RaftMessage {
        region_id: FIRST_REGION,
        region_epoch: first_region([]).region_epoch,
        from_peer: Some(peer(1, 1)),
        to_peer: Some(peer(3, 3)),
        message: Some(Message { from: 1, to: 3, ..message }),
        ..RaftMessage::default()
    }
}

fn stream(term: u64, index: u64, value: u8) -> Stream {
    let (kv, mut batch) = (memory(), WriteBatch::new());
    peer_storage::put_region(&mut batch, &first_region([1, 2, 3]), PeerState::Normal);
    let applied = RaftApplyState { applied_index: index, commit_term: 6, ..Default::default() };
    batch.put(CF_DEFAULT, keys::apply_state_key(FIRST_REGION), applied.encode_to_vec());
    (0..KEYS).for_each(|key| batch.put(CF_DEFAULT, raw_key(&[key]), [value]));
    kv.write(&batch, Durability::None).unwrap();

    let source = SnapSource::build(&kv, FIRST_REGION, 1).unwrap();
    let mut reader = source.parts();
    let parts = std::iter::from_fn(|| reader.next_part().unwrap());
    let parts = parts.map(|part| part.encode().into()).collect();
    let (msg_type, snapshot) = (MessageType::MsgSnapshot.into(), Some(source.snapshot().clone()));
    Stream {
        message: from_leader(Message { msg_type, term, snapshot, ..Message::default() }),
        parts,
    }
}

enum Store {
    OfOneRegion(Box<raftkv::Store>),
    OfManyRegions(Box<many::Store>),
}

/// Runs the same code on either kind of store.
macro_rules! either {
    ($follower:ident, $store:ident => $code:expr) => {
        match &mut $follower.store {
            Store::OfOneRegion($store) => $code,
            Store::OfManyRegions($store) => $code,
        }
    };
}

struct Follower {
    store: Store,
    kv: Engine,
    log: Arc<dyn LogStore>,
    now: u64,
}

impl Follower {
    fn open(has_many_regions: bool, kv: Engine, log: Arc<dyn LogStore>) -> Follower {
        let store = if has_many_regions {
            let mut config = many::Config::new(3, 1);
            config.first_regions = vec![first_region([1, 2, 3])];
            let store = many::Store::open(&kv, log.clone(), config, Node::new, 0);
            Store::OfManyRegions(Box::new(store.unwrap()))
        } else {
            let config = raftkv::store::Config::new(3, vec![1, 2, 3]);
            let store = raftkv::Store::open(kv.clone(), log.clone(), config, 0);
            Store::OfOneRegion(Box::new(store.unwrap()))
        };
        Follower { store, kv, log, now: 0 }
    }

    fn restarted(self) -> Follower {
        Follower::open(matches!(self.store, Store::OfManyRegions(_)), self.kv, self.log)
    }

    /// Carries out the store's writes and jobs, and drops its messages.
    fn settle(&mut self) -> Result<()> {
        loop {
            let mut has_worked = false;
            macro_rules! round {
                ($store:ident, $into_action:expr, $job_done:ident) => {
                    for action in $store.poll()?.into_iter().filter_map($into_action) {
                        has_worked = true;
                        match action {
                            Action::WriteLog(write) => {
                                self.log.commit(&write.batch)?;
                                $store.log_written(write.id)?;
                            }
                            Action::WriteKv(write) => {
                                write.run(&self.kv)?;
                                $store.kv_written()?;
                            }
                            Action::Job(job) => $store.$job_done(job.run(&self.kv))?,
                            _ => {}
                        }
                    }
                };
            }
            match &mut self.store {
                Store::OfOneRegion(store) => {
                    round!(store, raftkv::store::Effect::into_action, region_done)
                }
                Store::OfManyRegions(store) => round!(store, |it| it.into_action(drop), job_done),
            }
            if !has_worked {
                return Ok(());
            }
        }
    }

    fn try_receive(&mut self, stream: &Stream, numbers: &[usize]) -> Result<()> {
        for &number in numbers {
            let (message, part) = (stream.message.clone(), &stream.parts[number]);
            either!(self, store => store.snapshot_part(message, part))?;
            self.settle()?;
        }
        Ok(())
    }

    fn receive(&mut self, stream: &Stream, numbers: &[usize]) {
        self.try_receive(stream, numbers).unwrap();
    }

    fn ticks(&mut self, count: u64) {
        for _ in 0..count {
            self.now += TICK;
            either!(self, store => store.tick(self.now)).unwrap();
            self.settle().unwrap();
        }
    }

    /// Returns the values of the keys that exist.
    fn values(&self) -> Vec<u8> {
        let view = self.kv.snapshot().unwrap();
        (0..KEYS)
            .filter_map(|key| view.get(CF_DEFAULT, &raw_key(&[key])).unwrap())
            .flatten()
            .collect()
    }

    fn has_staged_parts(&self) -> bool {
        has_staged_parts(&self.kv, FIRST_REGION)
    }
}

fn followers() -> impl Iterator<Item = Follower> {
    [false, true].into_iter().map(|has_many_regions| {
        println!("a store with {}", if has_many_regions { "many regions" } else { "one region" });
        Follower::open(has_many_regions, memory(), Arc::new(RedbLog::new(memory())))
    })
}

#[test]
fn two_snapshots_at_one_index_are_not_mixed() {
    for second_term in [6, 7] {
        for mut follower in followers() {
            follower.receive(&stream(6, 20, 1), &[0]);
            follower.receive(&stream(second_term, 20, 2), &[0, 1, 2]);
            assert_eq!(follower.values(), [2, 2, 2], "the second sender has term {second_term}");
        }
    }
}

#[test]
fn lost_and_repeated_parts_resume_under_one_label() {
    for mut follower in followers() {
        follower.receive(&stream(6, 20, 1), &[2, 2]);
        follower.ticks(2_400);
        follower.receive(&stream(7, 20, 1), &[0, 2]);
        follower.ticks(2_400);
        assert_eq!(follower.values(), [0; 0]);
        follower.receive(&stream(6, 20, 1), &[1]);
        assert_eq!(follower.values(), [1, 1, 1]);
        assert!(!follower.has_staged_parts());
    }
}

#[test]
fn a_later_leaders_snapshot_replaces_half_of_one_with_a_higher_index() {
    for mut follower in followers() {
        follower.receive(&stream(6, 21, 1), &[0]);
        follower.receive(&stream(7, 20, 2), &[0, 1, 2]);
        assert_eq!(follower.values(), [2, 2, 2]);
    }
}

#[test]
fn a_late_part_does_not_disturb_a_later_snapshot() {
    for (term, index) in [(6, 21), (6, 20), (7, 19)] {
        for mut follower in followers() {
            follower.receive(&stream(7, 20, 2), &[0]);
            follower.receive(&stream(term, index, 1), &[1]);
            follower.receive(&stream(7, 20, 2), &[1, 2]);
            assert_eq!(follower.values(), [2, 2, 2], "the late part is {index} of term {term}");
        }
    }
}

#[test]
fn parts_go_away_when_no_more_come() {
    for mut follower in followers() {
        follower.receive(&stream(6, 20, 1), &[0]);
        assert!(follower.has_staged_parts());
        follower.ticks(3_000);
        assert!(!follower.has_staged_parts());
        follower.receive(&stream(6, 20, 1), &[1, 2, 0]);
        assert_eq!(follower.values(), [1, 1, 1]);
    }
}

#[test]
fn parts_go_away_when_the_log_has_caught_up() {
    for mut follower in followers() {
        follower.receive(&stream(6, 6, 1), &[0]);
        let append = from_leader(Message {
            msg_type: MessageType::MsgAppend.into(),
            term: 7,
            index: peer_storage::INIT_INDEX,
            log_term: peer_storage::INIT_TERM,
            entries: vec![Entry { index: 6, term: 6, ..Entry::default() }],
            commit: 6,
            ..Message::default()
        });
        either!(follower, store => store.message(append)).unwrap();
        follower.ticks(1);
        assert!(!follower.has_staged_parts());
    }
}

#[test]
fn parts_that_no_longer_match_their_label_are_not_installed() {
    let key = keys::snapshot_part_key(FIRST_REGION, 1);
    let (mut lost, mut changed) = (WriteBatch::new(), WriteBatch::new());
    lost.delete(CF_DEFAULT, key.clone());
    let other_part = raftkv::snapshot::part::Part::decode(&stream(6, 20, 9).parts[1]).unwrap();
    changed.put(CF_DEFAULT, key, other_part.body.to_vec());
    for damage in [lost, changed] {
        for mut follower in followers() {
            follower.receive(&stream(6, 10, 1), &[0, 1, 2]);
            follower.receive(&stream(6, 20, 2), &[0, 1]);
            follower.kv.write(&damage, Durability::None).unwrap();
            let error = follower.try_receive(&stream(6, 20, 2), &[2]).unwrap_err();
            assert!(error.to_string().contains("do not match their label"), "{error}");

            let mut follower = follower.restarted();
            assert_eq!(follower.values(), [1, 1, 1]);
            assert!(!follower.has_staged_parts());
            follower.receive(&stream(6, 20, 2), &[0, 1, 2]);
            assert_eq!(follower.values(), [2, 2, 2]);
        }
    }
}
