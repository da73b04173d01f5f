//! A storm for real stores under the real scheduler: no order stops a region, and each repair ends.
//!
//! In each round, stores die while the regions sleep or are awake. Then an administrator moves
//! leaders, splits regions, removes copies and lowers their number, while dead stores may return.
//! At the end, a new store dies while it receives its first copies, and is removed.
//!
//! The judge knows which stores run, and ignores all reports. If most voters of a region run, no
//! order may change that. The scheduler needs [`WINDOW`] to learn of a death, so a store counts as
//! running for that long.

mod replacement;
pub mod scheduler;

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use multiraft::raftstore::keys::encode;
use multiraft::scheduler::{Change, Config, RegionInfo, is_voter};
use multiraft_harness::store::config::StoreConfig;
use proto::eraftpb::ConfChangeType;
use proto::metapb::Peer;
use sim::cluster::faults::{Cut, Fault, Who};
use sim::cluster::protocol::{Cluster, Micros, NodeId, Role};
use sim::cluster::setup::{MS, SECOND};
use sim::failure::{Failure, Outcome};
use sim::harness::{Run, Test};
use sim::world::World;

use crate::list;
use scheduler::{Command, Connected, Order, Scheduler};

pub fn tests<const PROJECT: u8>() -> Vec<Test<Cluster>> {
    let mut tests = list!("mod.rs", PROJECT: servers_keep_their_majority_under_any_order,);
    tests.extend(replacement::tests::<PROJECT>());
    tests
}

const STORES: [NodeId; 6] = [1, 2, 3, 4, 5, 6];

/// The stores that announce themselves only in the last round.
const FAILING_STORE: NodeId = 7;
const LAST_STORE: NodeId = 8;

/// The time after a death, or after the start of a leader's store, that the guard does not cover.
/// `operations.md` states it.
const WINDOW: Micros = 13 * SECOND;

/// The time in which idle regions fall asleep, with or without a dead store.
const SLEEP_DELAY: Micros = 14 * SECOND;

/// The silence after which the scheduler gives a store up.
const LOST_DELAY: Micros = 60 * SECOND;

const REPAIR_TIMEOUT: Micros = LOST_DELAY + 60 * SECOND;

const POLL_INTERVAL: Micros = 100 * MS;

const COMMANDS_PER_ROUND: usize = 12;

struct Death {
    time: Micros,
    fault: usize,
}

struct Storm<'w, 'a> {
    world: World<'w, 'a>,
    scheduler: Rc<RefCell<Scheduler>>,
    copies: u32,
    dead: BTreeMap<NodeId, Death>,
    /// The time of each store's last restart.
    restarts: BTreeMap<NodeId, Micros>,
    /// The number of orders that were judged while a voter was dead.
    risky_orders: usize,
}

/// No order stops a region. Afterwards, a lost store is replaced and a leaving one is emptied.
fn servers_keep_their_majority_under_any_order(run: &mut Run<'_, Cluster>, _: u8) -> Outcome {
    let mut storm = Storm::start(run, &STORES)?;
    storm.expect_repairs()?;
    for key in [b"c", b"g", b"k", b"p"] {
        storm.command(Command::Split(encode(key)));
        storm.run_for(3 * SECOND)?;
    }
    for (copies, deaths) in [(5, 2), (3, 1), (3, 2)] {
        storm.set_copies(copies);
        storm.expect_repairs()?;
        storm.kill(deaths)?;
        for _ in 0..COMMANDS_PER_ROUND {
            storm.administer()?;
        }
        while storm.revive_one()? {}
    }

    storm.set_copies(3);
    storm.expect_repairs()?;
    storm.kill(1)?;
    let leaving = storm.pick_running();
    storm.scheduler.borrow_mut().cluster.remove_store(leaving).expect("the store is known");
    storm.expect_end("a leaving store is not emptied", |scheduler| scheduler.is_buried(leaving))?;
    storm.expect_repairs()?;
    storm.lose_a_new_store()?;
    if storm.risky_orders == 0 {
        let aim = "some voters must change while another one is dead";
        return Err(Failure::broke("the storm misses its aim", aim, "none has"));
    }
    Ok(())
}

impl<'w, 'a> Storm<'w, 'a> {
    fn start(run: &'w mut Run<'a, Cluster>, stores: &[NodeId]) -> Outcome<Self> {
        let mut config =
            Config { max_store_down_time: LOST_DELAY / MS, seed: run.seed, ..Config::default() };
        // Balancing wakes regions, so half of the seeds do without it.
        if run.seed.is_multiple_of(2) {
            config.leader_schedule_limit = 0;
            config.region_schedule_limit = 0;
        }
        let scheduler = Rc::new(RefCell::new(Scheduler::new(config, stores)));
        let stores = StoreConfig { lease_read: true, ..StoreConfig::new(LAST_STORE, 1) };
        let world = World::new(run, stores.setup(), Box::new(Connected(scheduler.clone())))?;
        let (dead, restarts) = (BTreeMap::new(), BTreeMap::new());
        Ok(Storm { world, scheduler, copies: 3, dead, restarts, risky_orders: 0 })
    }

