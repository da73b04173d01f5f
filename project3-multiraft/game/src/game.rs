//! The state of a game: its world, how that is set up, and how time passes in it.
//!
//! A world cannot get more stores later. So all [`MAX_STORES`] run from the start, and `add store`
//! only tells the scheduler about the next one.
//!
//! Time passes in ticks. Before each, the scheduler hears which stores are alive, and goes on with
//! the player's orders.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use multiraft_harness::store::config::{StoreConfig, first_region};
use prost::Message as _;
use sim::cluster::protocol::{Cluster, Micros, NodeId};
use sim::cluster::setup::{MS, SECOND};
use sim::failure::{Failure, Outcome};
use sim::harness::{Run, panics};
use sim::play::{Request, Script};
use sim::world::World;
use standalone::keys::TAIL_START;

use crate::client::Answer;
use crate::copies::Audit;
use crate::picture;
use crate::scheduler::{Plan, Scheduler};
use crate::stores::{Stores, Watcher};
use crate::wire::{Hub, Wire};

/// The seed of every world, so that a script always has the same result.
pub(crate) const SEED: u64 = 1;
pub(crate) const MAX_STORES: u64 = 6;
/// The time between two ticks of a store, and between two steps of the scheduler.
pub(crate) const TICK: Micros = 100 * MS;
/// The time for which a move waits for an order, and a client for an answer.
pub(crate) const PATIENCE: Micros = 3 * SECOND;

/// The number of peers of the first region, if there are enough stores.
const REPLICAS: u64 = 3;
/// The id of the empty last region. The ids of its peers follow it.
const TAIL_ID: u64 = 7;

pub(crate) struct Game<'w, 'a> {
    pub world: World<'w, 'a>,
    pub hub: Rc<RefCell<Hub>>,
    pub stores: Rc<RefCell<Stores>>,
    /// The number of stores that have joined. It is 0 before the first line.
    pub joined: u64,
    /// The number of lines so far.
    pub lines: usize,
    /// The number of those that have only set up the game.
    pub setup_lines: usize,
    /// The last acknowledged value of each key.
    pub written: BTreeMap<String, String>,
    pub answer: Answer,
    /// The world's number for the fault that keeps each store down.
    pub crashes: BTreeMap<NodeId, usize>,
    /// Its numbers for the faults that cut stores off.
    pub cuts: Vec<usize>,
    /// The plans that ran while the scheduler decided in this move, in the order of their start.
    pub planned: Vec<Plan>,
    /// The client's request in this move, if it was a single one.
    pub request: Option<picture::Request>,
    /// The keys that a store has written through a region which did not have them.
    pub strays: BTreeSet<String>,
    pub audit: Audit,
    /// True if a store has given the client a result in this move.
    pub has_answered: bool,
    /// See [`picture::Picture::matters`].
    pub matters: bool,
}

impl<'w, 'a> Game<'w, 'a> {
    pub fn new(
        run: &'w mut Run<'a, Cluster>,
        watcher: &Watcher,
        request: &Request,
    ) -> Outcome<Self> {
        let scheduler = caught(|| Ok(choose_scheduler(request)))?;
        let script = Script::parse(&request.script).unwrap_or_default();
        let mut setup = store_config(&scheduler, first_replicas(&script)).setup();
        setup.tick = TICK;
        // A game has its own limit, which is a time.
        setup.limits.inputs = u64::MAX;
        setup.clients.timeout = SECOND;
        setup.clients.deadline = 700 * MS;

        let hub = Rc::new(RefCell::new(Hub::new(scheduler)));
        let wire = Wire { hub: Rc::clone(&hub) };
        let mut world = World::new(run, setup, Box::new(wire))?;
        // A puzzle goes on after a broken rule, to show the harm that follows.
        world.tolerate();
        Ok(Game {
            world,
            hub,
            stores: Rc::clone(&watcher.stores),
            joined: 0,
            lines: 0,
            setup_lines: 0,
            written: BTreeMap::new(),
            answer: Answer::NoneYet,
            crashes: BTreeMap::new(),
            cuts: Vec::new(),
            planned: Vec::new(),
            request: None,
            strays: BTreeSet::new(),
            audit: Audit::default(),
            has_answered: false,
            matters: false,
        })
    }

    /// Returns the stores that have joined.
    pub fn store_ids(&self) -> impl Iterator<Item = NodeId> + use<> {
        1..=self.joined
    }

