//! The nodes, their disks and the network of a game. They execute the moves, under the monitors.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::rc::Rc;

use proto::eraftpb::MessageType;
use sim::failure::{Failure, Outcome};
use sim::play::Stop;

use super::moves::{Action, Fate, Kind, Move, Pick, Setting, Stage};
pub use super::obstacles::Obstacle;
use crate::messages::{Packet, endless_exchange, entry};
use crate::monitor::{Monitors, Nodes};
use crate::protocol::{Input, Level, Status};
use crate::world::{Lab, Node, Setup};

/// The maximum number of messages in any `run`. They take less time than the limit of one move.
const DELIVERIES: usize = 20_000;

/// With CheckQuorum, a leader counts its followers at every second heartbeat.
pub const QUORUM_TICKS: u64 = 2;

/// The settings of a group.
#[derive(Clone)]
pub struct Start {
    pub size: u64,
    pub stage: Stage,
    pub(super) logs: BTreeMap<u64, Vec<u64>>,
    large_appends: bool,
    pub pre_vote: bool,
    pub check_quorum: bool,
}

/// A message in flight.
pub struct Flight {
    pub packet: Packet,
    /// True for a snapshot whose sender waits for the transport's report.
    reports: bool,
}

/// A Ready that waits for its disk.
pub struct Write {
    number: u64,
    /// False if it only waits for the Readys before it.
    pub has_data: bool,
    /// The last index to apply afterwards.
    applies: Option<u64>,
}

/// The work that surrounds a running node. A crash loses it.
#[derive(Default)]
pub struct Driver {
    pub is_held: bool,
    pub writes: VecDeque<Write>,
    /// The receivers of lost snapshots. The transport reports them at the next heartbeat.
    lost_snapshots: Vec<u64>,
}

/// A client's read. Its context is its place in the list of reads.
pub struct Read {
    pub node: u64,
    /// The index at which the node has released it.
    pub index: Option<u64>,
}

/// A moment in the life of a message.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Event {
    Sent,
    Arrives,
    /// The receiver has no more Readys.
    Handled,
    /// The reason is [`DROPPED`], [`DOWN`] or [`CUT`].
    Lost(&'static str),
}

/// A move has dropped the message.
pub const DROPPED: &str = "dropped";
/// The receiver of the message does not run.
pub const DOWN: &str = "down";
/// The link of the message loses everything.
pub const CUT: &str = "the link is cut";

/// Is called at each [`Event`] of a move.
pub type Observer = Rc<dyn Fn(&Group<'_>, Event, &Packet)>;

/// A group in which nothing happens without a move.
pub struct Group<'l> {
    lab: &'l Lab<'l>,
    pub start: Start,
    /// True after the first move that is not a setting.
    pub has_begun: bool,
    pub nodes: Nodes<'l>,
    pub drivers: BTreeMap<u64, Driver>,
    /// The last state of each running node.
    pub statuses: BTreeMap<u64, Status>,
    pub monitors: Monitors,
    /// The oldest message comes first.
    pub flights: Vec<Flight>,
    /// Both directions of each link that is cut.
    pub cut: BTreeSet<(u64, u64)>,
    pub reads: Vec<Read>,
    proposals: u64,
    observer: Option<Observer>,
    /// True if a `run` continues after a broken rule.
    goes_on: bool,
}

impl Start {
    fn setup(&self, id: u64) -> Setup {
        Setup::new(id, self.size).with(|config| {
            (config.pre_vote, config.check_quorum) = (self.pre_vote, self.check_quorum);
            if !self.large_appends {
                config.max_size_per_msg = 1;
            }
            if self.check_quorum {
                config.election_tick = QUORUM_TICKS;
            }
        })
    }
}

impl Driver {
    /// Returns the number of writes that the disk holds back.
    pub fn held_writes(&self) -> usize {
        self.writes.iter().filter(|write| write.has_data).count()
    }
}

impl Flight {
    pub fn kind(&self) -> Option<Kind> {
        Kind::of(self.packet.kind())
    }

    pub fn link(&self) -> (u64, u64) {
        (self.packet.msg.from, self.packet.msg.to)
    }

    fn is(&self, kind: Option<Kind>) -> bool {
        kind.is_none() || kind == self.kind()
    }
}

