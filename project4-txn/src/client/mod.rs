//! The client's half of Percolator: begins and commits transactions, and resolves locks of others
//! (stage 4D).
//!
//! A store decides only for its own keys, one request at a time. The client turns these decisions
//! into a transaction. It buffers the writes until the commit and knows which region has which key.
//! It can die after any of its messages, and the order of the messages keeps the data correct.
//!
//! ```text
//! begin      get a timestamp: it identifies the transaction, and the moment that it reads
//! get        group the keys by region; check and resolve the locks that block the read
//! put        write into a local buffer
//! commit     prewrite all keys, in all regions at once; each lock names one key, the primary
//!            get a second timestamp
//!            commit the primary: with this one write, the transaction is committed
//!            report to the user; commit the other keys in the background
//! ```
//!
//! # How the client works
//!
//! [`Client`] has no sockets and no clock. The caller passes in calls, answers and the time
//! ([`Client::answered`], [`Client::tick`]), and takes requests from its outbox ([`Effect`]). A
//! driver owns the sockets, timers and timeouts. In the simulator, the driver is a node that can
//! die between any two messages. In `tinykv`, it is `bin/tinykv/client/transaction.rs`.
//!
//! Internally, the client handles pieces of *work* (`work.rs`): a job and its keys. A piece is
//! split if it covers several regions or is too large for one request (`parts.rs`). After a region
//! error, it waits and is split again, because the region may have changed. If it finds a lock, the
//! client first resolves the lock (`resolve.rs`) and then sends the piece again.
//!
//! # Invariants
//!
//! - The primary is one key, the same in all requests of a transaction.
//! - With two phases, a secondary is committed only after the primary's store has confirmed the
//!   commit of the primary.
//! - [`Outcome::Committed`] and [`Outcome::Aborted`] are final. If the response to a commit is
//!   lost, and no later response settles the question, the outcome is [`Outcome::Unknown`]. Nothing
//!   is rolled back then, because the transaction may be committed.
//! - Reads see one snapshot, together with the transaction's own writes.
//!
//! # Left out
//!
//! - Scans and pessimistic locks.
//! - Heartbeats. If a transaction takes longer than its locks live, others may roll it back. Its
//!   user then gets an error.
//! - Several transactions at a time. Use one client for each.
//! - Random pauses. TiKV's Go client uses them so that the losers of a race do not collide again.
//!   Here, as in the Rust client, the pauses double and are always the same.
//!
//! The protocol is in section 2.2 of the Percolator paper. TiKV's clients add the one-phase commit
//! ([`Config::one_pc`]) and async commit ([`Client::with_async_commit`]).

#![allow(dead_code, unused_imports, reason = "stage 4D may stay unwritten")]

mod async_commit;
mod commit;
mod parts;
mod prewrite;
mod read;
mod regions;
mod resolve;
mod rollback;
mod wire;
mod work;

use std::collections::{BTreeMap, BTreeSet};

use proto::metapb::{Peer, Region};

use crate::TimeStamp;
use regions::Regions;
use work::{Job, Work};

pub use wire::{Request, Response};

/// A user's key.
pub type Key = Vec<u8>;

/// The settings of a client. Times are in milliseconds.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Config {
    /// The time to live of a lock, counted from its prewrite.
    pub lock_ttl: u64,
    /// Use one-phase commit if all keys belong to one region.
    pub one_pc: bool,
    /// The maximum number of attempts for a piece of work.
    pub tries: u32,
    /// The first pause between two attempts, and the longest one. Each pause is twice as long as
    /// the previous one.
    pub pauses: (u64, u64),
}

impl Default for Config {
    /// Close to the official Rust client: ten attempts, with pauses of one second in total.
    fn default() -> Self {
        Config { lock_ttl: 3_000, one_pc: false, tries: 10, pauses: (2, 500) }
    }
}

/// A request to the driver. Each request except `Done` has a number. The driver answers it once, by
/// a call to [`Client::answered`] with that number.
#[derive(Debug, Clone, PartialEq)]
pub enum Effect {
    /// Get a timestamp from the oracle.
    AskTimestamp {
        /// The number of the request.
        id: u64,
    },
    /// Find the region that contains this position (a memcomparable encoding), and its leader.
    AskRegion {
        /// The number of the request.
        id: u64,
        /// A position in the region.
        position: Vec<u8>,
    },
    /// Send a request to a store.
    Send {
        /// The number of the request.
        id: u64,
        /// The id of the store.
        store: u64,
        /// The message to send.
        request: Box<Request>,
    },
    /// The user's call has ended.
    Done(Outcome),
}

/// The answer to a request of the client.
#[derive(Debug, Clone, PartialEq)]
pub enum Answer {
    Timestamp(TimeStamp),
    /// A region and its leader, if one is known.
    Region(Box<Region>, Option<Peer>),
    /// A store's response.
    Response(Box<Response>),
    /// No answer, because the connection failed or the request timed out. The store may have
    /// executed the request, or may still do so.
    Nothing,
}

/// The outcome of a user's call.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Outcome {
    /// The transaction has begun, at this timestamp.
    Began(TimeStamp),
    /// The values of the keys at the transaction's start, with its own writes.
    Read(BTreeMap<Key, Option<Vec<u8>>>),
    /// The transaction is committed at this timestamp.
    Committed(TimeStamp),
    /// The transaction is not committed and never will be. Contains the reason.
    Aborted(String),
    /// It is unknown whether the transaction is committed or will be. Contains the reason.
    Unknown(String),
    /// The call failed, and the transaction continues. The call has written nothing. Contains the
    /// reason.
    Failed(String),
}

