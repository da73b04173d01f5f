//! The promises of snapshot isolation, checked after each answer of the store.
//!
//! [`sim::isolation`] must guess the order of transactions from lists. A game knows all timestamps,
//! so it can judge any value, and scans too.

use std::cell::RefCell;
use std::collections::BTreeMap;

use sim::failure::{Failure, Outcome};

use crate::harness::rows::Ts;

/// A transaction's change of a key.
#[derive(Clone, PartialEq, Eq)]
pub enum Change {
    Put(String),
    Delete,
    /// Counts as a write, but keeps the value.
    Lock,
}

/// Keys with their values.
pub type Pairs = BTreeMap<String, String>;

/// A read that the store has answered.
pub struct Read {
    pub at: Ts,
    pub key: String,
    /// True for a scan of the keys that begin with `key`.
    pub is_prefix: bool,
    pub seen: Pairs,
}

/// The facts that the store has told its clients.
#[derive(Default)]
pub struct Model {
    /// The changes of each key, by commit timestamp.
    versions: BTreeMap<String, BTreeMap<Ts, Change>>,
    /// The commit timestamp of each decided transaction, or 0 for a rollback.
    decisions: BTreeMap<Ts, Ts>,
    pub reads: Vec<Read>,
    /// The way in which a client has left the protocol. The store is not to blame after that.
    pub misuse: Option<&'static str>,
    /// If this is set, the broken promises are collected here, and the move continues.
    pub objections: Option<RefCell<Vec<Failure>>>,
}

/// Formats pairs: `alice=90 bob=110`.
pub fn show(pairs: &Pairs) -> String {
    let pairs: Vec<String> = pairs.iter().map(|(k, v)| format!("{k}={}", v.trim_end())).collect();
    if pairs.is_empty() { "nothing".into() } else { pairs.join(" ") }
}

/// Formats a decision.
pub(crate) fn decision(commit: Ts) -> String {
    if commit == 0 { "rolled back".into() } else { format!("committed at {commit}") }
}

impl Read {
    pub fn covers(&self, key: &str) -> bool {
        if self.is_prefix { key.starts_with(&self.key) } else { key == self.key }
    }
}

impl Model {
    /// Records a value that is there from the start.
    pub fn load(&mut self, key: &str, commit: Ts, value: &str) {
        self.versions.entry(key.into()).or_default().insert(commit, Change::Put(value.into()));
    }

    pub(crate) fn on_read(&mut self, read: Read) -> Outcome {
        self.check(&read)?;
        self.reads.push(read);
        Ok(())
    }

    /// Records that the store has committed a primary.
    pub(crate) fn on_commit(
        &mut self,
        start: Ts,
        commit: Ts,
        changes: &[(String, Change)],
    ) -> Outcome {
        self.decisions.entry(start).or_insert(commit);
        self.on_decision(start, commit)?;
        for (key, change) in changes {
            let versions = self.versions.entry(key.clone()).or_default();
            let other = versions.range(start..).map(|(at, _)| *at).find(|at| *at != commit);
            versions.insert(commit, change.clone());
            if let Some(other) = other {
                self.object(
                    "two overlapping transactions have both written one key: an update is lost",
                    format!("a write of {key} was committed at {other}"),
                    format!("transaction {start} began before that, and commits {key} at {commit}"),
                )?;
            }
        }
        self.reads.iter().filter(|read| read.at >= commit).try_for_each(|read| self.check(read))
    }

    /// Checks a decision that the store reports. By itself, it may only decide for a rollback.
    pub(crate) fn on_decision(&mut self, start: Ts, commit: Ts) -> Outcome {
        let earlier = self.decisions.get(&start).copied();
        if *self.decisions.entry(start).or_insert(0) == commit {
            return Ok(());
        }
        self.object(
            "a transaction has two outcomes: it is not atomic",
            format!(
                "transaction {start} was {}",
                earlier.map_or("never committed".into(), decision)
            ),
            format!("now the store treats it as {}", decision(commit)),
        )
    }

    fn check(&self, read: &Read) -> Outcome {
        let mut snapshot = Pairs::new();
        let from = self.versions.range(read.key.clone()..);
        for (key, versions) in from.take_while(|(key, _)| read.covers(key)) {
            let newest = versions.range(..=read.at).rfind(|(_, change)| **change != Change::Lock);
            if let Some((_, Change::Put(value))) = newest {
                snapshot.insert(key.clone(), value.clone());
            }
        }
        if snapshot == read.seen {
            return Ok(());
        }
        self.object(
            "a read does not see its snapshot",
            format!("the transactions that committed up to {} leave {}", read.at, show(&snapshot)),
            format!("transaction {} has read {}", read.at, show(&read.seen)),
        )
    }

    fn object(&self, rule: &str, fact: String, contradiction: String) -> Outcome {
        let failure = Failure::broke(rule, fact, contradiction);
        match &self.objections {
            _ if self.misuse.is_some() => {}
            Some(objections) => objections.borrow_mut().push(failure),
            None => return Err(failure),
        }
        Ok(())
    }
}
