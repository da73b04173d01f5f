//! Drives the coordinator of stage 4D, and adds what the Go client does beyond it.
//!
//! The coordinator groups keys, retries, falls back to two phases, commits and rolls back. This
//! driver stands between it and the network:
//!
//! - It takes pessimistic locks before the coordinator commits.
//! - It adds `min_commit_ts`, `max_commit_ts`, `for_update_ts` and shared locks to each prewrite.
//! - It resolves the locks that a request meets (`resolver`), so the coordinator never sees one.
//! - It hides the `commit_version` in the answer to a commit. The Go client ignores that field, and
//!   commits the other keys at its own timestamp even if the primary was committed at another.
//!
//! As [`Sender::Own`], the driver adds nothing, and the coordinator resolves locks by itself.
//!
//! A client dies when its [`Transaction`] is dropped.

use std::collections::BTreeMap;

use futures_util::StreamExt;
use futures_util::future::{BoxFuture, Either, select};
use futures_util::stream::FuturesUnordered;
use proto::kvrpcpb::prewrite_request::PessimisticAction;
use proto::kvrpcpb::write_conflict::Reason;
use proto::kvrpcpb::{
    BatchGetRequest, BatchGetResponse, CommitResponse, KeyError, LockInfo, Op,
    PessimisticLockRequest, PessimisticRollbackRequest, PrewriteRequest, PrewriteResponse,
};
use proto::metapb::Peer;
use txn::client::{Answer, Client, Config, Effect, Key, Outcome, Request, Response};
use txn_suite::harness::world::{TTL, ms, mutation, show_error};

use crate::cluster::{by_region, region_at, region_of};
use crate::history::{Event, Value};
use crate::net::{Net, TICK};
use crate::resolver::{Resolution, note_status, resolve};
use crate::sender::Sender;

/// The longest time for which a request waits for other transactions, in milliseconds.
const PATIENCE: u64 = 8_000;

/// The distances of `max_commit_ts` from the start of a commit, in milliseconds. The Go client's
/// default is two seconds. A short one makes fall-backs frequent.
const SAFE_WINDOWS: [u64; 2] = [2_000, TICK];

/// The fields of a prewrite that the coordinator does not know.
#[derive(Clone, Default)]
struct Additions {
    /// The timestamp of the newest pessimistic lock, or 0 in an optimistic transaction.
    for_update_ts: u64,
    min_commit_ts: u64,
    max_commit_ts: u64,
    /// A key that is only locked, in share mode.
    shared: Option<Key>,
}

/// A client with one transaction.
pub(crate) struct Transaction {
    net: Net,
    coordinator: Client,
    /// The coordinator's requests that wait for an answer.
    open: FuturesUnordered<BoxFuture<'static, (u64, Answer)>>,
    additions: Additions,
    /// The keys for which a pessimistic lock was requested. The first is the primary.
    locked: Vec<Key>,
    pub start: u64,
}

impl Transaction {
    pub async fn begin(net: &Net, async_commit: bool, one_pc: bool) -> Self {
        let config = Config { lock_ttl: TTL, one_pc, pauses: (TICK, 500), ..Config::default() };
        let coordinator = Client::new(config);
        let mut txn = Transaction {
            net: net.clone(),
            coordinator: if async_commit { coordinator.with_async_commit() } else { coordinator },
            open: FuturesUnordered::new(),
            additions: Additions::default(),
            locked: Vec::new(),
            start: 0,
        };
        txn.coordinator.begin(net.now());
        let Some(Outcome::Began(start)) = txn.drive().await else {
            unreachable!("the oracle always answers")
        };
        txn.start = start.get();
        txn
    }

    /// Reads keys at the start timestamp. Returns `None` if the client gives up.
    pub async fn get(&mut self, keys: &[Key]) -> Option<BTreeMap<Key, Value>> {
        self.coordinator.get(keys, self.net.now());
        let Some(Outcome::Read(found)) = self.drive().await else { return None };
        for (key, value) in &found {
            self.net.state().history.read(self.start, key, value.clone());
        }
        Some(found)
    }

    /// Locks a key and returns its newest value. Returns `None` if the transaction has aborted.
    pub async fn lock(&mut self, key: &Key, op: Op) -> Option<Value> {
        let (net, start) = (self.net.clone(), self.start);
        self.locked.push(key.clone());
        let deadline = net.now() + PATIENCE;
        let why = loop {
            let for_update_ts = net.timestamp();
            self.additions.for_update_ts = for_update_ts;
            let request = PessimisticLockRequest {
                mutations: vec![mutation(op, key, b"")],
                primary_lock: self.locked[0].clone().into(),
                start_version: start,
                for_update_ts,
                min_commit_ts: for_update_ts + 1,
                lock_ttl: TTL + net.now() - start / ms(1),
                return_values: true,
                ..Default::default()
            };
            net.state().history.txn(start).asks_for(request.lock_ttl);
            let response = net.insist(region_of(key), request).await;
            match response.errors.first() {
                None => {
                    let value = (!response.not_founds[0]).then(|| response.values[0].to_vec());
                    net.state().history.read(for_update_ts, key, value.clone());
                    if self.locked.len() > 1 {
                        net.note(start, Event::SeveralPessimisticLocks);
                    }
                    return Some(value);
                }
                error if net.now() > deadline => break show_error(error),
                // The store has waited already, so the client does not pause.
                Some(KeyError { locked: Some(lock), .. }) => _ = resolve(&net, lock, 0).await,
                Some(KeyError { conflict: Some(conflict), .. })
                    if conflict.reason() == Reason::PessimisticRetry => {}
                error => break show_error(error),
            }
        };
        net.state().history.txn(start).outcome = Some(Outcome::Aborted(why));
        self.release().await;
        None
    }

