//! Tests of the transport: its connections, and what its queues drop.

use proto::eraftpb::{Entry, Message, MessageType};
use proto::metapb::Peer;
use standalone::server::CancellationToken;
use standalone::server::net::Listener;

use super::*;
use crate::server::StoreService;
use crate::server::frames::Frames;
use crate::server::link::is_for_leadership;
use crate::server::waiting_appends::MAX_UNHELD_BYTES;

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
    let overtakes = |kind: MessageType| {
        let message = Message { msg_type: kind.into(), ..Message::default() };
        is_for_leadership(&RaftMessage { message: Some(message), ..RaftMessage::default() })
    };
    assert!(!overtakes(MessageType::MsgAppend));
    assert!(overtakes(MessageType::MsgHeartbeat));
    assert!(overtakes(MessageType::MsgRequestVote));
}

#[tokio::test]
async fn the_connection_to_a_nonexistent_store_is_dropped() {
    let (inputs, _loop) = Inputs::new();
    let mut transport = Transport::new(Nobody, inputs, HeldMembers::default());
    for store in 1..=100 {
        transport.send(message(store));
    }
    assert_eq!(transport.links.len(), 100);
    let all_are_closed = async {
        while !transport.links.values().all(Link::is_closed) {
            sleep(Duration::from_millis(10)).await;
        }
    };
    timeout(Duration::from_secs(60), all_are_closed).await.expect("all are given up");
    transport.send(message(101));
    assert_eq!(transport.links.len(), 1, "and forgotten");
    assert!(!transport.link(101).is_closed(), "a message gets a new link");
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

const ENTRY_BYTES: usize = 1 << 20;

/// Returns an append from store 1 to a peer on store 2.
fn append(to: u64, term: u64, index: u64) -> RaftMessage {
    let entries = vec![Entry { data: vec![7; ENTRY_BYTES].into(), ..Entry::default() }];
    let msg_type = MessageType::MsgAppend.into();
    let inner = Message { msg_type, to, term, index, entries, ..Message::default() };
    RaftMessage { message: Some(inner), ..last() }
}

/// Returns a message from store 1 to store 2 that waits behind the appends.
fn last() -> RaftMessage {
    RaftMessage { from_peer: Some(Peer { store_id: 1, ..Peer::default() }), ..message(2) }
}

#[tokio::test]
async fn a_queue_drops_only_the_copies_of_appends_that_it_holds() {
    let listener = Listener::bind("addr", "127.0.0.1:0").await.unwrap();
    let neighbours = At(listener.addr().to_string());
    let (inputs, mut arrivals) = Inputs::new();
    let service = StoreService::new(neighbours.clone(), inputs.clone(), CancellationToken::new());
    tokio::spawn(listener.serve(service.into_server(), CancellationToken::new()));
    let held = HeldMembers::default();
    let mut transport = Transport::new(neighbours, inputs, held.clone());
    let long_queue = 0..=(MAX_UNHELD_BYTES / ENTRY_BYTES) as u64;
    let others = [append(6, 1, 0), append(5, 2, 0)];
    let distinct: Vec<_> = long_queue.map(|index| append(5, 1, index)).chain(others).collect();
    for round in 0..2 {
        // The test has one thread, so nothing leaves the queue until it waits.
        for message in distinct.iter().chain(&distinct).cloned().chain([last()]) {
            transport.send(message);
        }
        transport.tick();
        assert_eq!([5, 6, 7].map(|peer| held.contains(peer)), [true, true, false]);

        let mut arrived = Vec::new();
        let all_arrive = async {
            while let Some(Input::Message(message)) = arrivals.recv().await
                && *message != last()
            {
                arrived.push(*message);
            }
        };
        timeout(Duration::from_secs(60), all_arrive).await.expect("the last message arrives");
        assert!(arrived == distinct, "round {round}: {} appends have arrived", arrived.len());
        transport.tick();
        assert!(!held.contains(5));
    }
}

#[test]
fn a_broken_connection_forgets_the_appends_of_its_queue() {
    let (_queue, waiting) = channel(1);
    let mut frames = Frames::new(waiting);
    assert!(frames.appends.add(&append(5, 1, 0)));
    assert!(!frames.appends.add(&append(5, 1, 0)));
    frames.clear();
    assert!(frames.appends.add(&append(5, 1, 0)));
}
