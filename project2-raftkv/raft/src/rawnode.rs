//! The driver's interface to a node: methods that pass in inputs, and Readys that carry the
//! outputs.
//!
//! [`Raft`] makes the decisions. This module records which outputs the driver has received, and
//! which of them are stored and durable. [`ready`](crate::ready) describes the contract. There is a
//! record for each Ready until it is durable:
//!
//! ```text
//!   ready()              advance_append_async()            on_persist_ready(n)
//!      |  taken                  |  in flight: any number          |
//!      +---- the storage is -----+---- the disk is still ----------+---- forgotten
//!            not written               writing
//! ```
//!
//! A message and a Ready are hundreds of bytes each. The methods that pass them by value are
//! `#[inline]`, which lets the compiler skip a copy.
//!
//! # Invariants
//!
//! - Only the Ready that was taken last can be advanced, and only once.
//! - `handed_out` never decreases. It is the last index given to the driver to apply.

use std::collections::VecDeque;

use bytes::Bytes;
use proto::eraftpb::{ConfState, EntryType, HardState, Message};

use crate::config::Config;
use crate::election::CampaignKind;
use crate::error::Result;
use crate::log::place_of;
use crate::raft::{Raft, SoftState};
use crate::ready::Ready;
use crate::status::Status;
use crate::storage::Storage;

/// The record of a Ready that is not yet durable.
#[derive(Debug)]
struct Record {
    number: u64,
    soft_state: SoftState,
    hard_state: HardState,
    /// Index and term of its last entry.
    last_entry: Option<(crate::Index, crate::Term)>,
    /// The index of its snapshot.
    snapshot: Option<u64>,
    /// The last index that this Ready and those before it have handed out to be applied.
    handed_out: u64,
    /// Bytes of this leader's own proposals among the entries to apply.
    released: u64,
}

/// A node and its Readys.
#[derive(Debug)]
pub struct RawNode<S: Storage> {
    raft: Raft<S>,
    /// The number of the Ready that was taken last.
    number: u64,
    /// The states that the driver knows, as of the Ready that was advanced last.
    soft_state: SoftState,
    hard_state: HardState,
    /// The Ready that was taken but not advanced.
    taken: Option<Record>,
    /// Readys that were advanced but are not durable, in the order of their numbers.
    in_flight: VecDeque<Record>,
    /// The term and the vote that are durable.
    durable: (u64, u64),
    /// The index of the last entry that was handed out to be applied.
    handed_out: u64,
}

impl<S: Storage> RawNode<S> {
    /// Creates a node from the state in its storage.
    ///
    /// # Errors
    /// [`Error::Config`](crate::Error::Config), or the error of a storage that failed.
    pub fn new(config: Config, store: S) -> Result<Self> {
        let raft = Raft::new(config, store)?;
        let (soft_state, hard_state) = (raft.soft_state(), raft.hard_state());
        Ok(RawNode {
            number: 0,
            durable: (hard_state.term, hard_state.vote),
            soft_state,
            hard_state,
            taken: None,
            in_flight: VecDeque::new(),
            handed_out: raft.log.applied(),
            raft,
        })
    }

    /// Advances the logical clock by one tick.
    ///
    /// # Errors
    /// The storage failed.
    pub fn tick(&mut self) -> Result<()> {
        self.raft.tick()?;
        self.raft.settle();
        Ok(())
    }

    /// Handles a message from another node.
    ///
    /// # Errors
    /// [`Error::Storage`](crate::Error::Storage) if the storage failed. With any other error, the
    /// message was refused and nothing has changed.
    #[inline]
    pub fn step(&mut self, m: Message) -> Result<()> {
        self.raft.step(m)?;
        self.raft.settle();
        Ok(())
    }

    /// Starts a campaign now. Does nothing if [`Raft::hup`] forbids it, for example on a leader or
    /// on a node that is not a voter.
    ///
    /// # Errors
    /// The storage failed.
    pub fn campaign(&mut self) -> Result<()> {
        self.campaign_as(self.raft.usual_campaign())
    }

    /// *Seam.* Like [`campaign`](Self::campaign), with a campaign of this kind.
    ///
    /// # Errors
    /// The storage failed.
    pub fn campaign_as(&mut self, kind: CampaignKind) -> Result<()> {
        self.raft.hup(kind)?;
        self.raft.settle();
        Ok(())
    }

