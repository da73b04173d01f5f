//! Replication (paper, 5.3 and 5.4.2).
//!
//! A leader sends each follower the entries that it lacks, with the index and the term of the entry
//! just before them, the *base*. A follower accepts them only if it has the base. By induction, two
//! logs that share an entry are equal up to that entry. A follower that lacks the base refuses with
//! a hint, and the leader goes back.
//!
//! An entry is committed when a majority has stored it durably *and it has the leader's term*. That
//! also commits all entries before it. Copies of entries from earlier terms do not count: such an
//! entry can be replaced even if a majority has it (figure 8).
//!
//! ```text
//!   propose         Ready                          Ready                            Ready
//! n1 --+-- append ---+---> n2  has the base? ------+---> n1  a majority? commit -----+---> n2  commit
//!      |  to its log |         write, then answer  |         hand out to apply       |         apply
//! ```
//!
//! Inputs do not send appends directly. The next Ready checks each member's [`Progress`] and sends
//! the appends that are needed, so one message carries everything that has changed.
//!
//! # Invariants
//!
//! - A follower truncates its log only at an entry that conflicts, never at the end of a message.
//! - `committed` counts only durable copies. The leader's own log counts when *its* disk has
//!   written it.

use proto::eraftpb::{Message, MessageType};

use crate::error::Result;
use crate::progress::{Progress, ProgressState};
use crate::raft::{Raft, Role};
use crate::storage::Storage;
use crate::wire::{message, size_of};

impl<S: Storage> Raft<S> {
    /// Sends the appends that members need and can receive. A driver calls this before it takes the
    /// messages from the outbox.
    ///
    /// # Errors
    /// The storage failed.
    ///
    /// # Panics
    /// `maybe_send_append` keeps returning true. Its messages would otherwise fill the memory.
    pub fn send_appends(&mut self) -> Result<()> {
        if self.role != Role::Leader {
            return Ok(());
        }
        let entry_count = self.log.last_index() + 1 - self.log.first_index()?;
        for i in 0..self.peers.len() {
            let to = self.peers[i];
            if self.config.held.contains(to) {
                continue;
            }
            let mut sent_count = 0;
            while self.maybe_send_append(to)? {
                sent_count += 1;
                // A member needs at most one message for each entry, and one without entries.
                assert!(
                    sent_count < entry_count + 2,
                    "`maybe_send_append`, or the `send_snapshot` behind it, keeps returning true \
                     for n{to}. The loop ends when you return false, as you must unless the member \
                     `wants_append`. So return true only for a message that you have recorded with \
                     `sent` or `become_snapshot`"
                );
            }
        }
        Ok(())
    }

    /// Returns whether the next Ready will send appends.
    pub(crate) fn owes_appends(&self) -> bool {
        let last_index = self.log.last_index();
        let is_owed = |(&id, progress): (&u64, &Progress)| {
            id != self.id && progress.wants_append(last_index) && !self.config.held.contains(id)
        };
        self.role == Role::Leader && self.progress.iter().any(is_owed)
    }

    /// Sends one append to a member, if it needs one and is not paused. Returns whether a message
    /// was sent; `send_appends` repeats the call until none is.
    ///
    /// - The append has the entries from `next_index` on, within `Config::max_size_per_msg`. It is
    ///   empty if the member only needs the commit index.
    /// - It names its base in `index` and `log_term`, and carries the commit index.
    /// - It counts against the member's window, with its size.
    ///
    /// # Write now, needed later (also graded)
    /// - 2CA: If the log no longer knows the base, `send_snapshot` serves the member instead. The
    ///   same holds if the entries are compacted.
    ///
    /// # Errors
    /// Any other error of the storage.
    pub(crate) fn maybe_send_append(&mut self, to: u64) -> Result<bool> {
        // BEGIN SOLUTION 2AB.send_append
        let Some(progress) = self.progress.get_mut(&to) else { return Ok(false) };
        // This ends the loop in `send_appends`, which would otherwise send empty appends or the
        // same probe without end.
        if !progress.wants_append(self.log.last_index()) {
            return Ok(false);
        }
        let next = progress.next_index;
        // Section 7: the member cannot check a base without its term. If the base is compacted, so
        // are the entries that the member needs next.
        let Some(base_term) = self.log.term(next - 1)? else { return self.send_snapshot(to) };
        // A second guard: a log that knows the base also has the entries after it.
        let Some(entries) = self.log.entries(next, self.config.max_size_per_msg)? else {
            return self.send_snapshot(to);
        };
        // Only as far as this message reaches. If the size limit has cut it short, the end of the
        // log would leave a gap, and the member would refuse the next append.
        progress.sent(next - 1 + entries.len() as u64, size_of(&entries));
        self.send(Message {
            index: next - 1,
            log_term: base_term,
            entries,
            commit: self.log.committed,
            ..message(MessageType::MsgAppend, to)
        });
        Ok(true)
        // END SOLUTION
    }

