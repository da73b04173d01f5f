//! A store that loses one answer, and the other clients that use its keys meanwhile.

use std::collections::BTreeMap;
use std::sync::Arc;

use proto::kvrpcpb::{
    BatchRollbackRequest, CheckTxnStatusRequest, CommitRequest, Context, GcRequest, Mutation, Op,
    PessimisticLockRequest, PessimisticRollbackRequest, PrewriteRequest, ResolveLockRequest,
};
use proto::tikvpb::tikv_server::Tikv as _;
use standalone::Storage as _;
use standalone::latches::Latches;
use standalone::raw::RawApi;
use standalone::server::{CancellationToken, SystemClock, TikvService};
use standalone::storage::MemStorage;
use txn::mvcc::{Lock, LockKind, MvccReader, Record};
use txn::server::{TokioTimer, TxnService};
use txn::{Concurrency, TxnApi};

use super::{Case, Fate, Other, PRIMARY, SECONDARY, Story};

/// The start of the transaction whose answer is lost. Later timestamps follow without a gap, so a
/// commit timestamp that the store has chosen is often another transaction's start.
pub(super) const START: u64 = 10;

/// The time to live of all locks, in milliseconds. Only a time of `u64::MAX` lets them expire.
pub(super) const TTL: u64 = 3_000;

/// Makes a call whose answer arrives.
macro_rules! call {
    ($world:expr, $method:ident, $request:expr) => {{
        let request = tonic::Request::new($request);
        $world.service.$method(request).await.expect("the store works").into_inner()
    }};
}
pub(super) use call;

pub(super) struct World {
    pub(super) case: Case,
    pub(super) service: TxnService<MemStorage>,
    storage: Arc<MemStorage>,
    /// The oracle's last timestamp.
    clock: u64,
    /// The number of calls that could have lost their answers.
    calls: usize,
    pub(super) lost_call: Option<&'static str>,
    /// The transaction's commit timestamps by key, also those that have been collected since.
    commits: BTreeMap<&'static str, u64>,
    has_collected: bool,
    /// True if a request was answered whose keys could not show that the transaction had committed.
    pub(super) cannot_know: bool,
}

pub(super) fn mutation(op: Op, key: &'static str) -> Mutation {
    Mutation { op: op.into(), key: key.into(), value: "value".into(), ..Default::default() }
}

