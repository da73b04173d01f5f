//! A scripted cluster of stores with a server's settings and leases, and the real scheduler's map.
//!
//! Messages arrive at once and in order, unless a story cuts a link or drops them. A story can also
//! stall a store's workers, and deliver a snapshot part by part. The scheduler only answers
//! questions: the story gives all orders.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::mem;
use std::sync::Arc;

use multiraft::membership::Node;
use multiraft::raftstore::{Budget, Config, Effect, Store, ToScheduler, keys::encode};
use multiraft::scheduler::Cluster;
use proto::eraftpb::{ConfChangeType, Message};
use proto::metapb::{self, Peer, Region, RegionEpoch};
use proto::pdpb::{self, RegionHeartbeatResponse};
use proto::raft_cmdpb::RaftRequestHeader;
use proto::raft_serverpb::RaftMessage;
use raftkv::Refusal;
use raftkv::callback::{Waiter, callback};
use raftkv::log_store::{LogStore, RedbLog};
use raftkv::storage::RegionReader;
use raftkv::store::{Request, SnapStream, answer};
use standalone::engine::{CF_DEFAULT, Direction, Engine, Options};
use standalone::keys::raw_key;
use standalone::{Modify, StorageReader as _};

pub const TICK: u64 = 50_000;

/// The first region. Its peer on store `n` has the id `10 + n`.
pub const REGION: u64 = 7;

/// The left part of a split at `m`. Its peer on store `n` has the id `20 + n`.
pub const CHILD: u64 = 8;

pub const HEADER: Option<pdpb::RequestHeader> =
    Some(pdpb::RequestHeader { cluster_id: 1, sender_id: 0 });

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Worker {
    Log,
    Kv,
    Region,
}

pub struct Machine {
    pub kv: Engine,
    pub log: Arc<dyn LogStore>,
    store: Option<Store>,
    config: Config,
    /// The stalled workers, each with the work that waits for it.
    stalled: BTreeMap<Worker, Vec<Effect>>,
}

type Filter = Box<dyn Fn(&RaftMessage) -> bool>;

pub struct Net {
    pub machines: BTreeMap<u64, Machine>,
    pub scheduler: Cluster,
    pub now: u64,
    /// The stores that get no ticks and no messages.
    pub paused: BTreeSet<u64>,
    /// The links that are cut, each with the smaller store first.
    pub cut: BTreeSet<(u64, u64)>,
    /// Returns true for the messages that are lost.
    pub drops: Filter,
    /// False if the scheduler gets only questions, and no reports.
    pub reports_arrive: bool,
    /// All messages so far, also the lost ones.
    pub sent: Vec<RaftMessage>,
    /// If this is set, snapshots wait here for the story.
    pub held_streams: Option<Vec<SnapStream>>,
    queue: VecDeque<RaftMessage>,
}

pub fn peer(id: u64, store_id: u64) -> Peer {
    Peer { id, store_id, ..Peer::default() }
}

pub fn memory() -> Engine {
    Engine::in_memory(&Options::default()).unwrap()
}

pub fn ends(message: &RaftMessage) -> (u64, u64) {
    (message.from_peer.unwrap().store_id, message.to_peer.unwrap().store_id)
}

pub fn has_staged_parts(kv: &Engine, region: u64) -> bool {
    let (view, parts) = (kv.snapshot().unwrap(), raftkv::keys::snapshot_parts(region));
    view.cursor(CF_DEFAULT, parts, Direction::Forward).unwrap().advance().unwrap()
}

/// Returns a scheduler that knows the stores 1 to `stores`, and the first region with one peer.
pub fn scheduler(stores: u64) -> Cluster {
    let mut cluster = Cluster::open(multiraft::scheduler::Config::default(), [], 1, 0).unwrap();
    let store = |id: u64| Some(metapb::Store { id, address: id.to_string(), ..Default::default() });
    let region = Some(first_region(1));
    cluster.bootstrap(pdpb::BootstrapRequest { header: HEADER, store: store(1), region }, 0);
    for id in 2..=stores {
        cluster.put_store(pdpb::PutStoreRequest { header: HEADER, store: store(id) }, 0);
    }
    cluster
}

