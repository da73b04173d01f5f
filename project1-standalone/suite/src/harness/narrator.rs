//! Tells the story of a run of stage 1: the client's calls, the store's answers, and the disk.
//!
//! Its table has each key with the value of the last acknowledged write, beside the last read.

use std::collections::{BTreeMap, BTreeSet};

use sim::disk::DiskOp;
use sim::failure::show;
use sim::trace::{Party, Story};

use super::describe::{self, Request, Response};
use super::protocol::{Backend, Change, Effect, Input};
use super::world::cf_name;

const CLIENT: Party = Party::Caller("client");
pub(super) const STORE: Party = Party::Named("store");
const FILE: &str = "kv.redb";

const PAIRS: &str = "The pairs";
const EXPECTED: &str = "expected (acknowledged)";
const SYNC: &str = "a sync has followed";
const READ: &str = "last read";

/// The name of a column family, and a key as the test names it.
type Key = (String, Vec<u8>);

/// What the answer to the current input is about.
#[derive(Default)]
enum Asked {
    #[default]
    Nothing,
    Write(Vec<Change>),
    Reader,
    /// A read or a walk: the column family, the key of a read, and the reader.
    Read(&'static str, Vec<u8>, u32),
    Calls(Vec<(String, Request)>),
}

/// See the module.
#[derive(Default)]
pub(super) struct Narrator {
    /// True for a store without a disk. Its tests write raw pairs past the handlers.
    is_in_memory: bool,
    asked: Asked,
    /// True if the current input has synced the disk.
    has_synced: bool,
    /// The row of each key that was written.
    written: BTreeMap<Key, String>,
    /// The rows of the acknowledged writes that no sync has followed.
    unsynced: BTreeSet<String>,
}

impl Narrator {
    /// Tells an input, before the store gets it.
    pub fn input(&mut self, story: &mut Story, input: &Input) {
        self.has_synced = false;
        self.asked = match input {
            Input::Write(batch) => Asked::Write(batch.clone()),
            Input::OpenReader(_) => Asked::Reader,
            Input::Get { reader, cf, key } => Asked::Read(cf_name(*cf), key.clone(), *reader),
            Input::Walk { reader, cf, .. } => Asked::Read(cf_name(*cf), Vec::new(), *reader),
            Input::Calls { calls, .. } => {
                let decoded =
                    calls.iter().map(|(m, bytes)| (m.clone(), describe::request(m, bytes)));
                Asked::Calls(decoded.collect())
            }
            _ => Asked::Nothing,
        };
        match (input, &self.asked) {
            (Input::Open { backend, .. }, _) => {
                self.is_in_memory = *backend == Backend::Memory;
                // The sync of a start cannot save what an earlier life has lost.
                self.unsynced.clear();
                story.set_subject(STORE);
                story.note(STORE, &describe::input(input));
            }
            (Input::Fail(_), _) => story.fault(STORE, &describe::input(input)),
            (_, Asked::Nothing) => story.note(STORE, &describe::input(input)),
            (_, Asked::Calls(calls)) => {
                for (at, (_, request)) in calls.iter().enumerate() {
                    story.send(client(at, calls.len()), STORE, &request.text);
                }
            }
            _ => story.send(CLIENT, STORE, &describe::input(input)),
        }
    }

    /// Tells the effects of the last input.
    pub fn effects(&mut self, story: &mut Story, effects: &[Effect]) {
        let asked = std::mem::take(&mut self.asked);
        for effect in effects {
            match (effect, &asked) {
                (Effect::Disk(op), _) => self.disk(story, op),
                (Effect::Done(Err(e)) | Effect::Value(Err(e)) | Effect::Walked(Err(e)), _) => {
                    story.answer(STORE, CLIENT, Err(describe::error(e)));
                }
                (Effect::Done(Ok(())), Asked::Write(batch)) => {
                    story.send(STORE, CLIENT, "ok");
                    for change in batch {
                        self.change(story, change);
                    }
                }
                (Effect::Value(Ok(value)), Asked::Read(cf, key, reader)) => {
                    let value = value.as_ref().map(|value| &value[..]);
                    story.send(STORE, CLIENT, &describe::value(value));
                    self.engine_read(story, cf, (key, value), *reader);
                }
                (Effect::Walked(Ok(pairs)), Asked::Read(cf, _, reader)) => {
                    story.send(STORE, CLIENT, &describe::walk(pairs));
                    for (key, value) in pairs.iter().flatten() {
                        self.engine_read(story, cf, (key, Some(value)), *reader);
                    }
                }
                (Effect::Answer(at, answer), Asked::Calls(calls)) => {
                    let Some((method, request)) = calls.get(*at as usize) else { continue };
                    let to = client(*at as usize, calls.len());
                    match answer {
                        Ok(bytes) => {
                            self.response(story, to, request, describe::response(method, bytes));
                        }
                        Err(status) => {
                            let text = format!("gRPC status, {}", describe::error(status));
                            story.answer(STORE, to, Err(text));
                        }
                    }
                }
                (Effect::Stuck(calls), _) => story.note(STORE, &format!("{calls} calls never end")),
                _ => {}
            }
        }
    }

