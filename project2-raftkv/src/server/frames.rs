//! Packs the messages to one store into frames.
//!
//! A frame is one gRPC message, and the other store refuses a frame over [`MAX_REQUEST_LEN`]. The
//! stream would then break, and all messages after the frame would be lost. So frames are limited
//! by their encoded size. They stay far below the limit, because the other store can only use a
//! frame that has arrived completely. A heartbeat in a large frame would come too late.

use prost::Message as _;
use proto::raft_serverpb::RaftMessage;
use proto::tikvpb::BatchRaftMessage;
use standalone::server::MAX_REQUEST_LEN;
use tokio::sync::mpsc::Receiver;

use super::waiting_appends::WaitingAppends;
use crate::cmd::MAX_ENTRY_LEN;

/// The maximum number of messages in a frame.
const MAX_MESSAGES_PER_FRAME: usize = 128;

/// The maximum size of a frame with more than one message, in bytes. Appends have about this size,
/// too (`max_size_per_msg`).
const MAX_FRAME_BYTES: usize = 1 << 20;

/// The bytes that a message needs in its frame in addition to its content: a tag and a length.
const FRAMING_BYTES: usize = 8;

// The largest message is an append of one entry. Its other fields are a few numbers.
const _: () = assert!(MAX_ENTRY_LEN + MAX_FRAME_BYTES <= MAX_REQUEST_LEN, "every message fits");

/// The messages that wait to be sent to a store.
pub(super) struct Frames {
    waiting: Receiver<RaftMessage>,
    /// A message that did not fit into the last frame, and its size.
    first_of_next_frame: Option<(RaftMessage, usize)>,
    /// The appends in the queue. Those of a frame stay here until the caller removes them.
    pub(super) appends: WaitingAppends,
}

impl Frames {
    pub(super) fn new(waiting: Receiver<RaftMessage>) -> Self {
        Frames { waiting, first_of_next_frame: None, appends: WaitingAppends::default() }
    }

    /// Waits for the next frame. It has all messages that wait at that time, up to the limits.
    /// Returns `None` if there will be no more messages. Nothing is lost if the future is dropped.
    pub(super) async fn next(&mut self) -> Option<BatchRaftMessage> {
        let (first, mut bytes) = match self.first_of_next_frame.take() {
            Some(held) => held,
            None => loop {
                if let Some(fitting) = measured(self.waiting.recv().await?, &self.appends) {
                    break fitting;
                }
            },
        };
        let mut msgs = Vec::with_capacity(MAX_MESSAGES_PER_FRAME.min(1 + self.waiting.len()));
        msgs.push(first);
        while msgs.len() < MAX_MESSAGES_PER_FRAME
            && let Ok(next) = self.waiting.try_recv()
        {
            let Some((next, len)) = measured(next, &self.appends) else { continue };
            if bytes + len > MAX_FRAME_BYTES {
                self.first_of_next_frame = Some((next, len));
                break;
            }
            bytes += len;
            msgs.push(next);
        }
        Some(BatchRaftMessage { msgs })
    }

    /// Drops all waiting messages, and returns their number.
    pub(super) fn clear(&mut self) -> usize {
        let held = self.first_of_next_frame.take().into_iter().count();
        let waiting = std::iter::from_fn(|| self.waiting.try_recv().ok()).count();
        self.appends.clear();
        held + waiting
    }

    /// Returns true if the sending end was dropped.
    pub(super) fn is_closed(&self) -> bool {
        self.waiting.is_closed()
    }
}

/// Returns a message with its size in a frame. Returns `None` if the message is too large for every
/// store. It is then dropped and logged. Otherwise Raft would send it again and again, and break
/// every stream.
fn measured(message: RaftMessage, appends: &WaitingAppends) -> Option<(RaftMessage, usize)> {
    let len = message.encoded_len() + FRAMING_BYTES;
    if len <= MAX_REQUEST_LEN {
        return Some((message, len));
    }
    appends.remove(&message);
    tracing::error!(
        region = message.region_id,
        kind = ?message.message.as_ref().map(proto::eraftpb::Message::msg_type),
        bytes = len,
        limit = MAX_REQUEST_LEN,
        "dropped a message that is too large for any store: report this as a bug"
    );
    None
}

#[cfg(test)]
mod tests {
    use proto::eraftpb::{Entry, Message};
    use tokio::sync::mpsc::channel;

    use super::*;

    /// Creates a message of region `region_id` with an entry of this many bytes.
    fn append(region_id: u64, bytes: usize) -> RaftMessage {
        let entry = Entry { data: vec![7; bytes].into(), ..Entry::default() };
        let message = Message { entries: vec![entry], ..Message::default() };
        RaftMessage { region_id, message: Some(message), ..RaftMessage::default() }
    }

    /// Returns the regions of each frame's messages, and the size of the largest frame.
    async fn packed(messages: Vec<RaftMessage>) -> (Vec<Vec<u64>>, usize) {
        let (queue, waiting) = channel(messages.len());
        for message in messages {
            queue.send(message).await.expect("there is room");
        }
        drop(queue);
        let (mut frames, mut regions, mut largest) = (Frames::new(waiting), Vec::new(), 0);
        while let Some(frame) = frames.next().await {
            largest = largest.max(frame.encoded_len());
            regions.push(frame.msgs.iter().map(|message| message.region_id).collect());
        }
        (regions, largest)
    }

    #[tokio::test]
    async fn a_frame_is_cut_by_bytes() {
        let half = MAX_FRAME_BYTES / 2;
        let sizes = [10, half, half, 10, MAX_ENTRY_LEN, 10, 10];
        let messages = (1..).zip(sizes).map(|(region, bytes)| append(region, bytes)).collect();
        let (regions, largest) = packed(messages).await;
        assert_eq!(regions, [vec![1, 2], vec![3, 4], vec![5], vec![6, 7]]);
        assert!(largest <= MAX_REQUEST_LEN, "{largest}");
    }

    #[tokio::test]
    async fn many_large_messages_never_make_a_frame_that_is_refused() {
        let (regions, largest) = packed((0..40).map(|n| append(n, 3 << 20)).collect()).await;
        assert_eq!(
            regions.concat(),
            (0..40).collect::<Vec<_>>(),
            "in their order, and all of them"
        );
        assert!(largest <= MAX_REQUEST_LEN, "{largest}");
    }

    #[tokio::test]
    async fn small_messages_share_a_frame() {
        let (regions, _) = packed((0..200).map(|n| append(n, 10)).collect()).await;
        assert_eq!(
            regions.iter().map(Vec::len).collect::<Vec<_>>(),
            [MAX_MESSAGES_PER_FRAME, 200 - MAX_MESSAGES_PER_FRAME]
        );
    }

    #[tokio::test]
    async fn an_oversized_message_does_not_block_others() {
        let messages = vec![append(1, 10), append(2, MAX_REQUEST_LEN), append(3, 10)];
        assert_eq!(packed(messages).await.0, [vec![1, 3]]);
    }
}