    /// Releases the transaction's pessimistic locks.
    async fn release(&mut self) {
        for (region, keys) in by_region(std::mem::take(&mut self.locked)) {
            let request = PessimisticRollbackRequest {
                start_version: self.start,
                for_update_ts: self.additions.for_update_ts,
                keys: keys.into_iter().map(Into::into).collect(),
                ..Default::default()
            };
            self.net.insist(region, request).await;
        }
    }

    /// Buffers a write. The first key is the primary.
    pub fn put(&mut self, key: Key, value: Vec<u8>) {
        self.net.state().history.txn(self.start).writes.insert(key.clone(), Some(value.clone()));
        self.coordinator.put(key, value);
    }

    /// Makes the commit include a key that is locked in share mode, without changing it.
    pub fn share(&mut self, key: Key) {
        self.net.state().history.txn(self.start).writes.insert(key.clone(), None);
        self.net.note(self.start, Event::SharedLock);
        self.additions.shared = Some(key.clone());
        self.coordinator.put(key, Vec::new());
    }

    /// Commits, records the outcome, and finishes the background work.
    pub async fn commit(&mut self) {
        let (net, additions) = (self.net.clone(), &mut self.additions);
        // The Go client asks the oracle first, unless causal consistency is enough.
        let newest = if net.chance(50) { net.timestamp() } else { self.start };
        additions.min_commit_ts = newest.max(additions.for_update_ts) + 1;
        additions.max_commit_ts = ms(net.now() + SAFE_WINDOWS[usize::from(net.chance(35))]);
        self.coordinator.commit(net.now());
        let outcome = self.drive().await;
        if let Some(Outcome::Committed(_)) = outcome {
            net.note(self.start, Event::Committed);
        }
        net.state().history.txn(self.start).outcome = outcome;
        self.drive().await;
    }

    /// Serves the coordinator until its call ends, or returns `None` when it has no more work.
    async fn drive(&mut self) -> Option<Outcome> {
        loop {
            self.coordinator.tick(self.net.now());
            let effects = self.coordinator.take_effects().into_iter();
            let outcome = effects.fold(None, |outcome, effect| self.carry_out(effect).or(outcome));
            if outcome.is_some() || !self.coordinator.is_busy() {
                return outcome;
            }
            let tick = self.net.sleep(TICK);
            if self.open.is_empty() {
                tick.await;
            } else if let Either::Left((Some((id, answer)), _)) =
                select(self.open.next(), tick).await
            {
                self.coordinator.answered(id, answer, self.net.now());
            }
        }
    }

    fn carry_out(&mut self, effect: Effect) -> Option<Outcome> {
        let net = self.net.clone();
        self.open.push(match effect {
            Effect::Done(outcome) => return Some(outcome),
            Effect::AskTimestamp { id } => Box::pin(async move {
                let ts = net.timestamp();
                net.sleep(TICK).await;
                (id, Answer::Timestamp(ts.into()))
            }),
            Effect::AskRegion { id, position } => Box::pin(async move {
                (id, Answer::Region(Box::new(region_at(&position)), Some(Peer::default())))
            }),
            Effect::Send { id, request, .. } => {
                let additions = self.additions.clone();
                Box::pin(async move {
                    let response = send(&net, *request, &additions).await;
                    (id, response.map_or(Answer::Nothing, |it| Answer::Response(Box::new(it))))
                })
            }
        });
        None
    }
}

async fn send(net: &Net, request: Request, additions: &Additions) -> Option<Response> {
    let region = request.context().region_id;
    let is_own = net.sender == Sender::Own;
    Some(match request {
        Request::BatchGet(request) if is_own => {
            Response::BatchGet(net.call(region, request).await?)
        }
        Request::Prewrite(request) if is_own => {
            net.state().history.txn(request.start_version).asks_for(request.lock_ttl);
            Response::Prewrite(net.call(region, request).await?)
        }
        Request::Commit(request) if is_own => Response::Commit(net.call(region, request).await?),
        Request::BatchGet(request) => Response::BatchGet(read(net, region, request).await?),
        Request::Prewrite(request) => {
            Response::Prewrite(prewrite(net, region, additions.add_to(request)).await?)
        }
        Request::Commit(request) => {
            let commit_version = request.commit_version;
            Response::Commit(CommitResponse { commit_version, ..net.call(region, request).await? })
        }
        Request::BatchRollback(request) => {
            Response::BatchRollback(net.call(region, request).await?)
        }
        Request::CheckTxnStatus(request) => {
            let status = net.call(region, request.clone()).await?;
            note_status(net, &request, &status);
            Response::CheckTxnStatus(status)
        }
        Request::ResolveLock(request) => Response::ResolveLock(net.call(region, request).await?),
    })
}