fn first_region(voters: u64) -> Region {
    Region {
        id: REGION,
        region_epoch: Some(RegionEpoch { conf_ver: 1, version: 1 }),
        peers: (1..=voters).map(|store| peer(10 + store, store)).collect(),
        ..Region::default()
    }
}

impl Net {
    /// Starts stores 1 to `stores`. The first `voters` of them have the region, and store 1 leads.
    pub fn new(stores: u64, voters: u64) -> Net {
        Net::with(stores, voters, |_| {})
    }

    pub fn with(stores: u64, voters: u64, adjust: impl Fn(&mut Config)) -> Net {
        let machine = |id| {
            let mut config = Config::new(id, 1);
            config.first_regions = vec![first_region(voters)];
            config.raft.lease_read = true;
            config.part_bytes = 256;
            adjust(&mut config);
            let log = Arc::new(RedbLog::new(memory()));
            (id, Machine { kv: memory(), log, store: None, config, stalled: BTreeMap::new() })
        };
        let mut net = Net {
            machines: (1..=stores).map(machine).collect(),
            scheduler: scheduler(stores),
            now: 0,
            paused: BTreeSet::new(),
            cut: BTreeSet::new(),
            drops: Box::new(|_| false),
            reports_arrive: true,
            sent: Vec::new(),
            held_streams: None,
            queue: VecDeque::new(),
        };
        (1..=stores).for_each(|id| net.start(id));
        net.wait_for_leader(REGION);
        net.ticks(2);
        net.transfer(REGION, 1);
        net
    }

    fn machine(&mut self, id: u64) -> &mut Machine {
        self.machines.get_mut(&id).unwrap()
    }

    pub fn store(&mut self, id: u64) -> &mut Store {
        self.machine(id).store.as_mut().expect("the store runs")
    }

    pub fn start(&mut self, id: u64) {
        let budget = Budget { cache_bytes: 1 << 28, log_bytes: 1 << 30 };
        let now = self.now;
        let Machine { kv, log, store, config, .. } = self.machine(id);
        let opened = Store::open_as_server(kv, log.clone(), config.clone(), budget, Node::new, now);
        *store = Some(opened.unwrap());
    }

    /// Ends a store. The work that waits for a stalled worker is lost.
    pub fn kill(&mut self, id: u64) {
        self.machine(id).store = None;
        self.machine(id).stalled.clear();
    }

    pub fn restart(&mut self, id: u64) {
        self.kill(id);
        self.start(id);
    }

    pub fn stall(&mut self, id: u64, worker: Worker) {
        self.machine(id).stalled.insert(worker, Vec::new());
    }

    /// Lets a stalled worker do its waiting work. The store's next round has not begun afterwards.
    pub fn resume(&mut self, id: u64, worker: Worker) {
        for effect in self.machine(id).stalled.remove(&worker).unwrap() {
            self.carry_out(id, effect);
        }
    }

    fn running(&self) -> Vec<u64> {
        let started = self.machines.iter().filter(|(_, machine)| machine.store.is_some());
        started.map(|(&id, _)| id).filter(|id| !self.paused.contains(id)).collect()
    }

    fn arrives(&self, message: &RaftMessage) -> bool {
        let (from, to) = ends(message);
        let is_cut = self.cut.contains(&(from.min(to), from.max(to)));
        self.running().contains(&to) && !is_cut && !(self.drops)(message)
    }

