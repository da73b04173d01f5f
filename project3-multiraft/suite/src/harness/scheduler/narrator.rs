//! Tells the story of a scheduler: heartbeats, requests, answers, orders and saves.
//!
//! Its tables have the accepted reports, not the scheduler's own map. So they show what the
//! scheduler should know.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use proto::metapb::Region;
use proto::pdpb::{self, RegionHeartbeatRequest, RegionHeartbeatResponse};
use sim::notation::list;
use sim::trace::{Party, Story};

use super::describe;
use super::protocol::{Effect, HISTORY, Input, PLACES, PLAN, PUT_REGION};
use crate::harness::notation::{self, read};

pub(super) const SCHEDULER: Party = Party::Named("scheduler");
const CLIENT: Party = Party::Caller("client");
const TEST: Party = Party::Caller("test");

const FILE: &str = "saved pairs";
const REGIONS: &str = "The regions on each store, as reported";
const STORES: &str = "The stores, as reported";
const ORDERS: &str = "The last order for each region";

/// A call that waits for its answer.
struct Call {
    from: Party,
    method: String,
    request: Vec<u8>,
}

/// See the module.
#[derive(Default)]
pub(super) struct Narrator {
    /// The calls of the last input without an answer. The scheduler handles them in this order, and
    /// only the first one is told yet.
    calls: VecDeque<Call>,
    uptime: u64,
    /// The last accepted report of each region.
    regions: BTreeMap<u64, RegionHeartbeatRequest>,
    /// The stores that have a column in [`REGIONS`].
    stores: BTreeSet<u64>,
}

impl Narrator {
    /// Tells an input, before the scheduler gets it.
    pub fn input(&mut self, story: &mut Story, input: &Input) {
        match input {
            Input::Open { saved, .. } => {
                *self = Narrator::default();
                story.set_subject(SCHEDULER);
                story.note(SCHEDULER, &describe::input(input));
                story.clear(REGIONS);
                story.clear(STORES);
                for (_, region) in saved.iter().filter(|(key, _)| key.starts_with(b"region/")) {
                    self.report(story, unheard(Some(read(region))));
                }
            }
            Input::Calls(calls, now) => {
                self.uptime = now.uptime;
                let call = |(method, request): &(String, serde_bytes::ByteBuf)| Call {
                    from: caller(method, request),
                    method: method.clone(),
                    request: request.to_vec(),
                };
                self.calls = calls.iter().map(call).collect();
                self.next_call(story);
            }
            Input::Tick(_) => story.note(SCHEDULER, &describe::input(input)),
            Input::Admin(region, ..) => {
                story.send(CLIENT, SCHEDULER, &describe::input(input));
                story.in_region(*region);
            }
            Input::RemoveStore(..) => story.send(CLIENT, SCHEDULER, &describe::input(input)),
            Input::Look(..) | Input::Advance { .. } => {
                story.send(TEST, SCHEDULER, &describe::input(input));
            }
        }
    }

    fn next_call(&self, story: &mut Story) {
        let Some(Call { from, method, request }) = self.calls.front() else { return };
        story.send(*from, SCHEDULER, &describe::call(method, request));
        if method == "RegionHeartbeat" {
            let beat: RegionHeartbeatRequest = read(request);
            story.in_region(beat.region.unwrap_or_default().id);
        }
    }

    /// Tells an effect of the last input.
    pub fn effect(&mut self, story: &mut Story, effect: &Effect) {
        let order = |bytes: &[u8]| notation::order(&read(bytes));
        match effect {
            Effect::Save { writes, sync } => {
                let pairs = list(writes, ", ", |(key, value)| {
                    describe::saved(key, value.as_ref().map(|value| &value[..]))
                });
                story.write(SCHEDULER, FILE, &format!("saves {pairs}"));
                if *sync {
                    story.sync(SCHEDULER, FILE);
                }
            }
            Effect::Order(bytes) => {
                let sent: RegionHeartbeatResponse = read(bytes);
                let to = Party::Store(sent.target_peer.unwrap_or_default().store_id);
                story.send(SCHEDULER, to, &format!("ORDER {}", order(bytes)));
                story.in_region(sent.region_id);
                if let Some((region, what)) = order(bytes).split_once(": ") {
                    story.set(ORDERS, region, &[("order", what), ("sent to", &to.to_string())]);
                }
            }
            Effect::Answer(answer) => {
                let Some(call) = self.calls.pop_front() else { return };
                match answer {
                    Ok(bytes) => self.answer(story, &call, describe::answer(&call.method, bytes)),
                    Err(status) => self.answer(story, &call, Err(format!("refused with {status}"))),
                }
                self.next_call(story);
            }
            Effect::Planned(Ok(())) => story.send(SCHEDULER, CLIENT, "accepted"),
            Effect::Planned(Err(why)) => {
                story.answer(SCHEDULER, CLIENT, Err(format!("refused: {why}")));
            }
            Effect::Looked(true, _) => story.send(SCHEDULER, TEST, "done"),
            Effect::Looked(false, bytes) if bytes.is_empty() => {
                story.send(SCHEDULER, TEST, "not done, and it has an obstacle");
            }
            Effect::Looked(false, bytes) => {
                story.send(SCHEDULER, TEST, &format!("not done; its order is {}", order(bytes)));
            }
            Effect::Advanced(done, next) => {
                let next = match next {
                    Ok(bytes) => format!("the order is {}", order(bytes)),
                    Err(status) => format!("it ends with {}", describe::status(*status)),
                };
                story.send(SCHEDULER, TEST, &format!("{done} done; {next}"));
            }
        }
    }