    /// Proposes a command. `context` is stored in the entry unchanged.
    ///
    /// # Errors
    /// See [`propose_entry`](Self::propose_entry).
    pub fn propose(&mut self, context: Bytes, data: Bytes) -> Result<()> {
        self.propose_entry(EntryType::EntryNormal, context, data)
    }

    /// See [`Raft::announce_last`].
    pub fn announce_last(&mut self) {
        self.raft.announce_last();
    }

    /// *Seam.* Proposes an entry of any type.
    pub fn propose_entry(&mut self, kind: EntryType, context: Bytes, data: Bytes) -> Result<()> {
        self.raft.propose_entry(kind, context, data)
    }

    /// Requests an index at which a read is linearizable; see [`Raft::read_index`].
    ///
    /// # Errors
    /// See [`Raft::read_index`]. No answer will come.
    pub fn read_index(&mut self, context: Bytes) -> Result<()> {
        self.raft.read_index(context)
    }

    /// Records that the transport has delivered a snapshot to node `id`, or has lost it. The
    /// transport must report each snapshot.
    pub fn report_snapshot(&mut self, id: u64, arrived: bool) {
        self.raft.report_snapshot(id, arrived);
    }

    /// Records that a message to node `id` could not be delivered.
    pub fn report_unreachable(&mut self, id: u64) {
        self.raft.report_unreachable(id);
    }

    /// Returns whether the next Ready has any content. The contents of an advanced Ready no longer
    /// count.
    ///
    /// A driver sleeps while this is false, and loops while it is true. So each kind of content in
    /// a [`Ready`] counts by itself, and so does an append that the leader owes.
    pub fn has_ready(&self) -> bool {
        // BEGIN SOLUTION 2AC.has_ready
        let raft = &self.raft;
        !raft.messages.is_empty()
            || !raft.persisted_messages.is_empty()
            // Only `ready` builds appends, so an owed one is not in the outbox yet. Without this,
            // the probe after a refusal would wait for the next heartbeat.
            || raft.owes_appends()
            // A leader that steps down for CheckQuorum changes nothing else, and its driver would
            // not notice.
            || raft.soft_state() != self.soft_state
            // A term that is learned from an answer may change nothing else, and would stay
            // unwritten until the next event.
            || raft.hard_state() != self.hard_state
            // A lease or a group of one releases a read without a message. It would not be served.
            || !raft.read_states.is_empty()
            // A second guard: an accepted snapshot also raises the commit index, and is answered.
            || raft.log.unstable.snapshot.is_some()
            // A group of one sends nothing, so its proposals would stay unwritten.
            || !raft.log.unstable.entries.is_empty()
            // The disk's report may be all that an entry has waited for. Its client would then wait
            // until something else makes a Ready.
            || raft.log.has_next_entries(self.handed_out)
        // END SOLUTION
    }

    /// Returns whether the next Ready contains a snapshot to install.
    pub fn has_snapshot(&self) -> bool {
        self.raft.log.unstable.snapshot.is_some()
    }

