//! The state of one key in the model, and the rows that stand for it.

use std::collections::{BTreeMap, BTreeSet};

use crate::harness::rows::{Kind, Lock, Row, Ts, Write};

/// The value of a protected rollback record.
const PROTECTED: &[u8] = b"p";

/// A key without rows.
pub(super) static EMPTY: Key = Key {
    lock: None,
    commits: BTreeMap::new(),
    dead: BTreeSet::new(),
    protected: BTreeSet::new(),
    values: BTreeMap::new(),
};

/// The lock, the commits and the rollbacks of a key.
///
/// A rollback is in `dead`, whether it has its own record or is a flag of a commit.
#[derive(Default, Clone, PartialEq, Eq)]
pub(crate) struct Key {
    pub lock: Option<Lock>,
    /// Committed changes, by commit timestamp. None of them has the flag `overlapped`.
    pub commits: BTreeMap<Ts, Write>,
    /// The start timestamps of transactions that were rolled back on this key.
    pub dead: BTreeSet<Ts>,
    /// The timestamps of the protected rollback records.
    pub protected: BTreeSet<Ts>,
    /// Long values, by start timestamp.
    pub values: BTreeMap<Ts, Vec<u8>>,
}

impl Key {
    pub(crate) fn own_commit(&self, start: Ts) -> Option<Ts> {
        self.commits.iter().find(|(_, write)| write.start == start).map(|(at, _)| *at)
    }

    pub(crate) fn own_lock(&self, start: Ts) -> Option<&Lock> {
        self.lock.as_ref().filter(|lock| lock.start == start)
    }

    pub(crate) fn other_lock(&self, start: Ts) -> Option<&Lock> {
        self.lock.as_ref().filter(|lock| lock.start != start)
    }

    pub(crate) fn owned_by(&self, start: Ts) -> bool {
        self.own_lock(start).is_some()
    }

    /// Returns the lock, if its owner may commit a change at or below `at`.
    pub(crate) fn blocking_lock(&self, at: Ts) -> Option<&Lock> {
        let changes = |lock: &&Lock| matches!(lock.kind, Kind::Put | Kind::Delete);
        self.lock.as_ref().filter(changes).filter(|lock| lock.start.max(lock.min_commit) <= at)
    }

    /// Returns true if the transaction has a commit or a rollback here.
    pub(crate) fn has_record(&self, start: Ts) -> bool {
        self.own_commit(start).is_some() || self.dead.contains(&start)
    }

    /// Returns the commit timestamp of the newest put or deletion at or below `at`.
    pub fn change(&self, at: Ts) -> Option<Ts> {
        let newest = self.commits.range(..=at).rev().find(|(_, write)| write.kind != Kind::Lock);
        newest.map(|(commit, _)| *commit)
    }

    /// Returns the value for a reader at `at` that ignores the lock.
    pub fn value(&self, at: Ts) -> Option<&[u8]> {
        let write = &self.commits[&self.change(at)?];
        write.value.as_ref().or(self.values.get(&write.start)).map(Vec::as_slice)
    }

    /// Turns the transaction's lock into a commit, if it has one.
    pub fn commit(&mut self, start: Ts, at: Ts) {
        if let Some(lock) = self.lock.take_if(|lock| lock.start == start) {
            self.commits.insert(at, Write { value: lock.value, ..Write::new(lock.kind, start) });
            self.protected.remove(&at);
            self.dead.extend(lock.rollbacks.iter().find(|rollback| **rollback == at));
        }
    }

    /// Rolls back a transaction that has not committed.
    pub(crate) fn kill(&mut self, start: Ts) {
        self.lock.take_if(|lock| lock.start == start);
        self.values.remove(&start);
        self.dead.insert(start);
    }

    /// Returns the record at exactly this timestamp, as a store holds it.
    pub fn record(&self, at: Ts) -> Option<Write> {
        let is_dead = self.dead.contains(&at);
        if let Some(write) = self.commits.get(&at) {
            return Some(Write { overlapped: is_dead, ..write.clone() });
        }
        let value = self.protected.contains(&at).then(|| PROTECTED.to_vec());
        is_dead.then(|| Write { value, ..Write::new(Kind::Rollback, at) })
    }

    pub fn rows(&self, name: &[u8]) -> Vec<Row> {
        let mut rows = Vec::new();
        rows.extend(self.lock.clone().map(|lock| Row::Lock(name.to_vec(), lock)));
        let times: BTreeSet<Ts> = self.commits.keys().chain(&self.dead).copied().collect();
        for at in times.into_iter().rev() {
            rows.extend(self.record(at).map(|write| Row::Write(name.to_vec(), at, write)));
        }
        for (start, value) in self.values.iter().rev() {
            rows.push(Row::Value(name.to_vec(), *start, value.clone()));
        }
        rows
    }

    /// Adds a row. A rollback record that is malformed counts as a commit, so that it equals no
    /// expected state and is shown as it is.
    pub(super) fn add_row(&mut self, row: Row) {
        match row {
            Row::Lock(_, lock) => self.lock = Some(lock),
            Row::Write(_, at, Write { kind: Kind::Rollback, start, value, overlapped: false })
                if start == at =>
            {
                self.dead.insert(at);
                self.protected.extend((value.as_deref() == Some(PROTECTED)).then_some(at));
            }
            Row::Write(_, at, write) => {
                self.dead.extend(write.overlapped.then_some(at));
                self.commits.insert(at, Write { overlapped: false, ..write });
            }
            Row::Value(_, start, value) => drop(self.values.insert(start, value)),
            Row::Strange(..) => {}
        }
    }
}