    /// Handles an append from this term's leader. Sends exactly one MsgAppendResponse.
    ///
    /// - An acknowledgement promises that both logs agree up to its `index`: the end of the append.
    /// - A refusal has `reject`, and the refused base in `index`. Its `reject_hint` and `log_term`
    ///   are the index and term of the last entry that may be in both logs.
    /// - An append whose base is before the commit index is late, and its base may be compacted. It
    ///   changes nothing, and is acknowledged with the commit index.
    /// - A hint is never before the commit index, because the logs agree up to there.
    pub(crate) fn handle_append_entries(&mut self, m: Message) -> Result<()> {
        // BEGIN SOLUTION 2AB.handle_append
        let committed = self.log.committed;
        let answer =
            Message { commit: committed, ..message(MessageType::MsgAppendResponse, m.from) };
        if m.index < committed {
            // The base may be compacted here, and refusals would send the leader back until it
            // needs a snapshot. It has all committed entries (5.4.3), so acknowledge those, but no
            // later ones, which may be another leader's.
            self.send(Message { index: committed, ..answer });
            return Ok(());
        }
        let accepted = self.log.maybe_append(m.index, m.log_term, m.commit, m.entries)?;
        if let Some(last_new) = accepted {
            let commit = self.log.committed;
            // Not our last index: entries after the append may be another leader's, and this leader
            // would count them as copies of its own.
            self.send(Message { index: last_new, commit, ..answer });
            return Ok(());
        }
        let (hint, hint_term) = self.log.find_conflict_by_term(m.index, m.log_term, committed)?;
        self.send(Message {
            reject: true,
            // The leader tells by the base whether a refusal is late.
            index: m.index,
            reject_hint: hint,
            log_term: hint_term,
            ..answer
        });
        Ok(())
        // END SOLUTION
    }

    /// Handles a member's answer to an append or a snapshot sent in this leader's term.
    pub(crate) fn handle_append_response(&mut self, m: &Message) -> Result<()> {
        let Some(progress) = self.progress.get_mut(&m.from) else { return Ok(()) };
        progress.recent_active = true;
        if m.reject {
            return self.handle_refused(m);
        }
        if m.index > self.log.last_index() {
            // A member cannot have entries from us that we do not have.
            return Ok(());
        }
        self.handle_accepted(m)
    }