    /// Takes a [`Ready`] with all work that the driver does not have yet, including the appends
    /// that are owed. Ready numbers rise by one.
    ///
    /// - Each committed and durable entry is handed out once.
    ///   `Config::max_committed_size_per_ready` limits those of one Ready.
    /// - `must_sync` is set exactly if the Ready has entries, a snapshot, a new term or a new vote.
    /// - The driver advances the Ready before taking the next one. If it drops the Ready instead,
    ///   only the messages and read states are lost.
    /// - The soft and the hard state are present only if they differ from those of the Ready that
    ///   was advanced last.
    ///
    /// # Write now, needed later (also graded)
    /// - 2CA: A committed entry is handed out as above, unless a snapshot covers it.
    /// - 2CA: A snapshot that waits in the log is in each Ready until one of them is advanced.
    ///
    /// # Errors
    /// The storage failed.
    #[inline]
    pub fn ready(&mut self) -> Result<Ready> {
        // BEGIN SOLUTION 2AC.ready
        // Before the outbox is taken, so that the appends leave while our own disk writes their
        // entries (thesis 10.2.1). Otherwise they would be one Ready late.
        self.raft.send_appends()?;
        self.number += 1;
        let (messages, persisted_messages) = self.messages();
        let read_states = self.raft.take_read_states();
        let (soft_state, hard_state) = (self.raft.soft_state(), self.raft.hard_state());

        let log = &self.raft.log;
        let last_entry = log.unstable.entries.last().map(|entry| (entry.index, entry.term));
        let snapshot = log.unstable.snapshot.as_ref().map(|snapshot| place_of(snapshot).0);
        // The storage still has the old log. Its committed entries would be applied on top of the
        // snapshot, and overwrite newer data.
        let since = self.handed_out.max(snapshot.unwrap_or(0));
        // Without a limit, a node that is far behind would read its whole backlog into memory.
        let limit = self.raft.config.max_committed_size_per_ready;
        let committed_entries = log.next_entries(since, limit)?;

        // Figure 2: a restart must find the term, the vote and the log, or the node could vote
        // twice or lose acknowledged entries. It learns a commit index again, so that alone needs
        // no sync.
        let promised = |state: &HardState| (state.term, state.vote);
        let must_sync = last_entry.is_some()
            || snapshot.is_some()
            || promised(&hard_state) != promised(&self.hard_state);

        // The cursors move only in `stored`. If they moved here, and the driver dropped this Ready
        // after a failed write, no later one would have its states and entries.
        self.taken = Some(Record {
            number: self.number,
            soft_state,
            hard_state,
            last_entry,
            snapshot,
            handed_out: committed_entries.last().map_or(since, |entry| entry.index),
            released: self.raft.own_size(&committed_entries),
        });
        let ready = Ready {
            number: self.number,
            soft_state: (soft_state != self.soft_state).then_some(soft_state),
            hard_state: (hard_state != self.hard_state).then_some(hard_state),
            read_states,
            entries: crate::wire::copy_of(&log.unstable.entries),
            snapshot: log.unstable.snapshot.clone(),
            must_sync,
            messages,
            persisted_messages,
            committed_entries,
        };
        Ok(ready)
        // END SOLUTION
    }

    /// Takes the messages from the outbox. Returns two lists: the messages that may leave at once,
    /// and those that wait for the disk.
    ///
    /// No message leaves while a crash could undo the node's term or vote. Otherwise, only answers
    /// to appends and snapshots wait.
    fn messages(&mut self) -> (Vec<Message>, Vec<Message>) {
        // BEGIN SOLUTION 2AC.ready
        let (at_once, mut after) = self.raft.take_messages();
        let state = self.raft.hard_state();
        // A vote that has left and is then lost in a crash could be given again, and elect a second
        // leader. Compare with the disk, not with the last Ready: that may still be in flight when
        // a candidate asks again.
        if (state.term, state.vote) == self.durable {
            return (at_once, after);
        }
        after.extend(at_once);
        (Vec::new(), after)
        // END SOLUTION
    }

    /// Tells the node that the storage can read back everything that this Ready asked to store. It
    /// need not be durable yet.
    #[inline]
    pub fn advance_append_async(&mut self, ready: Ready) {
        self.stored(ready.number);
    }

    /// Records that the Ready with this number, which was taken last, is stored. It need not be
    /// durable yet.
    ///
    /// - No later Ready repeats its contents.
    /// - Inputs may have arrived since it was taken. All their effects are in the next Ready.
    /// - This leader's own proposals among its entries to apply no longer count towards
    ///   `Config::max_uncommitted_size`.
    fn stored(&mut self, number: u64) {
        // BEGIN SOLUTION 2AC.ready
        let record = self.taken.take().filter(|record| record.number == number);
        let record = record.expect("a Ready is advanced once, and before the next one is taken");
        // The record's values, not the node's current ones. Otherwise a vote since the Ready was
        // taken would leave without being written, and entries that were committed since would
        // never be applied.
        self.soft_state = record.soft_state;
        self.hard_state = record.hard_state;
        self.handed_out = record.handed_out;
        // Otherwise applied proposals would still count, and an idle leader would refuse writes.
        self.raft.release(record.released);
        if let Some(index) = record.snapshot {
            self.raft.log.stable_snapshot(index);
        }
        // Only up to this Ready's last entry, and only if the term still matches. An entry that has
        // arrived or replaced it since would be acknowledged, but never written.
        if let Some((index, term)) = record.last_entry {
            self.raft.log.stable_to(index, term);
        }
        self.in_flight.push_back(record);
        // END SOLUTION
    }

