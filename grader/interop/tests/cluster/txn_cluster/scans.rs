//! Tests scans of the official clients over region boundaries.

use interop::wait::until;
use proto::kvrpcpb::RawScanRequest;
use tikv_client::{KvPair, RawClient, TransactionClient, TransactionOptions};

use super::cluster::Cluster;

fn keys(pairs: impl IntoIterator<Item = KvPair>) -> String {
    let key = |pair: KvPair| String::from_utf8(pair.0.into()).expect("letters");
    pairs.into_iter().map(key).collect()
}

fn range(from: &str, to: &str) -> std::ops::Range<String> {
    from.to_owned()..to.to_owned()
}

/// Writes one key per letter, with region boundaries at d, m and t. A scan must return the right
/// keys or an error, but never keys from the middle of its range.
pub async fn over_boundaries(cluster: &Cluster, client: &TransactionClient) {
    let raw = RawClient::new(vec![cluster.pd_addr.clone()]).await.unwrap();
    let mut txn = client.begin_optimistic().await.unwrap();
    for letter in 'a'..='z' {
        until("a raw put", async || raw.put(letter.to_string(), "v").await.ok()).await;
        txn.put(letter.to_string(), "v").await.unwrap();
    }
    txn.commit().await.unwrap();

    let found = raw.scan(range("c", "x"), 100).await.unwrap();
    assert_eq!(keys(found), "cdefghijklmnopqrstuvw");
    assert_eq!(keys(raw.scan_reverse(range("e", "k"), 3).await.unwrap()), "jih");
    assert_eq!(keys(raw.scan_reverse("u".to_owned().., 3).await.unwrap()), "zyx");
    // The client sends a reverse scan to the region of its lower bound. But this scan starts in
    // another region.
    let crossing = raw.scan_reverse(range("c", "x"), 5).await.map(keys);
    assert!(crossing.is_err(), "a reverse scan of c to x has returned {crossing:?}");
    let crossing = raw.scan_reverse("c".to_owned().., 5).await.map(keys);
    assert!(crossing.is_err(), "a reverse scan from the end has returned {crossing:?}");

    // Clients that send the scan to the region of the upper bound get the right keys.
    let (mut store, context) = cluster.leader("w").await.unwrap();
    let request = RawScanRequest {
        context: Some(context),
        start_key: "x".into(),
        end_key: "c".into(),
        limit: 3,
        reverse: true,
        ..Default::default()
    };
    let answer = store.raw_scan(request).await.unwrap().into_inner();
    let found: Vec<u8> = answer.kvs.iter().flat_map(|pair| pair.key.to_vec()).collect();
    assert_eq!((answer.region_error, found), (None, b"wvu".to_vec()));

    let now = client.current_timestamp().await.unwrap();
    let mut snapshot = client.snapshot(now, TransactionOptions::new_optimistic());
    assert_eq!(keys(snapshot.scan(range("c", "x"), 5).await.unwrap()), "cdefg");
    assert_eq!(keys(snapshot.scan_reverse(range("c", "x"), 5).await.unwrap()), "wvuts");
}