    fn carry_out(&mut self, id: u64, effect: Effect) {
        let Machine { kv, log, store, stalled, .. } = self.machines.get_mut(&id).unwrap();
        let store = store.as_mut().unwrap();
        let worker = match effect {
            Effect::WriteLog(_) => Some(Worker::Log),
            Effect::WriteKv(_) => Some(Worker::Kv),
            Effect::Job(_) => Some(Worker::Region),
            _ => None,
        };
        if let Some(waiting) = worker.and_then(|worker| stalled.get_mut(&worker)) {
            return waiting.push(effect);
        }
        match effect {
            Effect::WriteLog(write) => {
                log.commit(&write.batch).unwrap();
                store.log_written(write.id).unwrap();
            }
            Effect::WriteKv(write) => {
                write.run(kv).unwrap();
                store.kv_written().unwrap();
            }
            Effect::Job(job) => store.job_done(job.run(kv)).unwrap(),
            Effect::Answer(given) => answer(given, kv).unwrap(),
            Effect::Send(message) => {
                self.sent.push((*message).clone());
                self.queue.push_back(*message);
            }
            Effect::Stream(stream) => match &mut self.held_streams {
                Some(held) => held.push(*stream),
                None => self.deliver_parts(&stream, usize::MAX),
            },
            Effect::Scheduler(message) => self.tell_scheduler(id, *message),
        }
    }

    fn tell_scheduler(&mut self, from: u64, message: ToScheduler) {
        let ToScheduler::Region(mut heartbeat) = message else { return };
        if self.reports_arrive || heartbeat.asking_peer.is_some() {
            heartbeat.header = HEADER;
            // A deposed leader's report is refused.
            let _ = self.scheduler.region_heartbeat(heartbeat, self.now / 1000);
        }
        for order in self.scheduler.take_outbox().orders {
            if order.known_region.is_some() && order.target_peer.unwrap().store_id == from {
                self.store(from).operator(order);
            }
        }
    }

    /// Waits for a held snapshot of this region, and returns the latest.
    pub fn take_stream(&mut self, region: u64) -> SnapStream {
        self.ticks(10);
        let held = self.held_streams.as_mut().expect("snapshots are held");
        let of_region = held.extract_if(.., |stream| stream.message.region_id == region);
        of_region.last().expect("a snapshot was sent")
    }

    /// Breaks the streams that are held, and delivers later ones at once.
    pub fn stop_holding_streams(&mut self) {
        for stream in self.held_streams.take().unwrap_or_default() {
            self.deliver_parts(&stream, 0);
        }
    }

    /// Delivers the first parts of a snapshot. If it has more than `count`, its stream then breaks.
    pub fn deliver_parts(&mut self, stream: &SnapStream, count: usize) {
        let (from, to) = ends(&stream.message);
        let count = if self.arrives(&stream.message) { count } else { 0 };
        let mut parts = stream.source.parts();
        for _ in 0..count {
            let Some(part) = parts.next_part().unwrap() else { break };
            self.store(to).snapshot_part(stream.message.clone(), &part.encode().into()).unwrap();
        }
        let has_arrived = parts.next_part().unwrap().is_none();
        if let Some(sender) = &mut self.machine(from).store {
            sender.snapshot_sent(stream.message.region_id, to, has_arrived);
        }
    }

    /// Runs all stores until none has work, without a tick.
    pub fn settle(&mut self) {
        loop {
            let mut has_worked = false;
            for id in self.running() {
                let now = self.now;
                self.store(id).set_now(now);
                for effect in self.store(id).poll().unwrap() {
                    has_worked = true;
                    self.carry_out(id, effect);
                }
                has_worked |= self.store(id).has_work();
            }
            for message in mem::take(&mut self.queue) {
                if self.arrives(&message) {
                    self.store(ends(&message).1).message(message).unwrap();
                }
            }
            if !has_worked && self.queue.is_empty() {
                return;
            }
        }
    }

    pub fn ticks(&mut self, count: u64) {
        for _ in 0..count {
            self.now += TICK;
            for id in self.running() {
                let now = self.now;
                self.store(id).tick(now).unwrap();
                self.store(id).check_invariants();
            }
            self.settle();
        }
    }

    /// Returns the running store that leads the region in the latest term.
    pub fn leader(&mut self, region: u64) -> Option<u64> {
        let mut terms = Vec::new();
        for id in self.running() {
            let status = self.store(id).peer(region).map(raftkv::peer::Peer::status);
            terms
                .extend(status.filter(raftkv::node::NodeStatus::is_leader).map(|it| (it.term, id)));
        }
        terms.into_iter().max().map(|(_, id)| id)
    }

