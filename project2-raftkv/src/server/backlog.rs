//! Back pressure: new entries wait here while the store's disk is behind.
//!
//! A writer is answered before its data is committed, so writers can be faster than the disk. The
//! commits would grow until each takes seconds, and every reader would wait for them. So inputs
//! that bring data wait in front of the store. Heartbeats, votes, acknowledgements and reads
//! overtake them. To Raft this looks like a slow network.
//!
//! A store may also hold only its own clients' writes, while its earlier ones wait for followers.
//! Other leaders' entries then overtake those writes, because the followers may be waiting, too.

use std::collections::VecDeque;
use std::time::Duration;

use prost::Message as _;
use proto::eraftpb::MessageType;
use raftcore::{Index, Term};

use super::inputs::Input;
use crate::RegionId;
use crate::region::not_leader;
use crate::store::Request;

/// The data that the store gets in one round, in bytes. The last input may exceed it.
const MAX_BYTES_PER_ROUND: usize = 256 << 10;

/// The maximum size of the waiting inputs, in bytes. Beyond it, appends are dropped, and Raft
/// repeats them. Other inputs push the oldest ones to the store, whose own limits then apply.
const MAX_BACKLOG_BYTES: usize = 64 << 20;

/// The approximate memory of an input without its data, in bytes.
const INPUT_OVERHEAD_BYTES: usize = 512;

/// The inputs that the store cannot take now.
#[derive(Debug, Clone, Copy)]
pub(super) enum Paused {
    Nothing,
    /// The writes of this store's clients.
    Writes,
    All,
}

/// The waiting inputs with their sizes, the oldest first.
pub(super) struct Backlog<W> {
    waiting: VecDeque<(usize, Input<W>)>,
    bytes: usize,
}

/// Returns the size of an input that brings data for the disk, or `None` for other inputs. An
/// append without entries counts, too: a follower would reject it if it overtook the others.
fn data_bytes<W>(input: &Input<W>) -> Option<usize> {
    match input {
        Input::Request(Request::Write(request, _), _) => Some(request.encoded_len()),
        Input::Part(_, part, _) => Some(part.len()),
        Input::Message(envelope) => {
            let message = envelope.message.as_ref()?;
            let bytes = message.entries.iter().map(|entry| entry.data.len());
            (message.msg_type() == MessageType::MsgAppend).then(|| bytes.sum())
        }
        _ => None,
    }
}

/// Identifies an append: its region, term, base index and number of entries.
fn append_id<W>(input: &Input<W>) -> Option<(RegionId, Term, Index, usize)> {
    let Input::Message(envelope) = input else { return None };
    let message = envelope.message.as_ref()?;
    Some((envelope.region_id, message.term, message.index, message.entries.len()))
}

impl<W> Backlog<W> {
    pub(super) fn new() -> Self {
        Backlog { waiting: VecDeque::new(), bytes: 0 }
    }

    /// Keeps an input that brings data. Returns any other input.
    pub(super) fn filter(&mut self, input: Input<W>) -> Option<Input<W>> {
        let Some(bytes) = data_bytes(&input) else { return Some(input) };
        if append_id(&input).is_some()
            && self.bytes + bytes + INPUT_OVERHEAD_BYTES > MAX_BACKLOG_BYTES
        {
            return None;
        }
        // A leader that probes repeats its append for each answered heartbeat. The copies of a large
        // one would fill the backlog.
        if bytes >= MAX_BYTES_PER_ROUND / 4
            && let Some(id) = append_id(&input)
            && self.waiting.iter().any(|(_, other)| append_id(other) == Some(id))
        {
            return None;
        }
        self.bytes += bytes + INPUT_OVERHEAD_BYTES;
        self.waiting.push_back((bytes + INPUT_OVERHEAD_BYTES, input));
        None
    }

    /// Refuses the writes that have waited for `limit`. They were not proposed, so their clients
    /// can safely retry.
    pub(super) fn expire(&mut self, limit: Duration) {
        for (bytes, input) in std::mem::take(&mut self.waiting) {
            match input {
                Input::Request(Request::Write(request, callback), at) if at.elapsed() >= limit => {
                    self.bytes -= bytes;
                    let region = request.header.unwrap_or_default().region_id;
                    callback.complete(Err(not_leader(region, None)));
                }
                input => self.waiting.push_back((bytes, input)),
            }
        }
    }

    /// Returns the place of the oldest input that may go to the store.
    fn next(&self, paused: Paused) -> Option<usize> {
        let is_write = |input: &Input<W>| matches!(input, Input::Request(..));
        match paused {
            _ if self.bytes > MAX_BACKLOG_BYTES => Some(0),
            Paused::Nothing => (!self.waiting.is_empty()).then_some(0),
            Paused::Writes => self.waiting.iter().position(|(_, input)| !is_write(input)),
            Paused::All => None,
        }
    }

