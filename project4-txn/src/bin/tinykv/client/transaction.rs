//! Transactions for the commands: stage 4D's client ([`txn::client`]) with sockets and clocks.
//!
//! That client makes all decisions of a transaction. It never waits, and puts its requests into an
//! outbox. This file executes the requests. Timestamps come from the scheduler. Regions come from a
//! map that all transactions of the process share ([`Client`]). Other requests go to the stores. A
//! missing answer becomes [`Answer::Nothing`].
//!
//! The client has no scans. [`Txn::scan`] scans region by region, and lets the client read the
//! locked keys, because it knows how to resolve locks.
//!
//! Transactions are optimistic, which is enough for the commands. Applications should use an
//! official client.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::future::BoxFuture;
use futures_util::stream::FuturesUnordered;
use multiraft::raftstore::keys;
use proto::kvrpcpb::{KeyError, LockInfo, ResolveLockResponse, ScanRequest};
use tokio::time::{Instant, sleep_until};
use txn::TimeStamp;
use txn::client::{self as decider, Answer, Config, Effect, Key, Outcome, Response};
use txn::mvcc::key;
use txn::server::Part;

use super::Client;
use crate::show::show;

/// The maximum number of attempts for a piece of work. The pauses between them add up to eight
/// seconds, which is longer than a lock lives.
const MAX_ATTEMPTS: u32 = 24;

/// The time limit for one call that makes no progress. After that, nothing new is sent, and requests
/// on their way complete or fail.
pub(crate) const CALL_TIMEOUT: Duration = Duration::from_secs(10);

/// The maximum size of a transaction's keys and values, in bytes. Its locks are never renewed, so
/// it must finish before they expire.
const MAX_TRANSACTION_BYTES: usize = 8 << 20;

/// The maximum number of a scan's locked keys in one read. A read asks for all its keys again after
/// each transaction that it has resolved.
const MAX_LOCKED_KEYS_PER_READ: usize = 16;

/// The reason why a transaction failed.
#[derive(Debug, thiserror::Error)]
pub enum Failed {
    /// Another transaction was faster. This one is not committed and never will be.
    #[error("{0}: nothing was written, retry the transaction")]
    Conflict(String),
    /// It is unknown whether the transaction was committed.
    #[error("it is unknown whether the transaction was committed: {0}")]
    Unknown(String),
    /// The transaction is blocked or got an unexpected answer. Nothing was written.
    #[error("{0}")]
    Stuck(String),
    /// An error of the underlying client.
    #[error(transparent)]
    Client(#[from] super::Failed),
}

/// The way in which a transaction commits. If it does not qualify, it uses two phases.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Protocol {
    TwoPhases,
    /// For a transaction with few keys.
    Async,
    /// For a transaction in one region.
    OnePhase,
}

/// A transaction. If it is dropped without a commit, it has written nothing.
pub struct Txn {
    shared: Arc<Client>,
    decider: decider::Client,
    start: TimeStamp,
    writes: BTreeMap<Key, Option<Vec<u8>>>,
    /// The starting point of the client's clock.
    clock_origin: Instant,
    /// The requests without an answer.
    pending_requests: FuturesUnordered<BoxFuture<'static, (u64, Result<Answer, String>)>>,
    /// The end of the current call's time. Each resolved lock moves it.
    deadline: Instant,
    /// The last obstacle. `None` if a store has since answered without one.
    obstacle: Option<Obstacle>,
}

/// The reason why a transaction makes no progress.
enum Obstacle {
    Lock(LockInfo),
    NoAnswer(String),
    /// A store has refused a prewrite for a reason other than a conflict. The outcome has its text.
    Refusal,
}

/// The timestamps of a committed transaction.
pub struct Committed {
    /// The start timestamp, at which the transaction reads.
    pub start: TimeStamp,
    /// The commit timestamp.
    pub commit: TimeStamp,
}

