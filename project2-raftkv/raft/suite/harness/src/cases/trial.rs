//! Runs one case: turns its steps into calls, and plays the peers.
//!
//! A peer answers only messages that the node has really sent. So each case is one that a real run
//! can reach, whatever the node sends and when.

use std::collections::{BTreeMap, VecDeque};

use proto::eraftpb::{Message, MessageType};
use sim::failure::{Failure, Outcome};

use super::{Call, Case, Event, History, Ready, Released, State, Step};
use super::{awaited_snapshot, place_of, show};
use crate::messages;
use crate::messages::Packet;
use crate::protocol::Input;
use crate::world::disk::Image;
use crate::world::{Lab, Node, ScriptedPeers};

/// The nodes that are members in some case, or become members.
const PEERS: [u64; 4] = [2, 3, 4, 5];

/// Applies the checks to the last call.
type Judge<'j> = &'j mut dyn FnMut(&History) -> Outcome;

pub(super) struct Trial<'l, 'c> {
    lab: &'l Lab<'l>,
    case: &'c Case,
    node: Node<'l>,
    peers: ScriptedPeers,
    history: History,
    state: State,
    /// The input that the node is handling. It belongs to the case if the node panics.
    current: Option<Event>,
    /// The number of calls in the case's prelude, and the text that stands for them.
    prelude: Option<(usize, String)>,
    /// The number of each unfinished write, with the index and term of its last entry.
    writes: VecDeque<(u64, Option<(u64, u64)>)>,
    /// The unanswered messages to each peer, with the calls that have sent them.
    on_the_way: BTreeMap<u64, Vec<(usize, Message)>>,
    /// Each peer's oldest answer to an append or a heartbeat.
    oldest_answers: BTreeMap<u64, Event>,
}

impl<'l, 'c> Trial<'l, 'c> {
    pub(super) fn new(lab: &'l Lab<'l>, mut node: Node<'l>, case: &'c Case) -> Outcome<Self> {
        Ok(Trial {
            lab,
            case,
            peers: ScriptedPeers::like(&case.peers, &PEERS),
            history: History { config: node.config().clone(), calls: Vec::new() },
            state: observe(&mut node, None)?,
            node,
            current: None,
            prelude: None,
            writes: VecDeque::new(),
            on_the_way: BTreeMap::new(),
            oldest_answers: BTreeMap::new(),
        })
    }

