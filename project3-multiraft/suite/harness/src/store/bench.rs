//! One store without a world. The test plays all other stores, the scheduler and the disk.
//!
//! So a test chooses each message, the moment at which each write finishes, and the events that
//! share a round. A power cut keeps exactly the synced bytes. There are no monitors: a failure is
//! always the test's own sentence, followed by the last calls and the store's peers before them.

use std::collections::BTreeMap;

use prost::Message as _;
use proto::eraftpb::{Message, MessageType};
use proto::metapb::Region;
use proto::pdpb::RegionHeartbeatRequest;
use proto::raft_cmdpb::{RaftCmdRequest, RaftCmdResponse};
use proto::raft_serverpb::RaftMessage;
use raftkv_harness::call_log::CallLog;
use serde_bytes::ByteBuf;
use sim::cluster::protocol::{
    Channel, Cluster, Effect, Event, Input, Lane, Look, Micros, NodeId, Open, RegionView, Role,
    Status,
};
use sim::cluster::setup::{MS, SECOND};
use sim::disk::DiskImage;
use sim::failure::Outcome;
use sim::harness::Run;
use sim::link::Link;
use sim::trace::Story;

use super::config::StoreConfig;
use super::describe;
use super::messages::ToScheduler;
use super::narrator::Narrator;
use super::pd::boundary;
use super::script::{self, LEADER, ME, PARENT};
use super::test_cluster::{CommandOutcome, broke, put_command};
use crate::notation;

const TICK: Micros = 50 * MS;
/// The limit on the jobs and responses that follow from one event.
pub(super) const MAX_STEPS: usize = 500;

/// The behaviour of the other members towards a candidate or leader on the store under test.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Followers {
    /// They send nothing.
    Silent,
    /// They grant every vote and accept every entry.
    Agree,
    /// They have no log, so they need a snapshot.
    Empty,
}

/// A store under test. See the module.
pub struct Bench<'w, 'a> {
    run: &'w mut Run<'a, Cluster>,
    link: Box<dyn Link<Cluster>>,
    store: NodeId,
    config: StoreConfig,
    now: Micros,
    files: BTreeMap<String, DiskImage>,
    jobs: Vec<(u64, Lane)>,
    responses: Vec<RaftMessage>,
    views: Vec<RegionView>,
    requests: u64,
    replies: BTreeMap<u64, Result<ByteBuf, Status>>,
    calls: CallLog,
    narrator: Narrator,
    pub followers: Followers,
    /// The lane whose jobs do not finish.
    pub stalled: Option<Lane>,
    /// The messages to other stores.
    pub sent: Vec<RaftMessage>,
    /// The parts of the snapshots for other stores.
    pub snapshot_parts: Vec<ByteBuf>,
    /// The messages to the scheduler.
    pub reports: Vec<ToScheduler>,
}

/// The heartbeats of a leader to a learner without a log, and the parts of its snapshot.
pub struct SentSnapshot {
    from: NodeId,
    messages: Vec<RaftMessage>,
    parts: Vec<ByteBuf>,
}

impl SentSnapshot {
    /// Lets the region's first member, its only voter, write `key` and send a snapshot.
    pub fn of(run: &mut Run<'_, Cluster>, region: &Region, key: &[u8]) -> Outcome<Self> {
        let from = region.peers[0].store_id;
        let mut sender = Bench::with(run, from, config(std::slice::from_ref(region)))?;
        sender.followers = Followers::Silent;
        sender.lead()?;
        sender.execute(&put_command(script::header(region), key, b"1"))?;
        sender.followers = Followers::Empty;
        sender.tick(6)?;
        // With the appends, a receiver that has a log would need no snapshot.
        let kind = |sent: &RaftMessage| sent.message.as_ref().map(Message::msg_type);
        sender.sent.retain(|sent| kind(sent) == Some(MessageType::MsgHeartbeat));
        Ok(SentSnapshot { from, messages: sender.sent, parts: sender.snapshot_parts })
    }
}

