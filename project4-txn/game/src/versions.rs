//! The rows of the store, as the versions and the lock of each key.

use std::collections::BTreeMap;

use txn_suite::harness::rows::{Kind, Row, Ts};

/// A record of the column family `write`, or a lock.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct Version {
    /// The commit timestamp of a record. A rollback and a lock have their start here.
    pub at: Ts,
    pub start: Ts,
    pub kind: Kind,
    /// The value of a put, wherever it is stored.
    pub value: Option<String>,
}

#[derive(Clone, Default, PartialEq, Eq)]
pub(crate) struct Key {
    /// The oldest comes first.
    pub records: Vec<Version>,
    /// The lock, with its primary.
    pub lock: Option<(Version, String)>,
}

#[derive(PartialEq, Eq)]
pub(crate) struct Keys(pub BTreeMap<String, Key>);

fn string(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).trim_end().into()
}

impl Keys {
    pub fn of(rows: &[Row]) -> Self {
        let mut long = BTreeMap::new();
        for row in rows {
            if let Row::Value(key, start, value) = row {
                long.insert((key, *start), value);
            }
        }
        let version = |key, at, start, kind, short: &Option<Vec<u8>>| {
            let value = short.as_ref().or(long.get(&(key, start)).copied());
            Version { at, start, kind, value: value.map(|value| string(value)) }
        };
        let mut keys = BTreeMap::<String, Key>::new();
        for row in rows {
            match row {
                Row::Lock(key, lock) => {
                    let new = version(key, lock.start, lock.start, lock.kind, &lock.value);
                    keys.entry(string(key)).or_default().lock = Some((new, string(&lock.primary)));
                }
                Row::Write(key, at, write) => {
                    let new = version(key, *at, write.start, write.kind, &write.value);
                    keys.entry(string(key)).or_default().records.push(new);
                }
                Row::Value(..) | Row::Strange(..) => {}
            }
        }
        for key in keys.values_mut() {
            key.records.sort_by_key(|record| record.at);
        }
        Keys(keys)
    }

    pub fn get(&self, key: &str) -> Key {
        self.0.get(key).cloned().unwrap_or_default()
    }
}

impl Key {
    /// Returns the last put or deletion at or before a timestamp.
    pub fn visible(&self, at: Ts) -> Option<&Version> {
        self.records
            .iter()
            .rfind(|one| one.at <= at && matches!(one.kind, Kind::Put | Kind::Delete))
    }

    /// Returns the newest commit of another transaction after `start`.
    pub fn commit_after(&self, start: Ts) -> Option<&Version> {
        self.records
            .iter()
            .rfind(|one| one.at > start && one.start != start && one.kind != Kind::Rollback)
    }

    /// Returns the record of a transaction.
    pub fn record_of(&self, start: Ts) -> Option<&Version> {
        self.records.iter().find(|one| one.start == start)
    }

    /// Returns the start of the transaction that holds the lock.
    pub fn holder(&self) -> Option<Ts> {
        self.lock.as_ref().map(|(lock, _)| lock.start)
    }
}
