//! Heartbeats, which tell followers that their leader is alive (paper, 5.2).
//!
//! The paper uses empty AppendEntries messages. Here, as in etcd and raft-rs, a heartbeat is a
//! message of its own. It says nothing about the log, so a leader may send it to a member whose log
//! may differ. It carries a commit index, but never one beyond the entries that the member has
//! acknowledged.
//!
//! Each broadcast of heartbeats is a *round*. Rounds are numbered within a leadership. The number
//! travels in `context`, and the answer returns it, so the leader knows which heartbeat was
//! answered. Reads and leases depend on these rounds ([`read`](crate::read)).

use bytes::Bytes;
use proto::eraftpb::{Message, MessageType};

use crate::progress::ProgressState;
use crate::raft::{Raft, Role};
use crate::storage::Storage;
use crate::wire::message;

impl<S: Storage> Raft<S> {
    /// Starts a new round: sends a heartbeat to every other member.
    pub(crate) fn bcast_heartbeat(&mut self) {
        let round = self.reads.next_round(self.config.lease_read);
        if !self.peers.is_empty() {
            self.send_heartbeats(round);
        }
    }

    /// Sends a heartbeat with this context to every other member.
    ///
    /// Learners are members, too. A heartbeat never commits more than this leader has committed.
    ///
    /// Its commit index is the smaller of `log.committed` and the member's `match_index`, the last
    /// index that the member certainly has.
    fn send_heartbeats(&mut self, context: Bytes) {
        // BEGIN SOLUTION 2AA.heartbeat
        for &to in self.peers.clone().iter() {
            // After its match index, a member may have entries of another leader. A heartbeat
            // compares no logs, so with our full commit index, the member would apply those.
            let matched = self.progress.get(&to).map_or(0, |progress| progress.match_index);
            self.send(Message {
                commit: self.log.committed.min(matched),
                context: context.clone(),
                ..message(MessageType::MsgHeartbeat, to)
            });
        }
        // END SOLUTION
    }

    /// Records a message from the leader of this term. Returns whether this node follows that
    /// leader.
    ///
    /// A follower stores the leader and restarts its election timer. A `Candidate` becomes a
    /// follower of that leader. A leader changes nothing and returns false, because a term has only
    /// one leader.
    ///
    /// # Write now, needed later (also graded)
    /// - 2X: A `PreCandidate` becomes a follower of that leader, too.
    pub(crate) fn follow(&mut self, leader: u64) -> bool {
        // BEGIN SOLUTION 2AA.follow
        match self.role {
            // Election Safety: a term has one leader, and it is this node. The message is wrong,
            // and stepping down for it would cost an election.
            Role::Leader => return false,
            // 5.2: another node has won this term. A candidate that still waited for a lost answer
            // would time out and depose it.
            Role::Candidate | Role::PreCandidate => self.become_follower(self.term, leader),
            Role::Follower => {
                self.leader_id = leader;
                self.election_elapsed = 0;
            }
        }
        true
        // END SOLUTION
    }

    /// Answers a heartbeat of this term's leader, which `follow` has already recorded.
    ///
    /// The commit index rises to the heartbeat's, and never falls. A disk may have lost
    /// acknowledged entries, so the node must ignore a commit index beyond the end of this log, but
    /// still answer.
    ///
    /// # Write now, needed later (also graded)
    /// - 2AB: The answer carries the heartbeat's context.
    pub(crate) fn handle_heartbeat(&mut self, m: Message) {
        // BEGIN SOLUTION 2AA.follow
        // A leader sends at most the index that we acknowledged. If that is beyond our log, our
        // disk has lost entries since, and we cannot tell which of ours are committed.
        if m.commit <= self.log.last_index() {
            self.log.commit_to(m.commit);
        }
        self.send(Message {
            context: m.context,
            commit: self.log.committed,
            ..message(MessageType::MsgHeartbeatResponse, m.from)
        });
        // END SOLUTION
    }

    /// Handles a member's answer to a heartbeat. The member is alive, so paused appends to it may
    /// continue.
    pub(crate) fn handle_heartbeat_response(&mut self, m: &Message) {
        let (newest, last_index) = (self.reads.round(), self.log.last_index());
        let Some(progress) = self.progress.get_mut(&m.from) else { return };
        progress.recent_active = true;
        progress.paused = false;
        if let Ok(round) = m.context.as_ref().try_into().map(u64::from_be_bytes) {
            // Never accept a round that was not sent yet.
            progress.acked_round = progress.acked_round.max(round.min(newest));
        }
        if progress.state == ProgressState::Replicate && progress.inflights.is_full() {
            progress.inflights.free_first();
        }
        if progress.match_index < last_index {
            // An append or its answer may be lost. Send another append to find out.
            progress.owed = true;
        }
        self.confirm_reads();
    }
}
