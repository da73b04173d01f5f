//! Proposals: how entries get into the leader's log (paper, 5.3).
//!
//! A proposal returns as soon as its entry is in the leader's log, long before the entry is
//! committed. The proposer learns the outcome when an entry is applied at that index. If that entry
//! has another term, the proposal was lost.
//!
//! A proposal sends nothing by itself. The next Ready sends one append per follower, with
//! everything that was proposed since the last one.
//!
//! Back-pressure: uncommitted entries take up memory on the leader and on their way to followers.
//! Beyond `Config::max_uncommitted_size`, proposals are dropped, and the proposer retries later.

use std::mem;

use bytes::Bytes;
use proto::eraftpb::{Entry, EntryType, Message, MessageType};

use crate::error::{Error, Result};
use crate::raft::{Raft, Role};
use crate::storage::Storage;
use crate::wire::{NOBODY, message, size_of};

impl<S: Storage> Raft<S> {
    /// *Seam.* Proposes an entry of any type. A follower forwards it to the leader; `Ok` then means
    /// only that the message was sent.
    ///
    /// # Errors
    /// [`Error::NoLeader`], [`Error::NotAMember`] or [`Error::ProposalDropped`]. In each case,
    /// nothing was appended.
    #[inline]
    pub fn propose_entry(&mut self, kind: EntryType, context: Bytes, data: Bytes) -> Result<()> {
        let entry = Entry { entry_type: kind.into(), context, data, ..Default::default() };
        if self.role == Role::Leader {
            return self.append_proposals(&mut [entry]);
        }
        if self.leader_id == NOBODY {
            return Err(Error::NoLeader { term: self.term });
        }
        let forward = message(MessageType::MsgPropose, self.leader_id);
        self.send(Message { entries: vec![entry], ..forward });
        Ok(())
    }

    /// Handles proposals that a follower forwards. They are not forwarded again, so they cannot
    /// travel in circles.
    pub(crate) fn handle_forwarded_proposal(&mut self, mut m: Message) -> Result<()> {
        if self.role != Role::Leader {
            return Err(Error::NoLeader { term: self.term });
        }
        self.append_proposals(&mut m.entries)
    }

    /// Appends proposals to this leader's log: all of them or none. Each entry keeps its type and
    /// its context, and may be taken out of the slice. Their bytes (`size_of`) count as waiting
    /// until `release` subtracts them.
    ///
    /// # Errors
    /// `NotAMember` if this leader is not a member of its group. `ProposalDropped` if more than
    /// `Config::max_uncommitted_size` bytes would be waiting, unless none are waiting yet or the
    /// proposals have none.
    pub(crate) fn append_proposals(&mut self, entries: &mut [Entry]) -> Result<()> {
        // BEGIN SOLUTION 2AB.propose
        // A removed leader is about to step down. No later leader sends it anything, so it could
        // not tell the proposer what became of the entry.
        if !self.progress.contains_key(&self.id) {
            return Err(Error::NotAMember);
        }
        let (waiting, limit) = (self.uncommitted_size, self.config.max_uncommitted_size);
        let size = size_of(entries);
        // A leader that is cut off commits nothing, so proposals would fill its memory. Without
        // `waiting > 0`, one that is larger than the limit would never be accepted. Without
        // `size > 0`, such a large one would hold up empty entries, which take no room.
        if waiting > 0 && size > 0 && waiting.saturating_add(size) > limit {
            return Err(Error::ProposalDropped { waiting, limit });
        }
        self.uncommitted_size = waiting.saturating_add(size);
        // Only after the check of the whole batch. An error tells the caller that nothing was
        // appended, so its retry would execute an appended part twice.
        for entry in entries {
            self.append_own(mem::take(entry));
        }
        Ok(())
        // END SOLUTION
    }

    /// Appends an entry to this leader's log, with the current term and the next index.
    fn append_own(&mut self, entry: Entry) {
        let index = self.log.last_index() + 1;
        self.log.append(Entry { term: self.term, index, ..entry });
    }

    /// Writes the first entry of a new leader's term, if it is not written yet. A driver calls this
    /// after every input.
    pub fn settle(&mut self) {
        if self.opening {
            self.open_term();
        }
    }

    /// Writes the first entry of this leader's term, which is empty. A term gets only one, although
    /// `settle` runs after every input.
    fn open_term(&mut self) {
        // BEGIN SOLUTION 2AB.open_term
        self.opening = false;
        // 5.4.2 and 8: entries of earlier terms are committed only together with an entry of this
        // term. Without this entry, they would wait for the next proposal, and so would every read.
        self.append_own(Entry::default());
        // END SOLUTION
    }

    /// Returns how many bytes of these committed entries this leader has counted in its uncommitted
    /// size. 0 on other nodes.
    pub fn own_size(&self, entries: &[Entry]) -> u64 {
        if self.role != Role::Leader {
            return 0;
        }
        let own = entries.partition_point(|entry| entry.index <= self.inherited);
        size_of(&entries[own..])
    }

    /// Reduces the uncommitted size by the bytes that were handed out to be applied.
    pub fn release(&mut self, size: u64) {
        self.uncommitted_size = self.uncommitted_size.saturating_sub(size);
    }
}
