//! Sends hostile messages, which are changed at random, to a store with many regions. This is the
//! test of `hostile_peer` for the stores of project 3.
//!
//! Here a message can also create or destroy a peer, wake a region, or claim a range. The test also
//! changes the scheduler's orders. The code that runs the stores is similar to that of
//! `hostile_peer`. The two tests do not share this code, because the stores of the two projects are
//! different types with different effects.
//!
//! ```text
//! HOSTILE_CASES=1000000 cargo test -p interop --test main -- hostile_store --nocapture
//! ```

use std::collections::VecDeque;
use std::sync::Arc;

use multiraft::membership::Node;
use multiraft::raftstore::{Config, Effect, Store, ToScheduler};
use proto::eraftpb::{Message, MessageType};
use proto::metapb::{Peer, Region, RegionEpoch};
use proto::pdpb::{ChangePeer, RegionHeartbeatResponse, SplitId, SplitRegion, TransferLeader};
use proto::raft_cmdpb::RaftRequestHeader;
use proto::raft_serverpb::{ExtraMessage, RaftMessage};
use raftkv::callback::callback;
use raftkv::cmd;
use raftkv::log_store::{LogStore, RedbLog};
use raftkv::store::{Request, answer};
use standalone::Modify;
use standalone::engine::{CF_DEFAULT, Engine, Options};
use standalone::keys::TAIL_START;
use tonic::codegen::Bytes;

use crate::hostile::Noise;
use crate::hostile_peer::{bytes, hostile, number, wanted_cases};

/// The number of hostile messages to a cluster before a new cluster replaces it.
const LIFE: u64 = 400;

pub const REGION: u64 = 1;

pub enum Packet {
    Message(RaftMessage),
    Part(RaftMessage, Bytes),
}

impl Packet {
    pub fn message(&self) -> &RaftMessage {
        match self {
            Packet::Message(message) | Packet::Part(message, _) => message,
        }
    }
}

pub struct Member {
    pub store: Store,
    pub kv: Engine,
    pub log: Arc<dyn LogStore>,
}

pub struct TestCluster {
    pub members: Vec<Member>,
    pub packets: VecDeque<Packet>,
    orders: Vec<(usize, RegionHeartbeatResponse)>,
    now: u64,
    ids: u64,
}

impl TestCluster {
    fn new(seed: u64) -> TestCluster {
        TestCluster::with(seed, &[])
    }

    /// Creates three stores that share one region. A store also gets each region of `others` that
    /// has a peer on it.
    pub fn with(seed: u64, others: &[Region]) -> TestCluster {
        TestCluster::configured(seed, |config| config.first_regions.extend_from_slice(others))
    }

    /// Creates three stores whose settings `change` has adjusted.
    pub fn configured(seed: u64, change: impl Fn(&mut Config)) -> TestCluster {
        let options = Options { cache_bytes: 1 << 20, ..Options::default() };
        let peers = (1..=3).map(|store_id| Peer { id: 10 + store_id, store_id, ..Peer::default() });
        let region = Region {
            id: REGION,
            end_key: TAIL_START.to_vec().into(),
            region_epoch: Some(RegionEpoch { conf_ver: 1, version: 1 }),
            peers: peers.collect(),
            ..Default::default()
        };
        let member = |id| {
            let kv = Engine::in_memory(&options).expect("memory");
            let logs = Options { cfs: vec![CF_DEFAULT], ..options.clone() };
            let log: Arc<dyn LogStore> =
                Arc::new(RedbLog::new(Engine::in_memory(&logs).expect("memory")));
            let mut config = Config::new(id, 1);
            config.first_regions = vec![region.clone()];
            (config.raft.seed, config.hold, config.part_bytes) = (seed + id, 0, 64);
            (config.gc.entries, config.heartbeat_ticks, config.stale_ticks) = (20, 20, 20);
            change(&mut config);
            let store = Store::open(&kv, log.clone(), config, Node::new, 0).expect("it opens");
            Member { store, kv, log }
        };
        let members = (1..=3).map(member).collect();
        let mut cluster = TestCluster {
            members,
            packets: VecDeque::new(),
            orders: Vec::new(),
            now: 0,
            ids: 1_000,
        };
        cluster.members[0].store.campaign(REGION).expect("it campaigns");
        cluster
    }

