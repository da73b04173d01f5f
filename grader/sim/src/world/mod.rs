//! The world: stores, network, disks, clocks and clients in one loop, with one seed.
//!
//! The loop has a queue of events, ordered by virtual time and then by insertion. It takes the
//! first event, sets the clock to its time and executes it. This may insert more events. Nothing
//! else can change the world: no thread, no wall clock, and no iteration in an undefined order. So
//! a virtual minute only costs the execution of its events, and a seed describes a run completely.
//!
//! - `lives`: starts, crashes and stops of stores.
//! - `stores`: sends inputs to stores through a [`Link`](crate::link::Link), in this process or
//!   through a pipe. It releases their effects one by one: a sync takes time, and a crash may
//!   happen between any two effects.
//! - `rounds`: lets several events gather before a store acts on them.
//! - `network`: latency, losses, duplicates, late messages, and cuts in one or both directions.
//! - `clients`: sessions that retry as official clients do, and the history of their results.
//! - `faults`: begins and ends the scheduled faults.
//! - `operator`: missing, older and damaged files, and clocks that jump.
//! - `sickness`: disks that hang, workers that fall behind, and links that stall or are slow.
//! - `finish`: ends all faults and waits for recovery, with a deadline in virtual time. If the
//!   cluster does not recover, the failure lists what each client and store waits for. Otherwise,
//!   the checkers run.
//!
//! A directed test controls a [`World`] itself: [`World::run_for`], [`World::run_until`],
//! [`World::call`], [`World::fault`], [`World::finish`]. For a random test, a
//! [`Scenario`](crate::scenario::Scenario) does this. After every event, the
//! [monitors](crate::monitors) check the store that handled it. The first broken rule ends the run:
//! every method returns the failure, and no further event is executed.

mod clients;
mod faults;
mod finish;
mod lives;
mod network;
mod node;
mod operator;
mod rounds;
mod sickness;
mod stores;
mod traffic;

use std::collections::BTreeMap;

use serde_bytes::ByteBuf;

use crate::cluster::dialect::Dialect;
use crate::cluster::faults::{Fault, Point, TimedFault, Who};
use crate::cluster::protocol::{Channel, Cluster, Micros, NodeId, RegionView};
use crate::cluster::setup::Setup;
use crate::coverage::Coverage;
use crate::failure::{Failure, Outcome};
use crate::harness::Run;
use crate::history::{History, Op};
use crate::monitors::Monitors;
use crate::rng::Rng;
use crate::trace::{Event as Traced, Trace};
use clients::{Call, Client};
pub use clients::{CallEnd, CallId};
use network::Network;
use node::{Clock, Node};
pub use operator::Damage;

/// The events of the queue.
#[derive(Debug)]
enum Due {
    Tick { node: NodeId, life: u64 },
    Deliver { message: u64, from: NodeId, to: NodeId, channel: Channel, bytes: ByteBuf, order: u64 },
    Unreachable { node: NodeId, life: u64, to: NodeId, channel: Channel },
    Release { node: NodeId, life: u64 },
    StallEnds { node: NodeId, life: u64 },
    RunJob { node: NodeId, life: u64, job: u64 },
    DiskResumes(NodeId),
    Ask(CallId),
    Told(CallId, CallEnd),
    TimesOut(CallId),
    Wakes(u64),
    FaultBegins(usize),
    FaultEnds(usize),
    Start { node: NodeId, life: u64 },
}

