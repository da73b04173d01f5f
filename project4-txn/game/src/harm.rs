//! Finds the wrong answers that a client itself could notice.
//!
//! The engine's model knows every timestamp, and objects as soon as the store has broken a promise. Here
//! a client must really have been wronged, in one of three ways:
//!
//! - It reads one key twice, and gets two values.
//! - It misses a write whose commit was acknowledged before the read, and is in its snapshot.
//! - It reads a key and overwrites it, and so erases a write that it has never seen.

use std::collections::BTreeSet;

use sim::play::{Cause, Stop};
use txn_suite::harness::play::client::Client;
use txn_suite::harness::play::model::{Change, Read};

/// The transactions whose primary is committed, and the clients that were wronged.
#[derive(Default)]
pub(crate) struct Ledger {
    committed: Vec<Client>,
    pub wronged: BTreeSet<String>,
}

fn value(read: &Read, key: &str) -> String {
    read.seen.get(key).map_or("nothing", |value| value.trim_end()).into()
}

impl Ledger {
    /// Follows a client's move. Of all `reads`, the first `old` were answered before it.
    pub fn follow(
        &mut self,
        before: &Client,
        after: &Client,
        reads: &[Read],
        old: usize,
    ) -> Option<Stop> {
        let commits = after.committed.contains(&0) && !before.committed.contains(&0);
        let harm = match reads.get(old) {
            Some(read) => {
                Self::changing(after, read, &reads[..old]).or_else(|| self.missing(after, read))
            }
            None if commits => self.erasing(after, reads),
            None => None,
        };
        self.committed.extend(commits.then(|| after.clone()));
        let (other, what) = harm?;
        self.wronged.extend([after.name.clone(), other]);
        Some(Stop::new(Cause::Broke, what))
    }

    fn changing(client: &Client, read: &Read, earlier: &[Read]) -> Option<(String, String)> {
        earlier.iter().filter(|old| old.at == read.at).find_map(|old| {
            let mut keys = old
                .seen
                .keys()
                .chain(read.seen.keys())
                .filter(|key| old.covers(key) && read.covers(key));
            let key = keys.find(|key| old.seen.get(*key) != read.seen.get(*key))?;
            let (name, first, then) = (client.name.clone(), value(old, key), value(read, key));
            let what = format!(
                "{name} has read {key} twice in one snapshot, and got first {first} and then {then}"
            );
            Some((name, what))
        })
    }

    fn missing(&self, client: &Client, read: &Read) -> Option<(String, String)> {
        let mut writers: Vec<_> =
            self.committed.iter().filter(|one| one.commit_ts <= read.at).collect();
        writers.sort_by_key(|one| std::cmp::Reverse(one.commit_ts));
        let mut decided = BTreeSet::new();
        let mut changes =
            writers.iter().flat_map(|one| one.changes.iter().map(move |change| (one, change)));
        changes.find_map(|(writer, (key, change))| {
            let is_newest = *change != Change::Lock && read.covers(key) && decided.insert(key);
            let written = if let Change::Put(value) = change { value.trim_end() } else { "nothing" };
            let (writer, reader, seen) = (writer.name.clone(), &client.name, value(read, key));
            let what = format!("{writer} was told that {key} = {written} is committed, but {reader} then reads {seen}");
            (is_newest && seen != written).then_some((writer, what))
        })
    }

    fn erasing(&self, client: &Client, reads: &[Read]) -> Option<(String, String)> {
        let writes = |one: &Client, key: &str| {
            one.changes.iter().any(|(own, change)| own == key && *change != Change::Lock)
        };
        let own = reads.iter().filter(|read| read.at == client.start_ts);
        let mut keys = own.flat_map(|read| {
            client.changes.iter().map(|(key, _)| key).filter(|key| read.covers(key))
        });
        keys.find_map(|key| {
            let mut unseen = self.committed.iter().filter(|one| one.commit_ts > client.start_ts);
            let other = unseen.find(|one| writes(client, key) && writes(one, key))?.name.clone();
            let name = &client.name;
            let what = format!("{name} has read the old {key}, and both {other} and {name} are told that their new {key} is committed");
            Some((other, what))
        })
    }
}
