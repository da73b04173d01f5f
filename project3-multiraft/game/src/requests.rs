//! The client's moves: `put`, `get`, `load`, `check` and `ask`.
//!
//! The first four are made of [`Game::request`], which tries again as a real client does. It never
//! repeats a write that may have happened, because that write could then happen twice. `ask` makes
//! a single attempt, with a header that the player has chosen.

use std::mem;

use multiraft_harness::store::pd::boundary;
use proto::metapb::{Peer, Region, RegionEpoch};
use sim::cluster::protocol::{Micros, NodeId, RegionView};
use sim::cluster::setup::{MS, SECOND};
use sim::failure::Outcome;
use sim::history::{Op, OpResult};
use sim::world::CallEnd;
use story::list;

use crate::actions::Said;
use crate::board;
use crate::client::{Answer, Route};
use crate::game::{Game, PATIENCE, TICK};
use crate::picture::{Attempt, Epoch, Fate, Request};
use crate::regions::Span;
use crate::words::{LOADED_VALUE, load_key};

/// The world's id for the game's only client.
const CLIENT: u64 = 1;
/// The bytes of a value, with its padding. So a region splits after a known number of keys.
const VALUE_BYTES: usize = 40;
/// The number of attempts without a pause. They are enough to correct an old map.
const QUICK_ATTEMPTS: usize = 3;
/// The pause after a `put`. An acknowledged write is in the logs, but may be in no engine yet.
const TIME_TO_APPLY: Micros = 40 * MS;

/// The course of a request. Its result is in [`Game::answer`].
#[derive(Default)]
struct Course {
    /// The sentence about the first attempt that has failed.
    obstacle: Option<String>,
    /// The store that has given a result.
    served_by: Option<NodeId>,
    /// The first attempt that has failed, and the one with a result.
    attempts: Vec<Attempt>,
    /// The region that has the key, if the store has served it through another one.
    bypassed: Option<u64>,
}

impl Course {
    /// Returns the end of the sentence about a store that has served a key of another region.
    fn detour(&self, key: &str) -> Option<String> {
        let owner = self.bypassed?;
        let used = self.attempts.last()?.region;
        Some(format!("through r{used}, although {key} now belongs to r{owner}"))
    }
}

impl Game<'_, '_> {
    pub fn put(&mut self, key: &str, value: &str) -> Said {
        let course = self.drawn_request(key, Some(value))?;
        self.world.run_for(TIME_TO_APPLY)?;
        let success = match course.detour(key) {
            Some(detour) => format!("writes {key} = {value} {detour}"),
            None => format!("acknowledges {key} = {value}"),
        };
        Ok(self.tell(course, &success))
    }

    pub fn get(&mut self, key: &str) -> Said {
        let course = self.drawn_request(key, None)?;
        let success = match course.detour(key) {
            Some(detour) => format!("reads {} for {key} {detour}", self.answer),
            None => format!("answers that {key} has {}", self.answer),
        };
        Ok(self.tell(course, &success))
    }

    /// Makes a request, and keeps it for the board.
    fn drawn_request(&mut self, key: &str, value: Option<&str>) -> Outcome<Course> {
        let earlier_map = board::client_map(self);
        let course = self.request(key, value)?;
        self.request = Some(Request {
            key: key.into(),
            value: value.map(String::from),
            answer: self.answer.to_string(),
            is_harmful: false,
            attempts: course.attempts.clone(),
            earlier_map,
        });
        Ok(course)
    }

    /// Tells the first obstacle and the end of a request. `success` is what a store does at best.
    fn tell(&self, course: Course, success: &str) -> Vec<String> {
        let end = match course.served_by {
            Some(store) if course.obstacle.is_some() => {
                format!("Ann corrects her map, and s{store} {success}.")
            }
            Some(store) => format!("s{store} {success}."),
            None if self.answer == Answer::Unknown => {
                "Ann cannot know whether the write has happened.".into()
            }
            None => format!("Ann gives up after {} seconds.", PATIENCE / SECOND),
        };
        course.obstacle.into_iter().chain([end]).collect()
    }

    /// Writes `count` keys that the client has not written yet.
    pub fn load(&mut self, count: usize) -> Said {
        let new_keys = (0..).map(load_key).filter(|key| !self.written.contains_key(key));
        let keys: Vec<String> = new_keys.take(count).collect();
        for (done, key) in keys.iter().enumerate() {
            let course = self.request(key, Some(LOADED_VALUE))?;
            if course.served_by.is_none() {
                let stop = format!("Ann stops after {done} of {count} writes.");
                return Ok(vec![match course.obstacle {
                    Some(obstacle) => format!("{stop} {obstacle}"),
                    None => stop,
                }]);
            }
        }
        // A leader checks the size of its region at a tick.
        self.pass(4 * TICK)?;
        let total = self.written.len();
        Ok(vec![format!("Ann writes {count} new keys, and has {total} in all.")])
    }

