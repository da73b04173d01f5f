//! A small cluster at one moment: its stores, its regions, and perhaps a running operator.
//!
//! The scheduler starts on a disk with the stores, and hears from them 700 seconds later. So a
//! store that stays silent is lost, and a region that is only on the disk has no known leader.

use std::collections::BTreeMap;

use prost::Message;
use proto::metapb::{Store, StoreState};
use proto::pdpb::{PutStoreRequest, RequestHeader, StoreHeartbeatRequest, StoreStats};
use sim::failure::{Failure, Outcome};

use crate::harness::scheduler::protocol::{Change, Settings};
use crate::harness::scheduler::world::{Pd, Shape, TAIL, store};

/// The saved bound of ids. All ids of a scene are below it.
pub(crate) const FIRST_ID: u64 = 1 << 41;

/// The store of the tail, unless a scene has a tail of its own. It takes no part in any case.
const ASIDE: u64 = 99;

/// The time since a store's last message.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Silence {
    None,
    /// Longer than `disconnect_after`.
    Short,
    /// Longer than `max_store_down_time`.
    Long,
}

impl Silence {
    pub(crate) fn millis(self) -> u64 {
        match self {
            Silence::None => 0,
            Silence::Short => 30_000,
            Silence::Long => 700_000,
        }
    }
}

/// A store's last message.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Report {
    Plain,
    Busy,
    ShortOfSpace,
    /// The store has announced itself, and sent no heartbeat yet.
    Announcement,
}

/// The condition of a store.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) struct Host {
    pub(crate) state: StoreState,
    pub(crate) silence: Silence,
    pub(crate) report: Report,
}

impl Host {
    pub(crate) const UP: Host =
        Host { state: StoreState::Up, silence: Silence::None, report: Report::Plain };
    pub(crate) const BUSY: Host = Host { report: Report::Busy, ..Host::UP };
    pub(crate) const SILENT: Host = Host { silence: Silence::Short, ..Host::UP };
    pub(crate) const LOST: Host = Host { silence: Silence::Long, ..Host::UP };
    pub(crate) const LEAVING: Host = Host { state: StoreState::Offline, ..Host::UP };
    pub(crate) const LEAVING_AND_LOST: Host = Host { silence: Silence::Long, ..Host::LEAVING };
    pub(crate) const TOMBSTONE: Host = Host { state: StoreState::Tombstone, ..Host::LOST };

    pub(crate) fn is_lost(self) -> bool {
        self.silence == Silence::Long
    }

    pub(crate) fn is_leaving(self) -> bool {
        self.state == StoreState::Offline
    }

    /// Returns true if the store is one of `Board::sources`, as long as its limit allows that.
    pub(crate) fn is_source(self) -> bool {
        self.state == StoreState::Up && self.silence == Silence::None
    }

    /// Returns true if the store is in service. It is then one of `Board::targets`, as long as its
    /// limit allows that.
    pub(crate) fn is_in_service(self) -> bool {
        self.is_source() && matches!(self.report, Report::Plain | Report::Announcement)
    }

    /// Returns the condition in words: `leaving, silent for 30 s`.
    pub(crate) fn describe(self) -> String {
        let state = match self.state {
            StoreState::Up => "up",
            StoreState::Offline => "leaving",
            StoreState::Tombstone => return "a tombstone".into(),
        };
        let silence = match self.silence {
            Silence::None => "",
            Silence::Short => ", silent for 30 s",
            Silence::Long => return format!("{state}, lost (silent for 700 s)"),
        };
        let report = match self.report {
            Report::Plain => "",
            Report::Busy => ", busy",
            Report::ShortOfSpace => ", short of space",
            Report::Announcement => ", without a heartbeat so far",
        };
        format!("{state}{report}{silence}")
    }
}

/// The condition of a peer, as its leader reports it.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Health {
    Fit,
    Pending,
    Down,
    PendingAndDown,
}