impl Txn {
    /// Begins a transaction at the current time.
    ///
    /// # Errors
    /// Stage 4D is not written, or there is no timestamp.
    pub async fn begin(shared: Arc<Client>, protocol: Protocol) -> Result<Txn, Failed> {
        Part::Client.require().map_err(Failed::Stuck)?;
        let one_pc = protocol == Protocol::OnePhase;
        let config = Config { one_pc, tries: MAX_ATTEMPTS, ..Config::default() };
        let mut decider = decider::Client::new(config);
        if protocol == Protocol::Async {
            decider = decider.with_async_commit();
        }
        let mut txn = Txn {
            shared,
            decider,
            start: TimeStamp::default(),
            writes: BTreeMap::new(),
            clock_origin: Instant::now(),
            pending_requests: FuturesUnordered::new(),
            deadline: Instant::now(),
            obstacle: None,
        };
        txn.decider.begin(0);
        match txn.outcome().await {
            Outcome::Began(start) => {
                txn.start = start;
                txn.shared.holds().begin(start);
                Ok(txn)
            }
            other => Err(txn.failed(other)),
        }
    }

    /// Returns the start timestamp. The transaction reads everything that was committed up to it.
    pub fn start(&self) -> TimeStamp {
        self.start
    }

    /// Returns the number of keys that the transaction will write.
    pub fn len(&self) -> usize {
        self.writes.len()
    }

    /// Buffers a write until the commit.
    pub fn put(&mut self, key: impl Into<Vec<u8>>, value: impl Into<Vec<u8>>) {
        self.write(key.into(), Some(value.into()));
    }

    /// Buffers a deletion until the commit.
    pub fn delete(&mut self, key: impl Into<Vec<u8>>) {
        self.write(key.into(), None);
    }

    fn write(&mut self, key: Key, value: Option<Vec<u8>>) {
        self.writes.insert(key.clone(), value.clone());
        match value {
            Some(value) => self.decider.put(key, value),
            None => self.decider.delete(key),
        }
    }

    /// Reads a key. Returns the transaction's own write, or the value at the start of the
    /// transaction.
    ///
    /// # Errors
    /// A lock that does not go away, and errors of the underlying client.
    pub async fn get(&mut self, wanted: &[u8]) -> Result<Option<Vec<u8>>, Failed> {
        Ok(self.read(&[wanted.to_vec()]).await?.remove(wanted).flatten())
    }

    /// Reads several keys at once.
    ///
    /// # Errors
    /// The errors of [`Txn::get`].
    pub async fn read(&mut self, keys: &[Key]) -> Result<BTreeMap<Key, Option<Vec<u8>>>, Failed> {
        let now = self.now();
        self.decider.get(keys, now);
        match self.outcome().await {
            Outcome::Read(found) => Ok(found),
            other => Err(self.failed(other)),
        }
    }

    /// Reads the pairs from `start` (included) to `end` (excluded), at most `limit`. An empty `end`
    /// means no end.
    ///
    /// # Errors
    /// The errors of [`Txn::get`].
    pub async fn scan(
        &mut self,
        start: &[u8],
        end: &[u8],
        limit: u32,
    ) -> Result<Vec<(Key, Vec<u8>)>, Failed> {
        let in_range = |key: &[u8]| key >= start && (end.is_empty() || key < end);
        let own: Vec<_> = self.writes.iter().filter(|(key, _)| in_range(key)).collect();
        let own: BTreeMap<Key, _> = own.into_iter().map(|(k, v)| (k.clone(), v.clone())).collect();
        // The transaction's own deletions may hide this many of the committed pairs.
        let hidden = u32::try_from(own.len()).unwrap_or(u32::MAX);
        let found = self.committed(start, end, limit.saturating_add(hidden)).await?;
        let mut found = BTreeMap::from_iter(found);
        for (key, write) in own {
            match write {
                Some(value) => drop(found.insert(key, value)),
                None => drop(found.remove(&key)),
            }
        }
        Ok(found.into_iter().take(limit as usize).collect())
    }

