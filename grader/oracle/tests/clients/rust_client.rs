//! A client that behaves like the crate `tikv-client` 0.4.0, and a program that uses it.
//!
//! It shares no code with the coordinator, and differs from the Go client in these points:
//!
//! - A pessimistic transaction locks a key again at each write, with a new `for_update_ts`.
//! - The time to live of a pessimistic lock counts from the transaction's start. So an owner can
//!   live longer than its locks, and an old one takes locks that have already expired.
//! - It sets neither `min_commit_ts` nor `max_commit_ts`.
//! - It gives up after a few tries. The program then commits again, or rolls back, even if it may
//!   have committed.
//! - It applies a status to the owner's locks in a whole region, whichever lock it has met.
//!
//! In a pessimistic transaction, the program reads with `get_for_update` or with a plain `get`. It repeats
//! a failed batch of locks, and rolls back if another call fails while it holds locks. It takes only a
//! key error as proof that a commit has failed.

use std::collections::BTreeMap;

use futures_util::future::join_all;
use proto::kvrpcpb::prewrite_request::PessimisticAction;
use proto::kvrpcpb::{
    CheckTxnStatusRequest, KeyError, LockInfo, Op, PessimisticLockRequest,
    PessimisticRollbackRequest, PrewriteRequest, PrewriteResponse,
};
use txn::client::{Key, Outcome};
use txn_suite::harness::world::{self as requests, TTL, ms, show_error};

use crate::cluster::{by_region, region_of};
use crate::history::{Event, Value};
use crate::net::{Net, TICK};
use crate::resolver::{ask, is_accepted};
use crate::rpc::Rpc;

/// The number of times that a request may meet locks.
const MAX_LOCK_TRIES: usize = 6;

/// The reason why a call has failed.
pub(crate) enum CallError {
    /// A store has answered with this key error, which is not `locked`.
    Key(String),
    /// The client has used up its tries.
    GaveUp,
}

/// The options of a transaction.
pub(crate) struct Options {
    pub is_pessimistic: bool,
    pub async_commit: bool,
    pub one_pc: bool,
    /// The number of times that a request is sent while its region does not execute it.
    pub tries: u64,
}

/// A client with one transaction. It dies when this is dropped.
pub(crate) struct RustTransaction {
    net: Net,
    options: Options,
    /// The timestamp of the newest request for a pessimistic lock, or 0.
    for_update_ts: u64,
    /// The keys that were locked or written. The first is the primary.
    keys: Vec<Key>,
    writes: BTreeMap<Key, Vec<u8>>,
    pub start: u64,
}

impl RustTransaction {
    pub fn begin(net: &Net, options: Options) -> Self {
        RustTransaction {
            net: net.clone(),
            options,
            for_update_ts: 0,
            keys: Vec::new(),
            writes: BTreeMap::new(),
            start: net.timestamp(),
        }
    }

    /// Reads a key. With `for_update`, a pessimistic transaction locks it.
    pub async fn read(&mut self, key: &Key, for_update: bool) -> Result<Value, CallError> {
        let (at, value) = if self.options.is_pessimistic && for_update {
            let value = self.lock(key, true).await?;
            (self.for_update_ts, value)
        } else {
            let request = requests::get(key, self.start);
            let response = self.send(key, request, |r| r.error.iter().cloned().collect()).await?;
            (self.start, (!response.not_found).then(|| response.value.to_vec()))
        };
        self.net.state().history.read(at, key, value.clone());
        Ok(value)
    }

    /// Buffers a write. A pessimistic transaction first locks the key again.
    pub async fn put(&mut self, key: &Key, value: Vec<u8>) -> Result<(), CallError> {
        if self.options.is_pessimistic {
            self.lock(key, false).await?;
            self.net.note(self.start, Event::LockedAgain);
        }
        self.add_key(key);
        self.net.state().history.txn(self.start).writes.insert(key.clone(), Some(value.clone()));
        self.writes.insert(key.clone(), value);
        Ok(())
    }

    /// Locks a key in a batch that fails in another region. The client then releases the key, even
    /// if it held the key before.
    pub async fn lock_in_failed_batch(&mut self, key: &Key) -> Result<(), CallError> {
        self.lock(key, true).await?;
        self.roll_back_keys(&[key]).await
    }

