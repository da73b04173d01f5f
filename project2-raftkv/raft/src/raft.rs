//! The state of one Raft node, and its roles.
//!
//! [`Raft`] is a plain struct. A tick, a message or a proposal changes it, and messages to other
//! nodes go into its outbox. It reads its log, but does no other I/O and reads no clock.
//! [`RawNode`](crate::RawNode) collects the node's outputs for the driver in a
//! [`Ready`](crate::Ready).
//!
//! ```text
//!                    times out              times out, new term
//!                  +-----------+              +------+
//!                  |           v              |      v
//!   start --> Follower       Candidate -------+------+-- wins a quorum --> Leader
//!                  ^           |                                            |
//!                  |           |  another node leads this term              |
//!                  +-----------+------------- a higher term is seen --------+
//! ```
//!
//! This is figure 4 of the paper. With PreVote, there is a `PreCandidate` between the first two
//! roles.
//!
//! The other modules add methods to the same struct: `election` (2AA), `step` (message dispatch and
//! term rules), `heartbeat`, `propose` and `replication` (2AB), `snapshot` (2C), `read`
//! (linearizable reads), `members` (the seams for membership changes), `pre_vote` and
//! `check_quorum` (extra credit).
//!
//! # Invariants
//!
//! - `term` never falls, and a node grants at most one `vote` per term (paper, figure 3: Election
//!   Safety).
//! - A message leaves only when the node's current term and vote are durable; see
//!   [`ready`](crate::ready).
//! - A leader never replaces entries of its own log (Leader Append-Only).

use std::collections::{BTreeMap, BTreeSet};
use std::mem;
use std::sync::Arc;

use proto::eraftpb::{ConfState, HardState, Message, MessageType};

use crate::config::Config;
use crate::error::Result;
use crate::log::RaftLog;
use crate::progress::Progress;
use crate::quorum::Quorum;
use crate::read::{ReadState, Reads};
use crate::rng::Rng;
use crate::status::Status;
use crate::storage::Storage;
use crate::wire::NOBODY;

/// The role of a node in its term.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Role {
    /// Follows a leader or waits for one. Learners are followers.
    #[default]
    Follower,
    /// Asks whether it could win an election, without disturbing the current leader (PreVote).
    PreCandidate,
    /// Asks for votes.
    Candidate,
    /// Leads its term.
    Leader,
}

/// The state that is useful to callers and need not survive a restart.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct SoftState {
    /// The known leader of the current term, or 0.
    pub leader_id: u64,
    /// The node's role.
    pub role: Role,
}

/// One node of a Raft group.
#[derive(Debug)]
pub struct Raft<S: Storage> {
    pub(crate) id: u64,
    pub(crate) config: Config,
    pub(crate) rng: Rng,

    /// The current term (figure 2, persistent state). The next Ready contains any change.
    pub(crate) term: u64,
    /// The candidate that received this node's vote in `term`, or 0.
    pub(crate) vote: u64,
    /// The log and its commit, persisted and applied indexes.
    pub log: RaftLog<S>,

    pub(crate) role: Role,
    /// The known leader of `term`, or 0.
    pub(crate) leader_id: u64,
    /// Ticks since a leader or a candidate last reset the election timer. On a leader: ticks since
    /// its last CheckQuorum check.
    pub(crate) election_elapsed: u64,
    /// Ticks since the leader's last heartbeat. `0 .. heartbeat_tick`
    pub(crate) heartbeat_elapsed: u64,
    /// The election timeout of this node. `election_tick .. 2 * election_tick`, drawn again at each
    /// change of role or term.
    pub(crate) randomized_election_timeout: u64,
    /// The answers to this campaign, by node; `true` is a granted vote.
    pub(crate) votes: BTreeMap<u64, bool>,

    /// The members: voters and learners.
    pub(crate) conf: ConfState,
    pub(crate) quorum: Box<dyn Quorum>,
    /// The replication state of each member, including this node. Valid on a leader only.
    pub(crate) progress: BTreeMap<u64, Progress>,
    /// All members except this node.
    pub(crate) peers: Arc<[u64]>,
    /// True if this node is a voter and may campaign.
    pub(crate) promotable: bool,

    /// True if this leader has not yet written the first entry of its term.
    pub(crate) opening: bool,
    /// Bytes of this leader's proposals that have not been handed out to be applied.
    pub(crate) uncommitted_size: u64,
    /// The last index of the log at this leader's election. Later entries count as its own
    /// proposals.
    pub(crate) inherited: u64,
    /// When the entry at this index is committed, the leader sends the commit index to all members
    /// at once. 0 if there is no such entry.
    pub(crate) announced: u64,
    pub(crate) reads: Reads,

    /// Messages that may leave as soon as term and vote are durable.
    pub(crate) messages: Vec<Message>,
    /// Messages that may leave only when the log is durable as well.
    pub(crate) persisted_messages: Vec<Message>,
    /// Reads that may be served once their index is applied.
    pub(crate) read_states: Vec<ReadState>,
}