/// Returns the settings of a store with these regions. Its leaders report only after a change.
pub fn config(regions: &[Region]) -> StoreConfig {
    StoreConfig {
        regions: regions.iter().map(Region::encode_to_vec).collect(),
        disciplined: false,
        heartbeat_ticks: 1_000,
        stale_ticks: 0,
        ..StoreConfig::new(1, 1)
    }
}

/// Returns the event in which a message arrives.
pub fn arrival(message: &RaftMessage) -> Event {
    let from = message.from_peer.unwrap_or_default().store_id;
    Event::Message { from, channel: Channel::Raft, bytes: message.encode_to_vec().into() }
}

/// Fails with this text and these facts unless `holds` is true.
pub fn ensure(
    holds: bool,
    what: &str,
    fact: impl Into<String>,
    seen: impl Into<String>,
) -> Outcome {
    if holds { Ok(()) } else { broke(what, fact, seen) }
}

impl<'w, 'a> Bench<'w, 'a> {
    /// Starts the store of [`ME`] with one region.
    pub fn new(run: &'w mut Run<'a, Cluster>, region: Region) -> Outcome<Self> {
        Self::with(run, ME.store_id, config(&[region]))
    }

    pub fn with(
        run: &'w mut Run<'a, Cluster>,
        store: NodeId,
        config: StoreConfig,
    ) -> Outcome<Self> {
        run.tell(Story::start_over);
        let mut bench = Bench {
            link: run.start()?,
            run,
            store,
            config,
            now: SECOND,
            files: BTreeMap::new(),
            jobs: Vec::new(),
            responses: Vec::new(),
            views: Vec::new(),
            requests: 0,
            replies: BTreeMap::new(),
            calls: CallLog::new("the store's disk is empty"),
            narrator: Narrator::new(store),
            followers: Followers::Agree,
            stalled: None,
            sent: Vec::new(),
            snapshot_parts: Vec::new(),
            reports: Vec::new(),
        };
        bench.calls.call(format!("store {store} starts"));
        bench.open()?;
        Ok(bench)
    }

    fn open(&mut self) -> Outcome {
        let files = self.files.iter().map(|(name, file)| (name.clone(), file.all().into()));
        let open = Open {
            node: self.store,
            seed: self.run.seed,
            tick: TICK,
            files: files.collect(),
            config: postcard::to_vec(&self.config).unwrap_or_default().into(),
        };
        self.input(Event::Open(Box::new(open)))
    }

    /// Restarts the store with only its synced writes.
    pub fn power_cut(&mut self) -> Outcome {
        for file in self.files.values_mut() {
            *file = DiskImage::of(file.synced().to_vec());
        }
        self.jobs.clear();
        self.responses.clear();
        self.stalled = None;
        self.link = self.run.start()?;
        self.calls.follow_up("a power cut and a restart");
        self.run.tell(|story| self.narrator.power_cut(story));
        self.open()
    }

    /// Gives the store an event. The jobs that it requests do not run yet.
    pub fn input(&mut self, event: Event) -> Outcome {
        self.note(&event);
        self.run_round(event)
    }

    /// Notes the event in the call log, if it is a message or a request.
    fn note(&mut self, event: &Event) {
        if let Some(call) = describe::call(event) {
            self.calls.call(call);
        }
    }

    fn run_round(&mut self, event: Event) -> Outcome {
        let look = Look { all: true, logs: Vec::new(), digest: matches!(event, Event::Look) };
        self.exchange(event, Some(look))
    }