pub(super) fn lock_request(start: u64, keys: &[&'static str]) -> PessimisticLockRequest {
    PessimisticLockRequest {
        mutations: keys.iter().map(|key| mutation(Op::PessimisticLock, key)).collect(),
        primary_lock: keys[0].into(),
        start_version: start,
        for_update_ts: start,
        lock_ttl: TTL,
        wait_timeout: -1,
        ..Default::default()
    }
}

pub(super) fn commit_request(start: u64, commit: u64, keys: &[&'static str]) -> CommitRequest {
    let keys = keys.iter().map(|&key| key.into()).collect();
    CommitRequest { start_version: start, commit_version: commit, keys, ..Default::default() }
}

/// Returns the question of a client that has met an expired lock.
pub(super) fn status_request(start: u64, primary: &[u8]) -> CheckTxnStatusRequest {
    CheckTxnStatusRequest {
        primary_key: primary.to_vec().into(),
        lock_ts: start,
        current_ts: u64::MAX,
        rollback_if_not_exist: true,
        ..Default::default()
    }
}

impl World {
    pub(super) fn new(case: Case) -> World {
        let (storage, latches) = (Arc::new(MemStorage::new()), Latches::new());
        let raw = RawApi::new(storage.clone(), latches.clone(), Arc::new(SystemClock));
        let txn = TxnApi::new(storage.clone(), latches, Concurrency::new(), Arc::new(TokioTimer));
        World {
            case,
            service: TxnService::new(TikvService::new(raw), txn, CancellationToken::new()),
            storage,
            clock: START,
            calls: 0,
            lost_call: None,
            commits: BTreeMap::new(),
            has_collected: false,
            cannot_know: false,
        }
    }

    pub(super) fn timestamp(&mut self) -> u64 {
        self.clock += 1;
        self.clock
    }

    /// Counts a call, and returns true if it is the one that loses its answer.
    pub(super) fn loses(&mut self, call: &'static str) -> bool {
        let is_lost = self.calls == self.case.lost;
        self.calls += 1;
        if is_lost {
            self.lost_call = Some(call);
        }
        is_lost
    }

    /// Returns the keys on which a commit leaves a record.
    pub(super) fn written_keys(&self) -> &'static [&'static str] {
        if self.case.transaction.story == Story::Commits(Op::CheckNotExists) {
            &[PRIMARY]
        } else {
            &[PRIMARY, SECONDARY]
        }
    }

    async fn look<T>(&self, look: impl FnOnce(&MvccReader) -> txn::Result<T>) -> T {
        let reader = self.storage.reader(&Context::default()).await.expect("it is in memory");
        look(&MvccReader::new(&reader)).expect("the data is intact")
    }

    pub(super) async fn lock_on(&self, key: &str) -> Option<Lock> {
        self.look(|reader| reader.load_lock(key.as_bytes())).await
    }

    async fn commit_on(&self, key: &str) -> Option<u64> {
        match self.look(|reader| reader.find_record(key.as_bytes(), START.into())).await {
            Record::Committed { commit_ts, .. } => Some(commit_ts.get()),
            Record::RolledBack | Record::None => None,
        }
    }

    /// Notes whether these keys of a request could show a commit. They cannot if its records were
    /// collected, or if the transaction only checks them.
    pub(super) async fn note_request(&mut self, keys: &[&str]) {
        let mut has_record = false;
        for key in keys {
            has_record |= self.commit_on(key).await.is_some();
        }
        let only_checks = keys.iter().all(|key| !self.written_keys().contains(key));
        self.cannot_know = only_checks || (self.has_collected && !has_record);
    }

    /// Lets the other clients act, while an answer is missing.
    pub(super) async fn let_others_act(&mut self) {
        for other in self.case.others {
            let start_version = self.timestamp();
            match other {
                Other::Locks(key) if self.case.transaction.is_pessimistic => {
                    call!(self, kv_pessimistic_lock, lock_request(start_version, &[key]));
                }
                Other::Locks(key) => self.prewrite(start_version, key).await,
                Other::Commits(key) => {
                    self.prewrite(start_version, key).await;
                    let commit = self.timestamp();
                    call!(self, kv_commit, commit_request(start_version, commit, &[key]));
                }
                Other::RollsBack(key) => {
                    let keys = vec![key.into()];
                    let request = BatchRollbackRequest { start_version, keys, context: None };
                    call!(self, kv_batch_rollback, request);
                }
                Other::Resolves(key) => self.resolve(key).await,
                Other::Collects => {
                    self.resolve_all().await;
                    let request = GcRequest { safe_point: self.timestamp(), context: None };
                    assert_eq!(call!(self, kv_gc, request).error, None);
                    self.has_collected = true;
                }
            }
        }
    }

    /// Prewrites a key for another transaction. That fails if the key is locked.
    async fn prewrite(&self, start_version: u64, key: &'static str) {
        let request = PrewriteRequest {
            mutations: vec![mutation(Op::Put, key)],
            primary_lock: key.into(),
            start_version,
            lock_ttl: TTL,
            ..Default::default()
        };
        call!(self, kv_prewrite, request);
    }

    /// Removes the lock on a key as the Go client does, if there is one.
    async fn resolve(&self, key: &'static str) {
        let Some(lock) = self.lock_on(key).await else { return };
        let start_version = lock.start_ts.get();
        let is_pessimistic = lock.kind == LockKind::Pessimistic;
        let mut question = status_request(start_version, &lock.primary);
        question.resolving_pessimistic_lock = is_pessimistic;
        let status = call!(self, kv_check_txn_status, question);
        assert_eq!((status.error, status.lock_info), (None, None), "{:?}", self.case);
        let keys = vec![key.into()];
        if is_pessimistic {
            let for_update_ts = u64::MAX;
            let request =
                PessimisticRollbackRequest { start_version, for_update_ts, keys, context: None };
            assert_eq!(call!(self, kv_pessimistic_rollback, request).errors, []);
        } else {
            let commit_version = status.commit_version;
            let request =
                ResolveLockRequest { start_version, commit_version, keys, ..Default::default() };
            assert_eq!(call!(self, kv_resolve_lock, request).error, None, "{:?}", self.case);
        }
    }

    /// Removes all locks, and notes the transaction's commits.
    async fn resolve_all(&mut self) {
        for key in [PRIMARY, SECONDARY] {
            self.resolve(key).await;
            if let Some(commit_ts) = self.commit_on(key).await {
                let earlier = self.commits.insert(key, commit_ts).unwrap_or(commit_ts);
                assert_eq!(earlier, commit_ts, "{key} was committed twice. {:?}", self.case);
            }
        }
    }

    /// Ends the transaction, and returns its fate. All its keys must have the same one.
    pub(super) async fn fate(&mut self) -> Fate {
        self.resolve_all().await;
        let of_primary = self.commits.get(PRIMARY);
        for key in self.written_keys() {
            assert_eq!(self.commits.get(key), of_primary, "the keys differ. {:?}", self.case);
        }
        of_primary.map_or(Fate::Failed, |&commit_ts| Fate::Committed(commit_ts))
    }
}
