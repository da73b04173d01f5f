//! Divides a class into shards, and joins their decisions. Each student stays in one shard, because
//! only that shard's folder has the student's record and history.
//!
//! Shards do not talk to each other, so each must find the same answer alone. The students of a
//! folder's first run are dealt out in turn, which gives shards of equal size. A later student goes
//! by a hash of the id, which does not depend on who else has joined, or when.

use grader::model::given::abbreviate;

use super::Gradebook;
use crate::inbox::Entry;
use crate::seeds;

impl Gradebook {
    /// Returns a number whose remainder is the shard of this entry, counted from 0.
    pub(crate) fn turn(&self, id: &str) -> u64 {
        self.turns.get(id).copied().unwrap_or_else(|| seeds::draw(id.as_bytes(), 1)[0])
    }

    /// Deals out the present entries, unless an earlier run has done that.
    pub(super) fn deal_turns(&mut self) {
        if self.turns.is_empty() {
            self.turns = self.entries.iter().map(|entry| entry.id.clone()).zip(0..).collect();
        }
    }

    /// Names the entries that only this shard or only the other one lists, if there are any.
    pub(crate) fn listed_once(&self, other: &Gradebook) -> Option<String> {
        let ids = self.entries.iter().chain(&other.entries).map(|entry| entry.id.as_str());
        let ids: Vec<&str> = ids.filter(|id| self.lists(id) != other.lists(id)).collect();
        (!ids.is_empty()).then(|| abbreviate(&ids))
    }

    /// Returns a student for whom another shard's download has other files. The late days of the
    /// one must not be applied to the record of the other.
    pub(crate) fn with_other_files<'a>(&self, other: &'a Gradebook) -> Option<&'a str> {
        let differs = |theirs: &&Entry| {
            self.entries.iter().any(|ours| ours.id == theirs.id && ours.upload != theirs.upload)
        };
        other.entries.iter().find(differs).map(|entry| entry.id.as_str())
    }

    /// Adds the entries of another shard. Returns false if that shard has other decisions.
    pub(crate) fn absorb(&mut self, other: Gradebook) -> bool {
        self.table_names.extend(other.table_names);
        self.departed.extend(other.departed);
        self.unlisted.extend(other.unlisted);
        self.groups.extend(other.groups);
        self.new_members.extend(other.new_members);
        self.history.extend(other.history);
        self.entries.extend(other.entries);
        self.entries.sort_by(|a, b| a.id.cmp(&b.id));
        self.entries.dedup_by(|a, b| a.id == b.id);
        self.rules == other.rules
    }
}
