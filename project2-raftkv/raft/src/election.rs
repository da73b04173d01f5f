//! Elections (paper, 5.2 and 5.4.1).
//!
//! Time is counted in ticks. A follower that hears from no leader and no candidate for its election
//! timeout becomes a candidate. It raises its term, votes for itself, and asks all voters. A voter
//! grants one vote per term, to the first candidate whose log is at least as up to date as its own.
//! A candidate with a majority becomes the leader. Any two majorities share a voter, so a term has
//! at most one leader.
//!
//! Timeouts are random and drawn again each time. Usually one node times out first, and a split
//! vote is unlikely to repeat.
//!
//! A node may campaign if it is a voter in its own configuration. Every node may vote, including
//! learners and nodes that do not know the candidate: their configuration may be out of date. The
//! *candidate's* configuration decides which votes count.
//!
//! # Invariants
//!
//! - Votes are counted once per voter, and only for the current campaign: an answer carries the
//!   term of its request.
//! - A vote is durable before it is sent (see [`ready`](crate::ready)).

use bytes::Bytes;
use proto::eraftpb::{Message, MessageType};

use crate::error::Result;
use crate::quorum::VoteResult;
use crate::raft::{Raft, Role};
use crate::storage::Storage;
use crate::wire::{CAMPAIGN_TRANSFER, LIMIT, NOBODY, message};

/// The kinds of election campaigns.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CampaignKind {
    /// Asks first whether the node could win (PreVote), then continues as `Real`.
    Pre,
    /// Asks for votes.
    Real,
    /// Asks for votes because the leader transfers its leadership to this node. Skips PreVote, and
    /// voters with CheckQuorum do not ignore it.
    Transfer,
}

impl<S: Storage> Raft<S> {
    /// Advances the logical clock by one tick.
    pub fn tick(&mut self) -> Result<()> {
        self.reads.tick();
        match self.role {
            Role::Leader => {
                self.tick_leader();
                Ok(())
            }
            _ => self.tick_election(),
        }
    }

    /// Handles a tick on a node that is not the leader: counts it, and campaigns when the election
    /// timeout is reached.
    ///
    /// A voter's timer restarts at each timeout, even if no campaign follows. Only `hup` decides
    /// whether the campaign is allowed.
    ///
    /// # Write now, needed later (also graded)
    /// - 2X: The campaign is of the configured kind.
    /// - 2X: On a node that is not `promotable`, the timer runs on past its timeout. CheckQuorum
    ///   would take each restart for a message from the leader, and make the node ignore candidates
    ///   that may need its vote.
    pub(crate) fn tick_election(&mut self) -> Result<()> {
        // BEGIN SOLUTION 2AA.tick
        self.election_elapsed += 1;
        // `hup` checks `promotable`, too. Here it lets a learner's timer run on. With CheckQuorum,
        // each restart would make the learner ignore candidates as if its dead leader had spoken,
        // and they need its vote if it was promoted without knowing.
        if self.promotable && self.election_elapsed >= self.randomized_election_timeout {
            // Also if `hup` declines. Otherwise, all nodes that wait for a change of members would
            // campaign as soon as they have applied it, and split the vote.
            self.election_elapsed = 0;
            return self.hup(self.usual_campaign());
        }
        Ok(())
        // END SOLUTION
    }

    /// Handles a tick on a leader: sends heartbeats every `heartbeat_tick` ticks.
    ///
    /// The heartbeat timer restarts when it expires. A node that has stepped down sends no heartbeats.
    ///
    /// # Write now, needed later (also graded)
    /// - 2X: If `Config::check_quorum` is set, the leader also checks that a quorum still answers
    ///   it. For that, it calls `hears_a_quorum` once every `election_tick` ticks (not randomized),
    ///   and becomes a follower if that returns false. Count those ticks in `election_elapsed`,
    ///   which is a second timer, and also restarts when it expires.
    pub(crate) fn tick_leader(&mut self) {
        // BEGIN SOLUTION 2AA.tick
        self.election_elapsed += 1;
        if self.election_elapsed >= self.config.election_tick {
            self.election_elapsed = 0;
            if self.config.check_quorum && !self.hears_a_quorum() {
                self.become_follower(self.term, NOBODY);
                // With a `heartbeat_tick` of 1, this follower would send one more heartbeat. The
                // others would take it for their leader, and put off the election.
                return;
            }
        }
        self.heartbeat_elapsed += 1;
        if self.heartbeat_elapsed >= self.config.heartbeat_tick {
            self.heartbeat_elapsed = 0;
            self.bcast_heartbeat();
        }
        // END SOLUTION
    }