    /// Handles an acknowledgement: the member has all entries up to `m.index`, which is in this
    /// leader's log.
    ///
    /// - Entries that a quorum now has are committed.
    /// - A member in `Probe` gets a stream of appends from now on. Any acknowledgement that names
    ///   `match_index` ends `Probe`, even if that index is not new. One that names less is late,
    ///   and does not end it.
    /// - The acknowledged appends no longer take room in the window. Later ones still do.
    ///
    /// # Write now, needed later (also graded)
    /// - 2CA: A member in `Snapshot` gets a stream of appends, too, but only once it has the
    ///   snapshot's index.
    fn handle_accepted(&mut self, m: &Message) -> Result<()> {
        // BEGIN SOLUTION 2AB.accepted
        let Some(progress) = self.progress.get_mut(&m.from) else { return Ok(()) };
        let news = progress.maybe_update(m.index);
        match progress.state {
            // Also without `news`: a member that has missed nothing acknowledges the same index
            // again, and would stay paused until it answers a heartbeat. A lower index answers an
            // older append, and the probe is still on its way.
            ProgressState::Probe if m.index == progress.match_index => progress.become_replicate(),
            // After a late answer with a lower index, the next entries may still be compacted, and
            // the member would get a second snapshot.
            ProgressState::Snapshot(index) if progress.match_index >= index => {
                progress.become_replicate();
            }
            // Later appends are still on their way. Freeing them, too, would let a slow member get
            // more than its window.
            ProgressState::Replicate => progress.inflights.free_to(m.index),
            ProgressState::Probe | ProgressState::Snapshot(_) => {}
        }
        // This only saves work: no other answer can move the commit index.
        if news && m.index > self.log.committed {
            self.maybe_commit()?;
        }
        Ok(())
        // END SOLUTION
    }

    /// Handles a refusal of an append whose base was entry `m.index`. At best, the logs agree up to
    /// `m.reject_hint`, where the member has an entry of term `m.log_term` (0: unknown).
    ///
    /// The leader goes back (`maybe_decrease`) to the last of its entries that can be in both logs.
    /// That entry may be compacted, and the hint may be beyond this log.
    ///
    /// If the hint's term is unknown, no entries can be skipped, and the hint's index is used as it
    /// is. The logs are known to agree up to the member's `match_index`.
    fn handle_refused(&mut self, m: &Message) -> Result<()> {
        // BEGIN SOLUTION 2AB.refused
        let Some(progress) = self.progress.get_mut(&m.from) else { return Ok(()) };
        let mut hint = m.reject_hint.min(self.log.last_index());
        // 0 means unknown. Taken for a term, it would make the search skip entries that the member
        // has, and we would send them again, or even a snapshot.
        if m.log_term > 0 {
            // End of 5.3: our entries of larger terms cannot be in its log. Skip them all, or each
            // would cost another round trip.
            let floor = progress.match_index;
            (hint, _) = self.log.find_conflict_by_term(hint, m.log_term, floor)?;
        }
        progress.maybe_decrease(m.index, hint);
        Ok(())
        // END SOLUTION
    }

    /// Commits all entries up to the last one *of this leader's term* that a quorum has (paper,
    /// 5.4.2). The commit index never falls.
    ///
    /// The members learn of a new commit index (`tell_commit`). Without one, they get no message.
    ///
    /// # Errors
    /// The storage failed to read the entry's term. That is not the same as another term.
    pub(crate) fn maybe_commit(&mut self) -> Result<()> {
        // BEGIN SOLUTION 2AB.maybe_commit
        let matched = |id| self.progress.get(&id).map_or(0, |progress| progress.match_index);
        let index = self.quorum.committed(&matched);
        // 5.4.2: only entries of the leader's own term are committed by counting. A candidate with
        // a later last term can win without an older entry, and replace it even on a majority
        // (figure 8). An index that is not new would cost each member a needless append.
        if index <= self.log.committed || !self.log.matches(index, self.term)? {
            return Ok(());
        }
        // `tell_commit` needs the old index to see whether this commit passes an announced entry.
        let before = self.log.committed;
        self.log.commit_to(index);
        self.tell_commit(before);
        Ok(())
        // END SOLUTION
    }

    /// Records that every member is owed an append with the new commit index. `before` is the old
    /// commit index. With [`Config::skip_bcast_commit`](crate::Config::skip_bcast_commit), members
    /// learn it from the next append or heartbeat instead, unless an announced entry was committed.
    fn tell_commit(&mut self, before: u64) {
        let announced = before < self.announced && self.announced <= self.log.committed;
        if self.config.skip_bcast_commit && !announced {
            return;
        }
        for progress in self.progress.values_mut() {
            progress.owed = true;
        }
    }

    /// Makes the leader tell all members at once when the last entry of its log is committed, even
    /// with [`Config::skip_bcast_commit`](crate::Config::skip_bcast_commit). Use it for entries
    /// that change the members.
    pub fn announce_last(&mut self) {
        self.announced = self.log.last_index();
    }