impl<S: Storage> Raft<S> {
    /// Creates a node from the state in its storage. It starts as a follower, whatever its role was
    /// before the restart.
    ///
    /// # Errors
    /// [`Error::Config`](crate::Error::Config) if the configuration is invalid, or the error of a
    /// storage that failed.
    pub fn new(config: Config, store: S) -> Result<Self> {
        config.validate()?;
        let state = store.initial_state()?;
        let hard_state = state.hard_state;
        let mut raft = Raft {
            id: config.id,
            rng: Rng::new(config.seed, config.id),
            term: hard_state.term,
            vote: hard_state.vote,
            log: RaftLog::new(store, hard_state.commit, config.applied)?,
            role: Role::Follower,
            leader_id: NOBODY,
            election_elapsed: 0,
            heartbeat_elapsed: 0,
            randomized_election_timeout: 0,
            votes: BTreeMap::new(),
            conf: ConfState::default(),
            quorum: (config.quorum)(&ConfState::default())?,
            progress: BTreeMap::new(),
            peers: Arc::new([]),
            promotable: false,
            opening: false,
            uncommitted_size: 0,
            inherited: 0,
            announced: 0,
            reads: Reads::default(),
            messages: Vec::new(),
            persisted_messages: Vec::new(),
            read_states: Vec::new(),
            config,
        };
        raft.set_conf(&state.conf_state)?;
        raft.become_follower(hard_state.term, NOBODY);
        Ok(raft)
    }

    /// Enters `term` and clears all state of an earlier campaign or leadership.
    ///
    /// - The vote is cleared only if the term changes.
    /// - The leader, both timers and the votes are always cleared.
    /// - The election timeout is drawn again.
    /// - Each progress is reset, with a next index right after the log's end.
    ///
    /// # Write now, needed later (also graded)
    /// - 2AB: `opening`, `uncommitted_size` and the waiting reads are always cleared.
    /// - 2AB: This node's own match index is its last durable index, `log.persisted`.
    /// - 2X: The clock that measures leases keeps running.
    pub(crate) fn reset(&mut self, term: u64) {
        // BEGIN SOLUTION 2AA.become_follower
        // 5.2: one vote per term. A vote given in this term stays valid. If it were cleared, a
        // second candidate could get it, and the term could have two leaders.
        if self.term != term {
            self.term = term;
            self.vote = NOBODY;
        }
        self.leader_id = NOBODY;
        self.election_elapsed = 0;
        self.heartbeat_elapsed = 0;
        // 5.2: a new random timeout each time, so that a split vote does not repeat.
        self.draw_election_timeout();
        // Votes of two campaigns could add up to a majority that neither term has.
        self.votes.clear();
        let next_index = self.log.last_index() + 1;
        for (&id, progress) in &mut self.progress {
            // Entries acknowledged in an earlier leadership may have been replaced since. An old
            // match index would count as a copy of the new entry at that index.
            progress.reset(next_index);
            if id == self.id {
                // Only durable entries count as our copy. Here that is a second guard: the log has
                // only entries of earlier terms, which are not committed by counting (5.4.2).
                progress.match_index = self.log.persisted;
            }
        }
        self.opening = false;
        // A later leadership releases only its own proposals, so these bytes would take up room
        // forever.
        self.uncommitted_size = 0;
        // A waiting read may have arrived after another leader's write. If this node led again, a
        // new round would confirm the read at its old index.
        self.reads.reset();
        // END SOLUTION
    }

    pub(crate) fn draw_election_timeout(&mut self) {
        let least = self.config.election_tick;
        self.randomized_election_timeout = least + self.rng.below(least);
    }

    /// Becomes a follower of `leader_id` in `term`. If `leader_id` is 0, waits for a leader.
    /// After a restart or a lost election, `term` is the current term.
    pub(crate) fn become_follower(&mut self, term: u64, leader_id: u64) {
        // BEGIN SOLUTION 2AA.become_follower
        self.reset(term);
        self.role = Role::Follower;
        self.leader_id = leader_id;
        // END SOLUTION
    }

    /// Becomes the leader of the current term.
    ///
    /// Clears the campaign's state and sends heartbeats at once. Its `leader_id` is its own id.
    ///
    /// # Write now, needed later (also graded)
    /// - 2AB: `open_term` writes the first entry of the term later. For that, a new leader must set
    ///   `opening`, and store the last index of the log in `inherited`.
    /// - 2X: The election timer restarts, because a leader uses it for CheckQuorum.
    pub(crate) fn become_leader(&mut self) {
        // BEGIN SOLUTION 2AA.become_leader
        debug_assert!(self.role != Role::Follower, "a leader was a candidate before");
        // The election timer has run during the campaign. If it ran on, CheckQuorum could make us
        // step down before any member has had time to answer a heartbeat.
        self.reset(self.term);
        self.role = Role::Leader;
        self.leader_id = self.id;
        self.opening = true;
        // The entries up to here are not in `uncommitted_size`, so applying them must not make room
        // for more proposals.
        self.inherited = self.log.last_index();
        // 5.2: heartbeats at once, so that no other node times out and deposes us. From stage 2AB
        // on, the append of the empty entry does that, too.
        self.bcast_heartbeat();
        // END SOLUTION
    }