/// A running world.
pub struct World<'w, 'a> {
    run: &'w mut Run<'a, Cluster>,
    setup: Setup,
    dialect: Box<dyn Dialect>,
    now: Micros,
    queue: BTreeMap<(Micros, u64), Due>,
    put: u64,
    nodes: BTreeMap<NodeId, Node>,
    network: Network,
    clients: BTreeMap<u64, Client>,
    calls: BTreeMap<CallId, Call>,
    faults: BTreeMap<usize, TimedFault>,
    // The effects of each current fault, to undo them later.
    struck: BTreeMap<usize, faults::Undo>,
    next_fault: usize,
    messages: u64,
    max_message: usize,
    // `None` if each event is a round of its own.
    longest_stall: Option<Micros>,
    arrived: BTreeMap<(NodeId, NodeId, Channel), u64>,
    rng: Rng,
    inputs: u64,
    calm: bool,
    failed: Option<Failure>,
    blamed: Vec<usize>,
    // See `World::tolerate`.
    is_tolerant: bool,
    objection: Option<Failure>,
    history: History,
    monitors: Monitors,
    coverage: Coverage,
    trace: Trace,
}

impl<'w, 'a> World<'w, 'a> {
    /// Starts all stores on empty disks.
    ///
    /// # Errors
    /// If a store fails to start. This method and all methods below also return every failure that
    /// the monitors find.
    pub fn new(
        run: &'w mut Run<'a, Cluster>,
        setup: Setup,
        dialect: Box<dyn Dialect>,
    ) -> Outcome<Self> {
        let seed = run.seed;
        let mut rng = Rng::fork(seed, "world");
        let mut nodes = BTreeMap::new();
        for (id, config) in &setup.nodes {
            let drift = rng.below(2 * setup.drift_ppm as usize + 1);
            let ppm = i32::try_from(drift).unwrap_or_default() - setup.drift_ppm.cast_signed();
            let skew = crate::cluster::faults::between(&mut rng, (1, setup.skew.max(1)));
            nodes.insert(*id, Node::new(*id, config.clone(), Clock::new(skew, ppm), seed));
        }
        let trace = Trace::new(run.recording());
        let mut world = World {
            network: Network::new(seed, setup.network),
            run,
            dialect,
            now: 0,
            queue: BTreeMap::new(),
            put: 0,
            nodes,
            clients: BTreeMap::new(),
            calls: BTreeMap::new(),
            faults: BTreeMap::new(),
            struck: BTreeMap::new(),
            next_fault: 0,
            messages: 0,
            max_message: usize::MAX,
            longest_stall: None,
            arrived: BTreeMap::new(),
            rng,
            inputs: 0,
            calm: false,
            failed: None,
            blamed: Vec::new(),
            is_tolerant: false,
            objection: None,
            history: History::default(),
            monitors: Monitors::default(),
            coverage: Coverage::default(),
            trace,
            setup,
        };
        let ids = world.setup.ids();
        world.trace.line(0, || Traced::start(seed, None, ids.clone(), Vec::new()));
        for id in ids {
            let started = world.start(id);
            world.guard(started)?;
        }
        Ok(world)
    }

    /// Makes the run fail if a store sends a message of more than this many bytes.
    pub fn limit_messages(&mut self, bytes: usize) {
        self.max_message = bytes;
    }

    /// Lets the world go on after the monitors have found a broken rule. They then stop for good, and
    /// their views become stale. A game uses this to show the harm that follows.
    pub fn tolerate(&mut self) {
        self.is_tolerant = true;
    }

    /// Returns the broken rule that [was tolerated](Self::tolerate).
    pub fn objection(&self) -> Option<&Failure> {
        self.objection.as_ref()
    }

    fn monitor<T: Default>(&mut self, check: impl FnOnce(&mut Self) -> Outcome<T>) -> Outcome<T> {
        if self.objection.is_none() {
            match check(self) {
                Err(failure) if self.is_tolerant => self.objection = Some(failure),
                checked => return checked,
            }
        }
        Ok(T::default())
    }

    /// The current virtual time.
    pub fn now(&self) -> Micros {
        self.now
    }

    /// The random number generator of this world, for tests that need random values themselves.
    pub fn rng(&mut self) -> &mut Rng {
        &mut self.rng
    }

    /// The operations of clients so far, with their results.
    pub fn history(&self) -> &History {
        &self.history
    }

