//! One run of a test.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::fmt;
use std::rc::Rc;

use sim::coverage::Coverage;
use sim::failure::{Failure, Outcome};
use sim::harness::Run;
use sim::link::Link;
use sim::rng::Rng;
use sim::seam::Protocol;
use sim::trace::Trace;

use crate::messages::Packet;
use crate::protocol::{Level, RaftNode, Status};
use crate::world::recorder::Recorder;
use crate::world::{Disk, Net, Node, ScriptedPeers, Setup};

/// One run of a test, as the harness sees it.
pub type World<'a> = Run<'a, RaftNode>;

/// A moment, printed as `at tick 41.20, `, or as an empty string if the test has no clock.
#[derive(Debug, Clone, Copy, Default)]
pub struct When(Option<u64>);

impl fmt::Display for When {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {
            Some(now) => write!(f, "at tick {}.{:02}, ", now / 100, now % 100),
            None => Ok(()),
        }
    }
}

/// The environment of one run. Nodes borrow it, so that they can restart after a crash.
pub struct Lab<'w> {
    // Boxed functions instead of the `Run`. With them, a `&Lab` can be shortened to any lifetime,
    // and its users name one lifetime instead of three.
    launch: Box<dyn Fn() -> Outcome<Box<dyn Link<RaftNode>>> + 'w>,
    count: Box<dyn Fn() + 'w>,
    deposit: Box<dyn Fn(Trace, Vec<String>) + 'w>,
    seed: u64,
    level: Cell<Level>,
    trace: Cell<u64>,
    clock: Cell<Option<u64>>,
    recorder: RefCell<Recorder>,
    /// The node and the input at which a call has failed or panicked, in words.
    failed_call: RefCell<Vec<String>>,
    /// In a game, the broken rules are collected here, and the move continues.
    pub(crate) objections: RefCell<Option<Vec<Failure>>>,
}

impl<'w> Lab<'w> {
    /// Creates the environment of this run.
    pub fn new(run: &'w mut World<'_>) -> Self {
        Lab::over(run, |link| link)
    }

    /// Creates the environment of a run with another protocol, which `adapt` translates.
    pub(crate) fn over<P: Protocol>(
        run: &'w mut Run<'_, P>,
        adapt: impl Fn(Box<dyn Link<P>>) -> Box<dyn Link<RaftNode>> + 'w,
    ) -> Self {
        let seed = run.seed;
        let level = match run.test.split("::").next() {
            Some("stage2aa") => Level::Election,
            Some("stage2ab") => Level::Log,
            _ => Level::Node,
        };
        let recorder = RefCell::new(Recorder::new(run.recording(), seed));
        let run = Rc::new(RefCell::new(run));
        let (counted, given) = (Rc::clone(&run), Rc::clone(&run));
        Lab {
            launch: Box::new(move || run.borrow_mut().start().map(&adapt)),
            count: Box::new(move || counted.borrow_mut().count_input()),
            deposit: Box::new(move |trace, state| {
                given.borrow_mut().describe_state(state);
                given.borrow_mut().deposit(0, trace, &Coverage::default());
            }),
            seed,
            level: Cell::new(level),
            trace: Cell::new(seed),
            clock: Cell::new(None),
            recorder,
            failed_call: RefCell::default(),
            objections: RefCell::default(),
        }
    }

    /// Returns the result of a check, unless a game collects the broken rules.
    pub(crate) fn judge(&self, check: Outcome) -> Outcome {
        check.or_else(|failure| match &mut *self.objections.borrow_mut() {
            Some(objections) => {
                objections.push(failure);
                Ok(())
            }
            None => Err(failure),
        })
    }