    /// Without a `look`, the store waits for more events before it runs a round.
    fn exchange(&mut self, event: Event, look: Option<Look>) -> Outcome {
        self.run.count_input();
        self.run.describe_state(self.calls.facts());
        let is_start = matches!(event, Event::Open(_));
        self.run.tell(|story| self.narrator.event(story, &event));
        for effect in self.link.exchange(Input { now: self.now, event, look })? {
            self.run.tell(|story| self.narrator.effect(story, &effect));
            match effect {
                Effect::Disk { file, op } => self.files.entry(file).or_default().apply(op),
                Effect::Remove { file } => drop(self.files.remove(&file)),
                Effect::Send { channel: Channel::Raft, bytes, .. } => {
                    let message = RaftMessage::decode(&bytes[..]).unwrap_or_default();
                    self.responses.extend(self.followers.respond(&message));
                    self.sent.push(message);
                }
                Effect::Send { channel: Channel::Snapshot, bytes, .. } => {
                    self.snapshot_parts.push(bytes);
                }
                Effect::Send { bytes, .. } => self.reports.extend(ToScheduler::decode(&bytes)),
                Effect::Reply { id, result } => drop(self.replies.insert(id, result)),
                Effect::Job { id, lane } => self.jobs.push((id, lane)),
                Effect::Inspected(shown) => {
                    self.views = shown.regions;
                    self.calls.saw(describe::peers(&self.views));
                }
                Effect::Stopped { why } => {
                    let what =
                        if is_start { "the store does not start" } else { "the store has stopped" };
                    let fact = "its disk works, and has all that the store has synced";
                    return broke(what, fact, format!("it returned the error: {why}"));
                }
            }
        }
        Ok(())
    }

    /// Finishes the oldest job that is not stalled. Returns false if there is none.
    pub fn finish_job(&mut self) -> Outcome<bool> {
        let next = self.jobs.iter().position(|(_, lane)| Some(*lane) != self.stalled);
        let Some(next) = next else { return Ok(false) };
        let (id, lane) = self.jobs.remove(next);
        self.calls.follow_up(describe::job(lane));
        self.input(Event::RunJob { id }).map(|()| true)
    }

    /// Finishes the oldest job although it is stalled, and settles. Returns false if there is none.
    pub fn finish_stalled_job(&mut self) -> Outcome<bool> {
        let stalled = self.stalled.take();
        let found = self.finish_job()?;
        self.stalled = stalled;
        self.settle().map(|()| found)
    }

    /// Delivers a leader's messages and then its snapshot, and settles.
    pub fn receive(&mut self, snapshot: SentSnapshot) -> Outcome {
        self.together(snapshot.messages.iter().map(arrival).collect())?;
        self.receive_parts(snapshot)
    }

    /// Delivers a snapshot without the messages before it, and settles.
    pub fn receive_parts(&mut self, SentSnapshot { from, parts, .. }: SentSnapshot) -> Outcome {
        let part = |bytes| Event::Message { from, channel: Channel::Snapshot, bytes };
        self.together(parts.into_iter().map(part).collect())
    }

    /// Finishes jobs and delivers the followers' responses until there are none left.
    pub fn settle(&mut self) -> Outcome {
        for _ in 0..MAX_STEPS {
            if !self.finish_job()? {
                if self.responses.is_empty() {
                    return Ok(());
                }
                let response = self.responses.remove(0);
                self.calls.follow_up("a response of another member");
                self.run_round(arrival(&response))?;
            }
        }
        let seen = format!("it still has work after {MAX_STEPS} jobs and messages");
        broke("the store never comes to rest", "no time has passed since its last event", seen)
    }

    /// Gives the store these events before it runs a round, and then settles.
    pub fn together(&mut self, mut events: Vec<Event>) -> Outcome {
        let Some(last) = events.pop() else { return Ok(()) };
        for event in events {
            self.note(&event);
            self.exchange(event, None)?;
        }
        self.input(last)?;
        self.settle()
    }

    /// Gives the store these events in one round, without noting them in the call log. Returns
    /// whether each of them has synced a file.
    pub(super) fn round(&mut self, events: Vec<Event>) -> Outcome<Vec<bool>> {
        let count = events.len();
        let mut have_synced = Vec::new();
        for event in events {
            let before = self.syncs();
            if have_synced.len() + 1 < count {
                self.exchange(event, None)?;
            } else {
                self.run_round(event)?;
            }
            have_synced.push(self.syncs() > before);
        }
        Ok(have_synced)
    }

