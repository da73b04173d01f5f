//! A model of a slow link, with the real queues and the real Raft. Time is counted in ticks.
//!
//! One store leads all regions. Its appends to the slow store cross a wire of limited rate. All other
//! messages arrive at once.

use std::collections::{BTreeMap, VecDeque};
use std::mem::take;
use std::task::{Context, Poll, Waker};

use bytes::Bytes;
use raftcore::{Config, HeldMembers, MemStorage, RawNode};

use super::*;
use crate::server::waiting_appends::MAX_UNHELD_BYTES;

const VALUE_BYTES: usize = 1 << 20;

/// 5 MiB/s, with the server's ticks of 50 ms.
const WIRE_BYTES_PER_TICK: usize = 256 << 10;

const BUSY_REGIONS: u64 = 4;
const QUIET_REGION: u64 = BUSY_REGIONS;

/// The members of a region. A peer's id is ten times its region, plus one of these.
const LEADER: u64 = 1;
const SLOW: u64 = 2;
const FAST: u64 = 3;

struct Model {
    nodes: BTreeMap<u64, RawNode<MemStorage>>,
    held: HeldMembers,
    link: Link,
    waiting: Frames,
    /// The frame on the wire, and the number of its bytes that have not crossed yet.
    on_wire: Option<(BatchRaftMessage, usize)>,
    arriving: VecDeque<Message>,
    queued_bytes: usize,
    value: Bytes,
}

fn entry_bytes(envelope: &RaftMessage) -> usize {
    let entries = envelope.message.iter().flat_map(|message| &message.entries);
    entries.map(|entry| entry.data.len()).sum()
}

impl Model {
    fn new(members: &[u64]) -> Model {
        let (held, mut nodes) = (HeldMembers::default(), BTreeMap::new());
        for region in 0..=QUIET_REGION {
            let ids: Vec<u64> = members.iter().map(|member| 10 * region + member).collect();
            for &id in &ids {
                let config = Config { held: held.clone(), ..Config::new(id) };
                nodes.insert(id, RawNode::new(config, MemStorage::new(&ids)).unwrap());
            }
        }
        let (entries, waiting) = channel(MAX_QUEUED_MESSAGES);
        let waiting = Frames::new(waiting);
        let appends = waiting.appends.clone();
        let link = Link {
            leadership: entries.clone(),
            acknowledgements: entries.clone(),
            entries,
            appends,
            outage: Arc::default(),
        };
        let mut model = Model {
            nodes,
            held,
            link,
            waiting,
            on_wire: None,
            arriving: VecDeque::new(),
            queued_bytes: 0,
            value: vec![7; VALUE_BYTES].into(),
        };
        for region in 0..=QUIET_REGION {
            model.leader(region).campaign().unwrap();
        }
        (0..3).for_each(|_| model.tick());
        model
    }

    fn leader(&mut self, region: u64) -> &mut RawNode<MemStorage> {
        self.nodes.get_mut(&(10 * region + LEADER)).unwrap()
    }

    fn uncommitted(&mut self, region: u64) -> u64 {
        let status = self.leader(region).status();
        status.last_index - status.hard_state.commit
    }

    fn propose_value(&mut self, region: u64) {
        let value = self.value.clone();
        self.leader(region).propose(Bytes::new(), value).unwrap();
    }

    /// Returns the bytes of the values that the slow store has.
    fn delivered_bytes(&self) -> usize {
        let slow = (0..BUSY_REGIONS).map(|region| &self.nodes[&(10 * region + SLOW)]);
        let entries: u64 = slow.map(|node| node.status().last_index - 1).sum();
        usize::try_from(entries).unwrap() * VALUE_BYTES
    }

    fn tick(&mut self) {
        self.held.replace(self.link.held_peers().into_iter().collect());
        for region in 0..=QUIET_REGION {
            self.leader(region).tick().unwrap();
        }
        self.settle();
        let mut left = WIRE_BYTES_PER_TICK;
        while let Some((frame, bytes)) = self.on_wire.take().or_else(|| self.take_frame()) {
            if bytes > left {
                self.on_wire = Some((frame, bytes - left));
                break;
            }
            left -= bytes;
            self.arriving.extend(frame.msgs.into_iter().filter_map(|envelope| envelope.message));
        }
        self.settle();
    }

    fn take_frame(&mut self) -> Option<(BatchRaftMessage, usize)> {
        let next =
            std::pin::pin!(self.waiting.next()).poll(&mut Context::from_waker(Waker::noop()));
        let Poll::Ready(Some(frame)) = next else { return None };
        frame.msgs.iter().for_each(|message| self.link.appends.remove(message));
        let bytes = frame.msgs.iter().map(entry_bytes).sum();
        self.queued_bytes -= bytes;
        Some((frame, bytes))
    }

