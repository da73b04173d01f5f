//! A store with a server's settings that makes its own load, and reports to the [`board`].
//!
//! Its snapshots have small parts, and its logs are short. Its leaders write by themselves, so a
//! check needs no client that finds them. Some values have expired already, and only wait for the
//! store's next scan.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use multiraft::membership::Node;
use multiraft::raftstore::{Budget, Config, Effect, Job, Store};
use multiraft_harness::store::config::first_region;
use proto::eraftpb::MessageType;
use proto::metapb::Region;
use proto::raft_cmdpb::RaftRequestHeader;
use proto::raft_serverpb::RaftMessage;
use raftkv::apply::Applied;
use raftkv::callback::{Waiter, callback};
use raftkv::log_store::LogStore;
use raftkv::pipeline::Action;
use raftkv::snapshot::part::Part;
use raftkv::storage::RegionReader;
use raftkv::store::Request;
use raftkv::{Refusal, Result, keys};
use sim::cluster::digest::StateDigest;
use sim::cluster::protocol::{Inspected, Look, Micros, Open};
use sim::cluster::recorder::Recorder;
use sim::cluster::setup::SECOND;
use sim::failure::Failure;
use sim::rng::Rng;
use standalone::Modify;
use standalone::engine::{CF_DEFAULT, Direction, Engine, ExpiryCheck};
use standalone::keys::{KeyRange, raw_key};
use standalone::raw::value;

use super::board::{Moment, board};
use crate::project3::store::life::{Driven, Step};

/// The first bytes of all keys. Regions are split only there, so each of them has some keys.
pub const LETTERS: std::ops::RangeInclusive<u8> = b'a'..=b'p';

/// The second at which some values expire. Every scan is later.
const EXPIRY_SECOND: u64 = 1;

pub struct Server {
    store: Store,
    kv: Engine,
    rng: Rng,
    election_ticks: u64,
    /// The unanswered writes, each with its region and the number of the current check.
    writes: Vec<(u64, u64, Waiter<Applied>)>,
    /// The reads that test the lease of a deposed leader, by region, each with that leader's term.
    probes: BTreeMap<u64, (u64, Waiter<Result<RegionReader, Refusal>>)>,
    /// The last known state of each peer, by region.
    seen: BTreeMap<u64, Seen>,
}

#[derive(Clone, Copy)]
struct Seen {
    term: u64,
    committed: u64,
    version: u64,
}

/// Returns the letters whose keys belong to the region.
pub fn letters_in(start: &[u8], end: &[u8]) -> Vec<u8> {
    let is_inside = |key: &[u8]| start <= key && (end.is_empty() || key < end);
    LETTERS.filter(|&letter| is_inside(&[letter, b'0'])).collect()
}

fn header(region: &Region) -> RaftRequestHeader {
    RaftRequestHeader {
        region_id: region.id,
        region_epoch: region.region_epoch,
        ..Default::default()
    }
}

impl Server {
    fn led_regions(&self) -> Vec<(Region, u64)> {
        let leaders = self.store.peers().filter(|(_, peer)| peer.status().is_leader());
        leaders.map(|(_, peer)| (peer.region().clone(), peer.status().term)).collect()
    }

    /// Does what the storm has asked for.
    fn follow_board(&mut self, now: Micros) -> Result<()> {
        let id = self.store.id();
        if board(|board| board.expiring.remove(&id)) {
            ExpiryCheck::default().run(&self.kv, EXPIRY_SECOND, || true)?;
        }
        if board(|board| board.may_have_parts.contains(&id)) && !self.has_staged_parts()? {
            board(|board| board.may_have_parts.remove(&id));
        }
        let percent = board(|board| board.write_percent);
        for (region, _) in self.led_regions() {
            if self.rng.chance(percent) {
                self.write(&region, now)?;
            }
        }
        Ok(())
    }

    fn write(&mut self, region: &Region, now: Micros) -> Result<()> {
        let letters = letters_in(&region.start_key, &region.end_key);
        if letters.is_empty() {
            return Ok(());
        }
        // Only the region's first key expires. With many, snapshots would differ in the number of
        // their parts, which is easy to notice.
        let (key, expiry) = if self.rng.chance(20) {
            ([letters[0], b'0'], EXPIRY_SECOND)
        } else {
            ([*self.rng.pick(&letters), *self.rng.pick(b"12")], 0)
        };
        let key = raw_key(&key);
        let put =
            Modify::Put { cf: CF_DEFAULT, key, value: value::encode(&self.rng.bytes(8), expiry) };
        let (done, waiter) = callback();
        self.writes.push((region.id, board(|board| board.check_number), waiter));
        let request = Request::Write(raftkv::cmd::write_request(header(region), vec![put]), done);
        self.store.request(request, now, now + SECOND)
    }

