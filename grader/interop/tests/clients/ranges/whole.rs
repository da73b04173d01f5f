//! A server refuses a range whose sender would take one region's part for the whole.

use interop::pd::endpoint;
use interop::wait::until;
use multiraft::raftstore::keys::encode;
use prost::bytes::Bytes;
use proto::kvrpcpb::{Context, DeleteRangeRequest, RawDeleteRangeRequest, ScanRequest};
use proto::tikvpb::tikv_client::TikvClient;
use tikv_client::{RawClient, TimestampExt as _, TransactionClient};
use tonic::transport::Channel;

use crate::clients::go_requests::{GO, JAVA, RUST};
use crate::cluster::txn_cluster::cluster::Cluster;

/// The user agent of our stores, in 0.1.19 and now.
const STORE: &str = "tonic/0.14.2";

/// The raw and transactional keys. The second region starts at `g`, and only the tail follows it.
const KEYS: &str = "bchk";

/// A bound in the tail region.
const TAIL: &[u8] = &[0xff; 10];

const REFUSAL: &str = "continues in another region";

/// The bounds of a deletion, and the keys that it leaves. `None` stands for the refusal.
const DELETIONS: [(&str, &[u8], Option<&str>); 8] = [
    ("c", b"", None),
    ("c", b"i", None),
    ("c", TAIL, None),
    ("c", b"d", Some("bhk")),
    ("h", b"i", Some("bck")),
    ("i", b"", Some("bch")),
    ("i", TAIL, Some("bch")),
    ("k", b"c", Some(KEYS)),
];

struct TwoRegions {
    cluster: Cluster,
    raw: RawClient,
    transactions: TransactionClient,
}

impl TwoRegions {
    async fn start() -> TwoRegions {
        let cluster = Cluster::of(1, "warn").await;
        until("two regions before the tail", async || {
            let last = cluster.region("g").await?.region?;
            if last.start_key != encode(b"g") {
                cluster.split("g").await;
                return None;
            }
            (!last.end_key.is_empty()).then_some(())
        })
        .await;
        let raw = RawClient::new(vec![&cluster.pd_addr]).await.unwrap();
        TwoRegions { raw, transactions: cluster.client().await, cluster }
    }

    async fn fill(&self) {
        // A transaction with one key leaves no lock behind.
        for key in KEYS.chars().map(String::from) {
            self.raw.put(key.clone(), "value").await.unwrap();
            let mut txn = self.transactions.begin_optimistic().await.unwrap();
            txn.put(key, "value").await.unwrap();
            txn.commit().await.unwrap();
        }
    }

    /// Connects with this user agent, and returns the context for the region of `key`.
    async fn connect(&self, agent: &str, key: &str) -> (TikvClient<Channel>, Option<Context>) {
        let (address, context) = self.cluster.pd.leader(&encode(key.as_bytes())).await.unwrap();
        let channel = endpoint(&address).user_agent(agent).unwrap().connect().await.unwrap();
        (TikvClient::new(channel), Some(context))
    }

    async fn raw_keys(&self) -> String {
        let keys = self.raw.scan_keys("a".to_owned().."z".to_owned(), 10).await.unwrap();
        text(keys.into_iter().map(Vec::from))
    }

    async fn transactional_keys(&self) -> String {
        let mut txn = self.transactions.begin_optimistic().await.unwrap();
        let keys = txn.scan_keys("a".to_owned().."z".to_owned(), 10).await.unwrap();
        txn.rollback().await.unwrap();
        text(keys.map(Vec::from))
    }

    /// Sends KvDeleteRange to the region of `start`, and returns its `error` and the keys left.
    async fn delete(&self, agent: &str, start: &'static str, end: &[u8]) -> (String, String) {
        self.fill().await;
        let (mut store, context) = self.connect(agent, start).await;
        let (start_key, end_key) = (start.into(), Bytes::copy_from_slice(end));
        let delete = DeleteRangeRequest { context, start_key, end_key, notify_only: false };
        let answer = store.kv_delete_range(delete).await.unwrap().into_inner();
        assert_eq!(answer.region_error, None);
        (answer.error, self.transactional_keys().await)
    }
}

