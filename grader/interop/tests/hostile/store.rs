//! Sends hostile messages, which are changed at random, to a store with many regions. This is the
//! test of `peer` for the stores of project 3.
//!
//! Here a message can also create or destroy a peer, wake a region, or claim a range. The test also
//! changes the scheduler's orders.
//!
//! ```text
//! HOSTILE_CASES=1000000 cargo test -p interop --test main -- hostile_store --nocapture
//! ```

use multiraft::membership::Node;
use multiraft::raftstore::{Config, Effect, Store, ToScheduler};
use proto::eraftpb::{Message, MessageType};
use proto::metapb::{Peer, Region, RegionEpoch};
use proto::pdpb::{ChangePeer, RegionHeartbeatResponse, SplitId, SplitRegion, TransferLeader};
use proto::raft_serverpb::{ExtraMessage, RaftMessage};
use raftkv::Result;
use raftkv::store::{Request, answer};
use standalone::keys::TAIL_START;

use super::Noise;
use super::damage::{bytes, flip_bit, hostile, number};
use super::world::{Member, Packet, REGION, Subject, World, run_with_damage};

/// The ids for splits are above this one.
const FIRST_IDS: u64 = 1_000;

pub type TestCluster = World<Store>;

/// A scheduler that allows every split and prepares an empty order for every heartbeat.
#[derive(Default)]
pub struct Scheduler {
    /// The orders, each with the index of its store.
    orders: Vec<(usize, RegionHeartbeatResponse)>,
    issued_ids: u64,
}

impl Scheduler {
    fn hear(&mut self, at: usize, store: &mut Store, said: ToScheduler) {
        match said {
            ToScheduler::AskSplit(ask) => {
                let region = ask.region.unwrap_or_default();
                let mut id = || {
                    self.issued_ids += 1;
                    FIRST_IDS + self.issued_ids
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
        }
    }
}

impl Subject for Store {
    type Scheduler = Scheduler;

    fn poll_once(world: &mut World<Self>, at: usize) -> Result<bool> {
        let Member { store, kv, log } = &mut world.members[at];
        let effects = store.poll()?;
        let busy = !effects.is_empty();
        for effect in effects {
            match effect {
                Effect::Send(message) => world.packets.push_back(Packet::Message(*message)),
                Effect::WriteLog(write) => {
                    log.commit(&write.batch)?;
                    store.log_written(write.id)?;
                }
                Effect::WriteKv(write) => {
                    write.run(kv)?;
                    store.kv_written()?;
                }
                Effect::Answer(given) => answer(given, kv)?,
                Effect::Job(job) => store.job_done(job.run(kv))?,
                Effect::Stream(stream) => {
                    world.packets.extend(Packet::parts(&stream)?);
                    store.snapshot_sent(stream.message.region_id, stream.to_store(), true);
                }
                Effect::Scheduler(said) => world.scheduler.hear(at, store, *said),
            }
        }
        Ok(busy)
    }

    fn receive(&mut self, packet: Packet) -> Result<()> {
        match packet {
            Packet::Message(message) => self.message(message),
            Packet::Part(message, part) => self.snapshot_part(message, &part),
        }
    }

    fn tick_at(&mut self, now: u64) -> Result<()> {
        self.tick(now)
    }

    fn submit(&mut self, request: Request, now: u64, deadline: u64) -> Result<()> {
        self.request(request, now, deadline)
    }

    fn applied_index(&self) -> Option<u64> {
        None
    }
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
        let peers = (1..=3).map(|store_id| Peer { id: 10 + store_id, store_id, ..Peer::default() });
        let region = Region {
            id: REGION,
            end_key: TAIL_START.to_vec().into(),
            region_epoch: Some(RegionEpoch { conf_ver: 1, version: 1 }),
            peers: peers.collect(),
            ..Default::default()
        };
        let mut cluster = World::open(|id, kv, log| {
            let mut config = Config::new(id, 1);
            config.first_regions = vec![region.clone()];
            (config.raft.seed, config.hold, config.part_bytes) = (seed + id, 0, 64);
            (config.gc.entries, config.heartbeat_ticks, config.stale_ticks) = (20, 20, 20);
            change(&mut config);
            Store::open(&kv, log, config, Node::new, 0).expect("it opens")
        });
        cluster.members[0].store.campaign(REGION).expect("it campaigns");
        cluster
    }

    /// Sends a store an order from the scheduler with random contents.
    fn order(&mut self, noise: &mut Noise) {
        let Some((at, mut order)) = self.scheduler.orders.pop() else { return };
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
}

/// Damages a packet. Sometimes it also adds a random `ExtraMessage`: the messages between stores
/// that are not part of Raft.
fn damage(noise: &mut Noise, packet: &Packet) -> Option<Packet> {
    let mut message = hostile(noise, packet.message())?;
    if noise.draw(8) == 0 {
        let r#type = i32::try_from(noise.draw(12)).expect("small");
        message.extra_msg = Some(ExtraMessage { r#type, ..Default::default() });
    }
    Some(match packet {
        Packet::Message(_) => Packet::Message(message),
        Packet::Part(_, part) => Packet::Part(message, flip_bit(noise, part)),
    })
}

#[test]
fn no_message_from_another_store_makes_a_store_panic() {
    run_with_damage(Noise(43), TestCluster::new, damage, TestCluster::order);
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