    /// Lets up to ten seconds pass, until the region has a leader.
    pub fn wait_for_leader(&mut self, region: u64) -> u64 {
        for _ in 0..200 {
            if let Some(leader) = self.leader(region) {
                return leader;
            }
            self.ticks(1);
        }
        panic!("region {region} has no leader after ten seconds");
    }

    pub fn region(&mut self, store: u64, region: u64) -> Region {
        self.store(store).peer(region).unwrap().region().clone()
    }

    fn order(&mut self, region_id: u64, order: RegionHeartbeatResponse) {
        let leader = self.leader(region_id).unwrap();
        let region_epoch = self.region(leader, region_id).region_epoch;
        self.store(leader).operator(RegionHeartbeatResponse { region_id, region_epoch, ..order });
        self.settle();
    }

    pub fn change(&mut self, region: u64, kind: ConfChangeType, peer: Peer) {
        let change_peer = Some(pdpb::ChangePeer { peer: Some(peer), change_type: kind.into() });
        self.order(region, RegionHeartbeatResponse { change_peer, ..Default::default() });
    }

    /// Adds a learner, lets it catch up, and promotes it.
    pub fn add_voter(&mut self, region: u64, peer: Peer) {
        for kind in [ConfChangeType::AddLearnerNode, ConfChangeType::AddNode] {
            self.change(region, kind, peer);
            self.ticks(10);
        }
    }

    /// Moves the leadership, which must need no tick.
    pub fn transfer(&mut self, region: u64, to: u64) {
        let peer = self.store(to).peer(region).map(raftkv::peer::Peer::me);
        let transfer_leader = Some(pdpb::TransferLeader { peer, peers: Vec::new() });
        self.order(region, RegionHeartbeatResponse { transfer_leader, ..Default::default() });
        assert_eq!(self.leader(region), Some(to), "the transfer is not immediate");
        self.ticks(2);
    }

    /// Lets store 1 propose to split [`CHILD`] off the first region.
    pub fn split(&mut self) {
        let parent = self.region(1, REGION);
        let new_peer_ids = parent.peers.iter().map(|peer| 20 + peer.store_id).collect();
        self.store(1).ask_for_split(REGION, vec![encode(b"m").into()]);
        self.store(1)
            .split_ids(&parent, vec![pdpb::SplitId { new_region_id: CHILD, new_peer_ids }]);
        self.settle();
    }

    fn request(&mut self, store: u64, request: Request) {
        let now = self.now;
        self.store(store).request(request, now, now + 100 * TICK).unwrap();
        self.settle();
    }

    /// Returns true if the store acknowledges the write without a tick.
    pub fn put(&mut self, store: u64, region_id: u64, key: &str, value: &[u8]) -> bool {
        let put = Modify::Put { cf: CF_DEFAULT, key: raw_key(key.as_bytes()), value: value.into() };
        let header = RaftRequestHeader { region_id, ..Default::default() };
        let (done, mut waiter) = callback();
        self.request(store, Request::Write(raftkv::cmd::write_request(header, vec![put]), done));
        matches!(waiter.try_take(), Some(Some(Ok(_))))
    }

    pub fn begin_read(
        &mut self,
        store: u64,
        region_id: u64,
    ) -> Waiter<Result<RegionReader, Refusal>> {
        let header = RaftRequestHeader { region_id, ..Default::default() };
        let (done, waiter) = callback();
        self.request(store, Request::Read(header, done));
        waiter
    }

    /// Returns the value, if the store serves the read without a tick and the key exists.
    pub fn get(&mut self, store: u64, region: u64, key: &str) -> Option<Vec<u8>> {
        let reader = self.begin_read(store, region).try_take()??.ok()?;
        reader.get_cf(CF_DEFAULT, &raw_key(key.as_bytes())).unwrap()
    }

    /// Returns the Raft messages that were sent from one peer to another.
    pub fn sent_between(&self, from: u64, to: u64) -> impl Iterator<Item = &Message> {
        let messages = self.sent.iter().filter_map(|envelope| envelope.message.as_ref());
        messages.filter(move |message| (message.from, message.to) == (from, to))
    }
}
