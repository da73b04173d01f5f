//! Tells the story of a [`Driver`](super::Driver): its calls, the node's answers, and the messages.

use prost::Message as _;
use proto::eraftpb::{Entry, HardState, Message, Snapshot};
use serde_bytes::ByteBuf;
use sim::notation::list;
use sim::trace::{Party, Story};

use super::{Effect, Input, Setting};
use crate::notation;
use crate::protocol::{self as node, Durable, ReadyOut, Status};

const DRIVER: Party = Party::Caller("driver");
const NODE: Party = Party::Node(1);

const STATUS: &str = "The node, as last reported";

/// Formats an input as the call that it causes.
pub(super) fn call(input: &Input) -> String {
    match input {
        Input::Start(_, disk, settings) => {
            let settings = list(settings, "", |one| format!("; {}", setting(*one)));
            format!("starts with {}{settings}", durable(disk))
        }
        Input::Node(node::Input::Status) => "the test reads the status".into(),
        Input::Node(node::Input::Advance) => "the Ready is stored, and `advance` follows".into(),
        Input::Node(node::Input::Applied(index)) => {
            format!("the entries up to {index} are applied")
        }
        Input::Node(input) => crate::world::node::call(input),
        Input::AnnounceLast => "`announce_last`".into(),
        Input::SetNow(now) => format!("`set_now({now})`"),
        Input::SetVoters(voters) => {
            format!("`set_conf`, with the voters {}", list(voters, " ", |id| notation::node(*id)))
        }
        Input::IsActive(id) => format!("is n{id} `recent_active`?"),
        Input::IsLeaseSuspended => "`lease_is_suspended`?".into(),
        Input::LoseEntries => "from now on, each read of the storage fails".into(),
        Input::SendAppends => "`send_appends`".into(),
        Input::TryReady => "`ready`, which may fail".into(),
        Input::Reads(count) => format!("`read_index`, {count} in a row"),
        Input::ReadyHasSoftState => "`ready`: does it have a soft state?".into(),
        Input::IsDurable(index) => format!("has `persisted` reached {index}?"),
        Input::KnowsTerm(index) => format!("does `term({index})` return a term or an error?"),
        Input::IsPaused(id) => format!("is n{id} `is_paused`?"),
        Input::CompactTo(index) => format!("the storage is compacted up to {index}"),
    }
}

fn setting(setting: Setting) -> String {
    match setting {
        Setting::ClosedGate => "a closed `campaign_gate`".into(),
        Setting::MaxInflightBytes(bytes) => format!("max_inflight_bytes={bytes}"),
        Setting::SkipBcastCommit => "skip_bcast_commit".into(),
        Setting::AcceptJoint => "a `quorum` that accepts a joint configuration".into(),
        Setting::RawNode => "in a `RawNode`".into(),
        Setting::MaxCommittedSize(bytes) => format!("max_committed_size_per_ready={bytes}"),
    }
}

fn durable(disk: &Durable) -> String {
    let (index, term) = disk.truncated;
    let base = notation::at(index, term);
    format!("{}, and the log {} after {base}", hard_state(&disk.hard_state), entries(&disk.entries))
}

fn hard_state(bytes: &[u8]) -> String {
    notation::hard_state(&HardState::decode(bytes).unwrap_or_default())
}

fn entries(encoded: &[ByteBuf]) -> String {
    let decoded = encoded.iter().map(|bytes| Entry::decode(&bytes[..]).unwrap_or_default());
    notation::entries(&decoded.collect::<Vec<_>>())
}

/// Tells an input, before the node gets it.
pub(super) fn input(story: &mut Story, input: &Input) {
    match input {
        Input::Start(..) => {
            story.start_over();
            story.set_subject(NODE);
            story.note(NODE, &call(input));
        }
        Input::Node(node::Input::Step(bytes)) => message(story, bytes, ""),
        Input::LoseEntries => story.fault(NODE, &call(input)),
        _ => story.send(DRIVER, NODE, &call(input)),
    }
}

/// Tells the answer to the last input.
pub(super) fn effect(story: &mut Story, effect: &Effect) {
    use node::Effect::{Conf, Done, Idle, Log, Ready, Status};
    match effect {
        Effect::Flag(flag) => story.send(NODE, DRIVER, if *flag { "yes" } else { "no" }),
        Effect::Node(Done(Ok(())) | Conf(Ok(_))) => {}
        Effect::Node(Done(Err(error)) | Conf(Err(error)) | Log(Err(error))) => {
            story.answer(NODE, DRIVER, Err(format!("error: {error}")));
        }
        Effect::Node(Idle) => story.send(NODE, DRIVER, "no Ready"),
        Effect::Node(Log(Ok(log))) => story.send(NODE, DRIVER, &entries(log)),
        Effect::Node(Ready(out)) => ready(story, out),
        Effect::Node(Status(seen)) => status(story, seen),
    }
}

fn message(story: &mut Story, bytes: &[u8], remark: &str) {
    let message = Message::decode(bytes).unwrap_or_default();
    let text = format!("{}{remark}", notation::content(&message));
    story.send(Party::Node(message.from), Party::Node(message.to), &text);
}

fn ready(story: &mut Story, ready: &ReadyOut) {
    let mut parts = vec![format!("must_sync={}", ready.must_sync)];
    parts.extend(ready.hard_state.as_ref().map(|bytes| hard_state(bytes)));
    if let Some(bytes) = &ready.snapshot {
        let place = Snapshot::decode(&bytes[..]).unwrap_or_default().metadata.unwrap_or_default();
        parts.push(format!("snapshot {}", notation::at(place.index, place.term)));
    }
    for (verb, all) in [("write", &ready.entries), ("apply", &ready.committed)] {
        parts.extend((!all.is_empty()).then(|| format!("{verb} {}", entries(all))));
    }
    parts.extend(ready.read_states.iter().map(|(index, _)| format!("a read at {index}")));
    story.send(NODE, DRIVER, &format!("Ready {}: {}", ready.number, parts.join("; ")));
    for bytes in &ready.messages {
        message(story, bytes, "");
    }
    for bytes in &ready.persisted_messages {
        message(story, bytes, ", once the Ready is durable");
    }
}

fn status(story: &mut Story, status: &Status) {
    story.send(NODE, DRIVER, &notation::status(1, status));
    story.set(
        STATUS,
        "n1",
        &[
            ("role", notation::role(status.role)),
            ("term", &status.term.to_string()),
            ("vote", &notation::node(status.vote)),
            ("last", &notation::at(status.last_index, status.last_term)),
            ("commit", &status.committed.to_string()),
            ("applied", &status.applied.to_string()),
        ],
    );
}
