//! Tests of the settings that only a server turns on: budgets for all regions, and lazy commits.
//! Also tests that a sleeping region keeps its leader. The stores run in memory, without a clock.

use multiraft::raftstore::{Budget, Config, Store};
use proto::metapb::{Peer, Region, RegionEpoch};
use proto::raft_cmdpb::RaftRequestHeader;
use raftkv::callback::callback;
use raftkv::cmd;
use raftkv::store::Request;
use standalone::engine::CF_DEFAULT;
use standalone::keys::raw_key;
use standalone::{Modify, StorageReader as _};

use crate::hostile::TestCluster;

const REGIONS: u8 = 8;
const VALUE: usize = 1 << 10;
const BUDGET: Budget = Budget { cache_bytes: 32 << 10, log_bytes: 512 << 10 };

/// Region `n` has the keys that begin with the byte `n`.
fn region(n: u8) -> Region {
    let id = u64::from(n);
    let peer = |store_id| Peer { id: 10 * id + store_id, store_id, ..Peer::default() };
    Region {
        id,
        start_key: vec![n].into(),
        end_key: vec![n + 1].into(),
        region_epoch: Some(RegionEpoch { conf_ver: 1, version: 1 }),
        peers: (1..=3).map(peer).collect(),
    }
}

/// Three stores. The first one leads all regions.
struct Stores {
    cluster: TestCluster,
    /// A store that receives no messages, or 0.
    deaf: u64,
}

impl Stores {
    fn start(sleep_ticks: u64) -> Stores {
        let mut cluster = TestCluster::configured(1, |config| {
            let first_regions = (1..=REGIONS).map(region).collect();
            *config = Config { first_regions, sleep_ticks, ..Config::new(config.store_id, 1) };
        });
        for member in &mut cluster.members {
            member.store.set_budget(BUDGET);
            member.store.commit_lazily();
        }
        for region in 2..=REGIONS {
            cluster.members[0].store.campaign(region.into()).unwrap();
        }
        let mut stores = Stores { cluster, deaf: 0 };
        stores.run(3);
        stores
    }

    fn store(&self, at: usize) -> &Store {
        &self.cluster.members[at].store
    }

    fn deliver(&mut self) {
        while let Some(packet) = self.cluster.packets.pop_front() {
            if packet.message().to_peer.is_some_and(|to| to.store_id != self.deaf) {
                self.cluster.deliver(packet);
            }
        }
    }

    fn run(&mut self, ticks: u32) {
        for _ in 0..ticks {
            self.cluster.tick();
            self.deliver();
        }
    }

    fn request(&mut self, at: usize, request: Request) {
        self.cluster.members[at].store.request(request, 0, u64::MAX).unwrap();
        self.cluster.go_on(at);
        self.deliver();
    }

    fn write(&mut self, region: u8, byte: u8) {
        let put = Modify::Put { cf: CF_DEFAULT, key: raw_key(&[region]), value: vec![byte; VALUE] };
        let (callback, mut answer) = callback();
        self.request(0, Request::Write(cmd::write_request(header(region), vec![put]), callback));
        answer.try_take().flatten().expect("the write is answered").unwrap();
    }

    /// Returns the first byte of a region's value in a store's data.
    fn committed(&self, at: usize, region: u8) -> Option<u8> {
        let view = self.cluster.members[at].kv.snapshot().unwrap();
        view.get(CF_DEFAULT, &raw_key(&[region])).unwrap().map(|value| value[0])
    }

    /// Returns the bytes in a store's caches, and in its log's file.
    fn usage(&self, at: usize) -> (usize, u64) {
        use raftkv::node::RaftNode;
        let cached =
            self.store(at).peers().map(|(_, p)| RaftNode::storage(p.node()).cached_bytes());
        let logs = (1..=REGIONS).map(|n| self.cluster.members[at].log.size(n.into()).unwrap());
        (cached.sum(), logs.sum())
    }
}