    /// Runs a store until it has nothing to do.
    pub fn go_on(&mut self, at: usize) {
        let Member { store, kv, log } = &mut self.members[at];
        // No message needs that many rounds. A store that is still busy then has a bug.
        for _ in 0..10_000 {
            let effects = store.poll().expect("a message must not stop a store");
            if effects.is_empty() {
                return;
            }
            for effect in effects {
                match effect {
                    Effect::Send(message) => self.packets.push_back(Packet::Message(*message)),
                    Effect::WriteLog(write) => {
                        log.commit(&write.batch).expect("memory");
                        store.log_written(write.id).expect("memory");
                    }
                    Effect::WriteKv(write) => {
                        write.run(kv).expect("memory");
                        store.kv_written().expect("memory");
                    }
                    Effect::Answer(given) => answer(given, kv).expect("memory"),
                    Effect::Job(job) => store.job_done(job.run(kv)).expect("memory"),
                    Effect::Stream(stream) => {
                        let mut parts = stream.source.parts();
                        while let Some(part) = parts.next_part().expect("memory") {
                            let part = part.encode().into();
                            self.packets.push_back(Packet::Part(stream.message.clone(), part));
                        }
                        store.snapshot_sent(stream.message.region_id, stream.to_store(), true);
                    }
                    Effect::Scheduler(said) => match *said {
                        ToScheduler::AskSplit(ask) => {
                            let region = ask.region.unwrap_or_default();
                            let mut id = || {
                                self.ids += 1;
                                self.ids
                            };
                            let ids = (0..ask.split_count.min(4)).map(|_| SplitId {
                                new_region_id: id(),
                                new_peer_ids: region.peers.iter().map(|_| id()).collect(),
                            });
                            let ids = ids.collect();
                            store.split_ids(&region, ids);
                        }
                        ToScheduler::Region(beat) => {
                            let region = beat.region.unwrap_or_default();
                            let order = RegionHeartbeatResponse {
                                region_id: region.id,
                                region_epoch: region.region_epoch,
                                target_peer: beat.leader,
                                ..Default::default()
                            };
                            self.orders.push((at, order));
                        }
                        ToScheduler::ReportSplit(_) => {}
                    },
                }
            }
        }
        panic!("a store never becomes idle");
    }

    pub fn deliver(&mut self, packet: Packet) {
        let to = packet.message().to_peer.map_or(0, |peer| peer.store_id);
        // The transport has no connection to any other store.
        let Some(at) = (1..=3).position(|id| id == to) else { return };
        let store = &mut self.members[at].store;
        let heard = match packet {
            Packet::Message(message) => store.message(message),
            Packet::Part(message, part) => store.snapshot_part(message, &part),
        };
        heard.expect("a message must not stop a store");
        self.go_on(at);
    }

    /// Sends a store an order from the scheduler with random contents.
    fn order(&mut self, noise: &mut Noise) {
        let Some((at, mut order)) = self.orders.pop() else { return };
        let peer = |noise: &mut Noise| Peer {
            id: number(noise, 11),
            store_id: number(noise, 2),
            role: i32::try_from(noise.draw(6)).expect("small"),
        };
        match noise.draw(4) {
            0 => {
                let change_type = i32::try_from(noise.draw(5)).expect("small");
                order.change_peer = Some(ChangePeer { peer: Some(peer(noise)), change_type });
            }
            1 => {
                let peer = Some(peer(noise));
                order.transfer_leader = Some(TransferLeader { peer, ..Default::default() });
            }
            2 => {
                let keys = (0..noise.draw(3)).map(|_| bytes(noise)).collect();
                let policy = i32::try_from(noise.draw(4)).expect("small");
                order.split_region = Some(SplitRegion { keys, policy });
            }
            _ => order.region_epoch = None,
        }
        self.members[at].store.operator(order);
        self.go_on(at);
    }

    pub fn tick(&mut self) {
        self.now += 50_000;
        for at in 0..3 {
            self.members[at].store.tick(self.now).expect("a tick must not fail");
            self.go_on(at);
        }
    }