    /// Returns the number of syncs of all files in this life.
    pub fn syncs(&self) -> u64 {
        self.files.values().map(DiskImage::syncs).sum()
    }

    /// Takes the jobs that are not stalled, and the responses of the followers.
    pub(super) fn take_work(&mut self) -> (Vec<(u64, Lane)>, Vec<RaftMessage>) {
        let jobs = self.jobs.extract_if(.., |(_, lane)| Some(*lane) != self.stalled).collect();
        (jobs, std::mem::take(&mut self.responses))
    }

    /// Lets the time of a tick pass, and returns the tick's event.
    pub(super) fn next_tick(&mut self) -> Event {
        self.now += TICK;
        Event::Tick
    }

    /// Returns all peers of the store.
    pub(super) fn views(&self) -> &[RegionView] {
        &self.views
    }

    /// Delivers a message and settles. Afterwards, `sent` has only the store's reaction.
    pub fn deliver(&mut self, message: &RaftMessage) -> Outcome {
        self.sent.clear();
        self.input(arrival(message))?;
        self.settle()
    }

    /// Lets this many ticks pass. Afterwards, `sent` has only the messages of this time.
    pub fn tick(&mut self, ticks: u64) -> Outcome {
        self.sent.clear();
        for _ in 0..ticks {
            self.now += TICK;
            self.calls.follow_up("a tick");
            self.input(Event::Tick)?;
            self.settle()?;
        }
        Ok(())
    }

    /// Lets time pass until the store leads all its regions.
    pub fn lead(&mut self) -> Outcome {
        for _ in 0..3 * self.config.election_tick {
            self.tick(1)?;
            if self.views.iter().all(|view| view.role == Role::Leader) {
                return Ok(());
            }
        }
        broke(
            "a peer does not become leader",
            "three election timeouts have passed, and every vote request was granted",
            notation::view(self.views.iter().find(|view| view.role != Role::Leader)),
        )
    }

    /// Returns the message in which [`LEADER`] appends these commands and commits them.
    pub fn append(&self, commands: &[RaftCmdRequest]) -> RaftMessage {
        let view = self.view(PARENT).cloned().unwrap_or_default();
        let indexes = (1..).map(|offset| view.last.saturating_add(offset));
        let entries: Vec<_> =
            indexes.zip(commands).map(|(index, c)| script::entry(index, c)).collect();
        let rest = Message {
            index: view.last,
            log_term: view.entries.last().map_or(view.before, |entry| entry.term),
            commit: entries.last().map_or(0, |entry| entry.index),
            entries,
            ..Default::default()
        };
        script::raft(&script::parent(), LEADER, ME, MessageType::MsgAppend, rest)
    }

    /// Lets the store apply these commands in one round, as a follower.
    pub fn apply(&mut self, commands: &[RaftCmdRequest]) -> Outcome {
        self.deliver(&self.append(commands))
    }

    /// Returns the id of a new request with this command, and the event in which it arrives.
    pub fn request(&mut self, command: &RaftCmdRequest) -> (u64, Event) {
        self.requests += 1;
        let (id, bytes) = (self.requests, command.encode_to_vec().into());
        (id, Event::Request { id, method: "RaftCmd".into(), bytes, deadline: self.now + SECOND })
    }

    /// Returns true if a request has any answer.
    pub fn is_answered(&self, id: u64) -> bool {
        self.replies.contains_key(&id)
    }

    /// Returns the outcome of a request so far.
    pub fn outcome(&self, id: u64) -> CommandOutcome {
        let missing = || CommandOutcome::Other("missing".into());
        self.replies.get(&id).map_or_else(missing, CommandOutcome::of_reply)
    }

    /// Sends a command, settles, and returns the outcome.
    pub fn command(&mut self, command: &RaftCmdRequest) -> Outcome<CommandOutcome> {
        let (id, event) = self.request(command);
        self.input(event)?;
        self.settle()?;
        Ok(self.outcome(id))
    }

