//! Tells the story of a [`Bench`](super::bench::Bench): the messages of its store, its jobs, its
//! disk, and the changes of its peers.

use std::collections::BTreeMap;

use prost::Message as _;
use proto::raft_cmdpb::RaftCmdRequest;
use proto::raft_serverpb::{RaftMessage, SnapshotChunk};
use sim::cluster::protocol::{Channel, Effect, Event, Lane, NodeId, RegionView};
use sim::notation::count;
use sim::trace::{self, Change, Party, Story};

use super::describe;
use super::test_cluster::CommandOutcome;
use crate::notation;

const CLIENT: Party = Party::Caller("client");
const SCHEDULER: Party = Party::Named("scheduler");

const PEERS: &str = "The peers, as last reported";
const JOBS: &str = "Jobs that have not run";

/// See the module.
pub(super) struct Narrator {
    id: NodeId,
    store: Party,
    views: BTreeMap<u64, RegionView>,
    jobs: BTreeMap<u64, Lane>,
    /// The region of each request.
    requests: BTreeMap<u64, u64>,
}

impl Narrator {
    pub fn new(id: NodeId) -> Self {
        let (views, jobs, requests) = Default::default();
        Narrator { id, store: Party::Store(id), views, jobs, requests }
    }

    pub fn power_cut(&mut self, story: &mut Story) {
        story.power_cut(self.store, "loses all unsynced writes");
        self.jobs.clear();
        story.clear(JOBS);
    }

    /// Tells an event, before the store gets it.
    pub fn event(&mut self, story: &mut Story, event: &Event) {
        match event {
            Event::Open(open) => {
                story.set_subject(self.store);
                let disk = if open.files.is_empty() { "an empty disk" } else { "its synced files" };
                story.note(self.store, &format!("starts on {disk}"));
            }
            Event::Tick => story.note(self.store, "a tick"),
            Event::Message { channel: Channel::Scheduler, bytes, .. } => {
                tell(story, SCHEDULER, self.store, describe::from_scheduler(bytes));
            }
            Event::Message { from, channel, bytes } => {
                tell(story, Party::Store(*from), self.store, message(*channel, bytes));
            }
            Event::Request { id, bytes, .. } => {
                let command = RaftCmdRequest::decode(&bytes[..]).unwrap_or_default();
                let region = command.header.unwrap_or_default().region_id;
                self.requests.insert(*id, region);
                let text = format!("request {id} for {}", describe::command(&command));
                tell(story, CLIENT, self.store, Some((region, text)));
            }
            Event::RunJob { id } => {
                let Some(lane) = self.jobs.remove(id) else { return };
                story.note(self.store, describe::job(lane));
                if lane == Lane::Apply {
                    story.unsynced_commit("kv.redb");
                }
                self.count_jobs(story, lane);
            }
            Event::Unreachable { to, .. } => {
                story.note(self.store, &format!("s{to} is unreachable"));
            }
            Event::FailDisk { file, .. } => story.fault(Party::Disk, &format!("{file} will fail")),
            Event::Look => {}
        }
    }

    /// Tells an effect of the last event.
    pub fn effect(&mut self, story: &mut Story, effect: &Effect) {
        match effect {
            Effect::Disk { file, op } => story.disk(self.store, file, op),
            Effect::Remove { file } => {
                story.send(self.store, Party::Disk, &format!("removes {file}"));
            }
            Effect::Send { channel: Channel::Scheduler, bytes, .. } => {
                tell(story, self.store, SCHEDULER, describe::to_scheduler(bytes));
            }
            Effect::Send { to, channel, bytes } => {
                tell(story, self.store, Party::Store(*to), message(*channel, bytes));
            }
            Effect::Reply { id, result } => {
                let outcome = CommandOutcome::of_reply(result);
                let text = format!("request {id} gets {outcome}");
                let answer = match outcome {
                    CommandOutcome::Done(_) => Ok(text),
                    CommandOutcome::Region(error) => {
                        Err(format!("request {id} gets {}", notation::region_error(&error)))
                    }
                    _ => Err(text),
                };
                story.answer(self.store, CLIENT, answer);
                story.in_region(self.requests.get(id).copied().unwrap_or(0));
            }
            Effect::Job { id, lane } => {
                self.jobs.insert(*id, *lane);
                self.count_jobs(story, *lane);
            }
            Effect::Inspected(shown) => self.peers(story, &shown.regions),
            Effect::Stopped { why } => story.fault(self.store, &format!("stops: {why}")),
        }
    }