    /// Starts a node in the state that `setup` describes.
    ///
    /// # Errors
    /// The node does not start.
    pub fn node(&self, setup: Setup) -> Outcome<Node<'_>> {
        Node::start(self, None, setup)
    }

    /// Begins the next of many cases. Its node replaces the `earlier` one in the same subject, and the
    /// trace begins anew, so that a replay shows only the case that has failed.
    pub(crate) fn next_case<'l>(
        &'l self,
        earlier: Option<Node<'l>>,
        setup: Setup,
    ) -> Outcome<Node<'l>> {
        self.recorder.replace(Recorder::new(self.recording(), self.seed));
        Node::start(self, earlier, setup)
    }

    /// Starts a node and lets scripted peers elect it. They play all other members.
    ///
    /// # Errors
    /// The node does not start, or is not elected.
    pub fn leader(&self, setup: Setup) -> Outcome<(Node<'_>, ScriptedPeers)> {
        let conf = &setup.image.conf;
        let mut peers = ScriptedPeers::like(&setup, &[&conf.voters[..], &conf.learners].concat());
        let mut node = self.node(setup)?;
        if node.config().lease_read {
            // With leases, a node does not campaign right after its start.
            node.ticks(node.config().election_tick)?;
        }
        peers.elect(&mut node)?;
        Ok((node, peers))
    }

    /// Starts a group of `size` new nodes.
    pub fn group(&self, size: u64) -> Outcome<Net<'_>> {
        self.net((1..=size).map(|id| Setup::new(id, size)).collect())
    }

    /// Starts a group of nodes, each in the state that its setup describes. Members of the
    /// configuration without a setup are always down.
    pub fn net(&self, setups: Vec<Setup>) -> Outcome<Net<'_>> {
        let mut nodes = BTreeMap::new();
        for setup in setups {
            nodes.insert(setup.config.id, self.node(setup)?);
        }
        Net::new(self, nodes)
    }

    /// Returns the seed of this run.
    pub fn seed(&self) -> u64 {
        self.seed
    }

    /// Returns the parts of a node that this test needs. They depend on the stage.
    pub fn level(&self) -> Level {
        self.level.get()
    }

    /// Sets the level of the nodes that start from now on.
    pub(crate) fn set_level(&self, level: Level) {
        self.level.set(level);
    }

    /// Returns a separate random number generator for the part called `name`.
    pub(crate) fn rng(&self, name: &str) -> Rng {
        Rng::fork(self.seed, name)
    }

    /// Returns a checksum over all inputs and answers so far, in order. If two runs with the same
    /// seed give different checksums, the node under test is not deterministic.
    pub fn trace(&self) -> u64 {
        self.trace.get()
    }

    /// Sets the virtual time for failure texts, in hundredths of a tick.
    pub(crate) fn set_clock(&self, now: u64) {
        self.clock.set(Some(now));
    }

    /// Returns the virtual time for failure texts.
    pub fn when(&self) -> When {
        When(self.clock.get())
    }

    /// Adds an event to the trace, with the current time.
    pub(crate) fn tell(&self, what: impl FnOnce(&mut Recorder, Option<u64>)) {
        let mut recorder = self.recorder.borrow_mut();
        if recorder.on() {
            what(&mut recorder, self.clock.get());
        }
    }

    /// Records messages that leave a node. Each gets its number in the trace.
    pub(super) fn leave(&self, packets: &mut [Packet]) {
        self.tell(|to, now| packets.iter_mut().for_each(|packet| to.leaves(now, packet)));
    }

    /// Records the state of a node.
    pub(super) fn shows(&self, id: u64, status: &Status, disk: &Disk) {
        self.tell(|to, now| to.shows(now, id, status, disk));
    }

    /// Returns whether a trace is recorded.
    pub(super) fn recording(&self) -> bool {
        self.recorder.borrow().on()
    }

    pub(super) fn launch(&self) -> Outcome<Box<dyn Link<RaftNode>>> {
        (self.launch)()
    }

    /// Adds facts to the failure of this run.
    pub(crate) fn call_failed(&self, facts: Vec<String>) {
        self.failed_call.replace(facts);
    }

    pub(super) fn count_input(&self) {
        (self.count)();
    }

    /// Mixes a number into the checksum.
    pub(super) fn note(&self, number: u64) {
        let mixed = (self.trace.get() ^ number).wrapping_mul(0x9e37_79b9_7f4a_7c15);
        self.trace.set(mixed ^ (mixed >> 29));
    }

    /// Mixes bytes into the checksum.
    pub(super) fn note_bytes(&self, bytes: &[u8]) {
        self.note(bytes.len() as u64);
        for chunk in bytes.chunks(8) {
            let mut word = [0; 8];
            word[..chunk.len()].copy_from_slice(chunk);
            self.note(u64::from_le_bytes(word));
        }
    }
}

impl Drop for Lab<'_> {
    fn drop(&mut self) {
        let mut trace = self.recorder.take().into_trace();
        trace.mix(&[self.trace.get()], &[]);
        (self.deposit)(trace, self.failed_call.take());
    }
}