    fn command(&mut self, command: Command) {
        self.scheduler.borrow_mut().commands.push(command);
    }

    fn set_copies(&mut self, copies: u32) {
        self.copies = copies;
        self.command(Command::Copies(copies));
    }

    fn pick_running(&mut self) -> NodeId {
        let running: Vec<NodeId> = self.scheduler.borrow().running.iter().copied().collect();
        *self.world.rng().pick(&running)
    }

    /// Picks a region, if possible one with a dead voter.
    fn pick_region(&mut self) -> RegionInfo {
        let mut regions: Vec<_> =
            self.scheduler.borrow().cluster.regions().iter().cloned().collect();
        let is_hit = |info: &RegionInfo| voters(info).iter().any(|s| self.dead.contains_key(s));
        if regions.iter().any(is_hit) {
            regions.retain(is_hit);
        }
        self.world.rng().pick(&regions).clone()
    }

    /// Kills stores of one region. Usually it sleeps then, and the deaths grow old without a command.
    fn kill(&mut self, deaths: usize) -> Outcome {
        if self.world.rng().chance(70) {
            self.run_for(SLEEP_DELAY)?;
        }
        let mut victims: Vec<NodeId> = voters(&self.pick_region()).into_iter().collect();
        for _ in 0..deaths {
            let store = victims.remove(self.world.rng().below(victims.len()));
            self.crash(store)?;
        }
        let pause = if self.world.rng().chance(70) { WINDOW } else { 0 };
        self.run_for(pause)
    }

    fn crash(&mut self, store: NodeId) -> Outcome {
        let fault = self.world.fault(Fault::Crash(Who::Node(store), Cut::Power), None)?;
        self.dead.insert(store, Death { time: self.world.now(), fault });
        self.scheduler.borrow_mut().running.remove(&store);
        Ok(())
    }

    /// Lets the regions need a new store, which dies and is removed. Another one takes its place.
    fn lose_a_new_store(&mut self) -> Outcome {
        // Four stores are left in service.
        self.set_copies(5);
        let has_four = |scheduler: &Scheduler| {
            scheduler.cluster.regions().iter().all(|info| voters(info).len() == 4)
        };
        self.expect_end("a region lacks its fourth copy", has_four)?;
        self.scheduler.borrow_mut().announce(FAILING_STORE, self.world.now() / MS);
        let scheduler = self.scheduler.clone();
        let has_sent = |_: &World<'_, '_>| !scheduler.borrow().sent.is_empty();
        self.world.run_until(REPAIR_TIMEOUT, has_sent)?;
        // The death comes before, during or after the snapshots and the promotions.
        let life = *self.world.rng().pick(&[0, 0, 20 * MS, 100 * MS, 500 * MS, 2 * SECOND]);
        self.run_for(life)?;
        self.crash(FAILING_STORE)?;

        let died = self.world.now();
        self.run_for(5 * SECOND)?;
        scheduler.borrow_mut().cluster.remove_store(FAILING_STORE).expect("the store is known");
        scheduler.borrow_mut().announce(LAST_STORE, self.world.now() / MS);
        self.expect_end("a failed store is not emptied", |s| s.is_buried(FAILING_STORE))?;
        let waited = self.world.now() - died;
        if waited >= LOST_DELAY - 5 * SECOND {
            return Err(Failure::broke(
                "a repair waits until a removed store counts as lost",
                format!("n{FAILING_STORE} was removed 5 s after its death"),
                format!("it kept a peer for {} s", waited / SECOND),
            ));
        }
        self.expect_repairs()
    }

    /// Restarts a dead store. Returns false if there is none.
    fn revive_one(&mut self) -> Outcome<bool> {
        let Some((store, death)) = self.dead.pop_first() else { return Ok(false) };
        self.world.heal(death.fault)?;
        self.restarts.insert(store, self.world.now());
        self.scheduler.borrow_mut().running.insert(store);
        Ok(true)
    }

    /// Gives one command or two, and lets a moment pass.
    fn administer(&mut self) -> Outcome {
        let info = self.pick_region();
        let region = info.id();
        let store = self.world.rng().pick(&info.region.peers).store_id;
        let remove = |from| Command::Change { region, change: Change::Remove { from } };
        match self.world.rng().below(20) {
            0 => {
                let key = encode(&self.world.rng().bytes(1));
                self.command(Command::Split(key));
            }
            1..4 => self.set_copies(3),
            // The region's last report still lists the returning store as down.
            4..8 if self.dead.len() > 1 => {
                let returning = *self.dead.keys().next().expect("a store is dead");
                self.revive_one()?;
                self.command(remove(returning));
            }
            // The removal meets the first report of the new leader.
            8..16 => {
                self.command(Command::Change { region, change: Change::Transfer { to: store } });
                self.run_until(2 * SECOND, |scheduler| {
                    let info = scheduler.cluster.regions().get(region);
                    info.is_some_and(|info| info.leader_store() == store)
                })?;
                self.command(remove(info.leader_store()));
            }
            _ => self.command(remove(store)),
        }
        let pause = self.world.rng().below(3_000) as u64 * MS;
        self.run_for(pause)
    }