impl Additions {
    fn add_to(&self, mut request: PrewriteRequest) -> PrewriteRequest {
        request.min_commit_ts = self.min_commit_ts;
        if request.use_async_commit || request.try_one_pc {
            request.max_commit_ts = self.max_commit_ts;
        }
        request.for_update_ts = self.for_update_ts;
        let action = match self.for_update_ts {
            0 => PessimisticAction::SkipPessimisticCheck,
            _ => PessimisticAction::DoPessimisticCheck,
        };
        request.pessimistic_actions = vec![action.into(); request.mutations.len()];
        for mutation in &mut request.mutations {
            if self.shared.as_deref() == Some(&mutation.key[..]) {
                mutation.set_op(Op::SharedLock);
            }
        }
        request
    }
}

/// Repeats a read until it meets no lock.
async fn read(net: &Net, region: u64, mut request: BatchGetRequest) -> Option<BatchGetResponse> {
    let deadline = net.now() + PATIENCE;
    while net.now() <= deadline {
        let response = net.call(region, request.clone()).await?;
        let errors = response.pairs.iter().flat_map(|pair| &pair.error).chain(&response.error);
        let locks: Vec<LockInfo> = errors.filter_map(|error| error.locked.clone()).collect();
        if locks.is_empty() {
            return Some(response);
        }
        for lock in &locks {
            // The client would also resolve such a lock in the background. Others do that here.
            if net.state().remembered_rollbacks.contains(&(net.sender, lock.lock_version)) {
                net.note(lock.lock_version, Event::PassedAsRolledBack);
                request.context.get_or_insert_default().resolved_locks.push(lock.lock_version);
                continue;
            }
            match resolve(net, lock, request.version).await {
                Resolution::Alive => net.sleep(net.between(TICK, 500)).await,
                Resolution::Pushed => {
                    request.context.get_or_insert_default().resolved_locks.push(lock.lock_version);
                }
                Resolution::Gone => {}
            }
        }
    }
    Some(BatchGetResponse { error: Some(gave_up()), ..Default::default() })
}

/// Repeats a prewrite until it meets no lock.
async fn prewrite(net: &Net, region: u64, request: PrewriteRequest) -> Option<PrewriteResponse> {
    let (start, deadline) = (request.start_version, net.now() + PATIENCE);
    net.state().history.txn(start).asks_for(request.lock_ttl);
    loop {
        let is_late = request.max_commit_ts > 0 && request.max_commit_ts < ms(net.now());
        let Some(mut response) = net.call(region, request.clone()).await else {
            net.note(start, Event::Unanswered);
            return None;
        };
        let locks: Option<Vec<LockInfo>> =
            response.errors.iter().map(|error| error.locked.clone()).collect();
        let Some(locks) = locks.filter(|locks| !locks.is_empty()) else {
            note_prewrite(net, &request, &response, is_late);
            return Some(response);
        };
        // An optimistic transaction does not wait for a younger one, so there are no deadlocks.
        let yields = |lock: &LockInfo| lock.lock_version > start && request.for_update_ts == 0;
        if net.now() > deadline || locks.iter().any(yields) {
            response.errors = vec![gave_up()];
            return Some(response);
        }
        for lock in &locks {
            if resolve(net, lock, start).await != Resolution::Gone {
                net.sleep(net.between(TICK, 500)).await;
            }
        }
    }
}

fn gave_up() -> KeyError {
    KeyError { abort: "the client no longer waits for a lock".into(), ..Default::default() }
}

/// Records the events of a prewrite. `is_late` is true if it was sent after its `max_commit_ts`.
fn note_prewrite(net: &Net, request: &PrewriteRequest, response: &PrewriteResponse, is_late: bool) {
    let is_done = response.region_error.is_none() && response.errors.is_empty();
    let has_timestamp = response.min_commit_ts > 0 || response.one_pc_commit_ts > 0;
    let mut state = net.state();
    let events = &mut state.history.txn(request.start_version).events;
    let is_retry = events.contains(&Event::Unanswered);
    let happened = [
        (Event::RegionError, response.region_error.is_some()),
        (Event::Refused, !response.errors.is_empty()),
        (Event::Prewritten, is_done),
        (Event::AsyncLocks, response.min_commit_ts > 0),
        (Event::OnePhase, response.one_pc_commit_ts > 0),
        (Event::FellBack, is_done && request.max_commit_ts > 0 && !has_timestamp),
        (Event::RetriedAfterMaxCommitTs, is_retry && is_late && has_timestamp),
    ];
    events.extend(happened.into_iter().filter_map(|(event, happened)| happened.then_some(event)));
}