    fn has_staged_parts(&self) -> Result<bool> {
        let view = self.kv.snapshot()?;
        let regions: Vec<u64> = board(|board| board.configurations.keys().copied().collect());
        for region in regions {
            if view
                .cursor(CF_DEFAULT, keys::snapshot_parts(region), Direction::Forward)?
                .advance()?
            {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Begins a read on each leader whose region has had a leader in a later term. Only a lease could
    /// serve that read.
    fn probe_leases(&mut self, now: Micros) -> Result<()> {
        for (region, term) in self.led_regions() {
            let latest = board(|board| board.leaderships.get(&region.id).copied());
            if latest.is_some_and(|(latest, _)| latest > term)
                && !self.probes.contains_key(&region.id)
            {
                let (done, waiter) = callback();
                self.probes.insert(region.id, (term, waiter));
                self.store.request(Request::Read(header(&region), done), now, now + SECOND)?;
            }
        }
        Ok(())
    }

    /// Reports the answers to this store's own requests.
    fn collect_answers(&mut self) {
        self.writes.retain_mut(|(region, check_number, waiter)| {
            let answer = waiter.try_take();
            if matches!(answer, Some(Some(Ok(_)))) {
                board(|board| board.served.insert(*region, *check_number));
            }
            answer.is_none()
        });
        let store = &self.store;
        self.probes.retain(|&region, (term, waiter)| {
            let answer = waiter.try_take();
            // The peer may have been elected again while the store held the read.
            let is_in_same_term = store.peer(region).is_some_and(|it| it.status().term == *term);
            if matches!(answer, Some(Some(Ok(_)))) && is_in_same_term {
                let (latest, leader) = board(|board| board.leaderships[&region]);
                let failure = Failure::broke(
                    "a lease is valid while another peer leads in a later term",
                    format!("n{leader} leads region {region} in term {latest}"),
                    format!("n{} then serves a new read in term {term}", store.id()),
                );
                board(|board| _ = board.failure.get_or_insert(failure));
            }
            answer.is_none()
        });
    }

    /// Gives a message to the store, and tells the monitor of promises.
    fn receive(&mut self, envelope: RaftMessage) -> Result<()> {
        let (region, store) = (envelope.region_id, self.store.id());
        let Some(message) = &envelope.message else { return self.store.message(envelope) };
        board(|board| board.promises.hears(message));
        let heartbeat = (message.msg_type() == MessageType::MsgHeartbeat).then(|| message.clone());
        // A vote must be judged before a later heartbeat replaces the promise.
        self.report();
        self.store.message(envelope)?;
        if let Some((heartbeat, peer)) = heartbeat.zip(self.store.peer(region))
            && (peer.me().id, peer.status().leader_id) == (heartbeat.to, heartbeat.from)
            && peer.status().term == heartbeat.term
            && peer.leaderless() == 0
        {
            board(|board| board.promises.makes(store, heartbeat.to, heartbeat.term));
        }
        Ok(())
    }

    /// Checks each peer's vote, and reports its leadership, its members and its moments.
    fn report(&mut self) {
        let store = self.store.id();
        board(|board| {
            let is_gone = |region: &u64| self.store.peer(*region).is_none();
            let gone: Vec<u64> = self.seen.keys().copied().filter(is_gone).collect();
            for region in gone {
                self.seen.remove(&region);
                board.moments.push(Moment::Change { store });
                // This peer may be the only one that has applied its removal.
                let mut after = self.store.tombstone(region).cloned().unwrap_or_default();
                after.peers.retain(|member| member.store_id != store);
                board.note_configuration(&after);
            }
            for (region, peer) in self.store.peers() {
                let status = peer.status();
                let kept = board.promises.check(store, peer.me().id, status, self.election_ticks);
                board.failure = board.failure.take().or(kept.err());

                let version = peer.region().region_epoch.map_or(0, |epoch| epoch.version);
                let now = Seen { term: status.term, committed: status.committed, version };
                let before = self.seen.insert(region, now);
                board.note_configuration(peer.region());
                let before = before.unwrap_or(now);
                if before.version != version && before.version > 0 {
                    board.moments.push(Moment::Change { store });
                }
                if status.term > before.term && status.vote == peer.me().id {
                    board.moments.push(Moment::Campaign { store });
                }
                if status.is_leader() {
                    let latest = board.leaderships.entry(region).or_default();
                    *latest = (status.term, store).max(*latest);
                    let change = peer.node().pending_conf_index();
                    if (before.committed + 1..=status.committed).contains(&change) {
                        board.moments.push(Moment::Commit { leader: store });
                    }
                }
            }
        });
    }

    /// Returns the digest of the values that never expire. The others differ between replicas.
    fn digest(&self, region: &Region) -> Result<u64> {
        let (view, mut digest) = (self.kv.snapshot()?, StateDigest::default());
        for letter in letters_in(&region.start_key, &region.end_key) {
            let lasting = KeyRange { start: raw_key(&[letter, b'1']), end: raw_key(&[letter + 1]) };
            let mut pairs = view.cursor(CF_DEFAULT, lasting, Direction::Forward)?;
            while pairs.advance()? {
                digest.add(CF_DEFAULT, pairs.key(), pairs.value());
            }
        }
        Ok(digest.finish())
    }
}

impl Driven for Server {
    type Job = Job;
    type Effect = Effect;
    const HAS_JOURNAL: bool = false;

    fn start(
        kv: &Engine,
        log: Arc<dyn LogStore>,
        open: &Open,
        _: bool,
        now: Micros,
    ) -> Result<Self> {
        let mut config = Config::new(open.node, 1);
        config.first_regions = vec![first_region(1)];
        config.raft.seed = open.seed;
        config.raft.lease_read = true;
        config.tick = open.tick;
        config.gc.entries = 16;
        config.part_bytes = 160;
        config.install_at_once = 400;
        let election_ticks = config.raft.election_tick;
        let budget = Budget { cache_bytes: 4 << 10, log_bytes: 16 << 10 };
        Ok(Server {
            store: Store::open_as_server(kv, log, config, budget, Node::new, now)?,
            kv: kv.clone(),
            rng: Rng::new(open.seed),
            election_ticks,
            writes: Vec::new(),
            probes: BTreeMap::new(),
            seen: BTreeMap::new(),
        })
    }

    fn step(&mut self, step: Step<'_, Job>, now: Micros) -> Result<()> {
        match step {
            Step::Now => {
                self.store.set_now(now);
                self.probe_leases(now)
            }
            Step::Tick => {
                board(|board| board.promises.tick(self.store.id()));
                self.store.tick(now)?;
                self.follow_board(now)
            }
            Step::Message(message) => self.receive(message),
            Step::SnapshotPart(message, data) => {
                if Part::decode(data).is_some_and(|part| part.number == 0 && part.of > 1) {
                    let (from, to) =
                        (message.from_peer.unwrap_or_default().store_id, self.store.id());
                    board(|board| board.moments.push(Moment::FirstPart { from, to }));
                }
                self.store.snapshot_part(message, data)
            }
            Step::Job(job @ Job::Build { .. }, kv) => {
                board(|board| board.moments.push(Moment::Built { leader: self.store.id() }));
                self.store.step(Step::Job(job, kv), now)
            }
            other => self.store.step(other, now),
        }
    }

    fn hear_scheduler(&mut self, from: u64, bytes: &Bytes) -> bool {
        self.store.hear_scheduler(from, bytes)
    }

    fn before_server_round(&mut self, now: Micros) {
        self.store.before_server_round(now);
    }

    fn round(&mut self) -> Result<Option<Vec<Effect>>> {
        self.collect_answers();
        let effects = self.store.round()?;
        if effects.is_none() {
            self.report();
        }
        Ok(effects)
    }

    fn action(effect: Effect, recorder: &Recorder) -> Option<Action<Job>> {
        Store::action(effect, recorder)
    }

    fn inspect(&self, kv: &Engine, look: &Look, shown: &mut BTreeSet<u64>) -> Inspected {
        let mut inspected = self.store.inspect(kv, look, shown);
        for view in inspected.regions.iter_mut().filter(|view| view.digest.is_some()) {
            let peer = self.store.peer(view.region).expect("it has a view");
            // After a failure of the disk, the store stops before the world uses the view.
            view.digest = self.digest(peer.region()).ok();
        }
        inspected
    }
}