    /// Records that all Readys up to this number are durable.
    ///
    /// Their terms, votes, snapshots and entries now count as durable, and nothing that came after
    /// them does. One write may undo another, so [`Raft::on_persist_entries`] must learn of each
    /// one, oldest first.
    ///
    /// # Errors
    /// The storage failed.
    pub fn on_persist_ready(&mut self, number: u64) -> Result<()> {
        // BEGIN SOLUTION 2AC.on_persist
        // One sync may cover several Readys. If we skipped an earlier one, its entries would not be
        // applied until a later write. If we took a later one, a leader would count a copy that a
        // crash can still remove.
        while let Some(record) = self.in_flight.front()
            && record.number <= number
            && let Some(record) = self.in_flight.pop_front()
        {
            // Not the current term and vote. They may be newer than the disk's, and messages that
            // depend on them would leave too early.
            self.durable = (record.hard_state.term, record.hard_state.vote);
            if let Some(index) = record.snapshot {
                self.raft.log.persist_snapshot(index);
            }
            if let Some((index, term)) = record.last_entry {
                // With the term that was written, not the log's term at that index. A replacement
                // that is still being written would otherwise count as durable, and could be
                // applied.
                self.raft.on_persist_entries(index, term)?;
            }
        }
        Ok(())
        // END SOLUTION
    }

    /// Tells the node that this Ready is stored and durable.
    ///
    /// # Errors
    /// The storage failed.
    #[inline]
    pub fn advance_append(&mut self, ready: Ready) -> Result<()> {
        self.stored(ready.number);
        self.on_persist_ready(ready.number)
    }

    /// Tells the node that this Ready is stored, durable and applied.
    ///
    /// # Errors
    /// The storage failed.
    #[inline]
    pub fn advance(&mut self, ready: Ready) -> Result<()> {
        self.stored(ready.number);
        self.on_persist_ready(ready.number)?;
        self.advance_apply_to(self.handed_out);
        Ok(())
    }

    /// Tells the node that all entries up to this index are applied. A Ready must have handed them
    /// out before.
    pub fn advance_apply_to(&mut self, index: u64) {
        self.raft.log.applied_to(index);
    }

    /// Returns a summary of the node's state.
    pub fn status(&self) -> Status<'_> {
        self.raft.status()
    }

    /// Returns the Raft state, read-only.
    pub fn raft(&self) -> &Raft<S> {
        &self.raft
    }

    /// Returns the storage, to read from.
    pub fn store(&self) -> &S {
        &self.raft.log.store
    }

    /// Returns the storage so that the driver can write a Ready's contents to it.
    pub fn mut_store(&mut self) -> &mut S {
        &mut self.raft.log.store
    }

    /// *Seam.* Sets the members of the group; see [`Raft::set_conf`].
    pub fn set_conf(&mut self, conf: &ConfState) -> Result<()> {
        self.raft.set_conf(conf)
    }

    /// *Seam.* Puts a message into the outbox; see [`Raft::send`].
    pub fn send(&mut self, m: Message) {
        self.raft.send(m);
    }

    /// *Seam.* Sets the current time; see [`Raft::set_now`].
    pub fn set_now(&mut self, now: u64) {
        self.raft.set_now(now);
    }

    /// *Seam.* Ends the lease; see [`Raft::suspend_lease`].
    pub fn suspend_lease(&mut self) {
        self.raft.suspend_lease();
    }

    /// *Seam.* Allows new leases; see [`Raft::resume_lease`].
    pub fn resume_lease(&mut self) {
        self.raft.resume_lease();
    }

    /// Panics if an invariant is broken. Tests call this after each step.
    pub fn check_invariants(&self) {
        self.raft.check_invariants();
        let (out, committed) = (self.handed_out, self.raft.log.committed());
        assert!(out <= committed, "{out} was handed out, but only {committed} is committed");
        let numbers: Vec<u64> = self.in_flight.iter().map(|record| record.number).collect();
        assert!(numbers.is_sorted(), "Readys in flight are out of order: {numbers:?}");
    }
}