    /// Reads back every key that was acknowledged.
    pub fn check(&mut self) -> Said {
        let written = self.written.clone();
        let total = written.len();
        let mut changed = Vec::new();
        for (done, (key, value)) in written.into_iter().enumerate() {
            let course = self.request(&key, None)?;
            if course.served_by.is_none() {
                return Ok(vec![format!(
                    "Ann reads {done} of {total} keys, and gets no answer for {key}."
                )]);
            }
            if self.answer != Answer::Value(value) {
                changed.push(key);
            }
        }

        if changed.is_empty() {
            self.answer = Answer::Acknowledged;
            return Ok(vec![format!(
                "Ann reads back all {total} keys, each with its acknowledged value."
            )]);
        }
        // This need not be a harm: a later write with an unknown outcome may have happened.
        self.answer = Answer::Unknown;
        Ok(vec![format!(
            "Ann reads back all keys, and does not get the last acknowledged value of {}.",
            list(changed)
        )])
    }

    /// Sends one read, as a client would whose map has only this region with this epoch.
    pub fn ask(&mut self, store: NodeId, view: &RegionView, epoch: Epoch) -> Said {
        // Without a peer, the request would name one with the store's id, and most have another.
        let member = view.voters.iter().chain(&view.learners).find(|member| member.store == store);
        let peer =
            member.map(|member| Peer { id: member.peer, store_id: store, ..Peer::default() });
        let region = Region {
            id: view.region,
            peers: peer.into_iter().collect(),
            region_epoch: Some(RegionEpoch { conf_ver: epoch.conf_ver, version: epoch.version }),
            ..Region::default()
        };
        let pretended_map = vec![Route { region, store }];
        let own_map = mem::replace(&mut self.hub.borrow_mut().client.map, pretended_map);

        let key = boundary(Span::of(view).start.as_bytes());
        let end = self.world.call(CLIENT, Op::Get(key.clone()), store)?;

        let client = &mut self.hub.borrow_mut().client;
        let said = if end.result().is_some() {
            self.answer = Answer::Served;
            self.has_answered = true;
            format!("s{store} serves the read for r{}.", view.region)
        } else {
            self.answer = client.refusal();
            client.correct(&key, store, &end)
        };
        client.map = own_map;
        Ok(vec![said])
    }

    /// Writes the `value`, or reads if there is none, and sets [`Game::answer`]. It tries until it
    /// has a result, a write's outcome is unknown, or the client's patience ends.
    fn request(&mut self, key: &str, value: Option<&str>) -> Outcome<Course> {
        let encoded = boundary(key.as_bytes());
        let op = match value {
            Some(value) => Op::Put(encoded.clone(), format!("{value:VALUE_BYTES$}").into()),
            None => Op::Get(encoded.clone()),
        };
        let deadline = self.world.now() + PATIENCE;
        let mut course = Course::default();
        let mut attempts = 0;
        self.answer = Answer::Refused;

        while self.world.now() < deadline {
            attempts += 1;
            if attempts > QUICK_ATTEMPTS {
                self.pass(2 * TICK)?;
            }
            let Some(store) = self.hub.borrow_mut().route(&encoded) else { continue };
            let region =
                self.hub.borrow().client.known(&encoded).map_or(0, |route| route.region.id);
            let owner = self.other_owner(region, key);
            let end = self.world.call(CLIENT, op.clone(), store)?;
            if let Some(result) = end.result() {
                self.answer = answer_of(result);
                if let Some(value) = value {
                    self.written.insert(key.into(), value.into());
                }
                if value.is_some() && owner.is_some() {
                    self.strays.insert(key.into());
                }
                let fate = if owner.is_some() { Fate::Misplaced } else { Fate::Served };
                course.attempts.push(Attempt { store, region, fate });
                course.bypassed = owner;
                course.served_by = Some(store);
                self.has_answered = true;
                break;
            }

            let obstacle = self.hub.borrow_mut().client.correct(&encoded, store, &end);
            if course.obstacle.is_none() {
                course.obstacle = Some(obstacle);
                course.attempts.push(Attempt { store, region, fate: fate_of_failure(&end) });
            }
            let may_have_written = value.is_some() && !end.never_happened();
            if may_have_written {
                self.answer = Answer::Unknown;
                break;
            }
        }
        Ok(course)
    }

    /// Returns the region that has a key, if the named region has given that key away.
    fn other_owner(&self, named: u64, key: &str) -> Option<u64> {
        let stores = self.stores.borrow();
        let view = stores.regions().into_iter().find(|view| view.region == named)?;
        if Span::of(view).contains(key) {
            return None;
        }
        Some(stores.region_with(key)?.region)
    }
}

fn fate_of_failure(end: &CallEnd) -> Fate {
    if *end != CallEnd::Unsent && end.never_happened() { Fate::Refused } else { Fate::Unanswered }
}

fn answer_of(result: &OpResult) -> Answer {
    match result {
        OpResult::Value(Some(padded)) => {
            Answer::Value(String::from_utf8_lossy(padded).trim_end().into())
        }
        OpResult::Value(None) => Answer::Nothing,
        _ => Answer::Acknowledged,
    }
}