/// The state of the transaction, and the answer that the client waits for.
#[derive(Debug)]
enum Phase {
    /// There is no transaction.
    Idle,
    /// Waits for the start timestamp.
    Beginning,
    /// The transaction has begun, and no call is running.
    Active,
    /// Waits for the values of the keys in `left`.
    Reading { left: BTreeSet<Key>, found: BTreeMap<Key, Option<Vec<u8>>> },
    /// Waits for the locks of the keys in `left`. `unsure` is true if a one-phase or async commit
    /// was sent and not answered.
    Prewriting { left: BTreeSet<Key>, unsure: bool },
    /// Waits for the primary's commit. `unsure` is true if a commit was sent and not answered.
    Committing { unsure: bool },
}

/// The current transaction.
#[derive(Debug, Default)]
struct Txn {
    start_ts: TimeStamp,
    /// The time at which it began, by the client's clock.
    began: u64,
    /// The buffered writes. `None` deletes the key.
    writes: BTreeMap<Key, Option<Vec<u8>>>,
    /// The first key that was written.
    primary: Option<Key>,
    /// During an async commit, the largest timestamp that a store has chosen so far.
    async_ts: Option<TimeStamp>,
}

/// A client. See the module documentation.
#[derive(Debug)]
pub struct Client {
    config: Config,
    async_commit: bool,
    regions: Regions,
    txn: Txn,
    phase: Phase,
    /// The number of the current call. Answers to earlier calls are ignored.
    call: u64,
    /// The work that waits for an answer, by the number of the request. Requests to a store also
    /// have the region.
    asked: BTreeMap<u64, (Work, Option<u64>)>,
    /// The work that continues at a given time.
    sleeping: Vec<(u64, Work)>,
    /// The outcomes of other transactions: their commit timestamp, or zero after a rollback.
    fates: BTreeMap<TimeStamp, TimeStamp>,
    effects: Vec<Effect>,
    next_id: u64,
    now: u64,
}

impl Client {
    /// Creates a client that knows no regions yet.
    pub fn new(config: Config) -> Self {
        Client {
            config,
            async_commit: false,
            regions: Regions::default(),
            txn: Txn::default(),
            phase: Phase::Idle,
            call: 0,
            asked: BTreeMap::new(),
            sleeping: Vec::new(),
            fates: BTreeMap::new(),
            effects: Vec::new(),
            next_id: 0,
            now: 0,
        }
    }

    /// Begins a transaction. Background work of an earlier transaction continues.
    pub fn begin(&mut self, now: u64) {
        self.now = now;
        self.call += 1;
        self.txn = Txn { began: now, ..Txn::default() };
        self.fates.clear();
        self.phase = Phase::Beginning;
        self.start(Job::Begin, Vec::new());
    }

    /// Reads keys.
    pub fn get(&mut self, keys: &[Key], now: u64) {
        self.now = now;
        self.call += 1;
        if matches!(self.phase, Phase::Active) {
            self.read(keys);
        } else {
            self.done(Outcome::Failed("cannot read: no transaction has begun".into()));
        }
    }

    /// Buffers a write.
    pub fn put(&mut self, key: Key, value: Vec<u8>) {
        self.write(key, Some(value));
    }

    /// Buffers a deletion.
    pub fn delete(&mut self, key: Key) {
        self.write(key, None);
    }

    fn write(&mut self, key: Key, value: Option<Vec<u8>>) {
        self.txn.primary.get_or_insert_with(|| key.clone());
        self.txn.writes.insert(key, value);
    }

    /// Commits and ends the transaction. The outcome is `Committed`, `Aborted` or `Unknown`.
    pub fn commit(&mut self, now: u64) {
        self.now = now;
        self.call += 1;
        if !matches!(self.phase, Phase::Active) {
            self.done(Outcome::Failed("cannot commit: no transaction has begun".into()));
        } else if self.txn.writes.is_empty() {
            // A transaction that only reads has nothing to commit.
            self.end(Outcome::Committed(self.txn.start_ts));
        } else {
            self.prewrite();
        }
    }

    /// Drops a transaction before its commit, without an outcome. The stores know nothing of it
    /// yet, so there is nothing to undo.
    pub fn forget(&mut self) {
        self.call += 1;
        self.phase = Phase::Idle;
    }

    /// Handles the answer to a request. Ignores it if the call that needed it has ended.
    pub fn answered(&mut self, id: u64, answer: Answer, now: u64) {
        self.now = now;
        let Some((work, region)) = self.asked.remove(&id) else { return };
        if !self.is_stale(&work) {
            self.take(work, region, answer);
        }
    }

    /// Handles the passing of time: continues the work that is due.
    pub fn tick(&mut self, now: u64) {
        self.now = now;
        let (due, later) =
            std::mem::take(&mut self.sleeping).into_iter().partition(|(at, _)| *at <= now);
        self.sleeping = later;
        let due: Vec<(u64, Work)> = due;
        for (_, work) in due {
            if !self.is_stale(&work) {
                self.send(work);
            }
        }
    }

    /// Returns the time of the next [`Client::tick`] that has work to do.
    pub fn wakes_at(&self) -> Option<u64> {
        self.sleeping.iter().map(|(at, _)| *at).min()
    }

    /// Returns true if any work is in progress, including background work.
    pub fn is_busy(&self) -> bool {
        !self.asked.is_empty() || !self.sleeping.is_empty()
    }

    /// Returns the requests to the driver, in order.
    pub fn take_effects(&mut self) -> Vec<Effect> {
        std::mem::take(&mut self.effects)
    }

    /// Ends the call but not the transaction.
    fn done(&mut self, outcome: Outcome) {
        self.effects.push(Effect::Done(outcome));
    }

    /// Ends the transaction.
    fn end(&mut self, outcome: Outcome) {
        self.phase = Phase::Idle;
        // The remaining foreground work is no longer needed.
        self.call += 1;
        self.done(outcome);
    }
}