    /// Records that a disk write of the entries up to this index and term has finished. The entries
    /// count as durable only if no later write removes them.
    ///
    /// # Errors
    /// The storage failed.
    pub fn on_persist_entries(&mut self, index: u64, term: u64) -> Result<()> {
        let stays = self.log.writes.finish((index, term));
        if !stays || !self.log.maybe_persist(index, term)? || self.role != Role::Leader {
            return Ok(());
        }
        // The leader's own copy counts like any other.
        let persisted = self.log.persisted;
        if let Some(own) = self.progress.get_mut(&self.id) {
            (own.match_index, own.next_index) = (persisted, persisted + 1);
        }
        self.maybe_commit()
    }

    /// Records that a message to this member could not be delivered.
    pub fn report_unreachable(&mut self, id: u64) {
        // Unanswered appends are probably lost. Go back, and send one append at a time until the
        // member answers.
        if let Some(progress) = self.progress.get_mut(&id)
            && progress.state == ProgressState::Replicate
        {
            progress.become_probe();
        }
    }
}

/// How answers change the two numbers of figure 2, `matchIndex` and `nextIndex`.
impl Progress {
    /// Records that the member has accepted an append that ended at `index`. Returns whether
    /// `match_index` has grown.
    ///
    /// Answers may arrive late, twice and in any order. The invariants in progress.rs still hold,
    /// and entries that are on their way are not sent again.
    fn maybe_update(&mut self, index: u64) -> bool {
        // BEGIN SOLUTION 2AB.accepted
        let news = index > self.match_index;
        // A late answer must not lower the match index. We would forget a copy, and a commit that
        // needs it would wait until the member has acknowledged it again.
        if news {
            self.match_index = index;
            // A second guard: only `Probe` reads this flag, and `handle_accepted` ends that state
            // after such an answer.
            self.paused = false;
        }
        // In a stream, the next index is ahead of the answers. Moving it back would repeat the
        // entries that are on their way.
        self.next_index = self.next_index.max(index + 1);
        news
        // END SOLUTION
    }

    /// Records that the member has refused an append whose base was entry `rejected`. At best, the
    /// logs agree up to `hint`. Returns whether the leader goes back. If so, a probe leaves with
    /// the next Ready.
    ///
    /// - In `Replicate`, an append was lost, so the stream ends.
    /// - In `Probe`, the next base is `hint`, but before the refused base, and never before
    ///   `match_index`.
    /// - Late refusals change nothing, or each would start another series of probes. They refuse an
    ///   acknowledged base in `Replicate`, or an earlier probe in `Probe`.
    ///
    /// # Write now, needed later (also graded)
    /// - 2CA: In `Snapshot`, all refusals are late.
    fn maybe_decrease(&mut self, rejected: u64, hint: u64) -> bool {
        // BEGIN SOLUTION 2AB.refused
        match self.state {
            // The refused append left before the snapshot. Going back would send a second one.
            ProgressState::Snapshot(_) => false,
            ProgressState::Replicate => {
                // One lost append causes a refusal of each later one. If this base was acknowledged
                // since, going back would end a healthy stream and repeat entries.
                if rejected <= self.match_index {
                    return false;
                }
                // An earlier append was lost, so the member would refuse all later ones, too. Go
                // back to the last acknowledged entry.
                self.become_probe();
                true
            }
            ProgressState::Probe => {
                // Only the answer to the latest probe counts. Each late refusal would otherwise
                // send another probe with the same entries.
                if rejected + 1 != self.next_index {
                    return false;
                }
                // A correct hint is before the refused base, so `min` is a second guard: a wrong
                // one would repeat this probe forever. A late hint may be before `match_index`, and
                // without `max`, we would send acknowledged entries again.
                self.next_index = rejected.min(hint + 1).max(self.match_index + 1);
                // Otherwise each step back would wait for the answer to a heartbeat.
                self.paused = false;
                self.owed = true;
                true
            }
        }
        // END SOLUTION
    }
}