impl Health {
    pub(crate) const ALL: [Health; 4] =
        [Health::Fit, Health::Pending, Health::Down, Health::PendingAndDown];
}

impl Shape {
    /// Sets the health of the peer on a store. Does nothing if there is none, or if it leads.
    pub(crate) fn set_health(&mut self, store: u64, health: Health) {
        if self.peer_on(store).is_none() || self.leader_store() == store {
            return;
        }
        if matches!(health, Health::Pending | Health::PendingAndDown) {
            self.pending.push(store);
        }
        if matches!(health, Health::Down | Health::PendingAndDown) {
            self.down.push(store);
        }
    }

    /// Returns true if the peer on a store is pending or down.
    pub(crate) fn is_sick(&self, store: u64) -> bool {
        self.pending.contains(&store) || self.down.contains(&store)
    }

    /// Returns true if the store has a peer with a vote.
    pub(crate) fn votes_on(&self, store: u64) -> bool {
        self.peer_on(store).is_some_and(|peer| peer.role() == proto::metapb::PeerRole::Voter)
    }

    /// Returns true if the store has a voter that is neither pending nor down.
    pub(crate) fn can_lead_from(&self, store: u64) -> bool {
        self.votes_on(store) && !self.is_sick(store)
    }

    /// Returns true if one history can have both epochs: no counter rises while the other falls.
    pub(crate) fn is_comparable_with(&self, other: &Shape) -> bool {
        let follows =
            |new: &Shape, old: &Shape| new.version >= old.version && new.conf_ver >= old.conf_ver;
        follows(self, other) || follows(other, self)
    }

    /// Returns the stores of the peers, in the order of their list.
    pub(crate) fn stores(&self) -> impl Iterator<Item = u64> {
        self.peers.iter().map(|peer| peer.store_id)
    }
}

/// A cluster, as the scheduler knows it.
#[derive(Default)]
pub(crate) struct Scene {
    pub(crate) settings: Settings,
    /// The stores s1, s2 and so on.
    pub(crate) hosts: Vec<Host>,
    /// The regions whose leaders have reported.
    pub(crate) regions: Vec<Shape>,
    /// Earlier reports of some of the `regions`.
    pub(crate) earlier: Vec<Shape>,
    /// The regions that the scheduler knows only from its disk. Each has the size 1.
    pub(crate) unheard: Vec<Shape>,
    /// A region, and the move or transfer that an administrator's operator is making there.
    pub(crate) running: Option<(u64, Change)>,
}

impl Scene {
    /// Creates a region with a range of its own. The first store leads.
    pub(crate) fn region(id: u64, stores: &[u64]) -> Shape {
        Shape::new(id, &format!("k{id:02}"), &format!("k{id:02}x")).on(stores).at(3, 5)
    }

    /// Adds a region that only fills these stores, unless there are none.
    pub(crate) fn fill(&mut self, stores: impl IntoIterator<Item = u64>, size: u64) {
        let stores: Vec<u64> = stores.into_iter().collect();
        if !stores.is_empty() {
            let id = 20 + self.regions.len() as u64;
            self.regions.push(Scene::region(id, &stores).of(size));
        }
    }

    /// Returns the id and the condition of each store.
    pub(crate) fn stores(&self) -> impl Iterator<Item = (u64, Host)> {
        (1..).zip(self.hosts.iter().copied())
    }

    /// Returns the condition of a store. An unknown one counts as removed.
    pub(crate) fn host(&self, store: u64) -> Host {
        self.stores().find(|(id, _)| *id == store).map_or(Host::TOMBSTONE, |(_, host)| host)
    }

    /// Returns the stores of `Board::targets` that have no peer of this region.
    pub(crate) fn targets(&self, region: &Shape) -> impl Iterator<Item = u64> {
        let fit = self.stores().filter(|(_, host)| host.is_in_service());
        fit.map(|(id, _)| id).filter(|&id| region.peer_on(id).is_none())
    }

