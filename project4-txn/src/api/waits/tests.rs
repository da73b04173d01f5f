//! Tests each call that carries a timestamp, after the oracle's time has jumped above the horizon.

use std::future::{pending, ready};
use std::sync::Arc;

use proto::kvrpcpb::{
    BatchGetRequest, BatchRollbackRequest, CheckSecondaryLocksRequest, CheckTxnStatusRequest,
    CleanupRequest, GcRequest, GetRequest, Mutation, Op, PessimisticLockRequest, PrewriteRequest,
    ResolveLockRequest, ScanLockRequest, ScanRequest,
};
use standalone::latches::Latches;
use standalone::storage::MemStorage;

use crate::concurrency::{Oracle, TimestampFuture};
use crate::timer::{Sleep, Timer};
use crate::{Concurrency, Error, Result, TimeStamp, TxnApi};

/// The store's horizon before the jump.
const HORIZON: u64 = 1_000;
/// The newest timestamp of the oracle after the jump.
const AFTER_JUMP: u64 = 5_000;
/// A timestamp that is a minute ahead of the oracle.
const INVALID: u64 = 60_000 << 18;

const KEY: &[u8] = b"key";

/// The calls that fail for a timestamp that the oracle has not issued.
const REFUSING: [Call; 7] =
    [Call::Get, Call::BatchGet, Call::Scan, Call::ScanLock, Call::Insert, Call::Lock, Call::Gc];

/// The calls that succeed with such a timestamp, but do not let it raise `max_ts`.
const IGNORING: [Call; 5] =
    [Call::Rollback, Call::Cleanup, Call::CheckStatus, Call::CheckSecondaries, Call::Resolve];

#[derive(Clone, Copy, Debug, PartialEq)]
enum Call {
    Get,
    BatchGet,
    Scan,
    ScanLock,
    Insert,
    Lock,
    Gc,
    Rollback,
    Cleanup,
    CheckStatus,
    CheckSecondaries,
    Resolve,
}

struct Answering;

impl Oracle for Answering {
    fn timestamp(&self) -> TimestampFuture<'_> {
        Box::pin(ready(TimeStamp::new(AFTER_JUMP)))
    }
}

struct Silent;

impl Oracle for Silent {
    fn timestamp(&self) -> TimestampFuture<'_> {
        Box::pin(pending())
    }
}

/// A timer for which every time has passed already.
struct Impatient;

impl Timer for Impatient {
    fn sleep(&self, _millis: u64) -> Sleep {
        Box::pin(ready(()))
    }
}

fn store(oracle: impl Oracle) -> TxnApi<MemStorage> {
    let concurrency = Concurrency::new();
    concurrency.raise_horizon(TimeStamp::new(HORIZON));
    concurrency.set_oracle(oracle);
    TxnApi::new(Arc::default(), Latches::new(), concurrency, Arc::new(Impatient))
}

fn mutations(op: Op) -> Vec<Mutation> {
    vec![Mutation { op: op.into(), key: KEY.into(), ..Default::default() }]
}

/// Sends one call with the timestamp `ts`, and drops its response.
async fn send(store: &TxnApi<MemStorage>, call: Call, ts: u64) -> Result<()> {
    let keys = vec![KEY.into()];
    match call {
        Call::Get => {
            let request = GetRequest { key: KEY.into(), version: ts, ..Default::default() };
            store.kv_get(request).await.map(drop)
        }
        Call::BatchGet => {
            let request = BatchGetRequest { keys, version: ts, ..Default::default() };
            store.kv_batch_get(request).await.map(drop)
        }
        Call::Scan => {
            let request = ScanRequest { version: ts, limit: 1, ..Default::default() };
            store.kv_scan(request).await.map(drop)
        }
        Call::ScanLock => {
            let request = ScanLockRequest { max_version: ts, ..Default::default() };
            store.kv_scan_lock(request).await.map(drop)
        }
        Call::Insert => {
            let request = PrewriteRequest {
                mutations: mutations(Op::Insert),
                primary_lock: KEY.into(),
                start_version: ts,
                ..Default::default()
            };
            store.kv_prewrite(request).await.map(drop)
        }
        Call::Lock => {
            let request = PessimisticLockRequest {
                mutations: mutations(Op::PessimisticLock),
                primary_lock: KEY.into(),
                start_version: HORIZON,
                for_update_ts: ts,
                return_values: true,
                ..Default::default()
            };
            store.kv_pessimistic_lock(request).await.map(drop)
        }
        Call::Gc => store.kv_gc(GcRequest { context: None, safe_point: ts }).await.map(drop),
        Call::Rollback => {
            let request = BatchRollbackRequest { keys, start_version: ts, ..Default::default() };
            store.kv_batch_rollback(request).await.map(drop)
        }
        Call::Cleanup => {
            let request =
                CleanupRequest { key: KEY.into(), start_version: ts, ..Default::default() };
            store.kv_cleanup(request).await.map(drop)
        }
        Call::CheckStatus => {
            let request = CheckTxnStatusRequest {
                primary_key: KEY.into(),
                lock_ts: ts,
                // A read of the newest version, which must not hide the other timestamp.
                caller_start_ts: u64::MAX,
                rollback_if_not_exist: true,
                ..Default::default()
            };
            store.kv_check_txn_status(request).await.map(drop)
        }
        Call::CheckSecondaries => {
            let request = CheckSecondaryLocksRequest { context: None, keys, start_version: ts };
            store.kv_check_secondary_locks(request).await.map(drop)
        }
        Call::Resolve => {
            let request = ResolveLockRequest { start_version: ts, ..Default::default() };
            store.kv_resolve_lock(request).await.map(drop)
        }
    }
}