    fn add_key(&mut self, key: &Key) {
        if !self.keys.contains(key) {
            self.keys.push(key.clone());
        }
    }

    async fn lock(&mut self, key: &Key, return_values: bool) -> Result<Value, CallError> {
        self.for_update_ts = self.net.timestamp();
        let request = PessimisticLockRequest {
            primary_lock: self.keys.first().unwrap_or(key).clone().into(),
            return_values,
            ..requests::lock(self.start, self.for_update_ts, &[key])
        };
        self.net.state().history.txn(self.start).asks_for(request.lock_ttl);
        let response = self.send(key, request, |r| r.errors.clone()).await?;
        self.add_key(key);
        let is_found = response.not_founds.first() == Some(&false);
        Ok(is_found.then(|| response.values[0].to_vec()))
    }

    /// Commits and records the outcome. Rolls back after the last error.
    pub async fn commit(&self) {
        let mut decided = self.decide().await;
        while matches!(decided, Err(CallError::GaveUp)) && self.net.chance(50) {
            self.net.note(self.start, Event::RepeatedCommit);
            decided = self.decide().await;
        }
        let commit_ts = match decided {
            Ok(commit_ts) => commit_ts,
            Err(CallError::Key(why)) => return self.abort(why).await,
            Err(CallError::GaveUp) => {
                self.report(Outcome::Unknown("the client has given up".into()));
                self.net.note(self.start, Event::RollbackAfterUnknownOutcome);
                return self.roll_back().await;
            }
        };
        self.report(Outcome::Committed(commit_ts.into()));
        self.net.note(self.start, Event::Committed);
        if !self.is_one_phase() {
            let rest = &self.keys[usize::from(!self.options.async_commit)..];
            let regions = by_region(rest.iter().map(Vec::as_slice));
            join_all(regions.values().map(|keys| self.commit_keys(keys, commit_ts))).await;
        }
    }

    fn is_one_phase(&self) -> bool {
        self.options.one_pc && by_region(&self.keys).len() == 1
    }

    /// Takes the transaction to its commit point, and returns its commit timestamp.
    async fn decide(&self) -> Result<u64, CallError> {
        let regions = by_region(&self.keys);
        let answers = join_all(regions.values().map(|keys| self.prewrite(keys))).await;
        let answers = answers.into_iter().collect::<Result<Vec<_>, _>>()?;
        if self.is_one_phase() {
            self.net.note(self.start, Event::OnePhase);
            return Ok(answers[0].one_pc_commit_ts);
        }
        if self.options.async_commit {
            self.net.note(self.start, Event::AsyncLocks);
            return Ok(answers.iter().map(|answer| answer.min_commit_ts).fold(0, u64::max));
        }
        let commit_ts = self.net.timestamp();
        // The network alone would rarely fail all tries of this call. It ends with a timeout, or at
        // once with a broken connection, before others have resolved the secondaries.
        if self.net.faults().losses > 0 && self.net.chance(30) {
            let request = requests::commit(self.start, commit_ts, &[&self.keys[0]]);
            self.net.deliver(region_of(&self.keys[0]), request, self.net.chance(40)).await;
            return Err(CallError::GaveUp);
        }
        self.commit_keys(&[&self.keys[0]], commit_ts).await?;
        Ok(commit_ts)
    }

    async fn prewrite(&self, keys: &[&Key]) -> Result<PrewriteResponse, CallError> {
        let puts: Vec<_> = keys.iter().map(|key| requests::put(key, &self.writes[*key])).collect();
        let checks = if self.options.is_pessimistic { keys.len() } else { 0 };
        let request = PrewriteRequest {
            lock_ttl: TTL + self.net.now() - self.start / ms(1),
            for_update_ts: self.for_update_ts,
            pessimistic_actions: vec![PessimisticAction::DoPessimisticCheck.into(); checks],
            use_async_commit: self.options.async_commit,
            secondaries: self.keys[1..].iter().cloned().map(Into::into).collect(),
            try_one_pc: self.is_one_phase(),
            ..requests::prewrite_under(&self.keys[0], self.start, &puts)
        };
        self.net.state().history.txn(self.start).asks_for(request.lock_ttl);
        self.send(keys[0], request, |r| r.errors.clone()).await
    }