    /// Returns the change that the region's running operator is making.
    pub(crate) fn change_of(&self, region: &Shape) -> Option<Change> {
        self.running.filter(|(id, _)| *id == region.id).map(|(_, change)| change)
    }

    /// Returns `Board::weight`.
    pub(crate) fn weight(&self, region: &Shape) -> u64 {
        if self.settings.by_count { 1 } else { region.size }
    }

    /// Returns `Board::score`.
    pub(crate) fn score(&self, store: u64) -> u64 {
        let is_here = |region: &&Shape| match self.change_of(region) {
            Some(Change::Move(from, to)) if store == from || store == to => store == to,
            _ => region.peer_on(store).is_some(),
        };
        let heard = self.regions.iter().filter(is_here).map(|region| self.weight(region));
        heard.sum::<u64>() + self.unheard.iter().filter(is_here).count() as u64
    }

    /// Returns `Board::leaders`.
    pub(crate) fn leaders(&self, store: u64) -> usize {
        let leader = |region: &Shape| match self.change_of(region) {
            Some(Change::Transfer(to)) => to,
            Some(Change::Move(from, to)) if from == region.leader_store() => to,
            _ => region.leader_store(),
        };
        self.regions.iter().filter(|region| leader(region) == store).count()
    }

    /// Opens a scheduler on this cluster's disk. It hears from no store and no leader.
    pub(crate) fn load(&self, pd: &mut Pd) -> Outcome {
        pd.reopen(self.settings.clone(), self.disk())
    }

    /// Opens a scheduler, and shows it this cluster.
    ///
    /// # Errors
    /// The scheduler refuses a report or the running operator.
    pub(crate) fn open(&self, pd: &mut Pd) -> Outcome {
        self.load(pd)?;
        // The wait for ids begins with the first message, and ends within 30 seconds.
        let first = self.stores().find(|(_, host)| !host.is_lost()).map(|(id, _)| id);
        let early =
            self.stores().filter(|&(id, host)| host.silence == Silence::Short || Some(id) == first);
        pd.now.uptime = Silence::Long.millis() - Silence::Short.millis();
        pd.hear(early)?;
        pd.now.uptime = Silence::Long.millis();
        pd.hear(self.stores().filter(|(_, host)| host.silence == Silence::None))?;
        pd.report(self.earlier.iter().chain(&self.regions))?;
        if let Some((region, change)) = self.running {
            pd.start_operator(region, change)?;
        }
        pd.orders.clear();
        Ok(())
    }

    /// Returns the saved pairs, in the format of `saved.rs` in `multiraft::scheduler`.
    fn disk(&self) -> BTreeMap<Vec<u8>, Vec<u8>> {
        let key = |prefix: &[u8], id: u64| [prefix, &id.to_be_bytes()].concat();
        let mut disk = BTreeMap::from([
            (b"bootstrapped".to_vec(), 1_u64.to_be_bytes().to_vec()),
            (b"id_bound".to_vec(), FIRST_ID.to_be_bytes().to_vec()),
        ]);
        // A store that is up and has only announced itself is new.
        let is_new =
            |host: Host| host.state == StoreState::Up && host.report == Report::Announcement;
        for (id, host) in self.stores().filter(|&(_, host)| !is_new(host)) {
            let store = Store { state: host.state.into(), ..store(id) };
            disk.insert(key(b"store/", id), store.encode_to_vec());
        }
        let has_tail = self.regions.iter().chain(&self.unheard).any(|region| region.id == TAIL);
        let tail = (!has_tail).then(Scene::tail);
        for shape in self.unheard.iter().chain(&tail) {
            disk.insert(key(b"region/", shape.id), shape.region().encode_to_vec());
        }
        disk
    }

    /// Returns the tail of a scene that has none of its own. Its version is above all others.
    pub(crate) fn tail() -> Shape {
        Shape::tail(&[ASIDE]).at(9, 1)
    }