fn text(keys: impl Iterator<Item = Vec<u8>>) -> String {
    String::from_utf8(keys.flatten().collect()).unwrap()
}

/// Checks the `error` of a deletion and the keys that are left against a row of [`DELETIONS`].
#[track_caller]
fn assert_deleted(what: &str, error: &str, left: &str, expected: Option<&str>) {
    assert_eq!(left, expected.unwrap_or(KEYS), "{what}: {error}");
    let is_right = if expected.is_some() { error.is_empty() } else { error.contains(REFUSAL) };
    assert!(is_right, "{what}: the error is {error:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_raw_range_is_deleted_as_a_whole_or_not_at_all() {
    let regions = TwoRegions::start().await;
    for agent in [GO, RUST] {
        for (start, end, expected) in DELETIONS {
            regions.fill().await;
            let (mut store, context) = regions.connect(agent, start).await;
            let (start_key, end_key) = (start.into(), end.into());
            let delete = RawDeleteRangeRequest { context, start_key, end_key, cf: String::new() };
            let answer = store.raw_delete_range(delete).await.unwrap().into_inner();
            let what = format!("{agent} from {start} to {}", end.escape_ascii());
            assert_eq!(answer.region_error, None, "{what}");
            assert_deleted(&what, &answer.error, &regions.raw_keys().await, expected);
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn only_our_stores_may_delete_a_part_of_a_transactional_range() {
    let regions = TwoRegions::start().await;
    for (start, end, expected) in DELETIONS {
        let (error, left) = regions.delete(GO, start, end).await;
        assert_deleted(&format!("from {start} to {}", end.escape_ascii()), &error, &left, expected);
    }
    assert_eq!(regions.delete(STORE, "c", b"").await, (String::new(), "bhk".into()));
}

/// A refusal would be final, but this client only has to look the region up again.
#[tokio::test(flavor = "multi_thread")]
async fn a_deletion_that_has_missed_a_split_hears_of_the_new_epoch() {
    let regions = TwoRegions::start().await;
    regions.fill().await;
    let (mut store, context) = regions.connect(GO, "h").await;
    until("a split", async || regions.cluster.split("i").await.then_some(())).await;
    let start_key = Bytes::from("h");
    let raw = RawDeleteRangeRequest {
        context: context.clone(),
        start_key: start_key.clone(),
        ..Default::default()
    };
    let transactional = DeleteRangeRequest { context, start_key, ..Default::default() };
    let errors = [
        store.raw_delete_range(raw).await.unwrap().into_inner().region_error,
        store.kv_delete_range(transactional).await.unwrap().into_inner().region_error,
    ];
    assert!(errors.into_iter().all(|error| error.unwrap().epoch_not_match.is_some()));
    assert_eq!([regions.raw_keys().await, regions.transactional_keys().await], [KEYS, KEYS]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_reverse_scan_of_the_rust_client_ends_in_its_region() {
    let regions = TwoRegions::start().await;
    regions.fill().await;
    let version = regions.transactions.current_timestamp().await.unwrap().version();
    // The sender, the lower bound, and whether the scan is refused.
    let cases = [
        (RUST, "a", true),
        ("tonic/0.12.3", "a", true),
        (RUST, "g", false),
        (RUST, "", false),
        (GO, "a", false),
        (JAVA, "a", false),
    ];
    for (agent, low, is_refused) in cases {
        let (mut store, context) = regions.connect(agent, "m").await;
        let scan = ScanRequest {
            context,
            start_key: "m".into(),
            end_key: low.into(),
            reverse: true,
            limit: 10,
            version,
            ..Default::default()
        };
        // The Rust client looks for this error only in the pairs.
        let pairs = store.kv_scan(scan).await.unwrap().into_inner().pairs;
        let error = pairs.iter().find_map(|pair| pair.error.as_ref());
        let has_refusal = error.is_some_and(|error| error.abort.contains(REFUSAL));
        let keys = text(pairs.iter().map(|pair| pair.key.to_vec()));
        let expected = if is_refused { "" } else { "kh" };
        assert_eq!((has_refusal, &keys[..]), (is_refused, expected), "{agent} down to {low:?}");
    }
}
