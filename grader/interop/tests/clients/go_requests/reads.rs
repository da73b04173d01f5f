//! Isolation levels, and commit timestamps in reads.

use proto::kvrpcpb::write_conflict::Reason;
use proto::kvrpcpb::{
    BatchGetRequest, Context, GetRequest, IsolationLevel, KeyError, KvPair, Op, ScanRequest,
};

use super::{Store, mutation, prewrite};

fn at_level(level: IsolationLevel) -> Context {
    Context { isolation_level: level.into(), ..Default::default() }
}

fn kind(error: &KeyError) -> String {
    match error {
        KeyError { locked: Some(_), .. } => "locked".into(),
        KeyError { conflict: Some(c), .. } if c.reason() == Reason::RcCheckTs => "conflict".into(),
        other => format!("{other:?}"),
    }
}

fn shown(pairs: &[KvPair]) -> String {
    let one =
        |pair: &KvPair| pair.error.as_ref().map_or(pair.value.escape_ascii().to_string(), kind);
    pairs.iter().map(one).collect::<Vec<_>>().join(" ")
}

/// Reads one key with Get, BatchGet and Scan, which must agree.
async fn read(store: &mut Store, key: &'static str, version: u64, context: Context) -> String {
    let (context, need_commit_ts) = (Some(context), false);
    let ask = GetRequest { context: context.clone(), key: key.into(), version, need_commit_ts };
    let got = store.calls.kv_get(ask).await.unwrap().into_inner();
    let got = shown(&[KvPair { error: got.error, value: got.value, ..Default::default() }]);

    let keys = vec![key.into()];
    let ask = BatchGetRequest { context: context.clone(), keys, version, need_commit_ts };
    let pairs = store.calls.kv_batch_get(ask).await.unwrap().into_inner().pairs;
    assert_eq!(shown(&pairs), got, "BatchGet of {key}");

    let (start_key, end_key) = (key.into(), format!("{key}\0").into());
    let ask = ScanRequest { context, start_key, end_key, limit: 9, version, ..Default::default() };
    let pairs = store.calls.kv_scan(ask).await.unwrap().into_inner().pairs;
    assert_eq!(shown(&pairs), got, "Scan of {key}");
    got
}

#[tokio::test(flavor = "multi_thread")]
async fn each_isolation_level_treats_locks_and_newer_versions_in_its_own_way() {
    let mut store = Store::start().await;
    for key in ["changed", "locked", "locked later", "only locked", "same"] {
        store.write(key, "old").await;
    }
    store.prewrite(&prewrite(mutation(Op::Put, &"locked".into()), store.now().await)).await;
    let version = store.now().await;
    store.write("changed", "new").await;
    store.write("created", "new").await;
    let later = store.now().await;
    store.prewrite(&prewrite(mutation(Op::Put, &"locked later".into()), later)).await;
    store.prewrite(&prewrite(mutation(Op::Lock, &"only locked".into()), later)).await;

    let levels = [IsolationLevel::Si, IsolationLevel::Rc, IsolationLevel::RcCheckTs];
    let cases = [
        ("same", ["old", "old", "old"]),
        ("only locked", ["old", "old", "old"]),
        ("changed", ["old", "old", "conflict"]),
        ("created", ["", "", "conflict"]),
        ("locked", ["locked", "old", "conflict"]),
        ("locked later", ["old", "old", "conflict"]),
    ];
    for (key, expected) in cases {
        for (level, expected) in levels.into_iter().zip(expected) {
            let found = read(&mut store, key, version, at_level(level)).await;
            assert_eq!(found, expected, "the key `{key}` at {level:?}");
        }
    }
    let knowing = Context { resolved_locks: vec![later], ..at_level(IsolationLevel::RcCheckTs) };
    assert_eq!(read(&mut store, "locked later", version, knowing).await, "old");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_checked_scan_fails_only_for_the_keys_that_it_has_passed() {
    let mut store = Store::start().await;
    store.write("a", "a").await;
    store.write("c", "c").await;
    let version = store.now().await;
    store.write("b", "b").await;
    let cases = [(1, false, "a"), (1, true, "c"), (2, false, "conflict"), (2, true, "conflict")];
    for (limit, reverse, expected) in cases {
        let context = Some(at_level(IsolationLevel::RcCheckTs));
        let ask = ScanRequest { context, limit, reverse, version, ..Default::default() };
        let pairs = store.calls.kv_scan(ask).await.unwrap().into_inner().pairs;
        assert_eq!(shown(&pairs), expected, "limit {limit}, reverse {reverse}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_read_returns_the_commit_timestamp_of_its_version_on_request() {
    let mut store = Store::start().await;
    let (first, _) = (store.write("key", "old").await, store.write("key", "new").await);
    for (need_commit_ts, expected) in [(true, first), (false, 0)] {
        let ask = GetRequest { context: None, key: "key".into(), version: first, need_commit_ts };
        assert_eq!(store.calls.kv_get(ask).await.unwrap().get_ref().commit_ts, expected);
        let keys = vec!["absent".into(), "key".into()];
        let ask = BatchGetRequest { context: None, keys, version: first, need_commit_ts };
        let pairs = store.calls.kv_batch_get(ask).await.unwrap().into_inner().pairs;
        assert_eq!(pairs.iter().map(|pair| pair.commit_ts).collect::<Vec<_>>(), [expected]);
    }

    // The value in a lock has no commit timestamp yet.
    let start = store.now().await;
    store.prewrite(&prewrite(mutation(Op::Put, &"key".into()), start)).await;
    let context = Some(Context { committed_locks: vec![start], ..Default::default() });
    let ask = GetRequest { context, key: "key".into(), version: start, need_commit_ts: true };
    let error = store.calls.kv_get(ask).await.unwrap().into_inner().error;
    assert_eq!(error.as_ref().map(kind).as_deref(), Some("locked"));
}