    /// Sends a command that must be executed.
    pub fn execute(&mut self, command: &RaftCmdRequest) -> Outcome<Box<RaftCmdResponse>> {
        match self.command(command)? {
            CommandOutcome::Done(response) => Ok(response),
            other => broke(
                "a valid command was not executed",
                "it went to the leader, with the current epoch, and all members have answered",
                format!("the answer was {other}"),
            ),
        }
    }

    /// Returns the store's peer of a region.
    pub fn view(&self, region: u64) -> Option<&RegionView> {
        self.views.iter().find(|view| view.region == region)
    }

    /// Describes the store's peer of a region, as a fact of a failure.
    pub fn shown(&self, region: u64) -> String {
        format!("the store has {}", notation::view(self.view(region)))
    }

    /// Checks the id of the store's peer of a region.
    pub fn expect_peer(&self, region: u64, id: Option<u64>, what: &str, fact: &str) -> Outcome {
        ensure(self.view(region).map(|view| view.peer) == id, what, fact, self.shown(region))
    }

    /// Checks the range of a region. The empty key means no bound.
    pub fn expect_range(&self, region: u64, keys: [&[u8]; 2], what: &str, fact: &str) -> Outcome {
        let [start, end] = keys.map(|key| if key.is_empty() { Vec::new() } else { boundary(key) });
        let fact = format!("{fact}; so r{region} is {}", notation::range(&start, &end));
        let seen = self.view(region).and_then(|view| view.range.clone());
        ensure(seen == Some((start.into(), end.into())), what, fact, self.shown(region))
    }

    /// Checks the members of a region, which the peer's consensus node must know, too.
    pub fn expect_members(&self, wanted: &Region, what: &str, fact: &str) -> Outcome {
        let seen = self.view(wanted.id).map_or("no peer".into(), notation::members);
        let (id, wanted) = (wanted.id, notation::peers(&wanted.peers));
        let fact = format!("{fact}; so the members of r{id} are {wanted}");
        ensure(seen == wanted, what, fact, format!("the store has {seen}"))
    }

    /// Returns true if `sent` has a Raft message of this type that is not a rejection.
    pub fn has_sent(&self, kind: MessageType) -> bool {
        let mut messages = self.sent.iter().filter_map(|sent| sent.message.as_ref());
        messages.any(|message| message.msg_type() == kind && !message.reject)
    }

    /// Returns a region's last heartbeat to the scheduler, or an empty one.
    pub fn last_report(&self, region: u64) -> RegionHeartbeatRequest {
        let mut beats = self.reports.iter().filter_map(|report| match report {
            ToScheduler::Region(bytes) => RegionHeartbeatRequest::decode(&bytes[..]).ok(),
            _ => None,
        });
        beats.rfind(|beat| beat.region.as_ref().is_some_and(|r| r.id == region)).unwrap_or_default()
    }
}

impl Followers {
    fn respond(self, sent: &RaftMessage) -> Option<RaftMessage> {
        let asked = sent.message.as_ref().filter(|_| self != Followers::Silent)?;
        let mut response =
            Message { from: asked.to, to: asked.from, term: asked.term, ..Default::default() };
        let kind = match asked.msg_type() {
            MessageType::MsgRequestVote => MessageType::MsgRequestVoteResponse,
            MessageType::MsgHeartbeat => MessageType::MsgHeartbeatResponse,
            MessageType::MsgAppend => {
                response.reject = self == Followers::Empty;
                let stored = asked.entries.last().filter(|_| !response.reject);
                response.index = stored.map_or(asked.index, |entry| entry.index);
                MessageType::MsgAppendResponse
            }
            _ => return None,
        };
        response.set_msg_type(kind);
        let (from_peer, to_peer) = (sent.to_peer, sent.from_peer);
        Some(RaftMessage { from_peer, to_peer, message: Some(response), ..sent.clone() })
    }
}
