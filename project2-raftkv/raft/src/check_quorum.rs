//! CheckQuorum (thesis 6.2), which also allows nodes to ignore vote requests (thesis 4.2.3). Extra
//! credit, off by default.
//!
//! A leader that is cut off does not notice: no message contradicts it. With CheckQuorum, it checks
//! once per election timeout whether a quorum has answered since the last check, and steps down if
//! not. Clients then look for another leader.
//!
//! Other nodes rely on this check. If a node has heard from its leader within the minimum election
//! timeout, a leader exists, and the node ignores vote requests. So removed nodes cannot disturb
//! the group. Leases depend on the same rule.

#![allow(dead_code, unused_imports, reason = "stage 2X may stay unwritten")]

use std::collections::BTreeSet;

use proto::eraftpb::Message;

use crate::raft::Raft;
use crate::storage::Storage;
use crate::wire::{CAMPAIGN_TRANSFER, NOBODY};

impl<S: Storage> Raft<S> {
    /// Returns whether a quorum has answered this leader since the last call. Each answer makes its
    /// sender `recent_active`, and counts for one call only. A leader always counts itself.
    /// Answers of learners do not count.
    pub(crate) fn hears_a_quorum(&mut self) -> bool {
        // BEGIN SOLUTION 2X.check_quorum
        let mut active: BTreeSet<u64> = BTreeSet::new();
        for (&id, progress) in &mut self.progress {
            // Thesis 6.2: each check starts afresh. If old answers still counted, a leader that is
            // cut off would never step down.
            let heard = std::mem::replace(&mut progress.recent_active, false);
            // A leader never answers itself. If it did not count, one dead node of three would make
            // it step down.
            if heard || id == self.id {
                active.insert(id);
            }
        }
        self.quorum.active(&active)
        // END SOLUTION
    }

    /// Returns whether to ignore a vote request because a leader may still rely on this node's
    /// promise.
    ///
    /// The promise lasts while this node knows a leader and has heard from it within the minimum
    /// election timeout. Only a request for a higher term can be ignored. In a group with leases, a
    /// node that has just restarted assumes that an earlier promise still holds
    /// (`may_have_promised`).
    ///
    /// # Write now, needed later (also graded)
    /// - 3A: A request that the leader itself asked for has the context [`CAMPAIGN_TRANSFER`] and
    ///   is never ignored.
    pub(crate) fn refuses_to_hear(&self, m: &Message) -> bool {
        // BEGIN SOLUTION 2X.check_quorum
        // A request that cannot raise our term deposes no leader, and a candidate that is behind
        // learns our term from the answer. A transfer comes while the voters still hear their
        // leader, so they would always ignore it.
        if m.term <= self.term || m.context == CAMPAIGN_TRANSFER {
            return false;
        }
        // Thesis 4.2.3: the minimum timeout, not our random one, because another node may campaign
        // that early after the leader's death. The timer also restarts without a leader, and then
        // ignoring candidates would only delay the election.
        let has_leader =
            self.leader_id != NOBODY && self.election_elapsed < self.config.election_tick;
        // After a restart we know no leader, but its lease may still depend on us. Our vote could
        // elect another one while it serves reads.
        has_leader || self.reads.may_have_promised(&self.config)
        // END SOLUTION
    }
}