    fn count_jobs(&self, story: &mut Story, lane: Lane) {
        match self.jobs.values().filter(|of| **of == lane).count() {
            0 => story.remove(JOBS, &lane.to_string()),
            jobs => story.set(JOBS, &lane.to_string(), &[("waiting", &count(jobs, "job"))]),
        }
    }

    fn peers(&mut self, story: &mut Story, views: &[RegionView]) {
        let mut before = std::mem::take(&mut self.views);
        for view in views {
            self.peer(story, before.remove(&view.region).as_ref(), view);
            self.views.insert(view.region, view.clone());
        }
        for region in before.into_keys() {
            story.event(self.store, trace::Event::Gone { n: self.id, region });
            story.remove(PEERS, &self.row(region));
        }
    }

    fn peer(&self, story: &mut Story, before: Option<&RegionView>, view: &RegionView) {
        if before.is_none_or(|before| shape(before) != shape(view)) {
            story.note(self.store, &format!("has {}", describe::peer(view)));
            story.in_region(view.region);
            let range = view.range.as_ref();
            let range = range.map_or("no data".into(), |(start, end)| notation::range(start, end));
            story.set(
                PEERS,
                &self.row(view.region),
                &[
                    ("peer", &view.peer.to_string()),
                    ("range", &range),
                    ("conf_ver", &view.epoch.0.to_string()),
                    ("version", &view.epoch.1.to_string()),
                    ("members", &notation::members(view)),
                ],
            );
        }
        if before.is_none_or(|before| progress(before) != progress(view)) {
            let old = before.map_or(&[][..], |before| &before.entries);
            let kept = view.entries.iter().take_while(|entry| old.contains(entry)).count();
            let change = Change {
                view: RegionView { entries: view.entries[kept..].to_vec(), ..view.clone() },
                kept: view.entries[..kept].last().map_or(view.truncated.0, |entry| entry.index),
            };
            story.event(self.store, trace::Event::of_state(self.id, &change));
        }
    }

    fn row(&self, region: u64) -> String {
        format!("r{region} on {}", self.store)
    }
}

/// Returns the parts of a view that a split, a snapshot or a change of members alters.
fn shape(view: &RegionView) -> impl PartialEq {
    (view.peer, &view.range, view.epoch, &view.voters, &view.learners)
}

/// Returns the parts of a view that Raft alters.
fn progress(view: &RegionView) -> impl PartialEq {
    let indexes = [view.commit, view.applied, view.persisted, view.truncated.0];
    (view.role, view.term, view.vote, indexes, &view.entries)
}

/// Returns the region and the text of a message between stores.
fn message(channel: Channel, bytes: &[u8]) -> Option<(u64, String)> {
    if channel != Channel::Snapshot {
        let envelope = RaftMessage::decode(bytes).ok()?;
        return Some((envelope.region_id, describe::between_stores(&envelope)));
    }
    let chunk = SnapshotChunk::decode(bytes).ok()?;
    let envelope = chunk.message.unwrap_or_default();
    let text =
        format!("{}, a part of {} bytes", describe::between_stores(&envelope), chunk.data.len());
    Some((envelope.region_id, text))
}

fn tell(story: &mut Story, from: Party, to: Party, message: Option<(u64, String)>) {
    let (region, text) = message.unwrap_or_else(|| (0, "a message that does not decode".into()));
    story.send(from, to, &text);
    story.in_region(region);
}
