//! The record of a run, and the rules that it must keep.
//!
//! Clients record what they have written, read and been told. At the end, [`History::check`]
//! compares that with the records in the stores. A failure names one transaction, and lists the
//! calls about it in the order in which the stores have answered them.

use std::collections::{BTreeMap, BTreeSet};

use proto::kvrpcpb::Action;
use sim::failure::{Failure, show};
use txn::client::{Key, Outcome};
use txn_suite::harness::rows::{Kind, Row, Write};
use txn_suite::harness::world::ms;

use crate::deletions::{self, Deletions, is_receipt};
use crate::rpc::key;
use crate::sender::Sender;

/// The number of calls that a failure shows from the beginning, and from the end.
const SHOWN: usize = 20;

/// The value of a key, if it has one.
pub(crate) type Value = Option<Vec<u8>>;

/// Something that has happened to a transaction. Tests name the events that they must reach.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Event {
    /// It was open for longer than the time to live of a lock before it wrote.
    OpenForSeconds,
    SeveralPessimisticLocks,
    SharedLock,
    /// Its primary is longer than a key may be.
    LongPrimary,
    /// Another of its keys is longer than a key may be.
    LongSecondary,
    /// A region has accepted its prewrite.
    Prewritten,
    /// A region has accepted its prewrite, and promised a commit timestamp.
    AsyncLocks,
    /// A region has committed it in one phase.
    OnePhase,
    /// A region has accepted its prewrite, but had no timestamp up to `max_commit_ts`.
    FellBack,
    /// A prewrite got a key error other than `locked`.
    Refused,
    /// A prewrite got a region error.
    RegionError,
    /// A prewrite got no answer.
    Unanswered,
    /// A retry was sent after `max_commit_ts`, and still got a commit timestamp.
    RetriedAfterMaxCommitTs,
    /// Its client was told that it is committed.
    Committed,
    /// Its client died before it had finished.
    Died,
    /// Another client has met a lock, and found nothing at the primary.
    PrimaryMissing,
    /// Another client has pushed its `min_commit_ts`.
    Pushed,
    /// Another client, not the primary's store, has checked its secondaries.
    SecondariesChecked,
    /// A status check has reported its commit.
    FoundCommitted,
    CommittedByOthers,
    RolledBackByOthers,
    /// Another client has sent a PessimisticRollback without keys.
    ReleasedWithoutKeys,
    /// It belongs to this kind of client.
    By(Sender),
    /// It has locked a key again in order to write it.
    LockedAgain,
    /// A failed batch of locks has released a key that it did not hold before, or one that it held.
    ReleasedNewKey,
    ReleasedHeldKey,
    /// It is pessimistic, and has read its keys without locking them.
    ReadWithoutLock,
    /// Its client has called `commit` again, after an error.
    RepeatedCommit,
    /// Its client has paused for longer than its pessimistic locks live.
    OutlivedItsLocks,
    /// Its client has rolled back after a commit that may have succeeded.
    RollbackAfterUnknownOutcome,
    /// A store has refused its client's rollback.
    RollbackRefused,
    /// It has left locks that name an abandoned primary, and has continued.
    ChangedPrimary,
    /// Another client has asked at its abandoned primary.
    AskedAtAbandonedPrimary,
    /// A client of this kind has asked about it without `verify_is_primary`.
    AskedWithoutVerifying(Sender),
    /// The Rust client has resolved its locks in a whole region.
    RegionResolvedByRust,
    /// A Go reader has passed its lock, because it remembers a rollback.
    PassedAsRolledBack,
    CollectedByGo,
    CollectedByRust,
    /// Its primary is a receipt.
    ReceiptIsPrimary,
    /// A deletion has removed the value of its receipt, from the lock or from the record.
    LockDeleted,
    ReceiptDeleted,
}

/// The record of one transaction.
#[derive(Default)]
pub(crate) struct Txn {
    /// The new values. `None` means that the key is only locked.
    pub writes: BTreeMap<Key, Value>,
    /// The values from which it has computed the new ones.
    pub based_on: BTreeMap<Key, Value>,
    pub abandoned_primary: Option<Key>,
    /// The outcome that its client has reported, if any.
    pub outcome: Option<Outcome>,
    pub events: BTreeSet<Event>,
    /// The shortest time to live that it has asked for, in milliseconds from its start.
    ttl: Option<u64>,
}

impl Txn {
    /// Records the time to live in a request for locks.
    pub fn asks_for(&mut self, ttl: u64) {
        self.ttl = Some(self.ttl.map_or(ttl, |shortest| shortest.min(ttl)));
    }
}

/// A record of a commit: its key, its timestamp and its content.
type Commit<'r> = (&'r Key, u64, &'r Write);

/// A broken rule, and the start timestamp of the transaction that shows it.
type Broken = (u64, Failure);