#[tokio::test]
#[holes::skip_if_unwritten]
async fn a_timestamp_of_the_oracle_counts_after_a_jump() {
    for call in REFUSING.into_iter().chain(IGNORING) {
        let store = store(Answering);
        let answer = send(&store, call, AFTER_JUMP).await;
        assert!(answer.is_ok(), "{call:?}: {answer:?}");
        let raised = match call {
            Call::Gc => store.concurrency.safe_point(),
            _ => store.concurrency.max_ts(),
        };
        assert_eq!(raised.get(), AFTER_JUMP, "{call:?}");
    }
}

#[tokio::test]
#[holes::skip_if_unwritten]
async fn a_timestamp_ahead_of_the_oracle_is_refused_or_ignored() {
    let store = store(Answering);
    for call in REFUSING {
        let answer = send(&store, call, INVALID).await;
        let Err(Error::Key(error)) = answer else { panic!("{call:?}: {answer:?}") };
        assert!(error.abort.contains("from the future"), "{call:?}: {error:?}");
    }
    for call in IGNORING {
        let answer = send(&store, call, INVALID).await;
        assert!(answer.is_ok(), "{call:?}: {answer:?}");
    }
    assert_eq!(store.concurrency.max_ts(), TimeStamp::ZERO);
}

#[tokio::test]
#[holes::skip_if_unwritten]
async fn a_new_store_asks_the_oracle_before_it_accepts_a_timestamp() {
    for call in REFUSING.into_iter().chain(IGNORING) {
        let concurrency = Concurrency::new();
        concurrency.set_oracle(Answering);
        let store: TxnApi<MemStorage> =
            TxnApi::new(Arc::default(), Latches::new(), concurrency, Arc::new(Impatient));
        let answer = send(&store, call, INVALID).await;
        assert_eq!(answer.is_err(), REFUSING.contains(&call), "{call:?}: {answer:?}");
        assert_eq!(store.concurrency.max_ts(), TimeStamp::ZERO, "{call:?}");
        let answer = send(&store, call, AFTER_JUMP).await;
        assert!(answer.is_ok(), "{call:?}: {answer:?}");
    }
}

#[tokio::test]
async fn a_silent_oracle_makes_the_client_retry() {
    for call in REFUSING.into_iter().chain(IGNORING) {
        let answer = send(&store(Silent), call, AFTER_JUMP).await;
        let Err(Error::Storage(standalone::Error::Region(error))) = answer else {
            panic!("{call:?}: {answer:?}")
        };
        assert!(error.stale_command.is_some(), "{call:?}: {error:?}");
    }
}

#[tokio::test]
#[holes::skip_if_unwritten]
async fn a_timestamp_at_the_horizon_needs_no_oracle() {
    for call in REFUSING.into_iter().chain(IGNORING) {
        let answer = send(&store(Silent), call, HORIZON).await;
        assert!(answer.is_ok(), "{call:?}: {answer:?}");
    }
    let newest = send(&store(Silent), Call::Get, u64::MAX).await;
    assert!(newest.is_ok(), "{newest:?}");
}