    /// Returns one line for the settings, and one for each store and each region.
    pub(crate) fn describe(&self) -> Vec<String> {
        let policy = if self.settings.by_count { "count" } else { "size" };
        let wanted = self.settings.max_replicas;
        let mut lines =
            vec![format!("the case: max_replicas is {wanted}, the policy is `{policy}`")];
        for (id, host) in self.stores() {
            let (score, leaders) = (self.score(id), self.leaders(id));
            lines.push(format!("s{id}: {}; score {score}, leaders {leaders}", host.describe()));
        }
        let report = |region: &Shape| format!("size {}, on {}", region.size, region.members());
        for region in &self.regions {
            let tail = if region.id == TAIL { " (the tail)" } else { "" };
            let mut parts = vec![format!("r{}{tail}: {}", region.id, report(region))];
            let earlier = self.earlier.iter().filter(|earlier| earlier.id == region.id);
            parts.extend(earlier.map(|earlier| format!("the report before: {}", report(earlier))));
            let change = self.change_of(region).map(Change::describe);
            parts.extend(change.map(|change| format!("a running operator: {change}")));
            lines.push(parts.join("; "));
        }
        for region in &self.unheard {
            let stores: Vec<String> = region.stores().map(|id| format!("s{id}")).collect();
            lines.push(format!("r{}: size 1, on {}, leader unknown", region.id, stores.join(" ")));
        }
        lines
    }
}

impl Change {
    /// Returns the change in words: `move s1 to s4`.
    pub(crate) fn describe(self) -> String {
        match self {
            Change::Move(from, to) => format!("move s{from} to s{to}"),
            Change::Add(to) => format!("add s{to}"),
            Change::Remove(from) => format!("remove s{from}"),
            Change::Transfer(to) => format!("transfer to s{to}"),
        }
    }
}

impl Pd<'_, '_> {
    /// Sends the last message of each of these stores, as one input.
    pub(crate) fn hear(&mut self, stores: impl IntoIterator<Item = (u64, Host)>) -> Outcome {
        let header = Some(RequestHeader { cluster_id: self.cluster, sender_id: 0 });
        let message = |(store_id, host): (u64, Host)| {
            if host.report == Report::Announcement {
                let announcement = PutStoreRequest { header, store: Some(store(store_id)) };
                return ("PutStore", announcement.encode_to_vec());
            }
            let stats = Some(StoreStats {
                store_id,
                is_busy: host.report == Report::Busy,
                is_short_of_space: host.report == Report::ShortOfSpace,
                ..Default::default()
            });
            let beat = StoreHeartbeatRequest { header, stats, store_report: None };
            ("StoreHeartbeat", beat.encode_to_vec())
        };
        self.calls(stores.into_iter().map(message).collect()).map(drop)
    }

    /// Sends these reports as one input. All of them must be accepted.
    pub(super) fn report<'s>(&mut self, regions: impl IntoIterator<Item = &'s Shape>) -> Outcome {
        let regions: Vec<&Shape> = regions.into_iter().collect();
        if regions.is_empty() {
            return Ok(());
        }
        let errors = self.beats(regions.iter().map(|region| region.beat()).collect())?;
        match regions.iter().zip(errors).find_map(|(region, error)| Some((region, error?))) {
            None => Ok(()),
            Some((region, error)) => Err(Failure::broke(
                "a region's report was refused although it is not stale",
                format!("reported: {region}"),
                format!("answered: {}", error.message),
            )),
        }
    }

    /// Starts an administrator's operator, which must be accepted.
    pub(crate) fn start_operator(&mut self, region: u64, change: Change) -> Outcome {
        self.plan(region, vec![change])?.map_err(|why| {
            Failure::broke(
                "a valid operator was refused",
                format!(
                    "r{region} has no operator, and the limits allow this: {}",
                    change.describe()
                ),
                format!("answered: {why}"),
            )
        })
    }
}