    fn settle(&mut self) {
        loop {
            for message in self.nodes.values_mut().flat_map(messages_of).collect::<Vec<_>>() {
                self.send(message);
            }
            if self.arriving.is_empty() {
                return;
            }
            for message in take(&mut self.arriving) {
                self.nodes.get_mut(&message.to).unwrap().step(message).unwrap();
            }
        }
    }

    fn send(&mut self, message: Message) {
        if message.to % 10 != SLOW || message.msg_type() != MessageType::MsgAppend {
            return self.arriving.push_back(message);
        }
        let envelope = RaftMessage { message: Some(message), ..Default::default() };
        let (bytes, room) = (entry_bytes(&envelope), self.link.entries.capacity());
        self.link.send(envelope);
        if self.link.entries.capacity() < room {
            self.queued_bytes += bytes;
        }
    }

    fn break_connection(&mut self) {
        self.waiting.clear();
        self.queued_bytes = 0;
        self.on_wire = None;
        for region in 0..=QUIET_REGION {
            self.leader(region).report_unreachable(10 * region + SLOW);
        }
    }
}

/// Handles a node's Readys with a disk that takes no time, and returns their messages.
fn messages_of(node: &mut RawNode<MemStorage>) -> Vec<Message> {
    let mut messages = Vec::new();
    while node.has_ready() {
        let mut ready = node.ready().unwrap();
        node.mut_store().append(take(&mut ready.entries)).unwrap();
        if let Some(hard_state) = ready.hard_state {
            node.mut_store().set_hard_state(hard_state);
        }
        messages.append(&mut ready.messages);
        messages.append(&mut ready.persisted_messages);
        node.advance(ready).unwrap();
    }
    messages
}

#[test]
#[holes::skip_if_unwritten]
fn writers_above_the_rate_of_a_link_get_that_rate_and_a_quiet_region_still_commits() {
    const TICKS: usize = 2_400;
    const WRITERS_PER_REGION: u64 = 7;
    let mut model = Model::new(&[LEADER, SLOW]);
    let mut quiet_commits = 0;
    for tick in 0..TICKS {
        for region in 0..BUSY_REGIONS {
            while model.uncommitted(region) < WRITERS_PER_REGION {
                model.propose_value(region);
            }
        }
        if model.uncommitted(QUIET_REGION) == 0 {
            quiet_commits += 1;
            model.leader(QUIET_REGION).propose(Bytes::new(), "x".into()).unwrap();
        }
        // The leaders then probe, and repeat each probe after each heartbeat.
        if tick == TICKS / 4 {
            model.break_connection();
        }
        model.tick();
    }
    let percent = 100 * model.delivered_bytes() / (TICKS * WIRE_BYTES_PER_TICK);
    assert!(percent >= 90, "the writers got {percent}% of the link's rate");
    // A write waits at most for one value of each writer.
    let longest_wait = 32 * VALUE_BYTES / WIRE_BYTES_PER_TICK;
    assert!(quiet_commits >= TICKS / longest_wait, "the quiet region committed {quiet_commits}");
}

#[test]
#[holes::skip_if_unwritten]
fn the_entries_for_a_slow_follower_wait_in_the_log_and_cross_the_link_once() {
    const BURST_TICKS: u64 = 200;
    let mut model = Model::new(&[LEADER, SLOW, FAST]);
    for tick in 0..BURST_TICKS {
        model.propose_value(tick % BUSY_REGIONS);
        model.tick();
    }
    let written_bytes = usize::try_from(BURST_TICKS).unwrap() * VALUE_BYTES;
    let missing_bytes = written_bytes - model.delivered_bytes();
    let (queued_mib, missing_mib) = (model.queued_bytes >> 20, missing_bytes >> 20);
    assert!(missing_bytes > 8 * MAX_UNHELD_BYTES);
    assert!(3 * queued_mib < 2 * missing_mib, "{queued_mib} of {missing_mib} MiB are in the queue");

    for _ in 0..missing_bytes / WIRE_BYTES_PER_TICK + 10 {
        model.tick();
    }
    assert_eq!(model.delivered_bytes(), written_bytes);
}

#[test]
fn the_acknowledgements_of_many_regions_displace_neither_heartbeats_nor_entries() {
    const REGIONS: usize = 5_000;
    let [leadership, acknowledgements, entries] = [(); 3].map(|()| channel(MAX_QUEUED_MESSAGES));
    let link = Link {
        leadership: leadership.0,
        acknowledgements: acknowledgements.0,
        entries: entries.0,
        appends: WaitingAppends::default(),
        outage: Arc::default(),
    };
    let send = |kind: MessageType| {
        let message = Some(Message { msg_type: kind.into(), ..Default::default() });
        link.send(RaftMessage { message, ..Default::default() });
    };
    (0..REGIONS).for_each(|_| send(MessageType::MsgAppendResponse));
    send(MessageType::MsgHeartbeat);
    send(MessageType::MsgAppend);
    assert_eq!([leadership.1.len(), entries.1.len()], [1, 1]);
}
