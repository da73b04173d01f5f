//! The rules for logs: which entries they may hold, and which they must keep (5.3).

use std::collections::BTreeMap;

use crate::cluster::protocol::{Micros, NodeId};

/// The first observation of an entry.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KnownEntry<C> {
    /// The entry, or its digest.
    pub content: C,
    /// The term of the entry before it.
    pub before: u64,
    /// The first node that had it.
    pub node: NodeId,
    /// True if the log of another node had it, too.
    pub shared: bool,
}

/// Log Matching: an index and a term identify one entry and one predecessor. By induction, two logs
/// that share an entry are equal up to that entry.
///
/// `C` is the content of an entry: a digest, or the whole entry if failures should show its data.
#[derive(Debug, Default)]
pub struct Entries<C> {
    known: BTreeMap<(u64, u64), KnownEntry<C>>,
}

impl<C: Clone + PartialEq> Entries<C> {
    /// Records that the log of `node` has `content` at `(index, term)`, after an entry of term
    /// `before`.
    ///
    /// # Errors
    /// The first observation of this index and term, if its content or its predecessor differs.
    pub fn record(
        &mut self,
        node: NodeId,
        place: (u64, u64),
        content: &C,
        before: u64,
    ) -> Result<(), &KnownEntry<C>> {
        let new = || KnownEntry { content: content.clone(), before, node, shared: false };
        let first = self.known.entry(place).or_insert_with(new);
        first.shared |= first.node != node;
        if first.content == *content && first.before == before { Ok(()) } else { Err(first) }
    }

    /// Forgets the entries of terms after `term` that only `node` has had.
    ///
    /// A single voter leads a term before that term is on its disk. If a crash loses the term, the
    /// node leads it again, with other entries. That is safe while no other log has the old ones.
    pub fn forget_lost_terms(&mut self, node: NodeId, term: u64) {
        self.known.retain(|place, known| place.1 <= term || known.node != node || known.shared);
    }

    /// Returns the content of the entry with this index and term, if any log had it.
    pub fn content(&self, index: u64, term: u64) -> Option<&C> {
        self.known.get(&(index, term)).map(|known| &known.content)
    }
}

/// Returns the first index at which an update overwrites or deletes an entry of a log. Leader
/// Append-Only requires `None` for each update of a leader's log.
///
/// `replaced` lists, in ascending order, the indexes at which the update has a different entry than
/// the log. The update moves the last index from `old_last` to `new_last`.
pub fn first_lost(
    replaced: impl IntoIterator<Item = u64>,
    old_last: u64,
    new_last: u64,
) -> Option<u64> {
    replaced.into_iter().next().or((new_last < old_last).then(|| new_last + 1))
}

/// The highest acknowledgement that one node has sent. The leader counts on the acknowledged
/// entries, so only a leader of a later term may remove them.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Acknowledged {
    /// The term of the message.
    pub term: u64,
    /// The last acknowledged index.
    pub index: u64,
    /// The simulated time, or 0 if the caller does not record it.
    pub at: Micros,
}

impl Acknowledged {
    /// Records an acknowledgement. A lower one does not withdraw a higher one.
    pub fn record(&mut self, sent: Acknowledged) {
        if (sent.term, sent.index) > (self.term, self.index) {
            *self = sent;
        }
    }

    /// Returns whether the node must keep its entry at `index` while it is in `term`.
    pub fn protects(&self, term: u64, index: u64) -> bool {
        term == self.term && index <= self.index
    }
}
