//! Tells the story of a part test. The test plays the store around the parts, the clients and the
//! other members.

use std::collections::BTreeMap;

use prost::Message as _;
use proto::raft_cmdpb::AdminRequest;
use proto::raft_serverpb::RaftMessage;
use sim::failure::show;
use sim::notation::{count, list};
use sim::trace::{Party, Story};

use super::describe::{self, apply_state, entries, raft_state};
use super::protocol::{ClientAnswer, Effect, Entry, File, Input, Op, Outcome, Refused, Round};
use crate::call_log;

/// The parts under test. They belong to peer 1.
pub(crate) const PARTS: Party = Party::Node(1);
pub(crate) const STORE: Party = Party::Caller("store");
pub(crate) const CLIENT: Party = Party::Caller("client");

const PEER: &str = "The peer, as last reported";
const FILES: &str = "The files, as last read";

/// See the module.
#[derive(Default)]
pub(super) struct Narrator {
    /// The terms of the entries that the peer has handed out for writing, by index.
    appended: BTreeMap<u64, u64>,
    /// True if the last input has asked for a Ready.
    wants_ready: bool,
}

impl Narrator {
    /// Tells an input, before the parts get it.
    pub fn input(&mut self, story: &mut Story, input: &Input) {
        self.wants_ready = matches!(input, Input::Ready | Input::ReadyAndMore);
        let call = describe::call(input);
        match input {
            Input::Open { .. } => {
                story.set_subject(PARTS);
                story.note(PARTS, &call);
                story.clear(FILES);
            }
            Input::Step(bytes) => arrive(story, bytes),
            Input::Propose { .. } | Input::Read { .. } => story.send(CLIENT, PARTS, &call),
            Input::Commit { sync, .. } => {
                story.send(STORE, PARTS, &format!("{call}, sync={sync}"));
                story.unsynced_commit("raft.redb");
            }
            Input::Append { commit: true, .. } => {
                story.send(STORE, PARTS, &format!("{call}, and the log is written"));
            }
            _ => story.send(STORE, PARTS, &call),
        }
        if matches!(input, Input::Open { .. } | Input::OpenStorage) {
            self.appended.clear();
            story.clear(PEER);
        }
    }

    /// Tells an effect of the last input.
    pub fn effect(&mut self, story: &mut Story, effect: &Effect) {
        let answer = match effect {
            Effect::Disk(File::Kv, op) => return story.disk(PARTS, "kv.redb", op),
            Effect::Disk(File::Log, op) => return story.disk(PARTS, "raft.redb", op),
            Effect::Round(round) => return self.round(story, round),
            Effect::Done(Ok(())) | Effect::Taken(Ok(())) => return,
            Effect::Taken(Err(refused)) => {
                return story.answer(PARTS, CLIENT, Err(refusal(refused)));
            }
            Effect::Done(Err(error)) => Err(error),
            Effect::Entries(found) => found.as_ref().map(|found| entries(found)),
            Effect::State(state) => {
                state.as_ref().map(|state| state.as_ref().map_or("no state".into(), raft_state))
            }
            Effect::Opened(opened) => opened.as_ref().map(|opened| {
                format!("{}; first={} last={}", describe::opened(opened), opened.first, opened.last)
            }),
            Effect::Term(term) => term.as_ref().map(|term| format!("term {term}")),
            Effect::Outcome(outcome) => outcome.as_ref().map(applied),
            Effect::Value(value) => Ok(value.as_ref().map_or("absent".into(), |value| show(value))),
            Effect::Cut(None) => Ok("no command".into()),
            Effect::Cut(Some((_, command))) => {
                Ok(call_log::admin(&AdminRequest::decode(&command[..]).unwrap_or_default()))
            }
            Effect::Built(label) => label.as_ref().map(|label| describe::snapshot(label)),
            Effect::Parts(parts) => parts.as_ref().map(|parts| {
                let sizes = list(parts, " + ", |part| part.len().to_string());
                format!("{} of {sizes} bytes", count(parts.len(), "part"))
            }),
            Effect::Dump(dump) => Ok(format!("{dump:?}")),
        };
        story.answer(PARTS, STORE, answer.map_err(|error| format!("error: {error}")));
        note_files(story, effect);
    }