    /// *Seam.* Puts a message into the outbox. Sets the sender and the term to this node's, unless
    /// they are already set. Forwarded proposals and reads carry no term, because they come from a
    /// client.
    pub fn send(&mut self, mut m: Message) {
        if m.from == NOBODY {
            m.from = self.id;
        }
        let kind = m.msg_type();
        if m.term == 0 && !matches!(kind, MessageType::MsgPropose | MessageType::MsgReadIndex) {
            m.term = self.term;
        }
        self.attach_commit(&mut m);
        if kind == MessageType::MsgAppendResponse {
            // 5.3: the leader counts this acknowledgement, so it waits for the disk.
            self.persisted_messages.push(m);
        } else {
            self.messages.push(m);
        }
    }

    /// Empties the outbox. Returns the messages that wait only for term and vote to be durable,
    /// then those that also wait for the log.
    pub fn take_messages(&mut self) -> (Vec<Message>, Vec<Message>) {
        self.reads.outbox_taken();
        let take = |outbox: &mut Vec<Message>| match outbox.len() {
            // An empty outbox keeps its room.
            0 => Vec::new(),
            // Reserve as much room as this batch took: the next one is usually as large.
            count => mem::replace(outbox, Vec::with_capacity(count)),
        };
        (take(&mut self.messages), take(&mut self.persisted_messages))
    }

    /// Takes the reads that may be served, each once its index is applied.
    pub fn take_read_states(&mut self) -> Vec<ReadState> {
        mem::take(&mut self.read_states)
    }

    /// Returns a summary of the node's state.
    pub fn status(&self) -> Status<'_> {
        Status::new(self)
    }

    /// Returns this node's id.
    pub fn id(&self) -> u64 {
        self.id
    }

    /// Returns the node's role.
    pub fn role(&self) -> Role {
        self.role
    }

    /// Returns the current term.
    pub fn term(&self) -> u64 {
        self.term
    }

    /// Returns the known leader of the current term, or 0.
    pub fn leader_id(&self) -> u64 {
        self.leader_id
    }

    /// Returns the role and the known leader.
    pub fn soft_state(&self) -> SoftState {
        SoftState { leader_id: self.leader_id, role: self.role }
    }

    /// Returns the term, the vote and the commit index. Term and vote must be durable before this
    /// node sends messages that depend on them (paper, figure 2: persistent state). The commit
    /// index need not be.
    pub fn hard_state(&self) -> HardState {
        HardState { term: self.term, vote: self.vote, commit: self.log.committed }
    }

    /// Returns the node's configuration.
    pub fn config(&self) -> &Config {
        &self.config
    }

    /// Returns the members as of the last [`set_conf`](Self::set_conf).
    pub fn conf_state(&self) -> &ConfState {
        &self.conf
    }

    /// Returns whether this node is a voter in its own configuration. Only voters campaign.
    pub fn promotable(&self) -> bool {
        self.promotable
    }

    /// Returns the replication state of each member, including this node. Valid on a leader only.
    pub fn progress(&self) -> &BTreeMap<u64, Progress> {
        &self.progress
    }

    /// Panics with a message that names the broken invariant, if there is one. Tests call this
    /// after each step.
    pub fn check_invariants(&self) {
        self.log.check_invariants();
        let (id, term, last) = (self.id, self.term, self.log.last_index());
        assert!(self.log.last_term() <= term, "node {id} has an entry newer than its term {term}");
        let timeouts = self.config.election_tick..2 * self.config.election_tick;
        assert!(
            timeouts.contains(&self.randomized_election_timeout),
            "the election timeout {} of node {id} is not in {timeouts:?}",
            self.randomized_election_timeout
        );
        match self.role {
            Role::Follower => assert!(self.leader_id != id, "follower {id} follows itself"),
            Role::PreCandidate => assert!(self.leader_id == NOBODY, "candidate {id} has a leader"),
            Role::Candidate => {
                assert!(self.vote == id, "candidate {id} did not vote for itself in term {term}");
                assert!(self.leader_id == NOBODY, "candidate {id} has a leader");
            }
            Role::Leader => {
                assert!(self.leader_id == id, "leader {id} follows {}", self.leader_id);
                assert!(self.vote == id, "leader {id} did not vote for itself in term {term}");
            }
        }
        let members: BTreeSet<u64> = self.progress.keys().copied().collect();
        let voters = self.quorum.voters();
        assert!(
            voters.is_subset(&members),
            "the voters {voters:?} are not all members {members:?}"
        );
        if self.role == Role::Leader {
            for (member, p) in &self.progress {
                let (matched, next) = (p.match_index, p.next_index);
                assert!(
                    matched < next,
                    "member {member}: `match_index` {matched} is not before `next_index` {next}"
                );
                assert!(
                    matched <= last,
                    "member {member}: `match_index` {matched} is beyond our end {last}"
                );
                assert!(
                    next <= last + 1,
                    "member {member}: `next_index` {next} is beyond our end {last}"
                );
                let (sent, window) = (p.inflights.len(), p.inflights.window());
                assert!(
                    sent <= window,
                    "member {member}: {sent} appends are unanswered, and the limit is {window}"
                );
            }
        }
    }
}
