//! Says what a client's move did, and why.
//!
//! Each reason is a fact about the rows just before the move. It is stated only if that fact holds, and
//! Percolator's rule leads to the answer that the store really gave.

use std::collections::BTreeMap;

use story::list;
use txn_suite::harness::play::client::{Client, has_expired};
use txn_suite::harness::play::model::Change;
use txn_suite::harness::rows::{Kind, Ts};

use crate::versions::{Key, Keys};

/// A move that was made.
pub(crate) struct Move<'a> {
    /// The words after the client's name.
    pub words: &'a [&'a str],
    pub answer: &'a str,
    pub before: &'a Client,
    pub after: &'a Client,
    /// The store before the move, and after it.
    pub keys: Keys,
    pub later: Keys,
    pub owners: &'a BTreeMap<Ts, String>,
    pub now: Ts,
}

impl Move<'_> {
    /// Returns at least one sentence.
    pub fn tell(&self) -> Vec<String> {
        let Client { name, start_ts: start, commit_ts: commit, changes, .. } = self.after;
        let begins =
            (self.before.start_ts != *start).then(|| format!("{name} has begun at {start}."));
        let said = match *self.words {
            ["begin"] => {
                return vec![format!(
                    "{name} begins at {start}, and will see what is committed up to then."
                )];
            }
            ["get" | "scan", ..] if self.answer.contains(": ") => self.obstacle("read"),
            ["get", key] => self.get(key),
            ["scan", ..] => self.scan(self.words.get(1).unwrap_or(&"")),
            [verb @ ("put" | "delete" | "lock"), key, ..] => {
                let what = match self.words.get(2) {
                    Some(value) => format!("{key} = {value}"),
                    None => format!("that it will {verb} {key}"),
                };
                format!("{name} notes {what}, and sends nothing yet.")
            }
            ["timestamp"] => format!("{name} takes the commit timestamp {commit}."),
            ["prewrite", ..] => self.prewrite(),
            ["commit", key] => self.commit(key),
            ["commit"] if changes.is_empty() => format!("{name} ends. It has written nothing."),
            ["commit"] if self.answer == "ok" => {
                let keys = list(changes.iter().map(|(key, _)| key));
                let verb = if self.locked().is_empty() { "commits" } else { "locks and commits" };
                format!("{name} {verb} {keys} at {commit}{}.", self.despite().unwrap_or_default())
            }
            ["commit"] if self.after.prewritten.len() < changes.len() => self.prewrite(),
            ["commit"] => {
                let open = (0..changes.len()).find(|at| !self.after.committed.contains(at));
                self.commit(&changes[open.unwrap_or(0)].0)
            }
            ["rollback"] => self.rollback(),
            [verb @ ("check" | "resolve")] => self.check(verb == "resolve"),
            _ => {
                let locks = self.later.0.iter().filter(|(_, key)| key.holder() == Some(*start));
                match list(locks.map(|(key, _)| key)) {
                    keys if keys.is_empty() => format!("{name} dies. It holds no lock."),
                    keys => format!("{name} dies, and leaves {keys} locked."),
                }
            }
        };
        // Each sentence ends with a full stop and a space, which no word of a script contains.
        said.split_inclusive(". ").map(|text| text.trim_end().into()).chain(begins).collect()
    }

    fn owner(&self, start: Ts) -> String {
        let name = self.owners.get(&start).filter(|name| **name != self.after.name);
        name.cloned().unwrap_or_else(|| format!("transaction {start}"))
    }

    /// Says that a read has ignored a lock which could commit into its snapshot, if it has.
    fn skipped(&self, name: &str, key: &Key) -> Option<String> {
        let (lock, _) = key.lock.as_ref()?;
        let blocks = lock.start < self.after.start_ts && lock.kind != Kind::Lock;
        blocks.then(|| {
            format!(", although {} began earlier and has locked {name}", self.owner(lock.start))
        })
    }

    fn get(&self, name: &str) -> String {
        let Client { name: client, start_ts: start, changes, .. } = self.after;
        let (key, reads) = (self.keys.get(name), format!("{client} reads {name}: {}", self.answer));
        if changes.iter().any(|(own, change)| own == name && *change != Change::Lock) {
            return format!("{reads}. That is its own write.");
        }
        if let Some(although) = self.skipped(name, &key) {
            return format!("{reads}{although}.");
        }
        let visible = key.visible(*start);
        let value = visible.and_then(|version| version.value.as_deref()).unwrap_or("nothing");
        let newer = key.visible(Ts::MAX).filter(|newest| newest.at > *start);
        match (newer, key.holder().filter(|holder| holder > start)) {
            _ if value != self.answer => {
                format!("{reads}, although its snapshot at {start} has {value}.")
            }
            (Some(newer), _) => format!(
                "{reads}. The version of {} is too new for its snapshot at {start}.",
                newer.at
            ),
            (_, Some(holder)) => {
                format!(
                    "{reads}. It ignores the lock, because {} began later, and so will commit later.",
                    self.owner(holder)
                )
            }
            _ => format!("{reads}."),
        }
    }

    fn scan(&self, prefix: &str) -> String {
        let mut keys = self.keys.0.iter().filter(|(name, _)| name.starts_with(prefix));
        let although = keys.find_map(|(name, key)| self.skipped(name, key)).unwrap_or_default();
        let range = if prefix.is_empty() { "all keys" } else { prefix };
        format!("{} scans {range}, and finds {:.200}{although}.", self.after.name, self.answer)
    }

    /// Tells of a read or a prewrite that the store has refused.
    fn obstacle(&self, verb: &str) -> String {
        let name = &self.after.name;
        let Some(lock) = self.after.blocker.as_ref().filter(|_| self.answer.starts_with("locked"))
        else {
            return format!("{name} cannot {verb}. The store answers with an error.");
        };
        let (key, owner) = (String::from_utf8_lossy(&lock.key), self.owner(lock.lock_version));
        if self.keys.get(&key).holder() != Some(lock.lock_version) {
            return format!("{name} hears that {key} is locked, although it has no such lock.");
        }
        let cannot = format!("{name} cannot {verb} {key}: {owner} has locked it");
        if verb == "read" && lock.lock_version < self.after.start_ts {
            format!("{cannot}. {owner} began earlier, so it may commit into this snapshot.")
        } else if verb == "read" {
            format!(
                "{name} cannot read {key}, although its lock is from {owner}, which began later."
            )
        } else {
            format!("{cannot}.")
        }
    }

    /// Returns the keys that this move has prewritten with success.
    fn locked(&self) -> Vec<&str> {
        let Client { changes, prewritten, start_ts: start, .. } = self.after;
        let is_new = |at: &&usize| {
            let key = &changes[**at].0;
            let is_again = self.keys.get(key).holder() != Some(*start)
                && self.later.get(key).holder() == Some(*start);
            is_again || !self.before.prewritten.contains(at)
        };
        prewritten.iter().filter(is_new).map(|at| &*changes[*at].0).collect()
    }

    /// Names a rule that should have stopped this move's prewrites, if there is one.
    fn despite(&self) -> Option<String> {
        let (client, start) = (&self.after.name, self.after.start_ts);
        self.locked().into_iter().find_map(|name| {
            let key = self.keys.get(name);
            let fact = match (key.holder(), key.commit_after(start), key.record_of(start)) {
                (Some(holder), ..) if holder != start => {
                    format!("{} had locked {name}", self.owner(holder))
                }
                (None, _, Some(own)) if own.kind == Kind::Rollback => "it was rolled back".into(),
                (None, Some(other), None) => {
                    format!(
                        "{} committed {name} at {}, after {client} began at {start}",
                        self.owner(other.start),
                        other.at
                    )
                }
                _ => return None,
            };
            Some(format!(", although {fact}"))
        })
    }

    fn prewrite(&self) -> String {
        let Client { name, start_ts: start, changes, .. } = self.after;
        let (locked, primary) = (self.locked(), &changes[0].0);
        let locks = match self.despite() {
            _ if locked.is_empty() => String::new(),
            Some(although) => format!("{name} locks {}{although}. ", list(locked)),
            None if locked == [primary] => format!("{name} locks {primary}, its primary. "),
            None => format!("{name} locks {}, and names {primary} as its primary. ", list(locked)),
        };
        let mut asked = changes
            .iter()
            .map(|(key, _)| key)
            .filter(|key| self.words.get(1).is_none_or(|one| one == key));
        let refusal = asked.find_map(|key| {
            let (cannot, found) = (format!("{name} cannot lock {key}"), self.keys.get(key));
            match (found.record_of(*start), found.commit_after(*start)) {
                _ if found.holder().is_some() => None,
                (Some(own), _) if own.kind == Kind::Rollback => {
                    Some(format!("{cannot}: it has been rolled back there."))
                }
                (None, Some(other)) => Some(format!(
                    "{cannot}: {} committed it at {}, after {name} began at {start}.",
                    self.owner(other.start),
                    other.at
                )),
                _ => None,
            }
        });
        let rest = match refusal {
            _ if self.answer == "ok" && locks.is_empty() => {
                format!("{name} repeats its prewrite, and gets no new lock.")
            }
            _ if self.answer == "ok" => String::new(),
            Some(refusal) if !self.answer.starts_with("locked") => refusal,
            _ => self.obstacle("lock"),
        };
        (locks + &rest).trim_end().into()
    }

    fn commit(&self, name: &str) -> String {
        let Client { name: client, start_ts: start, commit_ts: commit, changes, .. } = self.after;
        let key = self.keys.get(name);
        let (holds, record) = (key.holder() == Some(*start), key.record_of(*start));
        let is_rolled_back = record.is_some_and(|record| record.kind == Kind::Rollback);
        let (commits, cannot) = (
            format!("{client} commits {name} at {commit}"),
            format!("{client} cannot commit {name}"),
        );
        match (self.answer == "ok", record) {
            (true, _) if holds && changes[0].0 == name => {
                format!("{commits}. It is the primary, so this decides the transaction.")
            }
            (true, _) if holds => format!("{commits}."),
            (true, Some(record)) if !is_rolled_back => {
                format!("{client} finds {name} already committed at {}.", record.at)
            }
            (true, _) => format!("{commits}, although it holds no lock there."),
            _ if is_rolled_back => format!("{cannot}: it has been rolled back there."),
            (_, None) if !holds => format!("{cannot}: it holds no lock there."),
            _ => format!("{cannot}."),
        }
    }

    fn rollback(&self) -> String {
        let Client { name, start_ts: start, changes, .. } = self.after;
        let is_committed = |key: &&String| {
            self.keys.get(key).record_of(*start).is_some_and(|own| own.kind != Kind::Rollback)
        };
        let is_freed = |key: &&String| {
            self.keys.get(key).holder() == Some(*start) && self.later.get(key).holder().is_none()
        };
        let keys = || changes.iter().map(|(key, _)| key);
        match (self.answer == "ok", keys().find(is_committed), list(keys().filter(is_freed))) {
            (true, Some(key), _) => format!("{name} rolls back, although {key} is committed."),
            (true, _, freed) if freed.is_empty() => {
                format!("{name} rolls back, and drops what it has noted.")
            }
            (true, _, freed) => format!("{name} rolls back, and unlocks {freed}."),
            (_, Some(key), _) => format!("{name} cannot roll back: {key} is committed."),
            _ => format!("{name} cannot roll back."),
        }
    }

    fn check(&self, resolves: bool) -> String {
        let (name, lock) = (&self.after.name, self.before.blocker.clone().unwrap_or_default());
        let (start, owner) = (lock.lock_version, self.owner(lock.lock_version));
        let [key, primary] =
            [&lock.key, &lock.primary_lock].map(|bytes| String::from_utf8_lossy(bytes));
        let (found, is_old) = (self.keys.get(&primary), has_expired(start, self.now));
        let (holds, record) = (found.holder() == Some(start), found.record_of(start));
        let is_rolled_back = record.map(|record| record.kind == Kind::Rollback);
        let why = match (self.answer, is_rolled_back) {
            ("alive", None) if holds && !is_old => ": that lock has not expired",
            ("alive", None) if !is_old => ": its prewrite there may still be on its way",
            ("rolled back", None) if holds && is_old => {
                ": that lock had expired, so the store has removed it"
            }
            ("rolled back", None) if is_old => ": it has not locked that key in time",
            ("rolled back", Some(true)) => ": that key has its rollback record",
            (answer, Some(false)) if answer.starts_with("committed") => {
                ": that key has its commit record"
            }
            _ => "",
        };
        let said = format!(
            "{name} asks the primary, {primary}, and hears that {owner} is {}{why}.",
            self.answer
        );
        let later = self.later.get(&key);
        let is_resolved = resolves
            && key != primary
            && self.keys.get(&key).holder() == Some(start)
            && later.holder() != Some(start);
        match later.record_of(start).filter(|record| record.kind != Kind::Rollback) {
            Some(_) if is_resolved => format!("{said} So {name} commits {key} for it."),
            None if is_resolved => format!("{said} So {name} removes its lock from {key}."),
            _ => said,
        }
    }
}