    pub(super) fn into_node(self) -> Node<'l> {
        self.node
    }

    /// Takes a step. A step without a matching write or message causes no call.
    pub(super) fn take(&mut self, step: &Step, judge: Judge) -> Outcome {
        let events = match step {
            Step::Arrives(message)
            | Step::ArrivesUnwritten(message)
            | Step::ArrivesUnadvanced(message) => {
                vec![Event::Message { message: message.clone(), asked_in: None }]
            }
            Step::Campaigns => vec![Event::Campaign],
            Step::Ticks => vec![Event::Tick],
            Step::Proposes(bytes) => vec![Event::Proposal(vec![b'x'; *bytes])],
            Step::Reads(from) => {
                let context = format!("read {}", self.history.calls.len() + 1).into_bytes();
                vec![Event::Read { from: *from, context }]
            }
            Step::SyncsOne => self.syncs().take(1).collect(),
            Step::Syncs => self.syncs().collect(),
            Step::Answers(peer) => {
                let requests = self.on_the_way.remove(peer).unwrap_or_default();
                requests.into_iter().filter_map(|request| self.answer(request)).collect()
            }
            Step::AnswersNewest(peer) => {
                let newest = self.on_the_way.get_mut(peer).and_then(Vec::pop);
                Vec::from_iter(newest.and_then(|request| self.answer(request)))
            }
            Step::AnswersOldest(peer) => {
                let requests = self.on_the_way.entry(*peer).or_default();
                let oldest = (!requests.is_empty()).then(|| requests.remove(0));
                Vec::from_iter(oldest.and_then(|request| self.answer(request)))
            }
            Step::Repeats(peer) => Vec::from_iter(self.oldest_answers.get(peer).cloned()),
            Step::Applies => self.application(self.state.handed_out),
            Step::AppliesOne => self.application(self.state.status.applied + 1),
            Step::Gets(event) => Vec::from_iter(self.is_possible(event).then(|| event.clone())),
            Step::All(steps) => return steps.iter().try_for_each(|step| self.take(step, judge)),
            Step::Prelude(text, steps) => {
                steps.iter().try_for_each(|step| self.take(step, judge))?;
                self.prelude = Some((self.history.calls.len(), text.clone()));
                Vec::new()
            }
        };
        for event in events {
            self.call(event, step)?;
            judge(&self.history)?;
        }
        Ok(())
    }

    fn syncs(&self) -> impl Iterator<Item = Event> {
        self.writes.iter().map(|&(_, last)| Event::Sync { last })
    }

    fn application(&self, index: u64) -> Vec<Event> {
        let is_waiting = self.state.status.applied < index && index <= self.state.handed_out;
        Vec::from_iter(is_waiting.then_some(Event::Applied(index)))
    }

    fn is_possible(&self, event: &Event) -> bool {
        match *event {
            Event::Compaction(index) => index <= self.state.status.applied,
            Event::NewSnapshot(index) => {
                (self.state.log.truncated.0..=self.state.status.applied).contains(&index)
            }
            Event::Report { to, .. } => awaited_snapshot(&self.history.calls, to).is_some(),
            Event::Transfer(to) => {
                let conf = &self.state.log.conf;
                conf.voters.contains(&to) || !conf.voters_outgoing.contains(&to)
            }
            _ => true,
        }
    }

    fn answer(&mut self, (asked_in, request): (usize, Message)) -> Option<Event> {
        let message = Box::new(self.peers.answer(&request)?);
        let answer = Event::Message { message, asked_in: Some(asked_in) };
        if request.msg_type() != MessageType::MsgRequestVote {
            self.oldest_answers.entry(request.to).or_insert_with(|| answer.clone());
        }
        Some(answer)
    }

    fn call(&mut self, event: Event, step: &Step) -> Outcome {
        self.current = Some(event.clone());
        let number = self.history.calls.len() + 1;
        self.note(|| format!("call {number}: {}", event.show()));
        let refusal = self.input(&event)?.err();
        self.node.advance()?;
        let has_ready = !matches!(step, Step::ArrivesUnwritten(_) | Step::ArrivesUnadvanced(_));
        let mut readys = Vec::new();
        if matches!(step, Step::ArrivesUnadvanced(_)) {
            readys.extend(self.take_ready()?);
        }
        while has_ready && let Some(ready) = self.take_ready()? {
            readys.push(ready);
            self.node.advance()?;
        }
        // The trace shows such a message as sent only after a sync, which a case may never reach.
        for packet in readys.iter().flat_map(|ready| &ready.taken.persisted_messages) {
            self.note(|| format!("has a message that waits for the disk: {}", packet.show()));
        }
        let (sent, released) = outputs(&readys);
        for message in &sent {
            let on_the_way = self.on_the_way.entry(message.to).or_default();
            on_the_way.push((self.history.calls.len(), message.clone()));
        }
        let unwritten = match step {
            Step::ArrivesUnwritten(message) | Step::ArrivesUnadvanced(message) => Some(&**message),
            _ => None,
        };
        let after = observe(&mut self.node, unwritten)?;
        let after = State { is_writing: !self.writes.is_empty(), ..after };
        let before = std::mem::replace(&mut self.state, after.clone());
        let call = Call { before, event, refusal, has_ready, readys, sent, released, after };
        self.history.calls.push(call);
        self.current = None;
        Ok(())
    }

    /// Adds a line about the node to the trace, if one is recorded.
    fn note(&self, text: impl FnOnce() -> String) {
        self.lab.tell(|to, now| to.notes(now, self.node.id, text()));
    }

    /// Gives the node its input, and returns its answer.
    fn input(&mut self, event: &Event) -> Outcome<Result<(), String>> {
        let node = &mut self.node;
        match event {
            Event::Message { message, .. } => node.deliver(&(**message).clone().into()).map(Ok),
            Event::Campaign => node.order(Input::Campaign),
            Event::Tick => node.order(Input::Tick),
            Event::Proposal(data) => node.propose(data),
            Event::Read { from, context } if *from == node.id => {
                node.order(Input::ReadIndex(context.clone().into()))
            }
            Event::Read { from, context } => {
                let request = messages::message(MessageType::MsgReadIndex, *from, node.id, 0);
                let entries = vec![messages::entry(0, 0, context)];
                node.deliver(&Message { entries, ..request }.into()).map(Ok)
            }
            Event::Sync { .. } => {
                let (number, _) = self.writes.pop_front().expect("each write gets one event");
                node.advance()?;
                node.persisted(number).map(|_| Ok(()))
            }
            Event::Applied(index) => node.applied(*index).map(Ok),
            Event::Compaction(index) => {
                node.disk.compact(*index, b"");
                node.order(Input::Compact(*index))
            }
            Event::NewSnapshot(index) => node.order(Input::MakeSnapshot(*index, Vec::new().into())),
            Event::Report { to, has_arrived } => {
                let on_the_way = self.on_the_way.entry(*to).or_default();
                on_the_way.retain(|(_, sent)| *has_arrived || sent.snapshot.is_none());
                node.order(Input::ReportSnapshot(*to, *has_arrived))
            }
            Event::Change(change) => node.propose_change(change.clone()),
            Event::Transfer(to) => node.order(Input::TransferLeader(*to)),
        }
    }

    fn take_ready(&mut self) -> Outcome<Option<Ready>> {
        let (written, durable) = (self.node.disk.written().hard, self.node.disk.durable().hard);
        let Some(taken) = self.node.take()? else { return Ok(None) };
        let snapshot = taken.snapshot.as_ref().and_then(|snapshot| snapshot.metadata.as_ref());
        let last = taken.entries.last().map(|entry| (entry.index, entry.term));
        let last = last.or(snapshot.map(|place| (place.index, place.term)));
        let hard = taken.hard_state.unwrap_or(written);
        // Any other Ready becomes durable together with the next of these.
        if last.is_some() || (hard.term, hard.vote) != (written.term, written.vote) {
            self.writes.push_back((taken.number, last));
        }
        Ok(Some(Ready { taken, written, durable }))
    }

    /// Returns the lines that show the case up to its last call.
    pub(super) fn describe(&self) -> Vec<String> {
        show::case(self.case, &self.history, self.prelude.as_ref(), self.current.as_ref())
    }
}