    /// The coverage counters so far.
    pub fn coverage(&self) -> &Coverage {
        &self.coverage
    }

    /// The monitors, with the last known state of the stores.
    pub fn monitors(&self) -> &Monitors {
        &self.monitors
    }

    /// The hash of the trace. It is equal for the same seed and the same code.
    pub fn hash(&self) -> u64 {
        self.trace.hash()
    }

    /// The number of inputs to all stores so far.
    pub fn inputs(&self) -> u64 {
        self.inputs
    }

    /// The number of times that each store has passed each [`Point`]. A crash sweep chooses its
    /// power cuts from these.
    pub fn passed(&self) -> Vec<(NodeId, Point, u64)> {
        let of = |node: &Node| node.passed.iter().map(|(p, n)| (*p, *n)).collect::<Vec<_>>();
        self.nodes
            .values()
            .flat_map(|node| of(node).into_iter().map(|(p, n)| (node.id, p, n)))
            .collect()
    }

    /// Returns true if the store is running.
    pub fn is_up(&self, node: NodeId) -> bool {
        self.nodes.get(&node).is_some_and(Node::up)
    }

    /// Returns the bytes of a store's file that are durable now.
    pub fn synced(&self, node: NodeId, file: &str) -> Option<&[u8]> {
        Some(self.nodes.get(&node)?.files.get(file)?.image.synced())
    }

    /// Returns the leader of a region: the one with the highest term among the running stores.
    pub fn leader(&self, region: u64) -> Option<NodeId> {
        self.monitors.leader(region)
    }

    /// Returns a store's last view of a region.
    pub fn view(&self, node: NodeId, region: u64) -> Option<&RegionView> {
        self.monitors
            .views()
            .find(|(id, view)| *id == node && view.region == region)
            .map(|(_, v)| v)
    }

    /// Runs the world for the given duration.
    pub fn run_for(&mut self, span: Micros) -> Outcome {
        let until = self.now.saturating_add(span);
        while self.queue.first_key_value().is_some_and(|((at, _), _)| *at <= until) {
            self.step()?;
        }
        self.now = until;
        Ok(())
    }

    /// Runs the world until `done` returns true, for at most `span`. Returns true if `done` did.
    pub fn run_until(
        &mut self,
        span: Micros,
        mut done: impl FnMut(&Self) -> bool,
    ) -> Outcome<bool> {
        let until = self.now.saturating_add(span);
        loop {
            if done(self) {
                return Ok(true);
            }
            if self.queue.first_key_value().is_none_or(|((at, _), _)| *at > until) {
                self.now = until;
                return Ok(false);
            }
            self.step()?;
        }
    }

    /// Runs the world until region 1 has a leader that a majority of the stores follows.
    ///
    /// # Errors
    /// The same as for [`World::new`], and if there is no such leader within `span`.
    pub fn await_leader(&mut self, span: Micros) -> Outcome<NodeId> {
        let followed = |world: &Self| {
            let leader = world.monitors.leader(1)?;
            let (peer, term) = world.view(leader, 1).map(|view| (view.peer, view.term))?;
            let agree = world
                .monitors
                .views()
                .filter(|(_, view)| view.region == 1 && view.term == term && view.leader == peer);
            (agree.count() > world.nodes.len() / 2).then_some(leader)
        };
        if self.run_until(span, |world| followed(world).is_some())? {
            return Ok(followed(self).unwrap_or_default());
        }
        let hang = self.hang("no leader was elected", span);
        self.guard(Err(hang))
    }

    /// Begins a fault now. It lasts for `lasts`, or with `None` until [`World::heal`] or the end of
    /// the run. Returns a number for `heal`.
    pub fn fault(&mut self, fault: Fault, lasts: Option<Micros>) -> Outcome<usize> {
        let number =
            self.schedule(TimedFault { at: self.now, lasts: lasts.unwrap_or(Micros::MAX), fault });
        let struck = self.fault_begins(number);
        self.guard(struck)?;
        Ok(number)
    }

