//! The leader's view of one member, and how it sends to that member.
//!
//! The paper has two numbers per member, `matchIndex` and `nextIndex`. Here, a member also has a
//! *state*, which makes replication fast without making it unsafe. The design comes from etcd and
//! raft-rs:
//!
//! ```text
//!            refused, or unreachable                 the entries it needs are compacted
//!   +-------------------------------------+      +------------------------------------+
//!   v                                     |      |                                    v
//! Probe --- an append is accepted ---> Replicate +                                Snapshot
//!   |  ^-------------------- installed, or lost --------------------------------------|
//!   +---------------------- the entries it needs are compacted -----------------------^
//! ```
//!
//! - **Probe**: the leader guesses where the logs agree. It sends one append at a time. The next
//!   one follows when the member answers the append or a heartbeat. The heartbeat is needed because
//!   the append or its answer may be lost.
//! - **Replicate**: the logs agree. Appends follow each other without waiting: this is pipelining
//!   (thesis 10.2.2). `next_index` runs ahead, limited by a window.
//! - **Snapshot**: a snapshot is on its way, and appends would be useless. This state ends when the
//!   member acknowledges the snapshot, or when the transport reports the outcome.
//!
//! # Invariants
//!
//! - `match_index < next_index`. `match_index` never falls within a leadership: late and reordered
//!   answers change nothing.
//! - The member has all entries up to `match_index` durably. `next_index` is only a guess.

use crate::inflights::Inflights;

/// How a leader sends to a member.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ProgressState {
    /// One append at a time, to find out where the logs agree.
    Probe,
    /// Appends in a stream, without waiting for answers.
    Replicate,
    /// Only heartbeats, until the snapshot at this index has arrived.
    Snapshot(u64),
}

/// The leader's view of one member.
#[derive(Debug, Clone)]
pub struct Progress {
    /// The last index up to which the member has all entries durably. `0 .. next_index`; never
    /// falls within a leadership.
    pub match_index: u64,
    /// The index of the next entry to send. `match_index + 1 ..= last_index + 1`
    pub next_index: u64,
    /// How to send appends.
    pub state: ProgressState,
    /// In `Probe`: an append was sent, and the leader waits for an answer.
    pub paused: bool,
    /// True if an append must be sent even without entries, as a probe or to carry a new commit
    /// index.
    pub owed: bool,
    /// True if the member has answered since the last CheckQuorum check.
    pub recent_active: bool,
    /// The newest heartbeat round that the member has answered.
    pub acked_round: u64,
    pub(crate) inflights: Inflights,
}

impl Progress {
    /// Creates the state of a member about which nothing is known. The first guess is that its log
    /// is as long as the leader's.
    pub(crate) fn new(next_index: u64, inflights: Inflights) -> Self {
        Progress {
            match_index: 0,
            next_index,
            state: ProgressState::Probe,
            paused: false,
            owed: true,
            recent_active: false,
            acked_round: 0,
            inflights,
        }
    }

    /// Clears all state at the start of another leadership.
    pub(crate) fn reset(&mut self, next_index: u64) {
        self.inflights.clear();
        *self = Progress::new(next_index, self.inflights.clone());
    }

    /// Returns whether no append may be sent now.
    pub fn is_paused(&self) -> bool {
        match self.state {
            ProgressState::Probe => self.paused,
            ProgressState::Replicate => self.inflights.is_full(),
            ProgressState::Snapshot(_) => true,
        }
    }

    /// Returns whether to send an append now. `last_index` is the end of the leader's log.
    pub(crate) fn wants_append(&self, last_index: u64) -> bool {
        (self.owed || self.next_index <= last_index) && !self.is_paused()
    }

    /// Records a sent append that ends with `last_index` and holds `bytes` bytes.
    pub(crate) fn sent(&mut self, last_index: u64, bytes: u64) {
        self.owed = false;
        match self.state {
            ProgressState::Probe => self.paused = true,
            ProgressState::Replicate if last_index >= self.next_index => {
                // Optimistic: a refusal undoes this.
                self.next_index = last_index + 1;
                self.inflights.add(last_index, bytes);
            }
            ProgressState::Replicate | ProgressState::Snapshot(_) => {}
        }
    }

    /// Enters `Probe`: from now on, the leader only guesses where the logs agree.
    pub(crate) fn become_probe(&mut self) {
        self.next_index = match self.state {
            // This is right if the snapshot arrived. If not, the member refuses, and gets another
            // snapshot.
            ProgressState::Snapshot(index) => self.match_index.max(index) + 1,
            ProgressState::Probe | ProgressState::Replicate => self.match_index + 1,
        };
        self.enter(ProgressState::Probe);
    }

    /// Enters `Replicate`: the logs agree up to `match_index`, and appends continue from there.
    pub(crate) fn become_replicate(&mut self) {
        self.next_index = self.match_index + 1;
        self.enter(ProgressState::Replicate);
    }

    /// Enters `Snapshot`, after a snapshot at this index was sent.
    pub(crate) fn become_snapshot(&mut self, index: u64) {
        self.enter(ProgressState::Snapshot(index));
    }

    fn enter(&mut self, state: ProgressState) {
        self.state = state;
        self.paused = false;
        self.owed = true;
        self.inflights.clear();
    }

    /// Stops sending until the member answers a heartbeat.
    pub(crate) fn pause(&mut self) {
        if self.state == ProgressState::Replicate {
            self.become_probe();
        }
        self.paused = true;
    }
}