/// Returns the messages of these Readys, and apart from them the reads that they answer.
fn outputs(readys: &[Ready]) -> (Vec<Message>, Vec<Released>) {
    let (mut sent, mut released) = (Vec::new(), Vec::new());
    for Ready { taken, .. } in readys {
        for (index, context) in taken.reads.iter().cloned() {
            released.push(Released { to: 1, index, context });
        }
        for Packet { msg, .. } in taken.messages.iter().chain(&taken.persisted_messages) {
            if msg.msg_type() == MessageType::MsgReadIndexResp {
                let context = msg.entries.first().map(|entry| entry.data.to_vec());
                let (to, index) = (msg.to, msg.index);
                released.push(Released { to, index, context: context.unwrap_or_default() });
            } else {
                sent.push(msg.clone());
            }
        }
    }
    (sent, released)
}

/// Returns the node's state. `unwritten` is a message whose effects are not in the storage yet.
fn observe(node: &mut Node, unwritten: Option<&Message>) -> Outcome<State> {
    let status = node.status()?;
    let Image { hard, mut truncated, mut conf, entries: written, .. } = node.disk.written().clone();
    let end = status.last_index + 1;
    let mut entries = node.log(truncated.0 + 1, end)?;
    if let Some(message) = unwritten.filter(|message| message.snapshot.is_some())
        && entries.is_err()
    {
        // The snapshot has replaced the log.
        let place = place_of(message);
        truncated = (place.index, place.term);
        conf = place.conf_state.unwrap_or_default();
        entries = node.log(place.index + 1, end)?;
    }
    let entries = entries.map_err(|why| {
        Failure::broke(
            "a node does not return its own log",
            format!("n{} reports that its log ends at {}", node.id, status.last_index),
            format!("it answers: {why}"),
        )
    })?;
    Ok(State {
        status,
        log: Image { conf, truncated, entries, ..Image::default() },
        written,
        written_hard: hard,
        is_writing: false,
        durable: node.disk.durable().last().0,
        handed_out: node.discipline.applied(),
    })
}