    /// Returns the running store that leads a region in the highest term.
    pub fn leader(&self, region: u64) -> Option<NodeId> {
        self.stores.borrow().leader(region, |store| self.world.is_up(store))
    }

    /// Lets time pass. Orders go on, but the scheduler plans nothing.
    pub fn pass(&mut self, span: Micros) -> Outcome {
        self.pass_until(span, |_| false)
    }

    /// Lets time pass until `is_done`, but for at most `limit`.
    pub fn pass_until(&mut self, limit: Micros, is_done: impl Fn(&Self) -> bool) -> Outcome {
        for _ in 0..limit / TICK {
            self.step_scheduler();
            if is_done(self) {
                break;
            }
            self.world.run_for(TICK)?;
        }
        Ok(())
    }

    /// Lets time pass while the scheduler makes its own plans.
    pub fn pass_deciding(&mut self, span: Micros) -> Outcome {
        for _ in 0..span / TICK {
            self.step_scheduler();
            self.decide();
            self.world.run_for(TICK)?;
        }
        Ok(())
    }

    fn step_scheduler(&mut self) {
        let mut hub = self.hub.borrow_mut();
        let is_alive = |id: &NodeId| self.world.is_up(*id) && !hub.cut.contains(id);
        let alive: Vec<_> = self.store_ids().filter(is_alive).collect();
        hub.scheduler.step(self.world.now(), &alive);
    }

    /// Lets the scheduler look for work. Its plans are noted now, as they may end within the move.
    fn decide(&mut self) {
        let scheduler = &mut self.hub.borrow_mut().scheduler;
        scheduler.decide(self.world.now());
        for plan in scheduler.plans() {
            let is_same = |old: &Plan| old.region == plan.region && old.why == plan.why;
            if !self.planned.iter().any(is_same) {
                self.planned.push(plan);
            }
        }
    }
}

/// Turns a panic into a failure. The scheduler needs this, because it runs in this process, and not
/// behind a link that would catch its panics.
pub(crate) fn caught<T>(work: impl FnOnce() -> Outcome<T>) -> Outcome<T> {
    match panics::catch(work) {
        Ok(outcome) => outcome,
        Err(panic) => Err(Failure::Panicked { message: panic.message, at: panic.at }),
    }
}

/// Returns true if the second line is `stage 3b`. The world must know that before the first line.
pub(crate) fn wants_scripted_scheduler(script: &Script) -> bool {
    script.steps.get(1).is_some_and(|step| step.text == "stage 3b")
}

/// Returns the number of peers of the first region, which the world also needs before that line.
pub(crate) fn first_replicas(script: &Script) -> u64 {
    match script.steps.iter().find(|step| step.text != "show").map(|step| step.text.as_str()) {
        Some("stores 1") => 1,
        Some("stores 2") => 2,
        _ => REPLICAS,
    }
}

fn choose_scheduler(request: &Request) -> Scheduler {
    let has_all_stages = request.stage.is_empty();
    let is_written = has_all_stages || request.stage.split(' ').any(|stage| stage == "3c");
    let script = Script::parse(&request.script).unwrap_or_default();
    if is_written && !wants_scripted_scheduler(&script) {
        Scheduler::real()
    } else {
        Scheduler::scripted()
    }
}

/// Returns sizes so small that a few moves cause splits and snapshots.
fn store_config(scheduler: &Scheduler, replicas: u64) -> StoreConfig {
    let mut config = StoreConfig {
        // PreVote and CheckQuorum are extra credit, so a student's stores may lack them.
        disciplined: false,
        split_bytes: 1_700,
        gc_entries: 24,
        part_bytes: 4_096,
        ..StoreConfig::new(MAX_STORES, replicas)
    };
    if scheduler.is_real() {
        config.regions = regions_with_tail(replicas);
    }
    config
}

/// Returns the first region, and the empty one after all keys that the real scheduler needs.
fn regions_with_tail(replicas: u64) -> Vec<Vec<u8>> {
    let mut first = first_region(replicas);
    first.end_key = TAIL_START.to_vec().into();

    let mut tail = first_region(replicas);
    tail.id = TAIL_ID;
    tail.start_key = TAIL_START.to_vec().into();
    for peer in &mut tail.peers {
        peer.id += TAIL_ID;
    }
    vec![first.encode_to_vec(), tail.encode_to_vec()]
}