    fn disk(&mut self, story: &mut Story, op: &DiskOp) {
        story.disk(STORE, FILE, op);
        if *op == DiskOp::Sync {
            self.has_synced = true;
            for row in std::mem::take(&mut self.unsynced) {
                story.set(PAIRS, &row, &[(SYNC, "yes")]);
            }
        }
    }

    fn response(&mut self, story: &mut Story, to: Party, request: &Request, response: Response) {
        if response.is_error {
            return story.answer(STORE, to, Err(response.text));
        }
        story.send(STORE, to, &response.text);
        let cf = if request.cf.is_empty() { "default" } else { &request.cf };
        for key in &request.reads {
            self.read(story, cf, key, &describe::value(response.value.as_deref()));
        }
        for pair in &response.pairs {
            self.read(story, cf, &pair.key, &show(&pair.value));
        }
        for ((key, value), ttl) in request.writes.iter().filter(|_| !response.has_kept_value) {
            let ttl = if *ttl == 0 { String::new() } else { format!(" for {ttl} s") };
            self.acknowledge(
                story,
                (cf.into(), key.to_vec()),
                &(describe::value(value.as_deref()) + &ttl),
            );
        }
        if let Some((start, end)) = &request.deletes {
            self.delete(story, cf, |key| key >= start && (end.is_empty() || key < end));
        }
    }

    fn change(&mut self, story: &mut Story, change: &Change) {
        match change {
            Change::Put(cf, key, value) => {
                let (key, value) = self.as_named(key, Some(value));
                self.acknowledge(story, (cf_name(*cf).into(), key.to_vec()), &value);
            }
            Change::Delete(cf, key) => {
                let (key, value) = self.as_named(key, None);
                self.acknowledge(story, (cf_name(*cf).into(), key.to_vec()), &value);
            }
            Change::DeleteRange(cf, start, end) => {
                self.delete(story, cf_name(*cf), |key| (&start[..]..&end[..]).contains(&key));
            }
        }
    }

    /// Returns the key and the value of an engine's pair as the test names them. A raw pair loses
    /// its prefix, and shows its time of expiry.
    fn as_named<'k>(&self, key: &'k [u8], value: Option<&[u8]>) -> (&'k [u8], String) {
        let Some(raw) = key.strip_prefix(b"r").filter(|_| self.is_in_memory) else {
            return (key, describe::value(value));
        };
        let text = match value.and_then(<[u8]>::split_last_chunk) {
            Some((value, [0, 0, 0, 0, 0, 0, 0, 0])) => show(value),
            Some((value, end)) => {
                format!("{} until second {}", show(value), u64::from_be_bytes(*end))
            }
            None => describe::value(value),
        };
        (raw, text)
    }

    fn delete(&mut self, story: &mut Story, cf: &str, covers: impl Fn(&[u8]) -> bool) {
        let keys = self.written.keys().filter(|(of, key)| of == cf && covers(key));
        for key in keys.cloned().collect::<Vec<_>>() {
            self.acknowledge(story, key, "absent");
        }
    }

    fn acknowledge(&mut self, story: &mut Story, key: Key, value: &str) {
        let row = describe::place(&key.0, &key.1);
        story.set(PAIRS, &row, &[(EXPECTED, value), (READ, "")]);
        if !self.is_in_memory {
            story.set(PAIRS, &row, &[(SYNC, if self.has_synced { "yes" } else { "NO" })]);
        }
        if !self.has_synced && !self.is_in_memory {
            story.unsynced_commit(FILE);
            self.unsynced.insert(row.clone());
        }
        self.written.insert(key, row);
    }

    fn engine_read(&self, story: &mut Story, cf: &str, pair: (&[u8], Option<&[u8]>), reader: u32) {
        let (key, value) = self.as_named(pair.0, pair.1);
        self.read(story, cf, key, &(value + &describe::reader(reader)));
    }

    fn read(&self, story: &mut Story, cf: &str, key: &[u8], value: &str) {
        let row = describe::place(cf, key);
        if !self.written.contains_key(&(cf.into(), key.to_vec())) {
            story.set(PAIRS, &row, &[(EXPECTED, "absent")]);
        }
        story.set(PAIRS, &row, &[(READ, value)]);
    }
}

/// Returns the lane of a call. Calls that are made together come from different clients.
fn client(at: usize, calls: usize) -> Party {
    if calls == 1 { CLIENT } else { Party::Client(at as u64 + 1) }
}
