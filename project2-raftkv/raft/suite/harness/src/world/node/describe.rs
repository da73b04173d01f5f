//! Texts for a Ready, and for a node whose own invariants do not hold.

use std::panic::{AssertUnwindSafe, catch_unwind};

use sim::failure::Failure;

use super::Taken;
use crate::messages::{Packet, show_all};
use crate::notation;
use crate::protocol::Input;

const FAILED_CHECK: &str = "the node's own check failed: ";

/// Runs a subject's checks of its invariants. Their place in the given code would mislead a
/// student, so the suite reports a failed check with the input that caused it.
///
/// # Panics
/// If `check` panics, with a message that the suite recognizes.
pub fn self_check(check: impl FnOnce()) {
    if let Err(payload) = catch_unwind(AssertUnwindSafe(check)) {
        let owned = payload.downcast_ref::<String>().map(String::as_str);
        let text = owned.or(payload.downcast_ref::<&str>().copied()).unwrap_or_default();
        panic!("{FAILED_CHECK}{text}");
    }
}

/// Turns a panic of [`self_check`] into a broken rule. Returns other failures unchanged.
pub(super) fn failed_check(failure: Failure, id: u64, input: &Input) -> Failure {
    match failure {
        Failure::Panicked { message, .. } if message.starts_with(FAILED_CHECK) => Failure::broke(
            message,
            format!("n{id} checks its state after every input, and no earlier check failed"),
            format!("the state became wrong when it handled {}", describe(input)),
        ),
        other => other,
    }
}

pub(super) fn describe(input: &Input) -> String {
    match input {
        Input::Step(bytes) => Packet::decode(bytes.clone())
            .map_or("an invalid message".into(), |packet| packet.show()),
        Input::Start(..) => "its start".into(),
        Input::Propose(_) => "a proposal".into(),
        Input::ReadIndex(_) => "a read".into(),
        Input::ProposeConfChange(_) | Input::ProposeConfChangeV2(_) => "a proposed change".into(),
        Input::ApplyConfChange(_) | Input::ApplyConfChangeV2(_) => "a committed change".into(),
        Input::MakeSnapshot(index, _) => format!("the request for a snapshot at {index}"),
        Input::Persisted(number) => format!("the finished write of Ready {number}"),
        // The remaining inputs hold only numbers.
        other => format!("the input {other:?}"),
    }
}

/// Names the function of the node that handles an input.
pub(crate) fn call(input: &Input) -> String {
    let (core, own) = match input {
        Input::Tick => return "`tick`".into(),
        Input::Campaign => return "`campaign`".into(),
        Input::Ready => return "`ready`".into(),
        Input::Start(..) => ("new", "start"),
        Input::Step(_) => ("step", "step"),
        Input::Propose(_) => ("propose", "propose"),
        Input::ReadIndex(_) => ("read_index", "read"),
        Input::Persisted(_) => ("on_persist_ready", "on_durable"),
        Input::ReportSnapshot(..) => ("report_snapshot", "on_snapshot_sent"),
        other => return describe(other),
    };
    format!("`{}`, for {}", if notation::is_own_raft() { own } else { core }, describe(input))
}

impl Taken {
    /// Formats the parts of the Ready that are not empty.
    pub fn show(&self) -> String {
        let place = self.snapshot.as_ref().and_then(|snapshot| snapshot.metadata.as_ref());
        let mut parts = vec![format!("must_sync={}", self.must_sync)];
        parts.extend(self.hard_state.as_ref().map(notation::hard_state));
        parts.extend(place.map(|p| format!("snapshot {}", notation::at(p.index, p.term))));
        for (verb, entries) in [("write", &self.entries), ("apply", &self.committed)] {
            if !entries.is_empty() {
                parts.push(format!("{verb} {}", notation::entries(entries)));
            }
        }
        parts.extend(self.reads.iter().map(|(index, _)| format!("a read at {index}")));
        parts.push(show_all(&[&self.messages[..], &self.persisted_messages].concat()));
        format!("Ready {}: {}", self.number, parts.join("; "))
    }
}