    /// Reads the committed pairs of a range, region by region, without the transaction's own
    /// writes. Keys that were locked are out of order.
    async fn committed(
        &mut self,
        start: &[u8],
        end: &[u8],
        limit: u32,
    ) -> Result<Vec<(Key, Vec<u8>)>, Failed> {
        let mut found = Vec::new();
        let mut from = start.to_vec();
        while found.len() < limit as usize {
            let left = limit - u32::try_from(found.len()).unwrap_or(limit);
            let ask = ScanRequest {
                start_key: from.clone().into(),
                end_key: end.to_vec().into(),
                limit: left,
                version: self.start.get(),
                ..Default::default()
            };
            let (answer, region) = self.shared.ask_region(&keys::encode(&from), ask).await?;
            if let Some(error) = answer.error {
                // The lock blocks the whole range. After it is resolved, scan again.
                self.read(&[lock(&error)?.key.to_vec()]).await?;
                continue;
            }
            let full = answer.pairs.len() >= left as usize;
            let last = answer.pairs.last().map(|pair| pair.key.to_vec());
            let mut locked = Vec::new();
            for pair in &answer.pairs {
                match &pair.error {
                    Some(error) => locked.push(lock(error)?.key.to_vec()),
                    None => found.push((pair.key.to_vec(), pair.value.to_vec())),
                }
            }
            for part in locked.chunks(MAX_LOCKED_KEYS_PER_READ) {
                let read = self.read(part).await?.into_iter();
                // The caller applies the transaction's own writes later.
                found.extend(read.filter_map(|(key, value)| Some((key, value?))));
            }
            match last {
                // Continue after the last key, even if fewer pairs were found: a locked key may
                // have no value.
                Some(last) if full => from = [&last[..], b"\0"].concat(),
                _ if region.end_key.is_empty() => break,
                _ => {
                    let next = key::decode(&region.end_key).map(|(key, _)| key);
                    from = next.map_err(|error| Failed::Stuck(error.to_string()))?;
                }
            }
            if !end.is_empty() && from[..] >= *end {
                break;
            }
        }
        Ok(found)
    }

    /// Commits. Returns `None` if the transaction has written nothing and needs no commit. The
    /// remaining work continues in the background: see [`Client::finish_background_work`].
    ///
    /// # Errors
    /// After [`Failed::Unknown`], the transaction may be committed. After all other errors, it is
    /// not.
    pub async fn commit(mut self) -> Result<Option<Committed>, Failed> {
        let bytes: usize = self
            .writes
            .iter()
            .map(|(key, value)| key.len() + value.as_ref().map_or(0, Vec::len))
            .sum();
        if bytes > MAX_TRANSACTION_BYTES {
            return Err(Failed::Stuck(format!(
                "the transaction writes {bytes} bytes, the limit is {MAX_TRANSACTION_BYTES}: \
                 split it"
            )));
        }
        let now = self.now();
        self.decider.commit(now);
        let outcome = match self.outcome().await {
            Outcome::Committed(_) if self.writes.is_empty() => Ok(None),
            Outcome::Committed(commit) => Ok(Some(Committed { start: self.start, commit })),
            other => Err(self.failed(other)),
        };
        if self.decider.is_busy() {
            self.shared.clone().spawn_in_background(self.finish());
        }
        outcome
    }

    /// Finishes the rest of a commit or a rollback. Otherwise, other clients would have to resolve
    /// the remaining locks, after a status check.
    async fn finish(mut self) {
        self.deadline = Instant::now() + CALL_TIMEOUT;
        while self.decider.is_busy() {
            self.carry_out();
            if !self.step().await {
                break;
            }
        }
    }

    fn now(&self) -> u64 {
        u64::try_from(self.clock_origin.elapsed().as_millis()).unwrap_or(u64::MAX)
    }

    /// Runs the current call and returns its outcome.
    async fn outcome(&mut self) -> Outcome {
        self.deadline = Instant::now() + CALL_TIMEOUT;
        self.obstacle = None;
        loop {
            if let Some(outcome) = self.carry_out() {
                return outcome;
            }
            if !self.step().await {
                return Outcome::Failed("the transaction has nothing to wait for".into());
            }
        }
    }

    /// Starts the requests of the client. Returns the outcome of the call if it has ended.
    fn carry_out(&mut self) -> Option<Outcome> {
        let mut done = None;
        for effect in self.decider.take_effects() {
            let shared = self.shared.clone();
            let late = Instant::now() >= self.deadline;
            let (id, answer): (u64, BoxFuture<'static, Result<Answer, String>>) = match effect {
                Effect::Done(outcome) => {
                    done = Some(outcome);
                    continue;
                }
                Effect::AskTimestamp { id }
                | Effect::AskRegion { id, .. }
                | Effect::Send { id, .. }
                    if late =>
                {
                    // Keep the last obstacle as the reason.
                    (id, Box::pin(std::future::ready(Err(String::new()))))
                }
                Effect::AskTimestamp { id } => {
                    let answer =
                        async move { shared.timestamp_once().await.map(Answer::Timestamp) };
                    (id, Box::pin(answer))
                }
                Effect::AskRegion { id, position } => {
                    let answer = async move {
                        let (region, leader) = shared.region(&position).await?;
                        Ok(Answer::Region(Box::new(region), Some(leader)))
                    };
                    (id, Box::pin(answer))
                }
                Effect::Send { id, store, request } => {
                    let answer = async move {
                        let response = shared.deliver(store, *request).await?;
                        Ok(Answer::Response(Box::new(response)))
                    };
                    (id, Box::pin(answer))
                }
            };
            self.pending_requests.push(Box::pin(async move { (id, answer.await) }));
        }
        done
    }