impl<'l> Group<'l> {
    /// Starts three new nodes.
    pub fn new(lab: &'l Lab<'l>, stage: Stage) -> Outcome<Self> {
        let (logs, large_appends, pre_vote, check_quorum) = Default::default();
        Self::with(lab, Start { size: 3, stage, logs, large_appends, pre_vote, check_quorum })
    }

    fn with(lab: &'l Lab<'l>, start: Start) -> Outcome<Self> {
        lab.set_level(match start.stage {
            Stage::Elections => Level::Election,
            Stage::Log => Level::Log,
            Stage::Readys | Stage::Snapshots => Level::Node,
        });
        // All nodes know the highest term, or one of the terms in the logs could get a second leader.
        let term = start.logs.values().flatten().copied().max().unwrap_or(0);
        let mut nodes = Nodes::new();
        for id in 1..=start.size {
            let log = (1..).zip(start.logs.get(&id).into_iter().flatten());
            let log = log.map(|(index, term)| entry(index, *term, b"")).collect();
            nodes.insert(id, lab.node(start.setup(id).term(term).entries(log))?);
        }
        let mut group = Group {
            lab,
            start,
            has_begun: false,
            drivers: nodes.keys().map(|id| (*id, Driver::default())).collect(),
            nodes,
            statuses: BTreeMap::new(),
            monitors: Monitors::default(),
            flights: Vec::new(),
            cut: BTreeSet::new(),
            reads: Vec::new(),
            proposals: 0,
            observer: None,
            goes_on: false,
        };
        group.monitors.start(&group.nodes)?;
        (1..=group.start.size).try_for_each(|id| group.settle(id))?;
        Ok(group)
    }

    /// Returns the place of a message in `flights`.
    pub fn find(&self, pick: Pick) -> Option<usize> {
        let fits = |flight: &Flight| flight.link() == (pick.from, pick.to) && flight.is(pick.kind);
        (0..self.flights.len()).filter(|at| fits(&self.flights[*at])).nth(pick.nth - 1)
    }

    /// The opposite of [`Group::find`].
    pub fn pick(&self, at: usize) -> Pick {
        let ((from, to), kind) = (self.flights[at].link(), self.flights[at].kind());
        let same = self.flights[..=at].iter().filter(|f| f.link() == (from, to) && f.is(kind));
        Pick { from, to, kind, nth: same.count() }
    }

    /// Makes a move that has no [obstacle](Self::obstacle). Returns a node's refusal of a request.
    pub fn make(&mut self, next: &Move) -> Result<Option<String>, Stop> {
        self.has_begun = true;
        match next {
            Move::Set(setting) => {
                let mut start = self.start.clone();
                match setting {
                    Setting::Nodes(size) => start.size = *size,
                    Setting::Stage(stage) => start.stage = *stage,
                    Setting::Log(id, terms) => drop(start.logs.insert(*id, terms.clone())),
                    Setting::LargeAppends => start.large_appends = true,
                }
                *self = Group::with(self.lab, start)?;
            }
            Move::At(id, action) => return Ok(self.act(*id, *action)?),
            Move::Propose(id, value) => {
                self.proposals += 1;
                let value = value.clone().unwrap_or_else(|| format!("v{}", self.proposals));
                return Ok(self.order(*id, Input::Propose(value.into_bytes().into()))?);
            }
            Move::Message(fate, pick) => {
                self.decide(self.find(*pick).expect("the move has no obstacle"), *fate)?;
            }
            Move::DropAll => {
                for flight in std::mem::take(&mut self.flights) {
                    self.lose(&flight, DROPPED);
                }
            }
            Move::Run(ids, kind) => self.run(ids, *kind)?,
            Move::Cut(id, other) => {
                let others =
                    self.nodes.keys().filter(|n| *n != id && other.is_none_or(|o| o == **n));
                self.cut.extend(others.flat_map(|other| [(*id, *other), (*other, *id)]));
                self.lab.tell(|trace, now| trace.cuts(now, &self.cut));
                for flight in std::mem::take(&mut self.flights) {
                    self.send(flight);
                }
            }
            Move::Heal => {
                self.cut.clear();
                self.lab.tell(|trace, now| trace.cuts(now, &self.cut));
            }
        }
        Ok(None)
    }

