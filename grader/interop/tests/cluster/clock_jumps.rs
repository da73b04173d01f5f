//! Tests a cluster whose oracle jumps ahead, as it does when a laptop wakes up.

use interop::pd::Pd;
use interop::server::Server;
use interop::wait::until;
use proto::pdpb::{RequestHeader, SyncMaxTsRequest, Timestamp};
use tikv_client::TransactionClient;

const HOUR_MS: i64 = 3_600_000;

/// Moves the oracle to this millisecond. The scheduler continues above any timestamp that a store
/// reports, so the test needs no fake clock.
async fn jump_to(pd: &mut Pd, physical: i64) {
    let store = pd.stores().await.expect("PD answers")[0].id;
    let report = SyncMaxTsRequest {
        header: Some(RequestHeader { sender_id: store, ..pd.header }),
        max_ts: Some(Timestamp { physical, ..Default::default() }),
    };
    let answer = pd.client.sync_max_ts(report).await.unwrap().into_inner();
    assert_eq!(answer.header.unwrap().error, None);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_transaction_is_served_right_after_a_jump() {
    let server = Server::cluster();
    let mut pd = Pd::connect(&server.pd_addr).await;
    pd.wait_for_replicas(3).await;
    let client = TransactionClient::new(vec![&server.pd_addr]).await.unwrap();
    let now = async || until("a timestamp", async || client.current_timestamp().await.ok()).await;
    // A store also asks for the time once a second. With several jumps, that cannot hide a refusal.
    for round in 0..10 {
        let target = now().await.physical + HOUR_MS;
        jump_to(&mut pd, target).await;
        assert!(now().await.physical >= target, "the oracle has not jumped");

        let mut txn = client.begin_optimistic().await.unwrap();
        let before = txn.get("round".to_owned()).await.expect("the timestamp is the oracle's");
        assert_eq!(before, (round > 0).then(|| vec![round - 1]));
        txn.put("round".to_owned(), vec![round]).await.unwrap();
        txn.commit().await.unwrap();
    }
}