#[derive(Default)]
pub(crate) struct History {
    /// The text of each answered call, with the transaction that it is about.
    pub calls: Vec<(u64, String)>,
    pub deletions: Deletions,
    txns: BTreeMap<u64, Txn>,
    reads: Vec<(u64, Key, Value)>,
    /// The timestamp up to which a collector may end live transactions.
    safe_point: u64,
    broken: Option<Broken>,
}

impl History {
    pub fn txn(&mut self, start: u64) -> &mut Txn {
        self.txns.entry(start).or_default()
    }

    pub fn read(&mut self, at: u64, key: &Key, value: Value) {
        if !is_receipt(key) {
            self.reads.push((at, key.clone(), value));
        }
    }

    pub fn raise_safe_point(&mut self, safe_point: u64) {
        self.safe_point = self.safe_point.max(safe_point);
    }

    /// Returns the number of transactions that went through all of these events.
    pub fn count(&self, events: &[Event]) -> usize {
        let has_all = |txn: &&Txn| events.iter().all(|event| txn.events.contains(event));
        self.txns.values().filter(has_all).count()
    }

    /// Returns the start timestamps of the transactions that went through this event.
    pub fn with(&self, event: Event) -> BTreeSet<u64> {
        let found = self.txns.iter().filter(|(_, txn)| txn.events.contains(&event));
        found.map(|(start, _)| *start).collect()
    }

    /// Records a broken rule. Only the first one is kept, because later ones may follow from it.
    pub fn fail(&mut self, txn: u64, failure: Failure) {
        self.broken.get_or_insert((txn, failure));
    }

    pub fn has_failed(&self) -> bool {
        self.broken.is_some()
    }

    /// Returns the broken rule with the calls about its transaction.
    pub fn failure(&self) -> Option<String> {
        let (txn, failure) = self.broken.as_ref()?;
        let about = self.calls.iter().filter(|(about, _)| about == txn);
        let mut calls: Vec<&str> = about.map(|(_, text)| text.as_str()).collect();
        if calls.len() > 2 * SHOWN {
            calls.splice(SHOWN..calls.len() - SHOWN, ["   ..."]);
        }
        Some(format!("{failure}\n\nThe calls about transaction {txn}:\n{}", calls.join("\n")))
    }

    /// Checks that a store may call the transaction `start` rolled back at the time `now`.
    pub fn check_rollback(&mut self, start: u64, now: u64, action: Action) {
        let is_collected = start <= self.safe_point;
        let txn = self.txn(start);
        let expires = start / ms(1) + txn.ttl.unwrap_or_default();
        let has_given_up = matches!(txn.outcome, Some(Outcome::Aborted(_)))
            || txn.events.contains(&Event::RollbackAfterUnknownOutcome)
            || txn.events.contains(&Event::ReleasedHeldKey);
        // A client that finds the commit may remove an abandoned lock before it expires. A later
        // question at that key gets this action, which clients do not remember as a rollback.
        let was_abandoned_lock = action == Action::LockNotExistDoNothing
            && txn.events.contains(&Event::FoundCommitted)
            && txn.events.contains(&Event::AskedAtAbandonedPrimary);
        if now <= expires && !has_given_up && !is_collected && !was_abandoned_lock {
            let failure = Failure::broke(
                "a live transaction was rolled back by another client",
                format!(
                    "transaction {start} has not aborted, and its locks live until {expires} ms"
                ),
                format!("at {now} ms, its primary's store reports a rollback ({action:?})"),
            );
            self.fail(start, failure);
        }
    }

    /// Checks the rows that the stores hold after all locks have expired and were resolved.
    pub fn check(&mut self, rows: &[Row]) {
        deletions::check(self, rows);
        for txn in self.txns.values_mut() {
            txn.writes.retain(|key, _| !is_receipt(key));
        }
        let mut commits: Vec<Commit> = Vec::new();
        for row in rows {
            match row {
                Row::Write(key, _, write) if write.kind == Kind::Rollback || is_receipt(key) => {}
                Row::Write(key, at, write) => commits.push((key, *at, write)),
                Row::Lock(locked, lock) => {
                    let (start, expired) = (lock.start, lock.start / ms(1) + lock.ttl);
                    let failure = Failure::broke(
                        "a key stays locked beyond its time to live",
                        format!("the lock of {start} on {} expired at {expired} ms", key(locked)),
                        format!(
                            "another client has resolved it since, but the {:?} lock stays",
                            lock.kind
                        ),
                    );
                    return self.fail(start, failure);
                }
                other => panic!("cannot decode a row: {}", other.show()),
            }
        }
        commits.sort_by_key(|(_, at, _)| *at);
        let checked = self
            .txns
            .iter()
            .try_for_each(|(start, txn)| check_atomic(*start, txn, &commits))
            .and_then(|()| check_updates(&self.txns, &commits))
            .and_then(|()| check_sums(&commits))
            .and_then(|()| self.reads.iter().try_for_each(|read| check_read(read, &commits)));
        if let Err((txn, failure)) = checked {
            self.fail(txn, failure);
        }
    }
}

/// Returns the money in an account. An account without a value has none.
pub(crate) fn balance(value: Option<&[u8]>) -> i64 {
    value.and_then(|value| str::from_utf8(value).ok()?.parse().ok()).unwrap_or_default()
}