    /// Calls `work`, which finishes an event that breaks rules, and returns those too.
    pub fn observed<T>(
        &mut self,
        observer: Observer,
        goes_on: bool,
        work: impl FnOnce(&mut Self) -> T,
    ) -> (T, Vec<Failure>) {
        (self.observer, self.goes_on) = (Some(observer), goes_on);
        self.lab.objections.replace(Some(Vec::new()));
        (work(self), self.lab.objections.take().unwrap_or_default())
    }

    /// Starts a node that is not a member. It knows the first members, and learns the rest from the log.
    pub fn join(&mut self, id: u64) -> Outcome {
        let node = self.lab.node(self.start.setup(id))?;
        self.monitors.join(&node)?;
        self.nodes.insert(id, node);
        self.driver(id);
        self.settle(id)
    }

    fn observe(&self, event: Event, packet: &Packet) {
        self.observer.iter().for_each(|observer| observer(self, event, packet));
    }

    fn act(&mut self, id: u64, action: Action) -> Outcome<Option<String>> {
        match action {
            Action::Timeout => return self.order(id, Input::Campaign),
            Action::Heartbeat => {
                for to in std::mem::take(&mut self.driver(id).lost_snapshots) {
                    self.order(id, Input::ReportSnapshot(to, false))?;
                }
                return self.order(id, Input::Tick);
            }
            Action::Read => {
                let context = self.reads.len().to_string().into_bytes();
                self.reads.push(Read { node: id, index: None });
                self.monitors.reads.ask(id, &context, self.monitors.commits.highest());
                return self.order(id, Input::ReadIndex(context.into()));
            }
            Action::Hold | Action::Release => self.driver(id).is_held = action == Action::Hold,
            Action::Finish => self.finish(id)?,
            Action::Crash => {
                self.crash(id);
                return Ok(None);
            }
            Action::Restart => {
                self.crash(id);
                let applied = self.nodes[&id].disk.durable().truncated.0;
                self.node(id).disk.know_committed(applied);
                self.node(id).boot(applied)?;
            }
            Action::Compact => {
                let index = self.statuses[&id].applied;
                let data = format!("state at {index}").into_bytes();
                self.order(id, Input::MakeSnapshot(index, data.clone().into()))?;
                self.order(id, Input::Compact(index))?;
                self.node(id).disk.compact(index, &data);
                self.node(id).show();
            }
        }
        self.settle(id).map(|()| None)
    }

    fn crash(&mut self, id: u64) {
        if self.statuses.remove(&id).is_some() {
            self.node(id).kill(0);
            self.monitors.on_crash(&self.nodes[&id]);
            self.drivers.insert(id, Driver::default());
            self.flights.iter_mut().for_each(|flight| flight.reports &= flight.link().0 != id);
        }
    }

    fn run(&mut self, ids: &[u64], kind: Option<Kind>) -> Outcome {
        let has = |id| ids.is_empty() || ids.contains(&id);
        let fits =
            |flight: &Flight| has(flight.link().0) && has(flight.link().1) && flight.is(kind);
        let (limit, mut delivered) = (self.delivery_limit(), Vec::new());
        while let Some(at) = self.flights.iter().position(fits) {
            if delivered.len() == limit {
                return Err(endless_exchange(limit, &delivered));
            }
            delivered.push(self.flights[at].packet.clone());
            self.decide(at, Fate::Deliver)?;
            if !self.goes_on && self.lab.objections.borrow().iter().flatten().next().is_some() {
                break;
            }
        }
        Ok(())
    }

    /// Returns the number of messages after which a `run` counts as endless. It is small in a small
    /// game, because the search repeats a failing `run` many times.
    fn delivery_limit(&self) -> usize {
        let longest = self.statuses.values().map(|status| status.last_index).max().unwrap_or(0);
        // In a wasteful Raft, each message in flight and each node may start an exchange. It goes
        // back through the log and then forward, with two messages for each step.
        let exchanges = (self.flights.len() + self.nodes.len()) as u64;
        let needed = exchanges.saturating_mul(longest.saturating_add(10)).saturating_mul(4);
        usize::try_from(needed).unwrap_or(DELIVERIES).min(DELIVERIES)
    }

