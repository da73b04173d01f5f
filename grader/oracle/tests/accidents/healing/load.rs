//! Clients that write in each mode of commit, and read from all stores at once.
//!
//! Each writer has a key of its own, which is the primary of all its transactions. Whatever has
//! become of one transaction, the writer lets the leader decide it before the next one begins.

use std::collections::BTreeMap;

use bytes::Bytes;
use proto::kvrpcpb::prewrite_request::PessimisticAction;
use proto::kvrpcpb::{
    CheckTxnStatusRequest, CheckTxnStatusResponse, CommitRequest, GetRequest, GetResponse,
    Mutation, Op, PessimisticLockRequest, PessimisticLockResponse, PrewriteRequest,
    PrewriteResponse,
};
use sim::cluster::protocol::{Micros, NodeId};
use sim::cluster::setup::MS;
use sim::failure::Outcome;
use sim::world::CallId;

use super::stores::{STORES, Stores};

/// The time between two looks at the open calls, and between two reads.
const STEP: Micros = 5 * MS;
const READ_EVERY: Micros = 50 * MS;

/// The time to live of a lock, in milliseconds.
const TTL: u64 = 1_000;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Mode {
    TwoPhases,
    Async,
    OnePhase,
    /// Takes a pessimistic lock, and then commits in one phase.
    Pessimistic,
}

pub const MODES: [Mode; 4] = [Mode::TwoPhases, Mode::Async, Mode::OnePhase, Mode::Pessimistic];

/// The call that a writer waits for.
#[derive(Clone, Copy)]
enum Stage {
    Lock,
    Prewrite,
    Commit,
    Decide,
}

struct Writer {
    key: Bytes,
    mode: Mode,
    start: u64,
    open: Option<(Stage, CallId)>,
    /// True if the prewrite of this transaction has ended with an unknown outcome.
    is_in_doubt: bool,
}

/// A get that was sent to a store.
pub struct Read {
    pub store: NodeId,
    pub request: GetRequest,
    call: CallId,
}

pub struct Load {
    writers: Vec<Writer>,
    reads: Vec<Read>,
    next_read: Micros,
    /// The number of committed transactions, by mode.
    pub committed: BTreeMap<Mode, usize>,
    /// The number of those whose timestamp the store chose, and whose outcome was unknown at first.
    pub landed_late: usize,
}

/// Returns a prewrite of one key, whose value is the transaction's timestamp.
pub fn prewrite(key: &Bytes, start: u64, mode: Mode) -> PrewriteRequest {
    let value = start.to_string().into();
    let mut request = PrewriteRequest {
        mutations: vec![Mutation { key: key.clone(), value, ..Default::default() }],
        primary_lock: key.clone(),
        start_version: start,
        lock_ttl: TTL,
        use_async_commit: mode == Mode::Async,
        try_one_pc: matches!(mode, Mode::OnePhase | Mode::Pessimistic),
        ..Default::default()
    };
    if mode == Mode::Pessimistic {
        request.for_update_ts = start;
        request.pessimistic_actions = vec![PessimisticAction::DoPessimisticCheck.into()];
    }
    request
}

impl Writer {
    fn send(&mut self, stores: &mut Stores, stage: Stage, commit: u64) {
        let (key, start, leader) = (&self.key, self.start, stores.leader(&self.key));
        let call = match stage {
            Stage::Lock => {
                let op = Op::PessimisticLock.into();
                let request = PessimisticLockRequest {
                    mutations: vec![Mutation { op, key: key.clone(), ..Default::default() }],
                    primary_lock: key.clone(),
                    start_version: start,
                    for_update_ts: start,
                    lock_ttl: TTL,
                    ..Default::default()
                };
                stores.send(leader, key, "KvPessimisticLock", &request)
            }
            Stage::Prewrite => {
                stores.send(leader, key, "KvPrewrite", &prewrite(key, start, self.mode))
            }
            Stage::Commit => {
                let request = CommitRequest {
                    start_version: start,
                    keys: vec![key.clone()],
                    commit_version: commit,
                    ..Default::default()
                };
                stores.send(leader, key, "KvCommit", &request)
            }
            Stage::Decide => {
                let request = CheckTxnStatusRequest {
                    primary_key: key.clone(),
                    lock_ts: start,
                    current_ts: u64::MAX,
                    rollback_if_not_exist: true,
                    ..Default::default()
                };
                stores.send(leader, key, "KvCheckTxnStatus", &request)
            }
        };
        self.open = Some((stage, call));
    }