/// Checks that a transaction has committed all its writes at one timestamp, or none.
fn check_atomic(start: u64, txn: &Txn, commits: &[Commit]) -> Result<(), Broken> {
    let own: Vec<&Commit> = commits.iter().filter(|(_, _, write)| write.start == start).collect();
    let at = own.first().map(|(_, at, _)| *at);
    let is_as_told = match &txn.outcome {
        // The client cannot know which of its commits has taken effect.
        Some(Outcome::Committed(_)) if txn.events.contains(&Event::RepeatedCommit) => at.is_some(),
        Some(Outcome::Committed(told)) => at == Some(told.get()),
        Some(Outcome::Aborted(_)) => at.is_none(),
        _ => true,
    };
    let is_as_written = |(key, _, write): &&Commit| {
        let kind = if write.value.is_some() { Kind::Put } else { Kind::Lock };
        txn.writes.get(*key) == Some(&write.value) && write.kind == kind
    };
    let what = if own.iter().any(|(_, other, _)| Some(*other) != at) {
        "a transaction is committed at two timestamps"
    } else if at.is_some() && own.len() != txn.writes.len() {
        "a transaction is committed on only some of its keys"
    } else if !own.iter().all(is_as_written) {
        "a commit has a change that its transaction did not ask for"
    } else if !is_as_told {
        "a transaction did not end as its client was told"
    } else {
        return Ok(());
    };
    let write = |(name, value): (&Key, &Value)| match value {
        Some(value) => format!("sets {} to {}", key(name), show(value)),
        None => format!("only locks {}", key(name)),
    };
    let writes = txn.writes.iter().map(write).collect::<Vec<_>>().join(", ");
    let told = match &txn.outcome {
        Some(Outcome::Committed(at)) => format!("a commit at {at}"),
        Some(Outcome::Aborted(why)) => format!("an abort ({why})"),
        _ => "no outcome".into(),
    };
    let row = |(key, at, write): &&Commit| Row::Write((*key).clone(), *at, (*write).clone());
    let rows = txn_suite::harness::rows::show_rows(&own.iter().map(row).collect::<Vec<_>>());
    let fact = format!("transaction {start} {writes}; its client reported {told}");
    Err((start, Failure::broke(what, fact, format!("the stores have committed {rows}"))))
}

/// Checks that each commit replaces the value that its transaction has read.
fn check_updates(txns: &BTreeMap<u64, Txn>, commits: &[Commit]) -> Result<(), Broken> {
    let mut values = BTreeMap::new();
    for (account, at, write) in commits.iter().filter(|(.., write)| write.kind == Kind::Put) {
        let replaced = values.insert(*account, write.value.as_deref()).flatten();
        let read = txns[&write.start].based_on.get(*account).and_then(Option::as_deref);
        if read != replaced {
            let (start, account) = (write.start, key(account));
            let failure = Failure::broke(
                "an update is lost",
                format!("transaction {start} has read {} in {account}", balance(read)),
                format!("its commit at {at} replaces {}, which it has not seen", balance(replaced)),
            );
            return Err((start, failure));
        }
    }
    Ok(())
}

/// Checks that the sum of all accounts is 0 after each commit timestamp.
fn check_sums(commits: &[Commit]) -> Result<(), Broken> {
    let mut accounts = BTreeMap::new();
    for together in commits.chunk_by(|a, b| a.1 == b.1) {
        for (account, _, write) in together.iter().filter(|(.., write)| write.kind == Kind::Put) {
            accounts.insert(key(account), balance(write.value.as_deref()));
        }
        let (sum, (_, at, write)) = (accounts.values().sum::<i64>(), together[0]);
        if sum != 0 {
            let failure = Failure::broke(
                "the total amount of money has changed",
                "all accounts began with 0, and money was only moved between them",
                format!("the commit at {at} leaves a sum of {sum}: {accounts:?}"),
            );
            return Err((write.start, failure));
        }
    }
    Ok(())
}

/// Checks that a read has seen the newest version at its timestamp.
fn check_read((at, read, seen): &(u64, Key, Value), commits: &[Commit]) -> Result<(), Broken> {
    let is_visible =
        |(key, ts, write): &&Commit| *key == read && ts <= at && write.kind == Kind::Put;
    let newest = commits.iter().rfind(is_visible);
    if newest.and_then(|(.., write)| write.value.as_ref()) == seen.as_ref() {
        return Ok(());
    }
    let seen = seen.as_deref().map_or("nothing".into(), show);
    let (txn, version) = newest.map_or((*at, "nothing".into()), |(key, ts, write)| {
        (write.start, Row::Write((*key).clone(), *ts, (*write).clone()).show())
    });
    let failure = Failure::broke(
        "a read has not seen its snapshot",
        format!("a read of {} at {at} returned {seen}", key(read)),
        format!("the newest version at that timestamp is {version}"),
    );
    Err((txn, failure))
}
