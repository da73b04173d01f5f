//! Several nodes and a network without delay.
//!
//! Messages wait in one queue, first in, first out. Each call delivers messages until none is left.
//! Links can be cut, and messages of some kinds can be dropped. Every Ready is durable at once. So
//! a test can go step by step: `net.campaign(1)`, `net.isolate(1)`, `net.propose(2, b"x")`.
//!
//! A leader may tell its followers the commit index at once, with the next append, or with the next
//! heartbeat. Call [`Net::beats`] to make sure that they know it.

use std::collections::{BTreeSet, VecDeque};

use proto::eraftpb::{ConfState, Entry, Message, MessageType};
use sim::failure::{Failure, Outcome, show};

use crate::members::{self, Change};
use crate::messages::{Packet, endless_exchange};
use crate::monitor::{Monitors, Nodes};
use crate::notation;
use crate::protocol::{Input, Role, Status};
use crate::world::recorder::Recorder;
use crate::world::{Lab, Node, Setup};

/// A group on a network without delay.
pub struct Net<'l> {
    lab: &'l Lab<'l>,
    /// The nodes that were started. A member of the group that is missing here is always down.
    pub nodes: Nodes<'l>,
    /// The rules that must hold, checked after every step.
    pub monitors: Monitors,
    queue: VecDeque<Packet>,
    cut: BTreeSet<(u64, u64)>,
    ignored: BTreeSet<i32>,
    // (from, to) of lost snapshots. The transport reports them to the leader at its next tick.
    lost_snapshots: Vec<(u64, u64)>,
    /// Nodes that apply nothing until the test calls [`Net::apply`].
    pub late: BTreeSet<u64>,
    /// Shortens each append, as if its leader had sent fewer entries.
    pub shorten: Option<fn(&mut Message)>,
    /// All messages that were sent, delivered or not.
    pub sent: Vec<Packet>,
}

/// The maximum number of messages after one step.
const DELIVERIES: usize = 20_000;

impl<'l> Net<'l> {
    pub(super) fn new(lab: &'l Lab<'l>, nodes: Nodes<'l>) -> Outcome<Self> {
        let mut net = Net {
            lab,
            nodes,
            monitors: Monitors::default(),
            queue: VecDeque::new(),
            cut: BTreeSet::new(),
            ignored: BTreeSet::new(),
            lost_snapshots: Vec::new(),
            late: BTreeSet::new(),
            shorten: None,
            sent: Vec::new(),
        };
        net.monitors.start(&net.nodes)?;
        Ok(net)
    }

    /// Returns the ids of the nodes that were started.
    pub fn ids(&self) -> Vec<u64> {
        self.nodes.keys().copied().collect()
    }