    async fn commit_keys(&self, keys: &[&[u8]], commit_ts: u64) -> Result<(), CallError> {
        let request = requests::commit(self.start, commit_ts, keys);
        self.send(keys[0], request, |r| r.error.iter().cloned().collect()).await.map(drop)
    }

    /// Records that the transaction will never be committed, and rolls it back.
    pub async fn abort(&self, why: String) {
        self.report(Outcome::Aborted(why));
        self.roll_back().await;
    }

    /// Rolls back in all regions at once. The program takes a success for proof of the outcome.
    async fn roll_back(&self) {
        let regions = by_region(self.keys.iter().map(Vec::as_slice));
        let answers = join_all(regions.values().map(|keys| self.roll_back_keys(keys))).await;
        if answers.iter().any(|answer| matches!(answer, Err(CallError::Key(_)))) {
            self.net.note(self.start, Event::RollbackRefused);
        }
        if answers.iter().all(Result::is_ok) {
            self.report(Outcome::Aborted("its rollback has succeeded".into()));
        }
    }

    async fn roll_back_keys(&self, keys: &[&[u8]]) -> Result<(), CallError> {
        if self.options.is_pessimistic {
            let request = PessimisticRollbackRequest {
                context: None,
                start_version: self.start,
                for_update_ts: self.for_update_ts,
                keys: keys.iter().map(|key| key.to_vec().into()).collect(),
            };
            return self.send(keys[0], request, |r| r.errors.clone()).await.map(drop);
        }
        let request = requests::rollback(self.start, keys);
        self.send(keys[0], request, |r| r.error.iter().cloned().collect()).await.map(drop)
    }

    fn report(&self, outcome: Outcome) {
        self.net.state().history.txn(self.start).outcome = Some(outcome);
    }

    /// Sends a request to the region of `key`, and resolves the locks that it meets. `errors`
    /// returns the key errors of a response.
    async fn send<Q: Rpc>(
        &self,
        key: &[u8],
        request: Q,
        errors: fn(&Q::Response) -> Vec<KeyError>,
    ) -> Result<Q::Response, CallError> {
        for _ in 0..MAX_LOCK_TRIES {
            let response = self.reach(region_of(key), &request).await?;
            let errors = errors(&response);
            let Some(first) = errors.first() else { return Ok(response) };
            let locks: Vec<_> = errors.iter().filter_map(|error| error.locked.as_ref()).collect();
            if locks.is_empty() {
                return Err(CallError::Key(show_error(Some(first))));
            }
            for lock in locks {
                resolve_region(&self.net, lock, self.start).await;
            }
        }
        Err(CallError::GaveUp)
    }

    /// Repeats a request until its region has executed it, or the tries are used up.
    async fn reach<Q: Rpc>(&self, region: u64, request: &Q) -> Result<Q::Response, CallError> {
        for _ in 0..self.options.tries {
            match self.net.call(region, request.clone()).await {
                Some(response) if Q::region_error(&response).is_none() => return Ok(response),
                _ => self.net.sleep(TICK).await,
            }
        }
        Err(CallError::GaveUp)
    }
}

/// Asks at the primary that `lock` names, and gives that status to all locks of the owner in the
/// region of `lock`. Pauses if the owner is alive. `caller` is the caller's start timestamp.
pub(crate) async fn resolve_region(net: &Net, lock: &LockInfo, caller: u64) {
    let question = CheckTxnStatusRequest {
        primary_key: lock.primary_lock.clone(),
        lock_ts: lock.lock_version,
        caller_start_ts: caller,
        current_ts: net.timestamp(),
        resolving_pessimistic_lock: lock.lock_type() == Op::PessimisticLock,
        verify_is_primary: true,
        ..Default::default()
    };
    let status = ask(net, question).await;
    // The client passes any error on to its user, also `txn_not_found` and `primary_mismatch`.
    if !is_accepted(net, lock, &status.error) || status.lock_info.is_some() {
        return net.sleep(net.between(TICK, 500)).await;
    }
    let request = requests::resolve(lock.lock_version, status.commit_version);
    is_accepted(net, lock, &net.insist(region_of(&lock.key), request).await.error);
    net.note(lock.lock_version, Event::RegionResolvedByRust);
}