    /// Runs the world until the scheduler has reached a state. Returns false if it has not in time.
    fn run_until(
        &mut self,
        span: Micros,
        is_reached: impl Fn(&Scheduler) -> bool,
    ) -> Outcome<bool> {
        for _ in 0..span / POLL_INTERVAL {
            self.run_for(POLL_INTERVAL)?;
            if is_reached(&self.scheduler.borrow()) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Runs the world, and judges each order at the moment at which it is sent.
    fn run_for(&mut self, span: Micros) -> Outcome {
        let (end, scheduler) = (self.world.now() + span, self.scheduler.clone());
        let has_sent = |_: &World<'_, '_>| !scheduler.borrow().sent.is_empty();
        while self.world.run_until(end - self.world.now(), has_sent)? {
            let sent = std::mem::take(&mut scheduler.borrow_mut().sent);
            sent.iter().try_for_each(|order| self.judge(order))?;
        }
        Ok(())
    }

    fn judge(&mut self, Order { change, report }: &Order) -> Outcome {
        let (leader, now) = (report.leader_store(), self.world.now());
        let view = self.world.view(leader, report.id()).filter(|_| self.world.is_up(leader));
        let is_obeyed = view.is_some_and(|view| {
            view.role == Role::Leader && view.epoch.0 == report.epoch().conf_ver
        });
        let is_blind = self.restarts.get(&leader).is_some_and(|start| now - start < WINDOW);
        let mut after = voters(report);
        let store = change.peer.unwrap_or_default().store_id;
        let changes_voters = match change.change_type() {
            ConfChangeType::AddNode => after.insert(store),
            ConfChangeType::RemoveNode => after.remove(&store),
            ConfChangeType::AddLearnerNode => false,
        };
        if !is_obeyed || is_blind || !changes_voters {
            return Ok(());
        }

        let is_long_dead =
            |store: &NodeId| self.dead.get(store).is_some_and(|death| now - death.time >= WINDOW);
        let dead = |voters: &BTreeSet<NodeId>| -> Vec<NodeId> {
            voters.iter().copied().filter(is_long_dead).collect()
        };
        let works = |voters: &BTreeSet<NodeId>| 2 * dead(voters).len() < voters.len();
        let before = voters(report);
        if !works(&before) || works(&after) {
            self.risky_orders += usize::from(!dead(&before).is_empty());
            return Ok(());
        }
        let dead = dead(&after);
        let down = stores(report.down.iter().filter_map(|down| down.peer.as_ref()));
        Err(Failure::broke(
            "an order stops a region",
            format!(
                "n{leader} leads region {}, and reports {down:?} as down and {:?} as pending",
                report.id(),
                stores(&report.pending)
            ),
            format!(
                "{:?} on n{store} leaves the voters {after:?}, of which {dead:?} are long dead",
                change.change_type()
            ),
        ))
    }

    /// Waits until each region has its number of copies, all of them voters on running stores.
    fn expect_repairs(&mut self) -> Outcome {
        let copies = self.copies as usize;
        self.expect_end("a region is not repaired", |scheduler| {
            let is_whole = |info: &RegionInfo| {
                let voters = voters(info);
                info.leader.is_some()
                    && info.region.peers.len() == copies
                    && voters.len() == copies
                    && voters.is_subset(&scheduler.running)
                    && info.pending.is_empty()
                    && info.down.is_empty()
            };
            let cluster = &scheduler.cluster;
            cluster.has_tail()
                && scheduler.commands.is_empty()
                && cluster.operators().running().next().is_none()
                && cluster.regions().iter().all(is_whole)
        })
    }

    fn expect_end(&mut self, what: &str, has_ended: impl Fn(&Scheduler) -> bool) -> Outcome {
        if self.run_until(REPAIR_TIMEOUT, has_ended)? {
            return Ok(());
        }
        let cluster = &self.scheduler.borrow().cluster;
        let regions: Vec<_> =
            cluster.regions().iter().map(|info| (info.id(), voters(info))).collect();
        let operators: Vec<_> = cluster.operators().running().map(ToString::to_string).collect();
        Err(Failure::broke(
            what,
            format!(
                "{} s have passed, and {:?} are dead",
                REPAIR_TIMEOUT / SECOND,
                self.dead.keys()
            ),
            format!("the voters by region are {regions:?}, and the operators {operators:?}"),
        ))
    }
}

fn stores<'p>(peers: impl IntoIterator<Item = &'p Peer>) -> BTreeSet<NodeId> {
    peers.into_iter().map(|peer| peer.store_id).collect()
}

fn voters(info: &RegionInfo) -> BTreeSet<NodeId> {
    stores(info.region.peers.iter().filter(|peer| is_voter(peer)))
}