    /// Returns a node.
    ///
    /// # Errors
    /// There is no such node: the test is wrong.
    pub fn node(&mut self, id: u64) -> Outcome<&mut Node<'l>> {
        self.nodes
            .get_mut(&id)
            .ok_or_else(|| Failure::Undecided { why: format!("the test has no node {id}") })
    }

    /// Returns the state that a node reports.
    ///
    /// # Errors
    /// The node fails, or a rule is broken. This also applies to the functions below.
    pub fn status(&mut self, id: u64) -> Outcome<Status> {
        self.node(id)?.status()
    }

    /// Drops all messages between these two nodes from now on.
    pub fn cut(&mut self, a: u64, b: u64) {
        self.cut.extend([(a, b), (b, a)]);
        self.lab.tell(|told, now| told.cuts(now, &self.cut));
    }

    /// Drops all messages to and from this node from now on.
    pub fn isolate(&mut self, id: u64) {
        let others = self.ids().into_iter().filter(|other| *other != id);
        self.cut.extend(others.flat_map(|other| [(id, other), (other, id)]));
        self.lab.tell(|told, now| told.cuts(now, &self.cut));
    }

    /// Drops all messages of this kind from now on.
    pub fn ignore(&mut self, kind: MessageType) {
        self.ignored.insert(kind.into());
    }

    /// Repairs all links, and delivers all kinds of messages again.
    pub fn heal(&mut self) {
        self.cut.clear();
        self.lab.tell(Recorder::heals);
        self.ignored.clear();
        self.shorten = None;
    }

    /// Asks a node to start a campaign, and delivers all messages.
    pub fn campaign(&mut self, id: u64) -> Outcome {
        self.order(id, Input::Campaign).map(drop)
    }

    /// Proposes an entry at a node. Returns the node's answer.
    pub fn try_propose(&mut self, id: u64, data: &[u8]) -> Outcome<Result<(), String>> {
        self.order(id, Input::Propose(data.to_vec().into()))
    }

    /// Proposes an entry at a leader, which must accept it.
    ///
    /// # Errors
    /// See [`Net::status`]. Also fails if the leader refuses the proposal.
    pub fn propose(&mut self, id: u64, data: &[u8]) -> Outcome {
        self.try_propose(id, data)?.map_err(|why| {
            Failure::broke(
                "a leader refuses a proposal",
                format!("n{id} leads, and the proposal was {}", show(data)),
                format!("it answers: {why}"),
            )
        })
    }

    /// Requests a read at a node.
    pub fn read(&mut self, id: u64, context: &[u8]) -> Outcome {
        self.monitors.reads.ask(id, context, self.monitors.commits.highest());
        // If the node refuses, there is no read to check.
        self.order(id, Input::ReadIndex(context.to_vec().into())).map(drop)
    }

    /// Advances the clock of one node by one tick.
    pub fn tick(&mut self, id: u64) -> Outcome {
        let lost = std::mem::take(&mut self.lost_snapshots);
        let (mine, others) = lost.into_iter().partition(|(from, _)| *from == id);
        self.lost_snapshots = others;
        let mine: Vec<(u64, u64)> = mine;
        for (_, to) in mine {
            let _ = self.order(id, Input::ReportSnapshot(to, false))?;
        }
        self.order(id, Input::Tick).map(drop)
    }

    /// Advances the clock of every node by one tick.
    pub fn tick_all(&mut self) -> Outcome {
        self.ids().into_iter().try_for_each(|id| self.tick(id))
    }

    /// Waits for three heartbeat intervals of a leader. After that, every follower that it reaches
    /// is up to date.
    pub fn beats(&mut self, leader: u64) -> Outcome {
        let ticks = 3 * self.node(leader)?.config().heartbeat_tick;
        (0..ticks).try_for_each(|_| self.tick(leader))
    }

    /// Sends an input to a node, and delivers all messages. Returns the node's answer.
    pub fn order(&mut self, id: u64, input: Input) -> Outcome<Result<(), String>> {
        let result = self.node(id)?.order(input)?;
        self.after(id)?;
        self.deliver_all()?;
        Ok(result)
    }

    /// Sends a message over the network, and delivers all messages.
    pub fn send(&mut self, message: Message) -> Outcome {
        self.queue.push_back(message.into());
        self.deliver_all()
    }

    /// Crashes a node and restarts it. It loses no stored data, because every Ready is durable at
    /// once.
    pub fn crash(&mut self, id: u64) -> Outcome {
        self.node(id)?.kill(0);
        self.monitors.on_crash(&self.nodes[&id]);
        let applied = self.nodes[&id].disk.durable().truncated.0;
        self.node(id)?.boot(applied)?;
        self.after(id)?;
        self.deliver_all()
    }

    /// Starts another node. It is a member only if the group's configuration contains it.
    pub fn join(&mut self, setup: Setup) -> Outcome {
        let node = self.lab.node(setup)?;
        self.monitors.join(&node)?;
        self.nodes.insert(node.id, node);
        Ok(())
    }

    /// Destroys a node that was removed.
    pub fn destroy(&mut self, id: u64) {
        self.nodes.remove(&id);
    }

    /// Proposes a membership change at a node. Returns the node's answer.
    pub fn try_change(
        &mut self,
        id: u64,
        change: impl Into<Change>,
    ) -> Outcome<Result<(), String>> {
        self.order(id, change.into().proposed())
    }

    /// Proposes a membership change at a leader, which must accept it.
    ///
    /// # Errors
    /// See [`Net::status`]. Also fails if the leader refuses the change.
    pub fn change(&mut self, id: u64, change: impl Into<Change>) -> Outcome {
        let change = change.into();
        self.order(id, change.proposed())?.map_err(|why| {
            Failure::broke(
                "a leader refuses a membership change",
                format!("n{id} leads, and was asked to {}", change.show()),
                format!("it answers: {why}"),
            )
        })
    }

    /// Asks a node to transfer the leadership to `to`. The node's answer is ignored, because its
    /// messages show the result.
    pub fn transfer(&mut self, id: u64, to: u64) -> Outcome {
        self.order(id, Input::TransferLeader(to)).map(drop)
    }

    /// Lets a node of [`late`](Self::late) apply the entries that it has received, and all later
    /// ones.
    pub fn apply(&mut self, id: u64) -> Outcome {
        self.late.remove(&id);
        if let Some(index) = self.node(id)?.executed.last().map(|entry| entry.index) {
            self.apply_to(id, index)?;
        }
        self.after(id)?;
        self.deliver_all()
    }

    /// Checks that the node has these members, according to the changes that it has applied.
    ///
    /// # Errors
    /// The node has other members.
    pub fn expect_members(&self, id: u64, voters: &[u64], learners: &[u64], why: &str) -> Outcome {
        self.expect_conf(
            id,
            &members::conf_state(voters.iter().copied(), learners.iter().copied()),
            why,
        )
    }

    /// Like [`expect_members`](Self::expect_members), for any configuration.
    ///
    /// # Errors
    /// The node has another configuration.
    pub fn expect_conf(&self, id: u64, wanted: &ConfState, why: &str) -> Outcome {
        let seen = members::sorted(self.nodes[&id].conf().clone());
        if seen == *wanted {
            return Ok(());
        }
        Err(Failure::broke(
            format!("the members of n{id} should be {}", members::show(wanted)),
            why,
            format!(
                "according to the changes that it has applied, they are {}",
                members::show(&seen)
            ),
        ))
    }

    /// Makes a node create a snapshot at an index that it has applied, and compact its log up to
    /// there.
    pub fn compact(&mut self, id: u64, index: u64) -> Outcome {
        let data = format!("state at {index}").into_bytes();
        let _ = self.order(id, Input::MakeSnapshot(index, data.clone().into()))?;
        let _ = self.order(id, Input::Compact(index))?;
        self.node(id)?.disk.compact(index, &data);
        self.node(id)?.show();
        Ok(())
    }

    fn deliver_all(&mut self) -> Outcome {
        for _ in 0..DELIVERIES {
            let Some(mut packet) = self.queue.pop_front() else { return Ok(()) };
            let (from, to) = (packet.msg.from, packet.msg.to);
            let ignored = self.ignored.contains(&packet.msg.msg_type);
            if ignored || self.cut.contains(&(from, to)) {
                let why = if ignored { "lost by the test" } else { "the link is cut" };
                self.lab.tell(|told, now| told.lost(now, &packet, why));
                if packet.kind() == MessageType::MsgSnapshot {
                    self.lost_snapshots.push((from, to));
                }
                continue;
            }
            if !self.nodes.contains_key(&to) {
                self.lab.tell(|told, now| told.lost(now, &packet, "there is no such node"));
                continue;
            }
            if let Some(shorten) = self.shorten.filter(|_| packet.kind() == MessageType::MsgAppend)
            {
                let mut shorter = packet.msg.clone();
                shorten(&mut shorter);
                self.lab.tell(|told, _| told.shortened(&packet, &shorter.entries));
                packet = Packet { number: packet.number, ..shorter.into() };
            }
            self.node(to)?.deliver(&packet)?;
            self.after(to)?;
            if packet.kind() == MessageType::MsgSnapshot && self.nodes.contains_key(&from) {
                let _ = self.node(from)?.order(Input::ReportSnapshot(to, true))?;
                self.after(from)?;
            }
        }
        Err(endless_exchange(DELIVERIES, &self.sent))
    }

    // Takes all Readys of a node, and checks its state and its messages with the monitors.
    fn after(&mut self, id: u64) -> Outcome {
        let when = self.lab.when();
        for _ in 0..50 {
            let status = self.status(id)?;
            self.monitors.on_status(when, id, &status)?;
            let Some(taken) = self.node(id)?.ready()? else {
                return self.monitors.on_rest(when, &self.nodes, id, &status);
            };
            self.monitors.on_ready(when, &self.nodes, id, &status, &taken)?;
            self.post(taken.messages)?;
            let later = self.node(id)?.persisted(taken.number)?;
            self.post(later)?;
            let restored = taken.snapshot.and_then(|s| s.metadata).map(|m| m.index);
            if let Some(index) = taken.committed.last().map(|e| e.index).or(restored)
                && !self.late.contains(&id)
            {
                self.apply_to(id, index)?;
            }
        }
        Err(self.nodes[&id].restless())
    }

    fn apply_to(&mut self, id: u64, index: u64) -> Outcome {
        let changed = self.nodes[&id].has_change(index);
        if changed {
            // Check before the members change: all commits so far need a majority of the current
            // members.
            let status = self.status(id)?;
            self.monitors.on_rest(self.lab.when(), &self.nodes, id, &status)?;
        }
        self.node(id)?.applied(index)?;
        if changed {
            // A new member can only use a snapshot whose configuration contains it.
            let data = format!("state at {index}").into_bytes();
            let _ = self.node(id)?.order(Input::MakeSnapshot(index, data.into()))?;
        }
        self.monitors.on_applied(self.lab.when(), &self.nodes[&id])
    }

    fn post(&mut self, packets: Vec<Packet>) -> Outcome {
        for packet in packets {
            self.monitors.on_leave(self.lab.when(), &self.nodes, &packet)?;
            self.sent.push(packet.clone());
            self.queue.push_back(packet);
        }
        Ok(())
    }

    /// Checks that the node has this role.
    ///
    /// # Errors
    /// See [`Net::status`]. Also fails if the node has another role.
    pub fn expect_role(&mut self, id: u64, role: Role, why: &str) -> Outcome {
        let status = self.status(id)?;
        if status.role == role {
            return Ok(());
        }
        Err(Failure::broke(
            format!("n{id} should be {} here", notation::role(role)),
            why,
            format!("now: {}", notation::status(id, &status)),
        ))
    }

    /// Checks that the node's commit index is `index`.
    ///
    /// # Errors
    /// See [`Net::status`]. Also fails if the node has another commit index.
    pub fn expect_commit(&mut self, id: u64, index: u64, why: &str) -> Outcome {
        let status = self.status(id)?;
        if status.committed == index {
            return Ok(());
        }
        Err(Failure::broke(
            format!("the commit index of n{id} should be {index}"),
            why,
            format!("now: {}", notation::status(id, &status)),
        ))
    }

    /// Checks that the node's log has these terms, from index 1 on.
    ///
    /// # Errors
    /// See [`Net::status`]. Also fails if the log has other terms.
    pub fn expect_log(&mut self, id: u64, terms: &[u64], why: &str) -> Outcome {
        let log = self.log(id)?;
        let seen: Vec<u64> = log.iter().map(|entry| entry.term).collect();
        if seen == terms {
            return Ok(());
        }
        Err(Failure::broke(
            format!("the log of n{id} is wrong: {why}"),
            format!("expected {}", notation::log(terms)),
            format!("it shows {}", notation::entries(&log)),
        ))
    }

    /// Returns the complete log of a node.
    ///
    /// # Errors
    /// See [`Net::status`]. Also fails if the node does not return its log.
    pub fn log(&mut self, id: u64) -> Outcome<Vec<Entry>> {
        let first = self.nodes[&id].disk.written().truncated.0 + 1;
        let last = self.status(id)?.last_index;
        self.node(id)?.log(first, last + 1)?.map_err(|why| {
            Failure::broke(
                "a node does not return its own log",
                format!("n{id} reports that its log ends at {last}"),
                format!("asked for {first}..={last}, it answers: {why}"),
            )
        })
    }
}
