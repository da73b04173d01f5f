//! The sender is the client of stage 4D, and the receiver is a store, which refuses log entries
//! over 8 MiB. The client splits its requests, so a transaction may write any number of keys.

use std::collections::VecDeque;

use proto::metapb::{Peer, Region};
use standalone::raw::{MAX_KEY_LEN, MAX_VALUE_LEN};

use super::Store;
use crate::TimeStamp;
use crate::client::{Answer, Client, Config, Effect, Outcome, Request, Response};

/// Answers the client's requests from one store with one region, until the client sends no more.
/// Returns the last outcome and the number of requests to the store.
async fn serve(store: &Store, client: &mut Client, clock: &mut u64) -> (Option<Outcome>, usize) {
    let (mut outcome, mut requests) = (None, 0);
    let mut effects: VecDeque<Effect> = client.take_effects().into();
    while let Some(effect) = effects.pop_front() {
        *clock += 1;
        let (id, answer) = match effect {
            Effect::Done(done) => {
                outcome = Some(done);
                continue;
            }
            Effect::AskTimestamp { id } => (id, Answer::Timestamp(TimeStamp::new(*clock))),
            Effect::AskRegion { id, .. } => {
                let peer = Peer { id: 1, store_id: 1, ..Default::default() };
                let region = Region { id: 1, peers: vec![peer], ..Default::default() };
                (id, Answer::Region(Box::new(region), Some(peer)))
            }
            Effect::Send { id, request, .. } => {
                requests += 1;
                let response = match *request {
                    Request::Prewrite(request) => {
                        Response::Prewrite(store.api.kv_prewrite(request).await.unwrap())
                    }
                    Request::Commit(request) => {
                        Response::Commit(store.api.kv_commit(request).await.unwrap())
                    }
                    Request::BatchRollback(request) => {
                        Response::BatchRollback(store.api.kv_batch_rollback(request).await.unwrap())
                    }
                    other => panic!("unexpected request without any conflict: {}", other.method()),
                };
                (id, Answer::Response(Box::new(response)))
            }
        };
        client.answered(id, answer, 0);
        effects.extend(client.take_effects());
    }
    (outcome, requests)
}

/// Many small keys need more space in the log than in the request. The log contains long keys
/// several times, and each lock contains the primary key.
#[tokio::test]
#[holes::skip_if_unwritten]
async fn a_transaction_of_any_size_commits() {
    for (count, len, value) in
        [(60_000, 8, 0), (28_800, 16, 200), (1_200, 8_000, 300), (3, MAX_KEY_LEN, MAX_VALUE_LEN)]
    {
        let (store, mut clock) = (Store::new(), 100);
        let mut client = Client::new(Config::default());
        client.begin(0);
        let (began, _) = serve(&store, &mut client, &mut clock).await;
        assert!(matches!(began, Some(Outcome::Began(_))), "{began:?}");
        for n in 0..count {
            client.put(format!("{n:0len$}").into_bytes(), vec![7; value]);
        }
        client.commit(0);
        let (committed, requests) = serve(&store, &mut client, &mut clock).await;
        assert!(matches!(committed, Some(Outcome::Committed(_))), "{committed:?}");
        assert!(requests > 3, "{count} keys were not split into several requests");
        assert_eq!(store.locks().await, 0, "the secondary keys are committed, too");
    }
}