    /// Returns the kind of campaign that this node's configuration asks for.
    pub(crate) fn usual_campaign(&self) -> CampaignKind {
        if self.config.pre_vote { CampaignKind::Pre } else { CampaignKind::Real }
    }

    /// Starts a campaign, unless one of these reasons forbids it:
    ///
    /// - The node is the leader, or not a voter.
    /// - The campaign gate is closed.
    /// - The group uses leases, and the node has heard from a leader or restarted within the last
    ///   election timeout. A lease may depend on its promise not to vote, even for itself. This
    ///   does not forbid a [`CampaignKind::Transfer`].
    ///
    /// # Errors
    /// The storage failed.
    pub fn hup(&mut self, kind: CampaignKind) -> Result<()> {
        if self.role == Role::Leader || !self.promotable || !self.gate_is_open()? {
            return Ok(());
        }
        let promised =
            self.reads.lease.has_promised() || self.reads.may_have_promised(&self.config);
        if kind != CampaignKind::Transfer && promised {
            return Ok(());
        }
        self.campaign(kind)
    }

    /// *Seam.* Returns whether `Config::campaign_gate` allows a campaign for every entry that is
    /// committed but not applied.
    pub(crate) fn gate_is_open(&self) -> Result<bool> {
        let Some(gate) = self.config.campaign_gate else { return Ok(true) };
        let mut at = self.log.applied().max(self.log.first_index()? - 1);
        while at < self.log.committed() {
            let page = self.log.entries(at + 1, self.config.max_size_per_msg)?.unwrap_or_default();
            let Some(last) = page.last() else { break };
            at = last.index;
            // A page may extend beyond the commit index.
            if !page.iter().take_while(|e| e.index <= self.log.committed()).all(gate) {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// *Seam.* Starts a campaign without checking the campaign gate or promises to a leader. With
    /// leases, use [`hup`](Self::hup) instead.
    pub fn campaign(&mut self, kind: CampaignKind) -> Result<()> {
        if self.role == Role::Leader || !self.promotable || self.term >= LIMIT {
            return Ok(());
        }
        if self.election_elapsed >= self.randomized_election_timeout {
            // A pre-campaign does not call `reset`. An expired timer would repeat it at each tick.
            self.election_elapsed = 0;
        }
        match kind {
            CampaignKind::Pre => self.pre_campaign(),
            CampaignKind::Real => self.ask_for_votes(Bytes::new()),
            CampaignKind::Transfer => self.ask_for_votes(Bytes::from_static(CAMPAIGN_TRANSFER)),
        }
        Ok(())
    }

    /// Becomes a candidate in the next term.
    ///
    /// Clears the state of the earlier role and votes for itself. That vote is not yet in `votes`.
    fn become_candidate(&mut self) {
        // BEGIN SOLUTION 2AA.campaign
        debug_assert!(self.role != Role::Leader, "a leader does not campaign");
        // 5.2: a new term for each campaign. After a split vote, the votes of the old term are
        // taken, and asking again would change no answer.
        self.reset(self.term + 1);
        self.role = Role::Candidate;
        // Otherwise we could count our own vote and also grant it to a rival, and both could win.
        self.vote = self.id;
        // END SOLUTION
    }

    /// Becomes a candidate, votes for itself, and asks all other voters.
    ///
    /// The node becomes the leader at once, and sends no requests, if it needs no other vote. That
    /// is so for a single voter, because learners have no vote.
    ///
    /// # Write now, needed later (also graded)
    /// - 3A: The requests carry `context`.
    pub(crate) fn ask_for_votes(&mut self, context: Bytes) {
        // BEGIN SOLUTION 2AA.campaign
        self.become_candidate();
        // A single voter gets no answer, so it must win here or never.
        if self.record_vote(self.id, true) == VoteResult::Won {
            self.become_leader();
            return;
        }
        self.request_votes(MessageType::MsgRequestVote, self.term, context);
        // END SOLUTION
    }

    /// Sends a vote request to all other voters, with the index and term of this node's last entry
    /// and the term of the campaign.
    pub(crate) fn request_votes(&mut self, kind: MessageType, term: u64, context: Bytes) {
        for to in self.quorum.voters() {
            if to != self.id {
                self.send(Message {
                    term,
                    index: self.log.last_index(),
                    log_term: self.log.last_term(),
                    context: context.clone(),
                    ..message(kind, to)
                });
            }
        }
    }

    /// Records one answer to this campaign and returns the state of the election.
    ///
    /// The quorum decides the result from the answers in `votes`. Answers may arrive twice:
    /// only a voter's first answer counts. Do not store answers from nodes that are not members.
    /// The members, this node included, are the keys of `progress`.
    pub(crate) fn record_vote(&mut self, from: u64, granted: bool) -> VoteResult {
        // BEGIN SOLUTION 2AA.campaign
        // A second guard: `step` refuses answers of nodes that are not members, and the quorum
        // counts only voters.
        if self.progress.contains_key(&from) {
            // One answer per voter, or a repeated yes would count twice. The first one stays,
            // because a no to a late request of an earlier campaign also carries this term, and
            // would take back a yes.
            self.votes.entry(from).or_insert(granted);
        }
        self.quorum.won(&self.votes)
        // END SOLUTION
    }

    /// Returns whether a log that ends with this entry is at least as up to date as this node's log
    /// (paper, 5.4.1).
    ///
    /// The later last term wins. With equal terms, that log must be at least as long as this one.
    pub(crate) fn is_up_to_date(&self, last_index: u64, last_term: u64) -> bool {
        // BEGIN SOLUTION 2AA.request_vote
        // 5.4.1: the later term wins. A log with an old last term may lack committed entries,
        // however long it is. So length decides only between equal terms.
        if last_term != self.log.last_term() {
            return last_term > self.log.last_term();
        }
        last_index >= self.log.last_index()
        // END SOLUTION
    }

    /// Answers a candidate that asks for this node's vote. `step` has applied the term rules, so
    /// both nodes are in the same term. Sends exactly one answer.
    ///
    /// One candidate per term gets the vote, and only if its log is up to date. It may ask twice,
    /// because an answer can be lost. A node that knows the leader of this term grants no new vote
    /// in it. A granted vote restarts the election timer. A refusal leaves the timer running.
    pub(crate) fn handle_request_vote(&mut self, m: &Message) {
        // BEGIN SOLUTION 2AA.request_vote
        // Figure 2, RequestVote 2: votes for two candidates could elect both. The same candidate
        // may ask twice, since the answer may be lost. Once this term has a leader, a new vote
        // could elect no other, and would only cost a sync.
        let free = self.vote == m.from || (self.vote == NOBODY && self.leader_id == NOBODY);
        // 5.4.1: a majority refuses every candidate that lacks a committed entry, so a leader has
        // them all.
        let granted = free && self.is_up_to_date(m.index, m.log_term);
        if granted {
            self.vote = m.from;
            // Figure 2: the candidate gets time to win before we campaign against it. Within a
            // term, a refused one must not put off our campaign, which may be the one that can
            // succeed.
            self.election_elapsed = 0;
        }
        let answer = message(MessageType::MsgRequestVoteResponse, m.from);
        self.send(Message { reject: !granted, ..answer });
        // END SOLUTION
    }

    /// Handles a voter's answer, in this node's term.
    ///
    /// Only a `Candidate` counts the answer. A candidate that has won becomes the leader. A
    /// candidate that can no longer win becomes a follower without a leader, in the same term.
    ///
    /// # Write now, needed later (also graded)
    /// - 2X: A `PreCandidate` uses `votes` for pre-votes, which must not be mixed with real votes.
    pub(crate) fn handle_vote_response(&mut self, m: &Message) {
        // BEGIN SOLUTION 2AA.vote_response
        // Answers keep arriving after the election. A follower would lose it again and forget its
        // leader. A pre-candidate would add votes to pre-votes, and lead without a majority.
        if self.role != Role::Candidate {
            return;
        }
        match self.record_vote(m.from, !m.reject) {
            VoteResult::Won => self.become_leader(),
            // This term can no longer be won. Wait for its winner or the next timeout, because a
            // new campaign at once would depose a leader that was just elected.
            VoteResult::Lost => self.become_follower(self.term, NOBODY),
            VoteResult::Pending => {}
        }
        // END SOLUTION
    }
}