    fn answer(&mut self, story: &mut Story, call: &Call, answer: Result<String, String>) {
        let is_accepted = answer.is_ok();
        story.answer(SCHEDULER, call.from, answer);
        if !is_accepted {
            return;
        }
        match call.method.as_str() {
            "RegionHeartbeat" | PUT_REGION => self.report(story, read(&call.request)),
            "Bootstrap" => {
                self.report(story, unheard(read::<pdpb::BootstrapRequest>(&call.request).region));
            }
            "ReportBatchSplit" => {
                for region in read::<pdpb::ReportBatchSplitRequest>(&call.request).regions {
                    self.report(story, unheard(Some(region)));
                }
            }
            _ => {}
        }
        if let ("Bootstrap" | "PutStore" | "StoreHeartbeat", Party::Store(id)) =
            (&*call.method, call.from)
        {
            let heard = format!("{} ms", self.uptime);
            let message = describe::call(&call.method, &call.request);
            let message = if call.method == "StoreHeartbeat" { &message } else { &call.method };
            story.set(STORES, &format!("s{id}"), &[("last heard", &heard), ("with", message)]);
            self.add_columns(story, [id]);
        }
    }

    /// Enters a report, which replaces the regions that it overlaps.
    fn report(&mut self, story: &mut Story, beat: RegionHeartbeatRequest) {
        let Some(region) = &beat.region else { return };
        // One test has 10,000 regions, and most of its reports repeat the last one.
        let last = self.regions.get(&region.id);
        if last == Some(&beat) {
            return;
        }
        let has_range =
            |old: &Region| old.start_key == region.start_key && old.end_key == region.end_key;
        if !last.and_then(|last| last.region.as_ref()).is_some_and(has_range) {
            self.remove_overlapped(story, region);
        }
        self.add_columns(story, region.peers.iter().map(|peer| peer.store_id));
        self.draw(story, &beat);
        self.regions.insert(region.id, beat);
    }

    fn remove_overlapped(&mut self, story: &mut Story, region: &Region) {
        let is_before = |a: &Region, b: &Region| !a.end_key.is_empty() && a.end_key <= b.start_key;
        self.regions.retain(|id, old| {
            let stays = old.region.as_ref().is_some_and(|old| {
                old.id == region.id || is_before(old, region) || is_before(region, old)
            });
            if !stays {
                story.remove(REGIONS, &format!("r{id}"));
            }
            stays
        });
    }

    fn add_columns(&mut self, story: &mut Story, stores: impl IntoIterator<Item = u64>) {
        let known = self.stores.len();
        self.stores.extend(stores);
        if self.stores.len() > known {
            self.regions.values().for_each(|beat| self.draw(story, beat));
        }
    }

    fn draw(&self, story: &mut Story, beat: &RegionHeartbeatRequest) {
        let Some(region) = &beat.region else { return };
        let (row, epoch) = (format!("r{}", region.id), region.region_epoch.unwrap_or_default());
        story.set(
            REGIONS,
            &row,
            &[
                ("size", &beat.approximate_size.to_string()),
                ("range", &notation::range(&region.start_key, &region.end_key)),
                ("conf_ver", &epoch.conf_ver.to_string()),
                ("version", &epoch.version.to_string()),
            ],
        );
        let mut cells = Vec::new();
        for store in &self.stores {
            let peer = region.peers.iter().find(|peer| peer.store_id == *store);
            let cell = match peer.map(|peer| notation::marks(beat, peer)) {
                None => String::new(),
                Some(marks) if marks.is_empty() => "voter".into(),
                Some(marks) => marks.join(", "),
            };
            cells.push((format!("s{store}"), cell));
        }
        let cells: Vec<_> = cells.iter().map(|(column, text)| (&**column, &**text)).collect();
        story.set(REGIONS, &row, &cells);
    }
}

/// Returns the report of a region whose leader the scheduler has not heard.
fn unheard(region: Option<Region>) -> RegionHeartbeatRequest {
    RegionHeartbeatRequest { region, ..Default::default() }
}

/// Returns the lane from which a call comes.
fn caller(method: &str, request: &[u8]) -> Party {
    let store = match method {
        "RegionHeartbeat" => {
            read::<RegionHeartbeatRequest>(request).leader.map(|peer| peer.store_id)
        }
        "StoreHeartbeat" => read::<pdpb::StoreHeartbeatRequest>(request).stats.map(|s| s.store_id),
        "PutStore" => read::<pdpb::PutStoreRequest>(request).store.map(|store| store.id),
        "Bootstrap" => read::<pdpb::BootstrapRequest>(request).store.map(|store| store.id),
        PUT_REGION | PLAN | PLACES | HISTORY => return TEST,
        _ => None,
    };
    store.map_or(CLIENT, Party::Store)
}
