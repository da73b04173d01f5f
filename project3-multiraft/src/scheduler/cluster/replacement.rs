//! A dead voter leaves before its replacement gets a vote.
//!
//! A move promotes the new peer first, so that the region never has fewer voters. Beside a dead
//! voter, that order does harm. Suppose that s3 is dead, and that s4 dies after it has caught up:
//!
//! | next step | voters | majority | running |
//! |---|---|---|---|
//! | promote s4 | s1, s2, s3, s4 | 3 | 2, so the region stops |
//! | remove s3 | s1, s2 | 2 | 2 |
//!
//! `majority` cannot refuse that promotion, because a death is reported only after ten seconds. So
//! the removal goes first. The dead voter helps no majority, and its data is on the learner by then.
//!
//! The order is decided when the promotion is due, and not in the plan, because a voter may die
//! while its replacement receives the snapshot.

use super::Cluster;
use super::abandoned::is_leaving;
use crate::scheduler::Millis;
use crate::scheduler::region::{RegionInfo, is_voter};
use crate::scheduler::step::Step;

/// A smaller region needs each voter for the removal. So the removal would succeed only if the
/// voter had returned, and would then leave a single one.
const MIN_VOTERS: usize = 3;

impl Cluster {
    /// Returns new steps for the region's operator, if it is about to promote the replacement of a
    /// dead voter. Its current step is then the removal of that voter.
    pub(super) fn steps_with_early_removal(
        &self,
        region: &RegionInfo,
        now: Millis,
    ) -> Option<Vec<Step>> {
        let operator = self.operators.get(region.id())?;
        let (done, remaining) = operator.steps.split_at(operator.at);
        let (&promotion, later) = remaining.split_first()?;
        let Step::PromoteLearner { store: to, .. } = promotion else { return None };
        // A dead voter no longer leads, so its move needs no transfer.
        let later = later.strip_prefix(&[Step::TransferLeader { to }]).unwrap_or(later);
        let (&removal, other_changes) = later.split_first()?;
        let Step::RemovePeer { store: from } = removal else { return None };

        let voters = region.region.peers.iter().filter(|peer| is_voter(peer)).count();
        let is_early = voters >= MIN_VOTERS
            && self.has_dead_voter(region, from, now)
            && has_ready_learner(region, to);
        is_early.then(|| [done, &[removal, promotion], other_changes].concat())
    }

    /// A voter that is only down may be restarting, and one on a leaving store may still work.
    fn has_dead_voter(&self, region: &RegionInfo, store: u64, now: Millis) -> bool {
        let is_given_up =
            self.is_lost(store, now) || self.stores.get(&store).is_some_and(is_leaving);
        let voter = region.peer_on(store).filter(|peer| is_voter(peer));
        is_given_up && voter.is_some_and(|voter| region.is_down(voter.id))
    }
}

/// A removal cannot be undone, so the learner must be able to take the voter's place.
fn has_ready_learner(region: &RegionInfo, store: u64) -> bool {
    let learner = region.peer_on(store).filter(|peer| !is_voter(peer));
    learner.is_some_and(|learner| !region.is_down(learner.id) && !region.is_pending(learner.id))
}