    fn round(&mut self, story: &mut Story, round: &Round) {
        for bytes in &round.sent {
            let message = RaftMessage::decode(&bytes[..]).unwrap_or_default().message;
            let message = message.unwrap_or_default();
            story.send(PARTS, Party::Node(message.to), &call_log::content(&message));
        }
        if !round.ops.is_empty() || round.ready.is_some() {
            let ops =
                if round.ops.is_empty() { "nothing".into() } else { describe::ops(&round.ops) };
            let ready = round.ready.map_or("no Ready".into(), |number| format!("Ready {number}"));
            story.send(PARTS, STORE, &format!("to write: {ops}; sync={}, {ready}", round.sync));
        }
        if !round.apply.is_empty() {
            story.send(PARTS, STORE, &format!("to apply: {}", entries(&round.apply)));
        }
        if self.wants_ready && !round.more {
            story.send(PARTS, STORE, "no Ready");
        }
        for (number, answer) in &round.told {
            let answer = match answer {
                ClientAnswer::Written => Ok(format!("write {number} is applied")),
                ClientAnswer::Granted(region, term) => {
                    Ok(format!("read {number} is granted in r{region}, term {term}"))
                }
                ClientAnswer::Refused(refused) => {
                    Err(format!("request {number} is {}", refusal(refused)))
                }
                ClientAnswer::Abandoned => {
                    Err(format!("the callback of request {number} is dropped"))
                }
            };
            story.answer(PARTS, CLIENT, answer);
        }
        self.note_peer(story, round);
    }

    fn note_peer(&mut self, story: &mut Story, round: &Round) {
        for op in &round.ops {
            if let Op::Append(_, new) = op {
                self.appended.split_off(&new.first().map_or(u64::MAX, |entry| entry.index));
                self.appended.extend(new.iter().map(|Entry { index, term, .. }| (*index, *term)));
            }
        }
        story.set(PEER, "n1", &[("leads", if round.leads { "yes" } else { "no" })]);
        let Round { term, last, commit, persisted, applied, .. } = round;
        let numbers = [term, last, commit, persisted, applied];
        for (column, number) in
            ["term", "last", "commit", "persisted", "applied"].iter().zip(numbers)
        {
            story.set(PEER, "n1", &[(column, &number.to_string())]);
        }
        let places: Vec<_> = self.appended.iter().map(|(index, term)| (*index, *term)).collect();
        story.set(PEER, "n1", &[("new entries", &crate::cases::show_places(&places))]);
    }
}

/// Tells the arrival of an encoded `RaftMessage`.
pub(crate) fn arrive(story: &mut Story, bytes: &[u8]) {
    let message = RaftMessage::decode(bytes).unwrap_or_default().message.unwrap_or_default();
    story.send(Party::Node(message.from), PARTS, &call_log::content(&message));
}

pub(crate) fn refusal(refused: &Refused) -> String {
    format!("refused with {refused:?}")
}

fn applied(outcome: &Outcome) -> String {
    let one = |(index, term, refused): &(u64, u64, Option<Refused>)| {
        format!("{index}@{term} {}", refused.as_ref().map_or("ok".into(), refusal))
    };
    let cuts = list(&outcome.cuts, "", |(index, term)| format!("; truncates up to {index}@{term}"));
    format!("applied={}: [{}]{cuts}", outcome.applied, list(&outcome.entries, ", ", one))
}

fn note_files(story: &mut Story, effect: &Effect) {
    let mut set = |row: &str, text: String| story.set(FILES, row, &[("content", &text)]);
    match effect {
        Effect::State(Ok(Some(state))) => set("raft state", raft_state(state)),
        Effect::Entries(Ok(found)) => set("entries", entries(found)),
        Effect::Opened(Ok(opened)) => {
            set("raft state", raft_state(&opened.state));
            set("apply state", apply_state(&opened.apply));
        }
        Effect::Dump(dump) => {
            set("apply state", dump.apply.as_ref().map_or("none".into(), apply_state));
            set("data", super::protocol::show_pairs(&dump.pairs));
        }
        _ => {}
    }
}
