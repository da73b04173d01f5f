//! Tests of the transport: its lanes, and the limits of its queues.

use proto::eraftpb::Entry;
use proto::metapb::Peer;
use standalone::server::Stop;
use standalone::server::net::Listener;

use super::*;
use crate::server::StoreService;
use crate::server::queued_bytes::MAX_QUEUED_BYTES;

/// Neighbours that know no store.
struct Nobody;

impl Neighbours for Nobody {
    type Word = ();

    async fn address_of(&self, _: u64) -> Result<String, Status> {
        Err(Status::not_found("there is no such store"))
    }

    fn introduce(&self, _: &mut MetadataMap) {}

    async fn admit(&self, _: &MetadataMap) -> Result<u64, Status> {
        Err(Status::not_found("there is no such store"))
    }
}

fn message(store_id: u64) -> RaftMessage {
    let to_peer = Some(Peer { store_id, ..Peer::default() });
    RaftMessage { to_peer, ..RaftMessage::default() }
}

#[test]
fn a_heartbeat_does_not_wait_behind_entries() {
    let lane = |kind: MessageType| {
        let message = Message { msg_type: kind.into(), ..Message::default() };
        Lane::of(&RaftMessage { message: Some(message), ..RaftMessage::default() })
    };
    assert_eq!(lane(MessageType::MsgAppend), Lane::Entries);
    assert_eq!(lane(MessageType::MsgHeartbeat), Lane::Leadership);
    assert_eq!(lane(MessageType::MsgRequestVote), Lane::Leadership);
}

#[tokio::test]
async fn the_connection_to_a_nonexistent_store_is_dropped() {
    let (inputs, _loop) = Inputs::new();
    let mut transport = Transport::new(Nobody, inputs);
    for store in 1..=100 {
        transport.send(message(store));
    }
    assert_eq!(transport.queues.len(), 100);
    let all_are_closed = async {
        while transport.queues.values().any(|queue| !queue.messages.is_closed()) {
            sleep(Duration::from_millis(10)).await;
        }
    };
    timeout(Duration::from_secs(60), all_are_closed).await.expect("all are given up");
    transport.send(message(101));
    assert_eq!(transport.queues.len(), 1, "and forgotten");
    assert!(!transport.way(101).is_closed(), "a message finds a new way");
}

/// Neighbours that are all at one address, and accept any caller as store 1.
#[derive(Clone)]
struct At(String);

impl Neighbours for At {
    type Word = ();

    async fn address_of(&self, _: u64) -> Result<String, Status> {
        Ok(self.0.clone())
    }

    fn introduce(&self, _: &mut MetadataMap) {}

    async fn admit(&self, _: &MetadataMap) -> Result<u64, Status> {
        Ok(1)
    }
}

/// Returns a message from store 1 to store 2. It is an append, or an answer if `bytes` is 0.
fn with_entry(bytes: usize) -> RaftMessage {
    let entry = (bytes > 0).then(|| Entry { data: vec![7; bytes].into(), ..Entry::default() });
    let from_peer = Some(Peer { store_id: 1, ..Peer::default() });
    let inner = Message { entries: entry.into_iter().collect(), ..Message::default() };
    RaftMessage { from_peer, message: Some(inner), ..message(2) }
}

#[tokio::test]
async fn a_queue_drops_appends_beyond_its_bytes_until_they_have_left() {
    const PROBE_BYTES: usize = 1 << 20;
    let listener = Listener::bind("addr", "127.0.0.1:0").await.unwrap();
    let neighbours = At(listener.addr().to_string());
    let (inputs, mut arrivals) = Inputs::new();
    let service = StoreService::new(neighbours.clone(), inputs.clone(), Stop::new());
    tokio::spawn(listener.serve(service.into_server(), Stop::new()));
    let mut transport = Transport::new(neighbours, inputs);
    for round in 0..2 {
        // The test has one thread, so nothing leaves the queue until it waits.
        (0..46).for_each(|_| transport.send(with_entry(PROBE_BYTES)));
        transport.send(with_entry(0));
        let mut appends = 0;
        let answer_arrives = async {
            while let Some(Input::Message(message)) = arrivals.recv().await
                && *message != with_entry(0)
            {
                appends += 1;
            }
        };
        timeout(Duration::from_secs(60), answer_arrives).await.expect("the answer is not dropped");
        assert_eq!(appends, MAX_QUEUED_BYTES / PROBE_BYTES, "round {round}");
    }
}

#[test]
fn a_broken_connection_frees_the_bytes_of_its_queue() {
    let (_queue, waiting) = channel(1);
    let mut frames = Frames::new(waiting);
    assert!(frames.queued_bytes.add(&with_entry(MAX_QUEUED_BYTES - 1)));
    assert!(frames.queued_bytes.add(&with_entry(crate::cmd::MAX_ENTRY_LEN)));
    assert!(!frames.queued_bytes.add(&with_entry(1)));
    frames.clear();
    assert!(frames.queued_bytes.add(&with_entry(1)));
}