    fn write(&mut self, number: u64) {
        let key = format!("rk{}", number % 50).into_bytes();
        let batch = vec![Modify::Put { cf: CF_DEFAULT, key, value: number.to_be_bytes().to_vec() }];
        for at in 0..3 {
            let header = RaftRequestHeader { region_id: REGION, ..Default::default() };
            let (callback, _) = callback();
            let request = Request::Write(cmd::write_request(header, batch.clone()), callback);
            let (store, now) = (&mut self.members[at].store, self.now);
            store.request(request, now, now + 1_000_000).expect("a request must not fail");
            self.go_on(at);
        }
    }
}

/// Sometimes adds a random `ExtraMessage`: the messages between stores that are not part of Raft.
fn aside(noise: &mut Noise, message: &mut RaftMessage) {
    if noise.draw(8) == 0 {
        let r#type = i32::try_from(noise.draw(12)).expect("small");
        message.extra_msg = Some(ExtraMessage { r#type, ..Default::default() });
    }
}

#[test]
fn no_message_from_another_store_makes_a_store_panic() {
    let wanted = wanted_cases();
    let (mut noise, mut cases, mut life) = (Noise(43), 0, 0);
    while cases < wanted {
        life += 1;
        let mut cluster = TestCluster::new(life);
        cluster.go_on(0);
        let (end, mut step) = (cases + LIFE, 0);
        while cases < end && step < 10 * LIFE {
            step += 1;
            match cluster.packets.pop_front() {
                Some(packet) => {
                    for _ in 0..=noise.draw(2) {
                        cases += 1;
                        let Some(mut message) = hostile(&mut noise, packet.message()) else {
                            continue;
                        };
                        aside(&mut noise, &mut message);
                        cluster.deliver(match &packet {
                            Packet::Message(_) => Packet::Message(message),
                            Packet::Part(_, part) => {
                                let mut part = part.to_vec();
                                let at = noise.draw(part.len());
                                part[at] ^= 1 << noise.draw(8);
                                Packet::Part(message, part.into())
                            }
                        });
                    }
                    cluster.deliver(packet);
                }
                None => cluster.tick(),
            }
            if step % 8 == 0 {
                cluster.write(step);
            }
            if step % 20 == 0 {
                cluster.order(&mut noise);
            }
            if step % 40 == 0 {
                cluster.tick();
            }
        }
    }
    println!("{cases} hostile messages to {life} clusters");
}

/// Returns a vote request for a region that the store does not know. Such a request arrives when
/// this store is late to apply a split.
fn first_word(from: u64, region: u64) -> RaftMessage {
    let (candidate, voter) = (10 * region, 10 * region + 1);
    let message = Message {
        msg_type: MessageType::MsgRequestVote.into(),
        from: candidate,
        to: voter,
        term: 7,
        index: 9,
        log_term: 6,
        ..Default::default()
    };
    RaftMessage {
        region_id: region,
        from_peer: Some(Peer { id: candidate, store_id: from, ..Peer::default() }),
        to_peer: Some(Peer { id: voter, store_id: 1, ..Peer::default() }),
        region_epoch: Some(RegionEpoch { conf_ver: 1, version: 1 }),
        message: Some(message),
        ..Default::default()
    }
}

/// A message that names an unknown region creates an uninitialized peer. A store that invents
/// regions must not fill the memory with such peers. It must also leave room for the peers that
/// messages from other stores create.
#[test]
fn invented_regions_get_at_most_a_quarter_of_the_capacity() {
    let mut cluster = TestCluster::new(1);
    cluster.go_on(0);
    let limit = Config::new(1, 1).max_blanks;
    let blanks = |cluster: &TestCluster| {
        let peers = cluster.members[0].store.peers();
        peers.filter(|(_, peer)| peer.region().peers.is_empty()).count()
    };
    let mut regions = 1_000..;
    let mut hear = |cluster: &mut TestCluster, from: u64, words: usize| {
        for region in regions.by_ref().take(words) {
            cluster.deliver(Packet::Message(first_word(from, region)));
            cluster.packets.clear();
        }
    };
    hear(&mut cluster, 2, limit);
    assert_eq!(blanks(&cluster), limit / 4, "one store names many unknown regions");
    hear(&mut cluster, 3, 5);
    assert_eq!(blanks(&cluster), limit / 4 + 5, "another store names a few");
    for from in 4..10 {
        hear(&mut cluster, from, limit / 4);
    }
    assert_eq!(blanks(&cluster), limit, "many stores name many");
    // The existing region still works.
    cluster.write(1);
    cluster.tick();
}