    fn decide(&mut self, at: usize, fate: Fate) -> Outcome {
        if fate == Fate::Duplicate {
            let packet = self.flights[at].packet.clone();
            self.lab.tell(|trace, now| trace.doubled(now, &packet));
            self.flights.push(Flight { packet, reports: false });
            return Ok(());
        }
        let flight = self.flights.remove(at);
        let (from, to) = flight.link();
        if fate == Fate::Drop || !self.statuses.contains_key(&to) {
            self.lose(&flight, if fate == Fate::Drop { DROPPED } else { DOWN });
            return Ok(());
        }
        self.observe(Event::Arrives, &flight.packet);
        self.node(to).deliver(&flight.packet)?;
        self.settle(to)?;
        self.observe(Event::Handled, &flight.packet);
        if flight.reports {
            self.order(from, Input::ReportSnapshot(to, true))?;
        }
        Ok(())
    }

    fn lose(&mut self, flight: &Flight, why: &'static str) {
        self.observe(Event::Lost(why), &flight.packet);
        self.lab.tell(|trace, now| trace.lost(now, &flight.packet, why));
        if flight.reports {
            self.driver(flight.link().0).lost_snapshots.push(flight.link().1);
        }
    }

    /// Gives a running node an input. Returns its refusal.
    pub fn order(&mut self, id: u64, input: Input) -> Outcome<Option<String>> {
        let answer = self.node(id).order(input)?;
        self.settle(id)?;
        Ok(answer.err())
    }

    /// Takes all Readys of a node, and finishes those that its disk does not hold back. The node
    /// itself ends an endless series of them.
    fn settle(&mut self, id: u64) -> Outcome {
        let when = self.lab.when();
        loop {
            let status = self.node(id).status()?;
            self.statuses.insert(id, status.clone());
            self.lab.judge(self.monitors.on_status(when, id, &status))?;
            let driver = &self.drivers[&id];
            if driver.writes.front().is_some_and(|write| !(driver.is_held && write.has_data)) {
                self.finish(id)?;
                continue;
            }
            let Some(taken) = self.node(id).ready()? else {
                return self.lab.judge(self.monitors.on_rest(when, &self.nodes, id, &status));
            };
            for (index, context) in &taken.reads {
                let place = String::from_utf8_lossy(context).parse::<usize>().ok();
                if let Some(read) = place.and_then(|place| self.reads.get_mut(place)) {
                    read.index = Some(*index);
                }
            }
            self.lab.judge(self.monitors.on_ready(when, &self.nodes, id, &status, &taken))?;
            let restored = taken.snapshot.and_then(|s| s.metadata).map(|place| place.index);
            self.driver(id).writes.push_back(Write {
                number: taken.number,
                has_data: taken.hard_state.is_some()
                    || !taken.entries.is_empty()
                    || restored.is_some(),
                applies: taken.committed.last().map(|entry| entry.index).or(restored),
            });
            self.post(id, taken.messages)?;
        }
    }

    fn finish(&mut self, id: u64) -> Outcome {
        let Some(write) = self.driver(id).writes.pop_front() else { return Ok(()) };
        let packets = self.node(id).persisted(write.number)?;
        self.post(id, packets)?;
        let Some(index) = write.applies else { return Ok(()) };
        if !self.nodes[&id].has_change(index) {
            return self.node(id).applied(index);
        }
        // All commits so far need a majority of the members before the change.
        let (when, status) = (self.lab.when(), self.node(id).status()?);
        self.lab.judge(self.monitors.on_rest(when, &self.nodes, id, &status))?;
        self.node(id).applied(index)?;
        // A new member can only use a snapshot that lists it.
        let data = format!("state at {index}").into_bytes();
        let _ = self.node(id).order(Input::MakeSnapshot(index, data.into()))?;
        self.lab.judge(self.monitors.on_applied(when, &self.nodes[&id]))
    }

    fn post(&mut self, id: u64, packets: Vec<Packet>) -> Outcome {
        for packet in packets {
            self.lab.judge(self.monitors.on_leave(self.lab.when(), &self.nodes, &packet))?;
            self.observe(Event::Sent, &packet);
            let reports = packet.kind() == MessageType::MsgSnapshot && packet.msg.from == id;
            self.send(Flight { packet, reports });
        }
        Ok(())
    }

    fn send(&mut self, flight: Flight) {
        if self.cut.contains(&flight.link()) {
            self.lose(&flight, CUT);
        } else {
            self.flights.push(flight);
        }
    }

    fn node(&mut self, id: u64) -> &mut Node<'l> {
        self.nodes.get_mut(&id).expect("a move names only nodes that exist")
    }

    fn driver(&mut self, id: u64) -> &mut Driver {
        self.drivers.entry(id).or_default()
    }
}