    fn begin(&mut self, stores: &mut Stores) {
        self.start = stores.timestamp();
        self.is_in_doubt = false;
        let first = if self.mode == Mode::Pessimistic { Stage::Lock } else { Stage::Prewrite };
        self.send(stores, first, 0);
    }

    /// Sends the next call if the last one has ended. Returns true when a commit is decided.
    fn advance(&mut self, stores: &mut Stores) -> bool {
        let Some((stage, call)) = self.open else { return false };
        let Some(end) = stores.world.ended(call) else { return false };
        let is_unknown = end.result().is_none() && !end.never_happened();
        match stage {
            Stage::Lock => match stores.response::<PessimisticLockResponse>(call) {
                Some(locked) if locked.errors.is_empty() => self.send(stores, Stage::Prewrite, 0),
                _ => self.send(stores, Stage::Decide, 0),
            },
            Stage::Prewrite => match stores.response::<PrewriteResponse>(call) {
                Some(done) if done.errors.is_empty() && done.one_pc_commit_ts == 0 => {
                    let is_chosen = done.min_commit_ts > 0;
                    let commit = if is_chosen { done.min_commit_ts } else { stores.timestamp() };
                    self.send(stores, Stage::Commit, commit);
                }
                _ => {
                    self.is_in_doubt = is_unknown;
                    self.send(stores, Stage::Decide, 0);
                }
            },
            Stage::Commit => self.send(stores, Stage::Decide, 0),
            Stage::Decide => match stores.response::<CheckTxnStatusResponse>(call) {
                Some(status) if status.error.is_none() && status.lock_info.is_none() => {
                    self.open = None;
                    return status.commit_version > 0;
                }
                _ => self.send(stores, Stage::Decide, 0),
            },
        }
        false
    }
}

impl Load {
    /// Creates two writers for each mode.
    pub fn new() -> Self {
        let writer = |(number, mode)| Writer {
            key: format!("k{number}").into(),
            mode,
            start: 0,
            open: None,
            is_in_doubt: false,
        };
        let writers = MODES.into_iter().chain(MODES).enumerate().map(writer).collect();
        let committed = BTreeMap::new();
        Load { writers, reads: Vec::new(), next_read: 0, committed, landed_late: 0 }
    }

    pub fn keys(&self) -> Vec<Bytes> {
        self.writers.iter().map(|writer| writer.key.clone()).collect()
    }

    /// Returns true if all transactions are decided.
    pub fn is_idle(&self) -> bool {
        self.writers.iter().all(|writer| writer.open.is_none())
    }

    /// Runs the world while the writers begin one transaction after the other.
    pub fn write(&mut self, stores: &mut Stores, span: Micros) -> Outcome {
        for _ in 0..span / STEP {
            let idle = self.writers.iter_mut().filter(|writer| writer.open.is_none());
            idle.for_each(|writer| writer.begin(stores));
            self.finish(stores, STEP)?;
        }
        Ok(())
    }

    /// Runs the world while the writers only finish their transactions.
    pub fn finish(&mut self, stores: &mut Stores, span: Micros) -> Outcome {
        for _ in 0..span / STEP {
            self.read(stores);
            stores.world.run_for(STEP)?;
            for writer in &mut self.writers {
                if writer.advance(stores) {
                    *self.committed.entry(writer.mode).or_default() += 1;
                    let is_late = writer.is_in_doubt && writer.mode != Mode::TwoPhases;
                    self.landed_late += usize::from(is_late);
                }
            }
        }
        Ok(())
    }

    /// Asks all stores for the key of a transaction that is under way, if it is time.
    fn read(&mut self, stores: &mut Stores) {
        let busy: Vec<&Writer> = self.writers.iter().filter(|w| w.open.is_some()).collect();
        if busy.is_empty() || stores.world.now() < self.next_read {
            return;
        }
        self.next_read = stores.world.now() + READ_EVERY;
        let key = stores.world.rng().pick(&busy).key.clone();
        let request = GetRequest { key, version: stores.timestamp(), ..Default::default() };
        for store in STORES {
            let call = stores.send(store, &request.key, "KvGet", &request);
            self.reads.push(Read { store, request: request.clone(), call });
        }
    }

    /// Returns the reads since the last call that have succeeded, each with its value.
    pub fn take_reads(&mut self, stores: &Stores) -> Vec<(Read, Bytes)> {
        let answered = |read: Read| {
            let response: GetResponse = stores.response(read.call)?;
            response.error.is_none().then_some((read, response.value))
        };
        self.reads.drain(..).filter_map(answered).collect()
    }
}