    /// Waits for an answer, or for the time of the next retry. Returns false if there is nothing to
    /// wait for.
    async fn step(&mut self) -> bool {
        let wakes = self.decider.wakes_at().map(|at| self.clock_origin + Duration::from_millis(at));
        let time = async {
            match wakes {
                Some(at) => sleep_until(at).await,
                None => std::future::pending().await,
            }
        };
        if self.pending_requests.is_empty() && wakes.is_none() {
            return false;
        }
        tokio::select! {
            Some((id, answer)) = self.pending_requests.next() => {
                let answer = self.note(answer);
                let now = self.now();
                self.decider.answered(id, answer, now);
            }
            () = time => {
                let now = self.now();
                self.decider.tick(now);
            }
        }
        true
    }

    /// Records the obstacle in an answer, if there is one.
    fn note(&mut self, answer: Result<Answer, String>) -> Answer {
        let answer = match answer {
            Ok(answer) => answer,
            Err(why) => {
                if !why.is_empty() {
                    self.obstacle = Some(Obstacle::NoAnswer(why));
                }
                return Answer::Nothing;
            }
        };
        if let Answer::Response(response) = &answer {
            match &**response {
                Response::ResolveLock(done) if *done == ResolveLockResponse::default() => {
                    self.deadline = Instant::now() + CALL_TIMEOUT;
                    self.obstacle = None;
                }
                // The lock stays the obstacle until it is resolved.
                Response::CheckTxnStatus(_) | Response::ResolveLock(_) => {}
                other => self.obstacle = obstacle_in(other),
            }
        }
        answer
    }

    /// Converts an unexpected outcome to an error with its reason.
    fn failed(&self, outcome: Outcome) -> Failed {
        let why = |why: String| match &self.obstacle {
            None | Some(Obstacle::Refusal) => why,
            Some(Obstacle::NoAnswer(last)) => format!("{why}; the last error: {last}"),
            Some(Obstacle::Lock(lock)) => still_locked(lock),
        };
        match outcome {
            Outcome::Aborted(text) if self.obstacle.is_none() => Failed::Conflict(text),
            Outcome::Unknown(text) => Failed::Unknown(why(text)),
            Outcome::Aborted(text) | Outcome::Failed(text) => Failed::Stuck(why(text)),
            other => Failed::Stuck(format!("unexpected outcome of the transaction: {other:?}")),
        }
    }
}

impl Drop for Txn {
    fn drop(&mut self) {
        self.shared.holds().end(self.start);
    }
}

/// Returns the lock or the refusal in the answer to a read or a prewrite.
fn obstacle_in(response: &Response) -> Option<Obstacle> {
    let lock = match response {
        Response::BatchGet(answer) => {
            let errors = answer.pairs.iter().filter_map(|pair| pair.error.as_ref());
            errors.chain(&answer.error).find_map(|error| error.locked.clone())
        }
        Response::Prewrite(answer) if answer.errors.iter().any(|e| !e.abort.is_empty()) => {
            return Some(Obstacle::Refusal);
        }
        // Any error except a lock ends the transaction.
        Response::Prewrite(answer) if answer.errors.iter().all(|e| e.locked.is_some()) => {
            answer.errors.iter().find_map(|error| error.locked.clone())
        }
        _ => None,
    };
    lock.map(Obstacle::Lock)
}

/// Describes a lock that did not go away in time.
pub(crate) fn still_locked(lock: &LockInfo) -> String {
    let (key, owner, primary) = (show(&lock.key), lock.lock_version, show(&lock.primary_lock));
    format!(
        "`{key}` is still locked by transaction {owner}, whose primary key is `{primary}`. \
         `tinykv ctl mvcc {key}` shows the lock"
    )
}

/// Returns the lock in an error.
fn lock(error: &KeyError) -> Result<&LockInfo, Failed> {
    error.locked.as_ref().ok_or_else(|| Failed::Stuck(format!("{error:?}")))
}
