//! Tests the longest key with the longest value on a real cluster, through the official client.

use std::time::Duration;

use interop::server::Server;
use standalone::raw::{MAX_ANSWER_LEN, MAX_KEY_LEN, MAX_VALUE_LEN};
use tempfile::TempDir;
use tikv_client::{Config, RawClient, TransactionClient, TransactionOptions};

async fn clients(server: &Server) -> (RawClient, TransactionClient) {
    let (pd, patience) = (vec![server.pd_addr.clone()], Duration::from_secs(30));
    drop(crate::cluster::tasks::connect(&pd, patience).await);
    let config = Config::default()
        .with_timeout(patience)
        .with_grpc_max_decoding_message_size(MAX_ANSWER_LEN);
    let raw = RawClient::new_with_config(pd.clone(), config.clone()).await.unwrap();
    (raw, TransactionClient::new_with_config(pd, config).await.unwrap())
}

#[tokio::test(flavor = "multi_thread")]
async fn the_largest_pair_is_written_and_survives_a_crash() {
    let data = TempDir::new().unwrap();
    let server = Server::cluster_on(&data);
    let (key, value) = (vec![b'k'; MAX_KEY_LEN], vec![7; MAX_VALUE_LEN]);
    let (raw, txns) = clients(&server).await;
    raw.put(key.clone(), value.clone()).await.unwrap();
    let mut txn = txns.begin_optimistic().await.unwrap();
    txn.put(key.clone(), value.clone()).await.unwrap();
    txn.commit().await.unwrap();
    server.kill();

    let server = Server::cluster_on(&data);
    let (raw, txns) = clients(&server).await;
    assert!(raw.get(key.clone()).await.unwrap().is_some_and(|found| found == value));
    let now = txns.current_timestamp().await.unwrap();
    let mut snapshot = txns.snapshot(now, TransactionOptions::new_optimistic());
    assert!(snapshot.get(key).await.unwrap().is_some_and(|found| found == value));
}