fn header(region: u8) -> RaftRequestHeader {
    RaftRequestHeader { region_id: region.into(), ..Default::default() }
}

#[test]
fn all_regions_share_the_budgets_even_if_a_store_is_down() {
    // The logs are checked once per second, and an entry is removed only after its data is synced.
    let two_seconds = 40 * u64::from(REGIONS) * VALUE as u64;
    for deaf in [0, 3] {
        let mut stores = Stores { deaf, ..Stores::start(0) };
        for round in 0..=250 {
            (1..=REGIONS).for_each(|region| stores.write(region, round));
            stores.run(1);
            for (cached, logs) in [stores.usage(0), stores.usage(1)] {
                assert!(cached <= BUDGET.cache_bytes + 2 * VALUE, "{cached} cached bytes");
                assert!(logs <= BUDGET.log_bytes + two_seconds, "{logs} bytes of logs");
            }
        }
        stores.deaf = 0;
        stores.run(300);
        for at in 0..3 {
            assert!((1..=REGIONS).all(|region| stores.committed(at, region) == Some(250)));
            let (cached, logs) = stores.usage(at);
            assert!(cached == 0 && logs < 64 << 10, "idle regions keep {cached} and {logs} bytes");
        }
    }
}

#[test]
fn a_lazy_commit_waits_for_a_reader_or_a_tick() {
    let mut stores = Stores::start(0);
    stores.write(2, 7);
    assert_eq!(stores.committed(0, 2), None);
    let (callback, mut granted) = callback();
    stores.request(0, Request::Read(header(2), callback));
    let reader = granted.try_take().flatten().expect("a read needs no tick").unwrap();
    assert_eq!(reader.get_cf(CF_DEFAULT, &raw_key(&[2])).unwrap(), Some(vec![7; VALUE]));
    stores.write(2, 8);
    stores.run(1);
    assert_eq!(stores.committed(0, 2), Some(8));
}

#[test]
fn a_store_without_readers_commits_rarely_while_writes_continue() {
    /// Writes once per tick, and returns the number of ticks that have committed the write.
    fn commits(stores: &mut Stores, bytes: std::ops::Range<u8>) -> usize {
        let is_committed = |&byte: &u8| {
            stores.write(2, byte);
            stores.run(1);
            stores.committed(0, 2) == Some(byte)
        };
        bytes.filter(is_committed).count()
    }

    let mut stores = Stores::start(0);
    stores.run(120);
    // These ticks take two seconds, and a sync is due once per second.
    assert!(commits(&mut stores, 0..40) <= 4);
    stores.write(2, 40);
    stores.run(6);
    assert_eq!(stores.committed(0, 2), Some(40), "a pause in the writes ends the wait");

    stores.write(2, 41);
    let (callback, mut granted) = callback();
    stores.request(0, Request::Read(header(2), callback));
    let reader = granted.try_take().flatten().expect("a read needs no tick").unwrap();
    assert_eq!(reader.get_cf(CF_DEFAULT, &raw_key(&[2])).unwrap(), Some(vec![41; VALUE]));
    assert_eq!(commits(&mut stores, 50..90), 40, "the store expects more readers now");
}

#[test]
fn requests_to_sleeping_followers_do_not_replace_the_leader() {
    let mut stores = Stores::start(10);
    stores.run(20);
    assert!((0..3).all(|at| stores.store(at).sleeps(2)));
    let before = stores.store(0).peer(2).unwrap().status();
    for follower in [1, 2] {
        stores.request(follower, Request::Read(header(2), callback().0));
    }
    // The first messages to the leader are lost.
    stores.deaf = 1;
    stores.run(1);
    stores.deaf = 0;
    stores.run(1);
    assert!(!stores.store(0).sleeps(2), "the leader is woken before an election timeout");
    stores.run(40);
    assert_eq!(stores.store(0).peer(2).unwrap().status(), before);
    assert!((0..3).all(|at| stores.store(at).sleeps(2)));
}