    /// Ends a fault early.
    pub fn heal(&mut self, fault: usize) -> Outcome {
        let mended = self.fault_ends(fault);
        self.guard(mended)
    }

    /// Sends a client's operation to a store, and runs the world until the attempt ends.
    pub fn call(&mut self, client: u64, op: Op, node: NodeId) -> Outcome<CallEnd> {
        let call = self.begin(client, op, node);
        let patience = self.setup.clients.timeout.saturating_mul(2);
        self.run_until(patience, |world| world.ended(call).is_some())?;
        Ok(self.ended(call).cloned().unwrap_or(CallEnd::TimedOut))
    }

    /// Sends a client's operation to a store. [`World::ended`] returns the result later.
    pub fn begin(&mut self, client: u64, op: Op, node: NodeId) -> CallId {
        self.ask(client, op, node, false)
    }

    /// Returns how an attempt ended, or `None` while it is open.
    pub fn ended(&self, call: CallId) -> Option<&CallEnd> {
        self.calls.get(&call).and_then(|call| call.end.as_ref())
    }

    fn who(&self, who: Who) -> Option<NodeId> {
        match who {
            Who::Node(node) => Some(node),
            Who::Leader => {
                let lowest = self.monitors.regions().into_iter().next();
                let up = || self.nodes.values().find(|node| node.up()).map(|node| node.id);
                lowest.and_then(|region| self.monitors.leader(region)).or_else(up)
            }
        }
    }

    fn later(&mut self, at: Micros, due: Due) {
        self.put += 1;
        self.queue.insert((at.max(self.now), self.put), due);
    }

    // The only place where events are executed.
    fn step(&mut self) -> Outcome {
        if let Some(failure) = &self.failed {
            return Err(failure.clone());
        }
        let Some(((at, _), due)) = self.queue.pop_first() else { return Ok(()) };
        self.now = at;
        let done = self.dispatch(due);
        self.guard(done)
    }

    fn dispatch(&mut self, due: Due) -> Outcome {
        match due {
            Due::Tick { node, life } => self.tick(node, life),
            Due::Deliver { message, from, to, channel, bytes, order } => {
                self.deliver(message, (from, to, channel), bytes, order)
            }
            Due::Unreachable { node, life, to, channel } => {
                self.unreachable(node, life, to, channel)
            }
            Due::Release { node, life } => self.release(node, life),
            Due::StallEnds { node, life } => self.stall_ends(node, life),
            Due::RunJob { node, life, job } => self.run_job(node, life, job),
            Due::DiskResumes(node) => self.disk_resumes(node),
            Due::Ask(call) => self.arrives(call),
            Due::Told(call, end) => self.told(call, end),
            Due::TimesOut(call) => self.told(call, CallEnd::TimedOut),
            Due::Wakes(client) => {
                self.wakes(client);
                Ok(())
            }
            Due::FaultBegins(fault) => self.fault_begins(fault),
            Due::FaultEnds(fault) => self.fault_ends(fault),
            Due::Start { node, life } => self.start_again(node, life),
        }
    }

    // Records the first failure, which ends the run, and adds it to the trace.
    fn guard<T>(&mut self, outcome: Outcome<T>) -> Outcome<T> {
        if let Err(failure) = &outcome
            && self.failed.is_none()
        {
            self.failed = Some(failure.clone());
            let (what, facts, ops) =
                (failure.what(), failure.facts().to_vec(), self.blamed.clone());
            self.trace.line(self.now, || Traced::Violation { what, facts, ops, case: Vec::new() });
        }
        outcome
    }
}

impl Drop for World<'_, '_> {
    fn drop(&mut self) {
        self.run.deposit(self.now, std::mem::take(&mut self.trace), &self.coverage);
    }
}