    /// Returns true if an input may go to the store.
    pub(super) fn has_next(&self, paused: Paused) -> bool {
        self.next(paused).is_some()
    }

    /// Returns the size of the inputs that must wait for a later round than this one, in bytes.
    pub(super) fn beyond_round(&self) -> usize {
        self.bytes.saturating_sub(MAX_BYTES_PER_ROUND).min(MAX_BACKLOG_BYTES)
    }

    /// Removes and returns the next input for the store, unless only `left` bytes are waiting.
    pub(super) fn release(&mut self, paused: Paused, left: usize) -> Option<Input<W>> {
        if self.bytes <= left {
            return None;
        }
        let (bytes, input) = self.waiting.remove(self.next(paused)?)?;
        self.bytes -= bytes;
        Some(input)
    }
}

#[cfg(test)]
mod tests {
    use proto::eraftpb::{Entry, Message};
    use proto::raft_serverpb::RaftMessage;

    use super::*;

    fn message(kind: MessageType, region_id: u64, bytes: usize) -> Input<()> {
        let entries = vec![Entry { data: vec![0; bytes].into(), ..Entry::default() }];
        let message = Some(Message { msg_type: kind.into(), entries, ..Message::default() });
        Input::Message(Box::new(RaftMessage { region_id, message, ..RaftMessage::default() }))
    }

    /// Returns the regions of the inputs for one round. A write has the region 0.
    fn released(backlog: &mut Backlog<()>, paused: Paused) -> Vec<u64> {
        let region = |input| match input {
            Input::Message(message) => message.region_id,
            Input::Request(..) => 0,
            other => panic!("{other:?} was not added"),
        };
        let left = backlog.beyond_round();
        std::iter::from_fn(|| backlog.release(paused, left)).map(region).collect()
    }

    #[test]
    fn appends_pass_the_writes_that_wait_for_followers() {
        let mut backlog = Backlog::new();
        for region in [1, 2] {
            let write = Request::Write(Box::default(), crate::callback::callback().0);
            backlog.filter(Input::Request(write, std::time::Instant::now()));
            backlog.filter(message(MessageType::MsgAppend, region, 10));
        }
        assert_eq!(released(&mut backlog, Paused::Writes), [1, 2]);
        assert!(!backlog.has_next(Paused::Writes), "the loop must sleep now");
        assert_eq!(released(&mut backlog, Paused::Nothing), [0, 0]);
    }

    #[test]
    fn heartbeats_and_votes_pass_the_entries_that_wait() {
        let mut backlog = Backlog::new();
        for (region, bytes) in [(1, MAX_BYTES_PER_ROUND), (1, MAX_BYTES_PER_ROUND), (2, 0), (3, 10)]
        {
            assert!(backlog.filter(message(MessageType::MsgAppend, region, bytes)).is_none());
        }
        for kind in [MessageType::MsgHeartbeat, MessageType::MsgRequestVote] {
            assert!(backlog.filter(message(kind, 1, 0)).is_some());
        }
        assert!(released(&mut backlog, Paused::All).is_empty());
        assert_eq!(released(&mut backlog, Paused::Nothing), [1], "the repeated append is dropped");
        assert_eq!(released(&mut backlog, Paused::Nothing), [2, 3]);
        assert!(!backlog.has_next(Paused::Nothing));
    }

    #[test]
    fn a_write_that_waits_too_long_is_refused() {
        let (mut backlog, (callback, mut answer)) = (Backlog::new(), crate::callback::callback());
        let write = Request::Write(Box::default(), callback);
        backlog.filter(Input::Request(write, std::time::Instant::now()));
        backlog.filter(message(MessageType::MsgAppend, 1, 0));
        backlog.expire(Duration::MAX);
        assert!(answer.try_take().is_none());
        backlog.expire(Duration::ZERO);
        assert!(matches!(answer.try_take(), Some(Some(Err(crate::Refusal::Region(_))))));
        assert_eq!(released(&mut backlog, Paused::Nothing), [1]);
    }

    #[test]
    fn a_full_backlog_drops_an_append_and_makes_room_for_a_write() {
        let mut backlog = Backlog::new();
        backlog.filter(message(
            MessageType::MsgAppend,
            1,
            MAX_BACKLOG_BYTES - INPUT_OVERHEAD_BYTES,
        ));
        assert!(released(&mut backlog, Paused::All).is_empty());
        backlog.filter(message(MessageType::MsgAppend, 2, 0));
        assert!(released(&mut backlog, Paused::All).is_empty());
        let write = Request::Write(Box::default(), crate::callback::callback().0);
        backlog.filter(Input::Request(write, std::time::Instant::now()));
        assert_eq!(released(&mut backlog, Paused::All), [1]);
    }
}
